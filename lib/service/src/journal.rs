//! Logging to the systemd journal in its native protocol (systemd.io/JOURNAL_NATIVE_PROTOCOL), with priorities and
//! fields.
//!
//! A stalled journal must not block the daemon, so entries pass through a bounded queue to a dedicated thread. Entries
//! that do not fit or cannot be delivered are dropped and counted.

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

/// The event name (`name: NOTICE`) for info events that deserve an operator's attention. They get journal priority 5
/// instead of 6.
pub const NOTICE: &str = "notice";
/// The journal's socket.
const SOCKET: &str = "/run/systemd/journal/socket";
/// Maximum total size of queued entries.
const QUEUED_BYTES_MAX: usize = 16 << 20;
/// Longer field values are truncated, because an entry must fit into one datagram.
const VALUE_BYTES_MAX: usize = 32 << 10;
/// Timeout for flushing the queue at exit.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Polling interval while the queue is full.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// True if standard error is a stream of the journal: `JOURNAL_STREAM` names its device and inode (`systemd.exec(5)`).
pub(crate) fn is_stderr() -> bool {
    let Some(stream) = std::env::var_os("JOURNAL_STREAM") else { return false };
    let found = io::stderr().as_fd().try_clone_to_owned().and_then(|fd| File::from(fd).metadata());
    found.is_ok_and(|found| is_stream_of(&stream, found.dev(), found.ino()))
}

/// The prefix that makes the journal log a line on standard error with error priority.
pub(crate) fn error_prefix() -> &'static str {
    if is_stderr() { "<3>" } else { "" }
}

/// Whether a value of `JOURNAL_STREAM` names this file.
fn is_stream_of(stream: &OsStr, device: u64, inode: u64) -> bool {
    let numbers = stream.to_str().and_then(|text| text.split_once(':'));
    numbers.is_some_and(|(dev, ino)| dev.parse() == Ok(device) && ino.parse() == Ok(inode))
}

enum Job {
    Entry(Vec<u8>),
    /// Signals when all earlier entries have been handled.
    Flush(SyncSender<()>),
}

/// The layer that queues entries. Clones share one queue.
#[derive(Clone)]
pub(crate) struct Journal {
    /// The fields common to all entries.
    common: Arc<[u8]>,
    queue: SyncSender<Job>,
    stats: Arc<Stats>,
}

/// Queue statistics.
#[derive(Default)]
struct Stats {
    /// Total size of the queued entries.
    bytes: AtomicUsize,
    /// Entries dropped since the last report.
    lost: AtomicU64,
}

impl Journal {
    /// Starts the writer thread. `name` is the `SYSLOG_IDENTIFIER`, `common` are fields for every entry, and `capacity`
    /// is the maximum number of queued entries.
    ///
    /// # Errors
    /// The journal is unavailable, or the thread cannot be started.
    pub fn start(name: &str, common: &[(&str, &str)], capacity: usize) -> io::Result<Self> {
        UnixDatagram::unbound()?.connect(SOCKET)?;
        let socket = UnixDatagram::unbound()?;
        let (journal, jobs) = Self::queue(name, common, capacity);
        let stats = Arc::clone(&journal.stats);
        let work = move || {
            let deliver = |entry: &[u8]| socket.send_to(entry, SOCKET).is_ok();
            // An ordinary log event, so that it also reaches the log files.
            let report =
                |lost| tracing::warn!("dropped {lost} log lines because the journal did not accept them in time");
            work(&jobs, &stats, deliver, report);
        };
        std::thread::Builder::new().name("journal".to_owned()).spawn(work)?;
        Ok(journal)
    }

    /// Creates a queue for `capacity` entries and returns its receiving end.
    fn queue(name: &str, common: &[(&str, &str)], capacity: usize) -> (Self, Receiver<Job>) {
        let mut fields = Vec::new();
        put(&mut fields, "SYSLOG_IDENTIFIER", name);
        for (field, value) in common {
            put_prefixed(&mut fields, field, value);
        }
        let (queue, jobs) = mpsc::sync_channel(capacity);
        (Self { common: fields.into(), queue, stats: Arc::default() }, jobs)
    }

