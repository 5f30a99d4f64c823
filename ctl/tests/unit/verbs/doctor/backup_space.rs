use std::fs;
use std::path::Path;
use std::time::Duration;

use bankctl::internals::verbs::doctor::backup_space::*;
use raftbank_api::{Finding, Level};

#[test]
fn backups_are_named_if_they_share_a_disk_that_lacks_space() {
    let dir = tempfile::tempdir().unwrap();
    let is_named = |level, data_dir: &Path| {
        let mut finding = Finding { level, ..Finding::warning("disk.space", "1 MiB free", "free up space") };
        explain(&mut finding, data_dir, dir.path(), Duration::from_secs(600));
        finding.message.contains("the backups in") && finding.remedy.unwrap().contains("BACKUP_KEEP")
    };
    assert!(!is_named(Level::Warning, dir.path()), "there are none");
    fs::create_dir(dir.path().join("000001")).unwrap();
    fs::write(dir.path().join("000001/blocks"), [1; 8_192]).unwrap();
    assert!(is_named(Level::Warning, dir.path()) && is_named(Level::Problem, dir.path()));
    assert!(!is_named(Level::Ok, dir.path()) && !is_named(Level::Warning, Path::new("/proc")));
}
