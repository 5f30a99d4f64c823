//! Scripted runs of the consensus simulator, for properties that show only when nothing else goes wrong.

use std::ops::Range;

use raftbank_consensus::NodeId;
use raftbank_ledger::Engine;
use raftbank_tests::simulators::consensus::World;
use raftbank_tests::simulators::kernel::{ENGINES, Simulation, SlowSpell, Slowness};

const SECOND_US: u64 = 1_000_000;

/// A fault-free, idle cluster and its leader.
fn healthy(engine: Engine, seed: u64, members: usize) -> (World, NodeId) {
    let mut world = World::new(engine, seed, members, false).unwrap();
    world.run_for(2 * SECOND_US).unwrap();
    let leader = world.serving().expect("a healthy cluster elects a leader within 2 s");
    assert!(world.ids().into_iter().all(|node| world.applied(node) == world.committed()));
    (world, leader)
}

/// Each seed with both engines.
fn each<T: Clone>(seeds: impl IntoIterator<Item = T>) -> impl Iterator<Item = (Engine, T)> {
    seeds.into_iter().flat_map(|seed| ENGINES.map(|engine| (engine, seed.clone())))
}

/// The seeds of a scenario: `count` in the long form, and otherwise a quarter of them.
fn seeds(count: u64) -> Range<u64> {
    0..if raftbank_tests::long() { count } else { count / 4 }
}

#[test]
fn five_nodes_serve_through_one_hub() {
    for (engine, seed) in each(seeds(20)) {
        let (mut world, leader) = healthy(engine, seed, 5);
        // The hub is the leader in some seeds, and a follower in most; its log is up to date.
        let hub = NodeId::at((seed % 5) as usize);
        world.kernel.links.only(|a, b| a == hub || b == hub);
        world.add_clients(2, 20_000);
        world.run_for(5 * SECOND_US).unwrap();
        assert_eq!(world.serving(), Some(hub), "seed {seed}: only the hub reaches a quorum");
        let committed = world.committed();
        let term = world.term();
        world.run_for(5 * SECOND_US).unwrap();
        assert!(world.committed() > committed + 50, "seed {seed}: it keeps serving");
        assert_eq!((world.term(), world.serving()), (term, Some(hub)), "seed {seed}: and nobody deposes it");
        assert!(hub != leader || term == world.term());
    }
}

#[test]
fn a_hub_that_is_behind_leads_with_paxos_and_waits_with_raft() {
    // The only node that reaches a quorum lacks a committed record.
    for (engine, seed) in each(seeds(20)) {
        let (mut world, leader) = healthy(engine, seed, 5);
        let hub = NodeId(if leader.0 == 1 { 2 } else { 1 });
        world.kernel.links.only(|a, b| (a == hub) == (b == hub));
        world.add_clients(1, 20_000);
        world.run_for(SECOND_US).unwrap();
        let committed = world.committed();
        assert!(committed > world.applied(hub));
        // Cut off the old leader too, or it could update the hub before it steps down.
        world.kernel.links.only(|a, b| (a == hub || b == hub) && a != leader && b != leader);
        let term = world.term();
        world.run_for(10 * SECOND_US).unwrap();
        match engine {
            Engine::Raft => {
                assert_eq!((world.serving(), world.term()), (None, term), "seed {seed}: it waits, and burns no terms");
            }
            Engine::Paxos => {
                assert_eq!(world.serving(), Some(hub), "seed {seed}: it fetches what it lacks");
                assert!(world.committed() > committed + 100, "seed {seed}: and serves");
            }
        }
        world.kernel.links.only(|_, _| true);
        world.run_for(3 * SECOND_US).unwrap();
        assert!(world.serving().is_some(), "seed {seed}: it recovers when healed");
        assert!(world.committed() > committed + 10, "seed {seed}: it recovers when healed");
    }
}

#[test]
fn node_that_cannot_receive_does_not_depose_the_leader() {
    for (engine, (seed, members)) in each([(0, 3), (1, 3), (2, 4), (3, 5), (4, 5), (5, 7)]) {
        let (mut world, leader) = healthy(engine, seed, members);
        let deaf = world.ids().into_iter().find(|node| *node != leader).unwrap();
        for node in world.ids() {
            world.kernel.links.set(node, deaf, node == deaf); // it can send, but not receive
        }
        world.add_clients(2, 20_000);
        let committed = world.committed();
        let term = world.term();
        world.run_for(10 * SECOND_US).unwrap();
        assert_eq!((world.serving(), world.term()), (Some(leader), term), "seed {seed}");
        assert!(world.committed() > committed + 100, "seed {seed}: the others serve");
        world.kernel.links.only(|_, _| true);
        world.run_for(8 * SECOND_US).unwrap(); // some seeds have chunks of 100 bytes and slow disks
        assert_eq!((world.serving(), world.term()), (Some(leader), term), "seed {seed}: nor after healing");
        assert!(world.applied(deaf) > committed + 100, "seed {seed}: it has caught up");
    }
}