    fn push(&self, entry: Vec<u8>) {
        let bytes = entry.len();
        let waiting = self.stats.bytes.fetch_add(bytes, Ordering::Relaxed);
        if waiting + bytes > QUEUED_BYTES_MAX || self.queue.try_send(Job::Entry(entry)).is_err() {
            self.stats.bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.stats.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until the journal has accepted all entries, for at most [`FLUSH_TIMEOUT`].
    pub fn flush(&self) {
        let deadline = Instant::now() + FLUSH_TIMEOUT;
        let (done, is_done) = mpsc::sync_channel(1);
        let mut job = Job::Flush(done);
        while let Err(error) = self.queue.try_send(job) {
            match error {
                TrySendError::Full(back) if Instant::now() < deadline => job = back,
                _ => return,
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        let _ = is_done.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

impl<S: Subscriber> Layer<S> for Journal {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        let mut text = EntryBuilder { message: String::new(), suffix: String::new(), entry: self.common.to_vec() };
        event.record(&mut text);
        let EntryBuilder { mut message, suffix, mut entry } = text;
        message.push_str(&suffix);
        put(&mut entry, "MESSAGE", &message);
        put(&mut entry, "PRIORITY", priority(metadata));
        put(&mut entry, "TARGET", metadata.target());
        self.push(entry);
    }
}

/// Returns the `syslog(3)` priority.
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

/// Appends a field with the project's prefix, such as `RAFTBANK_HEIGHT`.
fn put_prefixed(entry: &mut Vec<u8>, name: &str, value: &str) {
    put(entry, &format!("RAFTBANK_{name}"), value);
}

/// Collects an event's fields.
struct EntryBuilder {
    message: String,
    /// ` key=value` for each field but the message.
    suffix: String,
    entry: Vec<u8>,
}

impl EntryBuilder {
    fn take(&mut self, field: &Field, display: &dyn fmt::Display, value: &str) {
        if field.name() == "message" {
            value.clone_into(&mut self.message);
            return;
        }
        // The `log.*` fields hold source locations from the `log` crate. They are kept out of the message.
        if !field.name().starts_with("log.") {
            // Writing to a string cannot fail.
            let _ = write!(self.suffix, " {}={display}", field.name());
        }
        put_prefixed(&mut self.entry, field.name(), value);
    }
}

impl Visit for EntryBuilder {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.take(field, &format_args!("{value:?}"), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        self.take(field, &text, &text);
    }
}

/// Delivers entries until all senders are gone. Calls `report` with the number of dropped entries after the next
/// successful delivery, because an earlier report would be dropped too.
fn work(jobs: &Receiver<Job>, stats: &Stats, mut deliver: impl FnMut(&[u8]) -> bool, mut report: impl FnMut(u64)) {
    while let Ok(job) = jobs.recv() {
        let entry = match job {
            Job::Entry(entry) => entry,
            Job::Flush(done) => {
                // The caller may have timed out.
                let _ = done.send(());
                continue;
            }
        };
        let is_delivered = deliver(&entry);
        stats.bytes.fetch_sub(entry.len(), Ordering::Relaxed);
        if !is_delivered {
            stats.lost.fetch_add(1, Ordering::Relaxed);
            continue;
        }
        match stats.lost.swap(0, Ordering::Relaxed) {
            0 => {}
            lost => report(lost),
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

    use super::{Journal, QUEUED_BYTES_MAX, VALUE_BYTES_MAX, is_stream_of, put, work};

    #[test]
    fn journal_stream_must_match_device_and_inode() {
        assert!(is_stream_of(OsStr::new("8:4242"), 8, 4242));
        for stream in ["8:4243", "9:4242", "", "8", "8:", ":4242", "8:4242:1", "x:y", "-8:4242", " 8:4242"] {
            assert!(!is_stream_of(OsStr::new(stream), 8, 4242), "{stream}");
        }
    }

    /// Logs to a queue of the given capacity, then drains it. Returns the attempted entries and the reported losses.
    fn logged(capacity: usize, log: impl FnOnce(), mut accepts: impl FnMut(usize) -> bool) -> (Vec<Vec<u8>>, Vec<u64>) {
        let (journal, jobs) = Journal::queue("sample", &[("NODE", "n1")], capacity);
        let stats = Arc::clone(&journal.stats);
        tracing::subscriber::with_default(Registry::default().with(journal), log);
        assert!(stats.bytes.load(Ordering::Relaxed) <= QUEUED_BYTES_MAX);
        let mut tried = Vec::new();
        let mut reported = Vec::new();
        let deliver = |entry: &[u8]| {
            tried.push(entry.to_vec());
            accepts(tried.len())
        };
        work(&jobs, &stats, deliver, |lost| reported.push(lost));
        assert_eq!(stats.bytes.load(Ordering::Relaxed), 0, "the queue is empty");
        (tried, reported)
    }

    #[test]
    fn fields_are_sent_separately_and_in_the_message() {
        let log = || {
            tracing::info!(height = 7, hash = %"ab", role = "leader", "block {}", "committed");
            tracing::error!("alone\nand long");
        };
        let (entries, _) = logged(8, log, |_| true);
        let entry = |fields: &[(&str, &str)]| {
            let mut entry = Vec::new();
            for (name, value) in fields {
                put(&mut entry, name, value);
            }
            entry
        };
        let common = [("SYSLOG_IDENTIFIER", "sample"), ("RAFTBANK_NODE", "n1")];
        let target = ("TARGET", module_path!());
        let fields = [
            ("RAFTBANK_HEIGHT", "7"),
            ("RAFTBANK_HASH", "ab"),
            ("RAFTBANK_ROLE", "leader"),
            ("MESSAGE", "block committed height=7 hash=ab role=\"leader\""),
            ("PRIORITY", "6"),
            target,
        ];
        assert_eq!(entries[0], entry(&[&common[..], &fields].concat()));
        let fields = [("MESSAGE", "alone\nand long"), ("PRIORITY", "3"), target];
        assert_eq!(entries[1], entry(&[&common[..], &fields].concat()));
        assert_eq!(entry(&[("a.b", "cd")]), b"A_B\n\x02\0\0\0\0\0\0\0cd\n");
    }

    #[test]
    fn dropped_entries_are_reported_when_the_journal_recovers() {
        // Nothing drains the queue meanwhile, so this would hang if logging blocked.
        let log = || {
            for number in 0..10 {
                tracing::info!("{number}");
            }
        };
        let (tried, reported) = logged(3, log, |_| true);
        assert_eq!((tried.len(), reported), (3, vec![7]));
        let (tried, reported) = logged(10, log, |count| count == 1 || count == 5);
        assert_eq!((tried.len(), reported), (10, vec![3]));
        // The total size is bounded too.
        let long = "x".repeat(2 * VALUE_BYTES_MAX);
        let (tried, reported) = logged(
            2_000,
            || {
                for _ in 0..1_000 {
                    tracing::info!("{long}");
                }
            },
            |_| true,
        );
        assert!(tried.len() < QUEUED_BYTES_MAX / VALUE_BYTES_MAX);
        assert!(tried[0].len() < 2 * VALUE_BYTES_MAX);
        assert_eq!(reported, [1_000 - tried.len() as u64]);
    }
}
