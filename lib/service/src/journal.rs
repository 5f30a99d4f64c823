//! Lines for the journal in its native protocol (systemd.io/JOURNAL_NATIVE_PROTOCOL), with priorities and fields.
//!
//! A journal that takes nothing must not hold a daemon up. So entries wait in a bounded queue for a thread of their own.
//! What does not fit, or finds no journal, is lost and counted.

use std::ffi::OsStr;
use std::fmt::{self, Write};
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender, TrySendError};
use std::time::{Duration, Instant};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::log::{NOTICE, QUEUED_LINES_MAX};

/// Where the journal listens.
const SOCKET: &str = "/run/systemd/journal/socket";
/// Bytes of entries that may wait.
const QUEUED_BYTES_MAX: usize = 16 << 20;
/// What of a field is beyond is cut: an entry must fit into a datagram.
const VALUE_BYTES_MAX: usize = 32 << 10;
/// How long the end of the process waits for the journal to take all entries.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Between two looks at a queue that is full.
const PAUSE: Duration = Duration::from_millis(10);

/// True if standard error is a stream of the journal: `JOURNAL_STREAM` names its device and inode (`systemd.exec(5)`).
pub(crate) fn is_stderr() -> bool {
    let Some(stream) = std::env::var_os("JOURNAL_STREAM") else { return false };
    let found = io::stderr().as_fd().try_clone_to_owned().and_then(|fd| File::from(fd).metadata());
    found.is_ok_and(|found| names(&stream, found.dev(), found.ino()))
}

/// To be put before an error that is printed to standard error, so that the journal knows that it is one.
pub(crate) fn error_prefix() -> &'static str {
    if is_stderr() { "<3>" } else { "" }
}

/// Whether a value of `JOURNAL_STREAM` names this file.
fn names(stream: &OsStr, device: u64, inode: u64) -> bool {
    let numbers = stream.to_str().and_then(|text| text.split_once(':'));
    numbers.is_some_and(|(dev, ino)| dev.parse() == Ok(device) && ino.parse() == Ok(inode))
}

enum Job {
    Entry(Vec<u8>),
    /// Say when all before is done.
    Flush(SyncSender<()>),
}

/// The layer that queues entries. Clones share one queue.
#[derive(Clone)]
pub(crate) struct Journal {
    /// Fields that each entry has.
    about: Arc<[u8]>,
    queue: SyncSender<Job>,
    load: Arc<Load>,
}

/// What the queue holds and what it did not take.
#[derive(Default)]
struct Load {
    /// Bytes of the entries that wait.
    bytes: AtomicUsize,
    /// Entries that are not in the journal, since that was told last.
    lost: AtomicU64,
}

impl Journal {
    /// Starts the thread. `name` is the program's (`SYSLOG_IDENTIFIER`), `about` are fields that each entry has.
    ///
    /// # Errors
    /// There is no journal, or no thread can be started.
    pub fn start(name: &str, about: &[(&str, &str)]) -> io::Result<Self> {
        UnixDatagram::unbound()?.connect(SOCKET)?;
        let socket = UnixDatagram::unbound()?;
        let (journal, jobs) = Self::queue(name, about, QUEUED_LINES_MAX);
        let load = Arc::clone(&journal.load);
        let work = move || {
            let hand_over = |entry: &[u8]| socket.send_to(entry, SOCKET).is_ok();
            // Through the queue like any other line, and into the files, too.
            let tell =
                |lost| tracing::warn!("dropped {lost} log lines because the journal did not accept them in time");
            work(&jobs, &load, hand_over, tell);
        };
        std::thread::Builder::new().name("journal".to_owned()).spawn(work)?;
        Ok(journal)
    }

    /// A queue of so many places, and where its jobs come out.
    fn queue(name: &str, about: &[(&str, &str)], places: usize) -> (Self, Receiver<Job>) {
        let mut fields = Vec::new();
        put(&mut fields, "SYSLOG_IDENTIFIER", name);
        about.iter().for_each(|(field, value)| put_own(&mut fields, field, value));
        let (queue, jobs) = mpsc::sync_channel(places);
        (Self { about: fields.into(), queue, load: Arc::default() }, jobs)
    }

