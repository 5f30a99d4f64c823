//! Verification: every applied block is executed again from genesis, and compared with what it says came of it.
//!
//! The same for a running node (over its socket) and a stopped one (`--verify`, on a copy, so that not one byte of the
//! folder changes).

use raftbank_ledger::{Block, Fetched, Hash, LogTree, Verifier};
use raftbank_store::{Reader, StoreError};

/// The verifier evicts its ids at this many, if the archive has them. Small in debug builds, so that tests get there.
const IDS_IN_MEMORY_MAX: usize = if cfg!(debug_assertions) { 16 } else { 1 << 17 };
/// Blocks between two reports of progress.
const PROGRESS_EVERY: u64 = 256;

/// What a verification has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: Hash,
    /// Root of the log tree over the blocks that were verified: what a checkpoint of this size must say.
    pub log_root: Hash,
    /// Blocks that were executed again, block 0 included.
    pub blocks: u64,
    /// Requests in them.
    pub transactions: u64,
    /// Blocks in the log that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// What is wrong; `None` if nothing is.
    pub problem: Option<String>,
    /// What is wrong is that the chain is not the checkpoint's; its books were in order as far as they were executed.
    pub contradicted: bool,
}

/// What the chain must begin with: the head that a checkpoint speaks of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Against {
    /// Number of blocks.
    pub size: u64,
    /// Root of the log tree over them.
    pub root: Hash,
}

/// Verifies all that `reader` holds, and that the chain is that of the checkpoint, if there is one. `progress` is called now
/// and then with blocks done and blocks in all, and says whether to go on; `None`: it said no.
///
/// # Errors
/// The store's, if it cannot be read. Whatever reads well and is wrong stands in the report.
pub fn books<R: Reader>(
    reader: &R,
    against: Option<&Against>,
    progress: &mut dyn FnMut(u64, u64) -> bool,
) -> Result<Option<Report>, StoreError> {
    let mut report = Report {
        height: 0,
        head: Hash::ZERO,
        log_root: LogTree::default().root(),
        blocks: 0,
        transactions: 0,
        uncommitted: 0,
        problem: None,
        contradicted: false,
    };
    let mut verifier = None;
    let ended = walk(reader, against, progress, &mut verifier, &mut report)?;
    if let Some(verifier) = verifier {
        report.log_root = verifier.state().log().root();
    }
    Ok(ended.then_some(report))
}

/// Walks the chain and fills the report. `false`: `progress` said no.
fn walk<R: Reader>(
    reader: &R,
    against: Option<&Against>,
    progress: &mut dyn FnMut(u64, u64) -> bool,
    verifier: &mut Option<Verifier>,
    report: &mut Report,
) -> Result<bool, StoreError> {
    let (applied, total) = reader.applied();
    let mut ended = None;
    reader.each_stored(&mut |record| {
        let Some(entry) = record.entry else { return true };
        if record.index > applied {
            report.uncommitted += 1;
            return true;
        }
        match check_block(reader, against, verifier, (record.index, record.term, &entry), report) {
            Ok(()) if report.problem.is_some() => ended = Some(Ok(true)),
            Ok(()) if report.blocks.is_multiple_of(PROGRESS_EVERY) && !progress(report.blocks, total) => {
                ended = Some(Ok(false))
            }
            Ok(()) => {}
            Err(error) => ended = Some(Err(error)),
        }
        ended.is_none()
    })?;
    if let Some(ended) = ended {
        return ended;
    }
    // Evicted ids were not looked up one by one. This finds any that occurs twice.
    let mut steps = 0_u64;
    let mut go_on = || {
        steps += 1;
        !steps.is_multiple_of(PROGRESS_EVERY) || progress(report.blocks, total)
    };
    if !reader.audit(&mut go_on)? || !progress(report.blocks, total) {
        return Ok(false);
    }
    report.contradicted = verifier.is_some() && against.is_some_and(|against| against.size > report.blocks);
    report.problem = match (&verifier, against) {
        (None, _) => Some("block 0 is missing".to_owned()),
        (Some(_), Some(against)) if against.size > report.blocks => Some(format!(
            "the checkpoint covers {} blocks, but this chain has only {}: it was truncated or rolled back",
            against.size, report.blocks
        )),
        (Some(_), _) if report.blocks < total && !planted!(CutTailVerifies) => {
            Some(format!("the chain ends with block {}, but {total} blocks were applied", report.height))
        }
        (Some(verifier), _) => verifier.check_sums().err().map(|violation| violation.to_string()),
    };
    Ok(true)
}

