//! A writer in a child process that is killed or runs out of disk space.

use crate::aged;
use crate::common::{self, ModelLog};
use raftbank_consensus::{HardState, Write};
use raftbank_store::{Batch, Limits, Reader, SledStore, Store};
use std::{
    io::{BufRead, BufReader, Write as _},
    path::Path,
    process::{Command, Stdio},
};

/// The child's data directory. Without it, `child_writer` does nothing.
const CHILD_DIR: &str = "RAFTBANK_STORE_TEST_CHILD_DIR";
/// If set, the child seals ranges and flushes the index all the time.
const CHILD_SMALL: &str = "RAFTBANK_STORE_TEST_CHILD_SMALL";

/// The child process of the other tests. It writes blocks and prints the index of each once it is synced, until it is
/// killed or fails. On an error it prints `exit` and the exit code.
#[test]
fn child_writer() {
    let Some(dir) = std::env::var_os(CHILD_DIR) else { return };
    let limits = if std::env::var_os(CHILD_SMALL).is_some() { aged::SMALL } else { Limits::default() };
    let (mut store, reader, opened) =
        SledStore::open_watched(Path::new(&dir), &common::expected(), limits, |_| ()).unwrap();
    let mut chain = ModelLog::new();
    let mut applied = opened.applied;
    let mut out = std::io::stdout();
    let mut write_forever = || -> Result<(), raftbank_store::StoreError> {
        if opened.durable.hard.term == 0 {
            let hard = Write::Hard(HardState { term: 1, vote: None });
            store.write(&Batch { writes: vec![hard], ..Batch::default() })?;
        }
        loop {
            let next = chain.last_index() + 1;
            let request = chain.put(&format!("key-{}", next % 50), if next.is_multiple_of(10) { 65_536 } else { 500 });
            chain.block(1, vec![request]);
            if next <= opened.durable.last_index {
                continue;
            }
            let mut batch = chain.append_batch(next);
            batch.state = (applied + 1..next).map(|index| chain.applied(index)).collect();
            applied = next - 1;
            store.write(&batch)?;
            store.sync()?;
            writeln!(out, "\nsynced {next}").unwrap();
            out.flush().unwrap();
        }
    };
    let Err(error) = write_forever() else { return };
    writeln!(out, "\nexit {} {error}", error.exit_code()).unwrap();
    assert_eq!(store.sync().unwrap_err().exit_code(), 7);
    drop(reader);
    // Like the daemon, do not flush again after a failure.
    std::mem::forget(store);
}

fn child(shell: &str, dir: &Path) -> std::process::Child {
    let test = std::env::current_exe().unwrap();
    Command::new("sh")
        .arg("-c")
        .arg(format!("{shell} exec \"$0\" --exact process::child_writer --nocapture"))
        .arg(test)
        .env(CHILD_DIR, dir)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

/// Parses a line of the form `synced N`.
fn synced(line: &str) -> Option<u64> {
    line.strip_prefix("synced ")?.parse().ok()
}

#[test]
fn killed_writer_loses_no_synced_record() {
    assert_eq!(kill_repeatedly("", 6), 0);
}

#[test]
fn writer_killed_during_seals_and_flushes_loses_no_synced_record() {
    assert!(kill_repeatedly(&format!("export {CHILD_SMALL}=1;"), common::rounds(4, 12)) >= 5);
}

/// Returns how many ranges were sealed.
fn kill_repeatedly(shell: &str, rounds: u64) -> u64 {
    let base = tempfile::tempdir().unwrap();
    SledStore::create(base.path(), &common::meta(), &common::genesis()).unwrap();
    let mut acknowledged = 0;
    let mut ranges = 0;
    for round in 0..rounds {
        let mut writer = child(shell, base.path());
        let lines = BufReader::new(writer.stdout.take().unwrap()).lines();
        let mut progress = 0;
        for line in lines {
            if let Some(index) = synced(&line.unwrap()) {
                acknowledged = index;
                progress += 1;
                if progress == 5 + round * 9 {
                    break;
                }
            }
        }
        assert!(progress > 0, "the child wrote nothing in round {round}");
        // SIGKILL, by the handle of our own child.
        writer.kill().unwrap();
        writer.wait().unwrap();
        let (store, reader, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
        assert!(opened.durable.last_index >= acknowledged, "{} < {acknowledged}", opened.durable.last_index);
        // The previous record was marked as applied in the same sync.
        assert!(opened.applied + 1 >= acknowledged, "{} < {acknowledged} - 1", opened.applied);
        let records: Vec<_> = reader.walk(0, 1 << 20).map(Result::unwrap).collect();
        assert_eq!(records.len() as u64, opened.durable.last_index + 1);
        assert!(opened.notes.iter().any(|note| note.contains("did not shut down cleanly")));
        assert!(aged::stored(&reader).unwrap() == records);
        ranges = reader.log_usage().0;
        drop((store, reader));
    }
    ranges
}

/// `ulimit -f` stands in for a full disk: the file cannot grow, and the signal for it is ignored.
#[test]
#[ignore = "slow"]
fn full_disk_is_an_io_error_not_corruption() {
    let base = tempfile::tempdir().unwrap();
    SledStore::create(base.path(), &common::meta(), &common::genesis()).unwrap();
    // In blocks of 512 bytes: 48 MiB, three segments.
    let mut writer = child("trap '' XFSZ; ulimit -f 98304;", base.path());
    let mut acknowledged = 0;
    let mut ending = String::new();
    for line in BufReader::new(writer.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        acknowledged = synced(&line).unwrap_or(acknowledged);
        if line.starts_with("exit ") {
            ending = line;
            break;
        }
    }
    writer.kill().unwrap();
    writer.wait().unwrap();
    assert!(ending.starts_with("exit 7"), "after {acknowledged} records: {ending}");
    assert!(acknowledged > 0);
    // The directory is intact: given space, it opens with everything that was synced.
    let (_store, reader, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
    assert!(opened.durable.last_index >= acknowledged);
    let records: Vec<_> = reader.walk(0, 1 << 20).map(Result::unwrap).collect();
    assert_eq!(records.len() as u64, opened.durable.last_index + 1);
}
