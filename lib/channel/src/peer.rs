//! The sessions with one peer, and the schedule of its handshakes.

use std::collections::VecDeque;

use snow::HandshakeState;

use crate::error::Rejected::{self, Damaged, UnknownKey};
use crate::session::Session;

/// Established sessions kept per peer, because frames of an older one may still be in flight.
const OPEN_MAX: usize = 3;
/// A peer has at most this many keys, so a longer run of failed initiations is corruption and not a key rotation.
const MISMATCHES_MAX: usize = 8;
/// Age at which a session is replaced.
const RENEW_MS: u64 = 3_600_000;
/// The same for a suspect session, in initial backoffs. Each new session causes retransmissions, so a flapping relay
/// must not set the pace.
const RENEW_SUSPECT_BACKOFFS: u64 = 8;

#[derive(Debug)]
pub(crate) struct Peer {
    /// Its X25519 public key.
    pub key: [u8; 32],
    /// Established sessions, newest last.
    pub open: VecDeque<Session>,
    /// Sessions that this node has responded to, awaiting their first data frame.
    pub unconfirmed: VecDeque<Session>,
    /// Handshakes that this node has initiated, awaiting a response.
    pub initiated: VecDeque<(u32, HandshakeState)>,
    /// Whether some of those handshakes began before the last reseeding.
    pub has_suspect_initiations: bool,
    pub responses: usize,
    /// The session ids of the initiations that failed since the peer last authenticated itself.
    pub mismatches: Vec<u32>,
    /// Initiations sent since the last session was established.
    pub initiations: usize,
    /// The earliest time of the next initiation, and the backoff after it.
    pub next_ms: u64,
    pub backoff_ms: u64,
    /// When a data frame was last received.
    pub last_received_ms: u64,
}

impl Peer {
    pub fn new(key: [u8; 32], next_ms: u64, backoff_ms: u64, now_ms: u64) -> Self {
        let open = VecDeque::new();
        let unconfirmed = VecDeque::new();
        let initiated = VecDeque::new();
        let responses = 0;
        let initiations = 0;
        let mismatches = Vec::new();
        Self {
            key,
            open,
            unconfirmed,
            initiated,
            has_suspect_initiations: false,
            responses,
            mismatches,
            initiations,
            next_ms,
            backoff_ms,
            last_received_ms: now_ms,
        }
    }

    /// Classifies an initiation that no key authenticates. A single one looks the same whether it is corrupt or made
    /// with another key.
    pub fn mismatch(&mut self, session: u32) -> Rejected {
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
    pub fn needs_session(&self, now_ms: u64, backoff_ms: u64) -> bool {
        let is_silent = now_ms.saturating_sub(self.last_received_ms) > 8 * backoff_ms;
        let Some(newest) = self.open.back() else { return true };
        let age_max_ms = if newest.is_suspect { RENEW_SUSPECT_BACKOFFS * backoff_ms } else { RENEW_MS };
        is_silent || now_ms.saturating_sub(newest.since_ms) > age_max_ms
    }

    pub fn knows(&self, session: u32) -> bool {
        self.open.iter().chain(&self.unconfirmed).any(|known| known.id == session)
    }

    /// Records a session that both sides now have.
    pub fn establish(&mut self, session: Session, backoff_ms: u64, now_ms: u64) {
        push(&mut self.open, session, OPEN_MAX);
        // Earlier initiations are obsolete.
        self.initiated.clear();
        self.has_suspect_initiations = false;
        self.initiations = 0;
        self.mismatches.clear();
        self.next_ms = now_ms + backoff_ms;
        self.backoff_ms = backoff_ms;
        self.last_received_ms = now_ms;
    }
}

/// Appends to a bounded queue, evicting the oldest entry if it is full.
pub(crate) fn push<T>(queue: &mut VecDeque<T>, new: T, max: usize) {
    if queue.len() == max {
        queue.pop_front();
    }
    queue.push_back(new);
}
