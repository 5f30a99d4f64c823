//! A log destination with a thread of its own, so that nobody waits for it. It counts the lines that it loses.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tracing_appender::non_blocking::{NonBlocking, NonBlockingBuilder, WorkerGuard};

/// Maximum number of lines queued for each destination.
pub(crate) const QUEUED_LINES_MAX: usize = 8_192;
/// A report that is lost counts as a new loss, so it repeats at this interval until the destination takes it.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) struct Queue {
    writer: NonBlocking,
    name: &'static str,
    counts: Arc<Mutex<Counts>>,
    /// The lines that were given to `writer`, including those that it has dropped.
    offered: usize,
    reported: usize,
    next_report: Option<Instant>,
    guard: Option<WorkerGuard>,
}

/// What has become of the lines in the queue.
#[derive(Default)]
struct Counts {
    /// Written, failed or skipped.
    handled: usize,
    /// Lines are skipped until this many have been handled.
    skip_until: usize,
    lost: usize,
    unreported_cause: Option<io::Error>,
}

impl Queue {
    pub fn start(name: &'static str, destination: impl Write + Send + 'static) -> Self {
        let counts = Arc::default();
        let (writer, guard) = NonBlockingBuilder::default()
            .lossy(true)
            .buffered_lines_limit(QUEUED_LINES_MAX)
            .thread_name("log")
            .finish(Counted { destination, counts: Arc::clone(&counts) });
        Self { writer, name, counts, offered: 0, reported: 0, next_report: None, guard: Some(guard) }
    }

    /// Returns a writer for exactly one line.
    pub fn next_line(&mut self) -> NonBlocking {
        self.offered += 1;
        self.writer.clone()
    }

    /// Describes any new loss. It gives the running total, because earlier reports may have been lost too.
    pub fn take_loss(&mut self, now: Instant) -> Option<String> {
        let mut counts = lock(&self.counts);
        let total = counts.lost + self.writer.error_counter().dropped_lines();
        if total == self.reported || self.next_report.is_some_and(|next| now < next) {
            return None;
        }
        self.reported = total;
        self.next_report = Some(now + REPORT_INTERVAL);
        let cause = match counts.unreported_cause.take() {
            Some(error) => format!("could not be written: {error}"),
            None => "did not take them in time".to_owned(),
        };
        Some(format!("dropped {total} log lines so far because {} {cause}", self.name))
    }

    /// Waits until the queue is empty. Returns false if that takes longer than `limit`.
    pub fn drain(&self, limit: Duration) -> bool {
        let deadline = Instant::now() + limit;
        while lock(&self.counts).handled < self.queued() {
            if Instant::now() >= deadline {
                return false;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        true
    }

    /// Gives up the lines that wait, so that the next ones need not wait for them.
    pub fn skip_backlog(&self) {
        lock(&self.counts).skip_until = self.queued();
    }

    /// Like [`Queue::take_loss`], however recent the last report is.
    pub fn take_last_loss(&mut self) -> Option<String> {
        self.next_report = None;
        self.take_loss(Instant::now())
    }

    /// Writes the last lines for at most `limit`, and describes any loss that has not been reported yet.
    pub fn close(mut self, limit: Duration) -> Option<String> {
        if !self.drain(limit) {
            // The guard would wait again, and then complain on standard output, which may be just as blocked.
            std::mem::forget(self.guard.take());
        }
        self.take_last_loss()
    }

    fn queued(&self) -> usize {
        self.offered - self.writer.error_counter().dropped_lines()
    }
}

fn lock(counts: &Mutex<Counts>) -> MutexGuard<'_, Counts> {
    counts.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Counts the write errors that tracing-appender would discard. Each write is one line.
struct Counted<W> {
    destination: W,
    counts: Arc<Mutex<Counts>>,
}

impl<W: Write> Write for Counted<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut counts = lock(&self.counts);
        if counts.handled < counts.skip_until {
            counts.lost += 1;
        } else {
            drop(counts);
            let written = self.destination.write_all(line);
            counts = lock(&self.counts);
            if let Err(error) = written {
                counts.lost += 1;
                counts.unreported_cause = Some(error);
            }
        }
        counts.handled += 1;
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

    use super::{Queue, REPORT_INTERVAL};

    const LIMIT: Duration = Duration::from_secs(60);

    fn lose_line(queue: &mut Queue) {
        queue.next_line().write_all(b"line\n").unwrap();
        assert!(queue.drain(LIMIT));
    }

    #[test]
    fn full_disk_is_reported_while_it_lasts_and_at_the_end() {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let mut queue = Queue::start("the log file", full);
        let start = Instant::now();
        assert_eq!(queue.take_loss(start), None);
        lose_line(&mut queue);
        assert!(queue.take_loss(start).unwrap().contains("the log file could not be written: No space"));
        lose_line(&mut queue);
        assert_eq!(queue.take_loss(start), None);
        assert!(queue.take_loss(start + REPORT_INTERVAL).unwrap().starts_with("dropped 2 "));
        lose_line(&mut queue);
        assert!(queue.close(LIMIT).unwrap().starts_with("dropped 3 "));
    }
}
