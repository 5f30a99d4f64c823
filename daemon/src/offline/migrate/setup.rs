//! Checks the path of the new data directory, and creates what a node of format 3 lacks: a node key and a relay secret.

use std::path::{Path, PathBuf};

use raftbank_member::data_dir::{is_format3, with_suffix};
use raftbank_os::write::create_private;
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_wire::admission::Secret;

use crate::config::{Config, node_key};
use crate::{data_dir, random};

/// Fails if writing the new data directory would touch an old one.
pub fn check_target(config: &Config, config_file: &Path, old: &Path) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    let real_old = old.canonicalize().ok();
    let is_old = |path: &Path| real_old.is_some() && path.canonicalize().ok() == real_old;
    if is_format3(dir) {
        let remedy = if is_old(dir) {
            move_and_migrate_command(dir, config_file)
        } else {
            format!("mv {} {}", quoted(dir), quoted(&aside(dir)))
        };
        return Err(Failure::Usage(format!(
            "node.data_dir = \"{}\" still holds the old data, which the migration never modifies. Move it aside first: \
             `{remedy}`",
            dir.display()
        )));
    }
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.clone());
    if is_format3(old) && absolute.ancestors().any(is_old) {
        let dir = dir.display();
        let old = old.display();
        return Err(Failure::Usage(format!("node.data_dir = \"{dir}\" must not be inside the old directory {old}")));
    }
    Ok(())
}

/// The shell command that moves a configuration's own data directory aside, and migrates it into the old place.
pub fn move_and_migrate_command(dir: &Path, config_file: &Path) -> String {
    let aside = quoted(&aside(dir));
    let dir = quoted(dir);
    let config = quoted(config_file);
    format!("mv {dir} {aside} && raftbankd --migrate {aside} --config {config}")
}

/// Returns the node's key. Creates it and the relay secret unless they exist, and lists those files in `created`.
pub fn credentials(config: &Config, created: &mut Vec<PathBuf>) -> Result<SignerKey, Failure> {
    let key_path = &config.node.key;
    if !data_dir::exists(key_path) {
        node_key::generate(key_path).map_err(|failure| with_remedy(failure, "key", "node"))?;
        created.push(key_path.clone());
    }
    let secret_path = &config.relay.secret;
    if !data_dir::exists(secret_path) {
        let written = create_private(secret_path, Secret::new(random::seed()?).to_text().as_bytes());
        let failure = |error| Failure::of_setting("relay.secret", secret_path, error);
        written.map_err(|error| with_remedy(failure(error), "secret", "relay"))?;
        created.push(secret_path.clone());
    }
    node_key::load_newest(key_path)
}

/// Removes the credentials that a failed migration has created. Nothing has used them.
pub fn remove(created: &[PathBuf]) {
    for path in created {
        if let Err(error) = std::fs::remove_file(path) {
            output::note(format_args!("warning: cannot remove {}: {error}", path.display()));
        }
    }
}

/// Adds the advice to configure another path. The default ones are in `/etc/raftbank`, which only the package creates.
fn with_remedy(failure: Failure, key: &str, section: &str) -> Failure {
    match failure {
        Failure::Usage(why) => Failure::Usage(format!(
            "{why}. The migration creates this file: add `{key} = \"PATH\"` with a writable path to [{section}] in the \
             configuration"
        )),
        other => other,
    }
}

/// The path that an old data directory is moved to.
fn aside(dir: &Path) -> PathBuf {
    with_suffix(dir, "format3")
}

fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-+@".contains(&byte));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
