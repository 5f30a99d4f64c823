//! Typed causes for what the released formats carry only as text. Only raftbank's own programs use this module.
//!
//! [`ApiError`], [`Finding`], a relay's refusal and the flags in a data directory cannot gain a field, because released
//! programs read them. So a cause that has no code of its own travels as a fixed phrase. This module holds those
//! phrases, and it is the only place that searches a message for them. Everything else decides on the types below.
//!
//! **A phrase must never change.** The comment on each phrase names the first release that writes it, and released
//! programs search for most of them too. Build a message from the constant, and reword only the text around it.

#[cfg(test)]
mod tests;

use crate::relay_problem::RelayProblem;
use crate::{ApiError, Finding, codes};

/// Begins the `timeout` of a read that no quorum has confirmed. Since 0.2.0.
pub const NO_QUORUM: &str = "no majority";
/// A node's name for itself. It begins the `lagging` of a node that is behind, and it marks the finding about a node's
/// own clock. Since 0.2.0.
pub const THIS_NODE: &str = "this node";
/// Begins the `unreachable` of a relay, as opposed to a node. Since 0.3.0.
pub const NO_RELAY: &str = "no relay";
/// In the error for a refund of a step that the payment lacks. Since 0.3.0.
pub const HAS_NO_STEP: &str = "has no step";
/// In the error for a partial refund of a payment with several steps. Since 0.3.0.
pub const NAME_ITS_STEP: &str = "name its step";

/// What went wrong, where an error's code covers several cases that need different advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCause {
    /// No quorum has responded, so waiting longer is unlikely to help.
    NoQuorum,
    /// The node is behind. The code `lagging` is also used for a client that reads too slowly.
    NodeBehind,
    /// No relay is reachable.
    NoRelay,
    /// A refund must name one of the payment's steps.
    StepNeeded,
}

impl ErrorCause {
    /// Returns `None` if the error's code says all that is known.
    pub fn of(error: &ApiError) -> Option<Self> {
        let message = &error.message;
        match error.code.as_str() {
            codes::TIMEOUT if message.starts_with(NO_QUORUM) => Some(Self::NoQuorum),
            codes::LAGGING if message.starts_with(THIS_NODE) => Some(Self::NodeBehind),
            codes::UNREACHABLE if message.starts_with(NO_RELAY) => Some(Self::NoRelay),
            _ if message.contains(HAS_NO_STEP) || message.contains(NAME_ITS_STEP) => Some(Self::StepNeeded),
            _ => None,
        }
    }
}

/// The label that begins a message about one step of a transaction.
pub fn step_label(step: usize) -> String {
    format!("step {step}: ")
}

/// Removes the [`step_label`] of `step` from a message, for a user who has not written a transaction.
pub fn without_step_label(message: &str, step: usize) -> String {
    message.strip_prefix(&step_label(step)).unwrap_or(message).to_owned()
}

/// Begins a relay's refusal of a node that is missing from a member list at least as new as its own. Since 0.3.0.
pub const DELISTED: &str = "this node's key is not in the member list";
/// In a relay's refusal of a member that is already connected. Since 0.2.0.
pub const TWO_PROCESSES: &str = "two processes";

/// Why a relay does not serve a node, from [`RelayConnection::refused`](crate::RelayConnection::refused).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelayRefusal {
    /// An operator must repair the relay or the node's configuration.
    Problem(RelayProblem),
    /// The relay has dropped the node from its member list.
    Delisted,
    /// The relay already serves this member, by another route or as a clone.
    SecondConnection,
    /// Any other reason.
    Other,
}

impl RelayRefusal {
    /// Reads the text of a refusal.
    pub fn of(refusal: &str) -> Self {
        if let Some(problem) = RelayProblem::ALL.into_iter().find(|problem| refusal.starts_with(phrase_of(*problem))) {
            Self::Problem(problem)
        } else if refusal.starts_with(DELISTED) {
            Self::Delisted
        } else if refusal.contains(TWO_PROCESSES) {
            Self::SecondConnection
        } else {
            Self::Other
        }
    }
}

/// Begins the message of a relay problem. Since 0.2.0, and that of `StaleMembers` since 0.3.0.
pub(crate) fn phrase_of(problem: RelayProblem) -> &'static str {
    match problem {
        RelayProblem::OtherCluster => "this relay serves another bank",
        RelayProblem::StaleMembers => "this relay missed member changes",
        RelayProblem::WrongSecret => "this relay has another secret (relay.secret), or is no raftbank relay",
        RelayProblem::OtherVersion => "two different releases are running",
    }
}

