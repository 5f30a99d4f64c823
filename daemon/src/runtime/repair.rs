//! Decides when the scrub's thread repairs a sealed range, and describes damage and repairs as findings.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use raftbank_api::Finding;
use raftbank_os::time::utc_seconds;
use raftbank_store::{Damage, SledReader, StoreError};

use crate::format::grouped;

/// A process repairs the same range this often. A disk that keeps damaging it would otherwise be rewritten forever.
const REPAIRS_MAX: u32 = 3;
/// The pause after a repair has failed. It doubles with each failure.
const RETRY_MIN: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(600);

/// Why damage is not being repaired.
#[derive(Clone, Debug)]
pub enum Obstacle {
    /// The node keeps running with one copy of the blocks.
    Postponed(String),
    /// The node is about to exit.
    Fatal(String),
}

#[derive(Default)]
pub struct Repairer {
    /// The number of repairs, by the range's last record.
    repairs: BTreeMap<u64, u32>,
    /// The time of the last failure, and the pause after it.
    backoff: Option<(Instant, Duration)>,
    pub obstacle: Option<Obstacle>,
}

impl Repairer {
    /// Whether [`Repairer::repair`] has work now.
    pub fn is_due(&self, reader: &SledReader) -> bool {
        self.backoff.is_none_or(|(failed, pause)| failed.elapsed() >= pause) && !reader.damage().is_empty()
    }

    /// Repairs one range. An error means that no good copy is left.
    pub fn repair(
        &mut self,
        reader: &SledReader,
        range_bytes: u64,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), StoreError> {
        let is_recurring = |damage: &Damage| self.repairs.get(&damage.records.end) >= Some(&REPAIRS_MAX);
        if reader.damage().last().is_some_and(is_recurring) {
            let why = format!("a range was damaged again after {REPAIRS_MAX} repairs; a restart allows more");
            self.postpone(why, Duration::MAX);
            return Ok(());
        }
        match reader.repair_next(range_bytes, pace) {
            Ok(None) => {}
            Ok(Some(Damage { records, cause })) => {
                tracing::warn!("repaired log records {} to {} from the index: {cause}", records.start, records.end - 1);
                *self.repairs.entry(records.end).or_default() += 1;
                self.backoff = None;
                self.obstacle = None;
            }
            Err(error @ StoreError::Corrupt { .. }) => {
                self.obstacle = Some(Obstacle::Fatal(error.to_string()));
                return Err(error);
            }
            Err(error) => {
                let pause = self.backoff.map_or(RETRY_MIN, |(_, pause)| pause.saturating_mul(2).min(RETRY_MAX));
                self.postpone(error.to_string(), pause);
            }
        }
        Ok(())
    }

    fn postpone(&mut self, why: String, pause: Duration) {
        tracing::error!("a sealed log range stays damaged for now: {why}");
        self.backoff = Some((Instant::now(), pause));
        self.obstacle = Some(Obstacle::Postponed(why));
    }
}

/// The findings `storage.damaged` and `storage.repaired`. Reads the disk.
pub fn findings(reader: &SledReader, obstacle: Option<&Obstacle>, data_dir: &Path) -> Vec<Finding> {
    let mut findings = Vec::new();
    let damage = reader.damage();
    if let Some(Damage { cause, .. }) = damage.last() {
        let records = grouped(damage.iter().map(|damage| damage.records.end - damage.records.start).sum());
        let message = format!("only the index has {records} old log records, because {cause}");
        findings.push(match obstacle {
            None => Finding::warning("storage.damaged", message, "wait: the node is repairing them, and keeps serving"),
            Some(Obstacle::Postponed(why) | Obstacle::Fatal(why)) => Finding::problem(
                "storage.damaged",
                format!("{message}. They cannot be repaired now: {why}"),
                "fix or replace the disk, and do not delete index/ (runbook.md, Damaged history)",
            ),
        });
    }
    if let Some(repairs) = reader.repairs() {
        let times = if repairs.count == 1 { String::new() } else { format!(" {} times, most recently", repairs.count) };
        let message = format!(
            "the node repaired its old history{times} at {}, and lost nothing. The cause: {}",
            utc_seconds(repairs.last_ms),
            repairs.cause
        );
        let remedy = format!(
            "check the disk (runbook.md, Damaged history). Then clear this warning: rm -r {}",
            data_dir.join("damaged").display()
        );
        findings.push(Finding::warning("storage.repaired", message, remedy));
    }
    findings
}
