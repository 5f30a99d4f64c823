//! Reads the flag files of a data directory, which hold nothing but a sentence.
//!
//! **A phrase here must never change,** because a flag that any release has written must still be understood.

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

#[cfg(test)]
mod tests {
    use super::CorruptionCause;

    #[test]
    fn released_flags_have_their_causes() {
        for (reason, cause) in [
            ("corruption: a sealed log range is corrupt: bad checksum", CorruptionCause::DamagedRange),
            ("record 7 is missing from /data/ranges/1", CorruptionCause::DamagedRange),
            ("/data/ranges/1 is not a log range, and the index cannot replace it", CorruptionCause::BeyondRepair),
            ("record 7 is missing, or does not match its digest", CorruptionCause::DamagedRecord),
            ("the file meta is missing from the data directory /data", CorruptionCause::Other),
        ] {
            assert_eq!(CorruptionCause::of(reason), cause, "{reason}");
        }
    }
}
