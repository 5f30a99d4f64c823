//! One node of the bank as a state machine without I/O: [`Event`]s go in, and [`Action`]s come out.
//!
//! The runtime performs the actions, and the simulator does the same with a simulated network, disk and clock. Nothing here
//! reads a clock, touches a disk or a socket, or starts a thread: time comes in with each event as [`Now`]. So a run is a
//! function of its inputs, and the code that ships is the code that is simulated.
//!
//! # How a payment travels
//!
//! 1. `requests`: a client's request becomes a call. If this node does not lead, the call goes to the leader, whose node
//!    treats it the same way.
//! 2. `blocks`: the leader takes everything that waits, executes it, and proposes one block to the consensus engine.
//! 3. `Node::settle`: on each node the engine adds the block to the log. It is checked, and then written.
//! 4. `blocks`: once the engine calls it committed, it is applied, and the calls in it are answered.
//!
//! # Who owns what
//!
//! [`Node`] has parts. A part changes only itself. What it wants done outside it tells the `Context`; what the other parts
//! have to do about it, it returns, and [`Node`] passes that on.
//!
//! | part | what it owns |
//! | --- | --- |
//! | `Context` | who this node is, what time it is, and the actions of this step |
//! | `Office` | role, leader and term, and how the node leaves when it is asked to stop |
//! | `Handover` | the member that clients want to lead |
//! | `Chain` | the state of the bank, and the checked blocks that are not committed yet |
//! | `Disk` | what is written, and what waits for a sync |
//! | `Calls` | every request that this node owes an answer for |
//! | `Batcher` | what waits for a block, and the block under way |
//! | `Reads` | reads that wait until a majority has confirmed the leader |
//! | `Lookups` | reads of the archive of old ids, holds and refunds |
//! | `Peers` | whose frames are accepted, when each was heard, and their clocks |
//! | `Doubts` | what a leader says and this node does not believe |
//! | `Heads` | signed heads of the chain |
//! | `Survey` | what the members support, asked for a rolling upgrade |
//! | `KeyCheck` | a rekey that waits until its member has shown the new key |
//! | `Watchers` | clients that are told what happens |
//! | `Troubles` | what is wrong, for people |

#[macro_use]
extern crate raftbank_planted;

mod answers;
mod api;
mod batch;
mod blocks;
mod calls;
mod chain;
mod clock;
mod context;
mod disk;
mod doubts;
pub mod driver;
mod dry_run;
mod findings;
mod frames;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod gather;
mod heads;
mod held;
mod kind;
mod lead;
mod lookups;
mod many;
mod members;
pub mod message;
mod office;
pub mod pace;
mod peers;
mod queue;
mod reads;
mod rekey;
mod requests;
mod scans;
mod status;
mod survey;
#[cfg(test)]
mod tests;
mod upgrade;
mod watchers;

use std::collections::{BTreeMap, VecDeque};

use raftbank_consensus::{self as consensus, Input, NodeId, Output, Protocol, Record, Replica, Role, Term};
use raftbank_ledger::{self as ledger, Hash, MemberKey, Members, State, Violation, header_hash_of};
use raftbank_proofs::{Checkpoint, SignerKey};

pub use self::api::{Action, Event, LinkChange, Lookup, NodeConfig, Notice, Now};
pub use self::batch::{AHEAD_REQUESTS_MIN, NONCES_INLINE};
pub use self::gather::{GATHER_CALLS_MIN, GATHER_WINDOW};
pub use self::members::roster;

use self::batch::Batcher;
use self::calls::Calls;
use self::chain::{Chain, Check};
use self::context::Context;
use self::disk::{Awaited, Disk};
use self::doubts::Doubts;
use self::findings::Troubles;
use self::heads::Heads;
use self::lead::Handover;
use self::lookups::{Lookups, Purpose};
use self::office::Office;
use self::peers::{Peers, Refusal};
use self::reads::Reads;
use self::rekey::KeyCheck;
use self::survey::Survey;
use self::watchers::Watchers;

const _: () = assert!(ledger::LEVEL_MAX == raftbank_api::software::LEVEL_MAX, "rules and messages share their levels");

