//! The rules for changing the list of members, and its encoding.

use raftbank_ledger::*;

fn name(text: &str) -> NodeName {
    NodeName::parse(text).unwrap()
}

fn add(text: &str, key: u8) -> MemberChange {
    MemberChange::Add { name: name(text), key: MemberKey([key; 32]), votes: true }
}

/// n1, n2 and n3 with the keys 1, 2 and 3.
fn three() -> Members {
    Members::founders(&(1..4).map(|n| (name(&format!("n{n}")), MemberKey([n; 32]))).collect())
}

fn signed(members: &mut Members) {
    members.change(&MemberChange::Signed { note: String::new() }, u64::MAX).unwrap();
}

fn voters(members: &Members) -> Vec<MemberNumber> {
    members.voters().map(|(number, _)| number).collect()
}

#[test]
fn member_joins_as_learner_and_is_promoted() {
    let mut members = three();
    members.change(&add("n4", 4), 5).unwrap();
    assert_eq!((voters(&members), members.unsigned()), (vec![1, 2, 3], None));
    assert_eq!(members.get(4).map(|member| member.role), Some(MemberRole::Joining));
    members.change(&MemberChange::Promote { number: 4 }, 6).unwrap();
    assert_eq!((voters(&members), members.unsigned()), (vec![1, 2, 3, 4], Some(6)));
    assert_eq!(members.change(&MemberChange::Promote { number: 4 }, 7), Err(Refusal::VotesAlready));
    // A checkpoint is signed by the voters before its last block.
    let signers = |height| members.voters_before(height).len();
    assert_eq!([5, 6, 7].map(signers), [3, 3, 4]);
}

#[test]
fn voter_change_waits_until_the_previous_one_is_signed() {
    let mut members = three();
    members.change(&MemberChange::Remove { name: name("n3") }, 5).unwrap();
    let before = members.clone();
    for change in [
        MemberChange::Remove { name: name("n2") },
        MemberChange::Rekey { name: name("n1"), key: MemberKey([9; 32]) },
        add("n1", 1),
    ] {
        assert_eq!(members.change(&change, 5), Err(Refusal::ChangeUnderWay), "{change:?}");
        assert_eq!(members, before, "a refusal changes nothing");
    }
    // Adding a learner is not a voter change.
    members.change(&add("n3", 3), 6).unwrap();
    signed(&mut members);
    members.change(&MemberChange::Remove { name: name("n2") }, 7).unwrap();
    signed(&mut members);
    assert_eq!(members.change(&MemberChange::Remove { name: name("n1") }, 8), Err(Refusal::LastVoter));
    assert_eq!(members.changes().collect::<Vec<_>>(), [5, 7]);
}

#[test]
fn replaced_member_gets_a_new_number() {
    let mut members = three();
    members.change(&add("n2", 2), 5).unwrap();
    assert_eq!(voters(&members), [1, 3]);
    assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(4));
    signed(&mut members);
    members.change(&MemberChange::Remove { name: name("n2") }, 6).unwrap();
    members.change(&add("n2", 2), 7).unwrap();
    assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(5), "no number is used again");
}

#[test]
fn refounding_leaves_one_member_and_a_new_cluster_id() {
    let mut members = three();
    members.change(&MemberChange::Remove { name: name("n1") }, 5).unwrap();
    members.change(&add("n4", 4), 6).unwrap();
    let genesis = Hash([1; 32]);
    let identity = Hash([7; 32]);
    assert_eq!(members.identity(genesis), genesis);
    let refound = |number| MemberChange::Refound { number, identity };
    assert_eq!(members.change(&refound(1), 7), Err(Refusal::UnknownMember));
    members.change(&refound(3), 7).unwrap();
    assert_eq!((voters(&members), members.iter().count(), members.unsigned()), (vec![3], 1, None));
    assert_eq!((members.identity(genesis), members.voters_before(7).len()), (identity, 1));
    assert_eq!(Members::decode(&members.encode()).unwrap().identity(genesis), identity);
    members.change(&add("n2", 2), 8).unwrap();
    assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(5), "no number is used again");
}

#[test]
fn invalid_changes_are_refused() {
    let mut members = three();
    let refused = |members: &mut Members, change| members.change(&change, 9).unwrap_err();
    assert_eq!(refused(&mut members, add("n4", 1)), Refusal::KeyInUse);
    let rekey = |text, key| MemberChange::Rekey { name: name(text), key: MemberKey([key; 32]) };
    assert_eq!(refused(&mut members, rekey("n1", 2)), Refusal::KeyInUse);
    assert_eq!(refused(&mut members, rekey("n9", 9)), Refusal::UnknownMember);
    assert_eq!(refused(&mut members, MemberChange::Remove { name: name("n9") }), Refusal::UnknownMember);
    assert_eq!(refused(&mut members, MemberChange::Promote { number: 9 }), Refusal::UnknownMember);
    assert_eq!(refused(&mut members, MemberChange::Signed { note: String::new() }), Refusal::NothingToSign);
    for number in 0..LEARNERS_MAX as u8 {
        members.change(&add(&format!("l{number}"), 100 + number), 9).unwrap();
    }
    assert_eq!(refused(&mut members, add("l99", 99)), Refusal::TooManyMembers);
    for number in 4..8 {
        members.change(&MemberChange::Promote { number }, number.into()).unwrap();
        signed(&mut members);
    }
    assert_eq!(refused(&mut members, MemberChange::Promote { number: 8 }), Refusal::TooManyMembers);
}

#[test]
fn member_list_encoding_is_canonical() {
    let mut members = three();
    members.change(&MemberChange::Rekey { name: name("n3"), key: MemberKey([7; 32]) }, 5).unwrap();
    members.change(&add("n4", 4), 6).unwrap();
    let bytes = members.encode();
    let read = Members::decode(&bytes).unwrap();
    assert_eq!((read.encode(), read.unsigned(), read.version()), (bytes.clone(), Some(5), 3));
    let respell = |bytes: &[u8]| Some(Members::decode(bytes).ok()?.encode());
    raftbank_codec::hostile::assert_survives_damage(&bytes, respell);
}

#[test]
fn member_key_spelling_is_canonical() {
    let text = "0f".repeat(32);
    assert_eq!(text.parse::<MemberKey>().unwrap().to_string(), text);
    for wrong in [text.to_uppercase(), text[1..].to_owned(), format!("{text}0"), "+f".repeat(32), String::new()] {
        assert!(wrong.parse::<MemberKey>().is_err(), "{wrong}");
    }
}
