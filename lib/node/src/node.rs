//! The [`Node`]: its components, startup and accessors. Event handling is in `step.rs`.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::RefusalCause;
use raftbank_api::member_health::LeaderReport;
use raftbank_api::relay_list::RelayReport;
use raftbank_consensus::{self as consensus, Input, NodeId, Protocol, Replica, Role, Term};
use raftbank_ledger::{self as ledger, Hash, MemberKey, Members, State};
use raftbank_proofs::{Checkpoint, SignerKey};

use crate::action::Action;
use crate::archive::lookups::Lookups;
use crate::blocks::batcher::Batcher;
use crate::blocks::chain::Chain;
use crate::blocks::log_writer::LogWriter;
use crate::checkpoints::state::Checkpoints;
use crate::config::NodeConfig;
use crate::context::Context;
use crate::event::Now;
use crate::fencing::state::Fencing;
use crate::forks::state::Fork;
use crate::health::disk::DiskHealth;
use crate::health::findings::Health;
use crate::health::watchers::Watchers;
use crate::inquiries::Inquiry;
use crate::leadership::stalled_disk::FollowerLatency;
use crate::leadership::state::{LeaderTransfer, Leadership};
use crate::member_health::monitor::MemberMonitor;
use crate::membership::roster::roster;
use crate::peers::divergence::Divergence;
use crate::peers::relay_reports::RelayReports;
use crate::peers::table::Peers;
use crate::reads::read_index::ReadIndex;
use crate::requests::tracker::RequestTracker;

/// The most bytes of records in one catch-up message.
const CHUNK_BYTES_MAX: usize = 1 << 20;
/// The most bytes of recent records that consensus caches for its followers.
const CACHE_BYTES_MAX: usize = 32 << 20;

/// Maps the engine named in the genesis block to its consensus protocol.
pub fn protocol(engine: ledger::Engine) -> Protocol {
    match engine {
        ledger::Engine::Raft => Protocol::Raft,
        ledger::Engine::Paxos => Protocol::Paxos,
    }
}

/// One node of a cluster. See the [crate documentation](crate).
#[derive(Debug)]
pub struct Node {
    pub(crate) cx: Context,
    pub(crate) engine: Replica,
    /// Inputs that consensus has yet to process.
    pub(crate) inputs: VecDeque<Input>,
    pub(crate) leadership: Leadership,
    pub(crate) transfer: Option<LeaderTransfer>,
    pub(crate) follower_latency: FollowerLatency,
    /// Set while this node is the leader.
    pub(crate) monitor: Option<MemberMonitor>,
    /// The newest report from a leader, and when it arrived.
    pub(crate) received_report: Option<(LeaderReport, u64)>,
    pub(crate) disk: DiskHealth,
    pub(crate) chain: Chain,
    pub(crate) writer: LogWriter,
    pub(crate) tracker: RequestTracker,
    pub(crate) batcher: Batcher,
    pub(crate) reads: ReadIndex,
    pub(crate) lookups: Lookups,
    pub(crate) peers: Peers,
    pub(crate) relay_reports: RelayReports,
    pub(crate) divergence: Divergence,
    pub(crate) fencing: Fencing,
    pub(crate) fork: Option<Fork>,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) inquiries: Vec<Inquiry>,
    pub(crate) watchers: Watchers,
    pub(crate) health: Health,
}

impl Node {
    /// Starts a node from its stored state and its peers' stored `incarnations`. Perform the returned actions before
    /// the first event.
    pub fn open(
        config: NodeConfig,
        mut durable: consensus::Durable,
        applied: u64,
        mut state: State,
        incarnations: BTreeMap<NodeId, u64>,
        now: Now,
    ) -> (Self, Vec<Action>) {
        assert_eq!(durable.committed, applied, "the engine hands out exactly the records that are not applied yet");
        state.salt_tables(config.secret.table_salt());
        state.set_secret(config.secret);
        durable.members = roster(state.members());
        let genesis = state.cluster_id();
        let unapplied = durable.tail.clone();
        let chain = Chain::new(state, applied, unapplied);
        let protocol = protocol(chain.state().engine());
        let mut cx = Context::new(config, protocol, genesis, chain.state().members(), chain.members_ahead(), now);
        cx.set_level(chain.state().level());
        let config = cx.config();
        let engine_config = consensus::Config {
            protocol,
            id: config.id,
            seed: config.seed,
            timers: config.timers,
            chunk_bytes_max: CHUNK_BYTES_MAX,
            cache_bytes_max: CACHE_BYTES_MAX,
            piggybacks_commit: true,
        };
        let leadership = Leadership::new(durable.hard.term);
        let (engine, output) = Replica::open(engine_config, durable);
        let mut node = Self {
            engine,
            inputs: VecDeque::new(),
            leadership,
            transfer: None,
            follower_latency: FollowerLatency::default(),
            monitor: None,
            received_report: None,
            disk: DiskHealth::default(),
            checkpoints: Checkpoints::new(chain.state().log()),
            chain,
            writer: LogWriter::default(),
            tracker: RequestTracker::default(),
            batcher: Batcher::default(),
            reads: ReadIndex::default(),
            lookups: Lookups::default(),
            peers: Peers::new(incarnations, &cx),
            relay_reports: RelayReports::default(),
            divergence: Divergence::default(),
            fencing: Fencing::default(),
            fork: None,
            inquiries: Vec::new(),
            watchers: Watchers::default(),
            health: Health::default(),
            cx,
        };
        node.handle_output(output);
        node.run_consensus();
        let mut actions = Vec::new();
        node.cx.take_actions(&mut actions);
        (node, actions)
    }

