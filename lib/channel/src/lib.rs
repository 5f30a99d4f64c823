//! End-to-end encrypted and authenticated channels between nodes. Sans-IO: the caller passes in the time and received
//! frames, and gets back the frames to send.
//!
//! The transport may delay, drop, reorder and duplicate frames, so each frame has a sequence number and is decrypted
//! independently. Modified and replayed frames are treated as lost.
//!
//! Session keys come from a Noise KK handshake, in which each node already knows the other's public key. Either side
//! may initiate at any time, and a session stays valid while its successor is negotiated:
//!
//! - The initiator may use a session once it has the response; the responder, once it has decrypted a data frame on
//!   it. A replayed initiation therefore cannot displace an established session.
//! - Initiations back off exponentially. Otherwise, on a slow link, new sessions would evict working ones.
//!
//! | frame field | bytes |
//! | --- | --- |
//! | kind: 1 initiation, 2 response, 3 data | 1 |
//! | session id, chosen at random by the initiator | 4 |
//! | initiation, response: the handshake message | 48 |
//! | data: sequence number, per session and direction | 8 |
//! | data: the payload in chunks of 65,519 bytes, each with a 16-byte tag. The last is shorter, so truncation is detected | any |
//!
//! Integers are big-endian. A chunk's nonce is the frame's sequence number times 256 plus the chunk's index.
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

use self::Rejected::{Damaged, UnknownKey};

/// Start of the Noise prologue. The cluster id, both member numbers and the session id follow.
const PROLOGUE: &[u8] = b"raftbank channel 1";
const PATTERN: &str = "Noise_KK_25519_AESGCM_SHA256";

const INITIATION: u8 = 1;
const RESPONSE: u8 = 2;
const DATA: u8 = 3;

/// Frame kind and session id.
const HEAD_BYTES: usize = 5;
const NUMBER_BYTES: usize = 8;
const TAG_BYTES: usize = 16;
/// Maximum size of a Noise message.
const SEALED_CHUNK_BYTES: usize = 65_535;
const CHUNK_BYTES: usize = SEALED_CHUNK_BYTES - TAG_BYTES;
/// Maximum number of chunks in a frame, each with its own nonce. This covers twice the largest link frame.
const CHUNKS_MAX: usize = 256;
/// An initiation: an ephemeral key and the tag of an empty payload.
const INITIATION_BYTES: usize = 32 + TAG_BYTES;
/// Longer than any handshake message.
const HANDSHAKE_BYTES: usize = 128;

/// Established sessions kept per peer, because frames of an older one may still be in flight.
const OPEN_MAX: usize = 3;
/// Limit per peer on outstanding initiations, and on sessions awaiting confirmation.
const IN_FLIGHT_MAX: usize = 8;
/// Limit on handshake responses per peer and tick: each costs four scalar multiplications.
const RESPONSES_MAX: usize = 4;
/// A peer has at most this many keys, so a longer run of initiations that fail is damage and not a key rotation.
const MISMATCHES_MAX: usize = 8;
/// Maximum backoff between initiations.
const BACKOFF_MS_MAX: u64 = 16_000;
/// Age at which a session is replaced.
const RENEW_MS: u64 = 3_600_000;
/// Limit on frames per session and direction, set by the nonce space.
const NUMBERS: u64 = 1 << 56;
/// Size of the replay window, which limits how far frames can be reordered.
const WINDOW: u64 = 1 << 16;

/// Why a frame was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Rejected {
    /// It was modified in transit, or was not created by that peer for this node.
    #[error("the frame was modified in transit or comes from an unauthenticated peer")]
    Damaged,
    /// The two sides disagree about a key or a member. This is routine: member lists differ for a moment after each
    /// change, and a node that has rotated its key initiates with each of its keys in turn.
    #[error("the frame was made with a key or by a member that this node does not know")]
    UnknownKey,
}

