//! The event loop: waits for input, steps the node, and performs the actions that it returns, in order.
//!
//! The node is a state machine that does no I/O. This loop is its only contact with the world, on one thread:
//!
//! 1. Perform the actions of the last step: send frames and responses, and pass writes to the store thread.
//! 2. Wait for a completed fsync, a timer, a peer's frame or a client's request.
//! 3. Take everything else that is ready too, so that requests that arrive together share a block and an fsync.
//! 4. Step the node with these events and the current time.
//!
//! The loop never waits for the log's fsync. A slow one delays acknowledgements, but not the heartbeats that keep a
//! leader in office.
//!
//! Frames and responses reach their sockets before the store thread is woken, and before the next step. Either could
//! keep the socket tasks, which share this thread, from running for longer than a round trip takes.

use std::future::poll_fn;
use std::task::Poll;
use std::time::{Duration, Instant};

use raftbank_api::NodeRequest;
use raftbank_node::Event;
use raftbank_node::driver::{CLIENT_SLICE_MS, Driver, NodeExit};
use raftbank_node::ticker::Ticker;
use raftbank_service::Failure;
use raftbank_store::StoreError;
use raftbank_wire::link::LinkEvent;
use raftbank_wire::server::Incoming;
use tokio::time::sleep_until;

use super::WorkerEvent;
use super::clock::now;
use super::disk::{self, Disk};
use super::index_lag::LagLog;
use super::ports::Runtime;
use super::relays::{self, roster};
use crate::failure::of_store;
use crate::random;

/// The most events taken from one source per iteration.
const EVENTS_MAX: usize = 256;
/// The interval at which disconnected clients are cleaned up.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// Adds the remedy to a problem that a verification found.
fn with_remedy(problem: &str) -> String {
    format!(
        "verification found corruption: {problem}. Compare with the other nodes: run `bankctl verify` on each. If \
         only this node is corrupt, keep its data directory as evidence and re-add the node (`bankctl cluster add`)"
    )
}

/// Lets the tasks that are already awake run first. Unlike [`tokio::task::yield_now`], it does not poll the sockets.
async fn run_woken_tasks() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Runs until the node stops or the disk fails. Returns the store thread, for the caller to close.
pub async fn run(runtime: Runtime, driver: Driver) -> (Result<NodeExit, Failure>, Disk) {
    let ticker = Ticker::new(Duration::from_millis(runtime.tick_ms), runtime.started.elapsed());
    let members_version = runtime.node.members_version();
    let mut event_loop = EventLoop {
        runtime,
        driver,
        ticker,
        members_version,
        known_version: 0,
        paused_since: None,
        is_out_of_space: false,
        is_short_of_space: false,
    };
    let result = event_loop.run().await;
    event_loop.log_notices().await;
    event_loop.runtime.notices.log_summary(true);
    (result, event_loop.runtime.disk)
}

/// The state of the event loop.
struct EventLoop {
    runtime: Runtime,
    driver: Driver,
    ticker: Ticker,
    /// The version of the roster that the relays have.
    members_version: u64,
    /// The version of the set of members that the node has met, as the links to the relays know it.
    known_version: usize,
    /// Since when the node has waited for a lookup.
    paused_since: Option<Instant>,
    /// What the node was last told about its disk space.
    is_out_of_space: bool,
    is_short_of_space: bool,
}

/// The reason for a wakeup.
enum Wakeup {
    /// A sync has completed, or it is time for a tick.
    Due,
    Worker(WorkerEvent),
    Link((usize, LinkEvent)),
    Client(Incoming<NodeRequest>),
}

impl EventLoop {
    async fn run(&mut self) -> Result<NodeExit, Failure> {
        self.review_relays(Instant::now());
        let mut swept = Instant::now();
        let mut lag_log = LagLog::default();
        loop {
            if let Some(ended) = self.driver.perform(&mut self.runtime) {
                return Ok(ended);
            }
            self.flush_output().await;

            let wakeup = self.next_wakeup().await;
            self.drain(wakeup)?;
            self.end_window().await?;

            let drained = Instant::now();
            self.review_relays(drained);
            if drained >= swept + SWEEP_EVERY {
                swept = drained;
                self.sweep(&mut lag_log);
            }
            self.submit_for_queries();

            self.step_node();
            self.publish_node_state()?;
            // Fed only here, so that the supervisor kills a loop that hangs anywhere above. A hung disk does not block
            // the loop; it has its own timeout ([`disk::STALL`]) and exit code.
            self.runtime.watchdog.feed();
        }
    }

