//! Signed heads: the leader asks the voters to sign the root of the log tree, a majority's signatures make a checkpoint, and
//! everyone is told of it.
//!
//! Whose signatures count for a head is who voted before its last block. So a head that ends with a change of the voters is
//! signed by those before it. Such a signature is put on the chain, too (see [`super::members`]): whoever knows the old voters
//! can follow to the new ones, and needs nobody who has left.
//!
//! A node signs only roots of its own applied chain, which has one root for each size: it cannot sign two for one. A
//! signature promises nothing to consensus, and a head is kept in memory only: whatever is lost is asked for again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raftbank_api::{FailKind, NodeReply};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, LogTree, Member, MemberNumber, Members};
use raftbank_proofs::{Checkpoint, Head, SignatureLine};

use super::answers::failed;
use super::calls::TIMEOUT_MS_MAX;
use super::context::{Context, verifier};
use super::message::Body;

/// So many of the newest roots of its own tree a node knows.
const ROOTS_MAX: usize = 4_096;
/// A head is asked for so many election time-outs long before a newer one takes its place: an answer that takes longer
/// would not do for consensus either. It must not be asked for much longer, for a member that has restarted since may
/// not know that size any more.
const PATIENCE_ELECTIONS: u64 = 2;
/// A peer whose head did not hold is not listened to for so long: checking signatures costs.
const REFUSE_MS: u64 = 100;
/// Most clients that wait for a head.
const WAITERS_MAX: usize = 1_024;
/// The newest head is told to everyone again each so many heartbeats, but not less often than each [`TELL_MS_MAX`]: any of
/// them may have been lost.
const TELL_BEATS: u64 = 20;
const TELL_MS_MAX: u64 = 5_000;
/// How often signatures are asked for under a change of voters where there are no checkpoints.
const CHANGE_MS: u64 = 100;

/// A member's public key.
type Key = [u8; 32];

/// What a node can say of its own tree at a size.
enum At {
    /// It is not known any more.
    Old,
    /// This is the root.
    Root(Hash),
    /// The chain has not come there yet.
    Ahead,
}

/// A head that the leader has asked signatures for.
#[derive(Debug)]
struct Round {
    head: Head,
    begun_ms: u64,
    /// By key: a member that gets a new one signs with both.
    signatures: BTreeMap<Key, Vec<u8>>,
    /// Whose signature did not hold since they were last asked.
    wrong: BTreeSet<Key>,
    /// It has become a checkpoint, or is not to become one.
    is_told: bool,
}

/// A client that waits for a head of some size.
#[derive(Debug)]
struct Waiter {
    size_min: u64,
    deadline_ms: u64,
}

#[derive(Debug)]
pub(super) struct Heads {
    /// The newest roots of the own tree; the last is that of the tip.
    own: VecDeque<Hash>,
    /// Size of the tree at the first of them.
    own_from: u64,
    /// The newest head that a majority has signed.
    newest: Option<Checkpoint>,
    /// The newest such head that this node's chain has not reached yet.
    ahead: Option<Checkpoint>,
    round: Option<Round>,
    /// A head that the voters before the last change of the voters have signed, and the height of that change.
    change: Option<(u64, Checkpoint)>,
    /// When signatures were last asked for.
    asked_ms: Option<u64>,
    /// When everyone was last told the newest head.
    told_ms: u64,
    /// When a peer's head last did not hold.
    refused_ms: BTreeMap<NodeId, u64>,
    /// By the token of their request.
    waiters: BTreeMap<u64, Waiter>,
}

impl Heads {
    pub fn new(log: &LogTree) -> Self {
        Self {
            own: VecDeque::from([log.root()]),
            own_from: log.size(),
            newest: None,
            ahead: None,
            round: None,
            change: None,
            asked_ms: None,
            told_ms: 0,
            refused_ms: BTreeMap::new(),
            waiters: BTreeMap::new(),
        }
    }

