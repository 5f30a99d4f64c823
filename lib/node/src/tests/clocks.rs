//! Wall clocks that are wrong, or are set to another time: what becomes of block time, and that the bank goes on.

use super::*;

const HOUR_MS: i64 = 3_600_000;
const YEARS_MS: i64 = 5 * 365 * 24 * HOUR_MS;
/// What block time may be ahead of a majority's clocks, and behind them.
const LEEWAY_MS: u64 = 10_000;
/// How long a test waits for one write.
const WAIT_MS: u64 = 4_000;

/// A bank in which `down` members have gone, and its leader.
fn bank(members: usize, down: usize) -> (Bank, usize) {
    let (mut bank, leader) = Bank::led(members);
    (leader + 1..=leader + down).for_each(|id| bank.isolate(id % members));
    bank.run_ms(3_000);
    (bank, leader)
}

/// Writes, and returns the time of the block that it is in.
fn write(bank: &mut Bank, at: usize, id: &str) -> u64 {
    assert!(is_committed(&bank.outcome(at, id, credit("alice", 1))), "{id}");
    bank.nodes[at].state().tip().time_ms
}

/// What the node says of a check of the clocks, without how long that has lasted.
fn told(bank: &mut Bank, at: usize, check: &str) -> Option<String> {
    let finding = bank.status(at).findings.into_iter().find(|finding| finding.check == check)?;
    assert!(finding.remedy.is_some());
    finding.message.split(" (for ").next().map(str::to_owned)
}

/// All sizes of a bank in which one clock can be compared with others, whole and with as many down as it can lose.
const BANKS: [(usize, usize); 6] = [(2, 0), (3, 0), (3, 1), (4, 1), (5, 0), (5, 2)];

#[test]
fn a_leaders_clock_that_jumps_moves_no_block_by_more_than_ten_seconds() {
    for (members, down) in BANKS {
        for jump_ms in [15_000, HOUR_MS, YEARS_MS, -15_000, -HOUR_MS, -YEARS_MS] {
            let (mut bank, leader) = bank(members, down);
            let asked_ms = bank.true_ms();
            bank.skew_ms[leader] = jump_ms;
            // No tick and no frame comes between the jump and the block.
            let token = bank.write(leader, "first", credit("alice", 1));
            bank.run_ms(100);
            assert!(is_committed(&bank.replies[leader][&token]));
            let first_ms = bank.nodes[leader].state().tip().time_ms;
            assert!(
                first_ms.abs_diff(asked_ms) <= LEEWAY_MS,
                "{members} members, {down} down, {jump_ms} ms: a block of {first_ms} at {asked_ms}"
            );
            assert_eq!(bank.leader(), leader, "a wrong clock is no reason to hand over");
            let asked_ms = bank.true_ms();
            let later_ms = write(&mut bank, leader, "later");
            // Two clocks bear out only what both have reached.
            let lower_ms = if jump_ms < 0 && members - down == 2 { first_ms } else { asked_ms - LEEWAY_MS };
            assert!((lower_ms..=asked_ms + LEEWAY_MS).contains(&later_ms), "{members}, {down}, {jump_ms}: {later_ms}");
            let offset = told(&mut bank, leader, "clock.offset").unwrap();
            let is_named = offset.starts_with("the clock of this node is ");
            assert!(is_named || members - down == 2 && offset.starts_with("the clocks of this node and n"), "{offset}");
            bank.skew_ms[leader] = 0;
            bank.run_ms(1_000);
            assert_eq!(told(&mut bank, leader, "clock.offset"), None);
        }
    }
}

#[test]
fn a_clock_that_is_wrong_from_the_start_moves_no_block() {
    for (members, down) in BANKS {
        for wrong in 0..members - down {
            let mut bank = Bank::new(members);
            bank.skew_ms[wrong] = YEARS_MS;
            (members - down..members).for_each(|id| bank.isolate(id));
            let leader = bank.leader();
            assert!(is_committed(&bank.outcome(leader, "open", open("alice"))));
            let time_ms = bank.nodes[leader].state().tip().time_ms;
            assert!(time_ms <= bank.true_ms() + LEEWAY_MS, "{members} members, {down} down: {time_ms}");
        }
    }
}

#[test]
fn clocks_that_are_set_back_together_do_not_stop_the_bank() {
    for (members, down) in [(1, 0)].into_iter().chain(BANKS) {
        let (mut bank, leader) = bank(members, down);
        bank.skew_ms.fill(HOUR_MS);
        bank.run_ms(1_000);
        let before_ms = write(&mut bank, leader, "before");
        assert!(before_ms >= bank.true_ms() + HOUR_MS as u64 - LEEWAY_MS - WAIT_MS);
        // A block is on its way.
        bank.hold(0..members);
        let token = bank.write(leader, "in-flight", credit("alice", 1));
        bank.skew_ms.fill(0);
        bank.run_ms(50);
        bank.free(0..members);
        bank.run_ms(1_000);
        assert!(is_committed(&bank.replies[leader][&token]), "{members} members, {down} down");
        let after_ms = bank.nodes[leader].state().tip().time_ms;
        assert_eq!(write(&mut bank, leader, "next"), after_ms, "time stands still, payments go on");
        assert_eq!(bank.leader(), leader);
        let stands = told(&mut bank, leader, "clock.block_time").unwrap();
        assert!(stands.starts_with("ledger time is 59 min ahead of the members' clocks"), "{stands}");
        bank.skew_ms.fill(HOUR_MS);
        bank.run_ms(1_000);
        assert_eq!(told(&mut bank, leader, "clock.block_time"), None);
    }
}

