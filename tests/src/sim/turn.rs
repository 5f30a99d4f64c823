//! A process's turn: it handles its queued input, and its effects are checked and scheduled.

use raftbank_consensus::NodeId;
use raftbank_node::Notice;
use raftbank_node::testing::Effect;

use super::client::Client;
use super::event::Event;
use super::upgrade::level_written;
use super::world::World;
use crate::kernel::Simulation;
use crate::rules::Violation;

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
            let ended = process.turn(now);
            let (_, _, term) = process.node.role();
            let applied = process.node.applied();
            self.kernel.trace.mix(&[now_us, u64::from(node.0), term, applied]);
            self.perform_effects(node, earlier_writes)?;
            if let Some(ended) = ended {
                self.kernel.line(format_args!("{node:?} exits with {}: {}", ended.exit_code, ended.reason));
                return self.ended(node, ended.exit_code, &ended.reason);
            }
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
        let fresh: Vec<_> =
            process.queued_writes().skip(earlier_writes).flat_map(|batch| batch.state.clone()).collect();
        let queued = process.queued_writes().skip(earlier_writes).rev().flat_map(|batch| &batch.writes);
        if let Some(level) = level_written(queued) {
            let stored = self.stores_level(node, level);
            self.unless_byzantine(stored)?;
        }
        if let Some(process) = &self.machines[at].process {
            let written = process.queued_writes().skip(earlier_writes).rev().flat_map(|batch| &batch.writes);
            let writes = self.observer.writes(&process.node, written, &self.machines, self.kernel.now_us);
            let members = process.node.state().members();
            self.unless_byzantine(writes)?;
            for write in &fresh {
                self.kernel.trace.mix(&[write.index, write.term]);
                let applied = self.observer.applied(node, members, write, &self.machines);
                self.unless_byzantine(applied)?;
            }
        }
        for effect in effects {
            match effect {
                Effect::Message(to, content) => {
                    let checked = self.observer.check_sent(&self.machines[at], to, &content);
                    self.unless_byzantine(checked)?;
                }
                Effect::Frame(to, payload) => self.send(node, to, payload),
                Effect::Load(load) => {
                    let delay_us = self.kernel.rng.range(100, 5_000);
                    self.later(delay_us, Event::Loaded { node, epoch, load });
                }
                Effect::Lookup(lookup) => self.look_up(node, lookup)?,
                Effect::Reply { token, reply, last, writes } => {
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
            self.counts.elections += u64::from(elected);
            self.counts.transfers += u64::from(elected && self.successors.remove(&(node, *term)));
            let role = self.observer.role(node, *role, *term);
            self.unless_byzantine(role)?;
        }
        if let Notice::PossibleDuplicate { token } = notice {
            let is_asking = |client: &&mut Client| client.token.is_some_and(|(.., open)| open == *token);
            self.clients.iter_mut().filter(is_asking).for_each(|client| client.is_in_doubt = true);
        }
        if let Notice::TransferringLeadership { to } = notice
            && let Some(process) = &self.machine(node).process
        {
            let (_, _, term) = process.node.role();
            self.successors.insert((*to, term + 1));
        }
        if let Notice::Warning(text) = notice {
            if text.starts_with("impossible: ") && self.counts.lies == 0 {
                return Err(Violation(format!("{node:?}: {text}")));
            }
            self.counts.times_refused += u64::from(text.starts_with("a block of "));
        }
        Ok(())
    }
}