    /// Takes over the own tree after it has grown by a block.
    pub fn grown(&mut self, log: &LogTree) {
        assert_eq!(log.size(), self.size() + 1, "one root for each size");
        self.own.push_back(log.root());
        if self.own.len() > ROOTS_MAX {
            self.own.pop_front();
            self.own_from += 1;
        }
    }

    /// Of the own tree.
    fn size(&self) -> u64 {
        self.own_from + self.own.len() as u64 - 1
    }

    fn own_at(&self, size: u64) -> At {
        let Some(place) = size.checked_sub(self.own_from) else { return At::Old };
        match usize::try_from(place).ok().and_then(|place| self.own.get(place)) {
            Some(root) => At::Root(*root),
            None => At::Ahead,
        }
    }

    /// The unsigned head of the own tree at a size, if that root is known.
    pub fn own_head(&self, size: u64, cx: &Context) -> Option<Head> {
        let At::Root(root) = self.own_at(size) else { return None };
        Some(Head { cluster_id: cx.cluster(), size, root })
    }

    /// The newest head that a majority has signed and that is one of this node's own chain.
    pub fn newest(&self) -> Option<&Checkpoint> {
        self.newest.as_ref()
    }

    fn newest_size(&self) -> u64 {
        self.newest.as_ref().map_or(0, |newest| newest.head.size)
    }

    /// Nobody waits for a head, and no signatures are being gathered.
    pub fn is_at_rest(&self) -> bool {
        self.round.is_none() && self.waiters.is_empty()
    }

    /// This node leads: asks for signatures if there is something new, and repeats what may have been lost.
    pub fn gather(&mut self, members: &Members, cx: &mut Context) {
        self.tell_again(cx);
        let (size, every_ms) = (self.size(), cx.config().checkpoint_ms);
        let is_new = size > self.newest_size() && every_ms > 0;
        if !is_new && self.unsigned(members).is_none() {
            return self.gather_no_more();
        }
        let every_ms = if every_ms > 0 { every_ms } else { CHANGE_MS };
        if self.asked_ms.is_some_and(|asked_ms| cx.since_ms(asked_ms) < every_ms) {
            return;
        }
        self.asked_ms = Some(cx.now_ms());
        let is_patient = |begun_ms| cx.since_ms(begun_ms) < PATIENCE_ELECTIONS * cx.election_ms();
        let goes_on = |round: &Round| round.head.size == size || is_patient(round.begun_ms);
        let mut round = self.round.take_if(|round| goes_on(round)).unwrap_or_else(|| self.begin_round(size, cx));
        round.wrong.clear();
        let (size, root) = (round.head.size, round.head.root.0);
        for (number, member) in self.signers(size, members) {
            let key = member.key.0;
            if number == cx.id().0 {
                round.signatures.extend(self.signature(size, key, cx).map(|(_, signature)| (key, signature)));
            } else if !round.signatures.contains_key(&key) {
                cx.send(NodeId(number), Body::SignHead { size, root, key });
            }
        }
        self.round = Some(round);
        self.complete_round(members, cx);
    }

    /// This node does not lead.
    pub fn gather_no_more(&mut self) {
        self.round = None;
    }

    fn begin_round(&self, size: u64, cx: &Context) -> Round {
        let At::Root(root) = self.own_at(size) else { unreachable!("the newest root is known") };
        let head = Head { cluster_id: cx.cluster(), size, root };
        let is_told = size <= self.newest_size() || cx.config().checkpoint_ms == 0;
        Round { head, begun_ms: cx.now_ms(), signatures: BTreeMap::new(), wrong: BTreeSet::new(), is_told }
    }

    /// Height of a change of the voters that still needs signatures.
    fn unsigned(&self, members: &Members) -> Option<u64> {
        members.unsigned().filter(|height| self.change_signed(*height).is_none())
    }

    /// What the voters before the change at this height have signed.
    pub fn change_signed(&self, height: u64) -> Option<&Checkpoint> {
        self.change.as_ref().filter(|(of, _)| *of == height).map(|(_, checkpoint)| checkpoint)
    }

