//! `--restore`: creates a data directory from a backup. The node becomes the only member of a cluster with a new
//! identity, because the restored chain may lack blocks that the old members have signed.

mod dropped;
mod report;
#[cfg(test)]
mod tests;

use std::io::Read;
use std::path::Path;
use std::sync::mpsc;

use raftbank_backup::{Backup, Error};
use raftbank_ledger::{Block, Hash, MemberChange, MemberKey, MemberNumber, Members, NodeName, State};
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, normalize, read_limit};
use raftbank_service::{EXIT_DISK, Failure, output};

use self::dropped::Dropped;
pub use self::report::Restored;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::config::node_key;
use crate::data_dir;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;
use crate::offline::refound;
use crate::offline::staging;
use crate::random;

/// Blocks that are verified and wait to be executed.
const READ_AHEAD: usize = 4;

/// The last block to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// The block at this height.
    Height(u64),
    /// The last block made at or before this Unix time in milliseconds.
    Time(u64),
}

impl Cut {
    fn keeps(self, block: &Block) -> bool {
        match self {
            Self::Height(height) => block.header.height <= height,
            Self::Time(time_ms) => block.header.time_ms <= time_ms,
        }
    }
}

/// Restores the backup in `dir`, which `keys` must vouch for if given. Creates the node's key if it has none.
pub fn restore(config: &Config, dir: &Path, cut: Option<Cut>, keys: Option<&Path>) -> Result<Restored, Failure> {
    let trusted = keys.map(read_keys).transpose()?;
    let backup = Backup::open(dir).map_err(of_backup)?;
    if let Some(warning) = Backup::superseded(dir) {
        output::note(format_args!("warning: {warning}"));
    }
    let last = backup.last().manifest.height;
    if let Some(Cut::Height(height)) = cut
        && height > last
    {
        return Err(Failure::Usage(format!("cannot restore to block {height}: the backup ends at block {last}")));
    }
    staging::create(&config.node.data_dir, "restoring", |staged| {
        let path = &config.node.key;
        let key = data_dir::exists(path).then(|| node_key::load(path)).transpose()?;
        let (writer, dropped) = replay(config, staged, &backup, cut, trusted.as_ref())?;
        let is_key_new = key.is_none();
        let key = key.map_or_else(|| node_key::renew(path), |mut keys| Ok(keys.remove(0)))?;
        let (tip, dropped) = (writer.state().tip().clone(), dropped.finish()?);
        let state = take_over(writer, config, node_key::public(&key))?;
        let identity = state.members().identity(state.cluster_id());
        Ok(Restored { source: backup.last().clone(), tip, level: state.level(), identity, cut, dropped, is_key_new })
    })
    .map_err(|failure| match failure {
        // The usual advice is for a node that runs.
        Failure::Io { what, source, .. } if source.kind() == std::io::ErrorKind::StorageFull => {
            let text = format!("nothing was restored: {what}: {source}. Free some space and run this again");
            Failure::Other { exit_code: EXIT_DISK, text }
        }
        other => other,
    })
}

/// Executes the backup's blocks up to the cut, while another thread reads and verifies them. The rest is read too: only
/// the last checkpoint vouches for the blocks before it.
fn replay(
    config: &Config,
    staged: &Path,
    backup: &Backup,
    cut: Option<Cut>,
    trusted: Option<&Keys>,
) -> Result<(ChainWriter, Dropped), Failure> {
    std::thread::scope(|scope| {
        let (sender, blocks) = mpsc::sync_channel(READ_AHEAD);
        // `None`: the receiver has failed, and reports why.
        let reader = scope.spawn(move || {
            backup.verify::<Option<Error>>(trusted, |block, bytes| sender.send((block, bytes)).map_err(|_| None))
        });
        let (mut writer, mut dropped) = (None::<ChainWriter>, Dropped::new(staged));
        let mut progress = ProgressLine::new("restored", Some(backup.last().manifest.height));
        for (block, bytes) in blocks {
            progress.set(block.header.height);
            match (&mut writer, cut.is_none_or(|cut| cut.keeps(&block))) {
                (Some(writer), true) => writer.append_checked(&block, bytes)?,
                (Some(_), false) => dropped.push(&block)?,
                (None, true) => {
                    writer = Some(ChainWriter::create(staged, config, &GenesisBlock::of_block(block.clone())?)?);
                    data_dir::keep_genesis(staged, &block)?;
                }
                (None, false) => {
                    return Err(Failure::Usage("cannot restore to a time before the ledger's first block".to_owned()));
                }
            }
        }
        let verified = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        verified.map_err(|error| of_backup(error.expect("every block was received")))?;
        Ok((writer.expect("a verified backup has block 0"), dropped))
    })
}

/// Appends the block that makes this node the only member, and closes the directory.
fn take_over(mut writer: ChainWriter, config: &Config, key: MemberKey) -> Result<State, Failure> {
    let (changes, number) = sole_member(writer.state().members(), &config.node.id, key, Hash(random::seed()?))?;
    // A term of its own, which also works after block 0.
    let term = writer.state().tip().term + 1;
    refound::force(&mut writer, config, term, changes)?;
    writer.finish(number)
}

/// The changes that leave one member with this name and key, and its number.
///
/// `Refound` keeps a member and its key, so the new key goes in before it. That may change the voters, which the ledger
/// refuses while an earlier change is unsigned: a first `Refound` clears that.
fn sole_member(
    members: &Members,
    name: &NodeName,
    key: MemberKey,
    identity: Hash,
) -> Result<(Vec<MemberChange>, MemberNumber), Failure> {
    let refound = |number| MemberChange::Refound { number, identity };
    let name = name.clone();
    match members.named(&name) {
        Some((number, member)) if member.key == key => Ok((vec![refound(number)], number)),
        Some((number, _)) => Ok((vec![refound(number), MemberChange::Rekey { name, key }, refound(number)], number)),
        None => {
            let Some((other, _)) = members.iter().find(|(_, member)| member.key != key) else {
                let owner = members.iter().map(|(_, member)| member.name.as_str()).collect::<String>();
                return Err(Failure::Usage(format!(
                    "in this backup, node.key belongs to {owner}: set node.id = \"{owner}\", or run `raftbankd --new-key`"
                )));
            };
            let number = members.next_number();
            Ok((vec![refound(other), MemberChange::Add { name, key, votes: false }, refound(number)], number))
        }
    }
}

fn read_keys(path: &Path) -> Result<Keys, Failure> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(read_limit(KEYS_BYTES_MAX)).read_to_end(&mut bytes));
    read.map_err(|error| Failure::Usage(format!("cannot read {}: {error}", path.display())))?;
    let keys = normalize(&bytes, KEYS_BYTES_MAX).and_then(|text| Keys::parse(&text));
    keys.map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

fn of_backup(error: Error) -> Failure {
    match error {
        Error::Corrupt { .. } | Error::Untrusted(_) | Error::Diverged(_) => {
            Failure::Corrupt(format!("nothing was restored: {error}"))
        }
        Error::Newer(_) | Error::Refused { .. } => Failure::Usage(error.to_string()),
        // Not as `Failure::Io`, which would be taken for a fault of the data directory.
        Error::Io { what, source } => {
            let failure = Failure::io(what)(source);
            Failure::Other { exit_code: failure.exit_code(), text: failure.to_string() }
        }
    }
}
