//! One simulated machine: a disk, the process that may be running on it, and its clocks.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use raftbank_api::NodeRequest;
use raftbank_consensus::{NodeId, Write};
use raftbank_ledger::{Block, Hash, LEVEL_MAX, Members, NodeName, RequestId, Seed};
use raftbank_node::testing::{Archive, Host, new_disk};
pub use raftbank_node::testing::{TICK_MS, TIMERS};
use raftbank_node::{NodeConfig, Now};
use raftbank_proofs::Checkpoint;
use raftbank_store::{Expected, MemoryDisk, MemoryImage, Reader, StoreError};

use super::answers::Writes;
use super::pipeline::Bounds;
use crate::members::signer;

/// The wall time at the start of a run, in Unix milliseconds.
pub const START_MS: u64 = 1_700_000_000_000;

/// The settings that all machines of a cluster share.
#[derive(Debug)]
pub struct ClusterSpec {
    /// Block 0.
    pub genesis: Block,
    /// Its feature level.
    pub level: u32,
    /// As in [`NodeConfig`].
    pub batch_requests_max: usize,
    /// As in [`NodeConfig`].
    pub nonces_inline: u64,
    /// As in [`NodeConfig`].
    pub full_block_requests: usize,
    /// As in [`NodeConfig`].
    pub group_commit_requests_min: usize,
    /// As in [`NodeConfig`].
    pub checkpoint_ms: u64,
    /// The bounds of a leader's pipeline.
    pub bounds: Bounds,
}

impl ClusterSpec {
    /// Returns a data directory for a new member.
    pub fn disk(&self, id: NodeId, name: &NodeName) -> MemoryDisk {
        new_disk(&self.genesis, id, name, 100 + u64::from(id.0))
    }

    /// Returns the settings of a founding member with its first key and the current binary.
    pub fn config(&self, id: NodeId, name: &NodeName, seed: u64, incarnation: u64) -> NodeConfig {
        NodeConfig {
            id,
            name: name.clone(),
            joined: None,
            seed,
            secret: Seed(u128::from(seed).to_be_bytes()),
            tick_ms: TICK_MS,
            timers: TIMERS,
            batch_requests_max: self.batch_requests_max,
            batch_bytes_max: 1 << 20,
            incarnation,
            nonces_inline: self.nonces_inline,
            full_block_requests: self.full_block_requests,
            blocks_in_flight_max: self.bounds.blocks,
            bytes_in_flight_max: self.bounds.bytes,
            group_commit_requests_min: self.group_commit_requests_min,
            signers: vec![signer(id.0.into())],
            checkpoint_ms: self.checkpoint_ms,
            software: "sim/0.2.0".to_owned(),
            level_max: LEVEL_MAX,
            utc_offset_s: raftbank_node::testing::offset_in_name,
        }
    }
}

/// A running process: a [`Host`], to which it dereferences, and the simulator's knowledge of it.
pub struct Process {
    /// The node, its driver and its store.
    pub host: Host,
    /// The events that wait while the process is suspended.
    pub paused: Option<Vec<super::event::Event>>,
    /// The ticks that an idle node has slept through.
    pub held_ticks: u32,
    /// Whether it is connected to each relay.
    pub linked: Vec<bool>,
    /// How many connections its node was last told that it has.
    pub known_links: usize,
    /// The client behind each outstanding token, and its writes.
    pub tokens: BTreeMap<u64, (usize, Writes)>,
    /// The outstanding queries by id, by token, with the height at their arrival.
    pub queries: BTreeMap<u64, (NodeRequest, u64)>,
    /// The token of a watcher, if there is one.
    pub watcher: Option<u64>,
    /// The latest token of an operator, if there is one.
    pub operator: Option<u64>,
    /// Whether a balance in its memory was corrupted.
    pub flipped: bool,
    /// The latest checkpoint that it was seen to have.
    pub head: Option<Checkpoint>,
    /// Whether it has received SIGTERM.
    pub stopping: bool,
    /// The current mining job.
    pub mining: Option<u64>,
    /// The last index whose application its writes have shown.
    pub applied: u64,
    /// The largest offset of each peer's clock that it may have heard of.
    pub offsets_heard_ms: BTreeMap<NodeId, i64>,
    /// Whether it has ever known itself as anything but a voter.
    pub was_learner: bool,
}

impl Deref for Process {
    type Target = Host;

    fn deref(&self) -> &Host {
        &self.host
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Host {
        &mut self.host
    }
}

impl Process {
    /// Updates [`Process::was_learner`].
    pub fn note_role(&mut self, id: NodeId) {
        let is_voter = self.node.members().voters().any(|(number, _)| number == id.0);
        self.was_learner |= !is_voter;
    }

