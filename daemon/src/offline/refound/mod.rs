//! `--refound`: takes the chain from this member's own data, after a permanent loss of the quorum.
//!
//! The whole log is kept, including blocks that this node does not know to be committed, because a quorum may have
//! acknowledged them. The new directory shares the sealed files through hard links, and executes the blocks after them
//! again. The old files are only read, unless they need a repair. That comes after every reason to refuse.

use std::path::Path;

use raftbank_api::RelayConnection;
use raftbank_api::relay_problem::{RelayProblem, refusal_for};
use raftbank_consensus::Entry;
use raftbank_ledger::{Block, MemberNumber};
use raftbank_member::data_dir::BEFORE_REFOUNDING;
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_store::{Donor, Reader, StoreError, ViewFiles};

use crate::config::genesis::GenesisBlock;
use crate::config::{Config, relays};
use crate::data_dir::{self, corruption_flag};
use crate::failure::{invalid, of_store};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::create::staging::Staging;
use crate::offline::create::{Caller, Taken};
use crate::offline::leader_probe::{self, Sighting};
use crate::offline::progress::ProgressLine;
use crate::offline::stopped::StoppedMember;
use crate::offline::{adoption, repair};

/// A relay's words are untrusted, and are truncated to this many bytes.
const REASON_BYTES_MAX: usize = 200;

/// Copies the chain into the staging area. With this member's `keys`, it first makes sure that the old cluster has no
/// leader.
pub fn take(
    config: &Config,
    genesis: &GenesisBlock,
    keys: Option<&[SignerKey]>,
    caller: Caller,
    staging: &Staging,
) -> Result<Taken, Failure> {
    // This keeps an operator from refounding twice by mistake. `bankctl` has its own record for that.
    if let Some(kept) = staging.kept(BEFORE_REFOUNDING).filter(|_| caller == Caller::Operator) {
        return Err(Failure::Usage(format!(
            "{} is left over from an earlier --refound: move it aside",
            kept.display()
        )));
    }
    let member = read(config, genesis)?;
    for note in &member.notes {
        output::note(format_args!("warning: {note}"));
    }
    if let Some(keys) = keys {
        refuse_without_relays(config, caller)?;
        let heard = leader_probe::listen_as(config, keys, &member.meta, member.identity)?;
        refuse_other_clusters(&heard.refusals)?;
        heard.sighting.map_or(Ok(()), |sighting| Err(objection(config, &sighting)))?;
    }
    let new = &staging.new_dir();
    let mut survivor = Survivor::of(member).map_err(of_store)?;
    match survivor.adopt(config, genesis, new) {
        Err(Failure::Corrupt(why)) => {
            output::note(format_args!("warning: {why}. Repairing that first; check this disk for faults"));
            drop(survivor);
            staging.clear()?;
            repair::in_place(config, || repair::sealed_files(config, genesis))?;
            survivor = Survivor::of(read(config, genesis)?).map_err(of_store)?;
            survivor.adopt(config, genesis, new)?;
        }
        adopted => adopted?,
    }
    let mut writer = ChainWriter::resume(new, config, genesis)?;
    let mut progress = ProgressLine::new("executed", Some(survivor.tail.len() as u64));
    for (done, entry) in (1..).zip(&survivor.tail) {
        writer.append(&Block::decode(entry).map_err(|error| invalid(&error.clone().into(), error.to_string()))?)?;
        progress.set(done);
    }
    data_dir::copy_origin(&config.node.data_dir, new)?;
    let text = format!("forced a new cluster, with the ledger up to block {}", writer.state().tip().height);
    Ok(Taken { writer: Some(writer), old_files: Some(survivor.files), text, ..Taken::default() })
}

/// Reads the member, and refuses unless a new cluster can be made from it.
fn read(config: &Config, genesis: &GenesisBlock) -> Result<StoppedMember, Failure> {
    corruption_flag::check(&config.node.data_dir)?;
    let member = StoppedMember::read(config, genesis.cluster_id).map_err(of_store)?;
    if member.height() == 0 {
        return Err(Failure::Usage(
            "this chain contains only the genesis block: there is nothing to recover".to_owned(),
        ));
    }
    if !member.is_member {
        return Err(Failure::Usage(format!(
            "{} had been removed from the cluster, according to its own chain: use another survivor",
            config.node.id
        )));
    }
    Ok(member)
}

