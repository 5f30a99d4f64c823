//! Reads by id: of a request's position, of holds and of refunds. At the end each reply is compared with a replay of
//! the chain that evicts nothing.

use std::ops::RangeInclusive;

use raftbank_api::{
    AccountsReply, ApiError, Command, Consistency, FailKind, IdRow, NodeReply, NodeRequest, Query, STOPPING, StateQuery,
};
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
    /// Lists all accounts, as the daemon does once its node has caught up for that read.
    pub(super) fn list_accounts(&self, node: NodeId) -> NodeReply {
        let Some(process) = &self.machine(node).process else {
            return ApiError::new(FailKind::NotExecuted, STOPPING, "the node has stopped").into();
        };
        let state = process.node.state();
        let accounts = state.accounts().map(|(account, state)| (account.to_string(), state.encode())).collect();
        NodeReply::Accounts(AccountsReply { height: state.tip().height, accounts })
    }

    /// Sends a read of some of the `used` ids of a client, beside its commands.
    pub(super) fn query(&mut self, client: usize, node: NodeId, used: u64) {
        let rng = &mut self.kernel.rng;
        let first = rng.below(used + 1);
        let id = |number| format!("c{client}-{number}");
        let ids = (first..first + 8).map(id).collect();
        let request = NodeRequest::read(StateQuery::Ids(ids), Consistency::Local);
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
    let (Command::Read(Query::State(StateQuery::Ids(ids)), _), NodeReply::Ids(reply)) = (&request.command, reply)
    else {
        return false;
    };
    let row = |id: RequestId| IdRow {
        position: state.request(&id).map(|record| (record.height, record.index)),
        hold: state.pendings().get(&id).map(|hold| hold.encode()),
        refunded: state.returned(&id).map(|total| total.encode()),
    };
    reply.height == state.tip().height && reply.rows == ids.iter().map(parse).map(row).collect::<Vec<_>>()
}
