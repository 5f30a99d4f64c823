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

mod error;
mod handshake;
mod peer;
mod replay_window;
mod session;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;

pub use self::error::Rejected;
use self::error::Rejected::{Damaged, UnknownKey};
use self::handshake::{HANDSHAKE_BYTES, INITIATION, RESPONSE, handshake, handshake_frame};
pub use self::handshake::{Identity, public};
use self::peer::{Peer, push};
use self::session::{DATA, HEAD_BYTES, Session, TAG_BYTES};

/// An initiation: an ephemeral key and the tag of an empty payload.
const INITIATION_BYTES: usize = 32 + TAG_BYTES;
/// Limit per peer on outstanding initiations, and on sessions awaiting confirmation.
const IN_FLIGHT_MAX: usize = 8;
/// Limit on handshake responses per peer and tick: each costs four scalar multiplications.
const RESPONSES_MAX: usize = 4;
/// Maximum backoff between initiations.
const BACKOFF_MS_MAX: u64 = 16_000;
/// The result of processing a received frame.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Arrival {
    /// The decrypted payload.
    pub payload: Option<Vec<u8>>,
    /// A handshake response to send to the peer.
    pub reply: Option<Vec<u8>>,
    /// Whether a new session was established, in which case recently sent frames may have been lost.
    pub is_new: bool,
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

impl Channels {
    /// `seed` must be random and secret. `backoff_ms` is the initial backoff: roughly the longest handshake round trip
    /// on a healthy network.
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

    /// Drops every session and handshake, and draws all later keys from a new `seed`.
    pub fn restart(&mut self, seed: [u8; 32], now_ms: u64) {
        self.random = ChaCha20Rng::from_seed(seed);
        let keys = std::mem::take(&mut self.peers).into_iter().map(|(id, peer)| (id, peer.key));
        self.set_peers(keys, now_ms);
    }

    /// Like [`Channels::restart`], but without interrupting traffic. Each session moves to unused nonces at once, and
    /// stays in use until a handshake with new keys has replaced it.
    pub fn reseed(&mut self, seed: [u8; 32]) {
        self.random = ChaCha20Rng::from_seed(seed);
        for peer in self.peers.values_mut() {
            peer.has_suspect_initiations = !peer.initiated.is_empty();
            for session in peer.open.iter_mut().chain(&mut peer.unconfirmed) {
                session.skip_ahead(&mut self.random);
            }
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
            peer.next_ms = first_initiation_ms;
            peer.backoff_ms = self.backoff_ms;
            peer.last_received_ms = 0;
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
            peer.next_ms = now_ms + peer.backoff_ms;
            peer.backoff_ms = (2 * peer.backoff_ms).min(BACKOFF_MS_MAX);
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
                let Some(position) = peer.initiated.iter().position(|(id, _)| *id == session) else {
                    return Ok(Arrival::default());
                };
                // An invalid response leaves the handshake state unchanged.
                peer.initiated[position].1.read_message(rest, &mut [0; HANDSHAKE_BYTES]).map_err(|_| Damaged)?;
                let (_, handshake) = peer.initiated.remove(position).ok_or(Damaged)?;
                let mut session = Session::new(session, handshake, now_ms).ok_or(Damaged)?;
                if peer.has_suspect_initiations {
                    session.skip_ahead(random);
                }
                peer.establish(session, *backoff_ms, now_ms);
                Ok(Arrival { is_new: true, ..Arrival::default() })
            }
            DATA => {
                let is_session = |known: &Session| known.id == session;
                if let Some(known) = peer.open.iter_mut().find(|known| is_session(known)) {
                    let payload = known.open(rest)?;
                    peer.last_received_ms = now_ms;
                    peer.mismatches.clear();
                    return Ok(Arrival { payload, ..Arrival::default() });
                }
                let Some(position) = peer.unconfirmed.iter().position(is_session) else {
                    return Ok(Arrival::default());
                };
                let payload = peer.unconfirmed[position].open(rest)?;
                let known = peer.unconfirmed.remove(position).ok_or(Damaged)?;
                peer.establish(known, *backoff_ms, now_ms);
                Ok(Arrival { payload, is_new: true, ..Arrival::default() })
            }
            _ => Err(Damaged),
        }
    }
}
