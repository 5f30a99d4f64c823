//! `lead`: a client wants a certain member to lead.
//!
//! That is a read: "this member leads". It goes to the leader like any other. If the leader is another member, it hands the
//! leadership over (Raft thesis §3.10), and the question goes on to the next leader, as all that waits does. So the member
//! itself answers, once a majority has confirmed that it leads.

use raftbank_api::{ApiError, FailKind};
use raftbank_consensus::{Input, NodeId};
use raftbank_ledger::{MemberRole, NodeName};

use super::Node;
use super::calls::{CallId, Place};
use super::kind::{Kind, Read};
use super::members::is_close;

/// The leadership is on its way to a member that clients wish for.
#[derive(Debug)]
pub(super) struct Handover {
    to: NodeName,
    /// It holds everything, and was told to campaign.
    was_told: bool,
    /// Who waits for that.
    pub calls: Vec<CallId>,
}

impl Node {
    /// This node leads, and a client wants this member to.
    pub(super) fn lead(&mut self, id: CallId, name: &NodeName) {
        if *name == self.cx.config().name {
            return self.reads.add(id);
        }
        match self.successor(name) {
            Ok(_) if self.handover.is_some() => {}
            Ok(to) => {
                self.handover = Some(Handover { to: name.clone(), was_told: false, calls: Vec::new() });
                self.office.hand_over();
                self.inputs.push_back(Input::TransferLeadership(Some(to)));
            }
            Err((code, message)) => return self.cannot_lead(id, code, message),
        }
        self.handover.iter_mut().for_each(|handover| handover.calls.push(id));
    }

    /// The member with this name, if it can take over as things stand. Otherwise why not: no payment is held up for a try that
    /// must fail.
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
        if let Some(other) = self.other_wish(name) {
            let message = format!("a leadership transfer to {other} is already in progress; retry shortly");
            return Err(("other_wish", message));
        }
        let engine = self.engine.status();
        let peer = engine.peers.iter().find(|peer| peer.id == NodeId(number) && peer.active);
        let Some(peer) = peer else {
            return Err(("member_unreachable", format!("the leader, {own}, has no contact with {name}")));
        };
        if peer.matched == 0 {
            let message = format!(
                "{name} has acknowledged nothing since {own} became leader again. Retry; if this persists, it \
                 cannot reach a quorum"
            );
            return Err(("member_behind", message));
        }
        if !is_close(peer, &engine) {
            let behind = engine.last_index - peer.matched;
            return Err(("member_behind", format!("{name} is {behind} blocks behind; wait until it has caught up")));
        }
        Ok(peer.id)
    }

    /// Another member that a client wants to lead, at this very moment. Two such wishes would chase each other.
    fn other_wish(&self, name: &NodeName) -> Option<&NodeName> {
        let asked = self.calls.all().filter(|call| call.place == Place::Queued).filter_map(|call| match &call.kind {
            Kind::Read(Read::Leads(wish)) => Some(wish),
            _ => None,
        });
        self.handover.iter().map(|handover| &handover.to).chain(asked).find(|other| *other != name)
    }

    /// Consensus has told a member to take over.
    pub(super) fn successor_told(&mut self) {
        self.handover.iter_mut().for_each(|handover| handover.was_told = true);
    }

    /// The member did not take over in time: this node leads on.
    pub(super) fn not_taken_over(&mut self, Handover { to, was_told, calls }: Handover) {
        self.office.leads_on();
        let own = self.cx.config().name.clone();
        let (code, message) = match was_told {
            true => ("not_taken_over", format!("{to} did not take over in time; {own} remains the leader")),
            false => {
                ("member_behind", format!("{to} did not receive the latest blocks in time; {own} remains the leader"))
            }
        };
        self.cx.info(message.clone());
        calls.into_iter().for_each(|id| self.cannot_lead(id, code, message.clone()));
    }

    fn cannot_lead(&mut self, id: CallId, code: &str, message: String) {
        self.calls.finish(id, ApiError::new(FailKind::Refused, code, message).into(), &mut self.cx);
    }
}
