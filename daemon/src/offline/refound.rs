//! `--refound`: after permanent quorum loss, forces a new cluster with this node as its only member.
//!
//! The whole log is kept, including blocks that this node does not know to be committed, because a quorum may have
//! acknowledged them. A new data directory adopts the sealed files, and executes the blocks after them again. The old
//! directory is kept beside it as evidence, and shares those files through hard links.

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::path::Path;

use raftbank_consensus::Entry;
use raftbank_ledger::{Block, Hash, MemberChange, Operation, Outcome, Request, RequestId, State};
use raftbank_os::time::now_ms;
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_store::{Donor, Expected, Meta, Reader, SledStore, Store, StoreError};

use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::data_dir::corruption_flag;
use crate::failure::{invalid, of_store};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::leader_probe::{self, Sighting};
use crate::offline::progress::{self, ProgressLine};
use crate::offline::{adoption, repair, staging};
use crate::random;

/// The most that is read of an answer on a terminal.
const ANSWER_BYTES_MAX: u64 = 4_096;

/// Whether to make sure first that the old cluster has no leader.
#[derive(Clone, Copy)]
pub enum LeaderCheck<'a> {
    /// Look for one, with this member's private keys.
    Probe(&'a [SignerKey]),
    /// The operator has passed `--force`.
    Skip,
}

/// Forces the new cluster. Returns the text for standard output.
pub fn refound(config: &Config, genesis: &GenesisBlock, check: LeaderCheck<'_>) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let (old, new) = (staging::beside(dir, "before-refounding")?, staging::beside(dir, "refounding")?);
    if data_dir::exists(&old) {
        let text = format!("{} is left over from an earlier --refound: move it aside", old.display());
        return Err(Failure::Usage(text));
    }
    corruption_flag::check(dir)?;
    let mut survivor = Survivor::read(config, genesis).map_err(of_store)?;
    if let LeaderCheck::Probe(keys) = check
        && let Some(sighting) = leader_probe::find(config, keys, &survivor.meta, survivor.identity)?
    {
        object(config, &sighting)?;
    }
    match staging::build(&new, |new| survivor.adopt(config, genesis, new)) {
        Err(Failure::Corrupt(why)) => {
            output::note(format_args!("warning: {why}. Repairing that first; check this disk for faults"));
            drop(survivor);
            survivor = repair::sealed_files(config, genesis)
                .and_then(|()| Survivor::read(config, genesis))
                .map_err(of_store)?;
            staging::build(&new, |new| survivor.adopt(config, genesis, new))?;
        }
        adopted => adopted?,
    }
    let (state, identity) =
        fill(config, genesis, &survivor, &new).or_else(|failure| staging::remove(&new).and(Err(failure)))?;
    staging::rename(dir, &old)?;
    staging::rename(&new, dir)?;
    let (node, height, old) = (&config.node.id, state.tip().height, old.display());
    Ok(format!(
        "forced a new cluster: {node} is its only member, at block {height}\nits new identity   {identity}\n\
         the old directory  {old}\n\n\
         next: stop each surviving relay, delete the file `members` in its directory, and restart it. \
         Then start this node and add members with `bankctl cluster add`, which starts a relay here if none is left"
    ))
}

/// Refuses because of a leader. If there only may be one, a person is asked and a script is warned.
fn object(config: &Config, sighting: &Sighting) -> Result<(), Failure> {
    let node = &config.node.id;
    let evidence = match sighting {
        Sighting::Leader { name, term } => format!("{name} leads it in term {term}"),
        Sighting::Follower { name, term } => format!("{name} follows that leader in term {term}"),
        Sighting::Original { address } => format!("another {node} serves in it, at {address}"),
        Sighting::Removed => {
            output::note(format_args!(
                "warning: a relay says that {node} is no longer a member. The cluster may be running without it, and \
                 has blocks that {node} lacks. Check with bankctl status on another machine"
            ));
            return confirm("Make a new cluster from this node anyway?");
        }
    };
    Err(Failure::Usage(format!(
        "nothing was changed, because the old cluster still has a leader: {evidence}. A new cluster beside it would \
         fork the ledger. If {node} is broken, rebuild it instead (membership.md, Rebuild a member). To replace the \
         old cluster, first stop all its nodes. To run both ledgers anyway, add --force"
    )))
}

/// Fails if a person at a terminal does not answer yes.
fn confirm(question: &str) -> Result<(), Failure> {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        return Ok(());
    }
    let mut answer = String::new();
    write!(io::stderr(), "{question} [y/N] ").map_err(Failure::io("cannot ask"))?;
    io::stdin().lock().take(ANSWER_BYTES_MAX).read_line(&mut answer).map_err(Failure::io("cannot read the answer"))?;
    match answer.trim().to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::Usage("cancelled; nothing was changed".to_owned())),
    }
}

