//! `backup --rotate`: decides when a new full backup begins, and prunes the old ones.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raftbank_api::BackupEvent;
use raftbank_backup::{Backup, CHUNK_BYTES, Error, Increment, Surplus, Writer};
use raftbank_client::NodeClient;
use raftbank_ledger::Hash;
use raftbank_os::time::now_ms;
use raftbank_os::write::{Owner, replace};

use crate::failure::Failure;
use crate::files;
use crate::output::describe::bytes;
use crate::output::{note, progress};

/// Shorter ages are mistakes, such as `1m` for a month, that would fill the disk.
const AGE_MIN: Duration = Duration::from_secs(24 * 3_600);
/// Fits a checksum and a path.
const STATE_BYTES_MAX: usize = 8_192;

/// The options of a directory with several backups.
#[derive(Clone, Debug, Args)]
pub struct Rotation {
    /// Begin a new full backup in a subdirectory when the newest is this old, or cannot be continued: 30d, now or never.
    #[arg(long, value_name = "AGE", value_parser = age, conflicts_with = "local")]
    rotate: Option<Duration>,
    /// Delete all but this many intact backups, once the newest is verified to contain them. The default is all.
    #[arg(long, value_name = "COUNT", value_parser = count, requires = "rotate", conflicts_with = "local")]
    keep: Option<NonZeroUsize>,
    /// A file outside DIR that records the last increment. If that increment is lost, a new backup begins.
    #[arg(long, value_name = "FILE", requires = "rotate", conflicts_with = "local")]
    state: Option<PathBuf>,
}

fn age(text: &str) -> Result<Duration, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "now" => Ok(Duration::ZERO),
        "never" => Ok(Duration::MAX),
        _ => humantime::parse_duration(text.trim()).ok().filter(|age| *age >= AGE_MIN).ok_or_else(|| {
            "expected an age of at least a day, such as 30d or 2weeks; or now, or never (BACKUP_ROTATE)".to_owned()
        }),
    }
}

pub fn count(text: &str) -> Result<NonZeroUsize, String> {
    match text.trim() {
        text if text.eq_ignore_ascii_case("all") => Ok(NonZeroUsize::MAX),
        text => text.parse().map_err(|_| "expected a number of backups, 1 or more; or all (BACKUP_KEEP)".to_owned()),
    }
}

/// Why a new backup begins.
enum Reason {
    First,
    Age,
    Identity,
    /// The backup is damaged, or the chain does not continue it.
    Fault(String),
}

impl Rotation {
    pub fn is_given(&self) -> bool {
        self.rotate.is_some() || self.keep.is_some() || self.state.is_some()
    }

    /// Continues the newest backup or begins one. `height` is the cluster's, as a quorum has confirmed it.
    pub async fn open(
        &self,
        node: &NodeClient,
        dir: &Path,
        cluster: Hash,
        height: u64,
        reserve: u64,
    ) -> Result<Writer, Failure> {
        let reason = match Writer::open(dir, cluster, CHUNK_BYTES) {
            Ok(writer) if self.rotate.is_none() => return Ok(writer),
            Err(error) if self.rotate.is_none() => return Err(error.into()),
            Ok(writer) => match writer.backup() {
                None => Reason::First,
                Some(backup) => match self.reason(node, backup, height, reserve).await? {
                    Some(reason) => reason,
                    None => return Ok(writer),
                },
            },
            Err(Error::Refused { code: "other_cluster", .. }) => Reason::Identity,
            Err(error) if error.is_damage() => Reason::Fault(error.to_string()),
            Err(error) => return Err(error.into()),
        };
        match reason {
            Reason::First => {}
            Reason::Age => note("beginning a new full backup, which is due"),
            Reason::Identity => note("beginning a new full backup, because the cluster has a new identity"),
            Reason::Fault(why) => {
                note(&format!(
                    "warning: beginning a new full backup, because the last backup cannot be continued: {why}"
                ));
                // Raises the alert, because the daily verification will only see the new backup.
                let _ = node.record_backup(BackupEvent::Verified { passed: false }).await;
                keep_as_evidence(dir, &why);
            }
        }
        Ok(Writer::fresh(dir, cluster, CHUNK_BYTES, now_ms(), rand::random())?)
    }

