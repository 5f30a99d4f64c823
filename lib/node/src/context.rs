//! What all parts of a node share: who the node and the others are, what time it is, and what it wants done outside.

use std::collections::BTreeMap;

use raftbank_api::PEER_BYTES_MAX;
use raftbank_api::software::Software;
use raftbank_api::{FailKind, NodeReply, WatchEvent};
use raftbank_consensus::{Message, NodeId};
use raftbank_ledger::{Hash, LEVEL_MIN, Member, MemberKey, MemberRole, Members, level_raised_by};
use raftbank_proofs::{KeyKind, VerifierKey, node_key_name};

use super::answers::failed;
use super::message::{Body, CallName, Envelope};
use super::{Action, NodeConfig, Notice, Now};

/// The longest answer to a peer. The rest of a frame is for its header and the authentication tags.
const ANSWER_BYTES_MAX: usize = PEER_BYTES_MAX as usize - (16 << 10);

/// What a member of a bank signs with.
pub(super) fn verifier(bank: &Hash, member: &Member) -> Option<VerifierKey> {
    VerifierKey::new(&node_key_name(bank, &member.name), KeyKind::Node, &member.key.0).ok()
}

#[derive(Debug)]
pub(super) struct Context {
    config: NodeConfig,
    /// Hash of block 0.
    genesis: Hash,
    /// The feature level of the applied state.
    level: u32,
    /// The newest list that this node knows for sure.
    members: Members,
    /// Newer lists that voters have told of. Nothing proves them, so they only add members to talk with.
    told: BTreeMap<NodeId, Members>,
    /// Whom this node talks with: the members, who becomes one by a block that is not committed yet, and who voted before a
    /// change that is not signed yet.
    known: BTreeMap<NodeId, Member>,
    /// Counts the changes of `known`.
    known_version: u64,
    /// By peer: index of the newest record that was sent to it.
    records_sent: BTreeMap<NodeId, u64>,
    now: Now,
    started_ms: u64,
    more_follows: bool,
    has_stopped: bool,
    tells_details: bool,
    actions: Vec<Action>,
    /// Answers to other nodes. They leave last, behind the news of the commits that they speak of.
    answers: Vec<Action>,
    /// Somebody wants to know what this node says to the others.
    is_overheard: bool,
    /// That, in this step.
    said: Vec<WatchEvent>,
}

impl Context {
    /// See [`Context::set_members`].
    pub fn new(config: NodeConfig, genesis: Hash, members: &Members, ahead: Option<&Members>, now: Now) -> Self {
        let mut cx = Self {
            config,
            genesis,
            level: LEVEL_MIN,
            members: Members::default(),
            told: BTreeMap::new(),
            known: BTreeMap::new(),
            known_version: 0,
            records_sent: BTreeMap::new(),
            now,
            started_ms: now.mono_ms,
            more_follows: false,
            has_stopped: false,
            tells_details: false,
            actions: Vec::new(),
            answers: Vec::new(),
            is_overheard: false,
            said: Vec::new(),
        };
        cx.set_members(members, ahead);
        cx
    }

    /// The applied state has these members now, and the log has those `ahead`, if it changes them again.
    pub fn set_members(&mut self, members: &Members, ahead: Option<&Members>) {
        // A new node was told of a newer list than its first blocks have: with them it could talk to nobody.
        let joined = self.config.joined.as_ref().filter(|joined| joined.version() > members.version());
        let leaving = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
        // Who has a vote by the log may be needed for the very majority that commits that.
        let newer = joined.into_iter().chain(ahead).flat_map(Members::iter);
        let all = leaving.into_iter().chain(members.iter()).chain(newer);
        let mut known: BTreeMap<_, _> = all.map(|(number, member)| (NodeId(number), member.clone())).collect();
        self.told.retain(|_, told| told.version() > members.version());
        for (number, member) in self.told.values().flat_map(Members::iter) {
            known.entry(NodeId(number)).or_insert_with(|| member.clone());
        }
        if self.known != known {
            (self.known, self.known_version) = (known, self.known_version + 1);
        }
        self.members = joined.unwrap_or(members).clone();
    }