    /// Whose signatures are wanted for a head of this size.
    fn signers<'a>(&self, size: u64, members: &'a Members) -> Vec<(MemberNumber, &'a Member)> {
        let changed = self.unsigned(members).map(|height| members.voters_before(height));
        let mut all: Vec<_> =
            members.voters_before(size - 1).into_iter().chain(changed.into_iter().flatten()).collect();
        all.sort_unstable_by_key(|(number, member)| (*number, member.key));
        all.dedup_by_key(|(_, member)| member.key);
        all
    }

    /// The root of the own tree at a size, and this node's signature of it, if it has that key.
    fn signature(&self, size: u64, key: Key, cx: &Context) -> Option<(Hash, Vec<u8>)> {
        let At::Root(root) = self.own_at(size) else { return None };
        let signer = cx.config().signers.iter().find(|signer| signer.verifier().public() == key)?;
        Some((root, signer.sign(&Head { cluster_id: cx.cluster(), size, root }.text(), 0)))
    }

    /// A peer wants a head signed. Returns what it claims, if that cannot be.
    pub fn sign(&mut self, from: NodeId, size: u64, root: Hash, key: Key, cx: &mut Context) -> Option<String> {
        match self.own_at(size) {
            At::Root(own) if own != root => {
                Some(format!("that the log tree over {size} blocks has root {root}, but the local root is {own}"))
            }
            _ => {
                self.confirm(from, size, root, key, cx);
                None
            }
        }
    }

    /// A peer wants to know whether a head is one of this node's chain: it gets a signature if so.
    pub fn confirm(&mut self, from: NodeId, size: u64, root: Hash, key: Key, cx: &mut Context) {
        if let Some((_, signature)) = self.signature(size, key, cx).filter(|(own, _)| *own == root) {
            cx.send(from, Body::HeadSigned { size, key, signature });
        }
    }

    /// Somebody has signed with this key.
    pub fn signed(&mut self, size: u64, key: Key, signature: Vec<u8>, members: &Members, cx: &mut Context) {
        let is_wanted = |round: &&Round| {
            round.head.size == size && !round.signatures.contains_key(&key) && !round.wrong.contains(&key)
        };
        if self.round.as_ref().filter(is_wanted).is_none() {
            return;
        }
        let signer = self.signers(size, members).into_iter().find(|(_, member)| member.key.0 == key);
        let verifier = signer.and_then(|(_, member)| cx.verifier(member));
        let Some((round, verifier)) = self.round.as_mut().zip(verifier) else { return };
        if verifier.verify(&round.head.text(), &signature) {
            round.signatures.insert(key, signature);
            self.complete_round(members, cx);
        } else {
            // Made up: it is asked again.
            round.wrong.insert(key);
        }
    }

    /// Makes the checkpoint once a majority has signed, and tells everyone.
    fn complete_round(&mut self, members: &Members, cx: &mut Context) {
        let Some(mut round) = self.round.take() else { return };
        if !round.is_told
            && let Some(checkpoint) = round.checkpoint(&members.voters_before(round.head.size - 1), cx)
        {
            round.is_told = true;
            self.adopt(checkpoint, cx);
            self.tell_all(cx);
        }
        if let Some(height) = self.unsigned(members).filter(|height| *height < round.head.size) {
            self.change = round.checkpoint(&members.voters_before(height), cx).map(|checkpoint| (height, checkpoint));
        }
        if !round.is_told || self.unsigned(members).is_some() {
            self.round = Some(round);
        }
    }

    fn tell_all(&mut self, cx: &mut Context) {
        self.told_ms = cx.now_ms();
        cx.others().into_iter().for_each(|peer| self.tell(peer, cx));
    }

    /// The newest head may have been lost on its way.
    fn tell_again(&mut self, cx: &mut Context) {
        let every_ms = TELL_BEATS.saturating_mul(cx.heartbeat_ms()).min(TELL_MS_MAX);
        if cx.since_ms(self.told_ms) >= every_ms {
            self.tell_all(cx);
        }
    }

    /// Tells a peer the newest head.
    pub fn tell(&self, to: NodeId, cx: &mut Context) {
        if let Some(newest) = &self.newest {
            cx.send(to, Body::Head { note: newest.to_string() });
        }
    }

    /// A peer tells of a head that a majority has signed. What cannot be checked, because this node does not know the voters
    /// yet, is told again. Returns what the peer claims, if that cannot be.
    pub fn told(&mut self, from: NodeId, note: &str, members: &Members, cx: &mut Context) -> Option<String> {
        if self.refused_ms.get(&from).is_some_and(|last_ms| cx.since_ms(*last_ms) < REFUSE_MS) {
            return None;
        }
        let checkpoint = Checkpoint::parse(note).ok().filter(|checkpoint| checkpoint.head.cluster_id == cx.cluster());
        let Some(checkpoint) = checkpoint else {
            self.refused_ms.insert(from, cx.now_ms());
            cx.warn(format!("{} sent a checkpoint that is not valid for this cluster", cx.name(from)));
            return None;
        };
        let (size, root) = (checkpoint.head.size, checkpoint.head.root);
        // One that waits for the own chain is not replaced by a newer one: a node that lags would never have any.
        if size <= self.newest_size() || self.ahead.as_ref().is_some_and(|ahead| ahead.head.size <= size) {
            return None;
        }
        // The newest list that is known here: for a head that is ahead, it may be the right one.
        let is_ahead = matches!(self.own_at(size), At::Ahead);
        if !holds(&checkpoint, if is_ahead { cx.members() } else { members }) {
            self.refused_ms.insert(from, cx.now_ms());
            return None;
        }
        match self.own_at(size) {
            At::Root(own) if own != root => {
                return Some(format!(
                    "with a quorum of signatures that the log tree over {size} blocks has root {root}, but the \
                     local root is {own}"
                ));
            }
            At::Root(_) | At::Old => self.adopt(checkpoint, cx),
            At::Ahead => self.ahead = Some(checkpoint),
        }
        None
    }

    fn adopt(&mut self, checkpoint: Checkpoint, cx: &mut Context) {
        let size = checkpoint.head.size;
        self.newest = Some(checkpoint);
        self.answer_waiters(|waiter| waiter.size_min <= size, true, cx);
    }

    /// The own chain may have grown: a head that waited for it is adopted, or is none of this chain.
    pub fn settle(&mut self, members: &Members, cx: &mut Context) {
        let size = self.size();
        if let Some(ahead) = self.ahead.take_if(|ahead| ahead.head.size <= size)
            && holds(&ahead, members)
            && self.agrees(&ahead.head, cx)
        {
            self.adopt(ahead, cx);
        }
    }

    fn agrees(&self, Head { size, root, .. }: &Head, cx: &mut Context) -> bool {
        let At::Root(own) = self.own_at(*size) else { return true };
        if own != *root {
            cx.warn(format!(
                "impossible: a quorum signed root {root} for the log tree over {size} blocks, but the local root is \
                 {own}: stop this node and run `raftbankd --verify` to check its records for corruption"
            ));
        }
        own == *root
    }

    /// A client asks for a head that covers so many blocks.
    pub fn ask(&mut self, token: u64, size_min: u64, timeout_ms: u32, has_leader: bool, cx: &mut Context) {
        if timeout_ms == 0 || self.newest.as_ref().is_some_and(|newest| newest.head.size >= size_min) {
            return cx.reply(token, self.answer(size_min, has_leader, cx));
        }
        if self.waiters.len() >= WAITERS_MAX {
            let message = "too many clients are waiting for a checkpoint on this node; retry shortly";
            return cx.fail(token, FailKind::NotExecuted, "overloaded", message);
        }
        let deadline_ms = cx.now_ms().saturating_add(u64::from(timeout_ms).min(TIMEOUT_MS_MAX));
        self.waiters.insert(token, Waiter { size_min, deadline_ms });
    }

    /// The client is gone.
    pub fn forget_client(&mut self, token: u64) {
        self.waiters.remove(&token);
    }

    /// Answers the clients whose time is over.
    pub fn expire(&mut self, has_leader: bool, cx: &mut Context) {
        let now_ms = cx.now_ms();
        self.answer_waiters(|waiter| waiter.deadline_ms <= now_ms, has_leader, cx);
    }

    /// This process is about to end.
    pub fn expire_all(&mut self, has_leader: bool, cx: &mut Context) {
        self.answer_waiters(|_| true, has_leader, cx);
    }

    fn answer_waiters(&mut self, is_over: impl Fn(&Waiter) -> bool, has_leader: bool, cx: &mut Context) {
        for (token, waiter) in self.waiters.iter().filter(|(_, waiter)| is_over(waiter)) {
            cx.reply(*token, self.answer(waiter.size_min, has_leader, cx));
        }
        self.waiters.retain(|_, waiter| !is_over(waiter));
    }

    /// The newest head, or why there is none that covers so many blocks.
    fn answer(&self, size_min: u64, has_leader: bool, cx: &Context) -> NodeReply {
        if let Some(newest) = self.newest.as_ref().filter(|newest| newest.head.size >= size_min) {
            return NodeReply::Checkpoint { note: newest.to_string() };
        }
        let newest = match self.newest_size() {
            0 => "this node has none".to_owned(),
            newest => format!("the latest on this node covers {newest}"),
        };
        let why = if self.size() < size_min {
            format!("this node's chain has only {} blocks", self.size())
        } else if let Some(round) = &self.round {
            let has_signed = |member: &&Member| round.signatures.contains_key(&member.key.0);
            let signed = cx.known().values().filter(has_signed).map(|member| member.name.as_str());
            let (signed, majority, voters) = (signed.collect::<Vec<_>>().join(", "), cx.majority(), cx.voters());
            format!("{majority} of {voters} members must sign; signed so far: {signed}")
        } else if cx.config().checkpoint_ms == 0 {
            "checkpoints are disabled on this node (checkpoints.interval_ms = 0)".to_owned()
        } else if !has_leader {
            "this node knows of no leader, so it cannot reach a quorum".to_owned()
        } else {
            "the leader has not announced one yet".to_owned()
        };
        let message = format!("no checkpoint covers {size_min} blocks, {newest}: {why}");
        failed(FailKind::NotExecuted, "no_checkpoint", &message)
    }
}

