//! `--restore --dry-run`: everything but the new identity, in a temporary directory. The index there holds the request
//! ids, so memory does not grow with the chain.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftbank_service::{EXIT_DISK, EXIT_INTERNAL, EXIT_USAGE, Failure};
use rustix::process::{Signal, parent_process_death_signal, set_parent_process_death_signal};
use tokio::signal::unix::{SignalKind, signal};

use super::dropped::Dropped;
use super::plan::Plan;
use super::replay::replay;
use super::report::Replayed;
use crate::args::Args;
use crate::config::Config;

/// Re-executes the backup in `dir`, and leaves nothing behind.
pub fn drill(args: &Args, dir: &Path) -> Result<Replayed, Failure> {
    let plan = Plan::new(args, dir)?;
    let is_stopped = catch_signals().map_err(Failure::io("installing signal handlers"))?;
    let parent = raftbank_os::file::scratch_dir();
    let no_room = |exit_code, why: &dyn std::fmt::Display| {
        let advice = "set TMPDIR to a directory with room for the whole ledger";
        Failure::Other { exit_code, text: format!("the dry run cannot write to {}: {why}; {advice}", parent.display()) }
    };
    let mut builder = tempfile::Builder::new();
    let scratch = builder.prefix("raftbank-drill-").permissions(Permissions::from_mode(0o700)).tempdir_in(&parent);
    let scratch = scratch.map_err(|error| no_room(EXIT_USAGE, &error.kind()))?;
    let config: Config =
        toml::from_str("node = { id = 'drill', data_dir = '' }").expect("the other keys have defaults");
    let proceed = || {
        if is_stopped.load(Ordering::Relaxed) {
            return Err(Failure::Other { exit_code: EXIT_INTERNAL, text: "the dry run was interrupted".to_owned() });
        }
        Ok(())
    };
    let replayed = replay(&config, &scratch.path().join("data"), plan, Dropped::default(), proceed);
    let (writer, replayed) = replayed.map_err(|failure| match failure {
        Failure::Io { source, .. } if source.kind() == std::io::ErrorKind::StorageFull => no_room(EXIT_DISK, &source),
        other => other,
    })?;
    // This stops the store's threads, which would otherwise write while the directory is being removed.
    writer.finish(1)?;
    Ok(replayed)
}

/// Returns a flag that a signal sets instead of ending the process, which would leave a copy of the ledger behind.
fn catch_signals() -> std::io::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let flag = Arc::new(AtomicBool::new(false));
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        let mut signal = runtime.block_on(async { signal(kind) })?;
        let flag = Arc::clone(&flag);
        runtime.spawn(async move {
            signal.recv().await;
            flag.store(true, Ordering::Relaxed);
        });
    }
    std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
    // `bankctl` has this process killed when it ends.
    if parent_process_death_signal()?.is_some() {
        set_parent_process_death_signal(Some(Signal::TERM))?;
    }
    Ok(flag)
}
