//! Randomness from the operating system, for keys, incarnations and cluster identities.

use raftbank_service::Failure;
use rand::TryRng;
use rand::rngs::{SysError, SysRng};

pub fn number() -> Result<u64, Failure> {
    SysRng.try_next_u64().map_err(unavailable)
}

pub fn seed() -> Result<[u8; 32], Failure> {
    let mut seed = [0; 32];
    SysRng.try_fill_bytes(&mut seed).map_err(unavailable)?;
    Ok(seed)
}

fn unavailable(error: SysError) -> Failure {
    Failure::io("cannot read from the system's random number generator")(std::io::Error::other(error))
}
