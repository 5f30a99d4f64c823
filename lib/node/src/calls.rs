//! Every request that this node owes an answer for: its own clients' and those that other nodes passed on to it as leader.
//!
//! A call ends in exactly one answer: an outcome, a refusal, "not executed" (it did nothing and never will, and this node
//! holds no other copy of its request), or "unknown" (neither was provable in time). It keeps its request's id on every
//! way that it takes, so it cannot execute twice.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, BalanceAfter, FailKind, NodeReply, Reply};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Account, Balance, Decision, Executed, Fetched, Request, RequestId, State, postings};

use super::Notice;
use super::answers::{answers, balances, decided, repeats, set_repeats, without_outcome};
use super::context::Context;
use super::kind::{Asked, Kind};
use super::message::{Body, CallName};
use super::office::Office;

/// Numbers the calls of one node, in order of arrival.
pub(super) type CallId = u64;

/// Most calls in flight at one node.
const CALLS_MAX: usize = 65_536;
/// Most bytes of requests in flight at one node.
const CALLS_BYTES_MAX: usize = 64 << 20;
/// Most calls beyond that: they are declined, and answered together with the next tick.
const DECLINED_MAX: usize = 4_096;
/// Most bytes of those.
const DECLINED_BYTES_MAX: usize = 8 << 20;
/// Election time-outs after which a batch that was forwarded and is not answered is sent again. A single request is after
/// one: up to a megabyte is not sent again as lightly, and a busy leader may need longer.
const MANY_PATIENCE: u64 = 5;
/// The longest a call may wait, whatever its client says.
pub(super) const TIMEOUT_MS_MAX: u64 = 3_600_000;

/// Who waits for the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// A client of this node.
    Client { token: u64 },
    /// A peer, under its own number.
    Peer { peer: NodeId, call: CallName },
    /// This node itself, which leads: see [`super::members`].
    Own,
}

/// Where a call is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// This node takes it no further. It ends with the next tick, for these reasons.
    Declined { code: &'static str, message: &'static str },
    /// No leader is known, or the leader just said that it is not.
    Waiting,
    /// Sent to a peer, last at this time, and without an answer since that one.
    Forwarded { to: NodeId, at_ms: u64, since_ms: u64 },
    /// Leader: waits for the next block, or is read.
    Queued,
    /// In a block. Once that was proposed, only the record committed at its index decides.
    InBlock,
}

/// One call.
#[derive(Debug)]
pub(super) struct Call {
    pub kind: Kind,
    pub origin: Origin,
    pub asked_ms: u64,
    pub deadline_ms: u64,
    pub place: Place,
    /// How often it was handed to a peer. From the first time on nobody here can say that it will never be executed: even
    /// if that peer gives it back, another copy of the frame may still be on its way.
    pub handed: u32,
    /// Height of this node's state when it was asked.
    pub height: u64,
    /// Of its request, as they count for the bound on all calls.
    pub bytes: usize,
    /// What the accounts concerned have once the state has its request; none: nobody asks.
    pub balances: Option<Vec<BalanceAfter>>,
    archive: Archive,
}

/// What a call knows of the archive. Most calls never ask: the leader looks up whole blocks.
#[derive(Debug)]
enum Archive {
    NotAsked,
    Asked,
    Answered(Box<Fetched>),
}

/// What this node has to do for a call itself.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is taken apart at once")]
pub(super) enum Served {
    /// Put it into a block.
    Block,
    /// Read, once a majority has confirmed that this node leads.
    Read,
    /// Give it this answer.
    Known(NodeReply),
}

/// All calls.
#[derive(Debug, Default)]
pub(super) struct Calls {
    /// Boxed: they come and go at the front, where all behind them would be moved.
    all: BTreeMap<CallId, Box<Call>>,
    by_origin: BTreeMap<Origin, CallId>,
    /// No deadline passes before this time.
    due_ms: u64,
    bytes: usize,
    /// Those that are batches.
    batches: BTreeSet<CallId>,
    /// Writes that a peer calls decided and this node's state does not have yet; and which of them it calls repeats.
    told: BTreeMap<CallId, Vec<bool>>,
    /// Those that want balances, and whose requests the state does not have yet.
    curious: BTreeSet<CallId>,
    /// What the single writes would do to balances. Accounts without a change are left out.
    moved: BTreeMap<Account, Balance>,
    last: CallId,
    retried_ms: u64,
}

