//! Describes injected network faults, in the same words for `status`, `doctor` and errors.

use crate::{FailKind, Finding, LinkReply, PartitionReply, codes, printable};

/// The name of their findings.
pub const CHECK: &str = "relay.faults";

/// The error codes that a network fault can cause.
const NETWORK_ERROR_CODES: [&str; 7] = [
    codes::NO_LEADER,
    codes::TIMEOUT,
    codes::OUTCOME_UNKNOWN,
    codes::NO_CHECKPOINT,
    codes::MEMBER_UNREACHABLE,
    codes::MEMBER_BEHIND,
    codes::NOT_TAKEN_OVER,
];
/// The names come from a relay, which is not trusted.
const MESSAGE_BYTES_MAX: usize = 1_000;

/// A warning for the partition and one for the link faults, if active. Each remedy is the command that ends it.
pub fn findings(partition: &PartitionReply, link: &LinkReply) -> Vec<Finding> {
    let faults = [(of_partition(partition), "bankctl partition heal"), (of_link(link), "bankctl link clear")];
    let finding =
        |(what, end): (Option<String>, &str)| Some(Finding::warning(CHECK, printable(&what?, MESSAGE_BYTES_MAX), end));
    faults.into_iter().filter_map(finding).collect()
}

/// Whether a network fault can cause this error.
pub fn may_cause(kind: FailKind, code: &str) -> bool {
    matches!(kind, FailKind::Refused | FailKind::NotExecuted | FailKind::Unknown) && NETWORK_ERROR_CODES.contains(&code)
}

/// Appends the faults to an error message.
pub fn mention(message: &mut String, faults: &[Finding]) {
    for fault in faults {
        *message += &format!("; {}", fault.message);
    }
}

fn of_partition(PartitionReply { groups, heals_in_ms, .. }: &PartitionReply) -> Option<String> {
    let groups: Vec<String> = groups.iter().map(|group| group.join(",")).collect();
    let heals = heals_in_ms.map_or_else(String::new, |ms| format!(", heals in {} s", ms.div_ceil(1_000)));
    (groups.len() > 1).then(|| format!("an injected partition is active: {}{heals}", groups.join(" / ")))
}

fn of_link(LinkReply { cuts, delay_ms: (min, max), loss_percent, .. }: &LinkReply) -> Option<String> {
    let mut effects: Vec<String> = cuts.iter().map(|cut| format!("cuts {} -> {}", cut.from, cut.to)).collect();
    if *max > 0 {
        effects.push(format!("delays each message by {min}..{max} ms"));
    }
    if *loss_percent > 0.0 {
        effects.push(format!("drops {loss_percent} % of messages"));
    }
    (!effects.is_empty()).then(|| format!("injected link faults are active: the relay {}", effects.join(", ")))
}
