//! The event loop: waits for input, steps the node, and performs the actions that it returns, in order.

use std::time::{Duration, Instant};

use raftbank_api::NodeRequest;
use raftbank_node::driver::{Driver, Ended};
use raftbank_node::pace::Pace;
use raftbank_node::{Event, LinkChange};
use raftbank_service::Failure;
use raftbank_store::StoreError;
use raftbank_wire::link::LinkEvent;
use raftbank_wire::server::Incoming;
use tokio::time::sleep_until;

use super::clock::now;
use super::disk::{self, Disk};
use super::index_lag::LagLog;
use super::ports::Runtime;
use super::relays::{self, roster};
use super::{Report, notices};
use crate::failure::of_store;

/// Most events of one source that are stepped before their actions are performed.
const EVENTS_MAX: usize = 256;
/// How often clients that have gone away are looked for.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// What a verification's finding means for this node.
fn damaged(problem: &str) -> String {
    format!(
        "verification found corruption: {problem}. Compare with the other nodes: run `bankctl verify` on each. If \
         only this node is corrupt, keep its data directory as evidence and re-add the node (`bankctl member add`)"
    )
}

/// Runs until the node stops or the disk fails. Returns the store thread, for the caller to close.
pub async fn run(runtime: Runtime, driver: Driver) -> (Result<Ended, Failure>, Disk) {
    let pace = Pace::new(Duration::from_millis(runtime.tick_ms), runtime.started.elapsed());
    let members_version = runtime.node.members_version();
    let mut event_loop = Turn { runtime, driver, pace, members_version, paused_since: None };
    let result = event_loop.run().await;
    event_loop.say().await;
    event_loop.runtime.notices.sum_up(true);
    (result, event_loop.runtime.disk)
}

/// The loop's working state.
struct Turn {
    runtime: Runtime,
    driver: Driver,
    pace: Pace,
    /// Of the members that the relays were told.
    members_version: u64,
    /// Since when the node has waited for a lookup.
    paused_since: Option<Instant>,
}

/// What ended a wait.
enum Woken {
    /// A sync has completed, or it is time for a tick.
    Due,
    Report(Report),
    Link((usize, LinkEvent)),
    Client(Incoming<NodeRequest>),
}

impl Turn {
    async fn run(&mut self) -> Result<Ended, Failure> {
        // A relay that is never reached causes no event, and must be listed all the same.
        self.driver.link(LinkChange::Relays(self.runtime.paths.relays()), now(self.runtime.started));
        let (mut swept, mut lag_log) = (Instant::now(), LagLog::default());
        loop {
            if let Some(ended) = self.driver.perform(&mut self.runtime) {
                return Ok(ended);
            }
            self.runtime.paths.send_copies(Instant::now());
            self.say().await;
            self.runtime.status.node(&self.runtime.node);
            let woken = if self.driver.is_idle() { self.wait().await } else { Woken::Due };
            self.drain(woken)?;
            self.look().await?;
            if swept.elapsed() >= SWEEP_EVERY {
                swept = Instant::now();
                self.runtime.notices.sum_up(false);
                lag_log.update(self.runtime.reader.index().lag());
                for event in self.runtime.clients.sweep() {
                    self.driver.push(event);
                }
            }
            let started = self.runtime.started;
            self.runtime.node.tell_details(notices::logs_details());
            self.driver.step(&mut self.runtime.node, || now(started));
            if self.members_version != self.runtime.node.members_version() {
                self.members_version = self.runtime.node.members_version();
                self.runtime.paths.set_members(roster(self.runtime.node.members()));
            }
            // Last, and nowhere else: a loop that hangs anywhere above is ended by the supervisor. A disk that hangs does
            // not hold the loop up; that has a rule of its own ([`disk::STALL`]) and an exit code that names it.
            self.runtime.watchdog.feed();
        }
    }

    /// Logs what the node had to say, after the answers of the same turn: a log that is slow must hold up nobody's payment.
    async fn say(&mut self) {
        if self.runtime.notices.is_waiting() {
            // Other tasks write the answers to the sockets.
            tokio::task::yield_now().await;
            self.runtime.notices.log(&self.runtime.node);
        }
    }

