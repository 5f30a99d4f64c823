//! Reads by id: of a request's position, of holds and of refunds. At the end each reply is compared with a replay of
//! the chain that evicts nothing.

use std::ops::RangeInclusive;

use raftbank_api::{ApiError, FailKind, HeldRow, NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, Replay, RequestId, State};

use super::event::Event;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

/// A reply that is still to be checked.
#[derive(Debug)]
pub struct Answered {
    pub node: NodeId,
    pub request: NodeRequest,
    pub reply: NodeReply,
    /// The node's heights between the request and the reply.
    pub heights: RangeInclusive<u64>,
}

impl World {
    /// Sends a read of some of the `used` ids of a client, beside its commands.
    pub(super) fn query(&mut self, client: usize, node: NodeId, used: u64) {
        let rng = &mut self.kernel.rng;
        let first = rng.below(used + 1);
        let id = |number| format!("c{client}-{number}");
        let ids = (first..first + 8).map(id).collect();
        let request = match rng.below(3) {
            0 => NodeRequest::Find { id: id(first) },
            1 => NodeRequest::HeldById { ids },
            _ => NodeRequest::Returned { ids },
        };
        let epoch = self.machine(node).epoch;
        self.later(20, Event::Query { node, epoch, request });
    }

    /// Checks that every read got a reply, which matches the chain at one of the node's heights in that interval.
    pub(super) fn check_queries(&mut self, chain: &[Block]) -> Result<(), Violation> {
        for machine in self.member_machines() {
            if let Some((request, _)) = machine.process.as_ref().and_then(|process| process.queries.values().next()) {
                violated!("{:?} never answers {request:?}", machine.id);
            }
        }
        let mut open = std::mem::take(&mut self.answered);
        open.retain(|read| !matches!(read.reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })));
        if open.is_empty() {
            return Ok(());
        }
        self.counts.reads_by_id += open.len() as u64;
        let wrong = |violation: raftbank_ledger::Violation| Violation(violation.to_string());
        let (mut replay, _) = Replay::new(&self.spec.genesis, 0).map_err(wrong)?;
        for block in chain {
            if block.header.height > 0 {
                replay.push(block).map_err(wrong)?;
            }
            open.retain(|read| !(read.heights.contains(&block.header.height) && is_right(read, replay.state())));
        }
        if let Some(Answered { node, request, reply, heights }) = open.first() {
            violated!("{node:?} answers {request:?} with {reply:?}, which holds at no height of {heights:?}");
        }
        Ok(())
    }
}

fn is_right(Answered { request, reply, .. }: &Answered, state: &State) -> bool {
    let parse = |id: &String| RequestId::parse(id).expect("a valid id");
    match (request, reply) {
        (NodeRequest::Find { id }, NodeReply::Found { height, index }) => {
            state.request(&parse(id)).is_some_and(|record| (record.height, record.index) == (*height, *index))
        }
        (NodeRequest::Find { id }, NodeReply::Failed(error)) => {
            error.code == "unknown_request" && state.request(&parse(id)).is_none()
        }
        (NodeRequest::HeldById { ids }, NodeReply::Held(held)) => {
            let row =
                |id: &String| Some(HeldRow { id: id.clone(), pending: state.pendings().get(&parse(id))?.encode() });
            held.height == state.tip().height && held.rows == ids.iter().filter_map(row).collect::<Vec<_>>()
        }
        (NodeRequest::Returned { ids }, NodeReply::Returned { rows }) => {
            let total = |id| state.returned(&parse(id)).filter(|total| total.is_refunded());
            let row = |id| total(id).map(|refund| (refund.amount, refund.by.to_string()));
            *rows == ids.iter().map(row).collect::<Vec<_>>()
        }
        _ => false,
    }
}
