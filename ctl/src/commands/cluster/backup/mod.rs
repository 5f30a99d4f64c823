//! `backup`, `backup verify` and `backup prune`.

mod destination;
mod prune;
mod rotation;
mod take;
mod verify;

use std::io::ErrorKind;
use std::num::NonZeroUsize;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use raftbank_api::{FailKind, codes};
use raftbank_backup::Error;

use self::rotation::Rotation;
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::users;

/// `backup`.
#[derive(Clone, Debug, Args)]
#[command(
    subcommand_negates_reqs = true,
    after_help = "\
The first run copies the whole chain, and later runs add only new blocks, as files that never change. A backup covers \
every write acknowledged before it began; without a quorum it exits with code 4. An interrupted run resumes. A backup \
contains no private key.

With --rotate, as raftbank-backup.timer runs it, DIR gets a subdirectory for each full backup. Every command that is \
given such a directory uses its newest backup.

Examples:
  bankctl backup /srv/backup
  bankctl backup /var/backups/raftbank --rotate 30d --keep 3
  bankctl backup verify /var/backups/raftbank --keys keys.txt"
)]
pub struct BackupArgs {
    /// The backup directory. It is created if it does not exist; write a new name that looks like a verb as ./NAME.
    #[arg(required = true)]
    dir: Option<PathBuf>,
    /// Without asking a quorum, copy what this node has. Recent payments may be missing, and the backup is marked as
    /// local.
    #[arg(long)]
    local: bool,
    #[command(flatten)]
    rotation: Rotation,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Verify a backup offline
    #[command(after_help = "\
Checks every file's checksum, the hash chain and the quorum's signatures. Exits with code 6 and the file's name if one is \
changed, truncated or missing.

Example:
  bankctl backup verify /var/backups/raftbank --keys keys.txt")]
    Verify {
        /// The backup. For a directory of backups, the newest backup is used.
        dir: PathBuf,
        /// A keys file that you trust. Without it, corruption is detected but a complete forgery is not.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
        /// Report the outcome to the node, for `doctor` and the alerts. raftbank-backup-verify.timer does this daily.
        #[arg(long)]
        record: bool,
    },
    /// Delete old backups; needs no running node
    #[command(after_help = "\
A backup is deleted only after the newest one has been verified, and found to contain all of its blocks.

Example:
  bankctl backup prune /var/backups/raftbank --keep 1")]
    Prune {
        /// The directory of backups.
        dir: PathBuf,
        /// How many intact backups to keep.
        #[arg(long, value_name = "COUNT", value_parser = rotation::count)]
        keep: NonZeroUsize,
    },
}

pub async fn run(context: &mut Context, args: BackupArgs) -> Result<(), Failure> {
    let (dir, result) = match (&args.dir, &args.action) {
        (Some(dir), None) => (dir, take::run(context, dir, args.local, &args.rotation).await),
        (None, Some(Action::Verify { dir, keys, record })) if !args.local && !args.rotation.is_given() => {
            (dir, verify::run(context, dir, keys.as_deref(), *record).await)
        }
        (None, Some(Action::Prune { dir, keep })) if !args.local && !args.rotation.is_given() => {
            (dir, prune::run(context.out, dir, *keep))
        }
        _ => {
            let message = "use `backup DIR [--local | --rotate AGE]`, `backup verify DIR [--keys FILE] [--record]` or \
                           `backup prune DIR --keep COUNT`";
            return Err(Failure::usage("usage", message));
        }
    };
    result.map_err(|failure| with_ownership_repair(failure, dir))
}

/// Up to 0.3.0, root kept what it wrote into another user's backup directory.
fn with_ownership_repair(mut failure: Failure, dir: &Path) -> Failure {
    let user = rustix::process::geteuid().as_raw();
    let is_foreign = |path: &Path| path.symlink_metadata().is_ok_and(|metadata| metadata.uid() != user);
    let is_increment = |name: &str| name == "partial" || name.len() == 6 && name.parse::<u32>().is_ok();
    let increments = |dir: PathBuf| {
        let entries = dir.read_dir().into_iter().flatten().flatten();
        entries.filter(|it| it.file_name().to_str().is_some_and(is_increment)).map(|it| it.path()).chain([dir])
    };
    let parents = || raftbank_backup::backups(dir).unwrap_or_default().into_iter().chain([dir.join("")]);
    if failure.code == codes::UNWRITABLE
        && dir.metadata().is_ok_and(|metadata| metadata.uid() == user)
        && let Some(found) = parents().flat_map(increments).find(|path| path != dir && is_foreign(path))
    {
        let user = users::user(user);
        let dir = dir.join("");
        let found = found.display();
        let dir = dir.display();
        failure.message += &format!("; {found} belongs to another user. As root, run `chown -R {user} {dir}`");
    }
    failure
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        match error {
            Error::Corrupt { .. } => files::not_valid("backup_corrupt", message).hint(
                "`bankctl restore DIR --dry-run` shows how much of it can be restored. Take further backups with \
                 --rotate, as the timer does, or into a new directory",
            ),
            Error::Untrusted(_) => files::not_valid("backup_untrusted", message)
                .hint("check that the keys file is this cluster's: a restore or --refound needs a new one"),
            Error::Diverged(_) => files::not_valid("backup_diverged", message).hint(
                "keep this backup, compare the nodes with bankctl verify and bankctl diff, and back up into a new \
                 directory",
            ),
            Error::Newer(_) => files::newer(message),
            Error::Refused { code: code @ "other_cluster", .. } => Self::usage(code, message).hint(
                "after a restore or --refound, the timer's next run or `backup DIR --rotate now` begins a new backup",
            ),
            Error::Refused { code, .. } => Self::usage(code, message),
            Error::Io { source, .. } => match source.kind() {
                ErrorKind::PermissionDenied | ErrorKind::NotADirectory | ErrorKind::ReadOnlyFilesystem => {
                    Self::usage("unwritable", message)
                }
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Self::new(FailKind::Internal, "disk", message)
                    .hint("earlier backups are intact; free some space and run this again to resume"),
                _ => Self::new(FailKind::Internal, "disk", message),
            },
        }
    }
}