    /// A member tells of a newer list. This node was away, and may know nobody any more of those who are left.
    pub fn told_members(&mut self, from: NodeId, list: &[u8]) -> bool {
        let newest = self.told.get(&from).unwrap_or(&self.members).version();
        let newer = Members::decode(list).ok().filter(|told| self.is_voter(from) && told.version() > newest);
        newer.map(|newer| self.told.insert(from, newer)).is_some()
    }

    /// An event happens now. `more`: another one follows in the same turn.
    pub fn begin(&mut self, now: Now, more: bool) {
        assert!(now.mono_ms >= self.now.mono_ms, "a monotonic clock never goes back");
        (self.now, self.more_follows) = (now, more);
    }

    pub fn more_follows(&self) -> bool {
        self.more_follows
    }

    /// All that is to be done, in order.
    pub fn take_actions(&mut self) -> Vec<Action> {
        self.actions.append(&mut self.answers);
        std::mem::take(&mut self.actions)
    }

    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    /// This node.
    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// What the bank is known by.
    pub fn cluster(&self) -> Hash {
        self.members.identity(self.genesis)
    }

    /// The feature level of the applied state.
    pub fn level(&self) -> u32 {
        self.level
    }

    pub fn set_level(&mut self, level: u32) {
        self.level = level;
    }

    /// The monotonic clock.
    pub fn now_ms(&self) -> u64 {
        self.now.mono_ms
    }

    pub fn wall_ms(&self) -> u64 {
        self.now.wall_ms
    }

    /// How long ago that was.
    pub fn since_ms(&self, then_ms: u64) -> u64 {
        self.now.mono_ms.saturating_sub(then_ms)
    }

    /// Within the last four beacons.
    pub fn is_lately(&self, then_ms: u64) -> bool {
        self.since_ms(then_ms) <= 40 * self.heartbeat_ms()
    }

    pub fn uptime_ms(&self) -> u64 {
        self.since_ms(self.started_ms)
    }

    pub fn heartbeat_ms(&self) -> u64 {
        u64::from(self.config.timers.heartbeat_ticks) * self.config.tick_ms
    }

    /// The longest time without a leader before an election starts.
    pub fn election_ms(&self) -> u64 {
        u64::from(self.config.timers.election_ticks_max) * self.config.tick_ms
    }

    /// The newest list of members that this node knows.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// How many members vote.
    pub fn voters(&self) -> usize {
        self.members.voters().count()
    }

    pub fn majority(&self) -> usize {
        self.voters() / 2 + 1
    }

    pub fn is_voter(&self, id: NodeId) -> bool {
        self.members.get(id.0).is_some_and(|member| member.role == MemberRole::Voter)
    }

    /// Everybody else whom this node talks with, in the order of their numbers.
    pub fn others(&self) -> Vec<NodeId> {
        self.known.keys().copied().filter(|id| *id != self.id()).collect()
    }

    /// Everybody whom this node talks with, itself included if it is a member.
    pub fn known(&self) -> &BTreeMap<NodeId, Member> {
        &self.known
    }

    /// Counts the changes of those.
    pub fn known_version(&self) -> u64 {
        self.known_version
    }

    pub fn name(&self, id: NodeId) -> &str {
        if id == self.id() { self.config.name.as_str() } else { self.known.get(&id).map_or("?", |of| of.name.as_str()) }
    }

    /// This node has the private half of this key.
    pub fn holds(&self, key: &MemberKey) -> bool {
        self.config.signers.iter().any(|signer| signer.verifier().public() == key.0)
    }

    /// What a member signs with.
    pub fn verifier(&self, member: &Member) -> Option<VerifierKey> {
        verifier(&self.cluster(), member)
    }

    pub fn act(&mut self, action: Action) {
        self.actions.push(action);
    }

