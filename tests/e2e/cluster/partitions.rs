//! Partitions, cut links and paused leaders, with real processes and a real relay.

use std::time::{Duration, Instant};

use raftbank_api::FailKind;
use raftbank_ledger::Block;
use raftbank_tests::cluster::TIMEOUT;
use raftbank_tests::cluster::network::{clear, cut, heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, name};
use raftbank_tests::history::{self, History};
use raftbank_tests::load::{Attempt, Fate, Load, LoadPlan, moment, transfer, write};
use raftbank_tests::long;

/// Long enough for a node to notice that it is isolated.
const SHORT: Duration = Duration::from_secs(1);

async fn cluster(nodes: usize) -> Cluster {
    Cluster::start(Plan::new(nodes)).await.unwrap()
}

fn others(cluster: &Cluster, node: usize) -> Vec<usize> {
    (0..cluster.size()).filter(|&other| other != node).collect()
}

fn load(cluster: &Cluster, clients: usize, prefix: &str) -> Load {
    Load::start(&LoadPlan { clients, ..LoadPlan::new(cluster, prefix) })
}

/// Sends one transfer of `amount` from a0 to a1 at `node`.
async fn pay(cluster: &Cluster, node: usize, id: &str, amount: u64, timeout: Duration) -> Attempt {
    let client = cluster.client(node).await.unwrap();
    let sent = moment();
    let fate = write(&client, &transfer(id, "a0", "a1", amount).unwrap(), timeout).await;
    Attempt { id: id.to_owned(), sent, known: moment(), tries: 1, fate }
}

async fn must_pay(cluster: &Cluster, node: usize, id: &str, amount: u64) -> Attempt {
    let attempt = pay(cluster, node, id, amount, TIMEOUT).await;
    let is_committed = matches!(&attempt.fate, Fate::Acknowledged { outcome, .. } if outcome == "committed");
    assert!(is_committed, "at {}: {attempt:?}\n{}", name(node), cluster.logs());
    attempt
}

#[tokio::test]
async fn isolated_leader_refuses_while_the_quorum_continues() {
    let mut cluster = cluster(3).await;
    let old = cluster.leader().await.unwrap();
    let majority = others(&cluster, old);
    let mut attempts = vec![must_pay(&cluster, old, "before", 1).await];
    partition(&cluster, &[&[old], &majority]).await.unwrap();

    // A write and a read at the isolated leader both fail within their timeout, with no visible effect.
    let mut minority = Vec::new();
    for round in 0..3 {
        let id = format!("minority-{round}");
        let node = cluster.node(old).within(SHORT);
        let written = node.write(&transfer(&id, "a0", "a1", 100).unwrap()).await.expect_err("no quorum");
        let read = node.balance("a1", false).await.expect_err("no quorum");
        for error in [&written, &read] {
            assert!([FailKind::NotExecuted, FailKind::Unknown].contains(&error.kind), "a minority answered {error:?}");
        }
        minority.push((id, written.kind));
    }
    let new = cluster.leader_among(&majority).await.unwrap();
    assert_ne!(new, old);
    for round in 0..5 {
        attempts.push(must_pay(&cluster, majority[round % 2], &format!("majority-{round}"), 1).await);
    }

    heal(&cluster).await.unwrap();
    cluster.converged().await.unwrap();
    assert_eq!(cluster.node(old).balance("a1", false).await.unwrap().state.balance, 1_000_006);
    // A retry resolves each unknown outcome, and a request reported as not executed must be absent.
    let now = moment();
    for (id, kind) in minority {
        if kind == FailKind::Unknown {
            attempts.push(must_pay(&cluster, old, &id, 100).await);
        } else {
            attempts.push(Attempt { id, sent: now, known: now, tries: 1, fate: Fate::NotExecuted });
        }
    }
    history::check(&mut cluster, &attempts.into()).await.unwrap();
}

#[tokio::test]
async fn resumed_leader_never_serves_a_stale_read() {
    let mut cluster = cluster(3).await;
    let mut paid = 0;
    let mut responses = 0;
    for round in 0..5 {
        let old = cluster.leader().await.unwrap();
        let awake = others(&cluster, old);
        let node = cluster.node(old).within(Duration::from_secs(2));
        node.connect().await.unwrap();
        cluster.pause(old).unwrap();
        cluster.leader_among(&awake).await.unwrap();
        must_pay(&cluster, awake[0], &format!("asleep-{round}"), 1).await;
        paid += 1;
        // Some reads are queued while the leader is paused and others arrive later. All begin after the write was
        // acknowledged.
        let reads: Vec<_> = (0..40_u64)
            .map(|number| {
                let node = node.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_millis(number.saturating_sub(20) * 10)).await;
                    node.balance("a1", false).await
                })
            })
            .collect();
        tokio::time::sleep(Duration::from_millis(50)).await;
        cluster.resume(old).unwrap();
        for read in reads {
            // An error is acceptable; a stale value is not.
            if let Ok(found) = read.await.unwrap() {
                assert_eq!(found.state.balance, 1_000_000 + paid, "round {round}: a stale read\n{}", cluster.logs());
                responses += 1;
            }
        }
    }
    let read = cluster.node(0).balance("a1", false).await.unwrap().state.balance;
    assert_eq!(read, 1_000_005);
    println!("{responses} of 200 reads were answered");
    assert!(responses > 0, "nothing was tested");
}

