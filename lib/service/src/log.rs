//! Logging: to the journal if standard error is a journal stream (`journal.rs`), otherwise to standard error; and to
//! daily files if a directory is configured.
//!
//! The level applies to this project's crates; other crates log only warnings and errors. A dedicated thread writes the
//! files; see [`Overflow`] for when it falls behind. Repeated warnings are suppressed and counted (`repeats.rs`).

use std::error::Error;
use std::fs;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use serde::Deserialize;
use tracing_appender::non_blocking::NonBlocking;
use tracing_appender::rolling::{InitError, RollingFileAppender, Rotation};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::writer::{MakeWriterExt, OptionalWriter};
use tracing_subscriber::layer::SubscriberExt;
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

/// What happens to a line when standard error or the files do not keep up. The journal always drops and counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overflow {
    /// The caller waits, so nothing is lost.
    Wait,
    /// It is dropped, for a program that logs on behalf of its clients. See [`Logging::report_dropped`].
    Drop,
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
    /// The queue before standard error, with [`Overflow::Drop`].
    stderr: SharedQueue,
    overflow: Overflow,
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
    overflow: Overflow,
) -> Result<Logging, Failure> {
    let (filter, filter_handle) = reload::Layer::new(targets(level));
    let file = Arc::new(Mutex::new(file(name, dir, overflow)?));
    let (journal, journal_error) = match journal::is_stderr().then(|| Journal::start(name, common, QUEUED_LINES_MAX)) {
        Some(Ok(journal)) => (Some(journal), None),
        Some(Err(error)) => (None, Some(error)),
        None => (None, None),
    };
    let is_direct = journal.is_none() && overflow == Overflow::Wait;
    let is_queued = journal.is_none() && overflow == Overflow::Drop;
    let direct = move || OptionalWriter::from(is_direct.then(io::stderr));
    let stderr = Arc::new(Mutex::new(is_queued.then(|| Queue::start("standard error", io::stderr(), overflow))));
    // Each line goes to every writer. An error in one stops neither the others nor the program.
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).log_internal_errors(false);
    let lines = lines.with_writer(writer_of(&file).and(writer_of(&stderr)).and(direct));
    let repeats = Repeats::start();
    let layers = Registry::default().with(filter).with(lines).with(journal.clone()).with(repeats.clone());
    layers.try_init().map_err(|error| Failure::Usage(format!("logging is already set up: {error}")))?;
    if let Some(error) = journal_error {
        tracing::warn!("cannot use the journal socket, logging to standard error instead: {error}");
    }
    Ok(Logging { name, filter: filter_handle, file, stderr, overflow, journal, repeats })
}

fn writer_of(queue: &SharedQueue) -> impl Fn() -> OptionalWriter<NonBlocking> + use<> {
    let queue = Arc::clone(queue);
    move || OptionalWriter::from(lock(&queue).as_ref().map(|queue| queue.writer.clone()))
}

/// Logging goes on after a panic in another thread.
fn lock(queue: &SharedQueue) -> MutexGuard<'_, Option<Queue>> {
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

fn replace(shared: &SharedQueue, queue: Option<Queue>) {
    let old = std::mem::replace(&mut *lock(shared), queue);
    // Outside the lock: this waits for the old queue's last lines.
    report(old.and_then(Queue::close));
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
        let file = file(self.name, dir, self.overflow)?;
        // This fails only if the subscriber is gone.
        let _ = self.filter.reload(targets(level));
        replace(&self.file, file);
        Ok(())
    }

    /// Logs the reason for exiting, reports it to the supervisor and flushes the log. Returns `exit_code`.
    pub fn end(&self, exit_code: u8, reason: &str) -> u8 {
        let reason = &*raftbank_codec::excerpt(reason, crate::failure::REASON_CHARS_MAX);
        match exit_code {
            0 => tracing::info!("{reason}"),
            _ => tracing::error!(exit_code, "{reason}"),
        }
        notify::ended(reason);
        self.close();
        exit_code
    }

    fn close(&self) {
        self.repeats.flush();
        replace(&self.file, None);
        replace(&self.stderr, None);
        if let Some(journal) = &self.journal {
            journal.flush();
        }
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

fn file(name: &str, dir: &Path, overflow: Overflow) -> Result<Option<Queue>, Failure> {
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
    Ok(Some(Queue::start("the log file", appender, overflow)))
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

    use super::{Level, Overflow, init};

    fn level(name: &str) -> Result<Level, String> {
        Level::try_from(name.to_owned())
    }

    fn text(dir: &Path) -> String {
        let mut text = String::new();
        for file in std::fs::read_dir(dir).unwrap() {
            let path = file.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            assert!(name.starts_with("sample.") && name.ends_with(".log"), "{name}");
            text += &std::fs::read_to_string(&path).unwrap();
        }
        text
    }

    // One test: logging is set up once per process.
    #[test]
    fn lines_reach_the_files_and_follow_a_reload() {
        let (first, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (info, debug) = (Level::default(), level("debug").unwrap());
        // The first directory cannot be created, and the second is not writable.
        for dir in ["/proc/none", "/proc"] {
            let Err(failure) = init("sample", &[], info, Path::new(dir), Overflow::Wait) else { panic!("{dir}") };
            assert!(failure.exit_code() == 2 && failure.to_string().contains("os error"), "{failure}");
        }

        let logging = init("sample", &[], info, first.path(), Overflow::Wait).unwrap();
        assert!(init("sample", &[], info, Path::new(""), Overflow::Wait).is_err());
        tracing::info!(target: "raftbankd::node", "one");
        tracing::debug!(target: "raftbankd::node", "two");
        tracing::info!(target: "elsewhere", "three");

        assert!(logging.reload(debug, Path::new("/proc/none")).is_err());
        tracing::info!(target: "raftbank_wire", "four");
        tracing::debug!(target: "raftbank_wire", "not yet");
        logging.reload(debug, second.path()).unwrap();
        tracing::debug!(target: "raftbankd::node", "five");
        logging.close();

        let (first, second) = (text(first.path()), text(second.path()));
        assert!(first.contains("one") && first.contains("four"), "{first}");
        assert!(["two", "three", "not yet", "five"].iter().all(|word| !first.contains(word)), "{first}");
        assert!(second.contains("five") && !second.contains("four"), "{second}");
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
