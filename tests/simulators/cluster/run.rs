//! One run, from the first fault to convergence and the final checks.

use raftbank_ledger::{AccountState, Block, Engine, Operation, Outcome, Refusal, WALLET_LEVEL};
use raftbank_store::Reader;
use raftbankd::verify;

use super::counts::Counts;
use super::event::Event;
use super::level3;
use super::machine::Machine;
use super::time_zones::offset_set_by;
use super::world::World;
use crate::history::check_chain;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{Kernel, Rng, Simulation};

/// The bound on recovery once all faults have healed. An election takes at most 0.3 s, and clients wait up to 3 s for a
/// lost reply. The rest covers split votes, rejoining machines and messages that were delayed earlier.
const RECOVERY_US_MAX: u64 = 20_000_000;
/// The bound on signing and distributing a checkpoint once it is due: an idle leader's sleep, and three messages.
const SIGNING_US_MAX: u64 = 500_000;

impl Simulation for World {
    type Event = Event;
    type Counts = Counts;
    const NAME: &'static str = "sim";
    const SETUP: u64 = 0x6261_6e6b_0000_0000;

    fn begin(engine: Engine, seed: u64, setup: &mut Rng, readable: bool) -> Result<Self, Violation> {
        Self::new(engine, seed, setup.pick(&[1, 2, 3, 3, 3, 3, 3, 4, 5, 5]), readable)
    }

    fn run_scenario(&mut self, setup: &mut Rng) -> Result<(), Violation> {
        let clients = setup.range(1, 5) as usize;
        let pauses_us = setup.pick(&[5_000, 20_000, 60_000]);
        // A directed run has its contests, and its strikes change the members.
        let is_directed = self.directed.is_some();
        self.add_clients(clients, if is_directed { 100_000 } else { pauses_us });
        self.operator.is_restless = setup.chance(if is_directed { 100 } else { 500 });
        self.later(100_000, Event::Operator);
        if self.time_zones.is_some() {
            self.later(100_000, Event::TimeZone);
        }
        if self.revocations.is_some() {
            self.later(100_000, Event::Secret);
        }
        if setup.chance(500) || is_directed {
            self.run_for(600_000)?; // some clusters are healthy before the first fault
        }
        self.begin_faults();
        self.run_for(setup.range(500_000, 4_000_000).max(if is_directed { 2_000_000 } else { 0 }))?;
        let snapshot = self.take_snapshot();
        self.heal_all();
        let recovered = recover(self);
        if self.betrayed {
            self.counts.stuck += u64::from(recovered.is_err());
            self.resting = true;
            self.run_for(1_000_000)?;
            return self.survived();
        }
        recovered?;
        if let Some((node, snapshot)) = snapshot {
            self.boot_copy(node, snapshot)?;
            recover(self)?;
        }
        if setup.chance(80) {
            self.hang_disks()?;
            recover(self)?;
        }
        if self.kernel.rng.chance(80) {
            self.slow_down()?;
            recover(self)?;
        }
        for _ in 0..self.careless_rounds() {
            self.careless_round()?;
            recover(self)?;
        }
        // Let requests in flight finish, and everything reach the disks.
        self.resting = true;
        self.run_for(300_000)?;
        if is_directed {
            self.strand_pipeline();
            self.run_for(1_000_000)?;
        }
        self.run_for(1_500_000)?;
        self.finish_move()?;
        check_nothing_waits(self)?;
        quiesce(self)?;
        check_final_state(self)?;
        self.fork_ledger(setup)
    }

    fn handle(&mut self, event: Event) -> Result<(), Violation> {
        self.dispatch(event)
    }

    fn counts(&self) -> Counts {
        Counts { events: self.kernel.events, blocks: self.observer.blocks(), ..self.counts }
    }

    fn kernel(&mut self) -> &mut Kernel<Event> {
        &mut self.kernel
    }
}

