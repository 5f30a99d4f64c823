//! State that all components share: the configuration, the members, the time, and the actions of the current step.

use std::collections::BTreeMap;

use raftbank_api::consensus::Standing;
use raftbank_api::survivor::LogEnd;
use raftbank_api::{ApiError, FailKind, NodeReply, PEER_BYTES_MAX, WatchEvent};
use raftbank_consensus::{Message, NodeId, Protocol};
use raftbank_ledger::{Hash, LEVEL_MIN, Member, MemberKey, MemberRole, Members, level_raised_by};
use raftbank_proofs::{KeyKind, VerifierKey, node_key_name};

use crate::action::{ACTIONS_KEPT, Action, Notice};
use crate::config::NodeConfig;
use crate::event::Now;
use crate::message::{Beacon, Body, CallId, Envelope};
use crate::rules;

pub(crate) const IS_STOPPING: &str = "this node is shutting down; use another node";

/// The longest response to a peer. The rest of a frame is for its header and the authentication tags.
const RESPONSE_BYTES_MAX: usize = PEER_BYTES_MAX as usize - (16 << 10);

/// Builds an error response.
pub(crate) fn failed(kind: FailKind, code: &str, message: &str) -> NodeReply {
    ApiError::new(kind, code, message).into()
}

/// Returns the key that verifies a member's signatures.
pub(crate) fn verifier(cluster: &Hash, member: &Member) -> Option<VerifierKey> {
    VerifierKey::new(&node_key_name(cluster, &member.name), KeyKind::Node, &member.key.0).ok()
}

#[derive(Debug)]
pub(crate) struct Context {
    config: NodeConfig,
    /// The hash of block 0.
    genesis: Hash,
    /// The feature level of the applied state.
    level: u32,
    /// The latest member list that this node can trust.
    members: Members,
    /// Newer lists that voters have announced. They are unverified, so they only add to `contacts`.
    announced: BTreeMap<NodeId, Members>,
    /// The nodes that this one exchanges messages with: the members, those added by an uncommitted block, and the
    /// voters before a change that is not signed yet.
    contacts: BTreeMap<NodeId, Member>,
    contacts_version: u64,
    /// The index of the latest record sent to each peer, to recognize retransmissions.
    records_sent: BTreeMap<NodeId, u64>,
    now: Now,
    started_ms: u64,
    more_follows: bool,
    has_stopped: bool,
    is_verbose: bool,
    is_out_of_space: bool,
    is_short_of_space: bool,
    /// The estimate of consensus, as of the last tick.
    round_trip_ticks: u32,
    actions: Vec<Action>,
    /// Responses to peers. They are sent last, after the commit index that they depend on.
    peer_responses: Vec<Action>,
    /// Whether a client is watching this node's outgoing messages.
    is_tracing: bool,
    /// Selects the vocabulary of the trace.
    protocol: Protocol,
    /// The messages sent in this step, while tracing.
    trace: Vec<WatchEvent>,
}

impl Context {
    /// See [`Context::set_members`].
    pub fn new(
        config: NodeConfig,
        protocol: Protocol,
        genesis: Hash,
        members: &Members,
        uncommitted: Option<&Members>,
        now: Now,
    ) -> Self {
        let mut cx = Self {
            config,
            genesis,
            level: LEVEL_MIN,
            members: Members::default(),
            announced: BTreeMap::new(),
            contacts: BTreeMap::new(),
            contacts_version: 0,
            records_sent: BTreeMap::new(),
            now,
            started_ms: now.mono_ms,
            more_follows: false,
            has_stopped: false,
            is_verbose: false,
            is_out_of_space: false,
            is_short_of_space: false,
            round_trip_ticks: 0,
            actions: Vec::new(),
            peer_responses: Vec::new(),
            is_tracing: false,
            protocol,
            trace: Vec::new(),
        };
        cx.set_members(members, uncommitted);
        cx
    }

    /// Updates the members from the applied list and the latest `uncommitted` one, if there is any.
    pub fn set_members(&mut self, members: &Members, uncommitted: Option<&Members>) {
        // A joining node has a newer list than its first blocks do. With theirs it might reach no member.
        let joined = self.config.joined.as_ref().filter(|joined| joined.version() > members.version());
        let leaving = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
        // A voter added by an uncommitted block may be needed for the quorum that commits that block.
        let newer = joined.into_iter().chain(uncommitted).flat_map(Members::iter);
        let all = leaving.into_iter().chain(members.iter()).chain(newer);
        let mut contacts: BTreeMap<_, _> = all.map(|(number, member)| (NodeId(number), member.clone())).collect();
        self.announced.retain(|_, announced| announced.version() > members.version());
        for (number, member) in self.announced.values().flat_map(Members::iter) {
            contacts.entry(NodeId(number)).or_insert_with(|| member.clone());
        }
        if self.contacts != contacts {
            self.contacts = contacts;
            self.contacts_version += 1;
        }
        self.members = joined.unwrap_or(members).clone();
    }