    /// Returns whether the uncommitted part of the log contains this id, counting the first `writes` queued writes.
    pub fn log_holds(&self, id: &RequestId, writes: usize) -> bool {
        let committed = self.node.applied();
        let mut records = self.reader.records(committed + 1, usize::MAX).unwrap_or_default();
        for write in self.queued_writes().take(writes).flat_map(|batch| &batch.writes) {
            if let Write::Splice { from, records: new } = write {
                records.retain(|record| record.index < *from);
                records.extend(new.iter().filter(|record| record.index > committed).cloned());
            }
        }
        let blocks = records.iter().filter_map(|record| Block::decode(record.entry.as_ref()?).ok());
        blocks.flat_map(|block| block.entries).any(|entry| entry.request.id == *id)
    }
}

/// A simulated machine.
pub struct Machine {
    /// Its member number.
    pub id: NodeId,
    /// Its data directory, which survives the process.
    pub disk: MemoryDisk,
    /// Its index, which also survives the process. `None` until the first flush.
    pub archive: Option<Archive>,
    /// The incarnation of its data directory.
    pub incarnation: u64,
    /// Its member name.
    pub name: NodeName,
    /// The numbers of its keys, the newest first.
    pub keys: Vec<u64>,
    /// The member list that it received on joining.
    pub joined: Option<Members>,
    /// Whether it was removed or has lost its disk, and so will never run again.
    pub gone: bool,
    /// An older image of the disk, if a backup was made.
    pub backup: Option<MemoryImage>,
    /// The running process, if any.
    pub process: Option<Process>,
    /// Increases with each start and exit, to invalidate the events of earlier processes.
    pub epoch: u64,
    /// The length of a tick by its own clock.
    pub tick_us: u64,
    /// Its wall clock minus true time.
    pub clock_ms: i64,
    /// Earlier values of `clock_ms`, each with the time at which it ended, oldest first.
    pub past_clocks: Vec<(u64, i64)>,
    /// The range of its fsync latency.
    pub sync_us: (u64, u64),
    /// That range without a fault.
    pub healthy_sync_us: (u64, u64),
    /// Whether its syncs wait until further notice.
    pub is_disk_hung: bool,
    /// Whether its disk is too full for a start. A process that runs already goes on for a while.
    pub is_disk_full: bool,
    /// Whether it exited with code 6 and waits for its operator.
    pub refused: bool,
    /// Whether it ran with a corrupted balance, so that its log may hold a block that no other node accepts.
    pub tainted: bool,
    /// Whether its disk has lost acknowledged writes.
    pub rolled_back: bool,
    /// Whether it runs from a snapshot of its whole disk.
    pub is_copy: bool,
    /// The highest feature level that its binary supports.
    pub level_max: u32,
    /// Whether it has ever run the new binary.
    pub was_upgraded: bool,
    /// Whether it has stored a level record, so that the old binary would refuse its data directory.
    pub has_level_record: bool,
}

impl Machine {
    /// Creates a machine with a new data directory.
    pub fn new(id: NodeId, name: NodeName, key: u64, spec: &ClusterSpec, tick_us: u64, sync_us: (u64, u64)) -> Self {
        Self {
            id,
            disk: spec.disk(id, &name),
            archive: None,
            incarnation: 100 + u64::from(id.0),
            name,
            keys: vec![key],
            joined: None,
            gone: false,
            backup: None,
            process: None,
            epoch: 0,
            tick_us,
            clock_ms: 0,
            past_clocks: Vec::new(),
            sync_us,
            healthy_sync_us: sync_us,
            is_disk_hung: false,
            is_disk_full: false,
            refused: false,
            rolled_back: false,
            is_copy: false,
            tainted: false,
            level_max: LEVEL_MAX,
            was_upgraded: true,
            has_level_record: false,
        }
    }

    /// Installs a binary that supports this feature level.
    #[must_use]
    pub fn with_binary(self, level_max: u32) -> Self {
        Self { level_max, was_upgraded: level_max == LEVEL_MAX, ..self }
    }

    /// Returns whether the process is running and not suspended.
    pub fn runs(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.paused.is_none())
    }

    /// Reads its clocks.
    pub fn now(&self, now_us: u64) -> Now {
        let mono_ms = now_us / 1_000;
        Now { mono_ms, wall_ms: (START_MS + mono_ms).saturating_add_signed(self.clock_ms) }
    }

    /// Sets its wall clock's offset.
    pub fn set_clock(&mut self, now_us: u64, clock_ms: i64) {
        self.past_clocks.push((now_us, std::mem::replace(&mut self.clock_ms, clock_ms)));
    }

    /// Returns the largest offset that its wall clock has had since `since_us`.
    pub fn largest_offset_ms(&self, since_us: u64) -> i64 {
        let past = self.past_clocks.iter().rev().take_while(|(until_us, _)| *until_us >= since_us);
        past.map(|(_, clock_ms)| *clock_ms).fold(self.clock_ms, i64::max)
    }

    /// Opens the data directory and starts a process.
    ///
    /// # Errors
    /// The data directory is corrupt.
    pub fn start(&mut self, spec: &ClusterSpec, relays: usize, seed: u64, now_us: u64) -> Result<(), StoreError> {
        let expected = Expected { cluster_id: spec.genesis.hash(), node: self.name.clone() };
        let (store, reader, mut opened) = self.disk.open(&expected)?;
        let height = opened.state.tip().height;
        // The store may no longer know that the last archived blocks are committed. Then the archive is rebuilt.
        self.archive.take_if(|archive| archive.height() > height);
        if let Some(archive) = &self.archive {
            let restored = archive.restore(&reader, height);
            opened.state = restored.map_err(|violation| StoreError::corrupt(format!("its snapshot: {violation}")))?;
        }
        let config = NodeConfig {
            joined: self.joined.clone(),
            signers: self.keys.iter().map(|number| signer(*number)).collect(),
            level_max: self.level_max,
            ..spec.config(self.id, &self.name, seed, opened.meta.incarnation)
        };
        let Hash(secret) = Hash::of(&[&seed.to_be_bytes()]);
        let mut host = Host::start(config, (store, reader, opened), secret, self.now(now_us));
        host.outbox.loads_max = 4;
        self.epoch += 1;
        self.process = Some(Process {
            applied: host.node.applied(),
            offsets_heard_ms: BTreeMap::new(),
            was_learner: false,
            host,
            paused: None,
            held_ticks: 0,
            linked: vec![false; relays],
            known_links: 0,
            tokens: BTreeMap::new(),
            queries: BTreeMap::new(),
            watcher: None,
            operator: None,
            flipped: false,
            head: None,
            stopping: false,
            mining: None,
        });
        Ok(())
    }
}