/// The liveness check: every client must be served again, every unknown outcome resolved, and every machine caught up.
fn recover(world: &mut World) -> Result<(), Violation> {
    let began = world.kernel.now_us;
    let before: Vec<(u64, u64)> = world.clients.iter().map(|client| client.served).collect();
    let mut target = None;
    loop {
        world.run_for(20_000)?;
        let mut clients = world.clients.iter().zip(&before);
        let served = clients.all(|(client, before)| client.served.0 > before.0 && client.served.1 > before.1);
        if target.is_none() && served {
            target = Some((world.observer.last_applied(), world.observer.blocks() + 1));
        }
        let applied = world.member_machines().map(|machine| machine.process.as_ref().map_or(0, |p| p.node.applied()));
        let slowest = applied.min().unwrap_or(0);
        // A graceful shutdown that began before the healing is a restart still to come.
        let stays_up = |machine: &Machine| machine.process.as_ref().is_some_and(|process| !process.stopping);
        let settled = world.is_settled() && world.member_machines().all(stays_up);
        let signed = target.is_some_and(|(_, size)| world.all_have_checkpoint(size));
        if target.is_some_and(|(target, _)| slowest >= target) && settled && signed {
            if !world.betrayed {
                world.counts.recovery_ms_max = (world.kernel.now_us - began) / 1_000;
            }
            return Ok(());
        }
        if world.kernel.now_us - began > RECOVERY_US_MAX {
            violated!(
                "no recovery: leader {:?}, all clients served: {served}, {} of them with an open request, the members \
                 are settled: {settled} ({:?}, {:?}), all have a new checkpoint: {signed}, the slowest machine applied {slowest} of {}",
                world.leader(),
                world.clients.iter().filter(|client| !client.is_settled()).count(),
                world.operator,
                world.observer.members,
                world.observer.last_applied()
            );
        }
    }
}

/// The liveness check of an idle cluster: no request may depend on further traffic for its response.
fn check_nothing_waits(world: &mut World) -> Result<(), Violation> {
    let began = world.kernel.now_us;
    while !world.unanswered().is_empty() {
        if world.kernel.now_us - began > RECOVERY_US_MAX {
            violated!("requests are left waiting in a healthy cluster: {:?}", world.unanswered());
        }
        world.run_for(100_000)?;
    }
    Ok(())
}

/// Waits until no more blocks appear. Each expiring hold adds one, which must reach every node.
pub(super) fn quiesce(world: &mut World) -> Result<(), Violation> {
    // The last block may just have missed a checkpoint, and the next is not due for a whole interval.
    let quiet_us = (world.spec.checkpoint_ms * 1_000 + SIGNING_US_MAX).max(1_000_000);
    // Proposals count too, because a hold may expire just before that time ends.
    let progress = |world: &World| {
        let processes = world.member_machines().filter_map(|machine| machine.process.as_ref());
        let logs = processes.map(|process| (process.node.engine_status().last_index, process.node.blocks_in_flight()));
        (world.observer.last_applied(), logs.collect::<Vec<_>>())
    };
    for _ in 0..100 {
        let before = progress(world);
        world.run_for(quiet_us)?;
        if progress(world) == before {
            return Ok(());
        }
    }
    violated!("an idle cluster keeps producing blocks")
}

/// Checks the machines' chains and states, and the clients' history.
pub(super) fn check_final_state(world: &mut World) -> Result<(), Violation> {
    world.close_open();
    world.check_revocations()?;
    let mut longest: Vec<Vec<u8>> = Vec::new();
    let last_applied = world.observer.last_applied();
    for machine in world.member_machines() {
        let Some(process) = machine.process.as_ref() else { violated!("{:?} is down in the end", machine.id) };
        let node = machine.id;
        let top = process.node.state().tip().height;
        if process.node.applied() != last_applied {
            violated!(
                "{node:?} applied {} of {last_applied} records, and nothing is in flight",
                process.node.applied()
            );
        }
        let last_index = process.node.engine_status().last_index;
        let proposals = process.node.blocks_in_flight();
        if last_index != last_applied || proposals > 0 {
            violated!(
                "{node:?} has a log of {last_index} records, {last_applied} committed, and {proposals} proposals"
            );
        }
        if !world.all_have_checkpoint(top + 1) {
            violated!("the newest checkpoint of {node:?} is {:?}, of a chain of {} blocks", process.head, top + 1);
        }
        let mut chain = Vec::new();
        for height in 0..=top {
            match process.reader.block(height) {
                Ok(Some(block)) => chain.push(block.to_vec()),
                Ok(None) => violated!("{node:?} has no block {height}"),
                Err(error) => violated!("{node:?} cannot read block {height}: {error}"),
            }
        }
        let common = chain.len().min(longest.len());
        if chain[..common] != longest[..common] {
            violated!("{node:?} has another chain");
        }
        if chain.len() > longest.len() {
            longest = chain;
        }
        match verify::chain(&process.reader, None, &mut |_, _| true) {
            Ok(Some(report)) => {
                if let Some(problem) = report.problem {
                    violated!("the ledger of {node:?} is wrong: {problem}");
                }
            }
            other => violated!("{node:?} cannot be verified: {other:?}"),
        }
    }
    let (summary, model) = check_chain(&longest, &world.history)?;
    let owes = |(name, state): &(String, AccountState)| state.balance < 0 && !name.starts_with("world");
    world.counts.owing += model.accounts_at(u64::MAX).into_iter().filter(owes).count() as u64;
    let blocks: Result<Vec<Block>, _> = longest.iter().map(|bytes| Block::decode(bytes)).collect();
    let blocks = blocks.map_err(|error| Violation(error.to_string()))?;
    world.only_what_was_asked(&blocks)?;
    for block in &blocks {
        world.count_outcomes(block);
    }
    world.counts.movements_proven += super::movements::check(&blocks, &world.blocks.effects)?;
    world.check_queries(&blocks)?;
    world.check_time_zones(&blocks)?;
    world.kernel.trace.mix(&[summary.blocks, summary.requests, summary.committed, summary.unknown_found]);
    Ok(())
}

