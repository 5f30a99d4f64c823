//! A backup's manifest: no content crashes the reader. The checksum is appended, or the parser would never be reached.
#![no_main]

use std::fs;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;
use raftbank_backup::Backup;
use raftbank_ledger::Hash;
use tempfile::TempDir;

/// One increment, with empty files under the names that the seed lists.
static BACKUP: LazyLock<TempDir> = LazyLock::new(|| {
    let dir = tempfile::tempdir().expect("a temporary directory");
    fs::create_dir(dir.path().join("000001")).expect("writable");
    for name in ["keys.txt", "checkpoint.txt", "000000000000-000000000001.blocks.gz"] {
        fs::write(dir.path().join("000001").join(name), "").expect("writable");
    }
    dir
});

fuzz_target!(|body: &str| {
    let manifest = format!("{body}# sha256 {}\n", Hash::of(&[body.as_bytes()]));
    fs::write(BACKUP.path().join("000001/manifest.toml"), manifest).expect("writable");
    let Ok(backup) = Backup::open(BACKUP.path()) else { return };
    assert_eq!(backup.last().manifest.bytes(), 0, "sizes are checked against the files");
    assert!(backup.last().keys().is_err(), "the keys file is empty");
});