/// Executes one more block and compares it with what the store derives from it. A finding goes into the report.
fn check_block<R: Reader>(
    reader: &R,
    against: Option<&Against>,
    verifier: &mut Option<Verifier>,
    (index, term, entry): (u64, u64, &[u8]),
    report: &mut Report,
) -> Result<(), StoreError> {
    let verifier = match execute(reader, verifier, entry, term)? {
        Ok(verifier) => verifier,
        Err(problem) => {
            report.problem = Some(format!("record {index}: {problem}"));
            return Ok(());
        }
    };
    let tip = verifier.state().tip();
    (report.height, report.head) = (tip.height, tip.hash);
    (report.blocks, report.transactions) = (verifier.blocks(), verifier.transactions());
    report.problem = begins_with(verifier.state().log(), against).err();
    report.contradicted = report.problem.is_some();
    if report.problem.is_none() {
        report.problem = log_nodes(reader, verifier)?.err();
    }
    if report.problem.is_none() && reader.block(report.height)?.as_deref() != Some(entry) {
        report.problem =
            Some(format!("block {} is in record {index}, but its height leads to another block", report.height));
    }
    if verifier.state().ids().len() >= IDS_IN_MEMORY_MAX && reader.archived() >= Some(report.height) {
        verifier.evict();
    }
    Ok(())
}

/// Once the chain has as many blocks as the checkpoint, it must have its root. Nothing that comes later can change it.
fn begins_with(log: &LogTree, against: Option<&Against>) -> Result<(), String> {
    match against {
        Some(against) if against.size == 0 => Err("a checkpoint of zero blocks matches no chain".to_owned()),
        Some(against) if against.size == log.size() && against.root != log.root() => Err(format!(
            "this chain does not match the checkpoint: block {} or an earlier one was rewritten",
            log.size() - 1
        )),
        _ => Ok(()),
    }
}

/// Compares the nodes of the log tree that are complete with the last block, as the store has them.
fn log_nodes<R: Reader>(reader: &R, verifier: &Verifier) -> Result<Result<(), String>, StoreError> {
    for node in verifier.log_nodes() {
        let (level, index) = (node.level, node.index);
        match reader.log_node(level, index) {
            Ok(Some(hash)) if hash == node.hash => {}
            Ok(stored) => {
                let stored = stored.map_or("missing".to_owned(), |hash| format!("stored as {hash}"));
                return Ok(Err(format!(
                    "block {}: node {index} at level {level} of the log tree is {stored}, but the chain yields {}",
                    verifier.state().tip().height,
                    node.hash
                )));
            }
            Err(error @ StoreError::Corrupt { .. }) => return Ok(Err(error.to_string())),
            Err(error) => return Err(error),
        }
    }
    Ok(Ok(()))
}

/// Executes one more block. The inner error says what is wrong with it.
fn execute<'a>(
    reader: &impl Reader,
    verifier: &'a mut Option<Verifier>,
    bytes: &[u8],
    term: u64,
) -> Result<Result<&'a mut Verifier, String>, StoreError> {
    let block = match verifier {
        Some(verifier) => verifier.state().read_block(bytes),
        None => Block::decode(bytes).map_err(Into::into),
    };
    let block = match block {
        Ok(block) if block.header.term == term => block,
        Ok(block) => return Ok(Err(format!("holds a block of term {} under term {term}", block.header.term))),
        Err(violation) => return Ok(Err(violation.to_string())),
    };
    let executed = match verifier {
        Some(verifier) => {
            let (state, requests) = (verifier.state(), || block.entries.iter().map(|entry| &entry.request));
            let fetched = match state.archived() {
                Some(as_of) => {
                    Fetched { asked: state.lookup(requests()), ..reader.fetch(state.references(requests()), as_of)? }
                }
                None => Fetched::default(),
            };
            verifier.push_with(&block, &fetched).map(|()| verifier)
        }
        None => Verifier::new(bytes).map(|mut new| {
            new.salt_tables(rand::random());
            verifier.insert(new)
        }),
    };
    Ok(executed.map_err(|violation| violation.to_string()))
}

#[cfg(test)]
mod tests;
