//! A log destination with a thread of its own, which counts the lines that it loses.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing_appender::non_blocking::{NonBlocking, NonBlockingBuilder, WorkerGuard};

use crate::log::Overflow;

/// Maximum number of lines queued for the files, and for the journal.
pub(crate) const QUEUED_LINES_MAX: usize = 8_192;
/// A report that is lost counts as a new loss, so it repeats at this interval until the destination takes it.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Queue {
    pub writer: NonBlocking,
    name: &'static str,
    failures: Arc<Mutex<Failures>>,
    reported: usize,
    next_report: Option<Instant>,
    /// Dropping the guard flushes the queue.
    guard: Option<WorkerGuard>,
}

#[derive(Default)]
struct Failures {
    lines: usize,
    unreported_cause: Option<io::Error>,
}

impl Queue {
    pub fn start(name: &'static str, destination: impl Write + Send + 'static, overflow: Overflow) -> Self {
        let failures = Arc::default();
        let (writer, guard) = NonBlockingBuilder::default()
            .lossy(overflow == Overflow::Drop)
            .buffered_lines_limit(QUEUED_LINES_MAX)
            .thread_name("log")
            .finish(Counted { destination, failures: Arc::clone(&failures) });
        Self { writer, name, failures, reported: 0, next_report: None, guard: Some(guard) }
    }

    /// Describes any new loss. It gives the running total, because earlier reports may have been lost too.
    pub fn take_loss(&mut self, now: Instant) -> Option<String> {
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        let total = failures.lines + self.writer.error_counter().dropped_lines();
        if total == self.reported || self.next_report.is_some_and(|next| now < next) {
            return None;
        }
        self.reported = total;
        self.next_report = Some(now + REPORT_INTERVAL);
        let cause = match failures.unreported_cause.take() {
            Some(error) => format!("could not be written: {error}"),
            None => "did not take them in time".to_owned(),
        };
        Some(format!("dropped {total} log lines so far because {} {cause}", self.name))
    }

    /// Writes the last lines, and describes any loss that has not been reported yet.
    pub fn close(mut self) -> Option<String> {
        drop(self.guard.take());
        self.next_report = None;
        self.take_loss(Instant::now())
    }
}

/// Counts the write errors that tracing-appender would discard. Each write is one line.
struct Counted<W> {
    destination: W,
    failures: Arc<Mutex<Failures>>,
}

impl<W: Write> Write for Counted<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Err(error) = self.destination.write_all(line) {
            let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
            failures.lines += 1;
            failures.unreported_cause = Some(error);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.destination.flush()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::fs::File;
    use std::io::Write;
    use std::time::{Duration, Instant};

    use super::{Overflow, Queue, REPORT_INTERVAL};

    fn lose_line(queue: &mut Queue) {
        let before = queue.failures.lock().unwrap().lines;
        queue.writer.write_all(b"line\n").unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        while queue.failures.lock().unwrap().lines == before {
            assert!(Instant::now() < deadline, "the failure was not counted");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn full_disk_is_reported_while_it_lasts_and_at_the_end() {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let mut queue = Queue::start("the log file", full, Overflow::Drop);
        let start = Instant::now();
        assert_eq!(queue.take_loss(start), None);
        lose_line(&mut queue);
        assert!(queue.take_loss(start).unwrap().contains("the log file could not be written: No space"));
        lose_line(&mut queue);
        assert_eq!(queue.take_loss(start), None);
        assert!(queue.take_loss(start + REPORT_INTERVAL).unwrap().starts_with("dropped 2 "));
        lose_line(&mut queue);
        assert!(queue.close().unwrap().starts_with("dropped 3 "));
    }
}
