//! Resolves the relay addresses and the relay secret from the configuration and the join file.

use std::io::ErrorKind;
use std::path::Path;

use raftbank_api::relay_list::SEEDS_EXTENSION;
use raftbank_node::relay_list::{Configured, Origin};
use raftbank_os::file::{read_short_text, read_text};
use raftbank_proofs::Join;
use raftbank_service::Failure;
use raftbank_wire::admission::{NO_SECRET, Secret};

use super::Config;

const SEEDS_BYTES_MAX: u64 = 1 << 16;

/// Returns the relay addresses and the secret. The join file supplies whatever the configuration omits.
pub fn resolve(config: &Config, join: Option<&Join>) -> Result<(Vec<String>, Secret), Failure> {
    let path = &config.relay.secret;
    let (text, file) = match join {
        Some(join) if path.symlink_metadata().is_err() => (join.secret.clone(), "the join file".to_owned()),
        _ => {
            let text = read_short_text(path, Secret::FILE_BYTES_MAX).map_err(|source| match source.kind() {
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

/// Tells who wrote each of the resolved addresses. `file` is the configuration's.
pub fn with_origins(addresses: Vec<String>, config: &Config, file: &Path) -> Vec<Configured> {
    let is_overridden =
        ["RAFTBANKD_RELAY__ADDRESSES", "RAFTBANKD_RELAY__ADDRESS"].iter().any(|name| std::env::var_os(name).is_some());
    let configured = |address: String| {
        let origin = if config.relay.addresses.is_empty() {
            Origin::Seed // from the join file
        } else if is_overridden {
            Origin::Operator
        } else {
            origin(&address, file)
        };
        Configured { address, origin }
    };
    addresses.into_iter().map(configured).collect()
}

fn origin(address: &str, file: &Path) -> Origin {
    let path = file.with_extension(SEEDS_EXTENSION);
    let why = match read_text(&path, SEEDS_BYTES_MAX) {
        Ok(Some(seeds)) if seeds.lines().any(|seed| seed.trim() == address) => return Origin::Seed,
        Ok(Some(_)) => return Origin::Operator,
        Err(error) if error.kind() == ErrorKind::NotFound => return unrecorded_origin(file),
        Ok(None) => "it is damaged".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::warn!("cannot read {}: {why}; {address} is dialled even if it is not listed", path.display());
    Origin::Unknown
}

/// Up to 0.5.0, `cluster install` recorded only that it had used a bundle, which it did after writing the configuration.
fn unrecorded_origin(file: &Path) -> Origin {
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    match modified(&file.with_file_name("used-bundles")) {
        None => Origin::Operator,
        Some(installed) if modified(file).is_some_and(|edited| edited <= installed) => Origin::Seed,
        Some(_) => Origin::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    #[test]
    fn installed_addresses_are_told_from_an_operators() -> std::io::Result<()> {
        let etc = tempfile::tempdir()?;
        let file = etc.path().join("raftbankd.toml");
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        File::create(&file)?.set_modified(at(10))?;
        assert_eq!(origin("a:1", &file), Origin::Operator, "set up by hand");
        File::create(etc.path().join("used-bundles"))?.set_modified(at(20))?;
        assert_eq!(origin("a:1", &file), Origin::Seed, "installed by 0.5.0");
        File::create(&file)?.set_modified(at(30))?;
        assert_eq!(origin("a:1", &file), Origin::Unknown, "and edited since");
        fs::write(etc.path().join("raftbankd.seeds"), "# b:1\r\na:1 \r\n")?;
        assert_eq!(["a:1", "b:1"].map(|address| origin(address, &file)), [Origin::Seed, Origin::Operator]);
        Ok(())
    }
}