#[tokio::test]
#[ignore = "slow"]
async fn many_clients_share_blocks() {
    let mut cluster = cluster(3).await;
    cluster.leader().await.unwrap();
    let load = load(&cluster, 64, "share");
    assert!(load.progress(if long() { 3_000 } else { 1_000 }, PATIENCE * 2).await, "no progress\n{}", cluster.logs());
    let attempts = load.finish().await.unwrap();
    history::check(&mut cluster, &attempts).await.unwrap();
    let chain = history::blocks(&cluster.node(0)).await.unwrap();
    let requests: usize = chain.iter().skip(1).map(|bytes| Block::decode(bytes).unwrap().entries.len()).sum();
    let mean = requests as f64 / (chain.len() - 1) as f64;
    println!("{requests} requests in {} blocks: {mean:.1} a block", chain.len() - 1);
    // How many share a block depends on the scheduler, so the benchmarks measure that.
    assert!(mean >= 2.0, "{mean} requests a block");
}

#[tokio::test]
async fn retry_after_a_lost_response_returns_the_original_position() {
    let mut cluster = cluster(3).await;
    for round in 0..20 {
        let leader = cluster.leader().await.unwrap();
        let follower = others(&cluster, leader)[0];
        // The leader receives the follower's request, but its responses are dropped.
        cut(&cluster, leader, follower, true).await.unwrap();
        let id = format!("lost-{round}");
        let lost = pay(&cluster, follower, &id, 1, SHORT).await;
        clear(&cluster).await.unwrap();
        cluster.converged().await.unwrap();
        let chain = history::blocks(&cluster.node(follower)).await.unwrap();
        let position = chain.iter().enumerate().find_map(|(height, bytes)| {
            let entries = Block::decode(bytes).unwrap().entries;
            entries.iter().position(|entry| entry.request.id.as_str() == id).map(|index| (height, index))
        });
        let (Fate::Unknown, Some((height, index))) = (&lost.fate, position) else {
            // The follower noticed the cut too early, or got a response after all.
            continue;
        };
        let expected = Fate::Acknowledged {
            height: height as u64,
            index: u32::try_from(index).unwrap(),
            outcome: "committed".to_owned(),
            duplicate: true,
        };
        for node in 0..3 {
            assert_eq!(pay(&cluster, node, &id, 1, TIMEOUT).await.fate, expected, "at {}", name(node));
        }
        // The same id with other content is refused, and changes nothing.
        let other = pay(&cluster, follower, &id, 2, TIMEOUT).await.fate;
        assert!(matches!(&other, Fate::Surprise(reply) if reply.contains("id_reused")), "{other:?}");
        history::check(&mut cluster, &vec![lost].into()).await.unwrap();
        return;
    }
    panic!("no reply was lost after its commit in 20 rounds\n{}", cluster.logs());
}

#[tokio::test]
async fn five_nodes_serve_through_one_hub() {
    let mut cluster = cluster(5).await;
    let first = cluster.leader().await.unwrap();
    must_pay(&cluster, first, "first", 1).await;
    cluster.converged().await.unwrap();
    for (round, hub) in [first, (first + 1) % 5, (first + 3) % 5].into_iter().enumerate() {
        cluster.converged().await.unwrap();
        let leaves = others(&cluster, hub);
        for (position, &a) in leaves.iter().enumerate() {
            for &b in &leaves[position + 1..] {
                cut(&cluster, a, b, false).await.unwrap();
            }
        }
        // Only the hub reaches a quorum. The old leader keeps its role until it notices that.
        let deadline = Instant::now() + PATIENCE;
        while cluster.leader().await.unwrap() != hub {
            assert!(Instant::now() < deadline, "{} does not lead\n{}", name(hub), cluster.logs());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        for &node in [hub].iter().chain(&leaves) {
            must_pay(&cluster, node, &format!("hub-{round}-{node}"), 1).await;
        }
        clear(&cluster).await.unwrap();
    }
    let status = cluster.converged().await.unwrap();
    println!("term {} after three hubs", status.term);
    history::check(&mut cluster, &History::default()).await.unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn one_way_cut_does_not_depose_the_leader() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    for (round, receives) in [false, true].into_iter().enumerate() {
        cluster.converged().await.unwrap();
        let leader = cluster.leader().await.unwrap();
        let isolated = others(&cluster, leader)[0];
        for node in others(&cluster, isolated) {
            let (from, to) = if receives { (isolated, node) } else { (node, isolated) };
            cut(&cluster, from, to, true).await.unwrap();
        }
        // The node cannot receive, or cannot send. Several election timeouts pass, and none may depose the leader.
        let before = cluster.node(leader).status().await.unwrap();
        let rest = Duration::from_millis(200);
        let load = Load::start(&LoadPlan { clients: 3, rest, ..LoadPlan::new(&cluster, format!("oneway-{round}")) });
        let begun = Instant::now();
        while begun.elapsed() < Duration::from_secs(6) {
            assert!(load.progress(1, PATIENCE).await, "no progress\n{}", cluster.logs());
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let after = cluster.node(leader).status().await.unwrap();
        assert_eq!((after.term, &after.leader), (before.term, &before.leader), "deposed\n{}", cluster.logs());
        clear(&cluster).await.unwrap();
        let attempts = load.finish().await.unwrap();
        let healed = cluster.converged().await.unwrap();
        println!("receives: {receives}: term {} before, {} healed", before.term, healed.term);
        history::check(&mut cluster, &attempts).await.unwrap();
    }
}
