//! `backup` and `backup verify`.

mod take;
mod verify;

use std::io::ErrorKind;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use raftbank_api::FailKind;
use raftbank_backup::Error;

use crate::context::Context;
use crate::failure::Failure;
use crate::files;

/// `backup`.
#[derive(Clone, Debug, Args)]
#[command(
    subcommand_negates_reqs = true,
    after_help = "\
The first run copies the whole chain, and later runs add only new blocks, as files that never change. A backup covers \
every write acknowledged before it began; without a quorum it exits with code 4. An interrupted run resumes. A backup \
contains no private key.

Examples:
  bankctl backup /var/backups/raftbank
  bankctl backup verify /var/backups/raftbank --keys keys.txt"
)]
pub struct BackupArgs {
    /// The backup directory. It is created if it does not exist.
    #[arg(required = true)]
    dir: Option<PathBuf>,
    /// Without asking a quorum, copy what this node has. Recent payments may be missing, and the backup is marked so.
    #[arg(long)]
    local: bool,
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
        /// The backup directory.
        dir: PathBuf,
        /// A keys file that you trust. Without it, damage is detected but a complete forgery is not.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
    },
}

pub async fn run(context: &mut Context, args: BackupArgs) -> Result<(), Failure> {
    match args {
        BackupArgs { dir: Some(dir), local, action: None } => take::run(context, &dir, local).await,
        BackupArgs { dir: None, local: false, action: Some(Action::Verify { dir, keys }) } => {
            verify::run(context, &dir, keys.as_deref())
        }
        _ => Err(Failure::usage("usage", "use either `backup DIR [--local]` or `backup verify DIR [--keys FILE]`")),
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        match error {
            Error::Corrupt { .. } => files::not_valid("backup_corrupt", message).hint(
                "use another copy. If only the newest increment is affected, move its directory away: the rest is a \
                 valid, older backup",
            ),
            Error::Untrusted(_) => files::not_valid("backup_untrusted", message)
                .hint("check that the keys file is this cluster's: a restore or --refound needs a new one"),
            Error::Diverged(_) => files::not_valid("backup_diverged", message).hint(
                "keep this backup, compare the nodes with bankctl verify and bankctl diff, and back up into a new \
                 directory",
            ),
            Error::Newer(_) => files::newer(message),
            Error::Refused { code: code @ "other_cluster", .. } => Self::usage(code, message)
                .hint("use a new directory; a restored or refounded cluster has a new identity and needs one too"),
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
