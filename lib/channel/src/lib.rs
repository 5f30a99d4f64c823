//! Sealed channels between nodes: what they send each other is encrypted and authenticated from end to end. Pure: time and
//! frames are handed in, and frames come out.
//!
//! Whoever carries the frames can delay, lose, reorder and repeat single ones, so a stream cipher that dies of the first lost
//! frame will not do. Each frame has a number and can be opened on its own. A changed frame is a lost frame, and so is a second
//! copy of one that was opened.
//!
//! Two nodes agree on the keys of a session by the handshake KK of the Noise protocol: each knows the other's public key. Either
//! may begin, at any time, and a session stays good while the next one is made:
//!
//! - Who asks may use the session once it is answered; who answers, once something was opened on it. So a repeated question
//!   changes nothing.
//! - The pauses between questions grow. Else, where a frame takes seconds, new sessions would push out good ones.
//!
//! | part of a frame | bytes |
//! | --- | --- |
//! | kind: 1 question, 2 answer, 3 sealed | 1 |
//! | session, drawn by who asks | 4 |
//! | question, answer: the handshake's message | 48 |
//! | sealed: number of the frame in its session and direction | 8 |
//! | sealed: the content in pieces of 65,519 bytes, each with 16 more. The last one is shorter, so none can be missing | any |
//!
//! Numbers are big-endian. The nonce of a piece is the frame's number times 256 plus the piece's.
#![forbid(unsafe_code)]

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use raftbank_planted::planted;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;
use snow::params::{CipherChoice, DHChoice, HashChoice, NoiseParams};
use snow::resolvers::{CryptoResolver, DefaultResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use snow::{Builder, HandshakeState, StatelessTransportState};
use thiserror::Error;

/// What both sides say in their handshake before anything else. The bank, the two members and the session follow.
const PROLOGUE: &[u8] = b"raftbank channel 1";
const PATTERN: &str = "Noise_KK_25519_AESGCM_SHA256";

const QUESTION: u8 = 1;
const ANSWER: u8 = 2;
const SEALED: u8 = 3;

/// Kind and session.
const HEAD_BYTES: usize = 5;
const NUMBER_BYTES: usize = 8;
const TAG_BYTES: usize = 16;
/// Longest message of the Noise protocol.
const SEALED_PIECE_BYTES: usize = 65_535;
const PIECE_BYTES: usize = SEALED_PIECE_BYTES - TAG_BYTES;
/// Pieces of a frame, each with a nonce of its own. That is twice the longest frame of a link.
const PIECES_MAX: usize = 256;
/// Longer than any handshake message.
const HANDSHAKE_BYTES: usize = 128;

/// Sessions that a peer may use. Frames of an older one may still be on their way.
const OPEN_MAX: usize = 3;
/// Questions that may be answered yet, and answers on whose session nothing has come yet.
const UNDER_WAY_MAX: usize = 8;
/// Answers to one peer between two ticks: each costs four multiplications on the curve.
const ANSWERS_MAX: usize = 4;
/// The longest pause between two questions.
const PAUSE_MS_MAX: u64 = 16_000;
/// A session is replaced after so long.
const RENEW_MS: u64 = 3_600_000;
/// Frames of a session in one direction: there are nonces for no more.
const NUMBERS: u64 = 1 << 56;
/// So many frames of a session may overtake each other.
const WINDOW: u64 = 1 << 16;

/// A frame was changed on its way, or was not made by that peer for this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the frame was modified in transit or comes from an unauthenticated peer")]
pub struct Damaged;

/// What a frame brings.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Arrival {
    /// What the peer says.
    pub said: Option<Vec<u8>>,
    /// To be sent back.
    pub reply: Option<Vec<u8>>,
    /// There is a new session with the peer: what was sent to it lately may be lost.
    pub is_new: bool,
}

/// The X25519 public key of a private one.
pub fn public(private: &[u8; 32]) -> [u8; 32] {
    let mut dh = DefaultResolver.resolve_dh(&DHChoice::Curve25519).expect("the only curve here");
    dh.set(private);
    dh.pubkey().try_into().expect("as long as the private one")
}

/// Who a node is to the others.
#[derive(Clone)]
pub struct Identity {
    /// The bank's identity: the hash of its block 0, unless it was founded anew.
    pub cluster: [u8; 32],
    /// The node's number.
    pub id: u16,
    /// Its X25519 private keys: that which the others know, and perhaps the one before or after it.
    pub keys: Vec<[u8; 32]>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({})", self.id)
    }
}

/// The channels of a node to all others.
#[derive(Debug)]
pub struct Channels {
    own: Identity,
    /// The first pause between two questions.
    pause_ms: u64,
    random: ChaCha20Rng,
    peers: BTreeMap<u16, Peer>,
}