    fn frame(&mut self, to: NodeId, body: Body, again: bool) -> Action {
        if self.is_overheard {
            self.said.push(WatchEvent::Message {
                from: self.name(self.id()).to_owned(),
                to: self.name(to).to_owned(),
                time_ms: self.now.wall_ms,
                kind: body.kind().to_owned(),
                says: body.to_string(),
            });
        }
        let (incarnation, wall_ms) = (self.config.incarnation, self.now.wall_ms);
        Action::Send { to, payload: Envelope { incarnation, wall_ms, body }.encode(), again }
    }

    /// From now on it is kept what this node says to the others, or not.
    pub fn be_overheard(&mut self, yes: bool) {
        self.is_overheard = yes;
    }

    /// What this node has said since the last time.
    pub fn take_said(&mut self) -> Vec<WatchEvent> {
        std::mem::take(&mut self.said)
    }

    pub fn send(&mut self, to: NodeId, body: Body) {
        self.send_maybe_again(to, body, false);
    }

    /// `again`: the same was sent before, and seems to be lost.
    pub fn send_maybe_again(&mut self, to: NodeId, body: Body, again: bool) {
        let frame = self.frame(to, body, again);
        self.actions.push(frame);
    }

    /// What the engine says to a peer.
    pub fn send_consensus(&mut self, to: NodeId, message: Message) {
        let last = message.records().last().map_or(0, |record| record.index);
        let newest = self.records_sent.entry(to).or_default();
        let again = last > 0 && last <= *newest;
        *newest = last.max(*newest);
        // A level record that is not committed yet may be truncated, so it affects only the messages that carry it.
        let raised = message.records().iter().filter_map(|record| level_raised_by(record.entry.as_ref()?));
        let body = match raised.fold(self.level, u32::max) {
            level if level == LEVEL_MIN || planted!(LevelNotAnnounced) => Body::Consensus(message),
            level => Body::ConsensusAt { level, message },
        };
        self.send_maybe_again(to, body, again);
    }

    /// Tells a peer that this node is there, and how far it is.
    pub fn greet(&mut self, to: NodeId, height: u64) {
        let software = Software::announce(&self.config.software, self.config.level_max);
        let members = self.members.version();
        self.send(to, Body::Beacon { height, software, members });
    }

    /// Answers a call of another node. `None`: not executed through that frame, and not led here.
    pub fn answer(&mut self, to: NodeId, call: CallName, reply: Option<NodeReply>) {
        let mut frame = self.frame(to, Body::Answer { call, reply }, false);
        if matches!(&frame, Action::Send { payload, .. } if payload.len() > ANSWER_BYTES_MAX) {
            let message =
                format!("the response exceeds {ANSWER_BYTES_MAX} bytes; upgrade the client to read it in pages");
            let reply = Some(failed(FailKind::Internal, "reply_too_long", &message));
            frame = self.frame(to, Body::Answer { call, reply }, false);
        }
        self.answers.push(frame);
    }

    /// Answers a client of this node.
    pub fn reply(&mut self, token: u64, reply: NodeReply) {
        self.actions.push(Action::Reply { token, reply, last: true });
    }

    pub fn fail(&mut self, token: u64, kind: FailKind, code: &str, message: &str) {
        self.reply(token, failed(kind, code, message));
    }

    pub fn notice(&mut self, notice: Notice) {
        self.actions.push(Action::Notice(notice));
    }

    pub fn tell_details(&mut self, yes: bool) {
        self.tells_details = yes;
    }

    /// Somebody reads notices about single requests and balances.
    pub fn tells_details(&self) -> bool {
        self.tells_details
    }

    pub fn warn(&mut self, text: String) {
        self.notice(Notice::Warning(text));
    }

    pub fn info(&mut self, text: String) {
        self.notice(Notice::Info(text));
    }

    /// Ends the process, once everybody has been answered.
    pub fn stop(&mut self, exit_code: u8, reason: String) {
        self.has_stopped = true;
        self.actions.append(&mut self.answers);
        self.actions.push(Action::Stop { exit_code, reason });
    }

    pub fn has_stopped(&self) -> bool {
        self.has_stopped
    }
}