/// The result of processing a received frame.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Arrival {
    /// The decrypted payload.
    pub said: Option<Vec<u8>>,
    /// A handshake response to send to the peer.
    pub reply: Option<Vec<u8>>,
    /// Whether a new session was established, in which case recently sent frames may have been lost.
    pub is_new: bool,
}

/// Derives the X25519 public key from a private key.
pub fn public(private: &[u8; 32]) -> [u8; 32] {
    let mut dh = DefaultResolver.resolve_dh(&DHChoice::Curve25519).expect("the only curve here");
    dh.set(private);
    dh.pubkey().try_into().expect("as long as the private one")
}

/// A node's identity towards its peers.
#[derive(Clone)]
pub struct Identity {
    /// The cluster id: the hash of block 0, unless `--refound` has replaced it.
    pub cluster: [u8; 32],
    /// The node's number.
    pub id: u16,
    /// Its X25519 private keys: the one its peers know, and possibly its predecessor or successor.
    pub keys: Vec<[u8; 32]>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({})", self.id)
    }
}

/// A node's channels to all its peers.
#[derive(Debug)]
pub struct Channels {
    own: Identity,
    /// Initial backoff between initiations.
    backoff_ms: u64,
    random: ChaCha20Rng,
    peers: BTreeMap<u16, Peer>,
}

#[derive(Debug)]
struct Peer {
    /// Its X25519 public key.
    key: [u8; 32],
    /// Established sessions, newest last.
    open: VecDeque<Session>,
    /// Sessions that this node has responded to, awaiting their first data frame.
    unconfirmed: VecDeque<Session>,
    /// Handshakes that this node has initiated, awaiting a response.
    initiated: VecDeque<(u32, HandshakeState)>,
    responses: usize,
    /// The session ids of the initiations that failed since the peer last authenticated itself.
    mismatches: Vec<u32>,
    /// Initiations sent since the last session was established.
    initiations: usize,
    /// The earliest time of the next initiation, and the backoff after it.
    next_ms: u64,
    backoff_ms: u64,
    /// When a data frame was last received.
    heard_ms: u64,
}

#[derive(Debug)]
struct Session {
    id: u32,
    keys: StatelessTransportState,
    since_ms: u64,
    /// Sequence number of the next outgoing frame.
    next: u64,
    window: ReplayWindow,
}

impl Channels {
    /// `seed` must be random and secret. `backoff_ms` is the initial backoff: roughly the longest handshake round trip on
    /// a healthy network.
    pub fn new(own: Identity, seed: [u8; 32], backoff_ms: u64) -> Self {
        Self { own, backoff_ms: backoff_ms.max(1), random: ChaCha20Rng::from_seed(seed), peers: BTreeMap::new() }
    }

    /// Replaces this node's private keys after a rotation. The key that its peers know comes first.
    pub fn set_keys(&mut self, keys: Vec<[u8; 32]>) {
        self.own.keys = keys;
    }

    /// Replaces the set of peers and their X25519 public keys. A peer whose key changed needs a new session.
    pub fn set_peers(&mut self, peers: impl IntoIterator<Item = (u16, [u8; 32])>, now_ms: u64) {
        let mut before = std::mem::take(&mut self.peers);
        for (id, key) in peers.into_iter().filter(|(id, _)| *id != self.own.id) {
            let known = before.remove(&id).filter(|peer| peer.key == key);
            let peer =
                known.unwrap_or_else(|| Peer::new(key, self.first_initiation_ms(id, now_ms), self.backoff_ms, now_ms));
            self.peers.insert(id, peer);
        }
    }

    /// The lower-numbered node initiates first, so that a pair usually needs only one handshake.
    fn first_initiation_ms(&self, id: u16, now_ms: u64) -> u64 {
        if self.own.id < id { now_ms } else { now_ms + self.backoff_ms }
    }

    /// Resets the backoff when a peer becomes reachable again: it may have restarted and lost its sessions.
    pub fn wake(&mut self, id: u16, now_ms: u64) {
        let first_initiation_ms = self.first_initiation_ms(id, now_ms);
        if let Some(peer) = self.peers.get_mut(&id) {
            (peer.next_ms, peer.backoff_ms, peer.heard_ms) = (first_initiation_ms, self.backoff_ms, 0);
        }
    }

