//! Logging in journald's native protocol, to a socket of the test that is mounted in the journal's place. Needs root,
//! for a mount namespace.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use raftbank_tests::process::open_log;
use raftbank_tests::wait::POLL_TIMEOUT;

use super::fixture::{Fixture, transfer};

/// A stand-in for `/run` with the journal's socket.
struct Journal {
    run: PathBuf,
    socket: UnixDatagram,
}

impl Journal {
    /// Reports a skip and returns `None` without mount namespaces.
    fn create(cluster: &Fixture) -> Option<Self> {
        let tried = Command::new("unshare").args(["-m", "mount", "--bind", "/tmp", "/run"]).output();
        if !tried.is_ok_and(|output| output.status.success()) {
            raftbank_os::skipped("mount namespaces are unavailable");
            return None;
        }
        let run = cluster.file("run");
        std::fs::create_dir_all(run.join("systemd/journal")).unwrap();
        let socket = UnixDatagram::bind(run.join("systemd/journal/socket")).unwrap();
        socket.set_read_timeout(Some(POLL_TIMEOUT)).unwrap();
        Some(Self { run, socket })
    }

    /// Starts the node with this `/run`. If `journaled`, `JOURNAL_STREAM` names its standard error.
    fn start(&self, cluster: &mut Fixture, journaled: bool) {
        let metadata = open_log(&cluster.log_file(0)).unwrap().metadata().unwrap();
        let inode = if journaled { metadata.ino() } else { metadata.ino() + 1 };
        let stream = format!("{}:{inode}", metadata.dev());
        let mut command = Command::new("unshare");
        command.args(["-m", "sh", "-c", "mount --bind \"$0\" /run && exec \"$@\""]).arg(&self.run);
        let node = cluster.command(0);
        command.arg(node.get_program()).args(node.get_args());
        command.env("JOURNAL_STREAM", stream).env("RAFTBANKD_LOG__LEVEL", "debug");
        cluster.spawn(0, command);
    }

    /// Skips entries until a message contains `wanted`.
    fn wait_for(&self, wanted: &str) -> BTreeMap<String, String> {
        let started = Instant::now();
        let mut bytes = vec![0; 1 << 16];
        loop {
            let length = self.socket.recv(&mut bytes).unwrap_or_else(|error| panic!("no {wanted:?}: {error}"));
            let entry = entry(&bytes[..length]);
            if entry.get("MESSAGE").is_some_and(|message| message.contains(wanted)) {
                return entry;
            }
            assert!(started.elapsed() < POLL_TIMEOUT, "no {wanted:?}; the last was {entry:?}");
        }
    }
}

/// An entry's fields: `NAME=value`, or `NAME`, a line break, the value's length in eight bytes, and the value.
fn entry(mut bytes: &[u8]) -> BTreeMap<String, String> {
    let mut fields = BTreeMap::new();
    while let Some(end) = bytes.iter().position(|byte| *byte == b'\n') {
        let line = &bytes[..end];
        let rest = &bytes[end + 1..];
        let line = String::from_utf8_lossy(line).into_owned();
        if let Some((name, value)) = line.split_once('=') {
            fields.insert(name.to_owned(), value.to_owned());
            bytes = rest;
        } else {
            let (length, rest) = rest.split_first_chunk::<8>().expect("a length");
            let length = usize::try_from(u64::from_le_bytes(*length)).unwrap();
            fields.insert(line, String::from_utf8_lossy(&rest[..length]).into_owned());
            bytes = &rest[length + 1..];
        }
    }
    fields
}