    fn push(&self, entry: Vec<u8>) {
        let bytes = entry.len();
        let waiting = self.load.bytes.fetch_add(bytes, Ordering::Relaxed);
        if waiting + bytes > QUEUED_BYTES_MAX || self.queue.try_send(Job::Entry(entry)).is_err() {
            self.load.bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.load.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until the journal has taken all entries, or for a while.
    pub fn flush(&self) {
        let deadline = Instant::now() + WAIT_MAX;
        let (done, is_done) = mpsc::sync_channel(1);
        let mut job = Job::Flush(done);
        while let Err(error) = self.queue.try_send(job) {
            match error {
                TrySendError::Full(back) if Instant::now() < deadline => job = back,
                _ => return,
            }
            std::thread::sleep(PAUSE);
        }
        let _ = is_done.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

impl<S: Subscriber> Layer<S> for Journal {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        let mut text = Text { message: String::new(), shown: String::new(), entry: self.about.to_vec() };
        event.record(&mut text);
        let Text { mut message, shown, mut entry } = text;
        message.push_str(&shown);
        put(&mut entry, "MESSAGE", &message);
        put(&mut entry, "PRIORITY", priority(metadata));
        put(&mut entry, "TARGET", metadata.target());
        self.push(entry);
    }
}

/// As `syslog(3)` numbers them.
fn priority(metadata: &Metadata<'_>) -> &'static str {
    match *metadata.level() {
        Level::ERROR => "3",
        Level::WARN => "4",
        Level::INFO if metadata.name() == NOTICE => "5",
        Level::INFO => "6",
        Level::DEBUG | Level::TRACE => "7",
    }
}

/// Appends a field: its name, the length of its value, and the value.
fn put(entry: &mut Vec<u8>, name: &str, value: &str) {
    let value = &value.as_bytes()[..value.len().min(VALUE_BYTES_MAX)];
    entry.extend(name.bytes().map(|byte| if byte == b'.' { b'_' } else { byte.to_ascii_uppercase() }));
    entry.push(b'\n');
    entry.extend((value.len() as u64).to_le_bytes());
    entry.extend(value);
    entry.push(b'\n');
}

/// Appends a field of this project's own, such as `RAFTBANK_HEIGHT`.
fn put_own(entry: &mut Vec<u8>, name: &str, value: &str) {
    put(entry, &format!("RAFTBANK_{name}"), value);
}

/// Collects an event's fields.
struct Text {
    message: String,
    /// ` key=value` for each field but the message.
    shown: String,
    entry: Vec<u8>,
}

impl Text {
    fn take(&mut self, field: &Field, shown: &dyn fmt::Display, value: &str) {
        if field.name() == "message" {
            value.clone_into(&mut self.message);
            return;
        }
        // Where a line of the crate `log` comes from is said by fields of the journal.
        if !field.name().starts_with("log.") {
            // Writing to a string cannot fail.
            let _ = write!(self.shown, " {}={shown}", field.name());
        }
        put_own(&mut self.entry, field.name(), value);
    }
}

impl Visit for Text {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.take(field, &format_args!("{value:?}"), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        self.take(field, &text, &text);
    }
}

/// Hands over entries until nobody queues any more. `tell` is told how many were lost since the last time, when one has gone
/// through: before that the word would be lost, too.
fn work(jobs: &Receiver<Job>, load: &Load, mut hand_over: impl FnMut(&[u8]) -> bool, mut tell: impl FnMut(u64)) {
    while let Ok(job) = jobs.recv() {
        let entry = match job {
            Job::Entry(entry) => entry,
            Job::Flush(done) => {
                // Nobody waits any more, perhaps.
                let _ = done.send(());
                continue;
            }
        };
        let is_taken = hand_over(&entry);
        load.bytes.fetch_sub(entry.len(), Ordering::Relaxed);
        if !is_taken {
            load.lost.fetch_add(1, Ordering::Relaxed);
            continue;
        }
        match load.lost.swap(0, Ordering::Relaxed) {
            0 => {}
            lost => tell(lost),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::sync::Arc;
    use std::sync::atomic::Ordering;

    use tracing_subscriber::Registry;
    use tracing_subscriber::layer::SubscriberExt;

    use super::{Journal, QUEUED_BYTES_MAX, VALUE_BYTES_MAX, names, put, work};

    #[test]
    fn only_the_stream_of_this_very_file_counts() {
        assert!(names(OsStr::new("8:4242"), 8, 4242));
        for stream in ["8:4243", "9:4242", "", "8", "8:", ":4242", "8:4242:1", "x:y", "-8:4242", " 8:4242"] {
            assert!(!names(OsStr::new(stream), 8, 4242), "{stream}");
        }
    }

    /// Logs to a queue of so many places that nobody empties meanwhile, then works it off. The entries that were tried, and
    /// the losses that were told.
    fn logged(places: usize, log: impl FnOnce(), mut takes: impl FnMut(usize) -> bool) -> (Vec<Vec<u8>>, Vec<u64>) {
        let (journal, jobs) = Journal::queue("sample", &[("NODE", "n1")], places);
        let load = Arc::clone(&journal.load);
        tracing::subscriber::with_default(Registry::default().with(journal), log);
        assert!(load.bytes.load(Ordering::Relaxed) <= QUEUED_BYTES_MAX);
        let (mut tried, mut told) = (Vec::new(), Vec::new());
        let hand_over = |entry: &[u8]| {
            tried.push(entry.to_vec());
            takes(tried.len())
        };
        work(&jobs, &load, hand_over, |lost| told.push(lost));
        assert_eq!(load.bytes.load(Ordering::Relaxed), 0, "nothing waits any more");
        (tried, told)
    }

    #[test]
    fn an_entry_has_its_fields_apart_and_in_its_message() {
        let log = || {
            tracing::info!(height = 7, hash = %"ab", role = "leader", "block {}", "committed");
            tracing::error!("alone\nand long");
        };
        let (entries, _) = logged(8, log, |_| true);
        let entry = |fields: &[(&str, &str)]| {
            let mut entry = Vec::new();
            fields.iter().for_each(|(name, value)| put(&mut entry, name, value));
            entry
        };
        let (about, target) = ([("SYSLOG_IDENTIFIER", "sample"), ("RAFTBANK_NODE", "n1")], ("TARGET", module_path!()));
        let fields = [
            ("RAFTBANK_HEIGHT", "7"),
            ("RAFTBANK_HASH", "ab"),
            ("RAFTBANK_ROLE", "leader"),
            ("MESSAGE", "block committed height=7 hash=ab role=\"leader\""),
            ("PRIORITY", "6"),
            target,
        ];
        assert_eq!(entries[0], entry(&[&about[..], &fields].concat()));
        let fields = [("MESSAGE", "alone\nand long"), ("PRIORITY", "3"), target];
        assert_eq!(entries[1], entry(&[&about[..], &fields].concat()));
        assert_eq!(entry(&[("a.b", "cd")]), b"A_B\n\x02\0\0\0\0\0\0\0cd\n");
    }

    #[test]
    fn what_the_journal_did_not_get_is_counted_and_told_once_it_is_back() {
        // Without a bound on the wait this never ends: nobody takes a line.
        let log = || (0..10).for_each(|number| tracing::info!("{number}"));
        let (tried, told) = logged(3, log, |_| true);
        assert_eq!((tried.len(), told), (3, vec![7]));
        let (tried, told) = logged(10, log, |count| count == 1 || count == 5);
        assert_eq!((tried.len(), told), (10, vec![3]));
        // Long lines are bounded together.
        let long = "x".repeat(2 * VALUE_BYTES_MAX);
        let (tried, told) = logged(2_000, || (0..1_000).for_each(|_| tracing::info!("{long}")), |_| true);
        assert!(tried.len() < QUEUED_BYTES_MAX / VALUE_BYTES_MAX && tried[0].len() < 2 * VALUE_BYTES_MAX);
        assert_eq!(told, [1_000 - tried.len() as u64]);
    }
}
