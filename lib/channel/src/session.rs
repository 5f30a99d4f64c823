//! One session: encrypts and decrypts data frames.

use rand::Rng;
use snow::{HandshakeState, StatelessTransportState};

use crate::error::Rejected::{self, Damaged};
use crate::replay_window::ReplayWindow;

pub(crate) const DATA: u8 = 3;

/// Frame kind and session id.
pub(crate) const HEAD_BYTES: usize = 5;
const NUMBER_BYTES: usize = 8;
pub(crate) const TAG_BYTES: usize = 16;
/// Maximum size of a Noise message.
const SEALED_CHUNK_BYTES: usize = 65_535;
pub(crate) const CHUNK_BYTES: usize = SEALED_CHUNK_BYTES - TAG_BYTES;
/// Maximum number of chunks in a frame, each with its own nonce. This covers twice the largest link frame.
pub(crate) const CHUNKS_MAX: usize = 256;
/// Limit on frames per session and direction, set by the nonce space.
const NUMBERS: u64 = 1 << 56;
/// A skip passes more sequence numbers than a session uses in its hour, plus a random amount below the spread.
const SKIP_MIN: u64 = 1 << 32;
const SKIP_SPREAD: u64 = 1 << 46;

#[derive(Debug)]
pub(crate) struct Session {
    pub id: u32,
    keys: StatelessTransportState,
    pub since_ms: u64,
    /// Whether another copy of this process may hold the same keys.
    pub is_suspect: bool,
    /// Sequence number of the next outgoing frame.
    next: u64,
    window: ReplayWindow,
}

impl Session {
    pub fn new(id: u32, handshake: HandshakeState, since_ms: u64) -> Option<Self> {
        let keys = handshake.into_stateless_transport_mode().ok()?;
        Some(Self { id, keys, since_ms, is_suspect: false, next: 0, window: ReplayWindow::default() })
    }

    /// Continues at a random sequence number, far from those that another copy of this session would use as nonces.
    pub fn skip_ahead(&mut self, random: &mut impl Rng) {
        self.is_suspect = true;
        self.next = self.next.saturating_add(SKIP_MIN + random.next_u64() % SKIP_SPREAD);
    }

    pub fn seal(&mut self, content: &[u8]) -> Option<Vec<u8>> {
        let chunks = content.len() / CHUNK_BYTES + 1;
        if chunks > CHUNKS_MAX || self.next >= NUMBERS {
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
    pub fn open(&mut self, frame: &[u8]) -> Result<Option<Vec<u8>>, Rejected> {
        let (number, sealed) = frame.split_first_chunk::<NUMBER_BYTES>().ok_or(Damaged)?;
        let number = u64::from_be_bytes(*number);
        if number >= NUMBERS {
            return Err(Damaged);
        }
        if !self.window.is_new(number) {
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
