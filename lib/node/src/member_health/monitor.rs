//! What a leader remembers in order to judge its members: when it appended its records, and who has answered its probes.

use std::collections::BTreeMap;

use raftbank_api::member_health::LeaderReport;
use raftbank_consensus::{Index, NodeId};

/// The shortest interval between two samples of the log, and so the precision of a short lag.
const SAMPLE_MS: u64 = 100;
/// The most samples. The newer half always keeps its precision, and covers far more than the lag that is allowed.
const SAMPLES_MAX: usize = 256;

/// The state of one term of office.
#[derive(Debug)]
pub(crate) struct MemberMonitor {
    /// The index of the term's no-op.
    pub first_index: Index,
    pub elected_ms: u64,
    /// Oldest first.
    samples: Vec<Sample>,
    /// The number of the newest disk probe, counted from 1.
    pub probe_number: u64,
    answers: BTreeMap<NodeId, ProbeAnswers>,
    /// When the leader last sampled its log and judged its members.
    pub reviewed_ms: u64,
    /// The report that was last sent to the followers.
    pub published: Option<LeaderReport>,
}

/// The records after the previous sample, up to `last_index`, were first seen at `time_ms`.
#[derive(Clone, Copy, Debug)]
struct Sample {
    last_index: Index,
    time_ms: u64,
}

/// A request to every member to write to its disk, and to sync it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Probe {
    pub number: u64,
    /// The end of the leader's log when the probe began.
    pub last_index: Index,
}

#[derive(Debug, Default)]
struct ProbeAnswers {
    /// The newest probe that the member has answered.
    newest: u64,
    /// Since when it owes an answer.
    asked_ms: Option<u64>,
}

impl MemberMonitor {
    pub fn new(first_index: Index, now_ms: u64) -> Self {
        Self {
            first_index,
            elected_ms: now_ms,
            samples: vec![Sample { last_index: first_index, time_ms: now_ms }],
            probe_number: 0,
            answers: BTreeMap::new(),
            reviewed_ms: now_ms,
            published: None,
        }
    }

    /// Notes where the log ends now.
    pub fn sample(&mut self, last_index: Index, now_ms: u64) {
        let newest = self.samples.last().expect("the no-op is always sampled");
        if last_index <= newest.last_index || now_ms < newest.time_ms + SAMPLE_MS {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.merge_two_samples();
        }
        self.samples.push(Sample { last_index, time_ms: now_ms });
    }

    /// Merges the two neighbours in the older half that are closest in time, relative to their age. The records of the
    /// later one then seem slightly older than they are.
    fn merge_two_samples(&mut self) {
        let newest_ms = self.samples[SAMPLES_MAX - 1].time_ms;
        let precision = |at: &usize| {
            let earlier_ms = self.samples[*at].time_ms;
            (newest_ms - earlier_ms) / (self.samples[at + 2].time_ms - earlier_ms)
        };
        let at = (0..SAMPLES_MAX / 2).max_by_key(precision).expect("the range is not empty");
        let later = self.samples.remove(at + 1);
        self.samples[at].last_index = later.last_index;
    }

    /// Returns the age of the record after `stored`, or 0 if there is none.
    pub fn lag_ms(&self, stored: Index, now_ms: u64) -> u64 {
        let missed = self.samples.partition_point(|sample| sample.last_index <= stored);
        self.samples.get(missed).map_or(0, |sample| now_ms - sample.time_ms)
    }

    /// Notes that a member is being sent the newest probe.
    pub fn asked(&mut self, id: NodeId, now_ms: u64) {
        self.answers.entry(id).or_default().asked_ms.get_or_insert(now_ms);
    }

    pub fn answered(&mut self, id: NodeId, number: u64) {
        if number <= self.probe_number && !self.has_answered(id, number) {
            self.answers.insert(id, ProbeAnswers { newest: number, asked_ms: None });
        }
    }

    pub fn has_answered(&self, id: NodeId, number: u64) -> bool {
        self.answers.get(&id).map_or(0, |answers| answers.newest) >= number
    }

    /// Returns how long a member has owed the answer to a probe.
    pub fn probe_wait_ms(&self, id: NodeId, now_ms: u64) -> u64 {
        self.answers.get(&id).and_then(|answers| answers.asked_ms).map_or(0, |asked_ms| now_ms - asked_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_counts_from_the_first_record_that_is_missed() {
        let mut monitor = MemberMonitor::new(5, 1_000);
        monitor.sample(6, 60_000);
        monitor.sample(6, 61_000);
        monitor.sample(9, 62_000);
        assert_eq!(
            [0, 4, 5, 6, 8, 9].map(|stored| monitor.lag_ms(stored, 63_000)),
            [62_000, 62_000, 3_000, 1_000, 1_000, 0]
        );
    }

    #[test]
    fn samples_stay_bounded_and_old_lags_stay_close() {
        let mut monitor = MemberMonitor::new(0, 0);
        let last = 36_000;
        for index in 1..=last {
            monitor.sample(index, index * SAMPLE_MS);
        }
        assert_eq!(monitor.samples.len(), SAMPLES_MAX);
        for stored in 0..last {
            let true_ms = (last - stored - 1) * SAMPLE_MS;
            let lag_ms = monitor.lag_ms(stored, last * SAMPLE_MS);
            let allowed_ms = if true_ms < 10_000 { true_ms } else { true_ms * 5 / 4 };
            assert!((true_ms..=allowed_ms).contains(&lag_ms), "{lag_ms} ms instead of {true_ms}");
        }
    }
}