    /// Whether a session with this peer is established.
    pub fn is_open(&self, id: u16) -> bool {
        self.peers.get(&id).is_some_and(|peer| !peer.open.is_empty())
    }

    /// Returns the handshake initiations that are due, with their recipients.
    pub fn tick(&mut self, now_ms: u64) -> Vec<(u16, Vec<u8>)> {
        let mut initiations = Vec::new();
        for (id, peer) in &mut self.peers {
            peer.responses = 0;
            if now_ms < peer.next_ms || !peer.needs_session(now_ms, self.backoff_ms) {
                continue;
            }
            (peer.next_ms, peer.backoff_ms) = (now_ms + peer.backoff_ms, (2 * peer.backoff_ms).min(BACKOFF_MS_MAX));
            let session = self.random.next_u32();
            // Try each key in turn: one side may have missed a key rotation.
            let key = &self.own.keys[peer.initiations % self.own.keys.len()];
            peer.initiations += 1;
            let mut handshake = handshake(&self.own, key, (self.own.id, *id, session), &peer.key, &mut self.random);
            initiations.push((*id, handshake_frame(INITIATION, session, &mut handshake)));
            push(&mut peer.initiated, (session, handshake), IN_FLIGHT_MAX);
        }
        initiations
    }

    /// Encrypts a payload for a peer. Returns `None`, dropping the payload, if there is no session or the payload
    /// exceeds the nonces of one frame.
    pub fn seal(&mut self, to: u16, content: &[u8]) -> Option<Vec<u8>> {
        self.peers.get_mut(&to)?.open.back_mut()?.seal(content)
    }

    /// Authenticates and processes a frame that claims to come from this peer.
    ///
    /// # Errors
    /// The frame was modified or comes from an unauthenticated peer. No session is affected.
    pub fn open(&mut self, from: u16, frame: &[u8], now_ms: u64) -> Result<Arrival, Rejected> {
        let Self { own, backoff_ms, random, peers } = self;
        let peer = peers.get_mut(&from).ok_or(UnknownKey)?;
        let (head, rest) = frame.split_first_chunk::<HEAD_BYTES>().ok_or(Damaged)?;
        let session = u32::from_be_bytes([head[1], head[2], head[3], head[4]]);
        match head[0] {
            INITIATION if rest.len() == INITIATION_BYTES => {
                if peer.responses == RESPONSES_MAX || peer.knows(session) {
                    return Ok(Arrival::default());
                }
                peer.responses += 1;
                // A peer that missed a rotation of this node's key still uses the old one.
                let parts = (from, own.id, session);
                let mut candidates = own.keys.iter().filter_map(|key| {
                    let mut handshake = handshake(own, key, parts, &peer.key, random);
                    handshake.read_message(rest, &mut [0; HANDSHAKE_BYTES]).ok().map(|_| handshake)
                });
                let Some(mut handshake) = candidates.next() else { return Err(peer.mismatch(session)) };
                peer.mismatches.clear();
                let reply = Some(handshake_frame(RESPONSE, session, &mut handshake));
                let session = Session::new(session, handshake, now_ms).ok_or(Damaged)?;
                push(&mut peer.unconfirmed, session, IN_FLIGHT_MAX);
                Ok(Arrival { reply, ..Arrival::default() })
            }
            RESPONSE => {
                let Some(place) = peer.initiated.iter().position(|(id, _)| *id == session) else {
                    return Ok(Arrival::default());
                };
                // An invalid response leaves the handshake state unchanged.
                peer.initiated[place].1.read_message(rest, &mut [0; HANDSHAKE_BYTES]).map_err(|_| Damaged)?;
                let (_, handshake) = peer.initiated.remove(place).ok_or(Damaged)?;
                peer.establish(Session::new(session, handshake, now_ms).ok_or(Damaged)?, *backoff_ms, now_ms);
                Ok(Arrival { is_new: true, ..Arrival::default() })
            }
            DATA => {
                let is_it = |known: &Session| known.id == session;
                if let Some(known) = peer.open.iter_mut().find(|known| is_it(known)) {
                    let said = known.open(rest)?;
                    peer.heard_ms = now_ms;
                    peer.mismatches.clear();
                    return Ok(Arrival { said, ..Arrival::default() });
                }
                let Some(place) = peer.unconfirmed.iter().position(is_it) else { return Ok(Arrival::default()) };
                let said = peer.unconfirmed[place].open(rest)?;
                let known = peer.unconfirmed.remove(place).ok_or(Damaged)?;
                peer.establish(known, *backoff_ms, now_ms);
                Ok(Arrival { said, is_new: true, ..Arrival::default() })
            }
            _ => Err(Damaged),
        }
    }
}

