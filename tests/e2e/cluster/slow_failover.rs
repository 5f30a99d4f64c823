//! With the default timers, a dead leader is replaced although disks or links are slow.
//!
//! A cluster with fixed timeouts never elects one here, so these tests only need their usual patience.

use std::time::Duration;

use raftbank_ledger::Engine;
use raftbank_tests::cluster::network::delay;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::hung_disk;

const SLOW_SYNC: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug)]
enum Slow {
    OneFollower,
    AllDisks,
    Links,
}

async fn payments_resume(engine: Engine, slow: Slow) {
    if !hung_disk::is_available() {
        return;
    }
    let mut cluster = Cluster::start(Plan { engine, ..Plan::shipped(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let slow_disks = match slow {
        Slow::OneFollower => vec![(leader + 1) % 3],
        Slow::AllDisks => vec![0, 1, 2],
        Slow::Links => {
            delay(&cluster, 200).await.unwrap();
            Vec::new()
        }
    };
    let _tracers: Vec<_> =
        slow_disks.iter().map(|node| hung_disk::slow_down(cluster.pid(*node).unwrap(), SLOW_SYNC).unwrap()).collect();
    let pay = |cluster: &Cluster, node, id| {
        let paid = cluster.ctl(node).within("60s").json(&["transfer", "a0", "a1", "1", "--id", id]);
        paid.unwrap_or_else(|error| panic!("{engine} with {slow:?}: {error}\n{}", cluster.logs()))
    };
    pay(&cluster, leader, "before");

    // The slow spell may have begun with an election.
    let leader = cluster.leader().await.unwrap();
    cluster.kill_node(leader).unwrap();
    pay(&cluster, (leader + 1) % 3, "after");
    let balance = cluster.ctl((leader + 2) % 3).within("60s").json(&["balance", "a1"]).unwrap();
    assert_eq!(balance["balance"], "1000002");
}

#[tokio::test]
async fn payments_resume_although_one_follower_has_a_slow_disk() {
    payments_resume(Engine::Raft, Slow::OneFollower).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn payments_resume_although_every_disk_is_slow() {
    payments_resume(Engine::Raft, Slow::AllDisks).await;
    payments_resume(Engine::Paxos, Slow::AllDisks).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn payments_resume_on_slow_links() {
    payments_resume(Engine::Raft, Slow::Links).await;
    payments_resume(Engine::Paxos, Slow::Links).await;
}
