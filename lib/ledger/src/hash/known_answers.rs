//! A known-answer test of SHA-256 as this CPU computes it. The code that runs depends on the CPU, so the machine that
//! tested a build may never have run it.

use super::{Hash, LANES};

/// The SHA-256 of the concatenated hashes of [`messages`]. In Python:
/// `sha256(b"".join(sha256(bytes(range(n, 17 * n))).digest() for n in range(16))).hexdigest()`.
const ANSWER: &str = "60e83e938f33df525c5bb956b9a34fcdbc55c2251a8174d70661887315660457";

/// This build computes a wrong SHA-256 on this CPU.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("SHA-256 gives wrong results for {path}")]
pub struct HashingFault {
    path: &'static str,
}

/// Hashes known messages in each of the ways that the ledger does on this CPU.
pub fn check_hashing() -> Result<(), HashingFault> {
    check("single messages", |messages| messages.iter().map(|message| Hash::of(&[message])).collect())?;
    check("small batches", |messages| messages.chunks(LANES / 4).flat_map(batch).collect())?;
    check("full batches, which use AVX-512 if the CPU has it", batch)
}

fn check(path: &'static str, hash_each: impl FnOnce(&[Vec<u8>]) -> Vec<Hash>) -> Result<(), HashingFault> {
    let hashes: Vec<u8> = hash_each(&messages()).iter().flat_map(|hash| hash.0).collect();
    if Hash::of(&[&hashes]).to_string() == ANSWER { Ok(()) } else { Err(HashingFault { path }) }
}

/// A different message for each lane, of one to four blocks.
fn messages() -> [Vec<u8>; LANES] {
    std::array::from_fn(|lane| (lane..17 * lane).map(|byte| byte as u8).collect())
}

fn batch(messages: &[Vec<u8>]) -> Vec<Hash> {
    let mut hashes = Vec::new();
    Hash::of_each(messages.iter().map(|message| [&message[..]]), &mut hashes);
    hashes
}

#[cfg(test)]
mod tests {
    use super::{Hash, HashingFault, LANES, batch, check, check_hashing, messages};
    use crate::hash::padded::Padded;

    fn assert_noticed(fault: impl FnOnce(&mut Vec<Hash>)) {
        let wrong = |messages: &[Vec<u8>]| {
            let mut hashes = batch(messages);
            fault(&mut hashes);
            hashes
        };
        assert_eq!(check("a test", wrong), Err(HashingFault { path: "a test" }));
    }

    #[test]
    fn this_cpu_gives_the_known_answers() {
        assert_eq!(check_hashing(), Ok(()));
    }

    #[test]
    fn no_message_is_too_long_for_a_batch() {
        assert!(messages().iter().all(|message| message.len() <= Padded::BYTES_MAX));
    }

    #[test]
    fn a_wrong_kernel_is_noticed_in_any_lane() {
        for lane in 0..LANES {
            assert_noticed(|hashes| hashes[lane].0[2 * lane] ^= 1);
            assert_noticed(|hashes| hashes.swap(lane, (lane + 1) % LANES));
            assert_noticed(|hashes| hashes.truncate(lane));
        }
    }
}
