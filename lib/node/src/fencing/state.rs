//! What a node knows about copies of itself and of other members.

use std::collections::BTreeMap;

use raftbank_api::fencing::{ADDRESS_BYTES_MAX, FenceCause, FencedNode, Incumbent};
use raftbank_api::{printable, stored_flags};
use raftbank_consensus::{NodeId, Promise};

use crate::context::Context;
use crate::rules;

/// The error message for the requests at a fenced node.
pub(crate) const IS_FENCED: &str =
    "this node is a copy of a member and stays out of the cluster; bankctl status says what to do";

/// How long relays must keep naming the same incumbent.
const CONFIRM_MS: u64 = 2_000;
/// How long a relay's word counts. A node that a relay refuses tries again within five seconds.
const REPORT_MS: u64 = 8_000;
/// The most fenced nodes that are reported.
const COPIES_MAX: usize = 16;

/// The reason why a node stays out of its cluster. It must outlive the process: see [`Node::fence`](crate::Node::fence).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    /// The kind of copy.
    pub cause: FenceCause,
    /// What exposed it, for the operator.
    pub evidence: String,
}

impl Fence {
    /// Returns the member that has exposed an old copy.
    pub(super) fn exposed_by(&self) -> Option<&str> {
        stored_flags::exposed_by(&self.evidence)
    }
}

/// The exchange of promises with one peer.
#[derive(Debug, Default)]
pub(crate) struct PromiseCheck {
    /// Whether this node has all that the peer remembers of it, as checked since they last connected.
    pub has_passed: bool,
    /// When this node last failed that check while it was in service.
    pub failed_ms: Option<u64>,
    /// When this node last asked for the peer's memory.
    pub requested_ms: Option<u64>,
    /// All that the peer has promised since this process started.
    pub promised: Promise,
}

/// Consecutive refusals that name one incumbent.
#[derive(Debug)]
pub(super) struct Refusals {
    pub incumbent: Incumbent,
    first_ms: u64,
    last_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Fencing {
    pub(super) fence: Option<Fence>,
    /// When this node last had a leader.
    pub(super) led_ms: Option<u64>,
    pub(super) refusals: Option<Refusals>,
    /// The fenced nodes by member and address, each with the time of its last report.
    pub(super) copies: BTreeMap<(NodeId, String), (FenceCause, u64)>,
}

impl Fencing {
    pub fn record_copy(&mut self, copy: FencedNode, cx: &Context) {
        let member = NodeId(copy.member);
        let key = (member, printable(&copy.address, ADDRESS_BYTES_MAX));
        if self.copies.len() < COPIES_MAX || self.copies.contains_key(&key) {
            self.copies.insert(key, (copy.cause, cx.now_ms()));
        }
    }

    pub(super) fn record_refusal(&mut self, incumbent: Incumbent, cx: &Context) {
        let earlier = self.refusals.as_ref().filter(|earlier| earlier.incumbent.process == incumbent.process);
        let first_ms = earlier.map_or(cx.now_ms(), |earlier| earlier.first_ms);
        self.refusals = Some(Refusals { incumbent, first_ms, last_ms: cx.now_ms() });
    }

    /// Returns the other process that serves as this member, once that is certain.
    pub(super) fn confirmed_incumbent(&self) -> Option<&Incumbent> {
        let refusals = self.refusals.as_ref()?;
        rules::is_duplicate(refusals.last_ms - refusals.first_ms, CONFIRM_MS).then_some(&refusals.incumbent)
    }

    /// Forgets what the relays no longer report, and the copies of former members.
    pub(super) fn expire(&mut self, cx: &Context) {
        self.refusals.take_if(|refusals| cx.since_ms(refusals.last_ms) > REPORT_MS);
        self.copies.retain(|(member, _), (_, reported_ms)| {
            cx.since_ms(*reported_ms) <= REPORT_MS && cx.members().get(member.0).is_some()
        });
    }
}