impl Call {
    fn fetched(&self) -> &Fetched {
        if let Archive::Answered(fetched) = &self.archive { fetched } else { Fetched::none() }
    }

    /// A copy of this very call was handed on, or is in a block.
    pub fn may_commit(&self) -> bool {
        self.handed > 0 || self.place == Place::InBlock
    }
}

impl Calls {
    pub fn get(&self, id: CallId) -> Option<&Call> {
        self.all.get(&id).map(|call| &**call)
    }

    pub fn all(&self) -> impl Iterator<Item = &Call> {
        self.all.values().map(|call| &**call)
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Of all requests.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn has_batches(&self) -> bool {
        !self.batches.is_empty()
    }

    /// A client of this node waits.
    pub fn has_clients(&self) -> bool {
        matches!(self.by_origin.first_key_value(), Some((Origin::Client { .. }, _)))
    }

    pub fn is_known(&self, origin: &Origin) -> bool {
        self.by_origin.contains_key(origin)
    }

    /// Takes a call. `height`: of this node's state.
    pub fn add(&mut self, asked: Asked, origin: Origin, height: u64, cx: &Context) -> CallId {
        let Asked { kind, bytes, balances, timeout_ms, .. } = asked;
        self.last += 1;
        let id = self.last;
        match &kind {
            Kind::Write { request, .. } => self.count_moved(request, 1),
            Kind::Many(_) => _ = self.batches.insert(id),
            Kind::Read(_) => {}
        }
        let deadline_ms = cx.now_ms().saturating_add(u64::from(timeout_ms).min(TIMEOUT_MS_MAX));
        self.bytes += bytes;
        self.by_origin.insert(origin, id);
        self.due_ms = self.due_ms.min(deadline_ms);
        if balances {
            self.curious.insert(id);
        }
        let balances = balances.then(Vec::new);
        let asked_ms = cx.now_ms();
        let call = Call {
            kind,
            origin,
            asked_ms,
            deadline_ms,
            place: Place::Waiting,
            handed: 0,
            height,
            bytes,
            balances,
            archive: Archive::NotAsked,
        };
        self.all.insert(id, Box::new(call));
        id
    }

    /// More is in flight than a node should hold.
    pub fn are_too_many(&self) -> bool {
        self.all.len() > CALLS_MAX || self.bytes > CALLS_BYTES_MAX
    }

    /// Takes a call no further. To look for other copies of its request takes a while, so that is done for many at once, with
    /// the next tick. Returns whether so many wait for that already that it has to be done now.
    pub fn decline(&mut self, id: CallId, code: &'static str, message: &'static str, cx: &mut Context) -> bool {
        let Some(call) = self.all.get_mut(&id) else { return false };
        if call.origin.is_inside() {
            self.give_back(id, cx);
            return false;
        }
        (call.deadline_ms, call.place) = (cx.now_ms(), Place::Declined { code, message });
        self.due_ms = cx.now_ms();
        self.all.len() > CALLS_MAX + DECLINED_MAX || self.bytes > CALLS_BYTES_MAX + DECLINED_BYTES_MAX
    }

    /// Sends a call where it can be served. Returns what this node has to do for it, if that is here.
    pub fn route(
        &mut self,
        id: CallId,
        office: &Office,
        is_linked: bool,
        state: &State,
        cx: &mut Context,
    ) -> Option<Served> {
        let call = self.all.get_mut(&id)?;
        // Only a leader reads a batch.
        if (office.leads() || matches!(call.kind, Kind::Write { .. }))
            && let Some(reply) = call.kind.known(state, call.fetched())
        {
            if self.curious.remove(&id) {
                call.balances = balances(&call.kind, state, call.fetched());
            }
            return Some(Served::Known(reply));
        }
        if office.leads() {
            call.place = Place::Queued;
            return Some(if matches!(call.kind, Kind::Read(_)) { Served::Read } else { Served::Block });
        }
        if call.origin.is_inside() {
            self.give_back(id, cx);
        } else if let Some(leader) = office.leader().filter(|_| is_linked) {
            call.forward(id, leader, cx);
        } else {
            call.place = Place::Waiting;
        }
        None
    }

    /// The ids to look up for a write, unless nothing is evicted or its lookup is in flight or still current.
    pub fn begin_lookup(&mut self, id: CallId, state: &State) -> Option<Vec<RequestId>> {
        state.archived()?;
        let call = self.all.get_mut(&id)?;
        let requests = || call.kind.requests().iter();
        if matches!(call.archive, Archive::Asked) || state.is_covered(call.fetched(), requests()) {
            return None;
        }
        let ids = state.lookup(requests());
        call.archive = Archive::Asked;
        Some(ids)
    }

    /// Lets a call wait if its lookup is in flight. Returns whether it does.
    pub fn waits_for_lookup(&mut self, id: CallId) -> bool {
        let call = self.all.get_mut(&id).filter(|call| matches!(call.archive, Archive::Asked));
        call.map(|call| call.place = Place::Waiting).is_some()
    }

    /// A call's lookup is answered. Returns whether the call must be routed again.
    pub fn fetched(&mut self, id: CallId, fetched: Fetched, state: &State, cx: &mut Context) -> bool {
        let Some(call) = self.all.get_mut(&id) else { return false };
        let has_found = !fetched.found.is_empty();
        call.archive = Archive::Answered(Box::new(fetched));
        if has_found {
            self.look_at_balances(state, None);
            self.confirm_told(state, cx);
        }
        self.get(id).is_some_and(|call| call.place == Place::Waiting)
    }

    /// True if a peer calls this write decided, and this node cannot confirm that yet.
    pub fn is_told(&self, id: CallId) -> bool {
        self.told.contains_key(&id)
    }

    /// All such writes.
    pub fn told(&self) -> Vec<CallId> {
        self.told.keys().copied().collect()
    }

    /// This call is in a block now.
    pub fn in_block(&mut self, id: CallId) {
        if let Some(call) = self.all.get_mut(&id) {
            call.place = Place::InBlock;
        }
    }

    /// After a change of leader or link: those that have to be routed anew.
    pub fn misplaced(&self, office: &Office) -> Vec<CallId> {
        let (leads, leader) = (office.leads(), office.leader());
        self.those(|call| match call.place {
            Place::Waiting => true,
            Place::Forwarded { to, .. } => leads || leader.is_some_and(|leader| leader != to),
            Place::Declined { .. } | Place::Queued | Place::InBlock => false,
        })
    }

    /// A frame may have been lost: what was forwarded and not answered for an election time-out is sent again. Looked at
    /// once in a heartbeat.
    pub fn stale(&mut self, cx: &Context) -> Vec<CallId> {
        if cx.since_ms(self.retried_ms) < cx.heartbeat_ms() {
            return Vec::new();
        }
        self.retried_ms = cx.now_ms();
        self.those(|call| match call.place {
            Place::Waiting => true,
            Place::Forwarded { at_ms, .. } => {
                let patience = if matches!(call.kind, Kind::Many(_)) { MANY_PATIENCE } else { 1 };
                // The leader may wait for a silent member first. A second copy would make its refusal "unknown".
                let survey_ms = call.kind.raises_level().map_or(0, |_| super::survey::wait_ms(cx));
                let proof_ms = if call.kind.is_rekey() { super::rekey::wait_ms(cx) } else { 0 };
                cx.since_ms(at_ms) >= patience * cx.election_ms() + survey_ms + proof_ms
            }
            _ => false,
        })
    }

    fn those(&self, is_meant: impl Fn(&Call) -> bool) -> Vec<CallId> {
        self.all.iter().filter(|(_, call)| is_meant(call)).map(|(id, _)| *id).collect()
    }

    /// A peer answers what was forwarded to it.
    pub fn answered(
        &mut self,
        from: NodeId,
        name: CallName,
        reply: Option<NodeReply>,
        state: &State,
        cx: &mut Context,
    ) {
        let id = name.number;
        let is_ours = name.life == cx.config().seed || planted!(LateAnswerTaken);
        let Some(call) = self.all.get_mut(&id).filter(|_| is_ours) else { return };
        // What is no answer to this question was not given by an honest member, and is none.
        match reply.filter(|reply| answers(&call.kind, reply)) {
            // Whatever reason the peer gave (it does not lead, it has too much to do), the call is tried again until its
            // own deadline.
            None | Some(NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })) => {
                if planted!(GiveBackTrusted) {
                    call.handed = 0;
                }
                if matches!(call.place, Place::Forwarded { to, .. } if to == from) {
                    call.place = Place::Waiting;
                }
            }
            // A call that came back here because this node leads now is decided by this node's own log.
            Some(_) if !matches!(call.place, Place::Forwarded { .. } | Place::Waiting) => {}
            Some(reply) => {
                let is_plain = matches!(call.kind, Kind::Read(_))
                    || reply.error().is_some_and(|error| call.kind.is_objection(error));
                if is_plain || matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })) {
                    self.finish_answered(id, reply, cx);
                } else if let Some(repeats) = self.confirm(id, repeats(&reply), state, cx) {
                    self.told.insert(id, repeats);
                }
            }
        }
    }

    /// What a peer says of a write is passed on once this node's own chain says so, and in the chain's words: a member may
    /// lie. An honest leader tells of the commit right before it answers. Returns what has to wait for that.
    fn confirm(&mut self, id: CallId, repeats: Vec<bool>, state: &State, cx: &mut Context) -> Option<Vec<bool>> {
        let call = self.all.get(&id)?;
        let Some(mut reply) = call.kind.known(state, call.fetched()) else { return Some(repeats) };
        // Only who executed it knows whether it was there before.
        set_repeats(&mut reply, &repeats);
        self.finish_answered(id, reply, cx);
        None
    }

    /// A block was applied. Whoever wants to know the balances after its request gets those of this very state.
    pub fn look_at_balances(&mut self, state: &State, fetched: Option<&Fetched>) {
        let Self { all, curious, .. } = self;
        curious.retain(|id| {
            let Some(call) = all.get_mut(id) else { return false };
            let after = balances(&call.kind, state, fetched.unwrap_or(call.fetched()));
            let is_known = after.is_some();
            call.balances = after.or(call.balances.take());
            !is_known
        });
    }

    /// A block was applied: it may have what peers told of.
    pub fn confirm_told(&mut self, state: &State, cx: &mut Context) {
        for (id, repeats) in std::mem::take(&mut self.told) {
            if let Some(repeats) = self.confirm(id, repeats, state, cx) {
                self.told.insert(id, repeats);
            }
        }
    }

    fn finish_answered(&mut self, id: CallId, reply: NodeReply, cx: &mut Context) {
        if let Some(call) = self.all.get_mut(&id) {
            // The copy that is answered is no other one.
            call.handed = call.handed.saturating_sub(1);
        }
        self.finish(id, reply, cx);
    }

    /// Answers a call; it is over. Returns whose it was.
    pub fn finish(&mut self, id: CallId, reply: NodeReply, cx: &mut Context) -> Option<Origin> {
        self.forget(id).map(|mut call| call.finish(reply, cx))
    }

    /// A block is committed at this height: a call in it hears what became of its requests. Returns whose it was, unless its
    /// deadline has passed.
    pub fn decide(&mut self, id: CallId, height: u64, decisions: &[Decision], cx: &mut Context) -> Option<Origin> {
        let mut call = self.forget(id)?;
        let reply = decided(&call.kind, height, decisions);
        Some(call.finish(reply, cx))
    }

    /// Tells a peer that its call did nothing here and never will. This node's own is made anew by whoever leads.
    fn give_back(&mut self, id: CallId, cx: &mut Context) {
        if let Some(call) = self.forget(id)
            && let Origin::Peer { peer, call } = call.origin
        {
            cx.answer(peer, call, None);
        }
    }

    /// The calls whose deadline has passed.
    pub fn due(&mut self, now_ms: u64) -> Vec<CallId> {
        if now_ms < self.due_ms {
            return Vec::new();
        }
        let mut due = Vec::new();
        self.due_ms = u64::MAX;
        for (id, call) in &self.all {
            if call.deadline_ms <= now_ms {
                due.push(*id);
            } else {
                self.due_ms = self.due_ms.min(call.deadline_ms);
            }
        }
        due
    }

    /// This process is about to end. Peers hear of what is in no block, and ask the next leader. Returns the calls of this
    /// node's own clients.
    pub fn give_all_back(&mut self, cx: &mut Context) -> Vec<CallId> {
        for id in self.those(|call| call.origin.is_inside()) {
            if self.get(id).is_some_and(|call| call.place == Place::InBlock) {
                self.forget(id);
            } else {
                self.give_back(id, cx);
            }
        }
        self.all.keys().copied().collect()
    }

    /// Answers calls that have no outcome: "not executed" if no copy can be left, else "unknown". `blocks` are all that may
    /// still be committed; `None`: not all are known.
    pub fn end(&mut self, ids: Vec<CallId>, blocks: Option<&[&Executed]>, leader: Option<NodeId>, cx: &mut Context) {
        let ended: Vec<Box<Call>> = ids.into_iter().filter_map(|id| self.forget(id)).collect();
        let did_nothing = ended.iter().filter(|call| !call.may_commit());
        let ids = did_nothing.flat_map(|call| call.kind.requests()).map(|request| &request.id);
        let copies = self.copies(ids.collect(), &ended, blocks);
        let leader = match leader {
            Some(leader) => format!("the leader is {}", cx.name(leader)),
            None if cx.members().get(cx.id().0).is_none() => {
                "this node has left the cluster: use another node".to_owned()
            }
            None => "this node knows of no leader".to_owned(),
        };
        for call in &ended {
            let reply = without_outcome(call, &copies, &leader);
            call.answer(reply, cx);
        }
    }

    /// Of these ids, those of which this node holds a copy or has handed one on: in a block, in another call, or in one of
    /// those that end.
    fn copies<'a>(
        &self,
        mut ids: BTreeSet<&'a RequestId>,
        ended: &[Box<Call>],
        blocks: Option<&[&Executed]>,
    ) -> BTreeSet<&'a RequestId> {
        if ids.is_empty() || planted!(CopiesForgotten) {
            return BTreeSet::new();
        }
        let Some(blocks) = blocks else { return ids };
        let handed_on = ended.iter().filter(|call| call.may_commit());
        let requests = self.all.values().chain(handed_on).flat_map(|call| call.kind.requests());
        let called: BTreeSet<&RequestId> = requests.map(|request| &request.id).filter(|id| ids.contains(id)).collect();
        ids.retain(|id| called.contains(id) || blocks.iter().any(|block| block.includes(id)));
        ids
    }

    /// The client is gone. A write that may be in a log stays, only nobody is told; a read is dropped.
    pub fn forget_client(&mut self, token: u64) {
        let Some(id) = self.by_origin.get(&Origin::Client { token }).copied() else { return };
        let may_go = |call: &Call| {
            matches!(call.kind, Kind::Read(_)) || !matches!(call.place, Place::Forwarded { .. } | Place::InBlock)
        };
        if self.get(id).is_some_and(may_go) {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: CallId) -> Option<Box<Call>> {
        let call = self.all.remove(&id)?;
        self.told.remove(&id);
        self.curious.remove(&id);
        self.by_origin.remove(&call.origin);
        self.bytes -= call.bytes;
        match &call.kind {
            Kind::Write { request, .. } if !planted!(PendingStays) => self.count_moved(request, -1),
            Kind::Many(_) => _ = self.batches.remove(&id),
            Kind::Write { .. } | Kind::Read(_) => {}
        }
        Some(call)
    }

    fn count_moved(&mut self, request: &Request, sign: Balance) {
        // Of a post nothing is counted: whose money it moves is known for sure only once it is done.
        postings(&request.operation, None, |account, change| {
            let entry = self.moved.entry(account.clone()).or_insert(0);
            *entry += change * sign;
            if *entry == 0 {
                self.moved.remove(account);
            }
        });
    }

    /// What a balance shows as pending: the net effect of the writes that are in flight at this node.
    pub fn moved(&self, account: &Account) -> Balance {
        let of_batches = self.batches.iter().filter_map(|id| match &self.all.get(id)?.kind {
            Kind::Many(many) => Some(many.moved(account)),
            Kind::Write { .. } | Kind::Read(_) => None,
        });
        of_batches.sum::<Balance>() + self.moved.get(account).copied().unwrap_or(0)
    }
}