    async fn reason(
        &self,
        node: &NodeClient,
        backup: &Backup,
        height: u64,
        reserve: u64,
    ) -> Result<Option<Reason>, Failure> {
        let tip = backup.last().tip();
        let name = backup.dir().display();
        if tip.height > height || node.block(tip.height).await?.hash() != tip.hash {
            let why = format!("the chain was rolled back or rewritten, and lacks block {} of {name}", tip.height);
            return Ok(Some(Reason::Fault(why)));
        }
        // Another increment under a lost one's number would break the off-site copy.
        if self.last_written(backup).is_some_and(|last| backup.increments().iter().all(|it| it.checksum != last)) {
            return Ok(Some(Reason::Fault(format!("{name} lacks the increment that was written last"))));
        }
        let began_ms = backup.increments()[0].manifest.created_ms;
        let verification = node.storage().await.ok().and_then(|storage| storage.backup_verification);
        // The failure may concern another directory, or have been repaired.
        if verification.is_some_and(|last| last.passed == Some(false) && last.time_ms >= began_ms) {
            let mut progress = progress("blocks");
            match backup.verify(None, |block| progress(block.header.height, tip.height)) {
                Err(error) if error.is_damage() => return Ok(Some(Reason::Fault(error.to_string()))),
                result => drop(result?),
            }
        }
        if self.rotate.is_none_or(|age| Duration::from_millis(now_ms().abs_diff(began_ms)) < age) {
            return Ok(None);
        }
        // The disk may be the node's too, so half of what is free stays free.
        let needed = backup.bytes().saturating_mul(2).saturating_add(reserve);
        if rustix::fs::statvfs(backup.dir()).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < needed) {
            note(&format!("warning: continuing {name}: a new full backup is due, but needs {} free", bytes(needed)));
            return Ok(None);
        }
        Ok(Some(Reason::Age))
    }

    /// The checksum of the increment that was written last, if the state file says that it went into this backup.
    fn last_written(&self, backup: &Backup) -> Option<Hash> {
        let text = files::text(self.state.as_deref()?, STATE_BYTES_MAX).ok()?;
        let (checksum, increment) = text.strip_suffix('\n')?.split_once(' ')?;
        if Path::new(increment).parent() != Some(backup.dir()) {
            return None;
        }
        checksum.parse().ok()
    }

    /// Records in the state file which increment was written last, so that the next run notices if it is gone.
    pub fn save_last_written(&self, increment: &Increment) {
        let Some(path) = &self.state else { return };
        let line = format!("{} {}\n", increment.checksum, increment.dir.display());
        if let Err(error) = replace(path, line.as_bytes(), None, Owner::Writer) {
            note(&format!("warning: the backup is complete, but {} cannot be written: {error}", path.display()));
        }
    }

    /// Deletes the backups that `--keep` does not keep, and returns their directories.
    pub async fn prune(&self, node: &NodeClient, dir: &Path, height: u64) -> Result<Vec<PathBuf>, Failure> {
        let Some(keep) = self.keep else { return Ok(Vec::new()) };
        let mut surplus = surplus_in_chain(node, dir, keep, height).await?;
        let damage = if surplus.is_empty() { Vec::new() } else { raftbank_backup::verify_kept(dir, keep)? };
        if !damage.is_empty() {
            for error in damage {
                note(&format!("warning: an older backup is damaged, and does not count towards --keep: {error}"));
            }
            surplus = surplus_in_chain(node, dir, keep, height).await?;
        }
        let mut progress = progress("blocks");
        let pruned = raftbank_backup::prune(dir, &surplus, |reached| progress(reached, height));
        if pruned.as_ref().is_err_and(Error::is_damage) {
            // The next run then begins a new backup.
            let _ = node.record_backup(BackupEvent::Verified { passed: false }).await;
        }
        Ok(pruned?)
    }
}

/// A backup with blocks that the chain lacks stays for good. Asking the node spares a verification in every run.
async fn surplus_in_chain(
    node: &NodeClient,
    dir: &Path,
    keep: NonZeroUsize,
    height: u64,
) -> Result<Vec<Surplus>, Failure> {
    let mut surplus = Vec::new();
    for old in raftbank_backup::surplus(dir, keep)? {
        if old.tip.height <= height && node.block(old.tip.height).await?.hash() == old.tip.hash {
            surplus.push(old);
        }
    }
    Ok(surplus)
}

/// Marks the newest backup in `dir`, so that pruning spares it.
fn keep_as_evidence(dir: &Path, why: &str) {
    if let Err(error) = Backup::newest(dir).and_then(|backup| raftbank_backup::mark_damaged(dir, &backup, why)) {
        note(&format!("warning: that backup may be pruned: {error}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_would_fill_the_disk_or_keep_nothing_are_refused() {
        for (text, days) in [("30d", 30), (" 30 days\r", 30), ("2weeks", 14), ("24h", 1), ("Now", 0)] {
            assert_eq!(age(text), Ok(AGE_MIN * days), "{text}");
        }
        assert_eq!((age("never"), count("All")), (Ok(Duration::MAX), Ok(NonZeroUsize::MAX)));
        assert!(["1m", "30", "0", "", "-1d", "monthly"].into_iter().all(|text| age(text).is_err()));
        assert!(["0", "-1", "", "30d", "none"].into_iter().all(|text| count(text).is_err()));
    }
}
