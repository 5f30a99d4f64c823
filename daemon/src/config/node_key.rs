//! The node's private key. It lies outside the data folder: whoever has a disk of this machine is no member, and a new disk
//! needs no new key.
//!
//! The others know its public part. With it the node signs heads of the chain, and encrypts what it sends. The file keeps the
//! keys before, the newest first: they are needed until the others know the new one, and to sign that very change.

use std::fs::{self, File, Permissions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::time::Duration;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt as _;
use raftbank_api::{NodeReply, NodeRequest, StatusReply};
use raftbank_ledger::{MemberKey, NodeName};
use raftbank_proofs::{KeyKind, SignerKey};
use raftbank_service::Failure;
use raftbank_wire::client::NodeConnection;

use crate::config::Config;
use crate::random;

/// The name in the file. A key belongs to a machine, and may be that of a member in any bank.
const NAME: &str = "raftbank";
/// Most keys in a file. Older ones are dropped.
const KEYS_MAX: usize = 8;
/// Longer than any such file.
const BYTES_MAX: u64 = 4_096;
/// Only its owner may read it.
const MODE: u32 = 0o600;

/// Reads the node's keys, the newest first.
///
/// # Errors
/// There are none, or the file is damaged or cannot be read.
pub fn load(path: &Path) -> Result<Vec<SignerKey>, Failure> {
    let shown = path.display();
    let Some(text) = read(path)? else {
        let text = format!("node.key = \"{shown}\": no such file. Create it with `raftbankd --new-key`");
        return Err(Failure::Usage(text));
    };
    let damaged = || {
        Failure::Usage(format!(
            "this node's private key {shown} is corrupt: restore it from a backup, or move it aside, create a new \
             one (`raftbankd --new-key`) and register it by running `bankctl member rekey` on a member"
        ))
    };
    let text = String::from_utf8(text).map_err(|_| damaged())?;
    let keys =
        text.split_inclusive('\n').map(SignerKey::parse).collect::<Result<Vec<_>, _>>().map_err(|_| damaged())?;
    if keys.is_empty() || keys.len() > KEYS_MAX || keys.iter().any(|key| key.verifier().kind() != KeyKind::Node) {
        return Err(damaged());
    }
    Ok(keys)
}

/// Makes a new key. Those before stay in the file, and the file stays its owner's: root may make a key for the service.
///
/// # Errors
/// The file is damaged, or cannot be written.
pub fn renew(path: &Path) -> Result<SignerKey, Failure> {
    renew_keeping(path, || Ok(None))
}

/// `--new-key`: as [`renew`], but a full file never loses the key that the cluster knows this node by.
///
/// # Errors
/// As [`renew`]; or the file is full, and the node is not running to say which key that is.
pub fn rotate(config: &Config) -> Result<SignerKey, Failure> {
    let node = &config.node;
    renew_keeping(&node.key, || {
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
        match NodeConnection::connect(socket, limit).await.ok()?.call(&NodeRequest::Status, limit).await.ok()? {
            NodeReply::Status(status) => Some(status),
            _ => None,
        }
    })
}

/// `in_use` is asked only if a key has to be dropped.
fn renew_keeping(
    path: &Path,
    in_use: impl FnOnce() -> Result<Option<MemberKey>, Failure>,
) -> Result<SignerKey, Failure> {
    let mut before = if path.exists() { load(path)? } else { Vec::new() };
    if before.len() == KEYS_MAX && in_use()? == before.last().map(public) {
        before.remove(KEYS_MAX - 2);
    }
    let key = SignerKey::new(NAME, KeyKind::Node, &random::seed()?).expect("a name");
    let keys: String = [&key].into_iter().chain(&before).take(KEYS_MAX).map(SignerKey::secret).collect();
    let write = || {
        // The previous file's mode may be too wide. Its owner is kept.
        let mut file = AtomicWriteFile::options().mode(MODE).preserve_mode(false).preserve_owner(true).open(path)?;
        file.write_all(keys.as_bytes())?;
        file.commit()
    };
    write().map_err(|source| Failure::of_setting("node.key", path, source))?;
    Ok(key)
}

/// What others have to know of a key.
pub fn public(key: &SignerKey) -> MemberKey {
    MemberKey(key.verifier().public())
}

/// The line for `[members]` of the genesis file.
pub fn line(node: &NodeName, key: &SignerKey) -> String {
    // A dot in a name would make it a key of two parts.
    let name = node.as_str();
    if name.contains('.') {
        format!("\"{name}\" = \"{}\"", public(key))
    } else {
        format!("{name} = \"{}\"", public(key))
    }
}

/// The file's bytes; `None` if there is none.
fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    let failed = |source| Failure::of_setting("node.key", path, source);
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(error)),
    };
    let mut bytes = Vec::new();
    file.take(BYTES_MAX).read_to_end(&mut bytes).map_err(failed)?;
    Ok(Some(bytes))
}

/// Takes everyone's rights but the owner's away. Returns a sentence for the log if there were any.
pub fn narrow(path: &Path) -> Option<String> {
    let mode = fs::metadata(path).ok()?.permissions().mode() & 0o7777;
    if mode & !MODE == 0 {
        return None;
    }
    let (narrowed, path) = (fs::set_permissions(path, Permissions::from_mode(MODE)), path.display());
    Some(match narrowed {
        Ok(()) => format!("this node's private key {path} had mode {mode:04o}; changed it to {MODE:04o}"),
        Err(error) => {
            format!("this node's private key {path} has mode {mode:04o}, which cannot be restricted: {error}")
        }
    })
}

#[cfg(test)]
mod tests;
