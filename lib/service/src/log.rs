//! Logging: to the journal if standard error is a journal stream (`journal.rs`), otherwise to standard error; and to
//! daily files if a directory is configured.
//!
//! The level applies to this project's crates; other crates log only warnings and errors. Logging never makes the caller
//! wait: each destination has a queue, and lines that do not fit are dropped and counted. Repeated warnings are
//! suppressed and counted (`repeats.rs`).

use std::error::Error;
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_os::stream::Blocking;
use raftbank_os::time::local_clock;
use serde::Deserialize;
use tracing::{Event, Subscriber};
use tracing_appender::non_blocking::NonBlocking;
use tracing_appender::rolling::{InitError, RollingFileAppender, Rotation};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};
use tracing_subscriber::fmt::writer::{MakeWriterExt, OptionalWriter};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, reload};

use crate::failure::Failure;
pub use crate::journal::NOTICE;
use crate::journal::{self, Journal};
use crate::log_queue::{QUEUED_LINES_MAX, Queue};
use crate::notify;
use crate::repeats::Repeats;

/// Number of daily files to keep.
const FILES_MAX: usize = 14;

/// The target of an access log's lines. They are logged at every level but `off`, and never taken for repeats.
pub const ACCESS: &str = "access";

/// The event name of the lines that tell a person what the program is doing. They are never taken for repeats either.
pub const STORY: &str = "story";

/// How long a destination has for its last lines.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How much longer standard error has for the reason of a failure, which the reader must not miss.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(30);

/// What standard error shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Every line, as in the files.
    Full,
    /// For a person who watches: only [`STORY`], warnings and errors, each with the time of day.
    Brief,
}

/// The minimum level that is logged: `log.level` in every daemon's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Level(pub LevelFilter);

impl Default for Level {
    fn default() -> Self {
        Self(LevelFilter::INFO)
    }
}

impl TryFrom<String> for Level {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        Ok(Self(match name.as_str() {
            "off" => LevelFilter::OFF,
            "error" => LevelFilter::ERROR,
            "warn" => LevelFilter::WARN,
            "info" => LevelFilter::INFO,
            "debug" => LevelFilter::DEBUG,
            "trace" => LevelFilter::TRACE,
            _ => return Err(format!("invalid log level \"{name}\" (expected off, error, warn, info, debug or trace)")),
        }))
    }
}

/// A handle to the running logger. Clones share it.
#[derive(Clone)]
pub struct Logging {
    name: &'static str,
    filter: reload::Handle<Targets, Registry>,
    /// The current log file.
    file: SharedQueue,
    /// Empty if the journal takes its place.
    stderr: SharedQueue,
    journal: Option<Journal>,
    repeats: Repeats,
}

/// Starts logging for this process. `name` is the program's name and the prefix of its files, as in
/// `raftbankd.2026-01-31.log`. `common` are journal fields for every line, such as `("NODE", "n1")`. An empty `dir`
/// disables the files.
///
/// # Errors
/// The directory cannot be created or written, or logging has already been started.
pub fn init(
    name: &'static str,
    common: &[(&str, &str)],
    level: Level,
    dir: &Path,
    style: Style,
) -> Result<Logging, Failure> {
    let (filter, filter_handle) = reload::Layer::new(targets(level));
    let file = Arc::new(Mutex::new(file(name, dir)?));
    let (journal, journal_error) = match journal::is_stderr().then(|| Journal::start(name, common, QUEUED_LINES_MAX)) {
        Some(Ok(journal)) => (Some(journal), None),
        Some(Err(error)) => (None, Some(error)),
        None => (None, None),
    };
    let stderr = journal.is_none().then(|| Queue::start("standard error", Blocking(io::stderr())));
    let stderr = Arc::new(Mutex::new(stderr));
    let (full_stderr, brief_stderr) = match style {
        Style::Full => (Arc::clone(&stderr), None),
        Style::Brief => (SharedQueue::default(), Some(BriefLines(Arc::clone(&stderr)))),
    };
    // Each line goes to every writer. An error in one stops neither the others nor the program.
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).log_internal_errors(false);
    let lines = lines.with_writer(writer_of(&file).and(writer_of(&full_stderr)));
    let repeats = Repeats::start();
    let layers = Registry::default().with(filter).with(lines).with(brief_stderr);
    let layers = layers.with(journal.clone()).with(repeats.clone());
    layers.try_init().map_err(|error| Failure::Usage(format!("logging is already set up: {error}")))?;
    if let Some(error) = journal_error {
        tracing::warn!("cannot use the journal socket, logging to standard error instead: {error}");
    }
    Ok(Logging { name, filter: filter_handle, file, stderr, journal, repeats })
}