impl Peer {
    fn new(key: [u8; 32], next_ms: u64, backoff_ms: u64, now_ms: u64) -> Self {
        let (open, unconfirmed, initiated) = (VecDeque::new(), VecDeque::new(), VecDeque::new());
        let (responses, initiations, mismatches) = (0, 0, Vec::new());
        Self {
            key,
            open,
            unconfirmed,
            initiated,
            responses,
            mismatches,
            initiations,
            next_ms,
            backoff_ms,
            heard_ms: now_ms,
        }
    }

    /// Classifies an initiation that no key authenticates. A single one looks the same whether it is damaged or made with
    /// another key.
    fn mismatch(&mut self, session: u32) -> Rejected {
        // Each relay delivers a copy.
        if !self.mismatches.contains(&session) {
            if self.mismatches.len() == MISMATCHES_MAX {
                return Damaged;
            }
            self.mismatches.push(session);
        }
        UnknownKey
    }

    /// Whether there is no session, the newest is too old, or the peer is silent and may have lost it.
    fn needs_session(&self, now_ms: u64, backoff_ms: u64) -> bool {
        let is_silent = now_ms.saturating_sub(self.heard_ms) > 8 * backoff_ms;
        is_silent || self.open.back().is_none_or(|newest| now_ms.saturating_sub(newest.since_ms) > RENEW_MS)
    }

    fn knows(&self, session: u32) -> bool {
        self.open.iter().chain(&self.unconfirmed).any(|known| known.id == session)
    }

    /// Records a session that both sides now have.
    fn establish(&mut self, session: Session, backoff_ms: u64, now_ms: u64) {
        push(&mut self.open, session, OPEN_MAX);
        // Earlier initiations are obsolete.
        self.initiated.clear();
        self.initiations = 0;
        self.mismatches.clear();
        (self.next_ms, self.backoff_ms, self.heard_ms) = (now_ms + backoff_ms, backoff_ms, now_ms);
    }
}

impl Session {
    fn new(id: u32, handshake: HandshakeState, since_ms: u64) -> Option<Self> {
        let keys = handshake.into_stateless_transport_mode().ok()?;
        Some(Self { id, keys, since_ms, next: 0, window: ReplayWindow::default() })
    }