/// Begins the finding `cluster.link`, and the names of the voters follow. Since 0.8.0.
pub const UNLINKED: &str = "the leader has no working link to ";
/// Begins the finding about a lost quorum, because one node alone cannot tell which of the two is true. Since 0.3.0.
pub const STALLED_OR_CUT_OFF: &str = "the cluster is stalled or is running without this node";
/// Begins the last sentence of a remedy, if a standby can replace a missing voter. Since 0.8.0.
pub const STANDBY_ADVICE: &str = ". The standby";

/// The voters that a finding `cluster.link` names.
pub fn unlinked_voters(finding: &Finding) -> Vec<&str> {
    let Some(rest) = finding.message.strip_prefix(UNLINKED) else { return Vec::new() };
    // The finding's duration follows in parentheses.
    let names = rest.split_once(" (").map_or(rest, |(names, _)| names);
    names.split(", ").collect()
}

/// Whether a finding `cluster.majority` lists this member as missing, as in `missing: n2 (never seen)`.
pub fn lists_as_missing(finding: &Finding, member: &str) -> bool {
    finding.message.contains(&format!(" {member} ("))
}

/// Whether a finding is about the node's own clock. The same check also reports the clocks of other members.
pub fn blames_own_clock(finding: &Finding) -> bool {
    finding.check == "clock.offset" && finding.message.contains(THIS_NODE)
}

/// Replaces [`STALLED_OR_CUT_OFF`] in a finding with what the other nodes show to be true.
pub fn resolve_stalled_or_cut_off(finding: &mut Finding, fact: &str) {
    finding.message = finding.message.replace(STALLED_OR_CUT_OFF, fact);
}

/// Whether a remedy relies on systemd or on several machines. A node does not know how it was installed.
pub fn assumes_installation(remedy: &str) -> bool {
    ["systemctl", "journalctl", "their machines"].iter().any(|phrase| remedy.contains(phrase))
}

/// The sentence of a remedy that begins with [`STANDBY_ADVICE`], if there is one.
pub fn standby_advice(remedy: &str) -> Option<&str> {
    remedy.find(STANDBY_ADVICE).map(|start| &remedy[start..])
}

/// Whether an error message already names the injected fault of this finding. Only the subject before the colon is
/// compared, because the time until the fault heals counts down.
pub fn mentions_fault(message: &str, fault: &Finding) -> bool {
    fault.message.split_once(':').is_some_and(|(subject, _)| message.contains(subject))
}

/// Ends the problem that a verification reports, if the node repairs the damage by itself. Since 0.8.0.
pub const NODE_KEEPS_RUNNING: &str = "No payment was lost, and the node keeps running";

/// Whether a verification has only found damage that the node repairs by itself.
pub fn is_self_healing(problem: &str) -> bool {
    problem.ends_with(NODE_KEEPS_RUNNING)
}

/// Whether a program's `--check-config` has failed because it may not read a file. Every release exits with the same
/// code as for an invalid configuration, and prints the system's error.
pub fn is_permission_denied(output: &str) -> bool {
    output.contains("Permission denied")
}

/// In the stored evidence against an old copy, this follows the name of the member that has exposed it. Since 0.6.0.
pub const HAD_SEEN: &str = " had seen it";

/// The member that has exposed an old copy.
pub fn exposed_by(evidence: &str) -> Option<&str> {
    evidence.split_once(HAD_SEEN).map(|(name, _)| name)
}

/// Why a node has set its corruption flag. The flag of every release holds only the text of the store's error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorruptionCause {
    /// A sealed log range is damaged, and `raftbankd --repair` can rewrite it from the index. Only releases before
    /// 0.8.0 stop for this.
    DamagedRange,
    /// Both a sealed log range and its copy in the index are damaged.
    BeyondRepair,
    /// A record is missing or damaged, but the flag does not say whether its range is sealed.
    DamagedRecord,
    /// Anything else, such as a block that differs from what the node has computed.
    Other,
}

impl CorruptionCause {
    /// Reads the text of a flag.
    pub fn of(reason: &str) -> Self {
        const DAMAGED_RANGE: [&str; 4] = [
            "a sealed log range is corrupt",
            "belongs to another log",
            "is not a log range",
            "was replaced by another range",
        ];
        let lacks_record = reason.contains("is missing from") && reason.contains("/ranges/");
        if reason.contains("the index cannot replace it") {
            Self::BeyondRepair
        } else if lacks_record || DAMAGED_RANGE.iter().any(|phrase| reason.contains(phrase)) {
            Self::DamagedRange
        } else if reason.contains("does not match its digest") {
            Self::DamagedRecord
        } else {
            Self::Other
        }
    }
}

/// Whether a corruption flag only records that the index could not be written, usually on a full disk. Only 0.3.0 took
/// that for corruption.
pub fn is_failed_index_write(reason: &str) -> bool {
    reason.contains("LsmTreeError: Io(Custom")
}
