//! Counters of the writes to sled and of fsyncs, for `tests/harness/counts`. They compile to nothing without the feature
//! `counts`, which no shipped build has.

/// Totals over all stores in this process; zero without the feature `counts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreCounts {
    /// `fdatasync` calls on sled's file and the watermark.
    pub syncs: u64,
    /// Writes to sled.
    pub batches: u64,
    /// Bytes of the keys and values in them.
    pub bytes: u64,
}

#[cfg(feature = "counts")]
mod cells {
    use std::sync::atomic::AtomicU64;

    pub static SYNCS: AtomicU64 = AtomicU64::new(0);
    pub static BATCHES: AtomicU64 = AtomicU64::new(0);
    pub static BYTES: AtomicU64 = AtomicU64::new(0);
}

#[inline]
pub(crate) fn synced() {
    #[cfg(feature = "counts")]
    cells::SYNCS.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
}

#[inline]
pub(crate) fn wrote(bytes: usize) {
    #[cfg(feature = "counts")]
    {
        use std::sync::atomic::Ordering::Relaxed;
        cells::BATCHES.fetch_add(1, Relaxed);
        cells::BYTES.fetch_add(bytes as u64, Relaxed);
    }
    #[cfg(not(feature = "counts"))]
    let _ = bytes;
}

/// Returns the current totals.
#[must_use]
pub fn now() -> StoreCounts {
    #[cfg(feature = "counts")]
    {
        use std::sync::atomic::Ordering::Relaxed;
        StoreCounts {
            syncs: cells::SYNCS.load(Relaxed),
            batches: cells::BATCHES.load(Relaxed),
            bytes: cells::BYTES.load(Relaxed),
        }
    }
    #[cfg(not(feature = "counts"))]
    StoreCounts::default()
}
