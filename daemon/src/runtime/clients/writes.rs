//! The read before a write, and the completion of its reply. Both take a worker only for what memory lacks.

use raftbank_api::{ExecutedReply, FactsQuery, FailKind, NodeReply, RefusalCause, WriteOutcome, WriteResult};
use raftbank_index::View;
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
        let position = (reply.written.height, reply.written.index);
        let mut lacks_cause = false;
        if reply.is_partial && reply.written.outcome != WriteOutcome::Committed {
            let cause = node.refusal_cause(position);
            lacks_cause = cause.is_none();
            reply.cause = cause.unwrap_or_default();
        }
        if completion::from_memory(&mut reply, state, || node.today()) {
            responder.finish(&NodeReply::Executed(reply));
            return;
        }
        let head = state.tip().height;
        let is_recorded = position.0 <= head;
        let today = node.today();
        let zone = zone_of(state);
        let complete = move |read: Result<(View, Vec<RefusalCause>), Error>| {
            let completed = read.and_then(|(view, mut causes)| {
                if let Some(cause) = causes.pop() {
                    reply.cause = cause;
                }
                completion::from_index(&mut reply, &view.in_zone(zone), today, is_recorded)
            });
            let mut response = Response::from(completed.map(|()| NodeReply::Executed(reply)));
            // Any other error would say that the write had no effect.
            if is_recorded && let Some(NodeReply::Failed(error)) = &response.last {
                let message = format!("the request is recorded, but its result could not be read: {error}");
                response.last = Some(failed(FailKind::Unknown, "outcome_unknown", message));
            }
            response
        };
        if lacks_cause {
            self.explain(vec![position], responder, position.0, complete);
        } else {
            self.for_write(position.0.min(head), responder, |view| complete(view.map(|view| (view, Vec::new()))));
        }
    }

    /// Adds the causes of a batch's refusals to its results, and sends them.
    pub(super) fn complete_batch(&self, results: Vec<WriteResult>, responder: Responder<NodeReply>, node: &Node) {
        let head = node.state().tip().height;
        let mut known = Vec::new();
        let mut forgotten = Vec::new();
        for written in results.iter().flatten().filter(|written| written.outcome != WriteOutcome::Committed) {
            let position = (written.height, written.index);
            // The node remembers every cause of the last block, so a refusal there that has none concerns no account.
            let cause = node.refusal_cause(position).or_else(|| (written.height == head).then(RefusalCause::default));
            if cause.is_none() {
                forgotten.push(position);
            }
            known.push(cause);
        }
        let reply = move |derived: Vec<RefusalCause>| {
            let mut derived = derived.into_iter();
            let causes = known.into_iter().map(|cause| cause.or_else(|| derived.next()).unwrap_or_default());
            NodeReply::WrittenMany { results, causes: causes.collect() }
        };
        if forgotten.is_empty() {
            responder.finish(&reply(Vec::new()));
            return;
        }
        self.explain(forgotten, responder, head, move |explained| match explained {
            Ok((_, derived)) => Ok(reply(derived)).into(),
            // The outcomes stand without their causes.
            Err(error) => Response { last: Some(reply(Vec::new())), ..Err(error).into() },
        });
    }
}
