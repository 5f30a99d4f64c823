//! The node's private key, which signs checkpoints and encrypts traffic. It is kept outside the data directory, so that
//! a stolen disk grants no membership and a new disk needs no new key.
//!
//! The file also keeps previous keys, newest first. The previous one is needed until the cluster has registered the new
//! one, and to sign that change.

use std::fs::{self, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use raftbank_api::{NodeReply, NodeRequest, StatusReply};
use raftbank_ledger::{MemberKey, NodeName};
use raftbank_os::file::read_prefix;
use raftbank_os::write::{Owner, PRIVATE_MODE, replace_private};
use raftbank_proofs::{KeyKind, SignerKey};
use raftbank_service::Failure;
use raftbank_wire::client::NodeConnection;

use crate::config::Config;
use crate::random;

/// The key name in the file. A key belongs to a machine, not to a cluster.
const NAME: &str = "raftbank";
/// The most keys in a file. Older ones are dropped.
const KEYS_MAX: usize = 8;
/// Exceeds any valid file.
const BYTES_MAX: u64 = 4_096;

/// Reads the node's keys, the newest first.
///
/// # Errors
/// The file is missing, corrupt or unreadable.
pub fn load(path: &Path) -> Result<Vec<SignerKey>, Failure> {
    let shown = path.display();
    let Some(text) = read(path)? else {
        let text = format!("node.key = \"{shown}\": no such file. Create it with `raftbankd --new-key`");
        return Err(Failure::Usage(text));
    };
    let corrupt = || {
        Failure::Usage(format!(
            "this node's private key {shown} is corrupt: restore it from a backup, or move it aside, create a new \
             one (`raftbankd --new-key`) and register it by running `bankctl member rekey` on a member"
        ))
    };
    let text = String::from_utf8(text).map_err(|_| corrupt())?;
    let keys =
        text.split_inclusive('\n').map(SignerKey::parse).collect::<Result<Vec<_>, _>>().map_err(|_| corrupt())?;
    if keys.is_empty() || keys.len() > KEYS_MAX || keys.iter().any(|key| key.verifier().kind() != KeyKind::Node) {
        return Err(corrupt());
    }
    Ok(keys)
}

/// Reads the key that was generated last.
///
/// # Errors
/// As [`load`].
pub fn load_newest(path: &Path) -> Result<SignerKey, Failure> {
    Ok(load(path)?.swap_remove(0))
}

/// Generates a new key. The file keeps its previous keys and its owner, so root can do this for the service user.
///
/// # Errors
/// The file is corrupt or cannot be written.
pub fn generate(path: &Path) -> Result<SignerKey, Failure> {
    generate_keeping(path, || Ok(None))
}

/// `--new-key`: as [`generate`], but a full file never loses the key that the cluster knows this node by.
///
/// # Errors
/// As [`generate`]; or the file is full, and the node is not running to say which key that is.
pub fn rotate(config: &Config) -> Result<SignerKey, Failure> {
    let node = &config.node;
    generate_keeping(&node.key, || {
        if !fs::read_dir(&node.data_dir).is_ok_and(|mut entries| entries.next().is_some()) {
            return Ok(None);
        }
        let status = status(&node.socket).ok_or_else(|| {
            Failure::Usage(format!(
                "{} is full ({KEYS_MAX} keys), and only the running node knows which of them is in use: start it, or \
                 delete a line that is no longer needed (the newest key is first)",
                node.key.display()
            ))
        })?;
        Ok(status.members.iter().find(|member| member.id == node.id.as_str()).map(|member| MemberKey(member.key)))
    })
}

fn status(socket: &Path) -> Option<StatusReply> {
    let limit = Duration::from_secs(5);
    tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?.block_on(async {
        match NodeConnection::connect(socket, limit).await.ok()?.call(&NodeRequest::STATUS, limit).await.ok()? {
            NodeReply::Status(status) => Some(*status),
            _ => None,
        }
    })
}

/// `in_use` is called only if a key has to be dropped.
fn generate_keeping(
    path: &Path,
    in_use: impl FnOnce() -> Result<Option<MemberKey>, Failure>,
) -> Result<SignerKey, Failure> {
    let mut previous = if path.exists() { load(path)? } else { Vec::new() };
    if previous.len() == KEYS_MAX && in_use()? == previous.last().map(public) {
        previous.remove(KEYS_MAX - 2);
    }
    let key = SignerKey::new(NAME, KeyKind::Node, &random::seed()?).expect("a name");
    let keys: String = [&key].into_iter().chain(&previous).take(KEYS_MAX).map(SignerKey::secret).collect();
    let unusable = |source| Failure::of_setting("node.key", path, source);
    // Replacing a link would move the keys to the link's volume.
    let file = if path.exists() { path.canonicalize().map_err(unusable)? } else { path.to_owned() };
    replace_private(&file, keys.as_bytes(), Owner::Previous).map_err(unusable)?;
    Ok(key)
}

/// Returns the public key.
pub fn public(key: &SignerKey) -> MemberKey {
    MemberKey(key.verifier().public())
}

/// Returns the line for `[members]` in the genesis file.
pub fn line(node: &NodeName, key: &SignerKey) -> String {
    // An unquoted dot would make it a dotted TOML key.
    let name = node.as_str();
    if name.contains('.') {
        format!("\"{name}\" = \"{}\"", public(key))
    } else {
        format!("{name} = \"{}\"", public(key))
    }
}

/// Returns `None` if the file does not exist.
fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    match read_prefix(path, BYTES_MAX) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::of_setting("node.key", path, error)),
    }
}

/// Restricts the file to its owner. Returns a warning to log if its mode was wider.
pub fn restrict_mode(path: &Path) -> Option<String> {
    let mode = fs::metadata(path).ok()?.permissions().mode() & 0o7777;
    if mode & !PRIVATE_MODE == 0 {
        return None;
    }
    let narrowed = fs::set_permissions(path, Permissions::from_mode(PRIVATE_MODE));
    let path = path.display();
    Some(match narrowed {
        Ok(()) => format!("this node's private key {path} had mode {mode:04o}; changed it to {PRIVATE_MODE:04o}"),
        Err(error) => {
            format!("this node's private key {path} has mode {mode:04o}, which cannot be restricted: {error}")
        }
    })
}

#[cfg(test)]
mod tests;
