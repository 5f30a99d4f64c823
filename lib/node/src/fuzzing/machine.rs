//! One node with its disk, and everything that is checked of what it does.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::NodeRequest;
use raftbank_consensus::{NodeId, Timers};
use raftbank_ledger::{Balance, Block, Engine, Genesis, Hash, MemberKey, NodeName, pow};
use raftbank_log::{Batch, Expected, MemoryDisk, MemoryReader, MemoryStore, Meta, Opened, Reader, Store};
use raftbank_proofs::{KeyKind, SignerKey, node_key_name};

use super::super::message::Envelope;
use super::super::{AHEAD_REQUESTS_MIN, Action, Event, GATHER_CALLS_MIN, NONCES_INLINE, Node, NodeConfig, Notice, Now};
use super::{Archive, MEMBERS, TICK_MS, rules};

/// What a node did that others notice.
#[derive(Debug, Default)]
pub(super) struct Sent {
    pub frames: Vec<(u8, Vec<u8>)>,
    pub committed: Vec<(u64, Hash)>,
    pub stopped: Option<(u8, String)>,
    /// What a peer claimed that cannot be.
    pub impossible: Option<String>,
}

pub(super) struct Machine {
    pub id: u8,
    pub incarnation: u64,
    pub skew_ms: i64,
    /// Syncs wait until they are asked for.
    pub slow_disk: bool,
    pub nonces_inline: u64,
    /// Who waits for what.
    pub asked: BTreeMap<u64, NodeRequest>,
    cluster: Hash,
    disk: MemoryDisk,
    starts: u64,
    process: Option<Process>,
}

pub(super) struct Process {
    pub node: Node,
    pub reader: MemoryReader,
    store: MemoryStore,
    unsynced: VecDeque<u64>,
    groups: u64,
    height: u64,
    archive: Option<Archive>,
}

/// The name of the member at this place, from 0.
pub(crate) fn name(id: u8) -> NodeName {
    NodeName::parse(&format!("n{}", id + 1)).expect("a name")
}

/// Block 0 of a bank with so many members.
pub(crate) fn genesis(members: u8, difficulty: u8, level: u32) -> Block {
    let genesis = Genesis {
        name: "test".into(),
        salt: "salt".into(),
        members: (0..members).map(|id| (name(id), MemberKey(signer(id, &Hash::ZERO).verifier().public()))).collect(),
        difficulty,
        engine: Engine::Raft,
        level,
        time_ms: 1_000,
        assets: BTreeMap::new(),
        accounts: Vec::new(),
        transfers: Vec::new(),
    };
    genesis.block().expect("a genesis")
}

/// What a member is told at its start.
pub(crate) fn config(id: u8, cluster: &Hash, incarnation: u64) -> NodeConfig {
    NodeConfig {
        id: NodeId::at(id.into()),
        name: name(id),
        joined: None,
        seed: u64::from(id) + 7,
        secret: raftbank_ledger::Seed([id; 16]),
        tick_ms: TICK_MS,
        timers: Timers { heartbeat_ticks: 5, election_ticks_min: 15, election_ticks_max: 30 },
        batch_requests_max: 100,
        batch_bytes_max: 1 << 20,
        incarnation,
        nonces_inline: NONCES_INLINE,
        ahead_requests_min: AHEAD_REQUESTS_MIN,
        gather_calls_min: GATHER_CALLS_MIN,
        signers: vec![signer(id, cluster)],
        checkpoint_ms: 100,
        software: "test/0.2.0".into(),
        level_max: raftbank_ledger::LEVEL_MAX,
    }
}

/// A member's key.
pub(crate) fn signer(id: u8, cluster: &Hash) -> SignerKey {
    SignerKey::new(&node_key_name(cluster, &name(id)), KeyKind::Node, &[id + 1; 32]).expect("a name")
}

impl Machine {
    pub fn new(id: u8, incarnation: u64, genesis: &Block, inline: bool) -> Self {
        let (cluster_id, node, number) = (genesis.hash(), name(id), u16::from(id) + 1);
        let meta = Meta { cluster_id, node, number, incarnation };
        Self {
            id,
            incarnation,
            skew_ms: 0,
            slow_disk: false,
            nonces_inline: if inline { 4_096 } else { 0 },
            asked: BTreeMap::new(),
            cluster: genesis.hash(),
            disk: MemoryDisk::create(&meta, genesis).expect("a new disk"),
            starts: 0,
            process: None,
        }
    }

    /// The number that this process' calls bear.
    pub fn seed(&self) -> u64 {
        u64::from(self.id) * 100 + self.starts
    }

    pub fn start(&mut self, now: Now) {
        self.starts += 1;
        let expected = Expected { cluster_id: self.cluster, node: name(self.id) };
        let (store, reader, opened) = self.disk.open(&expected).expect("what was written can be opened");
        let config = NodeConfig {
            seed: self.seed(),
            batch_requests_max: 5,
            batch_bytes_max: 70_000,
            nonces_inline: self.nonces_inline,
            ahead_requests_min: 2,
            checkpoint_ms: 50,
            ..config(self.id, &self.cluster, self.incarnation)
        };
        let height = opened.state.tip().height;
        let Opened { durable, applied, state, peers, .. } = opened;
        let (mut node, actions) = Node::open(config, durable, applied, state, peers, now);
        node.tell_details(true);
        self.process =
            Some(Process { node, reader, store, unsynced: VecDeque::new(), groups: 0, height, archive: None });
        // What a node does at its start is written; who it greets hears it again with the first tick.
        let mut events = VecDeque::new();
        let mut sent = Sent::default();
        self.perform(actions, &mut events, &mut sent);
        assert!(sent.stopped.is_none(), "{:?}", sent.stopped);
        while let Some(event) = events.pop_front() {
            self.event(now, event);
        }
    }