/// How long a clean stop may take, in milliseconds.
const SHUTDOWN_MS: u64 = 2_000;
/// Bytes of records in one catch-up message.
const CHUNK_BYTES_MAX: usize = 1 << 20;
/// Bytes of recent records that the engine keeps in memory for its followers.
const CACHE_BYTES_MAX: usize = 32 << 20;

/// What consensus calls the engine of a bank.
pub fn protocol(engine: ledger::Engine) -> Protocol {
    match engine {
        ledger::Engine::Raft => Protocol::Raft,
        ledger::Engine::Paxos => Protocol::Paxos,
    }
}

/// One node of the bank. See the module's documentation.
#[derive(Debug)]
pub struct Node {
    cx: Context,
    engine: Replica,
    /// What the engine is to hear next.
    inputs: VecDeque<Input>,
    office: Office,
    handover: Option<Handover>,
    chain: Chain,
    disk: Disk,
    calls: Calls,
    batcher: Batcher,
    reads: Reads,
    lookups: Lookups,
    peers: Peers,
    doubts: Doubts,
    heads: Heads,
    survey: Survey,
    key_checks: Vec<KeyCheck>,
    watchers: Watchers,
    troubles: Troubles,
}

impl Node {
    /// Opens a node on what its store holds; `met` are the incarnations of others. Perform the returned actions before the
    /// first event.
    pub fn open(
        config: NodeConfig,
        mut durable: consensus::Durable,
        applied: u64,
        mut state: State,
        met: BTreeMap<NodeId, u64>,
        now: Now,
    ) -> (Self, Vec<Action>) {
        assert_eq!(durable.committed, applied, "the engine hands out exactly the records that are not applied yet");
        state.salt_tables(config.seed);
        state.set_secret(config.secret);
        durable.members = roster(state.members());
        let (genesis, behind) = (state.cluster_id(), durable.tail.clone());
        let chain = Chain::new(state, applied, behind);
        let mut cx = Context::new(config, genesis, chain.state().members(), chain.members_ahead(), now);
        cx.set_level(chain.state().level());
        let config = cx.config();
        let engine_config = consensus::Config {
            protocol: protocol(chain.state().engine()),
            id: config.id,
            seed: config.seed,
            timers: config.timers,
            chunk_bytes_max: CHUNK_BYTES_MAX,
            cache_bytes_max: CACHE_BYTES_MAX,
            tells_commits_late: true,
        };
        let office = Office::new(durable.hard.term);
        let (engine, output) = Replica::open(engine_config, durable);
        let mut node = Self {
            engine,
            inputs: VecDeque::new(),
            office,
            handover: None,
            heads: Heads::new(chain.state().log()),
            chain,
            disk: Disk::default(),
            calls: Calls::default(),
            batcher: Batcher::default(),
            reads: Reads::default(),
            lookups: Lookups::default(),
            peers: Peers::new(met, &cx),
            doubts: Doubts::default(),
            survey: Survey::default(),
            key_checks: Vec::new(),
            watchers: Watchers::default(),
            troubles: Troubles::default(),
            cx,
        };
        node.handle(output);
        node.settle();
        let actions = node.cx.take_actions();
        (node, actions)
    }

    /// Feeds one event and returns what has to be done about it, in order.
    pub fn step(&mut self, now: Now, event: Event) -> Vec<Action> {
        self.step_in_turn(now, event, false)
    }

    /// As [`Node::step`]. `more`: another event follows in the same turn, before the actions are performed, so what shares
    /// one message may wait for it.
    pub fn step_in_turn(&mut self, now: Now, event: Event, more: bool) -> Vec<Action> {
        let mut next = self.lookups.admit(event);
        while let Some(event) = next.filter(|_| !self.cx.has_stopped()) {
            self.cx.begin(now, more || self.lookups.has_deferred());
            self.handle_event(event);
            next = self.lookups.resume();
        }
        self.cx.take_actions()
    }

