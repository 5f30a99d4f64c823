//! How much was hashed, for the counts in `tests/src/counts`. Nothing is counted, and nothing is left of the calls, without
//! the feature `counts`, which nothing that ships has.

/// Work of SHA-256 on this thread so far; all zero without the feature `counts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hashed {
    /// Messages that were hashed.
    pub calls: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Blocks of 64 bytes that the compression function took, padding included.
    pub compressions: u64,
}

/// Bytes that one call of the compression function takes.
#[cfg(feature = "counts")]
const BLOCK_BYTES: u64 = 64;
/// What SHA-256 appends at least: one bit in a byte of its own, and the length.
#[cfg(feature = "counts")]
const PADDING_BYTES: u64 = 9;

#[cfg(feature = "counts")]
thread_local! {
    /// By thread, because the indexer's thread hashes at times that differ from run to run.
    static HASHED: std::cell::Cell<Hashed> = std::cell::Cell::default();
}

/// One message of so many bytes is hashed.
#[inline]
pub fn hashed(bytes: usize) {
    hashed_after(0, bytes);
}

/// One message is hashed whose first `known` bytes were hashed once for many such messages.
#[inline]
pub fn hashed_after(known: usize, bytes: usize) {
    #[cfg(feature = "counts")]
    {
        let (known, bytes, before) = (known as u64, bytes as u64, HASHED.get());
        let all = (known + bytes + PADDING_BYTES).div_ceil(BLOCK_BYTES);
        let compressions = before.compressions + all - known / BLOCK_BYTES;
        HASHED.set(Hashed { calls: before.calls + 1, bytes: before.bytes + bytes, compressions });
    }
    #[cfg(not(feature = "counts"))]
    let _ = (known, bytes);
}

/// What was counted so far.
pub fn now() -> Hashed {
    #[cfg(feature = "counts")]
    return HASHED.get();
    #[cfg(not(feature = "counts"))]
    Hashed::default()
}
