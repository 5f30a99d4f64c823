//! Holds back the redundant copies of small frames while a member is busy, so that they leave in one write.
//!
//! A copy matters only if the first relay loses or delays the frame. Sent one by one, copies double the relays' work
//! and wake every node twice for each commit. A frame after a pause is not held back, so the relays keep racing for
//! heartbeats.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The longest that a copy waits, which bounds the latency that a relay failure adds to a commit.
const DELAY: Duration = Duration::from_millis(5);
const COPIES_MAX: usize = 1_024;

/// A frame for a member, and the relay that it is to take.
#[derive(Debug, PartialEq, Eq)]
pub struct HeldCopy {
    pub relay: usize,
    pub to: u16,
    pub payload: Vec<u8>,
}

#[derive(Debug, Default)]
pub struct Copies {
    /// By member: when it was last sent a small frame.
    sent: BTreeMap<u16, Instant>,
    held: Vec<HeldCopy>,
    due: Option<Instant>,
}

impl Copies {
    /// Records a frame for a member. Returns true if its copies may wait.
    pub fn may_hold(&mut self, to: u16, now: Instant) -> bool {
        self.sent.insert(to, now).is_some_and(|last| now < last + DELAY) && self.held.len() < COPIES_MAX
    }

    pub fn hold(&mut self, copy: HeldCopy, now: Instant) {
        self.held.push(copy);
        self.due.get_or_insert(now + DELAY);
    }

    pub fn due(&self) -> Option<Instant> {
        self.due
    }

    /// All copies, once the oldest is due.
    pub fn take_due(&mut self, now: Instant) -> Vec<HeldCopy> {
        self.due.take_if(|due| *due <= now).map(|_| std::mem::take(&mut self.held)).unwrap_or_default()
    }
}