impl Call {
    fn forward(&mut self, id: CallId, to: NodeId, cx: &mut Context) {
        let now_ms = cx.now_ms();
        if planted!(RetryNewId)
            && let (Kind::Write { request, .. }, true) = (&mut self.kind, self.handed > 0)
        {
            request.id = RequestId::parse(&format!("retry-{}-{id}-{now_ms}", to.0)).expect("a valid id");
        }
        self.handed = self.handed.saturating_add(1);
        let since_ms = match self.place {
            Place::Forwarded { to: same, since_ms, .. } if same == to => since_ms,
            _ => now_ms,
        };
        self.place = Place::Forwarded { to, at_ms: now_ms, since_ms };
        let timeout_ms = u32::try_from(self.deadline_ms.saturating_sub(now_ms)).unwrap_or(u32::MAX);
        let call = CallName { life: cx.config().seed, number: id };
        cx.send_maybe_again(to, Body::Forward { call, request: self.kind.request(timeout_ms) }, self.handed > 1);
    }

    fn finish(&mut self, reply: NodeReply, cx: &mut Context) -> Origin {
        // The chain may have its request because of another copy that this node has sent.
        let has_copies = self.handed > 0 && !planted!(OwnCopyIsDuplicate);
        let reply = match reply {
            // A leader that objects speaks of one copy only.
            NodeReply::Failed(error)
                if has_copies && error.kind == FailKind::Refused && self.kind.is_objection(&error) =>
            {
                let message =
                    format!("{}. However, an earlier copy of this request may still be executed", error.message);
                NodeReply::Failed(ApiError { kind: FailKind::Unknown, message, ..error })
            }
            NodeReply::Written(written) if self.balances.is_some() => {
                NodeReply::WrittenWithBalances { written, balances: self.balances.take().unwrap_or_default() }
            }
            reply => reply,
        };
        self.answer(if has_copies { reply.without_own_copies(self.height) } else { reply }, cx);
        self.origin
    }

    fn answer(&self, reply: NodeReply, cx: &mut Context) {
        self.origin.answer(reply, cx);
        if cx.tells_details() && !self.origin.is_inside() {
            let forwarded_to = if let Place::Forwarded { to, .. } = self.place { Some(to) } else { None };
            let (what, waited_ms) = (self.kind.to_string(), cx.since_ms(self.asked_ms));
            cx.notice(Notice::Answered { what, forwarded_to, waited_ms });
        }
    }
}

impl Origin {
    /// No client of this node waits for it.
    fn is_inside(self) -> bool {
        !matches!(self, Self::Client { .. })
    }

    pub fn answer(self, reply: NodeReply, cx: &mut Context) {
        match self {
            Self::Client { token } => cx.reply(token, reply),
            Self::Peer { peer, call } => cx.answer(peer, call, Some(reply)),
            Self::Own => {}
        }
    }
}
