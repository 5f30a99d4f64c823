//! Counters of work, for tests of cost. Without the features `counts` and `testing`, which no release build has, the
//! calls compile to nothing.

/// The SHA-256 work on this thread so far; zero without the feature `counts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hashed {
    /// The number of messages.
    pub calls: u64,
    /// Their total length.
    pub bytes: u64,
    /// Calls of the compression function, including padding blocks.
    pub compressions: u64,
}

/// The input size of the compression function.
#[cfg(feature = "counts")]
const BLOCK_BYTES: u64 = 64;
/// The minimum padding: the byte 0x80 and the length.
#[cfg(feature = "counts")]
const PADDING_BYTES: u64 = 9;

#[cfg(feature = "counts")]
thread_local! {
    /// Per thread, because the indexer's thread hashes at times that differ between runs.
    static HASHED: std::cell::Cell<Hashed> = std::cell::Cell::default();
}

/// Counts one message of this length.
#[inline]
pub fn hashed(bytes: usize) {
    hashed_after(0, bytes);
}

/// Counts one message whose first `known` bytes are a shared, precomputed prefix.
#[inline]
pub fn hashed_after(known: usize, bytes: usize) {
    #[cfg(feature = "counts")]
    {
        let known = known as u64;
        let bytes = bytes as u64;
        let before = HASHED.get();
        let all = (known + bytes + PADDING_BYTES).div_ceil(BLOCK_BYTES);
        let compressions = before.compressions + all - known / BLOCK_BYTES;
        HASHED.set(Hashed { calls: before.calls + 1, bytes: before.bytes + bytes, compressions });
    }
    #[cfg(not(feature = "counts"))]
    let _ = (known, bytes);
}

/// Returns the current counts.
pub fn now() -> Hashed {
    #[cfg(feature = "counts")]
    return HASHED.get();
    #[cfg(not(feature = "counts"))]
    Hashed::default()
}

#[cfg(feature = "testing")]
thread_local! {
    static VISITED: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Counts steps that are inspected or encoded, and parts of refund totals that are copied.
#[inline]
pub(crate) fn visit(steps: usize) {
    #[cfg(feature = "testing")]
    VISITED.set(VISITED.get() + steps);
    #[cfg(not(feature = "testing"))]
    let _ = steps;
}

/// The steps that this thread has visited since the last call.
#[cfg(feature = "testing")]
pub fn take_visited() -> usize {
    VISITED.take()
}
