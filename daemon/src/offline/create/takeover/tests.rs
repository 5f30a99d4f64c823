//! A node becomes the only member from every state of the membership. `tests/e2e/backup/` runs the programs.
#![allow(clippy::unwrap_used)]

use raftbank_ledger::MemberRole;

use super::*;

#[test]
fn any_name_and_key_take_over_from_any_membership() {
    let name = |number: u8| NodeName::parse(&format!("n{number}")).unwrap();
    let founders = |count| Members::founders(&(1..=count).map(|n| (name(n), MemberKey([n; 32]))).collect());
    let add = |n| MemberChange::Add { name: name(n), key: MemberKey([n; 32]), votes: true };
    let after = |mut members: Members, change| members.change(&change, 5).map(|()| members).unwrap();
    let joining = after(founders(3), add(4));
    let unsigned = [
        after(founders(3), MemberChange::Remove { name: name(1) }),
        after(founders(1), MemberChange::Rekey { name: name(1), key: MemberKey([7; 32]) }),
        after(joining.clone(), MemberChange::Promote { number: 4 }),
    ];
    assert!(unsigned.iter().all(|members| members.unsigned().is_some()));
    let full = (8..40).fold(founders(7), |members, n| after(members, add(n)));
    for before in [founders(1), founders(3), joining, full].into_iter().chain(unsigned) {
        for (node, key) in [1, 2, 4, 99].into_iter().flat_map(|n| [1, 2, 99].map(|k| (name(n), MemberKey([k; 32])))) {
            let identity = Hash([9; 32]);
            let Ok((changes, number)) = sole_member(&before, &node, key, identity) else {
                let is_anothers_only_key = before.iter().all(|(_, member)| member.key == key && member.name != node);
                assert!(is_anothers_only_key, "{node} in {before:?}");
                continue;
            };
            let mut members = before.clone();
            for change in &changes {
                members.change(change, 6).unwrap();
            }
            let all: Vec<_> =
                members.iter().map(|(number, member)| (number, &member.name, member.key, member.role)).collect();
            assert_eq!(all, [(number, &node, key, MemberRole::Voter)]);
            assert_eq!((members.unsigned(), members.identity(Hash::ZERO)), (None, identity));
            assert_eq!(members.changes().count(), 0, "it signs every checkpoint alone");
        }
    }
}
