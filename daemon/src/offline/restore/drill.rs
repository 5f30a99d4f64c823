//! `--restore --dry-run`: everything but the new identity, in a temporary directory. The index there holds the request
//! ids, so memory does not grow with the chain.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use raftbank_os::file::{scratch_dir, scratch_id, scratch_prefix};
use raftbank_service::{EXIT_DISK, EXIT_USAGE, Failure};

use super::dropped::Dropped;
use super::plan::Plan;
use super::replay::replay;
use super::report::Replayed;
use crate::args::Args;
use crate::config::Config;

/// Re-executes the backup in `dir`, and leaves nothing behind.
pub fn drill(args: &Args, dir: &Path) -> Result<Replayed, Failure> {
    let plan = Plan::new(args, dir)?;
    let parent = scratch_dir();
    let prefix = scratch_prefix(scratch_id());
    let no_room = |exit_code, why: &dyn std::fmt::Display| {
        let advice = "set TMPDIR to a directory with room for the whole ledger";
        Failure::Other { exit_code, text: format!("the dry run cannot write to {}: {why}; {advice}", parent.display()) }
    };
    let mut builder = tempfile::Builder::new();
    let scratch = builder.prefix(&prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(&parent);
    let scratch = scratch.map_err(|error| no_room(EXIT_USAGE, &error.kind()))?;
    let config: Config =
        toml::from_str("node = { id = 'drill', data_dir = '' }").expect("the other keys have defaults");
    let replayed = replay(&config, &scratch.path().join("data"), plan, Dropped::default());
    let (writer, replayed) = replayed.map_err(|failure| match failure {
        Failure::Io { source, .. } if source.kind() == std::io::ErrorKind::StorageFull => no_room(EXIT_DISK, &source),
        other => other,
    })?;
    // This stops the store's threads, which would otherwise write while the directory is being removed.
    writer.finish(1)?;
    Ok(replayed)
}
