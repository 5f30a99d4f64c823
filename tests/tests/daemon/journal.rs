//! What the journal gets of a node whose standard error is one of its streams, in its native protocol, at a socket of the
//! test's own that the node finds in its place. Needs root, for a mount namespace.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use raftbank_tests::process::open_log;
use raftbank_tests::wait::POLL_TIMEOUT;

use super::fixture::{Fixture, transfer};

/// What stands for `/run` and the journal in it.
struct Place {
    run: PathBuf,
    socket: UnixDatagram,
}

impl Place {
    /// `None`, with the reason printed, where that cannot be had.
    fn make(cluster: &Fixture) -> Option<Self> {
        let tried = Command::new("unshare").args(["-m", "mount", "--bind", "/tmp", "/run"]).output();
        if !tried.is_ok_and(|output| output.status.success()) {
            raftbank_codec::skipped("no mount namespace can be made here");
            return None;
        }
        let run = cluster.file("run");
        std::fs::create_dir_all(run.join("systemd/journal")).expect("made");
        let socket = UnixDatagram::bind(run.join("systemd/journal/socket")).expect("bound");
        socket.set_read_timeout(Some(POLL_TIMEOUT)).expect("set");
        Some(Self { run, socket })
    }

    /// Starts the node here. `journaled`: its standard error is a stream of the journal.
    fn start(&self, cluster: &mut Fixture, journaled: bool) {
        let about = open_log(&cluster.log_file(0)).unwrap().metadata().expect("there");
        let inode = if journaled { about.ino() } else { about.ino() + 1 };
        let stream = format!("{}:{inode}", about.dev());
        let mut command = Command::new("unshare");
        command.args(["-m", "sh", "-c", "mount --bind \"$0\" /run && exec \"$@\""]).arg(&self.run);
        let node = cluster.command(0);
        command.arg(node.get_program()).args(node.get_args());
        command.env("JOURNAL_STREAM", stream).env("RAFTBANKD_LOG__LEVEL", "debug");
        cluster.spawn(0, command);
    }

    /// The next entry whose message has this in it.
    fn heard(&self, wanted: &str) -> BTreeMap<String, String> {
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
        let (line, rest) = (&bytes[..end], &bytes[end + 1..]);
        let line = String::from_utf8_lossy(line).into_owned();
        if let Some((name, value)) = line.split_once('=') {
            fields.insert(name.to_owned(), value.to_owned());
            bytes = rest;
        } else {
            let (length, rest) = rest.split_first_chunk::<8>().expect("a length");
            let length = usize::try_from(u64::from_le_bytes(*length)).expect("fits");
            fields.insert(line, String::from_utf8_lossy(&rest[..length]).into_owned());
            bytes = &rest[length + 1..];
        }
    }
    fields
}

#[tokio::test]
async fn lines_have_priorities_and_fields() {
    let mut cluster = Fixture::new(1).await;
    let Some(place) = Place::make(&cluster) else { return };
    place.start(&mut cluster, true);
    let is = |entry: &BTreeMap<String, String>, name: &str, value: &str| {
        assert_eq!(entry.get(name).map(String::as_str), Some(value), "{name} of {entry:?}");
    };
    let starts = place.heard("starting node=");
    is(&starts, "PRIORITY", "6");
    is(&starts, "SYSLOG_IDENTIFIER", "raftbankd");
    is(&starts, "TARGET", "raftbankd::server");
    is(&starts, "RAFTBANK_HEIGHT", "0");
    let role = place.heard("role changed role=\"leader\"");
    is(&role, "PRIORITY", "5");
    is(&role, "RAFTBANK_NODE", "n1");
    is(&role, "RAFTBANK_ROLE", "leader");
    is(&role, "RAFTBANK_TERM", "1");

    cluster.pay(0, "j-1").await;
    let block = place.heard("block committed height=1");
    is(&block, "RAFTBANK_HEIGHT", "1");
    is(&block, "RAFTBANK_REQUESTS", "1");
    let balance = place.heard("balance");
    is(&balance, "PRIORITY", "7");

    // The level follows a reload, as everywhere; the variable would overrule the file.
    cluster.signal(0, libc::SIGHUP).unwrap();
    is(&place.heard("logging reloaded"), "PRIORITY", "6");
    cluster.reconfigure(0, "[relay]", "[log]\ncolour = 1\n[relay]");
    cluster.signal(0, libc::SIGHUP).unwrap();
    is(&place.heard("reload failed"), "PRIORITY", "3");
    assert_eq!(cluster.log(0), "", "nothing is said twice");

    cluster.signal(0, libc::SIGTERM).unwrap();
    is(&place.heard("stopped on request"), "PRIORITY", "6");
    assert_eq!(cluster.exit_code(0).await, 0);

    // The configuration is wrong now: said before there is a log, with its priority all the same.
    place.start(&mut cluster, true);
    assert_eq!(cluster.exit_code(0).await, 2);
    assert!(cluster.log(0).starts_with("<3>raftbankd: "), "{}", cluster.log(0));
}

#[tokio::test]
async fn a_journal_that_hangs_or_goes_away_holds_nothing_up() {
    let mut cluster = Fixture::new(1).await;
    let Some(place) = Place::make(&cluster) else { return };
    // Nobody reads: soon the socket is full.
    place.start(&mut cluster, true);
    for number in 0..400 {
        cluster.write(0, &format!("h-{number}"), transfer("bob", "bob2", 1)).await;
    }
    // It is read again: all is there, in order.
    place.heard("starting node=");
    cluster.pay(0, "h-last").await;
    place.heard("account=\"alice\" before=100 after=99");
    // The journal is gone.
    let Place { run, socket } = place;
    drop(socket);
    std::fs::remove_file(run.join("systemd/journal/socket")).expect("removed");
    cluster.pay(0, "h-alone").await;
    cluster.stop(0).await;
    assert_eq!(cluster.log(0), "");

    // None at the start: lines on standard error, with a word about it.
    let socket = UnixDatagram::unbound().expect("made");
    let place = Place { run, socket };
    place.start(&mut cluster, true);
    cluster.connect(0).await;
    cluster.stop(0).await;
    assert!(cluster.log(0).contains("logging to standard error"), "{}", cluster.log(0));
    assert!(cluster.log(0).contains("starting node="), "{}", cluster.log(0));
}

#[tokio::test]
async fn another_standard_error_gets_lines_as_before() {
    let mut cluster = Fixture::new(1).await;
    let Some(place) = Place::make(&cluster) else { return };
    place.start(&mut cluster, false);
    cluster.connect(0).await;
    cluster.stop(0).await;
    assert!(cluster.log(0).contains("INFO raftbankd::server: raftbankd/"), "{}", cluster.log(0));
    assert!(cluster.log(0).contains("INFO raftbank_service::log: stopped on request"), "{}", cluster.log(0));
    place.socket.set_nonblocking(true).expect("set");
    assert!(place.socket.recv(&mut [0; 64]).is_err(), "the journal got something");
}
