//! One fuzzed node with its disk, and the checks on everything that it does.

use std::collections::BTreeMap;

use raftbank_api::{Command, NodeQuery, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Balance, Block, Hash};
use raftbank_log::{Expected, MemoryDisk};

use super::responses::check_reply;
use super::values::MEMBERS;
use crate::action::Notice;
use crate::config::NodeConfig;
use crate::event::{Event, Now};
use crate::message::Envelope;
use crate::testing::{Archive, Effect, Host, config, name, new_disk};

/// The effects of a node that concern the other nodes.
#[derive(Debug, Default)]
pub(super) struct Observed {
    pub frames: Vec<(u8, Vec<u8>)>,
    pub committed: Vec<(u64, Hash)>,
    pub exit: Option<(u8, String)>,
    /// A warning about a peer's impossible claim.
    pub impossible: Option<String>,
}

pub(super) struct Machine {
    pub id: u8,
    pub incarnation: u64,
    pub skew_ms: i64,
    /// Whether each fsync waits for [`Machine::sync`].
    pub slow_disk: bool,
    pub nonces_inline: u64,
    /// The requests without a final response, by token.
    pub outstanding: BTreeMap<u64, NodeRequest>,
    cluster: Hash,
    disk: MemoryDisk,
    starts: u64,
    host: Option<Host>,
    /// The height of the running process, according to its notices.
    height: u64,
    archive: Option<Archive>,
}

impl Machine {
    pub fn new(id: u8, incarnation: u64, genesis: &Block, inline: bool) -> Self {
        Self {
            id,
            incarnation,
            skew_ms: 0,
            slow_disk: false,
            nonces_inline: if inline { 4_096 } else { 0 },
            outstanding: BTreeMap::new(),
            cluster: genesis.hash(),
            disk: new_disk(genesis, NodeId::at(id.into()), &name(id), incarnation),
            starts: 0,
            host: None,
            height: 0,
            archive: None,
        }
    }

    /// Returns the number that identifies the running process in forwarded requests.
    pub fn seed(&self) -> u64 {
        u64::from(self.id) * 100 + self.starts
    }

    pub fn start(&mut self, now: Now) {
        self.starts += 1;
        let expected = Expected { cluster_id: self.cluster, node: name(self.id) };
        let opened = self.disk.open(&expected).expect("the store reopens");
        let config = NodeConfig {
            seed: self.seed(),
            batch_requests_max: 5,
            batch_bytes_max: 70_000,
            nonces_inline: self.nonces_inline,
            full_block_requests: 2,
            checkpoint_ms: 50,
            ..config(self.id, &self.cluster, self.incarnation)
        };
        let mut host = Host::start(config, opened, [self.id; 32], now);
        host.node.set_verbose(true);
        self.height = host.node.state().tip().height;
        self.archive = None;
        self.host = Some(host);
        // Messages sent at startup are dropped. The first tick repeats them.
        let observed = self.run(now);
        assert!(observed.exit.is_none(), "{:?}", observed.exit);
    }

    /// Ends the process, keeping the first `kept` unsynced writes.
    pub fn crash(&mut self, kept: usize) {
        self.host = None;
        self.outstanding.clear();
        self.disk.crash(|_| kept);
    }

    pub fn is_up(&self) -> bool {
        self.host.is_some()
    }

    pub fn host(&self) -> Option<&Host> {
        self.host.as_ref()
    }

    /// Archives all applied blocks, and returns the height of the last.
    pub fn archive(&mut self, genesis: &Block) -> Option<u64> {
        let host = self.host.as_ref()?;
        let archive = self.archive.get_or_insert_with(|| Archive::new(genesis).expect("a genesis"));
        archive.advance(&host.reader, self.height).expect("applied blocks replay");
        Some(archive.height())
    }

    /// Syncs the oldest unsynced group, if there is one.
    pub fn sync(&mut self, now: Now) -> Option<Observed> {
        self.host.as_mut().filter(|host| host.unsynced_groups() > 0)?.sync(1).expect("an fsync");
        Some(self.run(now))
    }

    pub fn event(&mut self, now: Now, event: Event) -> Observed {
        if let Some(host) = &mut self.host {
            host.driver.push(event);
        }
        self.run(now)
    }

    /// Runs the node until it is idle or has exited.
    fn run(&mut self, now: Now) -> Observed {
        let mut observed = Observed::default();
        while let Some(mut host) = self.host.take() {
            let exit = host.turn(now);
            host.write_all().expect("the store accepts every write");
            for effect in std::mem::take(&mut host.outbox.effects) {
                self.check(&effect, &mut observed);
                host.complete(effect, self.archive.as_ref());
            }
            if let Some(exit) = exit {
                observed.exit = Some((exit.exit_code, exit.reason));
                drop(host);
                self.disk.kill();
                self.assert_all_answered();
                break;
            }
            if !self.slow_disk && host.unsynced_groups() > 0 {
                host.sync(u64::MAX).expect("an fsync");
            }
            let host = self.host.insert(host);
            if host.driver.is_idle() {
                let sum: Balance = host.node.state().accounts().map(|(_, state)| state.balance).sum();
                assert_eq!(sum, 0, "money was created or lost");
                break;
            }
        }
        observed
    }

    fn check(&mut self, effect: &Effect, observed: &mut Observed) {
        match effect {
            Effect::Message(to, payload) => {
                assert_ne!(to.position(), usize::from(self.id));
                let envelope = Envelope::decode(payload).expect("a sent message decodes");
                assert_eq!(envelope.incarnation, self.incarnation);
                // A member may have been added that has no machine.
                let to = u8::try_from(to.position()).ok().filter(|to| *to < MEMBERS);
                observed.frames.extend(to.map(|to| (to, payload.clone())));
            }
            Effect::Reply { token, reply, last, .. } => {
                // A disconnected client may still get a response.
                if let Some(request) = self.outstanding.get(token) {
                    check_reply(request, reply, *last);
                }
                if *last {
                    self.outstanding.remove(token);
                }
            }
            Effect::Notice(
                Notice::Warning(text)
                | Notice::Finding { text, .. }
                | Notice::Info(text)
                | Notice::Responded { what: text, .. },
            ) => {
                assert!(!text.chars().any(char::is_control), "a control character in the log: {text:?}");
                if text.starts_with("impossible: ") {
                    observed.impossible = Some(text.clone());
                }
            }
            Effect::Notice(Notice::Committed { height, hash, .. }) => {
                self.height += 1;
                assert_eq!(*height, self.height, "blocks commit in order");
                observed.committed.push((*height, *hash));
            }
            _ => {}
        }
    }

    /// Asserts that every client other than a watcher has its response.
    pub fn assert_all_answered(&self) {
        let waiting =
            self.outstanding.values().find(|request| !matches!(request.command, Command::Node(NodeQuery::Watch(_))));
        assert!(waiting.is_none(), "n{} never answered {waiting:?}", self.id + 1);
    }
}