#[tokio::test]
async fn lines_have_priorities_and_fields() {
    let mut cluster = Fixture::new(1).await;
    let Some(journal) = Journal::create(&cluster) else { return };
    journal.start(&mut cluster, true);
    let is = |entry: &BTreeMap<String, String>, name: &str, value: &str| {
        assert_eq!(entry.get(name).map(String::as_str), Some(value), "{name} of {entry:?}");
    };
    let starts = journal.wait_for("starting node=");
    is(&starts, "PRIORITY", "6");
    is(&starts, "SYSLOG_IDENTIFIER", "raftbankd");
    is(&starts, "TARGET", "raftbankd::server");
    is(&starts, "RAFTBANK_HEIGHT", "0");
    let role = journal.wait_for("role changed role=\"leader\"");
    is(&role, "PRIORITY", "5");
    is(&role, "RAFTBANK_NODE", "n1");
    is(&role, "RAFTBANK_ROLE", "leader");
    is(&role, "RAFTBANK_TERM", "1");

    cluster.pay(0, "j-1").await;
    let block = journal.wait_for("block committed height=1");
    is(&block, "RAFTBANK_HEIGHT", "1");
    is(&block, "RAFTBANK_REQUESTS", "1");
    let balance = journal.wait_for("balance");
    is(&balance, "PRIORITY", "7");

    // A reload is logged here too. The environment variable still overrides the file's level.
    cluster.signal(0, libc::SIGHUP).unwrap();
    is(&journal.wait_for("logging reloaded"), "PRIORITY", "6");
    cluster.reconfigure(0, "[relay]", "[log]\ncolour = 1\n[relay]");
    cluster.signal(0, libc::SIGHUP).unwrap();
    is(&journal.wait_for("reload failed"), "PRIORITY", "3");
    assert_eq!(cluster.log(0), "", "nothing is logged twice");

    cluster.signal(0, libc::SIGTERM).unwrap();
    is(&journal.wait_for("stopped on request"), "PRIORITY", "6");
    assert_eq!(cluster.exit_code(0).await, 0);

    // The configuration is now invalid. The error precedes logging setup, but still has a priority.
    journal.start(&mut cluster, true);
    assert_eq!(cluster.exit_code(0).await, 2);
    assert!(cluster.log(0).starts_with("<3>raftbankd: "), "{}", cluster.log(0));
}

#[tokio::test]
#[ignore = "slow"]
async fn stalled_or_missing_journal_does_not_block_the_node() {
    let mut cluster = Fixture::new(1).await;
    let Some(journal) = Journal::create(&cluster) else { return };
    // Nothing reads the socket, so it soon fills up.
    journal.start(&mut cluster, true);
    for number in 0..400 {
        cluster.write(0, &format!("h-{number}"), transfer("bob", "bob2", 1)).await;
    }
    // Once it is read again, all entries arrive in order.
    journal.wait_for("starting node=");
    cluster.pay(0, "h-last").await;
    journal.wait_for("account=\"alice\" before=100 after=99");
    // The journal is gone.
    let Journal { run, socket } = journal;
    drop(socket);
    std::fs::remove_file(run.join("systemd/journal/socket")).unwrap();
    cluster.pay(0, "h-alone").await;
    cluster.stop(0).await;
    assert_eq!(cluster.log(0), "");

    // Without a journal at startup, the node logs to standard error and says so.
    let socket = UnixDatagram::unbound().unwrap();
    let journal = Journal { run, socket };
    journal.start(&mut cluster, true);
    cluster.connect(0).await;
    cluster.stop(0).await;
    assert!(cluster.log(0).contains("logging to standard error"), "{}", cluster.log(0));
    assert!(cluster.log(0).contains("starting node="), "{}", cluster.log(0));
}

#[tokio::test]
async fn redirected_standard_error_gets_plain_lines() {
    let mut cluster = Fixture::new(1).await;
    let Some(journal) = Journal::create(&cluster) else { return };
    journal.start(&mut cluster, false);
    cluster.connect(0).await;
    cluster.stop(0).await;
    assert!(cluster.log(0).contains("INFO raftbankd::server: raftbankd/"), "{}", cluster.log(0));
    assert!(cluster.log(0).contains("INFO raftbank_service::log: stopped on request"), "{}", cluster.log(0));
    journal.socket.set_nonblocking(true).unwrap();
    assert!(journal.socket.recv(&mut [0; 64]).is_err(), "the journal got something");
}
