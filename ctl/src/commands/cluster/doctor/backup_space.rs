//! The part that the timer's backups have in a disk that is filling up.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_api::{Finding, Level};

use crate::local::space::disk_usage;
use crate::output::describe::bytes;

/// Adds the backups in `dirs` to a finding about a lack of space, if they are on the file system of `data_dir`. It
/// spends at most `limit` on measuring each directory.
pub fn explain(finding: &mut Finding, data_dir: &Path, dirs: &[PathBuf], limit: Duration) {
    if finding.level < Level::Warning {
        return;
    }
    let device = |path: &Path| fs::metadata(path).ok().map(|metadata| metadata.dev());
    let mut first_named = None;
    for dir in dirs.iter().filter(|dir| device(dir) == device(data_dir)) {
        let (used, is_complete) = disk_usage(dir, Instant::now() + limit);
        if used > 0 {
            let bound = if is_complete { "" } else { "at least " };
            finding.message += &format!("; the backups in {} take {bound}{}", dir.display(), bytes(used));
            first_named.get_or_insert(dir);
        }
    }
    if let Some(dir) = first_named
        && let Some(remedy) = &mut finding.remedy
    {
        *remedy += &format!(
            ". To keep fewer backups, run bankctl backup prune {} --keep 1, and lower BACKUP_KEEP (backup.md, Settings)",
            dir.display()
        );
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_named_if_they_share_a_disk_that_lacks_space() {
        let dir = tempfile::tempdir().unwrap();
        let is_named = |level, data_dir: &Path| {
            let mut finding = Finding { level, ..Finding::warning("disk.space", "1 MiB free", "free up space") };
            explain(&mut finding, data_dir, &[dir.path().to_owned()], Duration::from_secs(600));
            finding.message.contains("the backups in") && finding.remedy.unwrap().contains("BACKUP_KEEP")
        };
        assert!(!is_named(Level::Warning, dir.path()), "there are none");
        fs::create_dir(dir.path().join("000001")).unwrap();
        fs::write(dir.path().join("000001/blocks"), [1; 8_192]).unwrap();
        assert!(is_named(Level::Warning, dir.path()));
        assert!(is_named(Level::Problem, dir.path()));
        assert!(!is_named(Level::Ok, dir.path()));
        assert!(!is_named(Level::Warning, Path::new("/proc")));
    }
}
