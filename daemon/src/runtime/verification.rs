//! Verifies the chain of a running node: for `bankctl verify`, and once in the background after the node has adopted its
//! history from files. At a damaged sealed range, it waits for the repair and continues.

use std::cell::Cell;
use std::time::{Duration, Instant};

use raftbank_api::Finding;
use raftbank_store::{SledReader, StoreError, is_index_corrupt};
use tokio::sync::mpsc::Sender;

use super::WorkerEvent;
use super::pace::{CpuBudget, Pace};
use super::repair::Obstacle;
use super::scrub::Scrubber;
use crate::data_dir::unverified;
use crate::format;
use crate::verify::{self, ExpectedCheckpoint, VerifyReport};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Ends the report of damage that the node repairs by itself.
pub(super) const NODE_KEEPS_RUNNING: &str = "No payment was lost, and the node keeps running";
const CHECK: &str = "storage.unverified";
const UNVERIFIED: &str = "this node took its history from existing files, and has not verified all of it yet";
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// How a verification has ended.
pub(super) enum Verdict {
    /// `repaired` is the first damage that was found and repaired on the way.
    Finished {
        report: VerifyReport,
        repaired: Option<String>,
    },
    /// This damage is in the way. The scrub's thread decides whether the node must stop.
    Unrepaired(String),
    Cancelled,
}

/// `on_progress` receives the number of verified blocks and of all blocks, and returns false to cancel. `on_step`
/// may sleep, to slow the verification down.
pub(super) fn run(
    reader: &SledReader,
    scrubber: &Scrubber,
    against: Option<&ExpectedCheckpoint>,
    on_progress: &dyn Fn(u64, u64) -> bool,
    on_step: &dyn Fn(),
) -> Result<Verdict, StoreError> {
    let position = Cell::new((0, 1));
    let mut progress = |done, total| {
        position.set((done, total));
        on_progress(done, total)
    };
    let mut repaired = None;
    let mut early_end = None;
    let mut await_repair = |record: u64, error: StoreError| {
        let StoreError::Corrupt { what, .. } = &error else { return Err(error) };
        if record >= reader.sealed_records() {
            return Err(error);
        }
        repaired.get_or_insert_with(|| what.clone());
        loop {
            std::thread::sleep(POLL_INTERVAL);
            let (done, total) = position.get();
            let is_wanted = on_progress(done, total);
            let is_damaged = reader.damage().iter().any(|damage| damage.records.contains(&record));
            early_end = Some(match scrubber.obstacle() {
                _ if !is_wanted => Verdict::Cancelled,
                _ if !is_damaged => return Ok(()),
                None => continue,
                Some(Obstacle::Postponed(why)) => {
                    Verdict::Unrepaired(format!("{what}. It is not repaired yet: {why}. {NODE_KEEPS_RUNNING}"))
                }
                Some(Obstacle::Fatal(why)) => Verdict::Unrepaired(why),
            });
            return Err(error);
        }
    };
    let report = verify::chain_with_recovery(reader, against, &mut progress, on_step, &mut await_repair);
    if let Some(verdict) = early_end {
        return Ok(verdict);
    }
    let Some(report) = report? else { return Ok(Verdict::Cancelled) };
    if report.problem.is_none() {
        unverified::clear(scrubber.data_dir());
        scrubber.set_verification(None);
    }
    Ok(Verdict::Finished { report, repaired })
}

/// Starts the verification of an adopted history, unless one has passed. Corruption goes to the event loop.
pub fn start_if_due(
    reader: SledReader,
    scrubber: Scrubber,
    cpu_budget: CpuBudget,
    to_loop: Sender<WorkerEvent>,
) -> std::io::Result<()> {
    if !unverified::is_set(scrubber.data_dir()) {
        return Ok(());
    }
    scrubber.set_verification(Some(Finding::note(CHECK, UNVERIFIED)));
    let thread = std::thread::Builder::new().name("verify".to_owned()).spawn(move || {
        // A `bankctl verify` that passes first settles it too.
        let is_wanted = || !to_loop.is_closed() && unverified::is_set(scrubber.data_dir());
        match run_until_decided(&reader, &scrubber, &cpu_budget.pace(), &is_wanted) {
            // The receiver is gone once the node has stopped.
            Some(failure) => drop(to_loop.blocking_send(failure)),
            None => scrubber.set_verification(None),
        }
    });
    thread.map(drop)
}

/// Returns the failure that must stop the node, if there is one.
fn run_until_decided(
    reader: &SledReader,
    scrubber: &Scrubber,
    pace: &Pace,
    is_wanted: &dyn Fn() -> bool,
) -> Option<WorkerEvent> {
    while is_wanted() {
        let begun = Instant::now();
        let show = |done, total| {
            let step = if done < total {
                format!("has executed {}", format::progress(done, Some(total), "blocks", begun.elapsed()))
            } else {
                "has executed all blocks, and is checking the index".to_owned()
            };
            scrubber
                .set_verification(Some(Finding::note(CHECK, format!("{UNVERIFIED}. In the background, it {step}"))));
            is_wanted()
        };
        let obstacle = match run(reader, scrubber, None, &show, &|| pace.step()) {
            Ok(Verdict::Finished { report, .. }) => return report.problem.map(WorkerEvent::Corrupt),
            Ok(Verdict::Cancelled) => return None,
            Ok(Verdict::Unrepaired(why)) => why,
            // Such as a lack of room to unpack a range. Stopping would repeat it after every start.
            Err(error @ StoreError::Io { .. }) if !is_index_corrupt(&error) => error.to_string(),
            Err(error) => return Some(WorkerEvent::ReadFailed(error)),
        };
        let message = format!("{UNVERIFIED}. The last attempt could not finish: {obstacle}");
        tracing::warn!("{message}");
        let remedy = "fix the cause. The node tries again every ten minutes, or at once with bankctl verify";
        scrubber.set_verification(Some(Finding::warning(CHECK, message, remedy)));
        std::thread::sleep(RETRY_AFTER);
    }
    None
}