/// Having no way to look for a leader does not mean that there is none. A recovery has asked the operator instead.
fn refuse_without_relays(config: &Config, caller: Caller) -> Result<(), Failure> {
    match relays::resolve(config, data_dir::joined(config)?.as_ref()) {
        Err(why) if caller == Caller::Operator => Err(Failure::Usage(format!(
            "nothing was changed, because this node cannot check whether the cluster still has a leader: {why}. \
             Correct that, or add --force if every other member is stopped or lost for good"
        ))),
        _ => Ok(()),
    }
}

/// The members of another release cannot be heard, and may well have a leader. A relay that has this cluster's secret but
/// another identity shows that another survivor was refounded.
fn refuse_other_clusters(refusals: &[RelayConnection]) -> Result<(), Failure> {
    if let Some((relay, why)) = refusal_for(refusals, RelayProblem::OtherVersion) {
        return Err(Failure::Usage(format!(
            "nothing was changed, because the old cluster may still be running behind the relay at {relay} ({}). First \
             install the same release on every machine, or stop the programs of the other release",
            raftbank_api::printable(why, REASON_BYTES_MAX)
        )));
    }
    let Some((relay, _)) = refusal_for(refusals, RelayProblem::OtherCluster) else { return Ok(()) };
    Err(Failure::Usage(format!(
        "nothing was changed, because the relay at {relay} serves another cluster. This ledger has probably been \
         recovered there already, and a second recovery would fork it. Check with bankctl status on that machine. If \
         that cluster is older than this one, stop its relay, or add --force"
    )))
}

/// The refusal because the old cluster has a leader, or may have one.
fn objection(config: &Config, sighting: &Sighting) -> Failure {
    let node = &config.node.id;
    let Some(evidence) = sighting.evidence(node.as_str()) else {
        return Failure::Usage(format!(
            "nothing was changed, because a relay says that {node} is no longer a member. The cluster may be running \
             without it, and has blocks that {node} lacks. Check with bankctl status on another machine, and recover \
             from a remaining member or a backup if you can. To accept a fork or the loss of those blocks, add --force"
        ));
    };
    Failure::Usage(format!(
        "nothing was changed, because the old cluster still has a leader: {evidence}. A new cluster beside it would \
         fork the ledger. If {node} is broken, rebuild it instead (membership.md, Rebuild a member). To replace the \
         old cluster, first stop all its nodes. To run both ledgers anyway, add --force"
    ))
}

/// What the new directory needs from the old one, besides the sealed files.
struct Survivor {
    number: MemberNumber,
    /// The height of the last block in the sealed files, if there are any.
    sealed: Option<u64>,
    /// The blocks after the sealed files. A running node has as many in memory.
    tail: Vec<Entry>,
    /// Why a sealed range needs a repair, if opening the store has already shown that.
    damage: Option<String>,
    /// They also keep the node from starting.
    files: ViewFiles,
}

impl Survivor {
    /// Creates the new directory with the sealed files of the old one.
    fn adopt(&self, config: &Config, genesis: &GenesisBlock, new: &Path) -> Result<(), Failure> {
        // Otherwise the records of missing newest ranges would all go to the active range, which is held in memory.
        if let Some(cause) = &self.damage {
            return Err(Failure::Corrupt(cause.clone()));
        }
        let Some(height_max) = self.sealed else { return data_dir::create(new, config, genesis, self.number) };
        let dir = &config.node.data_dir;
        let index = self.files.index();
        let donor = Donor { index: Some(&index), is_own: true, height_max, ..adoption::donor(config, dir) };
        let meta = data_dir::new_meta(config, genesis.cluster_id, self.number)?;
        match adoption::run(new, config, &meta, donor)? {
            Some(adopted) if adopted.height == height_max => Ok(()),
            _ => Err(Failure::Corrupt(format!("the index in {} ends before block {height_max}", dir.display()))),
        }
    }

    /// Closes the old store, so that it is never in memory beside the new one.
    fn of(member: StoppedMember) -> Result<Self, StoreError> {
        let reader = &member.reader;
        let sealed = if reader.sealed_records() > 0 { reader.archived() } else { None };
        let mut tail = Vec::new();
        for height in sealed.unwrap_or(0) + 1..=member.committed {
            tail.extend(reader.block(height)?);
        }
        for block in &member.uncommitted {
            tail.push(Entry::from(block.encode()));
        }
        let damage = reader.damage().pop().map(|damage| damage.cause);
        Ok(Self { number: member.meta.number, sealed, tail, damage, files: member.files })
    }
}

#[cfg(test)]
mod tests;
