//! The audit compares the contents of the index with its blocks, which no checksum can do.
//!
//! Looking up each expected row would take a random read. Instead, a replay of the blocks adds up the salted hashes of
//! the rows that they imply, and a scan subtracts those of the stored rows. Every sum must come to zero.
//!
//! The chain can be replayed in parallel, from each snapshot to the next. That trusts no snapshot, because each one must
//! equal the result of the replay before it.

mod duplicates;
mod fingerprint;
mod replay;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use self::fingerprint::Fingerprint;
use crate::parallel::{self, Meter};
use crate::snapshot::Snapshot;
use crate::view::Part;
use crate::{Error, View, keys};

/// Each thread replays a ledger of its own. This many of those take no more memory than twice a serving node.
const LARGE_LEDGERS_MAX: u64 = 4;
/// More threads run if their snapshots together are no larger than this.
const SNAPSHOT_BYTES_MAX: u64 = 16 << 20;
const ROWS_PER_STEP: usize = 256;

/// Receives the number of blocks that a step of a task has checked, which may be 0. Returns false to stop the task.
type OnStep<'a> = &'a mut dyn FnMut(u64) -> bool;

/// The kinds of rows besides blocks, with their names. Execution reads the first four.
const KINDS: [(u8, &str); 16] = [
    (keys::IDS, "request ids"),
    (keys::HOLD, "finished holds"),
    (keys::REFUNDED, "refund totals"),
    (keys::DRAWN, "draws"),
    (keys::POSTINGS, "postings"),
    (keys::DATED, "value dates"),
    (keys::CORRECTIONS, "balances by value date"),
    (keys::ACCOUNT_METADATA, "account metadata"),
    (keys::METADATA, "metadata"),
    (keys::EXPIRED, "expired holds"),
    (keys::HOLD_STEP, "steps of holds"),
    (keys::REFUND, "refunds"),
    (keys::CLOSED, "closed periods"),
    (keys::NODE, "log tree nodes"),
    (keys::SIGNED, "voter changes"),
    (keys::TAG, "tags"),
];

/// What a sum covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    /// The rows of this kind in a segment, or in the memtable.
    Rows(u8),
    /// The number of requests in a segment's seal.
    Requests,
    Snapshot,
}

enum Task<'a> {
    /// Replays the blocks between two snapshots. `None` stands for the start or the end of the chain.
    Replay { from: Option<&'a Snapshot>, to: Option<&'a Snapshot> },
    /// Reads the rows of one kind in the part that ends at block `last`.
    Scan { part: Part<'a>, last: u64, kind: u8 },
    /// Looks for repeated ids in these buckets.
    Duplicates(std::ops::Range<usize>),
}

struct Audit<'a> {
    view: &'a View,
    /// By the last block that they cover. A wrong row spoils later replays, so the earliest difference is the cause.
    sums: Mutex<BTreeMap<(u64, Subject), u64>>,
}

impl View {
    /// Checks that the blocks form a chain, that the filters and all rows except tags and notes agree with them, and that
    /// no request id occurs twice. Returns false as soon as `should_continue` does.
    ///
    /// It works on the calling thread, and calls `should_continue` after every block and every few rows, with no lock
    /// held. The caller can therefore slow it down by sleeping there.
    ///
    /// # Errors
    /// `Chain` if the blocks are invalid; `Corrupt`, `Io`.
    pub fn audit(&self, should_continue: &mut dyn FnMut() -> bool) -> Result<bool, Error> {
        let audit = Audit::new(self);
        for task in audit.tasks(&[]) {
            let mut is_wanted = true;
            let mut on_step = |_| {
                is_wanted = should_continue();
                is_wanted
            };
            parallel::guarded(|| audit.perform(&task, &mut on_step))?;
            if !is_wanted || !should_continue() {
                return Ok(false);
            }
        }
        audit.check_sums(&[])?;
        Ok(true)
    }

    /// [`View::audit`] on all cores, for an index that nothing writes to. This also checks the snapshots. `on_progress`
    /// receives the number of blocks checked.
    ///
    /// # Errors
    /// As `audit`.
    pub fn audit_offline(&self, on_progress: &mut dyn FnMut(u64) -> bool) -> Result<bool, Error> {
        let snapshots = Snapshot::list(&self.tables.dir)?;
        let sizes = snapshots.iter().filter_map(|snapshot| snapshot.path.metadata().ok()).map(|file| file.len());
        let ledgers_max = LARGE_LEDGERS_MAX.max(SNAPSHOT_BYTES_MAX / sizes.fold(1, u64::max));
        let threads = parallel::cores().min(ledgers_max as usize);
        let audit = Audit::new(self);
        let work = |task: &Task<'_>, meter: &Meter| audit.perform(task, &mut |blocks| meter.add(blocks));
        if !parallel::run(&audit.tasks(&snapshots), threads, work, on_progress)? {
            return Ok(false);
        }
        audit.check_sums(&snapshots)?;
        Ok(true)
    }

