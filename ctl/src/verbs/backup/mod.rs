//! `backup`, `backup verify` and `backup name`.

mod destination;
mod take;
mod verify;

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use raftbank_api::FailKind;
use raftbank_backup::{Backup, Error};
use raftbank_client::when;
use serde_json::json;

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

Examples:
  bankctl backup /var/backups/raftbank
  bankctl backup verify /var/backups/raftbank --keys keys.txt"
)]
pub struct BackupArgs {
    /// The backup directory. It is created if it does not exist; write a new name that looks like a verb as ./NAME.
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
        /// A keys file that you trust. Without it, corruption is detected but a complete forgery is not.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
        /// Report the outcome to the node, for `doctor` and the alerts. raftbank-backup-verify.timer does this daily.
        #[arg(long)]
        record: bool,
    },
    /// Print a name that no other backup has, for its off-site copy
    #[command(after_help = "\
The name is the time of the first increment and the start of its checksum. It stays the same as the backup grows. Every \
backup numbers its increments from 000001, so two must never be copied into the same directory.

Example:
  name=$(bankctl backup name /var/backups/raftbank) &&
    rsync -a --ignore-existing --mkpath --exclude partial /var/backups/raftbank/ vault:raftbank/$name/")]
    Name {
        /// The backup directory.
        dir: PathBuf,
    },
}

pub async fn run(context: &mut Context, args: BackupArgs) -> Result<(), Failure> {
    let (dir, result) = match &args {
        BackupArgs { dir: Some(dir), local, action: None } => (dir, take::run(context, dir, *local).await),
        BackupArgs { dir: None, local: false, action: Some(Action::Verify { dir, keys, record }) } => {
            (dir, verify::run(context, dir, keys.as_deref(), *record).await)
        }
        BackupArgs { dir: None, local: false, action: Some(Action::Name { dir }) } => (dir, print_name(context, dir)),
        _ => {
            let message =
                "use `backup DIR [--local]`, `backup verify DIR [--keys FILE] [--record]` or `backup name DIR`";
            return Err(Failure::usage("usage", message));
        }
    };
    result.map_err(|failure| with_ownership_repair(failure, dir))
}

fn print_name(context: &Context, dir: &Path) -> Result<(), Failure> {
    let backup = Backup::open(dir)?;
    let time = when::utc(backup.increments()[0].manifest.created_ms);
    let time: String = time.chars().take_while(|&c| c != '.').filter(char::is_ascii_alphanumeric).collect();
    let name = format!("{time}Z-{}", &backup.id().to_string()[..12]);
    context.out.result(json!({ "name": name }), || name.clone());
    Ok(())
}

/// Up to 0.3.0, root kept what it wrote into another user's backup directory.
fn with_ownership_repair(mut failure: Failure, dir: &Path) -> Failure {
    let user = rustix::process::geteuid().as_raw();
    let is_foreign = |path: &Path| path.symlink_metadata().is_ok_and(|metadata| metadata.uid() != user);
    let is_increment = |name: &str| name == "partial" || name.len() == 6 && name.parse::<u32>().is_ok();
    let mut increments = dir.read_dir().into_iter().flatten().flatten();
    if failure.code == "unwritable"
        && dir.metadata().is_ok_and(|metadata| metadata.uid() == user)
        && let Some(found) =
            increments.find(|it| it.file_name().to_str().is_some_and(is_increment) && is_foreign(&it.path()))
    {
        let (found, user, dir) = (found.path(), users::user(user), dir.join(""));
        let (found, dir) = (found.display(), dir.display());
        failure.message += &format!("; {found} belongs to another user. As root, run `chown -R {user} {dir}`");
    }
    failure
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        match error {
            Error::Corrupt { .. } => files::not_valid("backup_corrupt", message).hint(
                "use another copy, and take further backups into a new directory. If only the newest increment is \
                 affected, the rest can be restored once its directory is moved away",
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