    /// Ends the process; so many writes that were not synced are kept.
    pub fn crash(&mut self, kept: usize) {
        self.process = None;
        self.asked.clear();
        self.disk.crash(|_| kept);
    }

    pub fn is_up(&self) -> bool {
        self.process.is_some()
    }

    pub fn process(&self) -> Option<&Process> {
        self.process.as_ref()
    }

    /// Archives all applied blocks, and returns the height of the last.
    pub fn archive(&mut self, genesis: &Block) -> Option<u64> {
        let process = self.process.as_mut()?;
        let archive = process.archive.get_or_insert_with(|| Archive::new(genesis).expect("a genesis"));
        archive.advance(&process.reader, process.height).expect("what was applied can be replayed");
        Some(archive.height())
    }

    /// Syncs the oldest group that waits.
    pub fn sync(&mut self) -> Option<u64> {
        let process = self.process.as_mut()?;
        let group = process.unsynced.pop_front()?;
        process.store.sync().expect("a sync");
        Some(group)
    }

    pub fn event(&mut self, now: Now, event: Event) -> Sent {
        let mut sent = Sent::default();
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let Some(process) = self.process.as_mut() else { break };
            let actions = process.node.step(now, event);
            self.perform(actions, &mut events, &mut sent);
        }
        if let Some(process) = &self.process {
            let sum: Balance = process.node.state().accounts().map(|(_, state)| state.balance).sum();
            assert_eq!(sum, 0, "money was made or lost");
        }
        sent
    }

    fn perform(&mut self, actions: Vec<Action>, events: &mut VecDeque<Event>, sent: &mut Sent) {
        for action in actions {
            let Some(process) = self.process.as_mut() else { return };
            match action {
                Action::Send { to, payload, .. } => {
                    self.check_frame(to, &payload);
                    // There may be members who never came.
                    let to = u8::try_from(to.place()).ok().filter(|to| *to < MEMBERS);
                    sent.frames.extend(to.map(|to| (to, payload)));
                }
                Action::Persist { group, batch } => {
                    write(process, group, &batch);
                    if let Some(group) = group {
                        process.unsynced.push_back(group);
                        if !self.slow_disk {
                            events.extend(self.sync().map(|group| Event::Synced { group }));
                        }
                    }
                }
                Action::Lookup(lookup) => {
                    let fetched = process.archive.as_ref().expect("only an archive is asked").fetch(lookup.ids);
                    events.push_back(Event::Fetched { job: lookup.job, fetched });
                }
                Action::Load { peer, from, bytes_max } => {
                    let records = process.reader.records(from, bytes_max).expect("what was written can be read");
                    events.push_back(Event::Loaded { peer, from, records });
                }
                Action::Reply { token, reply, last } => {
                    let request = self.asked.get(&token);
                    // Who has gone may still be answered.
                    if let Some(request) = request {
                        rules::check_reply(request, &reply, last);
                    }
                    if last {
                        self.asked.remove(&token);
                    }
                }
                Action::Mine { job, header } => {
                    let nonce = pow::mine(&header, header.nonce, 1 << 20);
                    events.push_back(Event::Mined { job, nonce });
                }
                Action::Notice(Notice::Warning(text) | Notice::Info(text)) => {
                    assert!(!text.chars().any(char::is_control), "into the log: {text:?}");
                    if text.starts_with("impossible: ") {
                        sent.impossible = Some(text);
                    }
                }
                Action::Notice(Notice::Answered { what, .. }) => {
                    assert!(!what.chars().any(char::is_control), "into the log: {what:?}");
                }
                Action::Notice(Notice::Committed { height, hash, .. }) => {
                    process.height += 1;
                    assert_eq!(height, process.height, "blocks are committed one after the other");
                    sent.committed.push((height, hash));
                }
                Action::Notice(Notice::Role { .. } | Notice::HandingOver { .. }) | Action::CancelMine { .. } => {}
                Action::Gather { turn } => events.push_back(Event::Gathered { turn }),
                Action::Stop { exit_code, reason } => {
                    sent.stopped = Some((exit_code, reason));
                    self.process = None;
                    self.disk.kill();
                    self.assert_nobody_waits();
                }
            }
        }
    }

    /// What is sent can be read by whom it is for, and names its sender.
    fn check_frame(&self, to: NodeId, payload: &[u8]) {
        assert_ne!(to.place(), usize::from(self.id));
        let envelope = Envelope::decode(payload).expect("what is sent can be read");
        assert_eq!(envelope.incarnation, self.incarnation);
    }

    /// Everybody who asked was answered, but for watchers.
    pub fn assert_nobody_waits(&self) {
        let waiting = self.asked.values().find(|request| !matches!(request, NodeRequest::Watch(_)));
        assert!(waiting.is_none(), "n{} never answered {waiting:?}", self.id + 1);
    }
}

fn write(process: &mut Process, group: Option<u64>, batch: &Batch) {
    if let Some(group) = group {
        process.groups += 1;
        assert_eq!(group, process.groups, "groups are numbered without gaps");
    }
    process.store.write(batch).expect("a node writes nothing that its store refuses");
}
