//! Verifies a chain: re-executes every applied block from genesis, and compares the results with those recorded.
//!
//! A running node does this for `bankctl verify`, and `--verify` does it on a copy of a stopped node's data directory.

use std::cell::Cell;
use std::time::{Duration, Instant};

use raftbank_consensus::Record;
use raftbank_ledger::{Block, Fetched, Hash, LogTree, Verifier};
use raftbank_store::{Reader, StoreError};

/// The verifier evicts its ids at this many, if the archive has them. Small in debug builds, so that tests get there.
const IDS_IN_MEMORY_MAX: usize = if cfg!(debug_assertions) { 16 } else { 1 << 17 };
/// The number of blocks between progress reports.
const PROGRESS_EVERY: u64 = 256;
/// The time between progress reports during the audit, whose steps differ widely in size.
const AUDIT_PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifyReport {
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: Hash,
    /// Root of the log tree over the verified blocks, which a checkpoint of this size must have.
    pub log_root: Hash,
    /// The number of re-executed blocks, including block 0.
    pub blocks: u64,
    /// The number of requests in them.
    pub transactions: u64,
    /// Blocks in the log that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// The first problem found, if any.
    pub problem: Option<String>,
    /// The problem is a mismatch with the checkpoint; the blocks that were executed are valid.
    pub contradicted: bool,
}

/// A checkpoint that the chain must contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedCheckpoint {
    /// Number of blocks.
    pub size: u64,
    /// Root of the log tree over them.
    pub root: Hash,
}

/// Verifies the chain in `reader`, and checks it against the checkpoint if one is given. `progress` periodically
/// receives the number of verified and of all blocks. If it returns false, this stops and returns `None`.
///
/// # Errors
/// The store cannot be read. Readable but invalid data is a problem in the report instead.
pub fn chain<R: Reader>(
    reader: &R,
    against: Option<&ExpectedCheckpoint>,
    progress: &mut dyn FnMut(u64, u64) -> bool,
) -> Result<Option<VerifyReport>, StoreError> {
    chain_with_recovery(reader, against, progress, &|| (), &mut |_, error| Err(error))
}

/// Receives the index of a record that cannot be read, and the error. After `Ok` the record is read again.
pub type Recover<'a> = &'a mut dyn FnMut(u64, StoreError) -> Result<(), StoreError>;

/// Like [`chain`], for a running node, whose log can be repaired meanwhile. `on_step` is called after each block and
/// each step of the audit, with no lock held.
///
/// # Errors
/// As [`chain`], and those of `recover`.
pub fn chain_with_recovery<R: Reader>(
    reader: &R,
    against: Option<&ExpectedCheckpoint>,
    progress: &mut dyn FnMut(u64, u64) -> bool,
    on_step: &dyn Fn(),
    recover: Recover<'_>,
) -> Result<Option<VerifyReport>, StoreError> {
    let mut report = VerifyReport {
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
    let ended = walk(reader, against, progress, on_step, recover, &mut verifier, &mut report)?;
    if let Some(verifier) = verifier {
        report.log_root = verifier.state().log().root();
    }
    Ok((ended == WalkEnd::Finished).then_some(report))
}

/// How a walk over the chain has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WalkEnd {
    /// The report is complete, with or without a problem.
    Finished,
    /// `progress` has returned false.
    Cancelled,
}

