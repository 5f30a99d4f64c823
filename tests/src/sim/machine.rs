//! One simulated machine: a disk, a process that may run on it, and its clocks.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_consensus::{NodeId, Timers, Write};
use raftbank_ledger::{Block, Hash, Header, LEVEL_MAX, Members, NodeName, RequestId, Seed};
use raftbank_node::driver::{Driver, Load, Ports};
use raftbank_node::testing::Archive;
use raftbank_node::{Event, Lookup, Node, NodeConfig, Notice, Now};
use raftbank_proofs::Checkpoint;
use raftbank_store::{
    Batch, Expected, MemoryDisk, MemoryImage, MemoryReader, MemoryStore, Meta, Opened, Reader, StoreError,
};

use crate::members::signer;

/// Milliseconds of a tick on an exact clock.
pub const TICK_MS: u64 = 10;
/// The default timers of the daemon, in such ticks: heartbeat 50 ms, elections after 150 to 300 ms.
pub const TIMERS: Timers = Timers { heartbeat_ticks: 5, election_ticks_min: 15, election_ticks_max: 30 };
/// Wall time at the beginning of a run, in Unix milliseconds.
pub const BIRTH_MS: u64 = 1_700_000_000_000;

/// What all machines of a bank have in common.
#[derive(Debug)]
pub struct Charter {
    /// Block 0.
    pub genesis: Block,
    /// Its feature level.
    pub level: u32,
    /// Most requests in one block.
    pub batch_requests_max: usize,
    /// Nonces tried without the miner.
    pub nonces_inline: u64,
    /// Requests that must wait for a block to be executed ahead.
    pub ahead_requests_min: usize,
    /// Answered clients that are waited for.
    pub gather_calls_min: usize,
    /// How often new heads are signed.
    pub checkpoint_ms: u64,
}

impl Charter {
    /// A disk for a new member.
    pub fn disk(&self, id: NodeId, name: &NodeName) -> MemoryDisk {
        let (cluster_id, number) = (self.genesis.hash(), id.0);
        let meta = Meta { cluster_id, node: name.clone(), number, incarnation: 100 + u64::from(number) };
        MemoryDisk::create(&meta, &self.genesis).expect("the block that makes the cluster")
    }
}

/// What a node has asked the world for, in order.
#[derive(Debug)]
pub enum Asked {
    /// Send a frame.
    Send(NodeId, Vec<u8>),
    /// What a node has to say, before it is sealed.
    Say(NodeId, Vec<u8>),
    /// Read old records.
    Load(Load),
    /// Read the archive.
    Lookup(Lookup),
    /// Answer a client, after this many of the writes in the queue.
    Reply { token: u64, reply: NodeReply, last: bool, writes: usize },
    /// Search a nonce.
    Mine(u64, Header),
    /// Stop searching.
    CancelMine(u64),
    /// Wait a moment.
    Gather(u64),
    /// Log.
    Notice(Notice),
}

/// A batch on its way to the disk.
#[derive(Debug)]
pub struct Queued {
    /// Awaited under this number.
    pub group: Option<u64>,
    /// What is to be written.
    pub batch: Batch,
}

/// The ports of a node: everything is noted, the world performs it.
#[derive(Debug, Default)]
pub struct Desk {
    /// What was asked, but for writes.
    pub asked: Vec<Asked>,
    /// Writes that the store has not taken yet.
    pub queue: VecDeque<Queued>,
    /// How many of `queue` the observer has seen.
    pub seen: usize,
    /// Loads that wait; more are refused, as by the loader's queue.
    pub loads: usize,
}

impl Ports for Desk {
    fn lookup(&mut self, lookup: Lookup) -> Option<Event> {
        self.asked.push(Asked::Lookup(lookup));
        None
    }

    fn send(&mut self, to: NodeId, payload: Vec<u8>) {
        self.asked.push(Asked::Send(to, payload));
    }

    fn says(&mut self, to: NodeId, content: &[u8], _: Option<&[u8]>) {
        self.asked.push(Asked::Say(to, content.to_vec()));
    }

    fn persist(&mut self, group: Option<u64>, batch: Batch) {
        self.queue.push_back(Queued { group, batch });
    }

