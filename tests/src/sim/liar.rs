//! One member that lies: beside what its honest process sends, frames leave under its name that say anything. They are
//! well-formed and have a right checksum ([`raftbank_node::fuzzing`] makes them up).
//!
//! Consensus does not protect a bank from a member that breaks its promises: one that votes twice, acknowledges what it
//! does not hold, or tells each follower another story as their leader, can part the members' chains. So there are two
//! kinds of liars:
//! - A **boaster** claims whatever it likes, but breaks no promise. Every rule of the simulator must hold, as if it were
//!   silent, and the bank must serve everyone once it is.
//! - A **traitor** says anything at all. What must hold is in [`World::survived`]: no healthy process ends, no term runs
//!   away, every chain is one that executes, and no client's request was changed. Whether the bank goes on is left open:
//!   members may have committed different records by then, and never agree again.

use std::rc::Rc;

use raftbank_api::NodeRequest;
use raftbank_consensus::{Entry, Message, NodeId, Role, Term};
use raftbank_ledger::Block;
use raftbank_node::fuzzing::{Victim, lie};
use raftbank_node::message::{Body, Envelope};
use raftbank_store::Reader;
use raftbankd::verify;

use super::event::Event;
use super::machine::Machine;
use super::world::World;
use crate::kernel::Simulation;
use crate::rules::{Violation, violated};

/// No term comes near this, however often a liar raises it.
const TERM_MAX: Term = 1 << 40;
/// What a made-up frame is made of, in bytes.
const PROGRAM_BYTES: usize = 96;

/// A member that lies, beside its honest process.
#[derive(Clone, Copy, Debug)]
pub struct Liar {
    id: NodeId,
    every_us: u64,
    /// It breaks its promises, too.
    pub is_traitor: bool,
}

impl World {
    /// In some banks one member begins to lie.
    pub(super) fn begin_lies(&mut self) {
        if self.ids().len() < 3 || !self.kernel.dice.chance(300) {
            return;
        }
        let ids = self.ids();
        let id = self.kernel.dice.pick(&ids);
        let (every_us, is_traitor) = (self.kernel.dice.pick(&[1_000, 10_000, 100_000]), self.kernel.dice.chance(500));
        self.liar = Some(Liar { id, every_us, is_traitor });
        let liar = &self.liar;
        self.kernel.line(format_args!("{liar:?}"));
        self.later(every_us, Event::Lie);
    }

    /// The liar says something to somebody.
    pub(super) fn tell_lie(&mut self) {
        let Some(Liar { id: from, every_us, is_traitor }) = self.liar else { return };
        let pause_us = self.kernel.dice.range(1, 2 * every_us);
        self.later(pause_us, Event::Lie);
        let program: Vec<u8> = (0..PROGRAM_BYTES / 8).flat_map(|_| self.kernel.dice.any().to_le_bytes()).collect();
        let others: Vec<NodeId> = self.ids().into_iter().filter(|id| *id != from).collect();
        if !self.ids().contains(&from) {
            return;
        }
        let to = self.kernel.dice.pick(&others);
        let Some(process) = &self.machine(to).process else { return };
        let victim = Victim {
            node: &process.node,
            reader: &process.reader,
            incarnation: self.machine(to).incarnation,
            process: 0,
        };
        let liar = self.machine(from);
        // What it says of its clock is what its honest process says: a majority's clocks have rules of their own.
        let wall_ms = liar.now(self.kernel.now_us).wall_ms;
        let content = lie(&victim, from, liar.incarnation, wall_ms, &program);
        let Ok(envelope) = Envelope::decode(&content) else { return };
        if !is_traitor && !is_boast(&envelope.body, liar, &victim) {
            return;
        }
        self.betrayed |= is_traitor;
        self.counts.lies += 1;
        self.kernel.line(format_args!("LIE {from:?} -> {to:?} {:?}", envelope.body));
        // It has the keys of its honest process.
        let process = self.machine_mut(from).process.as_mut();
        if let Some(payload) = process.and_then(|process| process.driver.seal(to, &content)) {
            self.later(1, Event::Frame { to, from, payload: Rc::new(payload) });
        }
    }

    /// What a traitor cannot do.
    pub(super) fn survived(&mut self) -> Result<(), Violation> {
        for machine in self.machines.iter().filter(|machine| !machine.gone) {
            let Some(process) = machine.process.as_ref() else { violated!("{:?} is down in the end", machine.id) };
            let (_, _, term) = process.node.role();
            if term > TERM_MAX {
                violated!("{:?} is in term {term}", machine.id);
            }
            match verify::books(&process.reader, None, &mut |_, _| true) {
                Ok(Some(report)) if report.problem.is_none() => {}
                other => violated!("the books of {:?} are wrong: {other:?}", machine.id),
            }
            for height in 0..=process.node.state().tip().height {
                let Ok(Some(bytes)) = process.reader.block(height) else {
                    violated!("{:?} has no block {height}", machine.id)
                };
                let Ok(block) = Block::decode(&bytes) else { violated!("{:?} cannot read {height}", machine.id) };
                self.only_what_was_asked(&block)?;
            }
        }
        Ok(())
    }
}

/// A lie that breaks no promise.
fn is_boast(body: &Body, liar: &Machine, victim: &Victim<'_>) -> bool {
    match body {
        Body::Consensus(message) | Body::ConsensusAt { message, .. } => is_raft_boast(message, liar, victim),
        // Who may ask for a change of the members does not lie: it has the bank in its hands.
        Body::Forward { request: NodeRequest::ChangeMembers { .. } | NodeRequest::Finalize { .. }, .. } => false,
        Body::Answer { .. } | Body::Proposed { .. } | Body::HeadSigned { .. } | Body::Surveyed { .. } => false,
        _ => true,
    }
}

/// Whatever a member says as a leader of a term that it may still lead is a promise: what its followers answer would count.
fn is_raft_boast(message: &Message, liar: &Machine, victim: &Victim<'_>) -> bool {
    let Some(process) = &liar.process else { return false };
    let (role, _, term) = process.node.role();
    match message.kind() {
        "vote" | "transfer-vote" | "vote-granted" | "append-reply" | "append-conflict" => false,
        "heartbeat" => {
            let will_not_lead = role == Role::Follower && message.term() <= term;
            will_not_lead && message.committed() <= Some(victim.node.applied())
        }
        "append" => {
            // Garbage, and none that the victim holds: that would not be looked at.
            let is_new = message.records().last().is_some_and(|record| record.term > victim.node.role().2);
            let unreadable = |entry: &Entry| victim.node.state().read_block(entry).is_err();
            is_new && message.records().iter().all(|record| record.entry.as_ref().is_some_and(unreadable))
        }
        _ => true,
    }
}
