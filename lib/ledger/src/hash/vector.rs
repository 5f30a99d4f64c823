//! SHA-256 of sixteen messages at once, one in each lane of an AVX-512 register (FIPS 180-4 §6.2.2). Per message, this
//! takes about half the time of the CPU's SHA instructions.
//!
//! The code is generic over the instruction set so that any CPU can test it. The programs instantiate it for AVX-512
//! and AVX2. Everything is inlined into `vectorize`, because only code inside it is compiled for that instruction set.
//! Unit tests call the innermost functions instead: inlined for every level, they take half a minute to compile.

use fearless_simd::prelude::*;
use fearless_simd::{u8x64, u32x16};

use super::Hash;
use super::batch::LANES;
use super::padded::{BLOCK_BYTES, Blocks, longest};

/// The same word of each message or state.
type Words<S> = u32x16<S>;

/// FIPS 180-4 §4.2.2.
#[rustfmt::skip]
const ROUND_CONSTANTS: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// Repeats a statement for `$at` from 0 to 15. Constant indexes keep the arrays in registers.
macro_rules! unrolled {
    ($at:ident => $body:expr) => { unrolled!($at => $body; 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15) };
    ($at:ident => $body:expr; $($value:literal)*) => {{ $({ let $at: usize = $value; $body; })* }};
}

/// Appends the hashes of up to [`LANES`] messages, each continued from the state `start`.
pub fn hash_group<S: Simd>(simd: S, start: &[u32; 8], group: &[&Blocks], hashes: &mut Vec<Hash>) {
    simd.vectorize(
        #[inline(always)]
        || hash(simd, start, group, hashes),
    );
}

#[inline(always)]
fn hash<S: Simd>(simd: S, start: &[u32; 8], group: &[&Blocks], hashes: &mut Vec<Hash>) {
    let zero = Words::splat(simd, 0);
    let mut state = [zero; 8];
    unrolled!(at => state[at] = Words::splat(simd, start[at]); 0 1 2 3 4 5 6 7);
    for position in 0..longest(group) {
        // A lane whose message has ended hashes zeros, and masks out the result.
        let mut block = [zero; LANES];
        let mut mask = [0; LANES];
        unrolled!(lane => {
            let bytes = group.get(lane).and_then(|message| message.get(position));
            mask[lane] = if bytes.is_some() { u32::MAX } else { 0 };
            block[lane] = Words::from_bytes(u8x64::from_slice(simd, bytes.unwrap_or(&[0; BLOCK_BYTES]))).swap_bytes();
        });
        let sums = rounds(state, shuffle(shuffle(shuffle(shuffle(block)))));
        let mask = Words::from_slice(simd, &mask);
        unrolled!(at => state[at] += sums[at] & mask; 0 1 2 3 4 5 6 7);
    }
    let rows = shuffle(shuffle(shuffle(state)));
    let mut bytes = [[0; 64]; 8];
    unrolled!(at => rows[at].swap_bytes().to_bytes().store_slice(&mut bytes[at]); 0 1 2 3 4 5 6 7);
    hashes.extend(bytes.as_flattened().as_chunks().0[..group.len()].iter().copied().map(Hash));
}

/// Interleaves the words of the first half of the rows with those of the second. Doing so log2(N) times transposes.
#[cfg_attr(not(test), inline(always))]
#[cfg_attr(test, inline(never))]
fn shuffle<S: Simd, const N: usize>(rows: [Words<S>; N]) -> [Words<S>; N] {
    let mut shuffled = rows;
    unrolled!(at => if at < N / 2 {
        (shuffled[2 * at % N], shuffled[(2 * at + 1) % N]) = rows[at].interleave(rows[(at + N / 2) % N]);
    }; 0 1 2 3 4 5 6 7);
    shuffled
}

