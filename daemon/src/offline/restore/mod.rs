//! `--restore`: creates a data directory from a backup. The node becomes the only member of a cluster with a new
//! identity, because the restored chain may lack blocks that the old members have signed.

mod drill;
mod dropped;
mod plan;
mod report;
#[cfg(test)]
mod tests;
mod tokens;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc;

use raftbank_backup::Error;
use raftbank_ledger::{Hash, MemberChange, MemberKey, MemberNumber, Members, NodeName, State, Totals};
use raftbank_service::{EXIT_DISK, Failure, output};
use raftbank_store::Donor;

pub use self::drill::drill;
use self::dropped::Dropped;
use self::plan::{Plan, of_backup};
use self::report::{CopyUse, Replayed, Restored};
use crate::args::Args;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::config::node_key;
use crate::data_dir;
use crate::offline::adoption;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;
use crate::offline::refound;
use crate::offline::staging;
use crate::random;

/// Blocks that are decoded and wait to be executed.
const READ_AHEAD: usize = 4;

/// Restores the backup in `dir`. Creates the node's key if it has none.
pub fn restore(args: &Args, config: &Config, dir: &Path) -> Result<Restored, Failure> {
    for input in args.from.as_deref().into_iter().chain([dir]) {
        staging::check_outside(&config.node.data_dir, "restoring", input)?;
    }
    staging::create(&config.node.data_dir, "restoring", |staged| {
        staging::begin(staged)?;
        let path = &config.node.key;
        let key = data_dir::exists(path).then(|| node_key::load(path)).transpose()?;
        let (writer, replayed) = replay(config, staged, Plan::new(args, dir)?, Dropped::in_dir(staged), || Ok(()))?;
        let is_key_new = key.is_none();
        let key = key.map_or_else(|| node_key::renew(path), |mut keys| Ok(keys.remove(0)))?;
        let state = take_over(writer, config, node_key::public(&key))?;
        Ok(Restored { replayed, identity: state.members().identity(state.cluster_id()), is_key_new })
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

/// Executes the planned blocks into a new data directory, while another thread reads them, and lists the rest as dropped.
/// An error of `proceed` stops it.
fn replay(
    config: &Config,
    staged: &Path,
    plan: Plan,
    mut dropped: Dropped,
    proceed: impl Fn() -> Result<(), Failure>,
) -> Result<(ChainWriter, Replayed), Failure> {
    let survey = &plan.survey;
    let (mut writer, mut requests) = begin(config, staged, &plan, &proceed)?;
    let start = writer.state().tip().clone();
    let mut last_read = (0, 0);
    let mut revoked_later = BTreeSet::new();
    std::thread::scope(|scope| {
        let (sender, blocks) = mpsc::sync_channel(READ_AHEAD);
        // `None`: the receiver has failed, and reports why.
        let reader = scope.spawn(move || {
            survey.read::<Option<Error>>(start.height, |block, bytes| sender.send((block, bytes)).map_err(|_| None))
        });
        let mut blocks = blocks.into_iter().peekable();
        // A block's hash covers all blocks before it, so this makes the backup the authority on the whole copy.
        if let Some(copy) = &plan.copy
            && blocks.peek().is_none_or(|(block, _)| block.hash() != start.hash)
        {
            drop(blocks);
            if let Err(Some(error)) = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
                return Err(of_backup(error));
            }
            let why = format!(
                "its block {} is not the backup's, so the two histories diverged at a restore, a --refound or a fork. \
                 Repeat this command without --from",
                start.height
            );
            return Err(adoption::refusal(copy, &why));
        }
        let mut next = start.height;
        let mut progress = ProgressLine::new("executed", Some(plan.height - start.height));
        for (block, bytes) in blocks {
            proceed()?;
            let height = block.header.height;
            progress.set(height.min(plan.height) - start.height);
            dropped.skip(next, height);
            last_read = (height, block.header.time_ms);
            next = height.saturating_add(1);
            if height > plan.height {
                dropped.push(&block)?;
                revoked_later.extend(tokens::revoked_by(&block));
                continue;
            }
            if height > start.height {
                requests += block.entries.len() as u64;
                writer.append_checked(&block, bytes)?;
            }
        }
        let read = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        read.map_err(|error| of_backup(error.expect("every block was received")))?;
        dropped.skip(next, survey.end.saturating_add(1));
        Ok(())
    })?;
    let state = writer.state();
    let mut totals = Totals::default();
    for (_, account) in state.accounts() {
        totals.add(account);
    }
    let tip = state.tip().clone();
    let level = state.level();
    let dropped = dropped.finish()?;
    let tokens = tokens::valid(state, &revoked_later);
    let copy = plan.copy.as_deref().map(|dir| CopyUse::new(dir, start.height)).transpose()?;
    Ok((writer, Replayed { plan, copy, tip, level, requests, totals, dropped, last_read, tokens }))
}

/// Creates the directory with the blocks of the copy, or else with block 0. Also returns the number of requests in it.
fn begin(
    config: &Config,
    staged: &Path,
    plan: &Plan,
    proceed: &impl Fn() -> Result<(), Failure>,
) -> Result<(ChainWriter, u64), Failure> {
    let genesis = GenesisBlock::of_block(plan.genesis.clone())?;
    let mut adopted = None;
    if let Some(copy) = &plan.copy {
        let donor = Donor { height_max: plan.height, ..adoption::donor(config, copy) };
        let meta = data_dir::new_meta(config, genesis.cluster_id, 1)?;
        let result = adoption::run(staged, config, &meta, donor, || proceed().is_ok());
        proceed()?;
        adopted = result?;
        if adopted.is_none() {
            let copy = copy.display();
            output::note(format_args!(
                "every block is executed, because {copy} cannot be cut as early as block {}",
                plan.height
            ));
        }
    }
    if adopted.is_none() {
        data_dir::create(staged, config, &genesis, 1)?;
    }
    data_dir::keep_genesis(staged, &genesis.block)?;
    let requests = adopted.map_or(genesis.block.entries.len() as u64, |adopted| adopted.requests);
    Ok((ChainWriter::resume(staged, config, &genesis)?, requests))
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
