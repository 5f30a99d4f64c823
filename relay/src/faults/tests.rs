//! Tests of each fault's effect on messages, and of invalid commands.
#![allow(clippy::unwrap_used)]

use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, PartitionCommand};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::{ActiveFaults, Fate, Fault, FaultKind, Faults, Reason};

fn three_members() -> ActiveFaults {
    let mut faults = ActiveFaults::default();
    faults.set_members(["n1", "n2", "n3"].map(String::from).to_vec());
    faults
}

fn rng() -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(7)
}

fn set(groups: &str, for_ms: Option<u64>) -> PartitionCommand {
    PartitionCommand::Set { groups: groups.to_owned(), for_ms }
}

fn cut(a: &str, b: &str, one_way: bool, for_ms: Option<u64>) -> LinkCommand {
    LinkCommand::Cut { a: a.to_owned(), b: b.to_owned(), one_way, for_ms }
}

#[test]
fn a_partition_blocks_only_messages_between_groups() {
    let mut faults = three_members();
    let now = Instant::now();
    faults.partition(&set("n3/n1,n2", None), now).unwrap();
    assert!(faults.any());
    assert_eq!(faults.judge("n1", "n2", &mut rng()), Fate::Forward);
    assert_eq!(faults.judge("n2", "n1", &mut rng()), Fate::Forward);
    for (from, to) in [("n1", "n3"), ("n3", "n1"), ("n2", "n3"), ("n3", "n2")] {
        assert_eq!(faults.judge(from, to, &mut rng()), Fate::Drop(Reason::Partition));
    }
    let (groups, heals) = faults.show_partition(now);
    assert_eq!((groups, heals), (vec![vec!["n3".to_owned()], vec!["n1".to_owned(), "n2".to_owned()]], None));

    faults.partition(&PartitionCommand::Heal, now).unwrap();
    assert!(!faults.any());
    assert_eq!(faults.judge("n1", "n3", &mut rng()), Fate::Forward);
    assert_eq!(faults.show_partition(now).0.len(), 1);
}

#[test]
fn an_invalid_partition_changes_nothing() {
    let mut faults = three_members();
    let now = Instant::now();
    faults.partition(&set("n1/n2,n3", Some(5_000)), now).unwrap();
    let before = faults.show_partition(now);
    for invalid in ["", "n1,n2", "n1,n2,n3,n3", "n1/n2/n4", "n1//n2,n3", "n1,n2/n3/", "n1 n2/n3", "heal"] {
        let error = faults.partition(&set(invalid, None), now).unwrap_err();
        assert!(!error.to_string().is_empty());
        assert_eq!(faults.show_partition(now), before, "{invalid:?}");
    }
    for invalid in [0, u64::MAX] {
        faults.partition(&set("n1,n2,n3", Some(invalid)), now).unwrap_err();
        assert_eq!(faults.show_partition(now), before);
    }
}

#[test]
fn every_fault_can_expire() {
    let mut faults = three_members();
    let now = Instant::now();
    assert_eq!(faults.next_expiry(), None);
    faults.partition(&set("n1/n2,n3", Some(1_000)), now).unwrap();
    faults.link(&cut("n1", "n2", true, Some(2_000)), now).unwrap();
    faults.link(&LinkCommand::Delay { min_ms: 1, max_ms: 2, for_ms: Some(3_000) }, now).unwrap();
    faults.link(&LinkCommand::Loss { percent: 50.0, for_ms: Some(4_000) }, now).unwrap();
    assert_eq!(faults.show_partition(now).1, Some(1_000));
    for (second, word) in [(1, "partition"), (2, "cut from n1 to n2"), (3, "delay"), (4, "loss")] {
        let end = now + Duration::from_secs(second);
        assert_eq!(faults.next_expiry(), Some(end));
        assert!(faults.expire(end - Duration::from_millis(1)).is_empty());
        let ended = faults.expire(end);
        assert_eq!(ended.len(), 1, "{ended:?}");
        assert!(ended[0].contains(word), "{ended:?}");
    }
    assert!(!faults.any());
}

