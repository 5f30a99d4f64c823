//! The shell around a [`Node`]: sockets, the disk, proof-of-work, clocks and signals.
//!
//! One task owns the node. Whatever happens (a tick, a frame from the relay, a client's request, a completed sync, a
//! found nonce) reaches it as an event; the actions that the node returns are performed in order ([`raftbank_node::driver`]).
//! The node never waits: syncs ([`disk`]), reads of old records and proof-of-work ([`miner`]) run on other threads.

mod background;
pub mod clients;
pub mod diagnosis;
pub mod direct;
pub mod disk;
mod index_lag;
mod last_backup;
pub mod lookups;
pub mod miner;
pub mod notices;
mod past_state;
pub mod rights;
pub mod scrub;
pub mod sync_times;

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use raftbank_api::{NodeReply, NodeRequest, RelayConnection, printable};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Header, Member, MemberRole, Members};
use raftbank_proofs::encryption_key;
use raftbank_service::Failure;
use raftbank_service::watchdog::Watchdog;
use raftbank_store::{Batch, SledReader, StoreError};
use raftbank_wire::admission::{Place, Roster};
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::{PathEvent, Paths};
use raftbank_wire::server::Incoming;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::sleep_until;

use self::clients::Clients;
use self::diagnosis::Around;
use self::disk::Disk;
use self::index_lag::LagLog;
use self::lookups::Lookups;
use self::miner::Miner;
use self::notices::Notices;
use crate::folder::of_store;
use crate::status::Status;
use raftbank_node::driver::{Driver, Ended, Load, Ports};
use raftbank_node::pace::Pace;
use raftbank_node::{Event, GATHER_WINDOW, LinkChange, Lookup, Node, Notice, Now};

/// Most events of one source that are stepped before their actions are performed.
const EVENTS_MAX: usize = 256;
/// Reads of old records for peers at a time; the engine asks for one chunk for each peer.
pub const LOADS_MAX: usize = 6;
/// How often clients that have gone away are looked for.
const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// A frame is known in the log by so many bytes of its end, which no other has.
const FRAME_NAME_BYTES: usize = 16;
/// Longest refusal of the relay that is kept, in bytes: whoever listens at its address has written it.
const REFUSAL_BYTES_MAX: usize = 1_000;
/// Messages of the node's own threads that may wait; each thread has one or two at a time.
pub const REPORTS_MAX: usize = 64;

/// What the node's own threads and tasks report.
#[derive(Debug)]
pub enum Report {
    /// An event for the node.
    Event(Event),
    /// Old records could not be read.
    ReadFailed(StoreError),
    /// A verification found damage.
    Damaged(String),
    /// Stop cleanly.
    Shutdown,
}

/// Everything the loop works with. Made by [`crate::server`].
pub struct Runtime {
    /// The node.
    pub node: Node,
    /// Length of a tick, in milliseconds.
    pub tick_ms: u64,
    /// The store thread.
    pub disk: Disk,
    /// What the disk holds.
    pub reader: SledReader,
    /// How many more may read old records.
    pub loads: Arc<Semaphore>,
    /// Reads of the index for the node.
    pub lookups: Lookups,
    /// Proof-of-work.
    pub miner: Miner,
    /// The turn for which the next block waits, and when to look at who has come.
    pub look: Option<(u64, Instant)>,
    /// The ways to the peers.
    pub paths: Paths,
    /// What comes over them.
    pub link_events: mpsc::Receiver<(usize, LinkEvent)>,
    /// What comes from clients.
    pub incoming: mpsc::Receiver<Incoming<NodeRequest>>,
    /// Who waits for an answer.
    pub clients: Clients,
    /// What the node has said and is not logged yet.
    pub notices: Notices,
    /// What comes from the node's own threads, and the way there.
    pub reports: mpsc::Receiver<Report>,
    /// For those threads.
    pub reporter: mpsc::Sender<Report>,
    /// What the supervisor is told.
    pub status: Status,
    /// What the loop tells the supervisor each time it has gone round.
    pub watchdog: Watchdog,
    /// What a diagnosis needs beside the node.
    pub around: Around,
    /// The origin of the monotonic clock.
    pub started: Instant,
}

/// What a verification's finding means for this node.
fn damaged(problem: &str) -> String {
    format!(
        "verification found corruption: {problem}. Compare with the other nodes: run `bankctl verify` on each. If \
         only this node is corrupt, keep its data directory as evidence and re-add the node (`bankctl member add`)"
    )
}

/// The members as relays have to know them. Who has left stays until that is signed: its own signature may be needed for it.
pub fn roster(members: &Members) -> Roster {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let leaving = before.into_iter().filter(|(number, _)| members.get(*number).is_none());
    let place = |(number, member): (u16, &Member)| {
        let key = encryption_key(&member.key.0)?;
        let votes = member.role == MemberRole::Voter && members.get(number).is_some();
        Some(Place { number, name: member.name.to_string(), key, votes })
    };
    Roster { version: members.version(), members: leaving.chain(members.iter()).filter_map(place).collect() }
}

/// Reads both clocks.
pub fn now(started: Instant) -> Now {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Now {
        mono_ms: millis(started.elapsed()),
        // A clock before 1970 is skewed beyond use; the node finds that out by itself.
        wall_ms: SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, millis),
    }
}

