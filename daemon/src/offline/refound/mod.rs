//! `--refound`: after permanent quorum loss, forces a new cluster with this node as its only member.
//!
//! The whole log is kept, including blocks that this node does not know to be committed, because a quorum may have
//! acknowledged them. A new data directory adopts the sealed files, and executes the blocks after them again. Then a
//! [`swap`] puts it into place. The old files are kept as evidence, and share the sealed ones through hard links.
//!
//! The old files are only read, unless they need a repair. That comes after every reason to refuse.

mod swap;

use raftbank_api::relay_problem::RelayRefusal;
use std::path::Path;

use raftbank_api::RelayConnection;
use raftbank_api::relay_problem::{RelayProblem, refusal_for};
use raftbank_consensus::Entry;
use raftbank_ledger::{Block, Hash, MemberChange, MemberNumber, Operation, Outcome, Request, RequestId};
use raftbank_os::time::{now_ms, utc_seconds};
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_store::{Donor, Reader, SledStore, StoreError, ViewFiles};

pub(crate) use self::swap::{is_interrupted, kept_dir};
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, relays};
use crate::data_dir::corruption_flag;
use crate::data_dir::owner::DataOwner;
use crate::failure::{invalid, of_store};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::leader_probe::{self, Sighting};
use crate::offline::progress::ProgressLine;
use crate::offline::stopped::StoppedMember;
use crate::offline::{adoption, old_relays, repair, staging};
use crate::{data_dir, random};

/// A relay's words are untrusted, and are truncated to this many bytes.
const REASON_BYTES_MAX: usize = 200;

/// Whether to make sure first that the old cluster has no leader.
#[derive(Clone, Copy)]
pub enum LeaderCheck<'a> {
    /// Look for one, with this member's private keys.
    Probe(&'a [SignerKey]),
    /// The operator has passed `--force`.
    Skip,
}

/// Who runs the command.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    Operator,
    /// `bankctl cluster recover`. Its journal keeps it from refounding twice, and it gives its own advice.
    Recovery,
}

/// Forces the new cluster. Returns the text for standard output.
pub fn refound(
    config: &Config,
    genesis: &GenesisBlock,
    check: LeaderCheck<'_>,
    caller: Caller,
) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let member = read(config, genesis, caller)?;
    for note in &member.notes {
        output::note(format_args!("warning: {note}"));
    }
    swap::check_movable(dir)?;
    if let LeaderCheck::Probe(keys) = check {
        refuse_without_relays(config, caller)?;
        let heard = leader_probe::listen_as(config, keys, &member.meta, member.identity)?;
        refuse_other_version(&heard.refusals)?;
        refuse_second_recovery(&heard.refusals)?;
        if let Some(sighting) = &heard.sighting {
            return Err(objection(config, sighting));
        }
    }
    let new = dir.join(swap::NEW);
    let mut survivor = Survivor::of(member).map_err(of_store)?;
    match staging::build(&new, |new| survivor.adopt(config, genesis, new)) {
        Err(Failure::Corrupt(why)) => {
            output::note(format_args!("warning: {why}. Repairing that first; check this disk for faults"));
            drop(survivor);
            repair::in_place(config, || repair::sealed_files(config, genesis))?;
            survivor = Survivor::of(read(config, genesis, caller)?).map_err(of_store)?;
            staging::build(&new, |new| survivor.adopt(config, genesis, new))?;
        }
        adopted => adopted?,
    }
    let (height, identity) =
        fill(config, genesis, &survivor, &new).or_else(|failure| staging::remove(&new).and(Err(failure)))?;
    set_kept_aside(dir)?;
    swap::run(dir)?;
    summary(config, height, identity, caller)
}

/// Finishes a run that [was interrupted](is_interrupted). That run has made all checks, and chosen the new identity.
pub fn resume(config: &Config, caller: Caller) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let lock = SledStore::lock(dir).map_err(of_store)?;
    // The other run may only have been slow.
    if is_interrupted(dir) {
        swap::run(dir)?;
    }
    drop(lock);
    let meta = SledStore::meta(dir).map_err(of_store)?;
    let member = StoppedMember::read(config, meta.cluster_id).map_err(of_store)?;
    summary(config, member.height(), member.identity, caller)
}

