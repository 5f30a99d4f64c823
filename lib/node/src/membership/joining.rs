//! Whether a new data directory may be created for a member number.

use raftbank_ledger::{MemberNumber, Members};

/// Returns whether `number` is a voter in `members`, or has been one. A new data directory must not take such a number:
/// it would lack the member's term, vote and acknowledged records, and could help to elect a leader that lacks them too.
///
/// `later_voters` are the voters in any log records that follow `members`, such as those that a copy has not indexed.
pub fn has_voted(members: &Members, later_voters: &[MemberNumber], number: MemberNumber) -> bool {
    let mut voters: Vec<_> = members.voters().collect();
    // A removed voter may still be needed by a node that has not learnt of the removal.
    for height in members.changes() {
        voters.extend(members.voters_before(height));
    }
    later_voters.contains(&number) || voters.iter().any(|(voter, _)| *voter == number)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use raftbank_ledger::{MemberChange, MemberKey, NodeName};

    use super::*;

    #[test]
    fn number_has_voted_from_its_promotion_on_even_after_its_removal() {
        let founder = NodeName::parse("n1").unwrap();
        let name = NodeName::parse("n2").unwrap();
        let mut members = Members::founders(&BTreeMap::from([(founder, MemberKey([1; 32]))]));
        assert!(has_voted(&members, &[], 1));
        assert!(!has_voted(&members, &[], 2), "the list is older than the member");

        let add = MemberChange::Add { name, key: MemberKey([2; 32]), votes: true };
        members.change(&add, 1).unwrap();
        assert!(!has_voted(&members, &[1], 2));
        assert!(has_voted(&members, &[1, 2], 2));

        members.change(&MemberChange::Promote { number: 2 }, 2).unwrap();
        assert!(has_voted(&members, &[], 2));

        members.change(&MemberChange::Signed { note: String::new() }, 3).unwrap();
        members.change(&add, 4).unwrap();
        assert!(members.get(2).is_none());
        assert!(has_voted(&members, &[], 2));
        assert!(!has_voted(&members, &[], 3), "the same name under a new number");
    }
}
