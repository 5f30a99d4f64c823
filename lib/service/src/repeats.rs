//! Log rate limiting: a repeated warning or error is logged once and then counted. So are floods of `info` lines.
//!
//! A port scanner, a peer or a disk can trigger thousands of warnings per second. This layer covers every event, so
//! call sites need no limiting of their own. Two events are equal if they have the same call site and message, so
//! values that vary, such as an address, belong in fields.

use std::collections::HashMap;
use std::fmt::{self, Write};
use std::sync::mpsc::{self, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tracing::callsite::Identifier;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// Interval between summaries. A message that was absent for this long is logged again.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of distinct messages tracked per call site, because remote peers control some of the text.
const MESSAGES_MAX: usize = 8;
/// An `info` message is logged this many times before it is suppressed: each election or reconnect is of interest.
const INFOS_MAX: u64 = 100;
/// The event name of summaries, which are never suppressed.
const COUNT: &str = "count";

/// The layer. Clones share their counts.
#[derive(Clone)]
pub(crate) struct Repeats {
    recent: Arc<Mutex<Recent>>,
    wake: SyncSender<()>,
}

/// Recent messages by call site.
type Recent = HashMap<Identifier, Vec<Line>>;

struct Line {
    level: Level,
    message: String,
    /// Occurrences since the last summary.
    times: u64,
}

impl Line {
    /// The number of occurrences that are logged before suppression starts.
    fn logged_max(&self) -> u64 {
        if self.level == Level::INFO { INFOS_MAX } else { 1 }
    }
}

impl Repeats {
    /// Starts the thread that logs the summaries.
    pub fn start() -> Self {
        let (wake, woken) = mpsc::sync_channel(1);
        let repeats = Self { recent: Arc::default(), wake };
        let recent = Arc::clone(&repeats.recent);
        let work = move || {
            while woken.recv().is_ok() {
                std::thread::sleep(SUMMARY_INTERVAL);
                while summarize(&recent) {
                    std::thread::sleep(SUMMARY_INTERVAL);
                }
            }
        };
        // If the thread cannot start, the summaries are logged at exit.
        drop(std::thread::Builder::new().name("repeats".to_owned()).spawn(work));
        repeats
    }

    /// Logs the summaries now.
    pub fn flush(&self) {
        summarize(&self.recent);
    }

    /// Counts the event and returns whether to log it.
    fn should_log(&self, event: &Event<'_>) -> bool {
        let mut message = MessageVisitor(String::new());
        event.record(&mut message);
        let level = *event.metadata().level();
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = recent.entry(event.metadata().callsite()).or_default();
        let index = lines.iter().position(|line| line.message == message.0).unwrap_or(lines.len());
        if index == lines.len() && index < MESSAGES_MAX {
            lines.push(Line { level, message: String::new(), times: 0 });
            // If the channel is full, a wake-up is already pending.
            let _ = self.wake.try_send(());
        }
        let line = &mut lines[index.min(MESSAGES_MAX - 1)];
        line.message = message.0;
        line.times += 1;
        line.times <= line.logged_max()
    }
}

impl<S: Subscriber> Layer<S> for Repeats {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        let is_exempt =
            [COUNT, crate::log::STORY].contains(&metadata.name()) || metadata.target() == crate::log::ACCESS;
        *metadata.level() > Level::INFO || is_exempt || self.should_log(event)
    }
}

/// Logs a summary of each suppressed message and forgets those that did not recur. Returns whether any remain.
fn summarize(recent: &Mutex<Recent>) -> bool {
    let mut counts = Vec::new();
    let mut lines = recent.lock().unwrap_or_else(PoisonError::into_inner);
    lines.retain(|_, lines| {
        lines.retain(|line| line.times > line.logged_max());
        for line in &mut *lines {
            counts.push((line.level, line.times - line.logged_max(), line.message.clone()));
            line.times = line.logged_max();
        }
        !lines.is_empty()
    });
    let any_remain = !lines.is_empty();
    // Logging takes this lock.
    drop(lines);
    for (level, again, message) in counts {
        match level {
            Level::ERROR => tracing::error!(name: COUNT, "{again} more like this within a minute: {message}"),
            Level::WARN => tracing::warn!(name: COUNT, "{again} more like this within a minute: {message}"),
            _ => tracing::info!(name: COUNT, "{again} more like this within a minute: {message}"),
        }
    }
    any_remain
}

/// Extracts an event's message.
struct MessageVisitor(String);

impl Visit for MessageVisitor {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            // Writing to a string cannot fail.
            let _ = write!(self.0, "{value:?}");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex, PoisonError};

    use tracing::{Event, Subscriber};
    use tracing_subscriber::Registry;
    use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

    use super::{INFOS_MAX, MESSAGES_MAX, MessageVisitor, Repeats};

    /// Records the messages that pass the filter.
    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Vec<String>>>);

    impl Log {
        fn take(&self) -> Vec<String> {
            std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
        }
    }

    impl<S: Subscriber> Layer<S> for Log {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            let mut message = MessageVisitor(String::new());
            event.record(&mut message);
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(message.0);
        }
    }

    /// Logs from a single call site.
    fn refused(port: u32, why: &str) {
        tracing::warn!(port, "refused: {why}");
    }

    #[test]
    fn a_repeated_warning_is_logged_once_and_then_counted() {
        let repeats = Repeats::start();
        let log = Log::default();
        let subscriber = Registry::default().with(log.clone()).with(repeats.clone());
        tracing::subscriber::with_default(subscriber, || {
            for port in 0..30_000 {
                refused(port, "no");
            }
            tracing::error!("another matter");
            for _ in 0..3 {
                tracing::info!("each is news");
            }
            assert_eq!(log.take(), ["refused: no", "another matter", "each is news", "each is news", "each is news"]);
            repeats.flush();
            assert_eq!(log.take(), ["29999 more like this within a minute: refused: no"]);
            // The warning recurs once, then stops.
            refused(1, "no");
            assert_eq!(log.take().len(), 0);
            repeats.flush();
            assert_eq!(log.take(), ["1 more like this within a minute: refused: no"]);
            repeats.flush();
            refused(2, "no");
            assert_eq!(log.take(), ["refused: no"], "logged again after a quiet minute");
        });
    }

    #[test]
    fn info_lines_are_logged_until_they_flood() {
        let repeats = Repeats::start();
        let log = Log::default();
        tracing::subscriber::with_default(Registry::default().with(log.clone()).with(repeats.clone()), || {
            for term in 0..20_000 {
                tracing::info!(term, "role changed");
            }
            assert_eq!(log.take().len() as u64, INFOS_MAX);
            repeats.flush();
            assert_eq!(log.take(), ["19900 more like this within a minute: role changed"]);
        });
    }

    #[test]
    fn varying_messages_from_one_call_site_are_bounded() {
        let repeats = Repeats::start();
        let log = Log::default();
        tracing::subscriber::with_default(Registry::default().with(log.clone()).with(repeats.clone()), || {
            for number in 0..1_000 {
                refused(1, &format!("who is {number}?"));
            }
            assert_eq!(log.take().len(), MESSAGES_MAX);
            repeats.flush();
            assert_eq!(log.take(), ["992 more like this within a minute: refused: who is 999?"]);
        });
    }
}