/// Walks the chain and fills in the report.
fn walk<R: Reader>(
    reader: &R,
    against: Option<&ExpectedCheckpoint>,
    progress: &mut dyn FnMut(u64, u64) -> bool,
    on_step: &dyn Fn(),
    recover: Recover<'_>,
    verifier: &mut Option<Verifier>,
    report: &mut VerifyReport,
) -> Result<WalkEnd, StoreError> {
    let (applied, total) = reader.applied();
    let mut ended = None;
    let next = Cell::new(0);
    let mut check = |record: Record| {
        next.set(record.index + 1);
        let Some(entry) = record.entry else { return true };
        if record.index > applied {
            report.uncommitted += 1;
            return true;
        }
        match check_block(reader, against, verifier, (record.index, record.term, &entry), report) {
            Ok(()) if report.problem.is_some() => ended = Some(Ok(WalkEnd::Finished)),
            Ok(()) if report.blocks.is_multiple_of(PROGRESS_EVERY) && !progress(report.blocks, total) => {
                ended = Some(Ok(WalkEnd::Cancelled))
            }
            Ok(()) => {}
            Err(error) => ended = Some(Err(error)),
        }
        on_step();
        ended.is_none()
    };
    while let Err(error) = reader.each_stored(next.get(), &mut check) {
        recover(next.get(), error)?;
    }
    if let Some(ended) = ended {
        return ended;
    }
    // Evicted ids were not looked up one by one. This finds any that occurs twice, and checks the rest of the index.
    if !audit(reader, &mut || progress(report.blocks, total), on_step)? || !progress(report.blocks, total) {
        return Ok(WalkEnd::Cancelled);
    }
    report.contradicted = verifier.is_some() && against.is_some_and(|against| against.size > report.blocks);
    report.problem = match (&verifier, against) {
        (None, _) => Some("block 0 is missing".to_owned()),
        (Some(_), Some(against)) if against.size > report.blocks => Some(format!(
            "the checkpoint covers {} blocks, but this chain has only {}: it was truncated or rolled back",
            against.size, report.blocks
        )),
        (Some(_), _) if report.blocks < total => {
            Some(format!("the chain ends with block {}, but {total} blocks were applied", report.height))
        }
        (Some(verifier), _) => verifier.check_sums().err().map(|violation| violation.to_string()),
    };
    Ok(WalkEnd::Finished)
}

/// Audits the index. Returns false if `progress` cancelled it.
fn audit(reader: &impl Reader, progress: &mut dyn FnMut() -> bool, on_step: &dyn Fn()) -> Result<bool, StoreError> {
    let mut report_at = Instant::now();
    reader.audit(&mut || {
        on_step();
        if Instant::now() < report_at {
            return true;
        }
        report_at = Instant::now() + AUDIT_PROGRESS_EVERY;
        progress()
    })
}

/// Executes the next block and compares it with the store's derived data. A mismatch goes into the report.
fn check_block<R: Reader>(
    reader: &R,
    against: Option<&ExpectedCheckpoint>,
    verifier: &mut Option<Verifier>,
    (index, term, entry): (u64, u64, &[u8]),
    report: &mut VerifyReport,
) -> Result<(), StoreError> {
    let verifier = match execute(reader, verifier, entry, term)? {
        Ok(verifier) => verifier,
        Err(problem) => {
            report.problem = Some(format!("record {index}: {problem}"));
            return Ok(());
        }
    };
    let tip = verifier.state().tip();
    report.height = tip.height;
    report.head = tip.hash;
    report.blocks = verifier.blocks();
    report.transactions = verifier.transactions();
    report.problem = check_checkpoint(verifier.state().log(), against).err();
    report.contradicted = report.problem.is_some();
    if report.problem.is_none() {
        report.problem = check_log_nodes(reader, verifier)?.err();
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

/// Compares the root with the checkpoint's, once the chain has reached its size.
fn check_checkpoint(log: &LogTree, against: Option<&ExpectedCheckpoint>) -> Result<(), String> {
    match against {
        Some(against) if against.size == 0 => Err("a checkpoint of zero blocks matches no chain".to_owned()),
        Some(against) if against.size == log.size() && against.root != log.root() => Err(format!(
            "this chain does not match the checkpoint: block {} or an earlier one was rewritten",
            log.size() - 1
        )),
        _ => Ok(()),
    }
}

/// Compares the log tree nodes that the last block completed with the stored ones.
fn check_log_nodes<R: Reader>(reader: &R, verifier: &Verifier) -> Result<Result<(), String>, StoreError> {
    for node in verifier.log_nodes() {
        let level = node.level;
        let index = node.index;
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

/// Executes the next block. The inner error describes why it is invalid.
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
            let state = verifier.state();
            let requests = || block.entries.iter().map(|entry| &entry.request);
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