/// Reads the member, and refuses unless a new cluster can be made from it.
fn read(config: &Config, genesis: &GenesisBlock, caller: Caller) -> Result<StoppedMember, Failure> {
    let dir = &config.node.data_dir;
    refuse_kept(dir, caller)?;
    corruption_flag::check(dir)?;
    let member = StoppedMember::read(config, genesis.cluster_id).map_err(of_store)?;
    // Again, because another run may have finished while this one waited for the lock.
    refuse_kept(dir, caller)?;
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

/// Keeps an operator from refounding twice by mistake.
fn refuse_kept(dir: &Path, caller: Caller) -> Result<(), Failure> {
    let kept = kept_dir(dir)?;
    if caller == Caller::Operator && data_dir::exists(&kept) {
        let text = format!("{} is left over from an earlier --refound: move it aside", kept.display());
        return Err(Failure::Usage(text));
    }
    Ok(())
}

/// Renames what an earlier refound has kept, as `bankctl cluster install --rebuild` renames old data.
fn set_kept_aside(dir: &Path) -> Result<(), Failure> {
    let kept = kept_dir(dir)?;
    if !data_dir::exists(&kept) {
        return Ok(());
    }
    let suffix = format!("old-{}", utc_seconds(now_ms()).replace(['-', ':'], ""));
    staging::rename(&kept, &staging::beside(&kept, &suffix)?)
}

fn summary(config: &Config, height: u64, identity: Hash, caller: Caller) -> Result<String, Failure> {
    let node = &config.node.id;
    let kept = kept_dir(&config.node.data_dir)?;
    let old = kept.display();
    if caller == Caller::Recovery {
        return Ok(old.to_string());
    }
    Ok(format!(
        "forced a new cluster: {node} is its only member, at block {height}\nits new identity   {identity}\n\
         the old directory  {old}\n\n\
         go on only if every other member is stopped or lost for good. If they are merely cut off, starting {node} \
         forks the ledger: rebuild it instead (membership.md, Rebuild a member)\n\n\
         next: stop each surviving relay, delete the file `members` in its directory, and restart it. \
         Then start this node and add members with `bankctl cluster add`, which starts a relay here if none is left"
    ))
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

/// The members of another release cannot be heard, and may well have a leader.
fn refuse_other_version(refusals: &[RelayConnection]) -> Result<(), Failure> {
    let Some((relay, why)) = refusal_for(refusals, RelayProblem::OtherVersion) else { return Ok(()) };
    Err(Failure::Usage(format!(
        "nothing was changed, because the old cluster may still be running behind the relay at {relay} ({}). First \
         install the same release on every machine, or stop the programs of the other release",
        raftbank_api::printable(why, REASON_BYTES_MAX)
    )))
}

/// A relay that has this cluster's secret but another identity shows that another survivor was refounded.
fn refuse_second_recovery(refusals: &[RelayConnection]) -> Result<(), Failure> {
    for relay in refusals {
        if relay.refused.as_ref().and_then(RelayRefusal::problem) == Some(RelayProblem::OtherCluster) {
            return Err(Failure::Usage(format!(
                "nothing was changed, because the relay at {} serves another cluster. This ledger has probably been \
                 recovered there already, and a second recovery would fork it. Check with bankctl status on that \
                 machine. If that cluster is older than this one, stop its relay, or add --force",
                relay.address
            )));
        }
    }
    Ok(())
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

/// Completes the new data directory: appends the rest of the old chain and the block that forces the new cluster, and
/// sets the owner. Returns that block's height and the new identity.
fn fill(config: &Config, genesis: &GenesisBlock, survivor: &Survivor, new: &Path) -> Result<(u64, Hash), Failure> {
    let dir = &config.node.data_dir;
    let number = survivor.number;
    let mut writer = ChainWriter::resume(new, config, genesis)?;
    let mut progress = ProgressLine::new("executed", Some(survivor.tail.len() as u64));
    for (done, entry) in (1..).zip(&survivor.tail) {
        let block = Block::decode(entry).map_err(|error| invalid(&error.clone().into(), error.to_string()))?;
        writer.append(&block)?;
        progress.set(done);
    }
    old_relays::record(config, writer.state(), new)?;
    let identity = Hash(random::seed()?);
    // Keep the previous block's term, because no leader proposed this one.
    let term = writer.state().tip().term;
    force(&mut writer, config, term, vec![MemberChange::Refound { number, identity }])?;
    let height = writer.finish(number)?.tip().height;
    data_dir::copy_origin(dir, new)?;
    DataOwner::of(dir).hand_over(new)?;
    Ok((height, identity))
}

/// Appends a block of membership changes that no quorum has agreed to.
pub(crate) fn force(
    writer: &mut ChainWriter,
    config: &Config,
    term: u64,
    changes: Vec<MemberChange>,
) -> Result<(), Failure> {
    let request = |change| {
        let id =
            RequestId::parse(&format!("refound-{:016x}", random::number()?)).expect("letters, digits and a hyphen");
        Ok(Request::new(id, Operation::Member(change)).expect("within its bounds"))
    };
    let requests = changes.into_iter().map(request).collect::<Result<_, Failure>>()?;
    let block = writer.execute(requests, now_ms(), term, config.node.id.clone())?;
    match block.entries.iter().find(|entry| entry.outcome != Outcome::Committed) {
        Some(entry) => {
            Err(Failure::Usage(format!("{} cannot become the only member: {}", config.node.id, entry.outcome.code())))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
