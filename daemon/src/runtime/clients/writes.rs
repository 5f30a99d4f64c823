//! The read before a write, and the completion of its reply. Both take a worker only for what memory lacks.

use raftbank_api::{ExecutedReply, FactsQuery, FailKind, NodeReply, WriteOutcome, WriteResult};
use raftbank_ledger::State;
use raftbank_node::Node;
use raftbank_query::{Error, Gathering, completion};
use raftbank_wire::server::Responder;

use super::response::{Response, failed};
use super::workers::{Workers, zone_of};

impl Workers {
    /// Serves the facts of a write, no older than block `height_min`.
    pub(super) fn facts(&self, query: FactsQuery, height_min: u64, responder: Responder<NodeReply>, state: &State) {
        let result = match Gathering::begin(query, state) {
            Ok(gathering) => match gathering.index_height(state) {
                None => Ok(gathering.into_reply()),
                Some(height) => {
                    return self.for_write(height.max(height_min), responder, |view| {
                        view.and_then(|view| gathering.finish(&view)).into()
                    });
                }
            },
            Err(error) => Err(error),
        };
        if let Some(reply) = Response::from(result).last {
            responder.finish(&reply);
        }
    }

    /// Completes the state machine's reply to a write or a dry run, and sends it.
    pub(super) fn complete_write(&self, mut reply: Box<ExecutedReply>, responder: Responder<NodeReply>, node: &Node) {
        let state = node.state();
        let height = reply.written.height;
        if reply.is_partial {
            reply.cause = node.refusal_cause((height, reply.written.index)).unwrap_or_default();
        }
        if completion::from_memory(&mut reply, state, || node.today()) {
            responder.finish(&NodeReply::Executed(reply));
            return;
        }
        let head = state.tip().height;
        let is_recorded = height <= state.tip().height;
        let today = node.today();
        let zone = zone_of(state);
        self.for_write(height.min(head), responder, move |view| {
            let view = view.map(|view| view.in_zone(zone));
            let completed: Result<(), Error> =
                view.and_then(|view| completion::from_index(&mut reply, &view, today, is_recorded));
            let mut response = Response::from(completed.map(|()| NodeReply::Executed(reply)));
            // Any other error would say that the write had no effect.
            if is_recorded && let Some(NodeReply::Failed(error)) = &response.last {
                let message = format!("the request is recorded, but its result could not be read: {error}");
                response.last = Some(failed(FailKind::Unknown, "outcome_unknown", message));
            }
            response
        });
    }
}

/// Adds the causes that the node remembers to the results of a batch.
pub(super) fn explain_batch(results: Vec<WriteResult>, node: &Node) -> NodeReply {
    let refused = results.iter().flatten().filter(|written| written.outcome != WriteOutcome::Committed);
    let causes = refused.map(|written| {
        let cause = node.refusal_cause((written.height, written.index));
        // The node remembers every cause of the last block, so a refusal there that has none concerns no account.
        let is_in_last_block = written.height == node.state().tip().height;
        if is_in_last_block { Some(cause.unwrap_or_default()) } else { cause }
    });
    NodeReply::ExecutedMany { causes: causes.collect(), results }
}
