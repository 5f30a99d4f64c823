//! Remembers which genesis files and join files this machine has used, and the last cluster that it has recovered. The
//! records lie beside the node's key, so they outlive the data directory, and need no relay or peer to be running.
//!
//! Each membership is an empty file in `memberships/`, whose name has one of two forms:
//!
//! - `NODE-HASH`: the node has been a member of the ledger whose block 0 has this hash, so it must not found it again.
//! - `NODE-CLUSTER-NUMBER`: the node has joined this cluster under this member number.
//!
//! The names do not mention the key, so they still hold after a rotation. Nor do they keep a key from founding another
//! ledger, or from joining under a new number, neither of which can lose a block.
//!
//! The files are written once a job can only be finished, so that one which is interrupted earlier can start over. Every
//! start adds those that are missing before the node can vote, which covers all other ways to get a data directory.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::{Path, PathBuf};

use raftbank_ledger::Hash;
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_os::write::{Owner, create_private, replace_private};
use raftbank_proofs::Join;
use raftbank_service::Failure;
use rustix::fs::{Access, access};

use crate::config::Node;
use crate::job::Recovery;

const DIR_NAME: &str = "memberships";

/// Returns the file that shows an earlier use of this join file or, without one, of the ledger with this `genesis` hash.
pub fn find(node: &Node, genesis: Hash, join: Option<&Join>) -> Option<PathBuf> {
    let path = match join {
        Some(join) => join_marker(node, join),
        None => ledger_marker(node, genesis),
    };
    path.exists().then_some(path)
}

/// Fails unless a new membership could be recorded.
///
/// # Errors
/// The directory cannot be created or written.
pub fn check_writable(node: &Node) -> Result<(), Failure> {
    let dir = dir(node);
    let checked = create_dir(node, &dir).and_then(|()| Ok(access(&dir, Access::WRITE_OK | Access::EXEC_OK)?));
    checked.map_err(|error| Failure::Usage(format!("nothing was created: {}", unwritable(node, &error))))
}

/// Records the membership durably, unless it is recorded already.
///
/// # Errors
/// The text of a warning: a member that has its data must be able to start, even if the key's disk is full or read-only.
pub fn record(node: &Node, genesis: Hash, join: Option<&Join>) -> Result<(), String> {
    let mut markers = vec![ledger_marker(node, genesis)];
    markers.extend(join.map(|join| join_marker(node, join)));
    for marker in markers.iter().filter(|marker| !marker.exists()) {
        let written = create_dir(node, &dir(node)).and_then(|()| create_private(marker, b""));
        written.map_err(|error| unwritable(node, &error))?;
    }
    Ok(())
}

/// The file that names the last cluster which `bankctl cluster recover` has made on this machine.
pub fn recovery_file(node: &Node) -> PathBuf {
    parent_dir(&node.key).join("last-recovery")
}

/// Reads the [`recovery_file`].
///
/// # Errors
/// It exists, and is unreadable or damaged.
pub fn last_recovery(node: &Node) -> io::Result<Option<Recovery>> {
    match fs::read(recovery_file(node)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => Ok(Some(serde_json::from_slice(&bytes?)?)),
    }
}

/// Writes the [`recovery_file`] durably.
///
/// # Errors
/// The file system's.
pub fn record_recovery(node: &Node, recovery: &Recovery) -> io::Result<()> {
    replace_private(&recovery_file(node), &serde_json::to_vec(recovery)?, Owner::Writer)
}

fn dir(node: &Node) -> PathBuf {
    parent_dir(&node.key).join(DIR_NAME)
}

fn ledger_marker(node: &Node, genesis: Hash) -> PathBuf {
    dir(node).join(format!("{}-{genesis}", node.id))
}

fn join_marker(node: &Node, join: &Join) -> PathBuf {
    let cluster = join.members.identity(join.genesis.hash());
    dir(node).join(format!("{}-{cluster}-{}", node.id, join.number))
}

/// Root creates the directory for the key's owner, who runs the node.
fn create_dir(node: &Node, dir: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o750).create(dir) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(()),
        created => created?,
    }
    if rustix::process::geteuid().is_root() {
        let key = fs::metadata(&node.key)?;
        lchown(dir, Some(key.uid()), Some(key.gid()))?;
    }
    sync_dir(parent_dir(dir))
}

fn unwritable(node: &Node, error: &io::Error) -> String {
    let dir = dir(node);
    let dir = dir.display();
    format!(
        "cannot write to {dir}: {error}. That directory records that {} is a member, which keeps it from being \
         recreated empty after a lost disk. Make it a directory that the node's user can write, or a link to one. A \
         systemd unit also needs ReadWritePaths={dir}",
        node.id
    )
}
