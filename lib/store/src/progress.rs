//! Progress through the records of the log.

use raftbank_consensus::Record;
use raftbank_index::progress::REPORT_BYTES;
pub use raftbank_index::progress::{OnProgress, Progress};

/// The most records between two reports.
const REPORT_RECORDS: u64 = 256;

/// Counts records, and reports by their number or their size, whichever comes first.
pub(crate) struct Counter {
    what: &'static str,
    done: u64,
    total: Option<u64>,
    unreported_bytes: u64,
}

impl Counter {
    /// Reports a count of zero.
    pub fn new(what: &'static str, total: Option<u64>, on_progress: OnProgress<'_>) -> Self {
        on_progress(Progress::Reading { what, done: 0, total });
        Self { what, done: 0, total, unreported_bytes: 0 }
    }

    pub fn add(&mut self, record: &Record, on_progress: OnProgress<'_>) {
        self.done += 1;
        self.unreported_bytes += record.entry.as_ref().map_or(0, |entry| entry.len() as u64);
        if self.done.is_multiple_of(REPORT_RECORDS) || self.unreported_bytes >= REPORT_BYTES {
            self.unreported_bytes = 0;
            on_progress(Progress::Reading { what: self.what, done: self.done, total: self.total });
        }
    }
}
