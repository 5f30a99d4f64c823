//! Supplies what a configuration of format 3 lacks: a path for the new data directory, a node key and a relay secret.

use std::path::{Path, PathBuf};

use raftbank_os::write::create_private;
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_wire::admission::Secret;

use super::directory;
use crate::config::Config;
use crate::config::node_key;
use crate::data_dir;
use crate::random;

/// Fails if writing the new data directory would touch an old one.
pub fn check_target(config: &Config, config_file: &Path, old: &Path) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    let real_old = old.canonicalize().ok();
    let is_old = |path: &Path| real_old.is_some() && path.canonicalize().ok() == real_old;
    if directory::is_format3(dir) {
        let remedy = match is_old(dir) {
            true => commands(dir, config_file),
            false => format!("mv {} {}", quoted(dir), quoted(&aside(dir))),
        };
        return Err(Failure::Usage(format!(
            "node.data_dir = \"{}\" still holds the old data, which the migration never modifies. Move it aside first: \
             `{remedy}`",
            dir.display()
        )));
    }
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.clone());
    if directory::is_format3(old) && absolute.ancestors().any(is_old) {
        let dir = dir.display();
        let old = old.display();
        return Err(Failure::Usage(format!("node.data_dir = \"{dir}\" must not be inside the old directory {old}")));
    }
    Ok(())
}

/// The shell commands that migrate a configuration's own data directory.
pub fn commands(dir: &Path, config_file: &Path) -> String {
    let aside = quoted(&aside(dir));
    let dir = quoted(dir);
    let config = quoted(config_file);
    format!("mv {dir} {aside} && raftbankd --migrate {aside} --config {config}")
}

/// Returns the node's key. Creates it and the relay secret unless they exist, and lists those files in `created`.
pub fn credentials(config: &Config, created: &mut Vec<PathBuf>) -> Result<SignerKey, Failure> {
    let key = &config.node.key;
    let secret = &config.relay.secret;
    if !data_dir::exists(key) {
        node_key::renew(key).map_err(|failure| with_remedy(failure, "key", "node"))?;
        created.push(key.clone());
    }
    if !data_dir::exists(secret) {
        let written = create_private(secret, Secret::new(random::seed()?).to_text().as_bytes());
        written.map_err(|error| with_remedy(Failure::of_setting("relay.secret", secret, error), "secret", "relay"))?;
        created.push(secret.clone());
    }
    Ok(node_key::load(key)?.swap_remove(0))
}

/// Removes the credentials that a failed migration has created. Nothing has used them.
pub fn remove(created: &[PathBuf]) {
    for path in created {
        if let Err(error) = std::fs::remove_file(path) {
            output::note(format_args!("warning: cannot remove {}: {error}", path.display()));
        }
    }
}

/// The default paths are in `/etc/raftbank`, which only the package creates.
fn with_remedy(failure: Failure, key: &str, section: &str) -> Failure {
    match failure {
        Failure::Usage(why) => Failure::Usage(format!(
            "{why}. The migration creates this file: add `{key} = \"PATH\"` with a writable path to [{section}] in the \
             configuration"
        )),
        other => other,
    }
}

fn aside(dir: &Path) -> PathBuf {
    let mut name = dir.components().as_path().as_os_str().to_owned();
    name.push(".format3");
    name.into()
}

fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    match text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-+@".contains(&byte)) {
        true => text,
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
