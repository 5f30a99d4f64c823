//! The retry policy, without I/O. A write is resent under the same id, so it executes at most once. Its final error
//! depends on whether any attempt reached a daemon that did not report its outcome.

use raftbank_api::{ApiError, FailKind, Reply};

/// The time that a response may take to arrive on a busy machine.
const RESPONSE_MS: u64 = 200;

/// The result of one attempt.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Heard<'a> {
    /// The daemon responded.
    Answer,
    /// The daemon reported an error.
    Failed(&'a ApiError),
    /// The attempt provably never reached a daemon.
    NotSent,
    /// It may have, and no response arrived.
    Nothing,
}

impl<'a> Heard<'a> {
    /// Classifies a response.
    pub fn of(reply: &'a impl Reply) -> Self {
        reply.error().map_or(Self::Answer, Self::Failed)
    }
}

/// The next step after an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// This result is final.
    Done,
    /// Retry, at another daemon if there are several.
    Again,
}

/// The retry state of one request.
#[derive(Clone, Debug)]
pub struct Retry {
    /// An attempt has an unknown outcome.
    may_execute: bool,
    /// The number of daemons left to fail over to.
    others: usize,
}

impl Retry {
    /// Starts a request that can go to this many daemons.
    pub fn among(daemons: usize) -> Self {
        Self { may_execute: false, others: daemons.saturating_sub(1) }
    }

    /// The daemon's share of the remaining time. It is slightly less, so that its verdict arrives before the client
    /// gives up.
    pub fn timeout_ms(left_ms: u64) -> u32 {
        let response_ms = (left_ms / 20).max(RESPONSE_MS.min(left_ms / 5));
        u32::try_from(left_ms - response_ms).unwrap_or(u32::MAX).max(1)
    }

    /// Records the result of the last attempt.
    pub fn heard(&mut self, heard: Heard<'_>) -> Next {
        match heard {
            Heard::Failed(error @ ApiError { kind: FailKind::NotExecuted | FailKind::Unknown, .. }) => {
                let is_unknown = error.kind == FailKind::Unknown;
                // "Not executed" applies to this attempt, not to an earlier one.
                let is_verdict = is_unknown || !self.may_execute;
                self.may_execute |= is_unknown;
                if error.is_stopping() {
                    return Next::Again;
                }
                let has_others = self.others > 0;
                self.others = self.others.saturating_sub(1);
                if is_verdict && !has_others { Next::Done } else { Next::Again }
            }
            Heard::Answer | Heard::Failed(_) => Next::Done,
            Heard::NotSent => Next::Again,
            Heard::Nothing => {
                self.may_execute = true;
                Next::Again
            }
        }
    }

    /// The final error for a request that a leader can refuse without recording it. Such a refusal applies to one
    /// attempt only.
    #[must_use]
    pub fn objection(&self, error: ApiError) -> ApiError {
        if !self.may_execute || error.kind != FailKind::Refused {
            return error;
        }
        let message = format!("{}. An earlier attempt of this request may still commit", error.message);
        ApiError { kind: FailKind::Unknown, message, ..error }
    }

    /// After a timeout: whether the request may execute, now or later.
    pub fn is_unknown(&self) -> bool {
        self.may_execute
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::STOPPING;

    use super::*;

    fn failed(kind: FailKind, code: &str) -> ApiError {
        ApiError::new(kind, code, "")
    }

    #[test]
    fn not_executed_is_final_only_if_no_earlier_attempt_may_execute() {
        let mut retry = Retry::among(1);
        assert_eq!(retry.heard(Heard::NotSent), Next::Again);
        assert!(!retry.is_unknown());
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::NotExecuted, "x"))), Next::Done);
        assert_eq!(retry.heard(Heard::Nothing), Next::Again);
        assert!(retry.is_unknown());
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::NotExecuted, "x"))), Next::Again);
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::Refused, "x"))), Next::Done);
    }

    #[test]
    fn stopping_daemon_is_retried_without_making_the_outcome_unknown() {
        let mut retry = Retry::among(1);
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::NotExecuted, STOPPING))), Next::Again);
        assert!(!retry.is_unknown());
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::Refused, STOPPING))), Next::Done);
        // The daemon holds an earlier copy: the next one has to settle what became of that.
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::Unknown, STOPPING))), Next::Again);
        assert!(retry.is_unknown());
    }

    #[test]
    fn every_daemon_is_tried_and_one_unknown_outcome_prevails() {
        let no_leader = failed(FailKind::NotExecuted, "no_leader");
        let unknown = failed(FailKind::Unknown, "x");
        let mut retry = Retry::among(3);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Done, "no daemon has a leader or a copy");
        let mut retry = Retry::among(2);
        assert_eq!(retry.heard(Heard::Failed(&unknown)), Next::Again);
        for _ in 0..3 {
            assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again, "the first attempt may still commit");
        }
        assert!(retry.is_unknown());
        let refused = failed(FailKind::Refused, "x");
        assert_eq!(Retry::among(2).heard(Heard::Failed(&refused)), Next::Done);
        assert_eq!(retry.objection(refused.clone()).kind, FailKind::Unknown);
        assert_eq!(Retry::among(2).objection(refused.clone()), refused);
    }

    #[test]
    fn daemon_timeout_is_shorter_than_the_clients_and_never_zero() {
        assert_eq!([100, 1_000, 10_000].map(Retry::timeout_ms), [80, 800, 9_500]);
        assert_eq!(Retry::timeout_ms(0), 1);
        assert_eq!(Retry::timeout_ms(u64::MAX), u32::MAX);
    }
}
