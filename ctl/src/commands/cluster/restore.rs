//! `restore`: creates a node's data directory from a backup.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::When;
use raftbank_client::when;

use crate::context::Context;
use crate::failure::Failure;
use crate::local::raftbankd;

/// `restore`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Verifies and re-executes the backup into a new data directory, never over an existing one. The node becomes the only \
member of a cluster with a new identity; add the others with `bankctl cluster add`. It needs no genesis file and none \
of the old keys. Damage stops the restore only if a required block is lost; the error then names the last good block. \
With the package, use `bankctl cluster recover --from-backup` instead, which also sets up the machine.

Examples:
  bankctl restore /var/backups/raftbank --dry-run
  bankctl restore /var/backups/raftbank --keys keys.txt
  bankctl restore /var/backups/raftbank --keys keys.txt --from /var/lib/raftbank/copy
  bankctl restore backup --config n1.toml --to \"2026-11-30 18:00\" --keys keys.txt")]
pub struct RestoreArgs {
    /// The backup. For a directory of backups, the newest backup is used.
    dir: PathBuf,
    /// The node's configuration file. The default is /etc/raftbank/raftbankd.toml; a dry run reads none.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A drill: re-execute the backup in a temporary directory, under $TMPDIR or /var/tmp, and report. Changes nothing,
    /// and contacts no node or relay.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    options: RestoreOptions,
}

/// How much of a backup is restored, who must vouch for it, and which files save work.
#[derive(Clone, Debug, Default, Args)]
pub struct RestoreOptions {
    /// Restore only up to this height (block:120) or time, and list the requests that are dropped. A time, such as 09:28 or
    /// "yesterday 23:50", is local unless it names a zone, as in "2026-11-30 18:00 UTC". A date means the end of that UTC
    /// day; value dates play no part.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::moment::restore_point)]
    pub to: Option<When>,
    /// Restore only if these keys vouch for the backup.
    #[arg(long, value_name = "FILE")]
    pub keys: Option<PathBuf>,
    /// Start from this copy of one member's ranges/ and index/, which is several times faster than executing every block
    /// again. The copy is checked first, and is never changed.
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
}

impl RestoreOptions {
    /// `--to` as a height or a time.
    pub fn cut(&self) -> Result<Option<When>, Failure> {
        Ok(self.to.map(|to| when::in_blocks(to, false)).transpose()?)
    }

    /// The options that have `raftbankd` restore the backup in `dir`.
    pub fn flags(&self, dir: &Path) -> Result<Vec<OsString>, Failure> {
        let mut flags = vec![flag("--restore", dir)];
        flags.extend(self.keys.iter().map(|keys| flag("--keys", keys)));
        flags.extend(self.from.iter().map(|copy| flag("--from", copy)));
        match self.cut()? {
            Some(When::Height(height)) => flags.push(format!("--to-height={height}").into()),
            Some(When::Time(time_ms)) => flags.push(format!("--to-time-ms={time_ms}").into()),
            Some(When::Day(_)) => unreachable!("a day was turned into a time"),
            None => {}
        }
        Ok(flags)
    }

    /// These options for a shell, each after a space. They mean the same later, and in another directory.
    pub fn for_shell(&self) -> Result<String, Failure> {
        let options = [("--keys", &self.keys), ("--from", &self.from)];
        let paths: String =
            options.iter().filter_map(|(name, path)| Some(format!(" {name} {}", shell_path(path.as_ref()?)))).collect();
        Ok(match self.cut()? {
            Some(When::Height(height)) => format!("{paths} --to block:{height}"),
            Some(When::Time(time_ms)) => format!("{paths} --to {}", when::utc(time_ms)),
            Some(When::Day(_)) => unreachable!("a day was turned into a time"),
            None => paths,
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
pub fn flag(name: &str, path: &Path) -> OsString {
    [name.as_ref(), path.as_os_str()].join(OsStr::new("="))
}

pub fn run(context: &Context, args: RestoreArgs) -> Result<(), Failure> {
    let mut flags = args.options.flags(&args.dir)?;
    flags.extend(args.config.map(|config| flag("--config", &config)));
    if args.dry_run {
        flags.push("--dry-run".into());
    }
    raftbankd::run(context.out, &flags.iter().map(OsString::as_os_str).collect::<Vec<_>>(), "not_restored")
}