/// What the new directory needs from the old one, besides the sealed files.
struct Survivor {
    meta: Meta,
    /// The identity of the old cluster.
    identity: Hash,
    /// The height of the last block that is known to be committed.
    committed: u64,
    /// The height of the last block in the sealed files, if there are any.
    sealed: Option<u64>,
    /// The blocks after the sealed files. A running node has as many in memory.
    tail: Vec<Entry>,
    /// Why a sealed range needs a repair, if opening the store has already shown that.
    damage: Option<String>,
    /// Keeps the node from starting on the old directory.
    _lock: File,
}

impl Survivor {
    /// Creates the new directory with the sealed files of the old one.
    fn adopt(&self, config: &Config, genesis: &GenesisBlock, new: &Path) -> Result<(), Failure> {
        // Otherwise the records of missing newest ranges would all go to the active range, which is held in memory.
        if let Some(cause) = &self.damage {
            return Err(Failure::Corrupt(cause.clone()));
        }
        let Some(height_max) = self.sealed else { return data_dir::create(new, config, genesis, self.meta.number) };
        let dir = &config.node.data_dir;
        let donor = Donor { is_own: true, height_max, ..adoption::donor(config, dir) };
        let meta = data_dir::new_meta(config, genesis.cluster_id, self.meta.number)?;
        match adoption::run(new, config, &meta, donor, || true)? {
            Some(adopted) if adopted.height == height_max => Ok(()),
            _ => Err(Failure::Corrupt(format!("the index in {} ends before block {height_max}", dir.display()))),
        }
    }

    /// Closes the old store again, so that it is never in memory beside the new one.
    fn read(config: &Config, genesis: &GenesisBlock) -> Result<Self, StoreError> {
        let dir = &config.node.data_dir;
        let expected = Expected { cluster_id: genesis.cluster_id, node: config.node.id.clone() };
        let (store, reader, found) =
            SledStore::open_watched(dir, &expected, config.storage.limits(), progress::of_opening())?;
        store.close()?;
        found.notes.iter().for_each(|note| output::note(format_args!("warning: {note}")));
        let identity = found.state.members().identity(genesis.cluster_id);
        let committed = found.state.tip().height;
        let sealed = reader.archived().filter(|_| reader.sealed_records() > 0);
        let mut tail = Vec::new();
        for height in sealed.unwrap_or(0) + 1..=committed {
            tail.extend(reader.block(height)?);
        }
        tail.extend(found.durable.tail.into_iter().filter_map(|record| record.entry));
        let damage = reader.damage().pop().map(|damage| damage.cause);
        drop(reader);
        let lock = File::open(dir).map_err(|error| StoreError::io("opening", dir, error))?;
        lock.try_lock().map_err(|_| StoreError::InUse { dir: dir.clone() })?;
        Ok(Self { meta: found.meta, identity, committed, sealed, tail, damage, _lock: lock })
    }
}

/// Appends the rest of the old chain to the new data directory, followed by the block that forces the new cluster.
fn fill(config: &Config, genesis: &GenesisBlock, survivor: &Survivor, new: &Path) -> Result<(State, Hash), Failure> {
    let Survivor { committed, ref tail, .. } = *survivor;
    let number = survivor.meta.number;
    let mut writer = ChainWriter::resume(new, config, genesis)?;
    let mut progress = ProgressLine::new("executed", Some(tail.len() as u64));
    for (done, entry) in (1..).zip(tail) {
        let block = Block::decode(entry).map_err(|error| invalid(&error.clone().into(), error.to_string()))?;
        match writer.append(&block) {
            Ok(()) => progress.set(done),
            // Stored but never validated, so this node has not acknowledged it.
            Err(Failure::Corrupt(_)) if block.header.height > committed => break,
            Err(failure) => return Err(failure),
        }
    }
    if writer.state().tip().height == 0 {
        return Err(Failure::Usage(
            "this chain contains only the genesis block: there is nothing to recover".to_owned(),
        ));
    }
    if writer.state().members().get(number).is_none() {
        return Err(Failure::Usage(format!(
            "{} had been removed from the cluster, according to its own chain: use another survivor",
            config.node.id
        )));
    }
    let identity = Hash(random::seed()?);
    // Keep the previous block's term, because no leader proposed this one.
    let term = writer.state().tip().term;
    force(&mut writer, config, term, vec![MemberChange::Refound { number, identity }])?;
    let state = writer.finish(number)?;
    data_dir::copy_origin(&config.node.data_dir, new)?;
    Ok((state, identity))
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