    fn load(&mut self, load: Load) -> bool {
        let room = self.loads < 4;
        if room {
            self.loads += 1;
            self.asked.push(Asked::Load(load));
        }
        room
    }

    fn reply(&mut self, token: u64, reply: NodeReply, last: bool) -> bool {
        self.asked.push(Asked::Reply { token, reply, last, writes: self.queue.len() });
        true
    }

    fn mine(&mut self, job: u64, header: Header) -> Option<Event> {
        self.asked.push(Asked::Mine(job, header));
        None
    }

    fn cancel_mine(&mut self, job: u64) {
        self.asked.push(Asked::CancelMine(job));
    }

    fn gather(&mut self, turn: u64) {
        self.asked.push(Asked::Gather(turn));
    }

    fn notice(&mut self, notice: Notice) {
        self.asked.push(Asked::Notice(notice));
    }
}

/// A running process.
pub struct Process {
    /// The shipping node.
    pub node: Node,
    /// The shipping driver.
    pub driver: Driver,
    /// What it asked for.
    pub desk: Desk,
    /// The writing side of its disk.
    pub store: MemoryStore,
    /// The reading side.
    pub reader: MemoryReader,
    /// The newest awaited group of the sync that is under way.
    pub syncing: Option<Option<u64>>,
    /// What waits while the process is stopped.
    pub paused: Option<Vec<super::event::Event>>,
    /// Ticks that are held back while the node is at rest.
    pub held_ticks: u32,
    /// Connected to each relay.
    pub linked: Vec<bool>,
    /// Clients that wait for an answer: token to client.
    pub tokens: BTreeMap<u64, usize>,
    /// Reads by id that wait for an answer, by token, with the height at which they came.
    pub queries: BTreeMap<u64, (NodeRequest, u64)>,
    /// The token of a watcher, if there is one.
    pub watcher: Option<u64>,
    /// The newest token of an operator, if there is one.
    pub operator: Option<u64>,
    /// A balance in its memory was flipped.
    pub flipped: bool,
    /// The newest signed head that it was seen to have.
    pub head: Option<Checkpoint>,
    /// SIGTERM was sent.
    pub stopping: bool,
    /// The job that the miner works on.
    pub mining: Option<u64>,
}

impl Process {
    /// True if the log has a request with this id behind what is committed, once so many of the queued writes are done.
    pub fn log_holds(&self, id: &RequestId, writes: usize) -> bool {
        let committed = self.node.applied();
        let mut records = self.reader.records(committed + 1, usize::MAX).unwrap_or_default();
        for write in self.desk.queue.iter().take(writes).flat_map(|queued| &queued.batch.writes) {
            if let Write::Splice { from, records: new } = write {
                records.retain(|record| record.index < *from);
                records.extend(new.iter().filter(|record| record.index > committed).cloned());
            }
        }
        let blocks = records.iter().filter_map(|record| Block::decode(record.entry.as_ref()?).ok());
        blocks.flat_map(|block| block.entries).any(|entry| entry.request.id == *id)
    }
}

/// A machine.
pub struct Machine {
    /// Its member.
    pub id: NodeId,
    /// Survives the process.
    pub disk: MemoryDisk,
    /// Survives the process, too. `None` until the first flush.
    pub archive: Option<Archive>,
    /// Of the disk.
    pub incarnation: u64,
    /// Its name as a member.
    pub name: NodeName,
    /// The numbers of its keys, the newest first.
    pub keys: Vec<u64>,
    /// What it was told of the members when it was added.
    pub joined: Option<Members>,
    /// It is no member any more, or has lost its disk, and will never run again.
    pub gone: bool,
    /// An older image of the disk, if a backup was made.
    pub backup: Option<MemoryImage>,
    /// Runs if the process runs.
    pub process: Option<Process>,
    /// Counts the processes.
    pub epoch: u64,
    /// Length of a tick by this machine's clock.
    pub tick_us: u64,
    /// Its wall clock minus true time.
    pub clock_ms: i64,
    /// What that was before, and until when; the newest last.
    pub past_clocks: Vec<(u64, i64)>,
    /// How long a sync takes.
    pub sync_us: (u64, u64),
    /// The same, if nothing is wrong.
    pub healthy_sync_us: (u64, u64),
    /// It ended with 6 and waits for its operator.
    pub refused: bool,
    /// It ran with a flipped balance: its log may hold a block that nobody else will take.
    pub tainted: bool,
    /// Its disk holds less than it promised.
    pub rolled_back: bool,
    /// The highest feature level that its binary supports.
    pub level_max: u32,
    /// It has had the new binary at some time.
    pub was_upgraded: bool,
    /// It has stored a level record, so the old binary would refuse its data directory.
    pub has_level_record: bool,
}