#[derive(Debug)]
struct Peer {
    /// Its X25519 public key.
    key: [u8; 32],
    /// Both sides have them; the newest last.
    open: VecDeque<Session>,
    /// This node has answered, and nothing was opened yet.
    answered: VecDeque<Session>,
    /// This node has asked.
    asked: VecDeque<(u32, HandshakeState)>,
    answers: usize,
    /// Asked since the last session began.
    questions: usize,
    /// When to ask next, if there is a reason to, and how long to wait after that.
    next_ms: u64,
    pause_ms: u64,
    /// When something was last opened.
    heard_ms: u64,
}

#[derive(Debug)]
struct Session {
    id: u32,
    keys: StatelessTransportState,
    since_ms: u64,
    /// Number of the next frame that is sent.
    next: u64,
    window: Window,
}

impl Channels {
    /// `seed` is random, and nobody else knows it. `pause_ms` is about what a question and its answer take at most on a good
    /// network.
    pub fn new(own: Identity, seed: [u8; 32], pause_ms: u64) -> Self {
        Self { own, pause_ms: pause_ms.max(1), random: ChaCha20Rng::from_seed(seed), peers: BTreeMap::new() }
    }

    /// The others know this node by another key now: it comes first.
    pub fn set_keys(&mut self, keys: Vec<[u8; 32]>) {
        self.own.keys = keys;
    }

    /// From now on there are these others, with their X25519 public keys. Whose key has changed needs a new session.
    pub fn set_peers(&mut self, peers: impl IntoIterator<Item = (u16, [u8; 32])>, now_ms: u64) {
        let mut before = std::mem::take(&mut self.peers);
        for (id, key) in peers.into_iter().filter(|(id, _)| *id != self.own.id) {
            let known = before.remove(&id).filter(|peer| peer.key == key);
            let peer = known.unwrap_or_else(|| Peer::new(key, self.first_ms(id, now_ms), self.pause_ms, now_ms));
            self.peers.insert(id, peer);
        }
    }

    /// One of two that meet asks first: they need one session only.
    fn first_ms(&self, id: u16, now_ms: u64) -> u64 {
        if self.own.id < id { now_ms } else { now_ms + self.pause_ms }
    }

    /// There is a way to this peer again: it may have begun anew and know no session any more.
    pub fn wake(&mut self, id: u16, now_ms: u64) {
        let first_ms = self.first_ms(id, now_ms);
        if let Some(peer) = self.peers.get_mut(&id) {
            (peer.next_ms, peer.pause_ms, peer.heard_ms) = (first_ms, self.pause_ms, 0);
        }
    }

    /// There is a session with this peer.
    pub fn is_open(&self, id: u16) -> bool {
        self.peers.get(&id).is_some_and(|peer| !peer.open.is_empty())
    }

    /// The questions that are due, and to whom.
    pub fn tick(&mut self, now_ms: u64) -> Vec<(u16, Vec<u8>)> {
        let mut questions = Vec::new();
        for (id, peer) in &mut self.peers {
            peer.answers = 0;
            if now_ms < peer.next_ms || !peer.needs_session(now_ms, self.pause_ms) {
                continue;
            }
            (peer.next_ms, peer.pause_ms) = (now_ms + peer.pause_ms, (2 * peer.pause_ms).min(PAUSE_MS_MAX));
            let session = self.random.next_u32();
            // The peer may know this node by another of its keys, if one of the two has slept through a change.
            let key = &self.own.keys[peer.questions % self.own.keys.len()];
            peer.questions += 1;
            let mut handshake = handshake(&self.own, key, (self.own.id, *id, session), &peer.key, &mut self.random);
            questions.push((*id, spell(QUESTION, session, &mut handshake)));
            push(&mut peer.asked, (session, handshake), UNDER_WAY_MAX);
        }
        questions
    }

    /// Seals what is to be sent to a peer. `None`: there is no session with it, or the content is too long for the
    /// nonces of one frame. Either way it is lost.
    pub fn seal(&mut self, to: u16, content: &[u8]) -> Option<Vec<u8>> {
        self.peers.get_mut(&to)?.open.back_mut()?.seal(content)
    }

