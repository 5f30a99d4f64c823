//! Latency histogram and outcome counts.

use std::collections::BTreeMap;
use std::time::Duration;

use hdrhistogram::Histogram;
use raftbank_api::{ApiError, FailKind, WriteOutcome, WriteResult, Written};

use crate::failure::Failure;

/// Upper limit of the histogram in microseconds: two days, longer than any timeout.
const LATENCY_MAX: u64 = 2 * 86_400 * 1_000_000;
/// Limit on distinct error codes, so that a misbehaving server cannot exhaust memory.
const CODES_MAX: usize = 64;
/// The error code for a request that was due but could not be sent in time.
pub const LATE: &str = "late";

/// Statistics over one interval.
#[derive(Clone, Debug)]
pub struct Stats {
    latency: Histogram<u64>,
    /// Requests that were sent and have finished, successfully or not.
    pub requests: u64,
    /// Successful transfers or reads.
    pub done: u64,
    /// Transfers that the ledger refused, by code.
    pub refused: BTreeMap<String, u64>,
    /// Transfers or reads without an outcome, and late requests, by code.
    pub failed: BTreeMap<String, u64>,
    /// The most severe error so far.
    worst: Option<FailKind>,
}

/// The outcome of one transfer or read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestOutcome {
    /// Committed or read.
    Done,
    /// Refused by the ledger, with this code.
    Refused(String),
    /// Failed without a decision by the ledger.
    Failed(FailKind, String),
}

impl RequestOutcome {
    pub fn of(result: WriteResult) -> Self {
        match result {
            Ok(Written { outcome: WriteOutcome::Committed, .. }) => Self::Done,
            Ok(Written { outcome: WriteOutcome::Refused { code, .. }, .. }) => Self::Refused(code),
            Err(error) => error.into(),
        }
    }
}

impl From<ApiError> for RequestOutcome {
    fn from(ApiError { kind, code, .. }: ApiError) -> Self {
        if kind == FailKind::Refused { Self::Refused(code) } else { Self::Failed(kind, code) }
    }
}

impl Default for Stats {
    fn default() -> Self {
        let latency = Histogram::new_with_bounds(1, LATENCY_MAX, 3).expect("constant bounds that fit together");
        Self { latency, requests: 0, done: 0, refused: BTreeMap::new(), failed: BTreeMap::new(), worst: None }
    }
}

impl Stats {
    /// Records a request in which every transfer or read has an outcome.
    pub fn completed(&mut self, latency: Duration) {
        self.requests += 1;
        let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.latency.saturating_record(micros.max(1));
    }

    /// Records a request that failed at least in part, and so has no meaningful latency.
    pub fn incomplete(&mut self) {
        self.requests += 1;
    }

    pub fn record(&mut self, outcome: RequestOutcome) {
        match outcome {
            RequestOutcome::Done => self.done += 1,
            RequestOutcome::Refused(code) => count(&mut self.refused, code, 1),
            RequestOutcome::Failed(kind, code) => {
                count(&mut self.failed, code, 1);
                self.escalate(kind);
            }
        }
    }