    /// Records a newer member list from a voter, and returns whether it was accepted. After a long absence, this node
    /// may know none of the current members.
    pub fn learn_members(&mut self, from: NodeId, list: &[u8]) -> bool {
        let newest = self.announced.get(&from).unwrap_or(&self.members).version();
        let newer = Members::decode(list).ok().filter(|announced| self.is_voter(from) && announced.version() > newest);
        newer.map(|newer| self.announced.insert(from, newer)).is_some()
    }

    /// Starts handling an event. `more` means that another follows before the actions are performed.
    pub fn begin(&mut self, now: Now, more: bool) {
        assert!(now.mono_ms >= self.now.mono_ms, "a monotonic clock never goes back");
        self.now = now;
        self.more_follows = more;
    }

    pub fn more_follows(&self) -> bool {
        self.more_follows
    }

    /// Moves the actions of this step to the end of `actions`.
    pub fn take_actions(&mut self, actions: &mut Vec<Action>) {
        for taken in [&mut self.actions, &mut self.peer_responses] {
            actions.append(taken);
            taken.shrink_to(ACTIONS_KEPT);
        }
    }

    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// Returns the cluster's identity.
    pub fn cluster(&self) -> Hash {
        self.members.identity(self.genesis)
    }

    /// Returns the feature level of the applied state.
    pub fn level(&self) -> u32 {
        self.level
    }

    pub fn set_level(&mut self, level: u32) {
        self.level = level;
    }

    /// Returns the monotonic time.
    pub fn now_ms(&self) -> u64 {
        self.now.mono_ms
    }

    pub fn wall_ms(&self) -> u64 {
        self.now.wall_ms
    }

    pub fn since_ms(&self, then_ms: u64) -> u64 {
        self.now.mono_ms.saturating_sub(then_ms)
    }

    /// Returns whether a time lies within the last four beacon intervals.
    pub fn is_recent(&self, then_ms: u64) -> bool {
        self.since_ms(then_ms) <= 40 * self.heartbeat_ms()
    }

    pub fn uptime_ms(&self) -> u64 {
        self.since_ms(self.started_ms)
    }

    pub fn heartbeat_ms(&self) -> u64 {
        u64::from(self.config.timers.heartbeat_ticks) * self.config.tick_ms
    }

    /// Returns how long a peer's response may take before the request counts as lost. The peer may need a round trip
    /// of its own.
    pub fn response_ms(&self) -> u64 {
        self.election_ms() + 2 * u64::from(self.round_trip_ticks) * self.config.tick_ms
    }

    pub fn set_round_trip_ticks(&mut self, ticks: u32) {
        self.round_trip_ticks = ticks;
    }

    /// Returns the longest election timeout that is configured.
    pub fn election_ms(&self) -> u64 {
        u64::from(self.config.timers.election_ticks_max) * self.config.tick_ms
    }

    pub fn members(&self) -> &Members {
        &self.members
    }

    pub fn voters(&self) -> usize {
        self.members.voters().count()
    }

    pub fn quorum(&self) -> usize {
        self.voters() / 2 + 1
    }

    pub fn is_voter(&self, id: NodeId) -> bool {
        self.members.get(id.0).is_some_and(|member| member.role == MemberRole::Voter)
    }

    /// Returns the contacts other than this node, in order of their numbers.
    pub fn others(&self) -> Vec<NodeId> {
        self.contacts.keys().copied().filter(|id| *id != self.id()).collect()
    }

    /// Includes this node, if it is a member.
    pub fn contacts(&self) -> &BTreeMap<NodeId, Member> {
        &self.contacts
    }

    pub fn contacts_version(&self) -> u64 {
        self.contacts_version
    }

    pub fn name(&self, id: NodeId) -> &str {
        if id == self.id() {
            self.config.name.as_str()
        } else {
            self.contacts.get(&id).map_or("?", |member| member.name.as_str())
        }
    }

    /// Returns whether this node has the private half of a key.
    pub fn has_key(&self, key: &MemberKey) -> bool {
        self.config.signers.iter().any(|signer| signer.verifier().public() == key.0)
    }

    pub fn verifier(&self, member: &Member) -> Option<VerifierKey> {
        verifier(&self.cluster(), member)
    }

    pub fn act(&mut self, action: Action) {
        self.actions.push(action);
    }

    fn frame(&mut self, to: NodeId, also: Vec<NodeId>, body: Body, again: bool) -> Action {
        for to in [&to].into_iter().chain(&also).filter(|_| self.is_tracing) {
            self.trace.push(WatchEvent::Message {
                from: self.name(self.id()).to_owned(),
                to: self.name(*to).to_owned(),
                time_ms: self.now.wall_ms,
                kind: body.kind().to_owned(),
                says: body.describe(self.protocol),
            });
        }
        let incarnation = self.config.incarnation;
        let wall_ms = self.now.wall_ms;
        Action::Send { to, also, payload: Envelope { incarnation, wall_ms, body }.encode(), again }
    }

