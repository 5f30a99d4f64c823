//! A process's turn: it handles its queued input, and its effects are checked and scheduled.

use raftbank_api::NodeReply;
use raftbank_consensus::{NodeId, Write};
use raftbank_node::Notice;
use raftbank_node::message::{Body, Envelope};
use raftbank_node::testing::Effect;
use raftbank_store::Batch;

use super::answers;
use super::client::Client;
use super::event::Event;
use super::upgrade::level_written;
use super::world::World;
use crate::rules::Violation;
use crate::simulators::kernel::Simulation;

impl World {
    /// Schedules a turn: mostly at once, but sometimes late, so that more input accumulates.
    pub(super) fn turn_soon(&mut self, node: NodeId) {
        let epoch = self.machine(node).epoch;
        let delay_us = self.kernel.rng.pick(&[0, 0, 0, 50, 300, 2_000]);
        self.later(delay_us, Event::Turn { node, epoch });
    }

    pub(super) fn turn(&mut self, node: NodeId) -> Result<(), Violation> {
        loop {
            let now_us = self.kernel.now_us;
            let machine = self.machine_mut(node);
            let now = machine.now(now_us);
            let Some(process) = machine.process.as_mut() else { return Ok(()) };
            let earlier_writes = process.queued_writes().len();
            process.note_role(node);
            let ended = process.turn(now);
            process.note_role(node);
            let (_, _, term) = process.node.role();
            let applied = process.node.applied();
            self.kernel.trace.mix(&[now_us, u64::from(node.0), term, applied]);
            self.perform_effects(node, earlier_writes)?;
            if let Some(ended) = ended {
                self.kernel.line(format_args!("{node:?} exits with {}: {}", ended.exit_code, ended.reason));
                return self.ended(node, ended.exit_code, &ended.reason);
            }
            self.review_relays(node)?;
            if self.machine(node).process.as_ref().is_none_or(|process| process.driver.is_idle()) {
                break;
            }
        }
        self.write(node)
    }

    /// Checks and schedules the results of a turn. The first `earlier_writes` queued writes are already checked.
    fn perform_effects(&mut self, node: NodeId, earlier_writes: usize) -> Result<(), Violation> {
        let at = node.position();
        let epoch = self.machines[at].epoch;
        let Some(process) = self.machines[at].process.as_mut() else { return Ok(()) };
        let effects = std::mem::take(&mut process.outbox.effects);
        // A node that pauses or exits in the middle of a step has responded from records whose state it has not
        // written. They must pass the same checks as any other commit.
        let unwritten = Batch { state: process.node.unwritten_state().to_vec(), ..Batch::default() };
        for batch in
            process.queued_writes().skip(earlier_writes).cloned().collect::<Vec<_>>().into_iter().chain([unwritten])
        {
            let checked = self.check_write(node, &batch);
            self.unless_byzantine(checked)?;
        }
        for effect in effects {
            match effect {
                Effect::Message(to, content) => {
                    let checked = self.check_message(node, to, &content);
                    self.unless_byzantine(checked)?;
                }
                Effect::Frame(to, payload) => self.send(node, to, payload),
                Effect::Load(load) => {
                    let delay_us = self.kernel.rng.range(100, 5_000);
                    self.later(delay_us, Event::Loaded { node, epoch, load });
                }
                Effect::ReadRoot(peer, size) => {
                    let delay_us = self.kernel.rng.range(100, 5_000);
                    self.later(delay_us, Event::RootRead { node, epoch, peer, size });
                }
                Effect::Lookup(lookup) => self.look_up(node, lookup)?,
                Effect::Reply { token, reply, last, writes } => {
                    let reply = if let NodeReply::Height(_) = reply { self.list_accounts(node) } else { reply };
                    let replied = self.replied(node, token, reply, last, writes);
                    self.unless_byzantine(replied)?;
                }
                Effect::Mine(job, header) => {
                    if let Some(process) = self.machines[at].process.as_mut() {
                        process.mining = Some(job);
                    }
                    let nonce = raftbank_ledger::pow::mine(&header, header.nonce, 1 << 20);
                    let delay_us = self.kernel.rng.pick(&[10, 500, 5_000, 50_000]);
                    self.later(delay_us, Event::Mined { node, epoch, job, nonce });
                }
                Effect::CancelMine(job) => {
                    if let Some(process) = self.machines[at].process.as_mut() {
                        process.mining = process.mining.filter(|mining| *mining != job);
                    }
                }
                Effect::OpenWindow(window) => {
                    let delay_us = self.kernel.rng.pick(&[100, 700, 5_000]);
                    self.later(delay_us, Event::WindowExpired { node, epoch, window });
                }
                Effect::Notice(notice) => self.noticed(node, &notice)?,
            }
        }
        self.head(node)
    }

