//! One request that awaits its response.

use raftbank_api::{ApiError, Command, FailKind, NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Fetched, Remainder, Request, State};

use crate::action::Notice;
use crate::context::Context;
use crate::message::{Body, CallId};
use crate::requests::details::{AppliedBlock, Captured, Details};
use crate::requests::kind::RequestKind;
use crate::rules;

/// Numbers the requests that a node tracks, in order of arrival. Unrelated to the client's request id.
pub(crate) type Ticket = u64;

/// The cap on a client's timeout.
pub(crate) const TIMEOUT_MS_MAX: u64 = 3_600_000;

/// The source of a request, which receives the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// A client of this node.
    Client { token: u64 },
    /// A follower that forwarded it.
    Peer { peer: NodeId, call: CallId },
    /// The leader itself, for an automatic membership change.
    Internal,
}

/// A request's progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Not accepted. It fails with this error at the next tick.
    Declined { code: &'static str, message: &'static str },
    /// No leader is known or reachable, or the presumed leader has returned it.
    Waiting,
    /// Sent to a peer: first at `since_ms`, most recently at `at_ms`.
    Forwarded { to: NodeId, at_ms: u64, since_ms: u64 },
    /// On the leader, waiting for the next block or read barrier, or for the commit of a block that has its id.
    Queued,
    /// In a block. Once that is proposed, only the record committed at its index decides the outcome.
    InBlock,
}

#[derive(Debug)]
pub(crate) struct TrackedRequest {
    pub kind: RequestKind,
    pub origin: Origin,
    pub received_ms: u64,
    pub deadline_ms: u64,
    pub stage: Stage,
    /// How often it was forwarded. After the first time, this node cannot rule out that it executes: even if the peer
    /// returns it, a duplicate of the frame may still be in flight.
    pub attempts: u32,
    /// The applied height when it arrived.
    pub height: u64,
    /// Its share of the limit on tracked bytes.
    pub bytes: usize,
    /// `None` if the client wants only the outcome.
    pub(super) details: Option<Box<Details>>,
    pub(super) archive: LookupState,
    pub(super) remainder: Option<Box<RemainderRefund>>,
    /// The leader refuses the write if the setting with this key exists.
    pub(super) unless: Option<Vec<u8>>,
}

/// The progress of a request's archive lookup. Most requests need none, because the leader looks up whole blocks.
#[derive(Debug)]
pub(super) enum LookupState {
    NotStarted,
    InFlight,
    Done(Box<Fetched>),
}

/// A refund of the remainder. The tracked request is its current form.
#[derive(Debug)]
pub(super) struct RemainderRefund {
    /// As the client sent it. Every reduction starts from this, because the block behind the last one may be lost.
    pub submitted: Request,
    pub reduced_to: Option<Remainder>,
}

impl TrackedRequest {
    pub(super) fn fetched(&self) -> &Fetched {
        if let LookupState::Done(fetched) = &self.archive { fetched } else { Fetched::none() }
    }

    /// Captures the details of a write. `fetched` is a block's lookup, which replaces the request's own.
    pub(super) fn capture(
        &mut self,
        state: &State,
        fetched: Option<&Fetched>,
        tip: Option<&AppliedBlock<'_>>,
    ) -> Captured {
        let (RequestKind::Write { request, .. }, Some(mut details)) = (&self.kind, self.details.take()) else {
            return Captured::All;
        };
        let captured = details.capture(request, state, fetched.unwrap_or(self.fetched()), tip);
        self.details = Some(details);
        captured
    }

    /// Returns whether this request was forwarded or is in a block.
    pub fn may_commit(&self) -> bool {
        self.attempts > 0 || self.stage == Stage::InBlock
    }

    pub(super) fn forward(&mut self, ticket: Ticket, to: NodeId, cx: &mut Context) {
        let now_ms = cx.now_ms();
        self.attempts = self.attempts.saturating_add(1);
        let since_ms = match self.stage {
            Stage::Forwarded { to: same, since_ms, .. } if same == to => since_ms,
            _ => now_ms,
        };
        self.stage = Stage::Forwarded { to, at_ms: now_ms, since_ms };
        let timeout_ms = u32::try_from(self.deadline_ms.saturating_sub(now_ms)).unwrap_or(u32::MAX);
        let is_retry = self.attempts > 1;
        // A retry repeats the request unchanged. Its id makes it idempotent.
        let mut command = self.kind.to_wire();
        if let Command::Write(write) = &mut command {
            write.is_remainder = self.remainder.is_some();
            if rules::forwards_condition() {
                write.unless.clone_from(&self.unless);
            }
        }
        let request = NodeRequest { command, timeout_ms };
        let call = CallId { process: cx.config().seed, ticket };
        cx.transmit(to, Body::Forward { call, request }, is_retry);
    }

    /// Sends the final response, completed with the details or the reduction of a refund.
    pub(super) fn finish(&mut self, reply: NodeReply, cx: &mut Context) -> Origin {
        let reduced_to = self.remainder.as_ref().and_then(|refund| refund.reduced_to);
        let reply = match reply {
            // A leader's refusal applies to one attempt only.
            NodeReply::Failed(error)
                if self.attempts > 0 && error.kind == FailKind::Refused && self.kind.is_unrecorded_refusal(&error) =>
            {
                let message =
                    format!("{}. However, an earlier copy of this request may still be executed", error.message);
                NodeReply::Failed(ApiError { kind: FailKind::Unknown, message, ..error })
            }
            NodeReply::Written(written) if self.details.is_some() => {
                self.details.take().unwrap_or_default().reply(written)
            }
            NodeReply::Written(written) => match reduced_to {
                Some(Remainder::Amount(amount)) => NodeReply::RemainderWritten { written, amount: Some(amount.get()) },
                Some(Remainder::Legs) => NodeReply::RemainderWritten { written, amount: None },
                None => NodeReply::Written(written),
            },
            reply => reply,
        };
        self.respond(reply, cx);
        self.origin
    }

    pub(super) fn respond(&self, reply: NodeReply, cx: &mut Context) {
        self.origin.respond(reply, cx);
        if cx.is_verbose() && self.origin.is_client() {
            let forwarded_to = if let Stage::Forwarded { to, .. } = self.stage { Some(to) } else { None };
            let what = self.kind.to_string();
            let waited_ms = cx.since_ms(self.received_ms);
            cx.notice(Notice::Responded { what, forwarded_to, waited_ms });
        }
    }
}

impl Origin {
    pub(super) fn is_client(self) -> bool {
        matches!(self, Self::Client { .. })
    }

    pub fn respond(self, reply: NodeReply, cx: &mut Context) {
        match self {
            Self::Client { token } => cx.reply(token, reply),
            Self::Peer { peer, call } => cx.respond_to_peer(peer, call, Some(reply)),
            Self::Internal => {}
        }
    }
}