#[test]
fn leader_that_cannot_receive_is_replaced() {
    for (engine, seed) in each(seeds(10)) {
        let (mut world, leader) = healthy(engine, seed, 3);
        for node in world.ids() {
            world.kernel.links.set(node, leader, node == leader);
        }
        world.add_clients(2, 20_000);
        world.run_for(3 * SECOND_US).unwrap();
        let next = world.serving().expect("the others elect a leader");
        assert_ne!(next, leader, "seed {seed}");
        let committed = world.committed();
        let term = world.term();
        world.run_for(5 * SECOND_US).unwrap();
        assert_eq!((world.serving(), world.term()), (Some(next), term), "seed {seed}");
        assert!(world.committed() > committed + 50, "seed {seed}");
    }
}

#[test]
fn an_isolated_leader_commits_nothing_and_follows_after_healing() {
    for (engine, seed) in each(seeds(10)) {
        let (mut world, leader) = healthy(engine, seed, 5);
        world.add_clients(2, 20_000);
        world.run_for(SECOND_US).unwrap();
        world.kernel.links.only(|a, b| (a == leader) == (b == leader));
        world.run_for(3 * SECOND_US).unwrap();
        let applied = world.applied(leader);
        world.run_for(3 * SECOND_US).unwrap();
        assert_eq!(world.applied(leader), applied, "seed {seed}");
        assert!(world.serving().is_some_and(|next| next != leader), "seed {seed}");
        assert!(world.committed() > applied + 50, "seed {seed}: the quorum continues");
        world.kernel.links.only(|_, _| true);
        world.run_for(8 * SECOND_US).unwrap();
        assert!(world.applied(leader) + 5 >= world.committed(), "seed {seed}: it has caught up");
    }
}

/// Returns the median failover time of three voters under this slowness.
fn median_failover_us(slowness: Slowness) -> u64 {
    let mut times = Vec::new();
    for (engine, seed) in each(seeds(120)) {
        let (mut world, _) = healthy(engine, seed, 3);
        if !world.keeps_up_when_slow() {
            continue;
        }
        world.add_clients(1, 20_000);
        let failover_us = world.slow_spell(slowness).unwrap_or_else(|error| panic!("{engine}, seed {seed}: {error}"));
        times.push(failover_us.unwrap());
    }
    times.sort_unstable();
    times[times.len() / 2]
}

#[test]
fn failover_on_slow_disks_takes_about_five_syncs() {
    // The longest sync is just below the time after which a member no longer counts as working.
    for sync_us in [200_000, 800_000, 2_900_000] {
        for is_on_all in [false, true] {
            let failover_us = median_failover_us(Slowness { sync_us, is_on_all, link_us: 0 });
            assert!(failover_us < 500_000 + 6 * sync_us, "{failover_us} µs with syncs of {sync_us} µs");
        }
    }
}

#[test]
fn failover_on_slow_links_takes_about_six_round_trips() {
    for link_us in [100_000, 200_000, 900_000] {
        let failover_us = median_failover_us(Slowness { sync_us: 0, is_on_all: false, link_us });
        assert!(failover_us < 200_000 + 13 * link_us, "{failover_us} µs with links of {link_us} µs");
    }
}

#[test]
fn followers_learn_of_a_commit_before_the_next_write() {
    let (mut world, _) = healthy(Engine::Raft, 1, 3);
    world.add_clients(1, 300_000);
    let mut behind_us = 0;
    for _ in 0..10_000 {
        world.run_for(1_000).unwrap();
        let slowest = world.ids().into_iter().map(|node| world.applied(node)).min().unwrap();
        behind_us = if slowest == world.committed() { 0 } else { behind_us + 1_000 };
        // The leader announces it on its next 10 ms tick, and a message takes at most 2 ms. A heartbeat could take 50
        // ms.
        assert!(behind_us <= 15_000, "a follower is behind for {behind_us} µs");
    }
    assert!(world.committed() > 5);
}
