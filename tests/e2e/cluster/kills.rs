//! `kill -9` under load: of the leader, a follower, the relay, and all at once. Every acknowledged transfer must be in
//! the chain exactly once.

use std::time::{Duration, Instant};

use raftbank_ledger::Engine;
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, name};
use raftbank_tests::history;
use raftbank_tests::load::{Load, LoadPlan};
use raftbank_tests::long;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The default seed. To override it: `SEED=7 cargo test -p raftbank-tests kills`.
const SEED: u64 = 20_240_607;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Victim {
    Leader,
    Follower,
    Relay,
    All,
}

#[tokio::test]
async fn acknowledged_transfers_survive_kills_with_raft() {
    survives_kills(Engine::Raft, if long() { 6 } else { 1 }).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn acknowledged_transfers_survive_kills_with_paxos() {
    survives_kills(Engine::Paxos, if long() { 3 } else { 1 }).await;
}

async fn survives_kills(engine: Engine, rounds: usize) {
    let seed = raftbank_tests::seed(SEED);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    // Every kind once per round, in an order that the seed chooses.
    let mut victims = [Victim::Leader, Victim::Follower, Victim::Relay, Victim::All].repeat(rounds);
    victims.shuffle(&mut rng);

    let mut plan = Plan { engine, ..Plan::new(3).aging() };
    // Low balances, so that some transfers are refused.
    plan.balance = 5_000;
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    let clients = if long() { 12 } else { 6 };
    let load = Load::start(&LoadPlan { clients, seed, amount_max: 4_000, ..LoadPlan::new(&cluster, "kill") });
    let begun = Instant::now();
    let mut processes = 0;
    for (round, &victim) in victims.iter().enumerate() {
        assert!(load.progress(rng.random_range(20..60), PATIENCE).await, "no progress\n{}", cluster.logs());
        let leader = cluster.leader().await.unwrap();
        let follower = (leader + rng.random_range(1..3)) % 3;
        match victim {
            Victim::Leader => cluster.kill_node(leader).unwrap(),
            Victim::Follower => cluster.kill_node(follower).unwrap(),
            Victim::Relay => cluster.kill_relay().unwrap(),
            Victim::All => cluster.kill_all().unwrap(),
        }
        processes += if victim == Victim::All { 4 } else { 1 };
        if matches!(victim, Victim::Leader | Victim::Follower) && rng.random_bool(0.5) {
            let progressed = load.progress(10, PATIENCE).await;
            assert!(progressed, "round {round}: no progress without the {victim:?}\n{}", cluster.logs());
        } else {
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..150))).await;
        }
        if matches!(victim, Victim::Relay | Victim::All) {
            cluster.start_relay().await.unwrap();
        }
        for node in 0..3 {
            if cluster.pid(node).is_none() {
                cluster.start_node(node).unwrap();
            }
        }
        assert_eq!(cluster.unexpected_exits(), Vec::<String>::new(), "round {round}\n{}", cluster.logs());
    }
    assert!(load.progress(50, PATIENCE).await, "no progress\n{}", cluster.logs());
    let attempts = load.finish().await.unwrap();
    let summary = history::check(&mut cluster, &attempts).await.unwrap();
    println!("{} kills of {processes} processes in {:?}: {summary:?}", victims.len(), begun.elapsed());
    let enough = summary.committed > 20 * victims.len() as u64 && summary.refused > 0;
    assert!(enough, "too little happened: {summary:?}");

    // Check again from the disks alone, after a clean restart of every node.
    for node in 0..3 {
        let status = cluster.stop_node(node).await.unwrap();
        assert_eq!(status.code(), Some(0), "{} after SIGTERM\n{}", name(node), cluster.logs());
    }
    for node in 0..3 {
        cluster.start_node(node).unwrap();
    }
    cluster.leader().await.unwrap();
    history::check(&mut cluster, &attempts).await.unwrap();
}
