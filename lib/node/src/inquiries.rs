//! Requests that wait until the members have answered a question.
//!
//! What a member said earlier may no longer hold: it may have died, filled its disk or been rolled back since. So a
//! decision that depends on the members asks them after its request has arrived, and only those answers count. All such
//! requests wait here. Each [`Question`] has its own messages and its own verdict, in the module named with it.
//!
//! # Invariants
//!
//! - The members are asked again once per heartbeat, because frames get lost.
//! - Every inquiry ends: with a verdict, with its request's deadline, or with the leader's term.

use std::mem::discriminant;

use raftbank_api::FailKind;

use crate::context::Context;
use crate::member_health::monitor::Probe;
use crate::membership::key_check::KeyCheck;
use crate::membership::signer_check::SignerCheck;
use crate::membership::survey::Survey;
use crate::node::Node;
use crate::requests::tracked::Ticket;

/// The most inquiries with the same question. Each has its own limit, because anyone may ask for the feature levels.
const WAITING_MAX: usize = 64;
const TOO_MANY: &str = "too many requests of this kind are waiting for the members; retry shortly";
/// A member gets at least this long to respond, however short the election timeout is.
const RESPONSE_MS_MIN: u64 = 1_000;

/// Returns how long a silent member is waited for.
pub(crate) fn response_timeout_ms(cx: &Context) -> u64 {
    cx.election_ms().max(RESPONSE_MS_MIN)
}

/// What the members are asked, with their answers so far.
#[derive(Debug)]
pub(crate) enum Question {
    /// Which feature level does each support? See `membership/upgrade.rs`.
    Levels(Survey),
    /// Does this member hold its new key? See `membership/rekey.rs`.
    Key(KeyCheck),
    /// Can a quorum sign and store this change? See `membership/signers.rs`.
    Signers(SignerCheck),
    /// Whose disks work? See `member_health/probe.rs`.
    Disks(Probe),
}

/// Who waits for the answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// A client of this node, which need not be the leader.
    Client { token: u64 },
    /// A request that the leader tracks.
    Tracked(Ticket),
}

#[derive(Debug)]
pub(crate) struct Inquiry {
    pub requester: Requester,
    pub question: Question,
    pub since_ms: u64,
    /// When the members were last asked.
    asked_ms: Option<u64>,
}

/// The state of an inquiry after a look at its answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Its request has been answered, queued or dropped.
    Concluded,
    /// More answers may come.
    Waiting,
}

impl Node {
    /// Starts an inquiry, or turns its request away if too many are waiting.
    pub(crate) fn inquire(&mut self, requester: Requester, question: Question) {
        let alike = self.inquiries.iter().filter(|other| discriminant(&other.question) == discriminant(&question));
        if alike.count() < WAITING_MAX {
            return self.advance(Inquiry { requester, question, since_ms: self.cx.now_ms(), asked_ms: None });
        }
        match requester {
            Requester::Client { token } => self.cx.fail(token, FailKind::NotExecuted, "overloaded", TOO_MANY),
            Requester::Tracked(ticket) => _ = self.tracker.decline(ticket, "overloaded", TOO_MANY, &mut self.cx),
        }
    }

    /// Concludes the inquiries that are decided, and repeats the other questions. Called after each answer and tick.
    pub(crate) fn advance_inquiries(&mut self) {
        for inquiry in std::mem::take(&mut self.inquiries) {
            self.advance(inquiry);
        }
    }

    fn advance(&mut self, mut inquiry: Inquiry) {
        if let Requester::Tracked(ticket) = inquiry.requester
            && self.tracker.get(ticket).is_none()
        {
            return;
        }
        let progress = match (&mut inquiry.question, inquiry.requester) {
            (Question::Levels(survey), requester) => self.conclude_survey(requester, survey, inquiry.since_ms),
            (Question::Key(check), Requester::Tracked(ticket)) => self.conclude_rekey(ticket, check, inquiry.since_ms),
            (Question::Signers(check), Requester::Tracked(ticket)) => {
                self.conclude_change(ticket, check, inquiry.since_ms)
            }
            (Question::Disks(probe), Requester::Tracked(ticket)) => self.conclude_probe(ticket, *probe),
            (_, Requester::Client { .. }) => unreachable!("only the leader asks this, for a tracked request"),
        };
        if progress == Progress::Concluded {
            return;
        }
        if inquiry.asked_ms.is_none_or(|asked_ms| self.cx.since_ms(asked_ms) >= self.cx.heartbeat_ms()) {
            inquiry.asked_ms = Some(self.cx.now_ms());
            match &mut inquiry.question {
                Question::Levels(survey) => survey.ask(&mut self.cx),
                Question::Key(check) => self.challenge_key(check),
                Question::Signers(check) => self.challenge_signers(check),
                // The leader repeats its newest probe in any case, because its report depends on the answers too.
                Question::Disks(_) => {}
            }
        }
        self.inquiries.push(inquiry);
    }

    /// On losing leadership, returns the tracked requests that were waiting.
    pub(crate) fn abandon_inquiries(&mut self) -> Vec<Ticket> {
        let mut tickets = Vec::new();
        for inquiry in std::mem::take(&mut self.inquiries) {
            match inquiry.requester {
                Requester::Client { .. } => self.inquiries.push(inquiry),
                Requester::Tracked(ticket) => tickets.push(ticket),
            }
        }
        tickets
    }
}
