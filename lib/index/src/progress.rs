//! Progress of a start. The work itself reports it, so a start that hangs reports nothing.

/// The most bytes that are processed between two reports.
pub const REPORT_BYTES: u64 = 1 << 20;

/// A step of a start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// A database or a snapshot is about to be opened, in calls that report nothing.
    Opening {
        /// The bytes that this reads.
        bytes: u64,
    },
    /// The state root is about to be computed, also in one call.
    Hashing {
        /// The number of accounts, values, holds and refund totals that it covers.
        leaves: u64,
    },
    /// Rows are being read.
    Reading {
        /// The name of the rows, in the plural.
        what: &'static str,
        /// The number read so far.
        done: u64,
        /// Their total, if it is known.
        total: Option<u64>,
    },
    /// The index is being flushed or merged.
    Writing {
        /// The activity, as in `merging index segments`.
        what: &'static str,
        /// The bytes written, and read back for checksums.
        bytes: u64,
    },
}

/// Receives the reports.
pub type OnProgress<'a> = &'a mut dyn FnMut(Progress);

/// Returns a function that adds up bytes, and reports [`Progress::Writing`] at first and after every [`REPORT_BYTES`].
pub(crate) fn meter(what: &'static str, on_progress: OnProgress<'_>) -> impl FnMut(u64) {
    let mut bytes = 0;
    let mut due = 0;
    move |more| {
        bytes += more;
        if bytes >= due {
            due = bytes + REPORT_BYTES;
            on_progress(Progress::Writing { what, bytes });
        }
    }
}
