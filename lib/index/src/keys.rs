//! The rows of the index. Numbers are big-endian, and a name ends with a zero byte.
//!
//! | key | value |
//! | --- | --- |
//! | `a` account, position | the account's metadata from that request on; see [`crate::account_metadata`] |
//! | `b` position | a block's header and the 64 entries from that position on; see [`crate::chunk`] |
//! | `c` account, position | what value dates shift between days: (height, day, change) each |
//! | `d` account, day, position | the requests with that value date that were booked on another day. No account: all that committed |
//! | `e` expiry, id | nothing: the hold expired |
//! | `g` tag, window, height | the requests of that window that got the tag from that height on; see [`crate::tags`] |
//! | `h` id, height | the hold, which finished at that height |
//! | `i` bucket, position | (hash of an id, its position) each |
//! | `l` height | the last day of the closed period after that block, or 0 |
//! | `m` hash, position | usually nothing: the request may have or inherit this metadata pair, or this value under any key; see [`crate::rows::metadata`] |
//! | `n` level, index | a node of the log tree, from level 4 up |
//! | `o` id, position | the request adjusted or partly captured this hold: the hold after that block |
//! | `p` account, position | the account's postings from that position on; see [`crate::postings`] |
//! | `r` id, height | 0, or 1 and the seed of a blinded block; then the payment's refund total at that height |
//! | `s` height | nothing: the block holds a signed voter change |
//! | `t` height | the caller's note on the block |
//! | `u` id, position | nothing: a refund of the payment |
//! | `w` id, height | the transaction's draws and capture offsets: no leaf, so a start skips it. Its `r` rows repeat it |
//!
//! Every key belongs to one block or starts at one, so no key is ever rewritten and merging is a plain union.
//!
//! To add an index, add a kind of row here and raise the version in `segment.rs`, which makes the next start rebuild.

use raftbank_ledger::{Returned, Seed};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub const ACCOUNT_METADATA: u8 = b'a';
pub const BLOCK: u8 = b'b';
pub const CORRECTIONS: u8 = b'c';
pub const DATED: u8 = b'd';
pub const EXPIRED: u8 = b'e';
pub const TAG: u8 = b'g';
pub const HOLD: u8 = b'h';
pub const IDS: u8 = b'i';
pub const CLOSED: u8 = b'l';
pub const METADATA: u8 = b'm';
pub const NODE: u8 = b'n';
pub const HOLD_STEP: u8 = b'o';
pub const POSTINGS: u8 = b'p';
pub const REFUNDED: u8 = b'r';
pub const SIGNED: u8 = b's';
pub const NOTE: u8 = b't';
pub const REFUND: u8 = b'u';
pub const DRAWN: u8 = b'w';

/// Ids share rows, because the cost of a flush or a merge is per row.
pub const BUCKETS: usize = 1 << 13;
/// The buckets that share a row in the memtable: see [`crate::rows::ids`].
pub const STRIPE_BUCKETS: usize = 32;

/// The kind, a hash in 16 hexadecimal digits, and a zero byte.
pub type MetadataPrefix = [u8; 18];

/// The prefix of the rows about one account or request.
pub fn named(kind: u8, name: &str) -> Vec<u8> {
    [&[kind], name.as_bytes(), &[0]].concat()
}

/// The prefix of the rows of a metadata pair, or with an empty key of a value. The value's letter case is ignored.
pub fn metadata(salt: u64, key: &str, value: &str) -> MetadataPrefix {
    let mut pair = [key, "=", value].concat();
    if value.is_ascii() {
        pair[key.len()..].make_ascii_lowercase();
    } else {
        pair.replace_range(key.len() + 1.., &value.to_lowercase());
    }
    let hash = hash(salt, pair.as_bytes());
    let mut prefix = [0; 18];
    prefix[0] = METADATA;
    for (at, digit) in prefix[1..=16].iter_mut().enumerate() {
        *digit = b"0123456789abcdef"[(hash >> (60 - 4 * at)) as usize & 0xf];
    }
    prefix
}

pub fn with(prefix: &[u8], number: u64) -> Vec<u8> {
    [prefix, &number.to_be_bytes()].concat()
}

/// The number at the end of a key.
pub fn suffix(key: &[u8]) -> u64 {
    key.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// The part of a key that [`named`] made, for the kinds that a segment's filter knows.
pub fn subject(key: &[u8]) -> Option<&[u8]> {
    let is_filtered = matches!(
        *key.first()?,
        ACCOUNT_METADATA
            | CORRECTIONS
            | DATED
            | HOLD
            | HOLD_STEP
            | METADATA
            | POSTINGS
            | REFUNDED
            | REFUND
            | DRAWN
            | TAG
    );
    let end = key.iter().position(|byte| *byte == 0).filter(|_| is_filtered)?;
    Some(&key[..=end])
}

/// The salt is random, so that clients cannot choose ids that collide.
#[inline]
pub fn hash(salt: u64, bytes: &[u8]) -> u64 {
    xxh3_64_with_seed(bytes, salt)
}

pub fn bucket_of(hash: u64) -> usize {
    // The filter uses the highest and the lowest bits.
    (hash >> 28) as usize % BUCKETS
}

/// The first bucket of the hash's stripe.
pub fn stripe_of(hash: u64) -> usize {
    bucket_of(hash) / STRIPE_BUCKETS * STRIPE_BUCKETS
}

pub fn bucket(number: usize) -> [u8; 3] {
    [IDS, (number >> 8) as u8, number as u8]
}

/// The row of a refund total that a block with this seed wrote.
pub fn refund_row(total: &Returned, seed: Option<Seed>) -> Vec<u8> {
    [u8::from(seed.is_some())]
        .into_iter()
        .chain(seed.into_iter().flat_map(|seed| seed.0))
        .chain(total.encode())
        .collect()
}

/// Reads a [`refund_row`].
pub fn refund_in(row: &[u8]) -> Option<(Returned, Option<Seed>)> {
    let (seed, total) = match row.split_first()? {
        (0, total) => (None, total),
        (_, rest) => rest.split_first_chunk().map(|(seed, total)| (Some(Seed(*seed)), total))?,
    };
    Some((Returned::decode(total).ok()?, seed))
}

/// The hashes and positions in a row of ids.
pub fn ids_in(row: &[u8]) -> impl Iterator<Item = (u64, u64)> {
    row.as_chunks::<16>().0.iter().map(|pair| (suffix(&pair[..8]), suffix(pair)))
}

#[cfg(test)]
mod tests {
    use super::{METADATA, hash, metadata, named};

    #[test]
    fn metadata_prefix_names_the_hash_of_the_pair_with_its_value_in_lower_case() {
        for (key, value, pair) in [("Order", "SO-17", "Order=so-17"), ("", "ÉTÉ", "=été"), ("K", "", "K=")] {
            assert_eq!(metadata(7, key, value)[..], named(METADATA, &format!("{:016x}", hash(7, pair.as_bytes()))));
        }
    }
}