    /// Opens a frame that is said to come from this peer.
    ///
    /// # Errors
    /// It was changed, or is a stranger's. Nothing has changed here.
    pub fn open(&mut self, from: u16, frame: &[u8], now_ms: u64) -> Result<Arrival, Damaged> {
        let Self { own, pause_ms, random, peers } = self;
        let peer = peers.get_mut(&from).ok_or(Damaged)?;
        let (head, rest) = frame.split_first_chunk::<HEAD_BYTES>().ok_or(Damaged)?;
        let session = u32::from_be_bytes([head[1], head[2], head[3], head[4]]);
        match head[0] {
            QUESTION => {
                if peer.answers == ANSWERS_MAX || peer.knows(session) {
                    return Ok(Arrival::default());
                }
                peer.answers += 1;
                // Whoever has slept through a change of this node's key asks for the old one.
                let parts = (from, own.id, session);
                let mut begun = own.keys.iter().filter_map(|key| {
                    let mut handshake = handshake(own, key, parts, &peer.key, random);
                    handshake.read_message(rest, &mut [0; HANDSHAKE_BYTES]).ok().map(|_| handshake)
                });
                let mut handshake = begun.next().ok_or(Damaged)?;
                let reply = Some(spell(ANSWER, session, &mut handshake));
                let session = Session::new(session, handshake, now_ms).ok_or(Damaged)?;
                push(&mut peer.answered, session, UNDER_WAY_MAX);
                Ok(Arrival { reply, ..Arrival::default() })
            }
            ANSWER => {
                let Some(place) = peer.asked.iter().position(|(id, _)| *id == session) else {
                    return Ok(Arrival::default());
                };
                // One that cannot be read leaves the handshake as it was.
                peer.asked[place].1.read_message(rest, &mut [0; HANDSHAKE_BYTES]).map_err(|_| Damaged)?;
                let (_, handshake) = peer.asked.remove(place).ok_or(Damaged)?;
                peer.begin(Session::new(session, handshake, now_ms).ok_or(Damaged)?, *pause_ms, now_ms);
                Ok(Arrival { is_new: true, ..Arrival::default() })
            }
            SEALED => {
                let is_it = |known: &Session| known.id == session;
                if let Some(known) = peer.open.iter_mut().find(|known| is_it(known)) {
                    let said = known.open(rest)?;
                    peer.heard_ms = now_ms;
                    return Ok(Arrival { said, ..Arrival::default() });
                }
                let Some(place) = peer.answered.iter().position(is_it) else { return Ok(Arrival::default()) };
                let said = peer.answered[place].open(rest)?;
                let known = peer.answered.remove(place).ok_or(Damaged)?;
                peer.begin(known, *pause_ms, now_ms);
                Ok(Arrival { said, is_new: true, ..Arrival::default() })
            }
            _ => Err(Damaged),
        }
    }
}

impl Peer {
    fn new(key: [u8; 32], next_ms: u64, pause_ms: u64, now_ms: u64) -> Self {
        let (open, answered, asked) = (VecDeque::new(), VecDeque::new(), VecDeque::new());
        Self { key, open, answered, asked, answers: 0, questions: 0, next_ms, pause_ms, heard_ms: now_ms }
    }

    /// There is none, or it has become old, or the peer is silent and may have lost it.
    fn needs_session(&self, now_ms: u64, pause_ms: u64) -> bool {
        let is_silent = now_ms.saturating_sub(self.heard_ms) > 8 * pause_ms;
        is_silent || self.open.back().is_none_or(|newest| now_ms.saturating_sub(newest.since_ms) > RENEW_MS)
    }

    fn knows(&self, session: u32) -> bool {
        self.open.iter().chain(&self.answered).any(|known| known.id == session)
    }

    /// Both sides have this session.
    fn begin(&mut self, session: Session, pause_ms: u64, now_ms: u64) {
        push(&mut self.open, session, OPEN_MAX);
        // What was asked before is not needed any more.
        self.asked.clear();
        self.questions = 0;
        (self.next_ms, self.pause_ms, self.heard_ms) = (now_ms + pause_ms, pause_ms, now_ms);
    }
}

impl Session {
    fn new(id: u32, handshake: HandshakeState, since_ms: u64) -> Option<Self> {
        let keys = handshake.into_stateless_transport_mode().ok()?;
        Some(Self { id, keys, since_ms, next: 0, window: Window::default() })
    }