impl World {
    /// Checks that each client request in a chain was sent by a client, with that author.
    pub(super) fn only_what_was_asked(&self, chain: &[Block]) -> Result<(), Violation> {
        // Taken from this chain, because a traitor can set a zone in blocks that the observer has not followed.
        let has_zone = chain.iter().flat_map(|block| &block.entries).any(|entry| offset_set_by(entry).is_some());
        for block in chain {
            for entry in block.entries.iter().filter(|entry| entry.request.id.as_str().starts_with('c')) {
                let is_chosen = has_zone || self.is_dated_by_clock(entry.request.date, chain, &block.header);
                let is_asked = self.was_asked(entry, entry.request.date) || is_chosen && self.was_asked(entry, None);
                if !is_asked {
                    violated!("block {} has a request that nobody made: {:?}", block.header.height, entry.request);
                }
            }
        }
        Ok(())
    }

    /// Whether a client has sent the request of an entry with this value date.
    pub(super) fn was_asked(&self, entry: &raftbank_ledger::Entry, date: Option<raftbank_ledger::Day>) -> bool {
        let mut request = entry.request.clone();
        request.date = date;
        if let Operation::Transaction(transaction) = &mut request.operation {
            transaction.effects = Vec::new();
            transaction.failure = None;
        }
        if let Operation::Attest(attestation) = &mut request.operation {
            **attestation = raftbank_ledger::Attestation::new(attestation.prefix.clone());
        }
        self.asked.contains(&request.encode())
    }

    fn count_outcomes(&mut self, block: &Block) {
        for entry in &block.entries {
            self.counts.count_level_3(entry);
            self.counts.count_level_6(entry);
            self.counts.wallets_after_finalize +=
                u64::from(self.spec.level < WALLET_LEVEL && level3::is_used_by(&entry.request));
            self.counts.with_metadata += u64::from(!entry.request.metadata.is_empty());
            if let Some(transaction) = entry.request.transaction() {
                let lines = entry.lines(&[]);
                self.counts.refund_steps +=
                    lines.iter().filter(|line| line.moved && line.refunds.is_some()).count() as u64;
                self.counts.undone += u64::from(transaction.failure.as_ref().is_some_and(|failure| failure.step > 0));
            }
            let count = match (&entry.request.operation, entry.outcome) {
                (Operation::Reverse { .. }, Outcome::Committed) => &mut self.counts.reversed,
                (Operation::Close { .. }, Outcome::Committed) => &mut self.counts.closed,
                (Operation::Transaction(_), Outcome::Committed) => &mut self.counts.transactions,
                (Operation::Attest(_), _) => &mut self.counts.attested,
                (_, Outcome::Refused(Refusal::AccountFrozen)) => &mut self.counts.frozen,
                (_, Outcome::Refused(Refusal::PeriodClosed)) => &mut self.counts.period_closed,
                (_, Outcome::Refused(Refusal::HoldIdTaken)) => &mut self.counts.hold_id_taken,
                (_, Outcome::Refused(Refusal::SameAuthor)) => &mut self.counts.same_author,
                _ if block.header.height > 0 && entry.raised_level().is_some() => &mut self.counts.finalized,
                _ => continue,
            };
            *count += 1;
        }
    }
}
