//! Resolves the relay addresses and the relay secret from the configuration and the join file.

use std::io::ErrorKind;

use raftbank_proofs::Join;
use raftbank_service::Failure;
use raftbank_wire::admission::{NO_SECRET, Secret};

use super::Config;

/// Returns the relay addresses and the secret. The join file supplies whatever the configuration omits.
pub fn resolve(config: &Config, join: Option<&Join>) -> Result<(Vec<String>, Secret), Failure> {
    let path = &config.relay.secret;
    let (text, file) = match join {
        Some(join) if path.symlink_metadata().is_err() => (join.secret.clone(), "the join file".to_owned()),
        _ => {
            let text = std::fs::read_to_string(path).map_err(|source| match source.kind() {
                ErrorKind::NotFound => Failure::Usage(format!("relay.secret, {}: {NO_SECRET}", path.display())),
                _ => Failure::of_setting("relay.secret", path, source),
            })?;
            (text, path.display().to_string())
        }
    };
    let secret = text.parse().map_err(|error| Failure::Usage(format!("relay.secret, {file}: {error}")))?;
    let relays = match join {
        Some(join) if config.relay.addresses.is_empty() => &join.relays,
        _ => &config.relay.addresses,
    };
    if relays.is_empty() {
        return Err(Failure::Usage("relay.addresses is empty: list at least one relay".to_owned()));
    }
    Ok((relays.clone(), secret))
}