    /// Records requests that were due but never sent.
    pub fn late(&mut self, requests: u64) {
        if requests > 0 {
            count(&mut self.failed, LATE.to_owned(), requests);
            self.escalate(FailKind::NotExecuted);
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.latency.add(&other.latency).expect("the same bounds");
        self.requests += other.requests;
        self.done += other.done;
        for (code, number) in &other.refused {
            count(&mut self.refused, code.clone(), *number);
        }
        for (code, number) in &other.failed {
            count(&mut self.failed, code.clone(), *number);
        }
        if let Some(kind) = other.worst {
            self.escalate(kind);
        }
    }

    /// Resets the counts without freeing the histogram.
    pub fn clear(&mut self) {
        let Self { latency, requests, done, refused, failed, worst } = self;
        latency.reset();
        *requests = 0;
        *done = 0;
        *worst = None;
        refused.clear();
        failed.clear();
    }

    /// Errors: transfers and reads without an outcome, and late requests.
    pub fn errors(&self) -> u64 {
        self.failed.values().sum()
    }

    pub fn refusals(&self) -> u64 {
        self.refused.values().sum()
    }

    /// The latency at this quantile (0 to 1), in microseconds; 0 if no request completed.
    pub fn micros(&self, quantile: f64) -> u64 {
        self.latency.value_at_quantile(quantile)
    }

    /// The exit status: the most severe error, otherwise any refusal.
    pub fn result(&self) -> Result<(), Failure> {
        Err(Failure::printed(match self.worst {
            Some(kind @ (FailKind::Unknown | FailKind::NotExecuted)) => kind,
            Some(_) => FailKind::Internal,
            None if self.refused.is_empty() => return Ok(()),
            None => FailKind::Refused,
        }))
    }

    fn escalate(&mut self, kind: FailKind) {
        let severity = |kind| match kind {
            FailKind::NotExecuted => 1,
            FailKind::Unknown => 2,
            FailKind::Usage | FailKind::Refused | FailKind::Corruption | FailKind::Internal => 3,
        };
        if self.worst.is_none_or(|worst| severity(kind) > severity(worst)) {
            self.worst = Some(kind);
        }
    }
}

fn count(counts: &mut BTreeMap<String, u64>, code: String, number: u64) {
    let code = if counts.len() < CODES_MAX || counts.contains_key(&code) { code } else { "other".to_owned() };
    *counts.entry(code).or_default() += number;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_accurate_to_a_thousandth() {
        let mut stats = Stats::default();
        for micros in 1..=100_000 {
            stats.completed(Duration::from_micros(micros));
        }
        for (quantile, wanted) in [(0.5, 50_000), (0.9, 90_000), (0.99, 99_000), (0.999, 99_900), (1.0, 100_000)] {
            let micros = stats.micros(quantile);
            assert!(micros.abs_diff(wanted) * 1_000 <= wanted, "{quantile}: {micros}");
        }
        stats.completed(Duration::MAX);
        stats.incomplete();
        assert_eq!(stats.requests, 100_002);
        assert!(stats.micros(1.0) >= LATENCY_MAX, "the histogram saturates");
        assert_eq!(Stats::default().micros(0.99), 0);
    }

    #[test]
    fn stats_merge_and_the_worst_error_sets_the_exit_code() {
        let mut all = Stats::default();
        let mut part = Stats::default();
        let failed = |kind, code: &str| RequestOutcome::Failed(kind, code.to_owned());
        for (outcome, exit_code) in [
            (RequestOutcome::Done, 0),
            (RequestOutcome::Refused("insufficient_funds".to_owned()), 3),
            (failed(FailKind::NotExecuted, "overloaded"), 4),
            (failed(FailKind::Unknown, "outcome_unknown"), 5),
            (failed(FailKind::NotExecuted, "overloaded"), 5),
            (failed(FailKind::Internal, "internal"), 1),
            (failed(FailKind::Unknown, "outcome_unknown"), 1),
        ] {
            part.clear();
            part.completed(Duration::from_millis(3));
            part.record(outcome);
            all.add(&part);
            assert_eq!(all.result().map_or_else(|failure| failure.exit_code(), |()| 0), exit_code, "{all:?}");
        }
        all.late(7);
        all.late(0);
        assert_eq!((all.requests, all.done, all.refusals(), all.errors()), (7, 1, 1, 5 + 7));
        assert_eq!(all.failed["overloaded"], 2);
        assert_eq!(all.failed[LATE], 7);
        assert_eq!(all.micros(0.5) / 10, 300);
    }

    #[test]
    fn distinct_error_codes_are_bounded() {
        let mut stats = Stats::default();
        for number in 0..10_000 {
            stats.record(RequestOutcome::Refused(format!("code-{number}")));
        }
        assert_eq!((stats.refusals(), stats.refused.len()), (10_000, CODES_MAX + 1));
    }
}