#[test]
fn a_cut_has_a_direction() {
    let mut faults = three_members();
    let now = Instant::now();
    faults.link(&cut("n1", "n2", true, None), now).unwrap();
    assert_eq!(faults.blocks("n1", "n2"), Some(Reason::Cut));
    assert_eq!(faults.blocks("n2", "n1"), None);
    faults.link(&cut("n3", "n2", false, None), now).unwrap();
    assert_eq!((faults.blocks("n3", "n2"), faults.blocks("n2", "n3")), (Some(Reason::Cut), Some(Reason::Cut)));
    assert_eq!(faults.show_link(now).cuts.len(), 3);
    // Repeating a cut replaces it.
    faults.link(&cut("n1", "n2", true, Some(9)), now).unwrap();
    assert_eq!(faults.show_link(now).cuts.len(), 3);

    faults.link(&LinkCommand::Restore { a: "n2".into(), b: "n1".into() }, now).unwrap();
    assert_eq!(faults.blocks("n1", "n2"), None);
    assert_eq!(faults.blocks("n3", "n2"), Some(Reason::Cut));
    faults.link(&LinkCommand::Clear, now).unwrap();
    assert!(!faults.any());
}

#[test]
fn invalid_link_commands_change_nothing() {
    let mut faults = three_members();
    let now = Instant::now();
    let invalid = [
        cut("n1", "n4", false, None),
        cut("n1", "n1", false, None),
        cut("n1", "n2", false, Some(0)),
        LinkCommand::Restore { a: "n1".into(), b: String::new() },
        LinkCommand::Delay { min_ms: 2, max_ms: 1, for_ms: None },
        LinkCommand::Delay { min_ms: 0, max_ms: u32::MAX, for_ms: None },
        LinkCommand::Loss { percent: -1.0, for_ms: None },
        LinkCommand::Loss { percent: 100.1, for_ms: None },
        LinkCommand::Loss { percent: f64::NAN, for_ms: None },
    ];
    for command in invalid {
        faults.link(&command, now).unwrap_err();
        assert!(!faults.any(), "{command:?}");
    }
}

#[test]
fn delays_are_drawn_for_each_message() {
    let mut faults = three_members();
    let now = Instant::now();
    let mut rng = rng();
    faults.link(&LinkCommand::Delay { min_ms: 10, max_ms: 20, for_ms: None }, now).unwrap();
    let mut delays = Vec::new();
    for _ in 0..100 {
        let Fate::Delay(delay) = faults.judge("n1", "n2", &mut rng) else { panic!("no delay") };
        assert!((Duration::from_millis(10)..=Duration::from_millis(20)).contains(&delay), "{delay:?}");
        delays.push(delay);
    }
    // So messages can be reordered.
    assert!(!delays.is_sorted());
}

#[test]
fn loss_drops_the_given_percentage() {
    let mut faults = three_members();
    let now = Instant::now();
    let mut rng = rng();
    let mut lost = |percent: f64| {
        faults.link(&LinkCommand::Loss { percent, for_ms: None }, now).unwrap();
        (0..10_000).filter(|_| faults.judge("n1", "n2", &mut rng) == Fate::Drop(Reason::Loss)).count()
    };
    assert_eq!(lost(0.0), 0);
    assert_eq!(lost(100.0), 10_000);
    // A quarter of 10,000 within seven standard deviations (43), with a fixed seed.
    assert!((2_200..2_800).contains(&lost(25.0)));
}

#[test]
fn exported_faults_keep_their_remaining_time() {
    let mut faults = three_members();
    let now = Instant::now();
    faults.partition(&set("n1/n2,n3", None), now).unwrap();
    faults.link(&cut("n1", "n2", true, Some(2_000)), now).unwrap();
    assert_eq!(
        (faults.bump_version(700), faults.bump_version(600)),
        (700, 701),
        "versions increase even if the clock goes back"
    );
    let later = now + Duration::from_secs(1);
    let mut other = three_members();
    let exported = faults.export(later);
    other.import(exported.clone(), later);
    assert_eq!(other.export(later), exported);
    assert_eq!(
        (other.show_partition(later), other.next_expiry()),
        (faults.show_partition(later), faults.next_expiry())
    );
    // Invalid and empty faults are ignored.
    let invalid = [
        FaultKind::Loss(f64::NAN),
        FaultKind::Delay(9, 3),
        FaultKind::Delay(1, u32::MAX),
        FaultKind::Partition(Vec::new()),
    ];
    let set = invalid.map(|kind| Fault { kind, ends_in_ms: None }).to_vec();
    other.import(Faults { version: 900, set }, later);
    assert!(!other.any());
}

#[test]
fn joining_relay_applies_a_partition_that_names_a_former_member() {
    let groups = vec![vec!["n1".into()], vec!["n2".into(), "n3".into(), "n4".into()]];
    let mut faults = three_members();
    let set = vec![Fault { kind: FaultKind::Partition(groups), ends_in_ms: None }];
    faults.import(Faults { version: 1, set }, Instant::now());
    assert_eq!([faults.blocks("n1", "n2"), faults.blocks("n2", "n3")], [Some(Reason::Partition), None]);
}