/// The 64 rounds of one block. `schedule` holds the last sixteen words of the message schedule.
#[inline(always)]
fn rounds<S: Simd>(mut state: [Words<S>; 8], mut schedule: [Words<S>; 16]) -> [Words<S>; 8] {
    for (pass, constants) in ROUND_CONSTANTS.as_chunks::<16>().0.iter().enumerate() {
        if pass > 0 {
            unrolled!(at => {
                let early = schedule[(at + 1) % 16];
                let late = schedule[(at + 14) % 16];
                let sigma0 = rotate(early, 7) ^ rotate(early, 18) ^ (early >> 3);
                let sigma1 = rotate(late, 17) ^ rotate(late, 19) ^ (late >> 10);
                schedule[at] += sigma0 + schedule[(at + 9) % 16] + sigma1;
            });
        }
        unrolled!(at => state = round(state, schedule[at] + constants[at]));
    }
    state
}

#[cfg_attr(not(test), inline(always))]
#[cfg_attr(test, inline(never))]
fn round<S: Simd>([a, b, c, d, e, f, g, h]: [Words<S>; 8], input: Words<S>) -> [Words<S>; 8] {
    let choice = ((f ^ g) & e) ^ g;
    let majority = (a & b) | (c & (a | b));
    let first = h + input + choice + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25));
    let second = majority + (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22));
    [first + second, a, b, c, d + first, e, f, g]
}

#[cfg_attr(not(test), inline(always))]
#[cfg_attr(test, inline(never))]
fn rotate<S: Simd>(words: Words<S>, right: u32) -> Words<S> {
    (words >> right) | (words << (32 - right))
}

#[cfg(test)]
mod tests {
    use fearless_simd::{Level, dispatch};
    use sha2::block_api::compress256;
    use sha2::{Digest, Sha256};

    use super::{BLOCK_BYTES, Hash, LANES, hash_group};
    use crate::hash::padded::{INITIAL, Padded};

    /// Every instruction set of this CPU, down to the one that all CPUs of its architecture have.
    fn levels() -> Vec<Level> {
        let best = Level::new();
        #[cfg(target_arch = "x86_64")]
        let all =
            [best.as_avx512().map(Level::Avx512), best.as_avx2().map(Level::Avx2), best.as_sse4_2().map(Level::Sse4_2)];
        #[cfg(not(target_arch = "x86_64"))]
        let all = [Some(best)];
        all.into_iter().flatten().chain([Level::baseline()]).collect()
    }

    /// Hashes messages of these lengths, each after the same `prefix`, at every level.
    fn assert_matches_sha2(prefix: &[[u8; BLOCK_BYTES]], lengths: &[usize]) {
        let mut start = INITIAL;
        compress256(&mut start, prefix);
        let mut group = vec![Padded::EMPTY; lengths.len()];
        let mut wanted = vec![Hash::ZERO];
        for (lane, (padded, length)) in group.iter_mut().zip(lengths).enumerate() {
            let bytes: Vec<u8> = (0..*length).map(|at| (lane * 11 + at * 7) as u8).collect();
            padded.set(&[&bytes], prefix.len());
            wanted.push(Hash(Sha256::digest([prefix.as_flattened(), &bytes].concat()).into()));
        }
        let group: Vec<_> = group.iter().map(Padded::blocks).collect();
        for level in levels() {
            let mut hashes = vec![Hash::ZERO];
            dispatch!(level, simd => hash_group(simd, &start, &group, &mut hashes));
            assert_eq!(hashes, wanted, "{level:?}, lengths {lengths:?}");
        }
    }

    fn lengths(first: usize) -> [usize; LANES] {
        std::array::from_fn(|lane| (first + 37 * lane) % (Padded::BYTES_MAX + 1))
    }

    #[test]
    fn every_length_in_every_lane_matches_sha2() {
        for first in 0..=Padded::BYTES_MAX {
            assert_matches_sha2(&[], &lengths(first));
        }
    }

    #[test]
    fn partial_groups_match_sha2() {
        for count in 0..LANES {
            assert_matches_sha2(&[], &lengths(count)[..count]);
        }
    }

    #[test]
    fn continues_from_a_midstate() {
        assert_matches_sha2(&[[1; BLOCK_BYTES], [2; BLOCK_BYTES]], &lengths(0));
    }
}
