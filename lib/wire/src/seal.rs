//! The transport encryption between a node and its relay.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use snow::StatelessTransportState;

/// The size of the nonce that precedes a message.
const NUMBER_BYTES: usize = 8;
/// The size of the authentication tag.
const TAG_BYTES: usize = 16;

/// Encrypts and authenticates the control frames of one connection.
pub struct Seal {
    keys: StatelessTransportState,
    /// The next nonce to send.
    next: AtomicU64,
    /// The lowest nonce that is still accepted, which prevents replays.
    next_accepted: AtomicU64,
}

impl Seal {
    pub(crate) fn new(keys: StatelessTransportState) -> Self {
        Self { keys, next: AtomicU64::new(0), next_accepted: AtomicU64::new(0) }
    }

    /// Returns the nonce, followed by the ciphertext.
    pub fn seal(&self, content: &[u8]) -> Vec<u8> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let mut message = vec![0; NUMBER_BYTES + content.len() + TAG_BYTES];
        message[..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
        let sealed = self.keys.write_message(number, content, &mut message[NUMBER_BYTES..]);
        sealed.expect("control frames are short, and there is room");
        message
    }

    /// Decrypts a message. Returns `None` if it is forged, replayed or older than one that was already opened.
    pub fn open(&self, message: &[u8]) -> Option<Vec<u8>> {
        let (number, sealed) = message.split_first_chunk::<NUMBER_BYTES>()?;
        let number = u64::from_be_bytes(*number);
        let mut content = vec![0; sealed.len().checked_sub(TAG_BYTES)?];
        self.keys.read_message(number, sealed, &mut content).ok()?;
        (number >= self.next_accepted.fetch_max(number.checked_add(1)?, Ordering::Relaxed)).then_some(content)
    }
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seal(…)")
    }
}
