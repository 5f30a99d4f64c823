//! Performs the node's actions: sends frames, persists batches, reads old records, mines and responds to clients.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_api::{Finding, NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;
use raftbank_node::driver::{Load, Ports};
use raftbank_node::{Event, Lookup, Node, Notice};
use raftbank_service::watchdog::Watchdog;
use raftbank_store::{Batch, SledReader, StoreError};
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::Incoming;
use tokio::sync::{Semaphore, mpsc, watch};

use super::clients::Clients;
use super::diagnosis::HostProbe;
use super::disk::Disk;
use super::fencing::Fencing;
use super::lookups::Lookups;
use super::miner::{self, Miner};
use super::notices::Notices;
use super::pace::CpuBudget;
use super::relay_list::Relays;
use super::scrub::Scrubber;
use super::space::SpaceMonitor;
use super::supervisor::Supervisor;
use super::{WorkerEvent, faults, index_lag};

/// Concurrent reads of old records and roots for peers. Consensus requests one chunk per peer at a time.
pub const LOADS_MAX: usize = 6;
/// The trace log identifies a frame by this many of its last bytes, which are unique.
const FRAME_ID_BYTES: usize = 16;

/// The node and all of its I/O resources.
pub struct Runtime {
    /// The node.
    pub node: Node,
    /// Length of a tick, in milliseconds.
    pub tick_ms: u64,
    /// The store thread.
    pub disk: Disk,
    /// Reads the log and the index.
    pub reader: SledReader,
    /// Checks and repairs the sealed files.
    pub scrubber: Scrubber,
    /// The free space on the disk.
    pub space: SpaceMonitor,
    /// Limits the concurrent reads of old records.
    pub loads: Arc<Semaphore>,
    /// Slows background work down while the chain grows.
    pub cpu_budget: CpuBudget,
    /// Index lookups for the node.
    pub lookups: Lookups,
    /// Proof of work.
    pub miner: Miner,
    /// The window for which the next block waits: its number and its deadline.
    pub window_deadline: Option<(u64, Instant)>,
    /// The cluster's relay list.
    pub relays: Relays,
    /// Keeps this node out if it is a copy.
    pub fencing: Fencing,
    /// The links to the relays.
    pub paths: Paths,
    /// Events from those links, with the relay's number.
    pub link_events: mpsc::Receiver<(usize, LinkEvent)>,
    /// Requests from clients.
    pub incoming: mpsc::Receiver<Incoming<NodeRequest>>,
    /// The clients that wait for a response.
    pub clients: Clients,
    /// Tells all connected clients whether the node knows a leader.
    pub knows_leader: watch::Sender<bool>,
    /// The node's notices that are not logged yet.
    pub notices: Notices,
    /// Events from the worker threads.
    pub worker_events: mpsc::Receiver<WorkerEvent>,
    /// The sender for `worker_events`.
    pub to_loop: mpsc::Sender<WorkerEvent>,
    /// The status for the supervisor.
    pub supervisor: Supervisor,
    /// The supervisor's watchdog, fed once per iteration.
    pub watchdog: Watchdog,
    /// Adds the host's figures to a diagnosis.
    pub host: HostProbe,
    /// The origin of the monotonic clock.
    pub started: Instant,
}

impl Runtime {
    /// A fenced node has left the relays on purpose, and must not be told to set up others.
    fn relay_findings(&self) -> impl Iterator<Item = Finding> {
        self.relays.findings().filter(|_| self.node.fence().is_none())
    }

    /// Reads the store for a peer on a blocking thread. Returns false if too many such reads are in flight.
    fn read(&self, read: impl FnOnce(&SledReader) -> Result<Event, StoreError> + Send + 'static) -> bool {
        let Ok(permit) = Arc::clone(&self.loads).try_acquire_owned() else { return false };
        let reader = self.reader.clone();
        let to_loop = self.to_loop.clone();
        tokio::task::spawn_blocking(move || {
            let event = read(&reader).map_or_else(WorkerEvent::ReadFailed, WorkerEvent::Node);
            drop(permit);
            // The receiver is gone once the loop has ended.
            let _ = to_loop.blocking_send(event);
        });
        true
    }
}

impl Ports for Runtime {
    fn send(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send(to.0, payload);
    }

    fn send_again(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send_again(to.0, payload);
    }

    fn trace(&mut self, to: NodeId, content: &[u8], sealed: Option<&[u8]>) {
        if let Some(sealed) = sealed
            && tracing::enabled!(tracing::Level::TRACE)
        {
            let end = sealed.len().saturating_sub(FRAME_ID_BYTES);
            tracing::trace!(
                frame = hex::encode(&sealed[end..]),
                content = hex::encode(content),
                "to {}",
                self.node.name(to)
            );
        }
    }

    fn persist(&mut self, group: Option<u64>, batch: Batch) {
        self.disk.stage(group, batch);
    }

    fn load(&mut self, Load { peer, from, bytes_max }: Load) -> bool {
        // Waiting for a lagging indexer would leave the peer with nothing. The engine asks again for the rest.
        self.read(move |reader| Ok(Event::Loaded { peer, from, records: reader.ready_records(from, bytes_max)? }))
    }

    fn read_root(&mut self, peer: NodeId, size: u64) -> bool {
        self.read(move |reader| Ok(Event::RootRead { peer, size, root: reader.ready_root(size)? }))
    }

    fn lookup(&mut self, lookup: Lookup) -> Option<Event> {
        self.lookups.lookup(lookup)
    }

    fn reply(&mut self, token: u64, mut reply: NodeReply, last: bool) -> bool {
        faults::annotate(&mut reply, &self.paths, &self.node);
        if let NodeReply::Upgrade(upgrade) = &mut reply {
            for (relay, software) in upgrade.relays.iter_mut().zip(self.paths.relay_versions()) {
                relay.software = software;
            }
        }
        if let NodeReply::Status(status) = &mut reply {
            status.findings.extend(self.relay_findings());
            status.findings.extend(self.scrubber.history_findings());
            // A diagnosis has the figures instead, which `doctor` judges itself.
            status.findings.extend(self.space.finding());
            status.findings.extend(index_lag::finding(self.reader.index().lag()));
        }
        if let NodeReply::Diagnosis(mut diagnosis) = reply {
            diagnosis.findings.extend(self.relay_findings());
            diagnosis.findings.extend(self.scrubber.history_findings());
            diagnosis.findings.extend(index_lag::finding(self.reader.index().lag()));
            diagnosis.round_trips_us = self.paths.round_trips_us();
            let Some(responder) = self.clients.take(token) else { return false };
            self.host.answer(diagnosis, self.disk.sync_figures(), responder);
            return true;
        }
        self.clients.reply(token, reply, last, &self.node)
    }

    fn mine(&mut self, job: u64, header: Header) -> Option<Event> {
        if header.difficulty <= miner::INLINE_DIFFICULTY_MAX {
            return Some(Event::Mined { job, nonce: miner::search(&header, || true) });
        }
        let to_loop = self.to_loop.clone();
        // The receiver is gone once the loop has ended.
        self.miner.mine(job, header, move |nonce| {
            let _ = to_loop.blocking_send(WorkerEvent::Node(Event::Mined { job, nonce }));
        });
        None
    }

    fn cancel_mine(&mut self, job: u64) {
        self.miner.cancel(job);
    }

    fn open_window(&mut self, window: u64, length: Duration) {
        self.window_deadline = Some((window, Instant::now() + length));
    }

    fn notice(&mut self, notice: Notice) {
        self.notices.add(notice);
    }
}