impl Machine {
    /// One that was just made.
    pub fn new(id: NodeId, name: NodeName, key: u64, charter: &Charter, tick_us: u64, sync_us: (u64, u64)) -> Self {
        Self {
            id,
            disk: charter.disk(id, &name),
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
            refused: false,
            rolled_back: false,
            tainted: false,
            level_max: LEVEL_MAX,
            was_upgraded: true,
            has_level_record: false,
        }
    }

    /// The same with a binary of this level.
    #[must_use]
    pub fn with_binary(self, level_max: u32) -> Self {
        Self { level_max, was_upgraded: level_max == LEVEL_MAX, ..self }
    }

    /// The process runs and is not stopped.
    pub fn runs(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.paused.is_none())
    }

    /// What its clocks say.
    pub fn now(&self, now_us: u64) -> Now {
        let mono_ms = now_us / 1_000;
        Now { mono_ms, wall_ms: (BIRTH_MS + mono_ms).saturating_add_signed(self.clock_ms) }
    }

    /// Sets its wall clock to another time.
    pub fn set_clock(&mut self, now_us: u64, clock_ms: i64) {
        self.past_clocks.push((now_us, std::mem::replace(&mut self.clock_ms, clock_ms)));
    }

    /// The latest time that its clock has shown since then, carried on until now.
    pub fn latest_clock_ms(&self, since_us: u64, now_us: u64) -> u64 {
        let past = self.past_clocks.iter().rev().take_while(|(until_us, _)| *until_us >= since_us);
        let latest = past.map(|(_, clock_ms)| *clock_ms).fold(self.clock_ms, i64::max);
        (BIRTH_MS + now_us / 1_000).saturating_add_signed(latest)
    }

    /// Opens the disk and makes a process.
    ///
    /// # Errors
    /// The disk is damaged.
    pub fn start(&mut self, charter: &Charter, relays: usize, seed: u64, now_us: u64) -> Result<(), StoreError> {
        let expected = Expected { cluster_id: charter.genesis.hash(), node: self.name.clone() };
        let (store, reader, mut opened) = self.disk.open(&expected)?;
        let height = opened.state.tip().height;
        // The store may no longer know that the last archived blocks are committed. Then the archive is rebuilt.
        self.archive.take_if(|archive| archive.height() > height);
        if let Some(archive) = &self.archive {
            let restored = archive.restore(&reader, height);
            opened.state = restored.map_err(|violation| StoreError::corrupt(format!("its snapshot: {violation}")))?;
        }
        let config = NodeConfig {
            id: self.id,
            name: self.name.clone(),
            joined: self.joined.clone(),
            seed,
            secret: Seed(u128::from(seed).to_be_bytes()),
            tick_ms: TICK_MS,
            timers: TIMERS,
            batch_requests_max: charter.batch_requests_max,
            batch_bytes_max: 1 << 20,
            incarnation: opened.meta.incarnation,
            nonces_inline: charter.nonces_inline,
            ahead_requests_min: charter.ahead_requests_min,
            gather_calls_min: charter.gather_calls_min,
            signers: self.keys.iter().map(|number| signer(*number)).collect(),
            checkpoint_ms: charter.checkpoint_ms,
            software: "sim/0.2.0".to_owned(),
            level_max: self.level_max,
        };
        let (Opened { durable, applied, state, peers, .. }, now) = (opened, self.now(now_us));
        let (node, actions) = Node::open(config, durable, applied, state, peers, now);
        let Hash(secret) = Hash::of(&[&seed.to_be_bytes()]);
        self.epoch += 1;
        self.process = Some(Process {
            driver: Driver::new(&node, actions, secret, now),
            node,
            desk: Desk::default(),
            store,
            reader,
            syncing: None,
            paused: None,
            held_ticks: 0,
            linked: vec![false; relays],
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