    /// Gets the output of the last step under way: first to the sockets, then to the store thread, then to the log.
    async fn flush_output(&mut self) {
        if self.known_version != self.runtime.node.known_members_version() {
            self.known_version = self.runtime.node.known_members_version();
            self.runtime.paths.set_known(self.runtime.node.known_members().map(|id| id.0).collect());
        }
        self.runtime.paths.send_copies(Instant::now());
        run_woken_tasks().await;
        // Applied state alone is not worth a wakeup. It goes with the next block, tick or query of the index.
        if self.runtime.disk.has_staged_group() {
            self.runtime.disk.submit();
        }
        self.submit_for_queries();
        self.log_notices().await;
        self.runtime.supervisor.update(&self.runtime.node);
    }

    /// Waits for an event, unless the node has work left or its group-commit window has ended.
    async fn next_wakeup(&mut self) -> Wakeup {
        if self.driver.has_backlog() {
            // The loop will not wait, so nothing else lets the socket tasks see what peers have sent.
            tokio::task::yield_now().await;
        }
        // Forget the deadline of a window that the node has closed by itself.
        let open = self.runtime.node.open_window();
        self.runtime.window_deadline.take_if(|(window, _)| Some(*window) != open);
        // The timer would round even an empty window up to a millisecond.
        let is_due = self.runtime.window_deadline.is_some_and(|(_, at)| at <= Instant::now());
        if self.driver.is_idle() && !is_due { self.wait().await } else { Wakeup::Due }
    }