    /// Enables `Notice::Responded` for each client request, and the balances in `Notice::Committed`.
    pub fn set_verbose(&mut self, verbose: bool) {
        self.cx.set_verbose(verbose);
    }

    /// Returns the applied ledger state.
    pub fn state(&self) -> &State {
        self.chain.state()
    }

    /// Returns the cause of the refusal at this height and index, if the node still remembers it from executing it.
    pub fn refusal_cause(&self, position: (u64, u32)) -> Option<RefusalCause> {
        self.chain.refusals().get(position)
    }

    /// Returns the index of the last applied record.
    pub fn applied(&self) -> u64 {
        self.chain.applied()
    }

    /// Returns this node's role, the leader it knows and its term.
    pub fn role(&self) -> (Role, Option<NodeId>, Term) {
        (self.leadership.role(), self.leadership.leader(), self.leadership.term())
    }

    /// Returns whether this node is a serving leader, or knows another leader.
    pub fn has_leader(&self) -> bool {
        self.leadership.is_serving() || !self.leadership.is_leader() && self.leadership.leader().is_some()
    }

    /// Returns this node's peers and their keys. [`Node::others_version`] tracks changes.
    pub fn others(&self) -> impl Iterator<Item = (NodeId, MemberKey)> {
        self.cx.contacts().iter().filter(|(id, _)| **id != self.cx.id()).map(|(id, member)| (*id, member.key))
    }

    /// Returns whether a member is this node, or was heard from recently.
    pub fn is_reachable(&self, id: NodeId) -> bool {
        self.peers.is_reachable(id, &self.cx)
    }

    /// Returns what a peer has last reported about the relays.
    pub fn relay_report(&self, id: NodeId) -> Option<&RelayReport> {
        self.relay_reports.received.get(&id)
    }

    /// Increases whenever a [`Node::relay_report`] changes.
    pub fn relay_reports_version(&self) -> u64 {
        self.relay_reports.version
    }

    /// Returns the other members whose incarnation this node has stored.
    pub fn known_members(&self) -> impl Iterator<Item = NodeId> {
        self.others().map(|(id, _)| id).filter(|id| self.peers.incarnation(*id).is_some())
    }

    /// Increases whenever this node stores an incarnation.
    pub fn known_members_version(&self) -> usize {
        self.peers.incarnation_count()
    }

    /// Increases whenever [`Node::others`] or the order of [`Node::decryption_keys`] changes.
    pub fn others_version(&self) -> u64 {
        self.cx.contacts_version()
    }

    /// Returns this node's X25519 private keys, starting with the one in the member list.
    pub fn decryption_keys(&self) -> Vec<[u8; 32]> {
        // A removed voter connects with its last key until it has signed its removal.
        let own = self.cx.members().get(self.cx.id().0).or(self.cx.contacts().get(&self.cx.id()));
        let listed = own.map(|member| member.key.0);
        let mut keys: Vec<_> = self.cx.config().signers.iter().collect();
        keys.sort_by_key(|signer| Some(signer.verifier().public()) != listed);
        keys.into_iter().map(SignerKey::decryption_key).collect()
    }

    /// Returns the version of the applied member list.
    pub fn members_version(&self) -> u64 {
        self.chain.state().members().version()
    }

    /// Returns the cluster's identity, as relays, peers and verifiers know it.
    pub fn cluster(&self) -> Hash {
        self.cx.cluster()
    }

    /// Returns the latest member list that this node knows.
    pub fn members(&self) -> &Members {
        self.cx.members()
    }

    /// Returns a member's name.
    pub fn name(&self, id: NodeId) -> &str {
        self.cx.name(id)
    }

    /// Returns the latest checkpoint of this node's chain.
    pub fn checkpoint(&self) -> Option<&Checkpoint> {
        self.checkpoints.latest()
    }

    /// Returns the window for which the next block waits, and which still needs its `Event::WindowExpired`.
    pub fn open_window(&self) -> Option<u64> {
        self.batcher.open_window()
    }

    /// Returns how many of this node's proposals are undecided.
    pub fn blocks_in_flight(&self) -> usize {
        self.batcher.pipeline.len()
    }

    /// Returns the status of consensus, for tests.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn engine_status(&self) -> consensus::Status {
        self.engine.status()
    }

    /// Returns the applied records whose state is not written because the node has paused or exited, for simulations.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn unwritten_state(&self) -> &[raftbank_log::StateWrite] {
        self.writer.unwritten_state()
    }

    /// Corrupts a balance in memory, as a flipped bit would, for simulations.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &ledger::Account, balance: ledger::Balance) {
        self.chain.corrupt_balance_for_tests(account, balance);
    }
}
