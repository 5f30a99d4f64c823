//! `restore`: creates a node's data directory from a backup.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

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
member of a cluster with a new identity; add the others with `bankctl cluster add`. It needs no genesis file and none \
of the old keys. Damage stops it only if it costs a block that is needed; the error then names the last good one. On a \
machine that is not configured yet, use `bankctl cluster install --restore`.

Examples:
  bankctl restore /var/backups/raftbank --dry-run
  bankctl restore /var/backups/raftbank --keys keys.txt
  bankctl restore backup --config n1.toml --to \"2026-11-30 18:00\" --keys keys.txt")]
pub struct RestoreArgs {
    /// The backup, or a directory of backups for its newest.
    dir: PathBuf,
    /// The node's configuration file. The default is /etc/raftbank/raftbankd.toml; a dry run reads none.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A drill: re-execute the backup in a temporary directory, under $TMPDIR or /var/tmp, and report. Changes nothing,
    /// and contacts no node or relay.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    source: Source,
}

/// How much of a backup is restored, and who must vouch for it.
#[derive(Clone, Debug, Default, Args)]
pub struct Source {
    /// Restore only up to this block height or time, and list the requests that are dropped. A time, such as 09:28 or
    /// "yesterday 23:50", is local unless it names a zone, as in "2026-11-30 18:00 UTC". A date means the end of that UTC
    /// day; value dates play no part.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::typed::restore_point)]
    to: Option<When>,
    /// Restore only if these keys vouch for the backup.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

impl Source {
    /// The options that have `raftbankd` restore the backup in `dir`.
    pub fn flags(&self, dir: &Path) -> Result<Vec<OsString>, Failure> {
        let mut flags = vec![flag("--restore", dir)];
        flags.extend(self.keys.iter().map(|keys| flag("--keys", keys)));
        match self.to.map(|to| when::in_blocks(to, false)).transpose()? {
            Some(When::Height(height)) => flags.push(format!("--to-height={height}").into()),
            Some(When::Time(time_ms)) => flags.push(format!("--to-time-ms={time_ms}").into()),
            Some(When::Day(_)) => unreachable!("a day was turned into a time"),
            None => {}
        }
        Ok(flags)
    }

    /// These options for a shell, each after a space. They mean the same later, and in another directory.
    pub fn for_shell(&self) -> Result<String, Failure> {
        let keys = self.keys.as_ref().map(|keys| format!(" --keys {}", shell_path(keys))).unwrap_or_default();
        Ok(match self.to.map(|to| when::in_blocks(to, false)).transpose()? {
            Some(When::Height(height)) => format!("{keys} --to {height}"),
            Some(When::Time(time_ms)) => format!("{keys} --to {}", when::utc(time_ms)),
            Some(When::Day(_)) => unreachable!("a day was turned into a time"),
            None => keys,
        })
    }
}

/// An absolute path as one word of a shell command.
pub fn shell_path(path: &Path) -> String {
    let text = std::path::absolute(path).as_deref().unwrap_or(path).display().to_string();
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-+:".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Joined by `=`, so that a path may begin with a hyphen.
fn flag(name: &str, path: &Path) -> OsString {
    [name.as_ref(), path.as_os_str()].join(OsStr::new("="))
}

pub fn run(context: &Context, args: RestoreArgs) -> Result<(), Failure> {
    let mut flags = args.source.flags(&args.dir)?;
    flags.extend(args.config.map(|config| flag("--config", &config)));
    flags.extend(args.dry_run.then(|| "--dry-run".into()));
    raftbankd::run(context.out, &flags.iter().map(OsString::as_os_str).collect::<Vec<_>>(), "not_restored")
}
