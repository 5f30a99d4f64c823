//! Turns a worker's result into a response.
//!
//! All stored data was checked when it was written. If it contradicts itself, the node is corrupt and must stop.

use raftbank_api::{ApiError, FailKind, NodeReply};
use raftbank_query::Error;
use raftbank_store::{StoreError, of_index};

use crate::runtime::WorkerEvent;

/// The end of a worker's job.
#[derive(Debug)]
pub struct Response {
    /// The final reply; `None` if the client has disconnected.
    pub last: Option<NodeReply>,
    /// A storage failure for the event loop.
    pub failure: Option<WorkerEvent>,
}

impl From<Result<NodeReply, Error>> for Response {
    fn from(result: Result<NodeReply, Error>) -> Self {
        let (last, failure) = match result {
            Ok(reply) => (Some(reply), None),
            Err(Error::Rejected(error)) => (Some(error.into()), None),
            Err(Error::Disconnected) => (None, None),
            Err(Error::Corrupt(problem)) => {
                (Some(failed(FailKind::Corruption, "corruption", problem.clone())), Some(WorkerEvent::Corrupt(problem)))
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
                (Some(failed(kind, code, error.to_string())), Some(WorkerEvent::ReadFailed(error)))
            }
        };
        Self { last, failure }
    }
}

/// An error reply.
pub fn failed(kind: FailKind, code: &str, message: String) -> NodeReply {
    ApiError::new(kind, code, message).into()
}