    /// Waits for the first thing to happen. What is durable comes first, then time, then peers, then clients.
    async fn wait(&mut self) -> Woken {
        let tick = self.runtime.started + self.pace.rest(self.driver.quiet_ticks(&self.runtime.node));
        let open = self.takes_input();
        let Runtime { disk, reports, link_events, incoming, watchdog, look, paths, .. } = &mut self.runtime;
        let wake =
            [watchdog.due(), paths.copies_due(), look.map(|(_, at)| at)].into_iter().flatten().fold(tick, Instant::min);
        tokio::select! {
            biased;
            () = disk.changed() => Woken::Due,
            () = sleep_until(wake.into()) => Woken::Due,
            Some(report) = reports.recv() => Woken::Report(report),
            Some(event) = link_events.recv(), if open => Woken::Link(event),
            Some(request) = incoming.recv(), if open => Woken::Client(request),
        }
    }

    /// False while peers and clients have to wait in their bounded queues.
    fn takes_input(&self) -> bool {
        !self.runtime.disk.is_behind() && !self.runtime.node.is_paused()
    }

    /// Takes what else is ready, so that it is worked off together.
    fn drain(&mut self, woken: Woken) -> Result<(), Failure> {
        self.synced()?;
        for _ in 0..self.pace.pass(self.runtime.started.elapsed()) {
            self.driver.tick(now(self.runtime.started));
        }
        // Before any question about them.
        if let Some(event) = self.runtime.clients.old_clients() {
            self.driver.push(event);
        }
        match woken {
            Woken::Due => {}
            Woken::Report(report) => self.report(report)?,
            Woken::Link(event) => self.linked(event),
            Woken::Client(request) => self.asked(request),
        }
        for _ in 0..EVENTS_MAX {
            let Ok(report) = self.runtime.reports.try_recv() else { break };
            self.report(report)?;
        }
        if !self.takes_input() {
            return Ok(());
        }
        for _ in 0..EVENTS_MAX {
            let Ok(event) = self.runtime.link_events.try_recv() else { break };
            self.linked(event);
        }
        for _ in 0..EVENTS_MAX {
            let Ok(request) = self.runtime.incoming.try_recv() else { break };
            self.asked(request);
        }
        Ok(())
    }

    /// Lets the node look at those for whom its next block waits: after all that clients have sent until now.
    async fn look(&mut self) -> Result<(), Failure> {
        let now = Instant::now();
        if let Some((turn, _)) = self.runtime.look.take_if(|(_, at)| *at <= now) {
            // What lies in the sockets is read by other tasks.
            tokio::task::yield_now().await;
            self.drain(Woken::Due)?;
            self.driver.push(Event::Gathered { turn });
        }
        Ok(())
    }

    /// Tells the node what has become durable, or ends the process if the disk failed.
    fn synced(&mut self) -> Result<(), Failure> {
        if let Some(error) = self.runtime.disk.failure(disk::STALL) {
            return Err(of_store(error));
        }
        self.driver.synced(self.runtime.disk.durable());
        if let Some(event) = self.runtime.lookups.flushed().map_err(of_store)? {
            self.driver.push(event);
        }
        if !self.runtime.node.is_paused() {
            self.paused_since = None;
        } else if self.paused_since.get_or_insert_with(Instant::now).elapsed() > disk::STALL {
            let source = std::io::Error::from(std::io::ErrorKind::TimedOut);
            return Err(of_store(StoreError::Io { what: "reading the index".to_owned(), source }));
        }
        Ok(())
    }

    fn report(&mut self, report: Report) -> Result<(), Failure> {
        match report {
            Report::Event(event) => {
                if let Event::Fetched { .. } = event {
                    self.paused_since = None;
                }
                self.driver.push(event);
            }
            Report::Shutdown => {
                self.runtime.status.stopping();
                self.driver.push(Event::Shutdown);
            }
            Report::ReadFailed(error) => return Err(of_store(error)),
            Report::Damaged(problem) => return Err(Failure::Corrupt(damaged(&problem))),
        }
        Ok(())
    }

    fn linked(&mut self, (relay, event): (usize, LinkEvent)) {
        relays::on_event(&mut self.runtime.paths, &mut self.driver, relay, event, now(self.runtime.started));
    }

    fn asked(&mut self, request: Incoming<NodeRequest>) {
        if let Some(event) = self.runtime.clients.admit(request, &self.runtime.node) {
            self.driver.push(event);
        }
    }
}