fn writer_of(queue: &SharedQueue) -> impl Fn() -> OptionalWriter<NonBlocking> + use<> {
    let queue = Arc::clone(queue);
    move || OptionalWriter::from(lock(&queue).as_mut().map(Queue::next_line))
}

/// Logging goes on after a panic in another thread.
fn lock(queue: &SharedQueue) -> MutexGuard<'_, Option<Queue>> {
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

fn replace(shared: &SharedQueue, queue: Option<Queue>, limit: Duration) {
    let old = std::mem::replace(&mut *lock(shared), queue);
    // Outside the lock: this waits for the old queue's last lines.
    report(old.and_then(|old| old.close(limit)));
}

/// Empties the queue, so that the last lines fit and come soon. Returns what has been lost.
fn make_room(queue: &mut Queue, limit: Duration) -> Option<String> {
    if !queue.drain(CLOSE_TIMEOUT) {
        queue.skip_backlog();
        queue.drain(limit);
    }
    queue.take_last_loss()
}

/// Writes [`Style::Brief`].
struct BriefLines(SharedQueue);

impl<S: Subscriber> Layer<S> for BriefLines {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        let label = match *metadata.level() {
            tracing::Level::ERROR => "error: ",
            tracing::Level::WARN => "warning: ",
            _ if metadata.name() == STORY => "",
            _ => return,
        };
        let mut line = format!("{} {label}", local_clock());
        // Neither a string nor the queue reports errors.
        let _ = DefaultFields::new().format_fields(Writer::new(&mut line), event);
        line.push('\n');
        if let Some(queue) = lock(&self.0).as_mut() {
            let _ = queue.next_line().write_all(line.as_bytes());
        }
    }
}

fn report(loss: Option<String>) {
    if let Some(loss) = loss {
        tracing::warn!(target: ACCESS, "{loss}");
    }
}

impl Logging {
    /// Changes the level and reopens the files, possibly in another directory or none.
    ///
    /// # Errors
    /// As [`init`]. The old settings then stay in effect.
    pub fn reload(&self, level: Level, dir: &Path) -> Result<(), Failure> {
        let file = file(self.name, dir)?;
        // This fails only if the subscriber is gone.
        let _ = self.filter.reload(targets(level));
        replace(&self.file, file, CLOSE_TIMEOUT);
        Ok(())
    }

    /// Logs the reason for exiting, reports it to the supervisor and flushes the log. Returns `exit_code`.
    pub fn end(&self, exit_code: u8, reason: &str) -> u8 {
        let reason = &*raftbank_codec::excerpt(reason, crate::failure::REASON_CHARS_MAX);
        notify::ended(reason);
        self.repeats.flush();
        let stderr_limit = if exit_code == 0 { CLOSE_TIMEOUT } else { FAILURE_TIMEOUT };
        let deadline = Instant::now() + CLOSE_TIMEOUT + stderr_limit;
        for (queue, limit) in [(&self.stderr, stderr_limit), (&self.file, Duration::ZERO)] {
            let loss = lock(queue).as_mut().and_then(|queue| make_room(queue, limit));
            report(loss);
        }
        match exit_code {
            0 => tracing::info!(name: STORY, "{reason}"),
            _ => tracing::error!(exit_code, "{reason}"),
        }
        replace(&self.file, None, CLOSE_TIMEOUT);
        replace(&self.stderr, None, deadline.saturating_duration_since(Instant::now()));
        if let Some(journal) = &self.journal {
            journal.flush();
        }
        exit_code
    }