    fn seal(&mut self, content: &[u8]) -> Option<Vec<u8>> {
        let pieces = content.len() / PIECE_BYTES + 1;
        if pieces > PIECES_MAX {
            return None;
        }
        let number = self.next;
        self.next += 1;
        let mut frame = vec![0; HEAD_BYTES + NUMBER_BYTES + content.len() + pieces * TAG_BYTES];
        frame[0] = SEALED;
        frame[1..HEAD_BYTES].copy_from_slice(&self.id.to_be_bytes());
        frame[HEAD_BYTES..][..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
        let mut at = HEAD_BYTES + NUMBER_BYTES;
        for piece in 0..pieces {
            let content = &content[piece * PIECE_BYTES..];
            let content = &content[..content.len().min(PIECE_BYTES)];
            let sealed = self.keys.write_message(nonce(number, piece), content, &mut frame[at..]);
            at += sealed.expect("a piece fits into a message, and there is room for it");
        }
        Some(frame)
    }

    /// `None`: it was opened before, or is too old to say.
    fn open(&mut self, frame: &[u8]) -> Result<Option<Vec<u8>>, Damaged> {
        let (number, sealed) = frame.split_first_chunk::<NUMBER_BYTES>().ok_or(Damaged)?;
        let number = u64::from_be_bytes(*number);
        if number >= NUMBERS {
            return Err(Damaged);
        }
        if !self.window.is_new(number) && !planted!(FrameTakenTwice) {
            return Ok(None);
        }
        let pieces = sealed.len() / SEALED_PIECE_BYTES + 1;
        let length = sealed.len().checked_sub(pieces * TAG_BYTES).filter(|_| pieces <= PIECES_MAX).ok_or(Damaged)?;
        let mut content = vec![0; length];
        let mut at = 0;
        for piece in 0..pieces {
            let sealed = &sealed[piece * SEALED_PIECE_BYTES..];
            let sealed = &sealed[..sealed.len().min(SEALED_PIECE_BYTES)];
            at += self.keys.read_message(nonce(number, piece), sealed, &mut content[at..]).map_err(|_| Damaged)?;
        }
        self.window.mark(number);
        Ok(Some(content))
    }
}

fn nonce(number: u64, piece: usize) -> u64 {
    number * PIECES_MAX as u64 + piece as u64
}

/// Drops the oldest where there are too many.
fn push<T>(queue: &mut VecDeque<T>, new: T, most: usize) {
    if queue.len() == most {
        queue.pop_front();
    }
    queue.push_back(new);
}

/// The next message of a handshake as a frame.
fn spell(kind: u8, session: u32, handshake: &mut HandshakeState) -> Vec<u8> {
    let mut message = [0; HANDSHAKE_BYTES];
    let length = handshake.write_message(&[], &mut message).expect("there is room, and it is this side's turn");
    [&[kind][..], &session.to_be_bytes(), &message[..length]].concat()
}

/// One side of a handshake: between who asks and who answers, for a session.
fn handshake(
    own: &Identity,
    key: &[u8; 32],
    (asks, answers, session): (u16, u16, u32),
    peer: &[u8; 32],
    random: &mut ChaCha20Rng,
) -> HandshakeState {
    let prologue =
        [PROLOGUE, &own.cluster, &asks.to_be_bytes(), &answers.to_be_bytes(), &session.to_be_bytes()].concat();
    let pattern: NoiseParams = PATTERN.parse().expect("a pattern of the Noise protocol");
    let builder = Builder::with_resolver(pattern, Box::new(Seeded(ChaCha20Rng::from_rng(random))));
    let builder = builder.prologue(&prologue).and_then(|builder| builder.local_private_key(key));
    let builder = builder.and_then(|builder| builder.remote_public_key(peer)).expect("each is set once");
    let handshake = if own.id == asks { builder.build_initiator() } else { builder.build_responder() };
    handshake.expect("both keys are there")
}

/// The usual algorithms with random numbers from one seed, so that a simulation can be repeated.
struct Seeded(ChaCha20Rng);

impl CryptoResolver for Seeded {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(Drawn(self.0.clone())))
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        DefaultResolver.resolve_dh(choice)
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        DefaultResolver.resolve_hash(choice)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        DefaultResolver.resolve_cipher(choice)
    }
}

struct Drawn(ChaCha20Rng);

impl Random for Drawn {
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), snow::Error> {
        self.0.fill_bytes(bytes);
        Ok(())
    }
}

/// Which numbers were opened, of the last [`WINDOW`].
struct Window {
    /// Above all that were opened.
    end: u64,
    seen: Box<[u64; WINDOW as usize / 64]>,
}

impl Default for Window {
    fn default() -> Self {
        Self { end: 0, seen: Box::new([0; _]) }
    }
}

impl fmt::Debug for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Window({})", self.end)
    }
}

impl Window {
    /// Its word, and its bit in that.
    fn place(number: u64) -> (usize, u64) {
        let at = number % WINDOW;
        (usize::try_from(at / 64).unwrap_or(0), 1 << (at % 64))
    }

    fn is_new(&self, number: u64) -> bool {
        let (word, bit) = Self::place(number);
        number >= self.end || self.end - number <= WINDOW && self.seen[word] & bit == 0
    }

    fn mark(&mut self, number: u64) {
        if number - number.min(self.end) >= WINDOW {
            self.seen.fill(0);
        } else {
            for skipped in self.end..number {
                let (word, bit) = Self::place(skipped);
                self.seen[word] &= !bit;
            }
        }
        self.end = self.end.max(number + 1);
        let (word, bit) = Self::place(number);
        self.seen[word] |= bit;
    }
}

#[cfg(test)]
mod tests;
