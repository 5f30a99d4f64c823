//! Executes the planned blocks of a backup into a new data directory.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc;
use std::thread::ScopedJoinHandle;

use raftbank_backup::Error;
use raftbank_ledger::{Block, Tip, Totals};
use raftbank_service::{Failure, output};
use raftbank_store::Donor;

use super::dropped::Dropped;
use super::plan::{Plan, of_backup};
use super::report::{CopyUse, Replayed};
use super::tokens;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::offline::adoption;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;

/// Blocks that are decoded and wait to be executed.
const READ_AHEAD: usize = 4;

/// Executes the planned blocks into a new data directory, and lists the rest as dropped.
pub fn replay(
    config: &Config,
    staged: &Path,
    plan: Plan,
    dropped: Dropped,
) -> Result<(ChainWriter, Replayed), Failure> {
    let (writer, requests) = begin(config, staged, &plan)?;
    let start = writer.state().tip().clone();
    let mut replay = Replay {
        writer,
        next_height: start.height,
        start,
        requests,
        last_read: (0, 0),
        revoked_later: BTreeSet::new(),
        dropped,
    };
    replay.run(&plan)?;
    replay.finish(plan)
}

/// A replay in progress.
struct Replay {
    writer: ChainWriter,
    /// The last block that the directory had before the replay: block 0, or the last one taken from the copy.
    start: Tip,
    /// The height that the next block has, unless damage leaves a gap.
    next_height: u64,
    /// The number of requests in the directory.
    requests: u64,
    /// The height and time of the last block read.
    last_read: (u64, u64),
    /// The tokens that dropped blocks revoke.
    revoked_later: BTreeSet<Vec<u8>>,
    dropped: Dropped,
}

impl Replay {
    /// Takes in all blocks of the backup, while another thread reads and decodes them.
    fn run(&mut self, plan: &Plan) -> Result<(), Failure> {
        let first = self.start.height;
        std::thread::scope(|scope| {
            let (sender, blocks) = mpsc::sync_channel(READ_AHEAD);
            // The error `None` means that the receiver has failed, and reports why.
            let reader = scope.spawn(move || {
                plan.survey.read::<Option<Error>>(first, |block, bytes| sender.send((block, bytes)).map_err(|_| None))
            });
            let mut blocks = blocks.into_iter().peekable();
            // A block's hash covers all blocks before it, so this makes the backup the authority on the whole copy.
            if let Some(copy) = &plan.copy
                && blocks.peek().is_none_or(|(block, _)| block.hash() != self.start.hash)
            {
                drop(blocks);
                return match join(reader) {
                    Err(Some(error)) => Err(of_backup(error)),
                    Ok(()) | Err(None) => Err(diverged(copy, first)),
                };
            }
            let mut progress = ProgressLine::new("executed", Some(plan.height - first));
            for (block, bytes) in blocks {
                progress.set(block.header.height.min(plan.height) - first);
                self.execute_or_drop(plan, &block, bytes)?;
            }
            join(reader).map_err(|error| of_backup(error.expect("every block was received")))?;
            self.dropped.skip(self.next_height, plan.survey.end.saturating_add(1));
            Ok(())
        })
    }

    fn execute_or_drop(&mut self, plan: &Plan, block: &Block, bytes: Vec<u8>) -> Result<(), Failure> {
        let height = block.header.height;
        self.dropped.skip(self.next_height, height);
        self.last_read = (height, block.header.time_ms);
        self.next_height = height.saturating_add(1);
        if height > plan.height {
            self.dropped.push(block)?;
            self.revoked_later.extend(tokens::revoked_by(block));
        } else if height > self.start.height {
            self.requests += block.entries.len() as u64;
            self.writer.append_checked(block, bytes)?;
        }
        Ok(())
    }

    /// Gathers the facts for the report.
    fn finish(self, plan: Plan) -> Result<(ChainWriter, Replayed), Failure> {
        let Self { writer, start, requests, last_read, revoked_later, dropped, .. } = self;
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
}

/// Creates the directory with the blocks of the copy, or else with block 0. Also returns the number of requests in it.
fn begin(config: &Config, staged: &Path, plan: &Plan) -> Result<(ChainWriter, u64), Failure> {
    let genesis = GenesisBlock::of_block(plan.genesis.clone())?;
    let mut adopted = None;
    if let Some(copy) = &plan.copy {
        let donor = Donor { height_max: plan.height, ..adoption::donor(config, copy) };
        let meta = data_dir::new_meta(config, genesis.cluster_id, 1)?;
        adopted = adoption::run(staged, config, &meta, donor)?;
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

/// Waits for a thread, and passes its panic on.
fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// The error for a copy whose block at `height` differs from the backup's.
fn diverged(copy: &Path, height: u64) -> Failure {
    let why = format!(
        "its block {height} is not the backup's, so the two histories diverged at a restore, a --refound or a fork. \
         Repeat this command without --from"
    );
    adoption::refusal(copy, &why)
}