    /// Logs how many lines have been dropped, or could not be written. Call it regularly.
    pub fn report_dropped(&self) {
        for queue in [&self.file, &self.stderr] {
            let loss = lock(queue).as_mut().and_then(|queue| queue.take_loss(Instant::now()));
            report(loss);
        }
    }
}

fn targets(Level(level): Level) -> Targets {
    // A prefix covers all crates of this project.
    let own = Targets::new().with_default(level.min(LevelFilter::WARN)).with_target("raftbank", level);
    own.with_target(ACCESS, if level == LevelFilter::OFF { level } else { LevelFilter::INFO })
}

fn file(name: &str, dir: &Path) -> Result<Option<Queue>, Failure> {
    if dir.as_os_str().is_empty() {
        return Ok(None);
    }
    let failed = |source| Failure::of_setting("log.dir", dir, source);
    fs::create_dir_all(dir).map_err(failed)?;
    let appender = RollingFileAppender::builder()
        .rotation(Rotation::DAILY)
        .filename_prefix(name)
        .filename_suffix("log")
        .max_log_files(FILES_MAX)
        .build(dir)
        .map_err(|cause| failed(system_error(&cause)))?;
    Ok(Some(Queue::start("the log file", appender)))
}

/// Extracts the operating system error, keeping its kind.
fn system_error(error: &InitError) -> io::Error {
    let source = error.source().and_then(|source| source.downcast_ref::<io::Error>());
    match source.and_then(io::Error::raw_os_error) {
        Some(number) => io::Error::from_raw_os_error(number),
        None => io::Error::new(source.map_or(io::ErrorKind::Other, io::Error::kind), error.to_string()),
    }
}

type SharedQueue = Arc<Mutex<Option<Queue>>>;

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use super::{Level, Style, init};

    fn level(name: &str) -> Result<Level, String> {
        Level::try_from(name.to_owned())
    }

    fn text(dir: &Path) -> String {
        let mut text = String::new();
        for file in std::fs::read_dir(dir).unwrap() {
            let path = file.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            assert!(name.starts_with("sample."), "{name}");
            assert!(name.ends_with(".log"), "{name}");
            text += &std::fs::read_to_string(&path).unwrap();
        }
        text
    }

    // One test: logging is set up once per process.
    #[test]
    fn lines_reach_the_files_and_follow_a_reload() {
        let first = tempfile::tempdir().unwrap();
        let second = tempfile::tempdir().unwrap();
        let info = Level::default();
        let debug = level("debug").unwrap();
        // The first directory cannot be created, and the second is not writable.
        for dir in ["/proc/none", "/proc"] {
            let Err(failure) = init("sample", &[], info, Path::new(dir), Style::Full) else { panic!("{dir}") };
            assert_eq!(failure.exit_code(), 2, "{failure}");
            assert!(failure.to_string().contains("os error"), "{failure}");
        }

        let logging = init("sample", &[], info, first.path(), Style::Full).unwrap();
        assert!(init("sample", &[], info, Path::new(""), Style::Full).is_err());
        tracing::info!(target: "raftbankd::node", "one");
        tracing::debug!(target: "raftbankd::node", "two");
        tracing::info!(target: "elsewhere", "three");

        assert!(logging.reload(debug, Path::new("/proc/none")).is_err());
        tracing::info!(target: "raftbank_wire", "four");
        tracing::debug!(target: "raftbank_wire", "not yet");
        logging.reload(debug, second.path()).unwrap();
        tracing::debug!(target: "raftbankd::node", "five");
        logging.end(0, "stopped");

        let first = text(first.path());
        let second = text(second.path());
        assert!(first.contains("one"), "{first}");
        assert!(first.contains("four"), "{first}");
        assert!(["two", "three", "not yet", "five"].iter().all(|word| !first.contains(word)), "{first}");
        assert!(second.contains("five"), "{second}");
        assert!(!second.contains("four"), "{second}");
    }

    #[test]
    fn levels_have_six_names() {
        for name in ["off", "error", "warn", "info", "debug", "trace"] {
            assert_eq!(level(name).unwrap().0.to_string(), name);
        }
        for name in ["", "INFO", "verbose", "info,sled=debug"] {
            assert!(level(name).unwrap_err().contains(name));
        }
    }
}
