//! Requests that are answered from the store, on a thread of their own, without involving the node.
//!
//! Everything read here was checked when it was stored. If it contradicts itself the node is corrupt, and stops.

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, VerifiedReply};
use raftbank_index::View;
use raftbank_ledger::Hash;
use raftbank_query::{Error, Sink};
use raftbank_store::{Reader, SledReader, StoreError, of_index};

use super::Report;
use crate::verify::{self, Against};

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
                let error = match error.downcast::<raftbank_index::Error>() {
                    Ok(error) => of_index(*error),
                    Err(other) => *other.downcast::<StoreError>().expect("only the index and the store are read"),
                };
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

/// Answers a request from the store. The answer includes block `head`, the node's height when it was asked.
pub fn answer(request: &NodeRequest, reader: &SledReader, head: u64, client: &impl Sink) -> Answer {
    match (request, view(reader, head)) {
        (NodeRequest::Verify { against }, Ok(_)) => {
            let against = against.map(|(size, root)| Against { size, root: Hash(root) });
            verify(reader, against.as_ref(), client).unwrap_or_else(|error| Err(error).into())
        }
        (_, view) => view.and_then(|view| raftbank_query::answer(request, &view, client)).into(),
    }
}

/// The index, once it has reached block `head`.
pub fn view(reader: &SledReader, head: u64) -> Result<View, Error> {
    Ok(reader.index().view_through(head)?)
}

fn storage(error: StoreError) -> Error {
    Error::Storage(Box::new(error))
}

fn verify(reader: &impl Reader, against: Option<&Against>, client: &impl Sink) -> Result<Answer, Error> {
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
