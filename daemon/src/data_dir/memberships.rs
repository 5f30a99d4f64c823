//! Remembers which genesis files and join files this machine has used. The record is a directory beside the node's key,
//! so it outlives the data directory, and it needs no relay or peer to be running.
//!
//! Each membership is an empty file, whose name has one of two forms:
//!
//! - `NODE-HASH`: the node has been a member of the ledger whose block 0 has this hash, so it must not found it again.
//! - `NODE-CLUSTER-NUMBER`: the node has joined this cluster under this member number.
//!
//! The names do not mention the key, so they still hold after a rotation. Nor do they keep a key from founding another
//! ledger, or from joining under a new number, neither of which can lose a block.
//!
//! The files are written after the data directory is complete, so that an interrupted `--init` can be repeated. Every
//! start adds those that are missing before the node can vote, which covers all other ways to get a data directory.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::{Path, PathBuf};

use raftbank_ledger::Hash;
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_os::write::create_private;
use raftbank_proofs::Join;
use raftbank_service::Failure;
use rustix::fs::{Access, access};

use super::exists;
use crate::config::Config;

const DIR_NAME: &str = "memberships";

/// Returns the file that shows an earlier use of this join file or, without one, of the ledger with this `genesis` hash.
pub fn find(config: &Config, genesis: Hash, join: Option<&Join>) -> Option<PathBuf> {
    let path = match join {
        Some(join) => join_marker(config, join),
        None => ledger_marker(config, genesis),
    };
    exists(&path).then_some(path)
}

/// Fails unless a new membership could be recorded.
pub fn check_writable(config: &Config) -> Result<(), Failure> {
    let dir = dir(config);
    let checked = create_dir(config, &dir).and_then(|()| Ok(access(&dir, Access::WRITE_OK | Access::EXEC_OK)?));
    checked.map_err(|error| Failure::Usage(format!("nothing was created: {}", unwritable(config, &error))))
}

/// Records the membership durably, unless it is recorded already. The error is the text of a warning: a member that
/// has its data must be able to start, even if the key's disk is full or read-only.
pub fn record(config: &Config, genesis: Hash, join: Option<&Join>) -> Result<(), String> {
    let mut markers = vec![ledger_marker(config, genesis)];
    markers.extend(join.map(|join| join_marker(config, join)));
    for marker in markers.iter().filter(|marker| !exists(marker)) {
        let written = create_dir(config, &dir(config)).and_then(|()| create_private(marker, b""));
        written.map_err(|error| unwritable(config, &error))?;
    }
    Ok(())
}

fn dir(config: &Config) -> PathBuf {
    parent_dir(&config.node.key).join(DIR_NAME)
}

fn ledger_marker(config: &Config, genesis: Hash) -> PathBuf {
    dir(config).join(format!("{}-{genesis}", config.node.id))
}

fn join_marker(config: &Config, join: &Join) -> PathBuf {
    let cluster = join.members.identity(join.genesis.hash());
    dir(config).join(format!("{}-{cluster}-{}", config.node.id, join.number))
}

/// Root creates the directory for the key's owner, who runs the node.
fn create_dir(config: &Config, dir: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o750).create(dir) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(()),
        created => created?,
    }
    if rustix::process::geteuid().is_root() {
        let key = fs::metadata(&config.node.key)?;
        lchown(dir, Some(key.uid()), Some(key.gid()))?;
    }
    sync_dir(parent_dir(dir))
}

fn unwritable(config: &Config, error: &io::Error) -> String {
    let dir = dir(config);
    let dir = dir.display();
    format!(
        "cannot write to {dir}: {error}. That directory records that {} is a member, which keeps it from being \
         recreated empty after a lost disk. Make it a directory that the node's user can write, or a link to one. A \
         systemd unit also needs ReadWritePaths={dir}",
        config.node.id
    )
}
