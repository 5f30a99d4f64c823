//! `restore`: creates a node's data directory from a backup.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::Args;
use raftbank_api::When;
use raftbank_client::when;

use super::raftbankd;
use crate::context::Context;
use crate::failure::Failure;

/// `restore`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Verifies and re-executes the backup into a new data directory, never over an existing one. The node becomes the only \
member of a cluster with a new identity; add the others with `bankctl member add`. It needs no genesis file and none of \
the old keys.

Examples:
  bankctl restore /var/backups/raftbank --config /etc/raftbank/raftbankd.toml
  bankctl restore backup --config n1.toml --to \"2026-11-30 18:00\" --keys keys.txt")]
pub struct RestoreArgs {
    /// The backup directory.
    dir: PathBuf,
    /// The node's configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Restore only up to this block height or time, and list the requests that are dropped. A time, such as 09:28 or
    /// "yesterday 23:50", is local unless it names a zone, as in "2026-11-30 18:00 UTC". A date means the end of that UTC
    /// day; value dates play no part.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::typed::restore_point)]
    to: Option<When>,
    /// Restore only if these keys vouch for the backup.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

pub fn run(context: &Context, args: RestoreArgs) -> Result<(), Failure> {
    // Joined by `=`, so that a path may begin with a hyphen.
    let flag = |name: &str, value: &OsStr| [name.as_ref(), value].join(OsStr::new("="));
    let mut flags = vec![flag("--config", args.config.as_ref()), flag("--restore", args.dir.as_ref())];
    flags.extend(args.keys.map(|keys| flag("--keys", keys.as_ref())));
    match args.to.map(|to| when::in_blocks(to, false)).transpose()? {
        Some(When::Height(height)) => flags.push(format!("--to-height={height}").into()),
        Some(When::Time(time_ms)) => flags.push(format!("--to-time-ms={time_ms}").into()),
        Some(When::Day(_)) => unreachable!("a day was turned into a time"),
        None => {}
    }
    raftbankd::run(context.out, &flags.iter().map(OsString::as_os_str).collect::<Vec<_>>(), "not_restored")
}
