//! Interprets the reason in a node's corruption flag. Only raftbank's own programs use it.

/// How the store says that both copies of a sealed range are bad.
pub const BEYOND_REPAIR: &str = "the index cannot replace it";

/// Whether a release before 0.8.0 has stopped at a damaged sealed range, which `raftbankd --repair` can rewrite.
pub fn is_repairable(reason: &str) -> bool {
    let phrases = [
        "a sealed log range is corrupt",
        "belongs to another log",
        "is not a log range",
        "was replaced by another range",
    ];
    let lacks_record = reason.contains("is missing from") && reason.contains("/ranges/");
    (lacks_record || phrases.iter().any(|phrase| reason.contains(phrase))) && !reason.contains(BEYOND_REPAIR)
}