    pub fn set_tracing(&mut self, enabled: bool) {
        self.is_tracing = enabled;
    }

    pub fn take_trace(&mut self) -> Vec<WatchEvent> {
        std::mem::take(&mut self.trace)
    }

    pub fn send(&mut self, to: NodeId, body: Body) {
        self.transmit(to, body, false);
    }

    /// `again` marks a retransmission.
    pub fn transmit(&mut self, to: NodeId, body: Body, again: bool) {
        let frame = self.frame(to, Vec::new(), body, again);
        self.actions.push(frame);
    }

    /// Sends consensus messages, tagged with the feature level needed to read them. Records that go to several peers
    /// are encoded once.
    pub fn send_consensus(&mut self, messages: Vec<(NodeId, Message)>) {
        let mut messages = messages.into_iter().peekable();
        while let Some((to, message)) = messages.next() {
            let last = message.records().last().map_or(0, |record| record.index);
            let is_again = |peer: &NodeId| last > 0 && self.records_sent.get(peer).is_some_and(|sent| last <= *sent);
            let again = is_again(&to);
            let is_same = |(peer, next): &(NodeId, Message)| last > 0 && is_again(peer) == again && *next == message;
            let also: Vec<_> = std::iter::from_fn(|| messages.next_if(is_same)).map(|(peer, _)| peer).collect();
            if last > 0 && !again {
                self.records_sent.extend([&to].into_iter().chain(&also).map(|peer| (*peer, last)));
            }
            // A level record that is not committed yet may be truncated, so it affects only the messages that carry it.
            let raised = message.records().iter().filter_map(|record| level_raised_by(record.entry.as_ref()?));
            let level = raised.fold(self.level, u32::max);
            let body = Body::Consensus { level: rules::level_to_announce(level), message };
            let frame = self.frame(to, also, body, again);
            self.actions.push(frame);
        }
    }

    pub fn send_beacon(&mut self, to: NodeId, standing: Standing, log_end: Option<LogEnd>, unheard: &[NodeId]) {
        let beacon = Beacon {
            standing,
            log_end,
            software: self.config.software.clone(),
            level_max: self.config.level_max,
            members: self.members.version(),
            unheard: unheard.iter().map(|voter| voter.0).collect(),
            is_out_of_space: self.is_out_of_space,
            is_short_of_space: self.is_short_of_space,
        };
        self.send(to, Body::Beacon(Box::new(beacon)));
    }

    /// Returns whether this node lacks the disk space to go on or to restart.
    pub fn is_out_of_space(&self) -> bool {
        self.is_out_of_space
    }

    pub fn set_space(&mut self, is_out_of_space: bool, is_short: bool) {
        self.is_short_of_space = is_short;
        self.is_out_of_space = is_out_of_space;
    }

    /// Responds to a forwarded request. `None` means that this node is not the leader and did not execute this attempt.
    pub fn respond_to_peer(&mut self, to: NodeId, call: CallId, reply: Option<NodeReply>) {
        let mut frame = self.frame(to, Vec::new(), Body::Answer { call, reply }, false);
        if matches!(&frame, Action::Send { payload, .. } if payload.len() > RESPONSE_BYTES_MAX) {
            let message = format!("the response exceeds {RESPONSE_BYTES_MAX} bytes");
            let reply = Some(failed(FailKind::Internal, "reply_too_long", &message));
            frame = self.frame(to, Vec::new(), Body::Answer { call, reply }, false);
        }
        self.peer_responses.push(frame);
    }

    /// Responds to a client of this node.
    pub fn reply(&mut self, token: u64, reply: NodeReply) {
        self.actions.push(Action::Reply { token, reply, last: true });
    }

    pub fn fail(&mut self, token: u64, kind: FailKind, code: &str, message: &str) {
        self.reply(token, failed(kind, code, message));
    }

    pub fn notice(&mut self, notice: Notice) {
        self.actions.push(Action::Notice(notice));
    }

    pub fn set_verbose(&mut self, enabled: bool) {
        self.is_verbose = enabled;
    }

    /// Returns whether notices about single requests and balances are wanted.
    pub fn is_verbose(&self) -> bool {
        self.is_verbose
    }

    pub fn warn(&mut self, text: String) {
        self.notice(Notice::Warning(text));
    }

    pub fn info(&mut self, text: String) {
        self.notice(Notice::Info(text));
    }

    /// Exits the process, after all pending responses are sent.
    pub fn stop(&mut self, exit_code: u8, reason: String) {
        self.has_stopped = true;
        self.actions.append(&mut self.peer_responses);
        self.actions.push(Action::Stop { exit_code, reason });
    }

    pub fn has_stopped(&self) -> bool {
        self.has_stopped
    }
}