impl Round {
    /// The head with the signatures of a majority of these voters, if there are so many.
    fn checkpoint(&self, voters: &[(MemberNumber, &Member)], cx: &Context) -> Option<Checkpoint> {
        let majority = voters.len() / 2 + 1;
        let line = |member: &Member| {
            let signature = self.signatures.get(&member.key.0)?.clone();
            let key = cx.verifier(member)?;
            Some(SignatureLine { name: key.name().to_owned(), id: key.id(), signature })
        };
        let signatures: Vec<_> = voters.iter().filter_map(|(_, member)| line(member)).take(majority).collect();
        (signatures.len() == majority).then(|| Checkpoint { head: self.head.clone(), signatures })
    }
}

/// True if exactly a majority of those who voted before the head's last block has signed, in the order of their numbers.
pub(super) fn holds(checkpoint: &Checkpoint, members: &Members) -> bool {
    is_signed_by(checkpoint, &members.voters_before(checkpoint.head.size - 1))
}

/// True if exactly a majority of these has signed, in their order.
pub(super) fn is_signed_by(checkpoint: &Checkpoint, voters: &[(MemberNumber, &Member)]) -> bool {
    let (text, bank) = (checkpoint.head.text(), &checkpoint.head.cluster_id);
    let mut keys = voters.iter().filter_map(|(_, member)| verifier(bank, member));
    let mut has_signed = |line: &SignatureLine| {
        let key = keys.find(|key| key.name() == line.name && key.id() == line.id);
        key.is_some_and(|key| key.verify(&text, &line.signature))
    };
    checkpoint.signatures.len() == voters.len() / 2 + 1 && checkpoint.signatures.iter().all(&mut has_signed)
}