impl Runtime {
    /// Runs until the node stops, or the disk fails.
    pub async fn run(self, driver: Driver) -> (Result<Ended, Failure>, Disk) {
        let tick = Duration::from_millis(self.tick_ms);
        let pace = Pace::new(tick, self.started.elapsed());
        let members_version = self.node.members_version();
        let mut turn = Turn { runtime: self, driver, pace, members_version, paused_since: None };
        let result = turn.run().await;
        turn.say().await;
        turn.runtime.notices.sum_up(true);
        (result, turn.runtime.disk)
    }
}

impl Ports for Runtime {
    fn send(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send(to.0, payload);
    }

    fn send_again(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send_again(to.0, payload);
    }

    fn says(&mut self, to: NodeId, content: &[u8], sealed: Option<&[u8]>) {
        if let Some(sealed) = sealed.filter(|_| tracing::enabled!(tracing::Level::TRACE)) {
            let end = sealed.len().saturating_sub(FRAME_NAME_BYTES);
            tracing::trace!(
                frame = hex::encode(&sealed[end..]),
                content = hex::encode(content),
                "to {}",
                self.node.name(to)
            );
        }
    }

    fn persist(&mut self, group: Option<u64>, batch: Batch) {
        self.disk.persist(group, batch);
    }

    fn load(&mut self, load: Load) -> bool {
        let Ok(permit) = Arc::clone(&self.loads).try_acquire_owned() else { return false };
        let (reader, reporter) = (self.reader.clone(), self.reporter.clone());
        tokio::task::spawn_blocking(move || {
            let Load { peer, from, bytes_max } = load;
            // Waiting for a lagging indexer would leave the peer with nothing. The engine asks again for the rest.
            let report = match reader.ready_records(from, bytes_max) {
                Ok(records) => Report::Event(Event::Loaded { peer, from, records }),
                Err(error) => Report::ReadFailed(error),
            };
            drop(permit);
            // The loop has ended if nobody listens.
            let _ = reporter.blocking_send(report);
        });
        true
    }

    fn lookup(&mut self, lookup: Lookup) -> Option<Event> {
        self.lookups.lookup(lookup)
    }

    fn reply(&mut self, token: u64, mut reply: NodeReply, last: bool) -> bool {
        if let NodeReply::Upgrade(upgrade) = &mut reply {
            for (relay, software) in upgrade.relays.iter_mut().zip(self.paths.relay_versions()) {
                relay.software = software;
            }
        }
        if let NodeReply::Status(status) = &mut reply {
            status.findings.extend(index_lag::finding(self.reader.index().lag()));
        }
        if let NodeReply::Diagnosis(mut diagnosis) = reply {
            diagnosis.findings.extend(index_lag::finding(self.reader.index().lag()));
            diagnosis.round_trips_us = self.paths.round_trips_us();
            let Some(responder) = self.clients.take(token) else { return false };
            self.around.answer(diagnosis, self.disk.sync_figures(), responder);
            return true;
        }
        self.clients.reply(token, reply, last)
    }

    fn mine(&mut self, job: u64, header: Header) -> Option<Event> {
        if header.difficulty <= miner::INLINE_DIFFICULTY_MAX {
            return Some(Event::Mined { job, nonce: miner::search(&header, || true) });
        }
        let reporter = self.reporter.clone();
        // The loop has ended if nobody listens.
        self.miner.mine(job, header, move |nonce| {
            let _ = reporter.blocking_send(Report::Event(Event::Mined { job, nonce }));
        });
        None
    }

    fn cancel_mine(&mut self, job: u64) {
        self.miner.cancel(job);
    }

    fn gather(&mut self, turn: u64) {
        self.look = Some((turn, Instant::now() + GATHER_WINDOW));
    }

    fn notice(&mut self, notice: Notice) {
        self.notices.add(notice);
    }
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
        let address = || self.runtime.paths.relays().swap_remove(relay).address;
        match &event {
            LinkEvent::Connected => tracing::info!("connected to the relay at {}", address()),
            LinkEvent::Disconnected => {
                tracing::warn!("lost the connection to the relay at {}; reconnecting", address())
            }
            // It is tried again and again, and told once.
            LinkEvent::Refused(why) if self.runtime.paths.relays()[relay].refused.as_ref() != Some(why) => {
                tracing::warn!("the relay at {} rejected this node: {}", address(), printable(why, REFUSAL_BYTES_MAX));
            }
            _ => {}
        }
        let now = now(self.runtime.started);
        let change = match self.runtime.paths.arrived(relay, event) {
            Some(PathEvent::Frame { from, relay, payload }) => {
                if self.driver.frame(NodeId(from), &payload, now) {
                    self.runtime.paths.was_quickest(relay, from);
                }
                return;
            }
            Some(PathEvent::Relays) => {
                let shown = |relay: RelayConnection| RelayConnection {
                    refused: relay.refused.map(|why| printable(&why, REFUSAL_BYTES_MAX)),
                    ..relay
                };
                LinkChange::Relays(self.runtime.paths.relays().into_iter().map(shown).collect())
            }
            Some(PathEvent::Up(peer)) => LinkChange::Up(NodeId(peer)),
            Some(PathEvent::Down(peer)) => LinkChange::Down(NodeId(peer)),
            None => return,
        };
        self.driver.link(change, now);
    }

    fn asked(&mut self, request: Incoming<NodeRequest>) {
        if let Some(event) = self.runtime.clients.admit(request, &self.runtime.node) {
            self.driver.push(event);
        }
    }
}
