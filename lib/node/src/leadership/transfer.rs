//! `bankctl lead`: transfers leadership to a chosen member.
//!
//! The request is a linearizable read of "this member is the leader". Any other leader transfers leadership (Raft
//! thesis §3.10) and forwards the read with all its other requests. So the target itself responds, once a quorum has
//! confirmed it.

use raftbank_api::member_health::Condition;
use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::{Input, NodeId};
use raftbank_ledger::{MemberRole, NodeName};

use crate::leadership::state::LeaderTransfer;
use crate::node::Node;
use crate::requests::kind::{Read, RequestKind};
use crate::requests::tracked::{Stage, Ticket};

impl Node {
    /// Handles the request on the leader.
    pub(crate) fn transfer_leadership(&mut self, ticket: Ticket, name: &NodeName) {
        if *name == self.cx.config().name {
            return self.reads.add(ticket);
        }
        match self.successor(name) {
            Ok(_) if self.transfer.is_some() => {}
            Ok(to) => {
                self.transfer = Some(LeaderTransfer { to: name.clone(), was_sent: false, tickets: Vec::new() });
                self.leadership.begin_transfer();
                self.inputs.push_back(Input::TransferLeadership(Some(to)));
            }
            Err((code, message)) => return self.refuse_transfer(ticket, code, message),
        }
        if let Some(transfer) = &mut self.transfer {
            transfer.tickets.push(ticket);
        }
    }

    /// Returns the target if it can take over now, and otherwise an error code and message. Writes pause during a
    /// transfer, so one that must fail is not attempted.
    fn successor(&self, name: &NodeName) -> Result<NodeId, (&'static str, String)> {
        let own = &self.cx.config().name;
        let Some((number, member)) = self.chain.state().members().named(name) else {
            return Err(("unknown_member", format!("unknown member {name}")));
        };
        match member.role {
            MemberRole::Voter => {}
            MemberRole::Joining => {
                return Err(("no_vote", format!("{name} is not a voter yet: it is promoted once it has caught up")));
            }
            MemberRole::Learner => return Err(("no_vote", format!("{name} is a learner: only voters can lead"))),
        }
        if let Some(other) = self.conflicting_target(name) {
            let message = format!("a leadership transfer to {other} is already in progress; retry shortly");
            return Err(("other_wish", message));
        }
        let engine = self.engine.status();
        let id = NodeId(number);
        // Consensus gives up on a successor after a shorter silence than makes a member count as cut off.
        let is_active = engine.peers.iter().any(|peer| peer.id == id && peer.active);
        match self.condition(id, &engine) {
            Condition::Working if is_active => Ok(id),
            Condition::Behind if is_active => {
                Err(("member_behind", format!("{name} is behind or has a stalled disk; wait until it has caught up")))
            }
            Condition::OutOfSpace => {
                Err(("member_behind", format!("{name} is out of disk space; free up space on its machine first")))
            }
            _ => Err(("member_unreachable", format!("the leader, {own}, has no contact with {name}"))),
        }
    }

    /// Returns another member to which a transfer is being requested. Two such transfers would chase each other.
    fn conflicting_target(&self, name: &NodeName) -> Option<&NodeName> {
        let queued = self.tracker.all().filter(|tracked| tracked.stage == Stage::Queued).filter_map(|tracked| {
            match &tracked.kind {
                RequestKind::Read(Read::Leads(target)) => Some(target),
                _ => None,
            }
        });
        self.transfer.iter().map(|transfer| &transfer.to).chain(queued).find(|other| *other != name)
    }

    /// Records that consensus has told the target to campaign.
    pub(crate) fn transfer_sent(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            transfer.was_sent = true;
        }
    }

    /// Resumes leading after the target has failed to take over in time.
    pub(crate) fn transfer_timed_out(&mut self, LeaderTransfer { to, was_sent, tickets }: LeaderTransfer) {
        self.leadership.cancel_transfer();
        let own = self.cx.config().name.clone();
        let (code, message) = match was_sent {
            true => ("not_taken_over", format!("{to} did not take over in time; {own} remains the leader")),
            false => {
                ("member_behind", format!("{to} did not receive the latest blocks in time; {own} remains the leader"))
            }
        };
        self.cx.info(message.clone());
        for ticket in tickets {
            self.refuse_transfer(ticket, code, message.clone());
        }
    }

    fn refuse_transfer(&mut self, ticket: Ticket, code: &str, message: String) {
        self.tracker.finish(ticket, ApiError::new(FailKind::Refused, code, message).into(), &mut self.cx);
    }
}