#[test]
fn a_block_far_ahead_of_all_clocks_is_not_taken_and_another_leader_replaces_it() {
    for members in [3, 5] {
        let (mut bank, old) = bank(members, 0);
        let others: Vec<usize> = (0..members).filter(|id| *id != old).collect();
        bank.skew_ms.fill(YEARS_MS);
        bank.run_ms(1_000);
        // They are set right, and only the leader does not hear it.
        others.iter().for_each(|id| bank.skew_ms[*id] = 0);
        bank.cut.extend(others.iter().map(|id| (*id, old)));
        for id in &others {
            others.iter().for_each(|other| bank.event(*id, Event::Link(LinkChange::Up(NodeId::at(*other)))));
        }
        bank.deliver();
        bank.cut.clear();
        let token = bank.write(old, "x", credit("alice", 1));
        assert!(bank.written[old].last().unwrap().header.time_ms > bank.true_ms() + HOUR_MS as u64);
        bank.run_ms(3_000);
        assert!(is_committed(&bank.replies[old][&token]), "{:?}", bank.replies[old].get(&token));
        for node in &bank.nodes {
            let time_ms = node.state().tip().time_ms;
            assert!(time_ms <= bank.true_ms() + LEEWAY_MS, "{members} members: a block of {time_ms}");
            assert_eq!(node.state().balance(&account("alice")), Some(1));
        }
        assert_ne!(bank.leader(), old);
        let warned = |id: &&usize| bank.warnings[**id].iter().any(|text| text.contains("ahead of every other clock"));
        assert!(others.iter().filter(warned).count() > members / 2, "{:?}", bank.warnings);
        assert!(bank.stops.iter().all(Option::is_none), "{:?}", bank.stops);
    }
}

#[test]
fn a_follower_that_is_alone_in_refusing_holds_up_nobody_for_long() {
    // Its own clock is an hour behind, and of the others it hears the leader only.
    let (mut bank, leader) = bank(3, 0);
    let (wrong, other) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.cut.extend([(wrong, other), (other, wrong)]);
    bank.restart(wrong, |config| config.seed = 1);
    bank.skew_ms[wrong] = -HOUR_MS;
    bank.run_ms(1_000);
    let token = bank.write(leader, "x", credit("alice", 1));
    bank.run_ms(50);
    assert!(is_committed(&bank.replies[leader][&token]));
    bank.run_ms(1_000);
    assert_eq!(bank.balance_at(wrong, "alice"), Some(1), "what is committed is taken");
    // Now the bank needs it, and a block is in flight that it does not take: the leader still counts on the other's clock.
    bank.isolate(other);
    let token = bank.write(leader, "y", credit("alice", 1));
    bank.run_ms(50);
    assert!(!bank.replies[leader].contains_key(&token));
    bank.run_ms(2_000);
    assert!(is_committed(&bank.replies[leader][&token]), "{:?}", bank.warnings);
    let before_ms = bank.nodes[leader].state().tip().time_ms;
    assert_eq!(write(&mut bank, leader, "z"), before_ms, "two clocks bear out only what both have reached");
}

#[test]
fn with_fewer_clocks_than_a_majority_time_stands_still() {
    let (mut bank, leader) = bank(3, 0);
    let before_ms = write(&mut bank, leader, "before");
    (0..3).filter(|id| *id != leader).for_each(|id| {
        bank.event(leader, Event::Link(LinkChange::Down(NodeId::at(id))));
    });
    let token = bank.write(leader, "x", credit("alice", 1));
    assert!(is_committed(&bank.replies[leader][&token]));
    assert_eq!(bank.nodes[leader].state().tip().time_ms, before_ms);
}

#[test]
fn everyone_says_whose_clock_is_wrong_and_by_how_much() {
    let (mut bank, _) = bank(3, 0);
    bank.skew_ms[1] = -3 * HOUR_MS;
    bank.run_ms(3_000);
    let said = [0, 1, 2].map(|at| told(&mut bank, at, "clock.offset").unwrap());
    let of_n2 = "the clock of n2 is 3 h behind the other members'";
    assert_eq!(said, [of_n2, "the clock of this node is 3 h behind the other members'", of_n2]);
}

#[test]
fn a_bank_of_one_follows_its_clock_and_says_when_it_jumps() {
    let (mut bank, leader) = bank(1, 0);
    bank.skew_ms[0] = 9_000;
    bank.run_ms(3_000);
    assert_eq!((told(&mut bank, 0, "clock.jump"), bank.warnings[0].len()), (None, 0));
    bank.skew_ms[0] = 3 * HOUR_MS;
    bank.run_ms(3_000);
    let jump = told(&mut bank, 0, "clock.jump").unwrap();
    assert!(jump.starts_with("this machine's clock has jumped 2 h ahead"), "{jump}");
    assert!(bank.warnings[0][0].starts_with("clock.jump: "), "{:?}", bank.warnings);
    assert!(write(&mut bank, leader, "x") >= bank.true_ms() + 3 * HOUR_MS as u64 - WAIT_MS);
    bank.run_ms(HOUR_MS as u64);
    assert_eq!(told(&mut bank, 0, "clock.jump"), None);
}
