//! The file with the secret that relays and nodes share.

use std::io::ErrorKind;
use std::path::Path;

use raftbank_os::file::read_short_text;
use raftbank_service::Failure;
use raftbank_wire::admission::{NO_SECRET, Secret};
use rand::TryRng;
use rand::rngs::SysRng;

/// Reads the secret from `path`.
///
/// # Errors
/// The file is missing, unreadable or malformed.
pub fn load(path: &Path) -> Result<Secret, Failure> {
    let text = read_short_text(path, Secret::FILE_BYTES_MAX).map_err(|source| match source.kind() {
        ErrorKind::NotFound => Failure::Usage(format!("relay.secret, {}: {NO_SECRET}", path.display())),
        _ => Failure::of_setting("relay.secret", path, source),
    })?;
    text.parse().map_err(|error| Failure::Usage(format!("relay.secret, {}: {error}", path.display())))
}

/// Generates a new secret.
///
/// # Errors
/// The system's random number generator is unavailable.
pub fn generate() -> Result<Secret, Failure> {
    let mut bytes = [0; 32];
    let filled = SysRng.try_fill_bytes(&mut bytes);
    filled.map_err(|error| {
        Failure::io("cannot read the system's random number generator")(std::io::Error::other(error))
    })?;
    Ok(Secret::new(bytes))
}