    /// True while the node defers all events until a lookup is answered. The driver should hold back what it can.
    pub fn is_paused(&self) -> bool {
        self.lookups.is_checking()
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Tick => self.tick(),
            Event::Frame { from, payload } => self.frame(from, &payload),
            Event::Damaged { from } => self.peers.refused(from, Refusal::Damaged, &self.cx),
            Event::Link(change) => self.link(change),
            Event::Api { token, request } => self.api(token, request),
            Event::ApiGone { token } => {
                self.watchers.forget(token, &mut self.cx);
                self.heads.forget_client(token);
                self.calls.forget_client(token);
            }
            Event::OldClients(clients) => self.survey.set_old_clients(clients),
            Event::Synced { group } => self.synced(group),
            Event::Loaded { peer, from, records } => self.inputs.push_back(Input::Loaded { peer, from, records }),
            Event::Fetched { job, fetched } => self.fetched(job, fetched),
            Event::Archived { height } => self.archived(height),
            Event::Mined { job, nonce } => self.mined(job, nonce),
            Event::Gathered { turn } => self.batcher.gathered(turn),
            Event::Shutdown => self.office.shutdown(self.cx.now_ms()),
        }
        self.settle();
        if !self.cx.has_stopped() {
            self.watchers.said(&mut self.cx);
        }
    }

    fn tick(&mut self) {
        // First the engine: the others hear what is committed before they are asked to sign it.
        self.inputs.push_back(Input::Tick);
        self.settle();
        if self.cx.has_stopped() {
            return;
        }
        self.build_empty_block();
        self.expire_calls();
        self.retry_calls();
        self.peers.beacon(self.chain.height(), &mut self.cx);
        self.survey.tick(&self.peers, &mut self.cx);
        self.conclude_surveys();
        self.advance_key_checks();
        self.heads.expire(self.has_leader(), &mut self.cx);
        if self.office.leads() {
            self.heads.gather(self.chain.state().members(), &mut self.cx);
            self.tend_members();
        } else {
            self.heads.gather_no_more();
        }
        self.look_for_troubles();
        if let Some(index) = self.doubts.denied() {
            if index <= self.chain.applied() {
                self.doubts.settled();
            }
            self.doubts.ask(self.leader_that_committed(index), &mut self.cx);
        }
    }

    /// So many of the next ticks may come late and together, right before the next event of another kind: consensus has
    /// nothing to do in them, and this node is at rest. What a node at rest does by its clocks may wait for them: at most
    /// two heartbeats.
    pub fn quiet_ticks(&self) -> u32 {
        let is_at_rest = self.calls.len() == 0
            && self.disk.is_at_rest()
            && self.heads.is_at_rest()
            && self.survey.is_at_rest()
            && self.doubts.denied().is_none()
            && !self.office.is_stopping()
            && self.peers.has_told(self.chain.height());
        let most = 2 * self.cx.config().timers.heartbeat_ticks;
        if is_at_rest { self.engine.quiet_ticks().min(most) } else { 0 }
    }

    /// Works off all that an event has set in motion. The engine takes one input at a time, and what it says about that is
    /// dealt with before it hears the next one.
    fn settle(&mut self) {
        while let Some(input) = self.next_input() {
            let output = self.engine.step(input);
            self.handle(output);
        }
        if self.cx.has_stopped() {
            return;
        }
        // During a pause the log write is still held back, and it may contain records that are applied already.
        if !self.is_paused() {
            self.chain.end_step();
            self.disk.write_state(&mut self.cx);
        }
        self.batcher.end_step();
        self.heads.settle(self.chain.state().members(), &mut self.cx);
        self.stop_if_done();
    }

    /// What the engine hears next.
    fn next_input(&mut self) -> Option<Input> {
        if self.cx.has_stopped() || self.is_paused() {
            return None;
        }
        // The records of the log come first, one by one. What is known to be committed is applied as soon as it is checked: so
        // the next block is executed on top of that, and not of a pile of others.
        match self.chain.check_next(&self.cx) {
            Some(Check::Passed(index)) => return Some(Input::Checked(index)),
            Some(Check::Failed(record, violation)) => return self.dispute(&record, &violation),
            Some(Check::Needs(ids)) => {
                self.look_up(Purpose::Check, ids);
                return None;
            }
            None => self.disk.write_log(&mut self.cx),
        }
        if self.inputs.is_empty() {
            self.build_block();
            if self.office.serves() && !self.cx.more_follows() {
                self.inputs.extend(self.reads.ask());
            }
            if self.office.is_stopping() {
                let is_free = !self.batcher.is_busy() && self.peers.make_progress(&self.cx);
                self.inputs.extend(self.office.leave(is_free && !planted!(LeavesWithoutHandover)));
            }
        }
        self.inputs.pop_front()
    }

    /// Does what the engine wants. It is told of commits first, so that new records are checked on the newest state.
    fn handle(&mut self, output: Output) {
        let Output { group, writes, eager, gated, loads, events } = output;
        for (to, message) in eager {
            self.cx.send_consensus(to, message);
        }
        for event in events {
            if self.cx.has_stopped() {
                return;
            }
            self.consensus_event(event);
        }
        if self.chain.written(&writes) {
            self.cx.set_members(self.chain.state().members(), self.chain.members_ahead());
        }
        if let Some(group) = group {
            self.disk.hold(group, writes, gated);
        }
        for consensus::Load { peer, from, bytes_max } in loads {
            self.cx.act(Action::Load { peer, from, bytes_max });
        }
    }

    fn consensus_event(&mut self, event: consensus::Event) {
        match event {
            consensus::Event::Committed(records) => self.committed(&records),
            consensus::Event::ReadReady { id, index } => {
                self.reads.confirmed(id, index);
                self.serve_reads();
            }
            consensus::Event::ReadRefused(id) => self.reads.refused(id).into_iter().for_each(|call| self.route(call)),
            consensus::Event::Refused(_) => self.proposal_refused(),
            consensus::Event::Role { role, leader, term } => self.role_changed(role, leader, term),
            consensus::Event::Impossible { from, what } => self.peers.impossible(from, &what, &mut self.cx),
            consensus::Event::Contradicted(index) => self.stop(
                6,
                format!(
                    "compare with the other nodes first: run `bankctl verify` on each. This node was the leader, \
                     and a quorum computed a different result for its record {index}. If their ledger is correct, \
                     this node's state is corrupt; `raftbankd --verify` shows whether its data directory is too"
                ),
            ),
            consensus::Event::HandingOver(to) => {
                self.successor_told();
                self.cx.notice(Notice::HandingOver { to });
            }
            consensus::Event::TransferFailed => match self.handover.take() {
                Some(handover) => self.not_taken_over(handover),
                None => {
                    self.cx.info("no member took over leadership; stepping down".to_owned());
                    self.inputs.extend(self.office.transfer_failed());
                }
            },
        }
    }

    fn role_changed(&mut self, role: Role, leader: Option<NodeId>, term: Term) {
        let has_ended = self.office.change(role, leader, term);
        self.cx.notice(Notice::Role { role, leader, term });
        self.watchers.tell(&self.role_event(), &mut self.cx);
        self.reroute();
        if has_ended {
            // What waits here goes to the next leader. What became of a block that was proposed, the log decides.
            let wishes = self.handover.take().map_or_else(Vec::new, |handover| handover.calls);
            let rekeys = self.key_checks.drain(..).map(|check| check.call).collect();
            let calls =
                [self.batcher.give_up(&mut self.cx), self.reads.give_up(), self.survey.give_up(), wishes, rekeys];
            calls.concat().into_iter().for_each(|id| self.route(id));
        }
    }

    /// This node computes another result for a record than its leader.
    fn dispute(&mut self, record: &Record, violation: &Violation) -> Option<Input> {
        let (index, term) = (record.index, record.term);
        let leader = self.office.leader().map_or("?", |leader| self.cx.name(leader));
        self.cx.warn(format!("not acknowledging record {index} of term {term} from {leader}: {violation}"));
        if let Some(Ok(block)) = record.entry.as_ref().map(|entry| header_hash_of(entry)) {
            let by = self.leader_that_committed(index);
            if self.doubts.deny(index, self.chain.head_with(block), violation.to_string(), by) {
                by.into_iter().for_each(|by| self.outvoted(by));
            }
        }
        if self.cx.has_stopped() {
            return None;
        }
        self.disk.leave_out(index);
        self.disk.write_log(&mut self.cx);
        Some(Input::Dispute(index))
    }

    /// The leader, if it calls a record committed.
    fn leader_that_committed(&self, index: u64) -> Option<NodeId> {
        self.office.leader().filter(|_| self.engine.status().decided >= index)
    }

    /// Another member has a block that this node denies, too.
    fn outvoted(&mut self, other: NodeId) {
        if let Some(reason) = self.doubts.outvoted(other, &self.cx) {
            self.stop(6, reason);
        }
    }

    fn synced(&mut self, group: u64) {
        match self.disk.synced(group) {
            Some(Awaited::Engine { group, gated }) => {
                for (to, message) in gated {
                    self.cx.send_consensus(to, message);
                }
                self.inputs.push_back(Input::Synced(group));
            }
            Some(Awaited::Peer { peer, incarnation }) => self.peers.met(peer, incarnation, &self.cx),
            None => {}
        }
    }

    /// Ends a stopping node when nobody waits for it, or its time is over.
    fn stop_if_done(&mut self) {
        let Some(stopping_ms) = self.office.stopping_ms(self.cx.now_ms()) else { return };
        let is_needed = self.office.is_needed() || self.calls.has_clients();
        let waits = is_needed && self.peers.make_progress(&self.cx) && !planted!(LeavesWithoutHandover);
        if stopping_ms >= SHUTDOWN_MS || !self.batcher.is_busy() && !waits {
            self.stop(0, "stopped on request".to_owned());
        }
    }

    /// Ends the process. Everybody who waits hears what is known.
    fn stop(&mut self, exit_code: u8, reason: String) {
        if !self.cx.has_stopped() {
            let clients = self.calls.give_all_back(&mut self.cx);
            self.end_calls(clients);
            self.end_surveys();
            self.end_queries();
            self.heads.expire_all(self.has_leader(), &mut self.cx);
            self.cx.stop(exit_code, reason);
        }
    }

    /// Whether the notices from now on tell details: each request of a client ([`Notice::Answered`]), and in each
    /// [`Notice::Committed`] the balances that its block changed.
    pub fn tell_details(&mut self, yes: bool) {
        self.cx.tell_details(yes);
    }

    /// The applied state, for the runtime's `verify` and for tests.
    pub fn state(&self) -> &State {
        self.chain.state()
    }

    /// Index of the last applied record.
    pub fn applied(&self) -> u64 {
        self.chain.applied()
    }

    /// This node's role, the leader it knows and its term.
    pub fn role(&self) -> (Role, Option<NodeId>, Term) {
        (self.office.role(), self.office.leader(), self.office.term())
    }

    /// True once the node serves, or knows who does.
    pub fn has_leader(&self) -> bool {
        self.office.serves() || !self.office.leads() && self.office.leader().is_some()
    }

    /// Whom this node talks with, with their keys. Changes with [`Node::others_version`].
    pub fn others(&self) -> impl Iterator<Item = (NodeId, MemberKey)> {
        self.cx.known().iter().filter(|(id, _)| **id != self.cx.id()).map(|(id, member)| (*id, member.key))
    }

    /// Counts the changes of [`Node::others`], and of which key of this node comes first.
    pub fn others_version(&self) -> u64 {
        self.cx.known_version()
    }

    /// This node's X25519 private keys; the one by which the others know it comes first.
    pub fn decryption_keys(&self) -> Vec<[u8; 32]> {
        let listed = self.cx.members().get(self.cx.id().0).map(|member| member.key.0);
        let mut keys: Vec<_> = self.cx.config().signers.iter().collect();
        keys.sort_by_key(|signer| Some(signer.verifier().public()) != listed);
        keys.into_iter().map(SignerKey::decryption_key).collect()
    }

    /// Counts the changes of the list of members that this node has applied.
    pub fn members_version(&self) -> u64 {
        self.chain.state().members().version()
    }

    /// What the bank is known by: to relays, to other nodes, and to whoever checks what it has signed.
    pub fn cluster(&self) -> Hash {
        self.cx.cluster()
    }

    /// The newest list of members that this node knows.
    pub fn members(&self) -> &Members {
        self.cx.members()
    }

    /// A member's name.
    pub fn name(&self, id: NodeId) -> &str {
        self.cx.name(id)
    }

    /// The newest head that a majority has signed and that is one of this node's own chain.
    pub fn head(&self) -> Option<&Checkpoint> {
        self.heads.newest()
    }

    /// The turn under way for which the next block waits: its [`Event::Gathered`] is still wanted.
    pub fn gathering(&self) -> Option<u64> {
        self.batcher.turn()
    }

    /// What consensus says of itself, for tests.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn engine_status(&self) -> consensus::Status {
        self.engine.status()
    }

    /// Damages a balance in memory, as a flipped bit would, for simulations.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &ledger::Account, balance: ledger::Balance) {
        self.chain.corrupt_balance_for_tests(account, balance);
    }
}
