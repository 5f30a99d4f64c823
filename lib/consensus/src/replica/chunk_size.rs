//! Adapts the size of a learner's appends to its link.
//!
//! A learner copies the whole log. On a slow link, a full window would delay every other message by half a minute, and
//! the learner would take its peers for dead. Voters keep the full window, because commits wait for them.

const BYTES_MIN: usize = 16 << 10;
/// The size doubles if an append is acknowledged within this many heartbeats.
const QUICK_HEARTBEATS: u64 = 8;
/// It halves after this many.
const SLOW_HEARTBEATS: u64 = 24;

#[derive(Debug)]
pub(super) struct ChunkSize(usize);

impl Default for ChunkSize {
    fn default() -> Self {
        Self(BYTES_MIN)
    }
}

impl ChunkSize {
    pub fn bytes(&self) -> usize {
        self.0
    }

    /// An append of `bytes` was acknowledged after this many heartbeats. A small one says nothing about a larger size.
    pub fn acknowledged(&mut self, bytes: usize, heartbeats: u64) {
        if heartbeats > SLOW_HEARTBEATS {
            self.0 = (self.0 / 2).max(BYTES_MIN);
        } else if heartbeats <= QUICK_HEARTBEATS && bytes > self.0 / 2 {
            self.0 = self.0.saturating_mul(2);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ChunkSize;

    #[test]
    fn size_settles_at_what_the_link_carries_in_a_second() {
        let mut size = ChunkSize::default();
        for (bytes_per_heartbeat, kib) in [(6_250, 16), (6_250_000, 2_048), (62_500, 256), (6_250, 32)] {
            for _ in 0..20 {
                let bytes = size.bytes().min(1 << 20);
                size.acknowledged(bytes, (4 * bytes / bytes_per_heartbeat) as u64);
            }
            assert_eq!(size.bytes() >> 10, kib, "{bytes_per_heartbeat}");
        }
    }
}
