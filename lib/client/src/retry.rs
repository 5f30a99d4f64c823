//! The rule for asking again, without any I/O: a write is sent again under the same id, so it executes once however often
//! and to whomever it is sent; and what may be said in the end depends on whether any copy of it was ever handed to a
//! daemon that did not say what became of it.

use raftbank_api::{ApiError, FailKind, NodeReply, Reply};

/// On a busy machine the answer takes that long to arrive.
const WAY_BACK_MS: u64 = 200;

/// What became of one copy of the request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Heard<'a> {
    /// The daemon answered.
    Answer,
    /// The daemon says that it failed.
    Failed(&'a ApiError),
    /// The copy provably never reached a daemon.
    NotSent,
    /// It may have; no answer came.
    Nothing,
}

impl<'a> Heard<'a> {
    /// What a reply says.
    pub fn of(reply: &'a impl Reply) -> Self {
        reply.error().map_or(Self::Answer, Self::Failed)
    }
}

/// What to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// What was heard is the answer.
    Done,
    /// Send it again: to another daemon, if there are several.
    Again,
}

/// One request and its copies.
#[derive(Clone, Debug)]
pub struct Retry {
    handed: bool,
    /// How many daemons may yet be asked in the place of one that could not do it.
    others: usize,
}

impl Retry {
    /// Of a request that goes to the first of so many daemons.
    pub fn among(daemons: usize) -> Self {
        Self { handed: false, others: daemons.saturating_sub(1) }
    }

    /// How long the daemon is told to try, of the time that is left: it gives its own verdict a little before the client
    /// gives up waiting for it.
    pub fn timeout_ms(left_ms: u64) -> u32 {
        let way_back_ms = (left_ms / 20).max(WAY_BACK_MS.min(left_ms / 5));
        u32::try_from(left_ms - way_back_ms).unwrap_or(u32::MAX).max(1)
    }

    /// Takes in what became of the last copy.
    pub fn heard(&mut self, heard: Heard<'_>) -> Next {
        match heard {
            Heard::Failed(error @ ApiError { kind: FailKind::NotExecuted | FailKind::Unknown, .. }) => {
                let is_unknown = error.kind == FailKind::Unknown;
                // "Not executed" speaks of the copy that the daemon was just handed, not of an earlier one.
                let is_verdict = is_unknown || !self.handed;
                self.handed |= is_unknown;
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
                self.handed = true;
                Next::Again
            }
        }
    }

    /// The final reply, unchanged. After a lost response, the client cannot tell whether its own earlier copy or an
    /// earlier call recorded the request, so `duplicate` must stay set.
    #[must_use]
    pub fn told(&self, reply: NodeReply) -> NodeReply {
        reply
    }

    /// The error with which it is done, where a leader may object to a request as things stand: that speaks of one copy.
    #[must_use]
    pub fn objection(&self, error: ApiError) -> ApiError {
        if !self.handed || error.kind != FailKind::Refused {
            return error;
        }
        let message = format!("{}. An earlier attempt of this request may still commit", error.message);
        ApiError { kind: FailKind::Unknown, message, ..error }
    }

    /// The time is up without an answer: true if the request may be executed, now or later; false if it never will be.
    pub fn is_unknown(&self) -> bool {
        self.handed
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::{STOPPING, WriteOutcome, Written};

    use super::*;

    fn failed(kind: FailKind, code: &str) -> ApiError {
        ApiError::new(kind, code, "")
    }

    #[test]
    fn not_executed_is_believed_only_of_a_request_that_was_handed_over_once() {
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
    fn a_daemon_that_stops_is_asked_again_when_it_is_back_and_nothing_is_unknown() {
        let mut retry = Retry::among(1);
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::NotExecuted, STOPPING))), Next::Again);
        assert!(!retry.is_unknown());
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::Refused, STOPPING))), Next::Done);
        // The daemon holds an earlier copy: the next one has to settle what became of that.
        assert_eq!(retry.heard(Heard::Failed(&failed(FailKind::Unknown, STOPPING))), Next::Again);
        assert!(retry.is_unknown());
    }

    #[test]
    fn of_several_daemons_each_is_asked_and_nothing_is_said_that_one_of_them_contradicts() {
        let (no_leader, unknown) = (failed(FailKind::NotExecuted, "no_leader"), failed(FailKind::Unknown, "x"));
        let mut retry = Retry::among(3);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again);
        assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Done, "none can do it, and none has it");
        let mut retry = Retry::among(2);
        assert_eq!(retry.heard(Heard::Failed(&unknown)), Next::Again);
        for _ in 0..3 {
            assert_eq!(retry.heard(Heard::Failed(&no_leader)), Next::Again, "the first may still do it");
        }
        assert!(retry.is_unknown());
        let refused = failed(FailKind::Refused, "x");
        assert_eq!(Retry::among(2).heard(Heard::Failed(&refused)), Next::Done);
        assert_eq!(retry.objection(refused.clone()).kind, FailKind::Unknown);
        assert_eq!(Retry::among(2).objection(refused.clone()), refused);
    }

    #[test]
    fn a_lost_response_does_not_clear_duplicate() {
        let outcome = WriteOutcome::Committed;
        let reply =
            |duplicate| NodeReply::Written(Written { outcome: outcome.clone(), height: 7, index: 0, duplicate });
        let mut retry = Retry::among(1);
        assert_eq!(retry.heard(Heard::NotSent), Next::Again);
        assert_eq!(retry.told(reply(true)), reply(true), "sent once");
        assert_eq!(retry.heard(Heard::Nothing), Next::Again);
        assert_eq!(retry.told(reply(true)), reply(true), "it may have been acknowledged before this call");
    }

    #[test]
    fn the_daemon_has_less_time_than_the_client_and_always_some() {
        assert_eq!([100, 1_000, 10_000].map(Retry::timeout_ms), [80, 800, 9_500]);
        assert_eq!(Retry::timeout_ms(0), 1);
        assert_eq!(Retry::timeout_ms(u64::MAX), u32::MAX);
    }
}