    fn seal(&mut self, content: &[u8]) -> Option<Vec<u8>> {
        let chunks = content.len() / CHUNK_BYTES + 1;
        if chunks > CHUNKS_MAX {
            return None;
        }
        let number = self.next;
        self.next += 1;
        let mut frame = vec![0; HEAD_BYTES + NUMBER_BYTES + content.len() + chunks * TAG_BYTES];
        frame[0] = DATA;
        frame[1..HEAD_BYTES].copy_from_slice(&self.id.to_be_bytes());
        frame[HEAD_BYTES..][..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
        let mut at = HEAD_BYTES + NUMBER_BYTES;
        for chunk in 0..chunks {
            let content = &content[chunk * CHUNK_BYTES..];
            let content = &content[..content.len().min(CHUNK_BYTES)];
            let sealed = self.keys.write_message(nonce(number, chunk), content, &mut frame[at..]);
            at += sealed.expect("a chunk fits into a message, and there is room for it");
        }
        Some(frame)
    }

    /// Returns `None` for a replay, or a frame older than the replay window.
    fn open(&mut self, frame: &[u8]) -> Result<Option<Vec<u8>>, Rejected> {
        let (number, sealed) = frame.split_first_chunk::<NUMBER_BYTES>().ok_or(Damaged)?;
        let number = u64::from_be_bytes(*number);
        if number >= NUMBERS {
            return Err(Damaged);
        }
        if !self.window.is_new(number) && !planted!(FrameTakenTwice) {
            return Ok(None);
        }
        let chunks = sealed.len() / SEALED_CHUNK_BYTES + 1;
        let length = sealed.len().checked_sub(chunks * TAG_BYTES).filter(|_| chunks <= CHUNKS_MAX).ok_or(Damaged)?;
        let mut content = vec![0; length];
        let mut at = 0;
        for chunk in 0..chunks {
            let sealed = &sealed[chunk * SEALED_CHUNK_BYTES..];
            let sealed = &sealed[..sealed.len().min(SEALED_CHUNK_BYTES)];
            at += self.keys.read_message(nonce(number, chunk), sealed, &mut content[at..]).map_err(|_| Damaged)?;
        }
        self.window.mark(number);
        Ok(Some(content))
    }
}

fn nonce(number: u64, chunk: usize) -> u64 {
    number * CHUNKS_MAX as u64 + chunk as u64
}

/// Appends to a bounded queue, evicting the oldest entry if it is full.
fn push<T>(queue: &mut VecDeque<T>, new: T, most: usize) {
    if queue.len() == most {
        queue.pop_front();
    }
    queue.push_back(new);
}

/// Encodes the next handshake message as a frame.
fn handshake_frame(kind: u8, session: u32, handshake: &mut HandshakeState) -> Vec<u8> {
    let mut message = [0; HANDSHAKE_BYTES];
    let length = handshake.write_message(&[], &mut message).expect("there is room, and it is this side's turn");
    [&[kind][..], &session.to_be_bytes(), &message[..length]].concat()
}

/// Builds this node's side of the handshake for a session.
fn handshake(
    own: &Identity,
    key: &[u8; 32],
    (initiator, responder, session): (u16, u16, u32),
    peer: &[u8; 32],
    random: &mut ChaCha20Rng,
) -> HandshakeState {
    let prologue =
        [PROLOGUE, &own.cluster, &initiator.to_be_bytes(), &responder.to_be_bytes(), &session.to_be_bytes()].concat();
    let pattern: NoiseParams = PATTERN.parse().expect("a pattern of the Noise protocol");
    let builder = Builder::with_resolver(pattern, Box::new(Seeded(ChaCha20Rng::from_rng(random))));
    let builder = builder.prologue(&prologue).and_then(|builder| builder.local_private_key(key));
    let builder = builder.and_then(|builder| builder.remote_public_key(peer)).expect("each is set once");
    let handshake = if own.id == initiator { builder.build_initiator() } else { builder.build_responder() };
    handshake.expect("both keys are there")
}

/// The default algorithms with a seeded RNG, so that simulations are reproducible.
struct Seeded(ChaCha20Rng);

impl CryptoResolver for Seeded {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(SeededRandom(self.0.clone())))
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

struct SeededRandom(ChaCha20Rng);

impl Random for SeededRandom {
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), snow::Error> {
        self.0.fill_bytes(bytes);
        Ok(())
    }
}

/// The replay window: which of the last [`WINDOW`] sequence numbers have been received.
struct ReplayWindow {
    /// One more than the highest sequence number received.
    end: u64,
    seen: Box<[u64; WINDOW as usize / 64]>,
}

impl Default for ReplayWindow {
    fn default() -> Self {
        Self { end: 0, seen: Box::new([0; _]) }
    }
}

impl fmt::Debug for ReplayWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReplayWindow({})", self.end)
    }
}

impl ReplayWindow {
    /// The word index and bit mask of a sequence number.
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
