//! Loads memory into the CPU's cache before it is needed.
//!
//! A large block reads accounts, ids and tree nodes all over memory, and waiting for those loads costs more than the
//! work on them. The CPU overlaps many cache misses only in a very short loop, so such a loop precedes the work.

/// Work of several stages takes this many items at a time, so that they stay in the first-level cache in between.
pub(crate) const PER_PASS: usize = 128;

/// Computes these bytes, only for the loads that it takes.
#[inline]
pub(crate) fn load(bytes: impl Iterator<Item = u8>) {
    std::hint::black_box(bytes.fold(0, |all, next| all ^ next));
}
