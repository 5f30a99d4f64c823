//! A Byzantine member: besides the frames of its honest process, arbitrary well-formed frames are sent under its name.
//! [`raftbank_node::fuzzing`] forges them.
//!
//! Consensus does not tolerate a member that breaks its promises. One that votes twice, acknowledges records that it
//! lacks, or equivocates as leader can fork the chain. So there are two kinds:
//! - A **boaster** makes false claims but breaks no promise. Every invariant must hold as if it were silent, and the
//!   cluster must serve everyone once it stops.
//! - A **traitor** sends anything. [`World::survived`] has what must still hold: no other member exits, terms stay
//!   bounded, every chain executes, and no client's request was altered. Liveness is not required, because members may
//!   have committed different records.

use std::rc::Rc;

use raftbank_api::{Command, LeaderRequest, Requests, Write};
use raftbank_consensus::{Entry, Message, NodeId, Role, Term};
use raftbank_ledger::{Block, Verb};
use raftbank_node::fuzzing::{Victim, lie};
use raftbank_node::message::{Body, Envelope};
use raftbank_store::Reader;
use raftbankd::verify;

use super::event::Event;
use super::machine::Machine;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

/// No term may come near this, however often a forged message raises it.
const TERM_MAX: Term = 1 << 40;
/// The number of random bytes that determine a forged frame.
const PROGRAM_BYTES: usize = 96;

/// A Byzantine member, which forges frames beside its honest process.
#[derive(Clone, Copy, Debug)]
pub struct Liar {
    id: NodeId,
    every_us: u64,
    /// Whether it also breaks its promises.
    pub is_traitor: bool,
}

impl World {
    /// Makes one member Byzantine in some runs.
    pub(super) fn begin_lies(&mut self) {
        if self.ids().len() < 3 || !self.kernel.rng.chance(300) {
            return;
        }
        let ids = self.ids();
        let id = self.kernel.rng.pick(&ids);
        let every_us = self.kernel.rng.pick(&[1_000, 10_000, 100_000]);
        let is_traitor = self.kernel.rng.chance(500);
        self.liar = Some(Liar { id, every_us, is_traitor });
        let liar = &self.liar;
        self.kernel.line(format_args!("{liar:?}"));
        self.later(every_us, Event::Lie);
    }

    /// Sends a forged frame to a random peer.
    pub(super) fn tell_lie(&mut self) {
        let Some(Liar { id: from, every_us, is_traitor }) = self.liar else { return };
        let pause_us = self.kernel.rng.range(1, 2 * every_us);
        self.later(pause_us, Event::Lie);
        let program: Vec<u8> = (0..PROGRAM_BYTES / 8).flat_map(|_| self.kernel.rng.any().to_le_bytes()).collect();
        let others: Vec<NodeId> = self.ids().into_iter().filter(|id| *id != from).collect();
        if !self.ids().contains(&from) {
            return;
        }
        let to = self.kernel.rng.pick(&others);
        let Some(process) = &self.machine(to).process else { return };
        let victim = Victim {
            node: &process.node,
            reader: &process.reader,
            incarnation: self.machine(to).incarnation,
            process: 0,
        };
        let liar = self.machine(from);
        // It reports the same clock as its honest process, because a quorum's clocks have their own invariant.
        let wall_ms = liar.now(self.kernel.now_us).wall_ms;
        let content = lie(&victim, from, liar.incarnation, wall_ms, &program);
        let Ok(envelope) = Envelope::decode(&content) else { return };
        if !is_traitor && !is_harmless(&envelope.body, liar, &victim) {
            return;
        }
        self.betrayed |= is_traitor;
        self.traitor = is_traitor.then_some(from);
        self.counts.lies += 1;
        self.kernel.line(format_args!("LIE {from:?} -> {to:?} {:?}", envelope.body));
        // It has the keys of its honest process.
        let process = self.machine_mut(from).process.as_mut();
        if let Some(payload) = process.and_then(|process| process.driver.seal(to, &content)) {
            self.later(1, Event::Frame { to, from, payload: Rc::new(payload) });
        }
    }

    /// Checks the invariants that hold even with a traitor.
    pub(super) fn survived(&mut self) -> Result<(), Violation> {
        // A hold may just have expired, and its block can commit before a follower's own disk has it.
        for _ in 0..100 {
            let mut processes = self.machines.iter().filter_map(|machine| machine.process.as_ref());
            if processes.all(|process| matches!(process.reader.block(process.node.state().tip().height), Ok(Some(_)))) {
                break;
            }
            self.run_for(10_000)?;
        }
        for machine in self.machines.iter().filter(|machine| !machine.gone) {
            let Some(process) = machine.process.as_ref() else { violated!("{:?} is down in the end", machine.id) };
            let (_, _, term) = process.node.role();
            if term > TERM_MAX {
                violated!("{:?} is in term {term}", machine.id);
            }
            match verify::chain(&process.reader, None, &mut |_, _| true) {
                Ok(Some(report)) if report.problem.is_none() => {}
                other => violated!("the ledger of {:?} is wrong: {other:?}", machine.id),
            }
            let mut chain = Vec::new();
            for height in 0..=process.node.state().tip().height {
                let Ok(Some(bytes)) = process.reader.block(height) else {
                    violated!("{:?} has no block {height}", machine.id)
                };
                let Ok(block) = Block::decode(&bytes) else { violated!("{:?} cannot read {height}", machine.id) };
                chain.push(block);
            }
            self.only_what_was_asked(&chain)?;
        }
        Ok(())
    }
}

/// Whether a forged message breaks no promise.
fn is_harmless(body: &Body, liar: &Machine, victim: &Victim<'_>) -> bool {
    match body {
        Body::Consensus { message, .. } => is_harmless_in_raft(message, liar, victim),
        // A member may legitimately request these, and would control the cluster with them.
        Body::Forward { request, .. } => match &request.command {
            Command::Write(Write { requests: Requests::One(request), .. }) => Verb::of(request) != Some(Verb::Member),
            command => !matches!(command, Command::Leader(LeaderRequest::Finalize { .. })),
        },
        Body::Answer { .. } | Body::Proposed { .. } | Body::HeadSigned { .. } | Body::Surveyed { .. } => false,
        // It would overstate its own promise, or accuse the victim of being an old copy or of having another chain.
        Body::Promises { .. } | Body::Chain(_) => false,
        _ => true,
    }
}

/// Any message as leader of a term that it may still lead is a promise, because the followers' responses would count.
fn is_harmless_in_raft(message: &Message, liar: &Machine, victim: &Victim<'_>) -> bool {
    let Some(process) = &liar.process else { return false };
    let (role, _, term) = process.node.role();
    match message.kind() {
        "vote" | "transfer-vote" | "vote-granted" | "append-reply" | "append-conflict" => false,
        "heartbeat" => {
            let will_not_lead = role == Role::Follower && message.term() <= term;
            will_not_lead && message.committed() <= Some(victim.node.applied())
        }
        "append" => {
            // Only undecodable entries that are new to the victim, which skips those that it already has.
            let is_new = message.records().last().is_some_and(|record| record.term > victim.node.role().2);
            let unreadable = |entry: &Entry| victim.node.state().read_block(entry).is_err();
            is_new && message.records().iter().all(|record| record.entry.as_ref().is_some_and(unreadable))
        }
        _ => true,
    }
}