    /// Checks what a node writes. It has applied the batch's records before it appends the new ones.
    fn check_write(&mut self, node: NodeId, batch: &Batch) -> Result<(), Violation> {
        if let Some(level) = level_written(batch.writes.iter()) {
            self.stores_level(node, level)?;
        }
        for write in &batch.state {
            self.kernel.trace.mix(&[write.index, write.term]);
            let Some(process) = self.machines[node.position()].process.as_mut() else { return Ok(()) };
            process.applied = process.applied.max(write.index);
            let is_first = write.index > self.observer.last_applied();
            let Some(process) = &self.machines[node.position()].process else { return Ok(()) };
            self.observer.applied(node, process.node.state().members(), write, &self.machines)?;
            if is_first {
                self.committed(node, write.index, write.term);
            }
        }
        let applied = self.machine(node).process.as_ref().map_or(0, |process| process.applied);
        for write in &batch.writes {
            let Write::Splice { records, .. } = write else { continue };
            for record in records {
                if self.blocks.proposed.contains_key(&(record.term, record.index)) {
                    self.check_accepted_time(node, record)?;
                } else {
                    self.proposed(node, record, applied)?;
                }
            }
        }
        Ok(())
    }

    /// Checks a message that a node sends.
    fn check_message(&mut self, node: NodeId, to: NodeId, content: &[u8]) -> Result<(), Violation> {
        let envelope = Envelope::decode(content);
        let envelope =
            envelope.map_err(|error| Violation(format!("{node:?} sends an undecodable message: {error}")))?;
        self.check_sent_by_copy(node, &envelope.body)?;
        match envelope.body {
            Body::Forward { call, request } => {
                self.forwarded.entry((node, call)).or_insert_with(|| answers::writes(&request));
                Ok(())
            }
            Body::Answer { call, reply: Some(reply) } => {
                // A forged request is not known.
                let Some(writes) = self.forwarded.get(&(to, call)) else { return Ok(()) };
                let checked = self.blocks.check_answer(writes, &reply);
                checked.map_err(|Violation(text)| Violation(format!("{node:?} to {to:?}: {text}")))
            }
            body => self.observer.check_sent(&self.machines[node.position()], to, body),
        }
    }

    /// Checks the node's newest checkpoint.
    fn head(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(process) = self.machines[node.position()].process.as_mut() else { return Ok(()) };
        let head = process.host.node.checkpoint();
        if head == process.head.as_ref() {
            return Ok(());
        }
        process.head = head.cloned();
        if let Some(head) = head {
            self.kernel.trace.mix(&[head.head.size]);
            self.kernel.line(format_args!("{node:?} has a checkpoint of {} blocks", head.head.size));
            let adopted = self.observer.checkpoints.adopted(node, process.host.node.state().members(), head);
            self.counts.checkpoints += u64::from(*adopted.as_ref().unwrap_or(&false));
            self.unless_byzantine(adopted.map(|_| ()))?;
        }
        Ok(())
    }

    fn noticed(&mut self, node: NodeId, notice: &Notice) -> Result<(), Violation> {
        self.kernel.line(format_args!("{node:?}    {notice:?}"));
        if let Notice::Role { role, term, .. } = notice {
            let elected = *role == raftbank_consensus::Role::Leader;
            let is_deposed = |other: &NodeId| elected && *other != node && self.has_undecided_blocks(*other);
            self.counts.pipelines_deposed += self.ids().into_iter().filter(is_deposed).count() as u64;
            self.counts.elections += u64::from(elected);
            self.counts.transfers += u64::from(elected && self.successors.remove(&(node, *term)));
            let role = self.observer.role(node, *role, *term);
            self.unless_byzantine(role)?;
        }
        if let Notice::PossibleDuplicate { token } = notice {
            let is_asking = |client: &&mut Client| client.token.is_some_and(|(.., open)| open == *token);
            for client in self.clients.iter_mut().filter(is_asking) {
                client.is_in_doubt = true;
            }
        }
        if let Notice::TransferringLeadership { to } = notice
            && let Some(process) = &self.machine(node).process
        {
            let (_, _, term) = process.node.role();
            self.successors.insert((*to, term + 1));
        }
        if let Notice::Warning(text) | Notice::Finding { text, .. } = notice {
            self.check_copy_warning(node, text)?;
            if text.starts_with("impossible: ") && self.counts.lies == 0 {
                return Err(Violation(format!("{node:?}: {text}")));
            }
            if text.starts_with("a block of ") {
                self.time_refused(node);
            }
        }
        Ok(())
    }
}
