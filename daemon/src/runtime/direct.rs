//! Requests that are answered from the store, on a thread of their own, without involving the node.
//!
//! Everything read here was checked when it was stored. If it contradicts itself the node is corrupt, and stops.

use std::time::{Duration, Instant};

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, VerifiedReply};
use raftbank_ledger::Hash;
use raftbank_query::{Error, Sink, Source};
use raftbank_store::{Reader, StoreError};

use super::Report;
use crate::verify::{self, Against};

/// How long a block that is committed may be on its way to the store; longer than any sync that is not hopeless.
const STORED_WITHIN: Duration = Duration::from_secs(5);
/// Between two looks for it.
const LOOK_EVERY: Duration = Duration::from_millis(2);
/// Bytes of records that are read at a time.
const PORTION_BYTES: usize = 4 << 20;

/// The end of an answer.
#[derive(Debug)]
pub struct Answer {
    /// The last reply; `None`: the client is gone.
    pub last: Option<NodeReply>,
    /// What the node must hear.
    pub report: Option<Report>,
}

impl From<Result<NodeReply, Error>> for Answer {
    fn from(result: Result<NodeReply, Error>) -> Self {
        let (last, report) = match result {
            Ok(reply) => (Some(reply), None),
            Err(Error::Rejected(error)) => (Some(error.into()), None),
            Err(Error::Disconnected) => (None, None),
            Err(Error::Corrupt(problem)) => {
                (Some(failed(FailKind::Corruption, "corruption", problem.clone())), Some(Report::Damaged(problem)))
            }
            Err(Error::Storage(error)) => {
                let error = *error.downcast::<StoreError>().expect("the only error of this source");
                let (kind, code) = match error {
                    StoreError::Corrupt { .. } => (FailKind::Corruption, "corruption"),
                    _ => (FailKind::Internal, "disk"),
                };
                (Some(failed(kind, code, error.to_string())), Some(Report::ReadFailed(error)))
            }
        };
        Self { last, report }
    }
}

/// Answers a request from the store. `head` is the node's height.
pub fn answer(request: &NodeRequest, reader: &impl Reader, head: u64, client: &impl Sink) -> Answer {
    let NodeRequest::Verify { against } = request else {
        return raftbank_query::answer(request, &Stored(reader), head, client).into();
    };
    let against = against.map(|(size, root)| Against { size, root: Hash(root) });
    verify(reader, against.as_ref(), head, client).unwrap_or_else(|error| Err(error).into())
}

/// The store as a source of committed blocks.
struct Stored<'a, R>(&'a R);

impl<R: Reader> Source for Stored<'_, R> {
    /// A committed block may still be on its way to the store.
    fn block(&self, height: u64) -> Result<Vec<u8>, Error> {
        let started = Instant::now();
        while started.elapsed() < STORED_WITHIN {
            match self.0.block(height).map_err(storage)? {
                Some(block) => return Ok(block.to_vec()),
                None => std::thread::sleep(LOOK_EVERY),
            }
        }
        Err(Error::disk_slow(height))
    }

    fn blocks(&self) -> impl Iterator<Item = Result<Vec<u8>, Error>> {
        self.0.walk(0, PORTION_BYTES).filter_map(|record| {
            record.map(|record| record.entry.map(|entry| entry.to_vec())).map_err(storage).transpose()
        })
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error> {
        let last = ((index + 1) << level) - 1;
        if self.0.applied().1 <= last {
            self.block(last)?;
        }
        let node = self.0.log_node(level, index).map_err(storage)?;
        node.ok_or_else(|| Error::Corrupt(format!("node {index} at level {level} of the log tree is missing")))
    }
}

fn storage(error: StoreError) -> Error {
    Error::Storage(Box::new(error))
}

fn verify(reader: &impl Reader, against: Option<&Against>, head: u64, client: &impl Sink) -> Result<Answer, Error> {
    // What is committed now is verified, too.
    Stored(reader).block(head)?;
    let report = verify::books(reader, against, &mut |done, total| {
        client.send(&NodeReply::Progress { done, total });
        !client.is_closed()
    });
    let report = report.map_err(storage)?.ok_or(Error::Disconnected)?;
    // Whether the checkpoint is genuine the client knows; it is no reason to end this node.
    let damage = report.problem.clone().filter(|_| !report.contradicted);
    let reply = NodeReply::Verified(VerifiedReply {
        ok: report.problem.is_none(),
        height: report.height,
        head: report.head.0,
        blocks: report.blocks,
        transactions: report.transactions,
        uncommitted: report.uncommitted,
        problem: report.problem,
    });
    Ok(Answer { last: Some(reply), report: damage.map(Report::Damaged) })
}

/// A failure as the client sees it.
pub fn failed(kind: FailKind, code: &str, message: String) -> NodeReply {
    ApiError::new(kind, code, message).into()
}

#[cfg(test)]
mod report_tests;
#[cfg(test)]
mod tests;