    /// Does the periodic housekeeping: logs summaries, reports a busy disk, and forgets disconnected clients.
    fn sweep(&mut self, lag_log: &mut LagLog) {
        self.runtime.notices.log_summary(false);
        lag_log.update(self.runtime.reader.index().lag());
        if let Some(age) = self.runtime.disk.busy_for() {
            self.driver.push(Event::StoreBusy { age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX) });
        }
        for event in self.runtime.clients.sweep() {
            self.driver.push(event);
        }
    }

    /// Gives the node the collected events. The next iteration performs the actions that it returns.
    fn step_node(&mut self) {
        let started = self.runtime.started;
        self.runtime.node.set_verbose(self.runtime.notices.wants_details());
        self.driver.step(&mut self.runtime.node, || now(started));
    }

    /// Tells the background work, the fence, the clients and the relays what the step has changed.
    fn publish_node_state(&mut self) -> Result<(), Failure> {
        self.runtime.cpu_budget.set_height(self.runtime.node.state().tip().height);
        self.runtime.fencing.update(&self.runtime.node, &self.runtime.paths)?;
        let knows_leader = self.runtime.node.serves_under_leader();
        if knows_leader != *self.runtime.knows_leader.borrow() {
            self.runtime.knows_leader.send_replace(knows_leader);
        }
        if self.members_version != self.runtime.node.members_version() {
            self.members_version = self.runtime.node.members_version();
            self.runtime.paths.set_members(roster(self.runtime.node.members()));
        }
        Ok(())
    }

    fn review_relays(&mut self, at: Instant) {
        for change in self.runtime.relays.review(&self.runtime.node, &mut self.runtime.paths, at) {
            self.driver.link(change, now(self.runtime.started));
        }
    }

    /// Passes the applied blocks on to the index if a query may be waiting for them.
    fn submit_for_queries(&mut self) {
        if self.runtime.clients.take_awaits_index() {
            self.runtime.disk.submit();
        }
    }

    /// Logs the node's notices after the responses of the same iteration, so that a slow log delays no payment.
    async fn log_notices(&mut self) {
        if self.runtime.notices.is_waiting() {
            // Let the socket tasks write the responses first.
            tokio::task::yield_now().await;
            self.runtime.notices.log(&self.runtime.node);
        }
    }

    /// Waits for the next event. Syncs take priority, then timers, then peers, then clients.
    async fn wait(&mut self) -> Wakeup {
        let quiet_ticks = if self.runtime.disk.has_staged() { 0 } else { self.driver.quiet_ticks(&self.runtime.node) };
        let tick = self.runtime.started + self.ticker.next_wakeup(quiet_ticks);
        let open = self.accepts_input();
        let Runtime { disk, worker_events, link_events, incoming, watchdog, window_deadline, paths, .. } =
            &mut self.runtime;
        let wake = [watchdog.due(), paths.copies_due(), window_deadline.map(|(_, at)| at)]
            .into_iter()
            .flatten()
            .fold(tick, Instant::min);
        tokio::select! {
            biased;
            () = disk.changed() => Wakeup::Due,
            () = sleep_until(wake.into()) => Wakeup::Due,
            Some(event) = worker_events.recv() => Wakeup::Worker(event),
            Some(event) = link_events.recv(), if open => Wakeup::Link(event),
            Some(request) = incoming.recv(), if open => Wakeup::Client(request),
        }
    }

    /// Returns false to apply backpressure: peers and clients then wait in their bounded queues.
    fn accepts_input(&self) -> bool {
        !self.runtime.disk.is_behind() && !self.runtime.node.is_paused()
    }

    /// Collects all other ready events, so that they are processed as one batch.
    fn drain(&mut self, wakeup: Wakeup) -> Result<(), Failure> {
        self.poll_disk()?;
        let elapsed = self.runtime.started.elapsed();
        let skipped = self.ticker.skipped(elapsed);
        if skipped > 0 {
            self.driver.push(Event::TicksSkipped(skipped));
        }
        for _ in 0..self.ticker.take_due(elapsed) {
            self.driver.tick(now(self.runtime.started));
            self.runtime.disk.submit();
        }
        match wakeup {
            Wakeup::Due => {}
            Wakeup::Worker(event) => self.on_worker_event(event)?,
            Wakeup::Link(event) => self.on_link_event(event)?,
            Wakeup::Client(request) => self.on_request(request),
        }
        for _ in 0..EVENTS_MAX {
            let Ok(event) = self.runtime.worker_events.try_recv() else { break };
            self.on_worker_event(event)?;
        }
        if !self.accepts_input() {
            return Ok(());
        }
        for _ in 0..EVENTS_MAX {
            let Ok(event) = self.runtime.link_events.try_recv() else { break };
            self.on_link_event(event)?;
        }
        // Earlier requests are still waiting for their time slice, so new ones stay in their bounded queue.
        if self.driver.has_backlog() {
            return Ok(());
        }
        // Authorizing a transaction decodes it.
        let slice_end = Instant::now() + Duration::from_millis(CLIENT_SLICE_MS);
        for _ in 0..EVENTS_MAX {
            let Ok(request) = self.runtime.incoming.try_recv() else { break };
            self.on_request(request);
            if Instant::now() >= slice_end {
                break;
            }
        }
        Ok(())
    }

    /// Ends a window that is due, after taking in all requests that have arrived.
    async fn end_window(&mut self) -> Result<(), Failure> {
        if let Some((window, _)) = self.runtime.window_deadline.take_if(|(_, at)| *at <= Instant::now()) {
            // Let the socket tasks write the last block and read first.
            tokio::task::yield_now().await;
            self.drain(Wakeup::Due)?;
            self.driver.push(Event::WindowExpired { window });
        }
        Ok(())
    }

    /// Reports completed syncs, flushes and the disk space to the node. Fails if the disk has failed or stalled.
    fn poll_disk(&mut self) -> Result<(), Failure> {
        if let Some(error) = self.runtime.disk.failure(disk::STALL) {
            return Err(of_store(error));
        }
        // In this order, a probe is answered with the space that was measured for it.
        let durable = self.runtime.disk.durable();
        let is_out_of_space = self.runtime.space.is_out_of_space();
        let is_short = self.runtime.space.is_short();
        if (is_out_of_space, is_short) != (self.is_out_of_space, self.is_short_of_space) {
            self.is_short_of_space = is_short;
            self.is_out_of_space = is_out_of_space;
            self.driver.push(Event::DiskSpace { is_out_of_space, is_short });
        }
        self.driver.synced(durable);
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

    fn on_worker_event(&mut self, event: WorkerEvent) -> Result<(), Failure> {
        match event {
            WorkerEvent::Node(event) => {
                if let Event::Fetched { .. } = event {
                    self.paused_since = None;
                }
                self.driver.push(event);
            }
            WorkerEvent::Shutdown => {
                self.runtime.supervisor.stopping();
                self.driver.push(Event::Shutdown);
            }
            WorkerEvent::ReadFailed(error) => return Err(of_store(error)),
            WorkerEvent::Corrupt(problem) => return Err(Failure::Corrupt(with_remedy(&problem))),
        }
        Ok(())
    }

    fn on_link_event(&mut self, (relay, mut event): (usize, LinkEvent)) -> Result<(), Failure> {
        if let Some(event) = self.runtime.fencing.inspect(&mut event) {
            self.driver.push(event);
        }
        let is_lost = event == LinkEvent::Disconnected;
        if !matches!(event, LinkEvent::Frame { .. }) {
            self.runtime.relays.link_changed(is_lost);
        }
        relays::on_event(&mut self.runtime.paths, &mut self.driver, relay, event, now(self.runtime.started));
        // A virtual machine that was restored from a memory snapshot notices only that its links are lost. Its sessions
        // and random numbers may have been used before.
        if is_lost {
            self.driver.link_lost(random::seed()?, self.runtime.paths.is_linked(), now(self.runtime.started));
            self.runtime.fencing.link_lost(&self.runtime.paths)?;
        }
        Ok(())
    }

    fn on_request(&mut self, request: Incoming<NodeRequest>) {
        let Runtime { clients, node, paths, relays, .. } = &mut self.runtime;
        if let Some(event) = clients.admit(request, node, paths, relays) {
            self.driver.push(event);
        }
    }
}