    /// The number of requests in the segments.
    pub fn archived_requests(&self) -> u64 {
        self.segments.iter().map(|segment| segment.span.requests).sum()
    }
}

impl<'a> Audit<'a> {
    fn new(view: &'a View) -> Self {
        let audit = Self { view, sums: Mutex::default() };
        for segment in view.segments.iter() {
            audit.add(segment.span.last, Subject::Requests, segment.span.requests.wrapping_neg());
        }
        audit
    }

    fn perform(&self, task: &Task<'_>, on_step: OnStep<'_>) -> Result<(), Error> {
        match task {
            Task::Replay { from, to } => self.replay(*from, *to, on_step),
            Task::Scan { part, last, kind } => self.scan(*part, *last, *kind, on_step),
            Task::Duplicates(buckets) => duplicates::check(self.view, buckets.clone()),
        }
    }

    /// Once all tasks are done, names the first sum that is not zero.
    fn check_sums(self, snapshots: &[Snapshot]) -> Result<(), Error> {
        let view = self.view;
        let sums = self.sums.into_inner().unwrap_or_else(PoisonError::into_inner);
        let Some(((height, subject), _)) = sums.into_iter().find(|(_, sum)| *sum != 0) else { return Ok(()) };
        Err(match subject {
            Subject::Rows(kind) => view.wrong_rows(height, kind),
            Subject::Requests => view.defect(height, "has a wrong number of requests in its seal"),
            Subject::Snapshot => {
                let snapshot = snapshots.iter().find(|snapshot| snapshot.height == height);
                replay::wrong_snapshot(snapshot.expect("only snapshots have such sums"))
            }
        })
    }

    /// In the order of the chain, so that the replayed blocks measure the progress of all work.
    fn tasks(&self, snapshots: &'a [Snapshot]) -> Vec<Task<'a>> {
        let view = self.view;
        let mut tasks = Vec::new();
        let segments = view.segments.iter().map(|segment| (Part::Segment(segment), segment.span.first));
        let unflushed = view.archived().map_or(0, |last| last + 1);
        let memtable = (unflushed < view.blocks).then(|| (Part::Memtable(&view.memtable), unflushed));
        for (part, first) in segments.chain(memtable) {
            let last = view.end_of_part(first);
            tasks.extend(KINDS.map(|(kind, _)| (first, Task::Scan { part, last, kind })));
        }
        let mut from = None::<&Snapshot>;
        for to in snapshots.iter().map(Some).chain([None]) {
            tasks.push((from.map_or(0, |snapshot| snapshot.height + 1), Task::Replay { from, to }));
            from = to;
        }
        tasks.sort_by_key(|(first, _)| *first);
        tasks.into_iter().map(|(_, task)| task).chain(duplicates::slices(view).map(Task::Duplicates)).collect()
    }

    fn add(&self, last: u64, subject: Subject, value: u64) {
        let mut sums = self.sums.lock().unwrap_or_else(PoisonError::into_inner);
        let sum = sums.entry((last, subject)).or_default();
        *sum = sum.wrapping_add(value);
    }

    /// Subtracts the stored rows, and checks that a lookup would reach each one.
    fn scan(&self, part: Part<'_>, last: u64, kind: u8, on_step: OnStep<'_>) -> Result<(), Error> {
        let view = self.view;
        let mut fingerprint = Fingerprint::new(view, last);
        let mut sum = 0_u64;
        for (count, row) in view.rows_of(part, &[kind], &[kind + 1], false).enumerate() {
            let row = row?;
            if let Part::Segment(segment) = part
                && !fingerprint::is_reachable(segment, &row)
            {
                let what = format!("has a filter or a key that hides some of its {}", name_of(kind));
                return Err(view.defect(last, &what));
            }
            sum = sum.wrapping_sub(fingerprint.of(&row).ok_or_else(|| view.wrong_rows(last, kind))?);
            if count % ROWS_PER_STEP == 0 && !on_step(0) {
                return Ok(());
            }
        }
        self.add(last, Subject::Rows(kind), sum);
        Ok(())
    }
}

impl View {
    /// The last block of the segment, or of the memtable, that has this block.
    fn end_of_part(&self, height: u64) -> u64 {
        self.segment_at(height).map_or(self.height(), |segment| segment.span.last)
    }

    fn wrong_rows(&self, height: u64, kind: u8) -> Error {
        self.defect(height, &format!("has other {} than the blocks", name_of(kind)))
    }
}

fn name_of(kind: u8) -> &'static str {
    KINDS.iter().find(|(other, _)| *other == kind).map_or("rows", |(_, name)| name)
}
