//! The outcome that `bankctl` and nodes report for an undecided or repeated payment on faulty links.

use raftbank_api::LinkCommand;
use raftbank_tests::cluster::TIMEOUT;
use raftbank_tests::cluster::network::{clear, heal, partition};
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::history::{self, History};
use raftbank_tests::load::{Fate, transfer, write};

/// Starts a cluster and waits until every node serves.
async fn cluster(plan: Plan) -> Cluster {
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.converged().await.unwrap();
    cluster
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn undecided_payment_is_never_reported_as_not_executed() {
    // The long timeouts let a command reach a leader that has just lost the others.
    let mut cluster = cluster(Plan::stable(3)).await;
    for round in 0..5 {
        let leader = cluster.leader().await.unwrap();
        let ctl = cluster.ctl(leader);
        let id = format!("rent-{round}");
        let pay = ["debit", "a0", "100", "--id", &id];
        let before = cluster.node(leader).balance("a0", false).await.unwrap().state.balance;
        partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
        let first = ctl.impatient().run(&pay).unwrap().status.code();
        if first == Some(5) {
            for _ in 0..3 {
                ctl.impatient().fails(5, &pay).unwrap();
            }
        }
        heal(&cluster).await.unwrap();
        cluster.leader().await.unwrap();
        ctl.json(&pay).unwrap();
        ctl.json(&pay).unwrap();
        let after = cluster.node(leader).balance("a0", false).await.unwrap().state.balance;
        assert_eq!(after, before - 100, "the money moves once");
        if first == Some(5) {
            history::check(&mut cluster, &History::default()).await.unwrap();
            return;
        }
    }
    panic!("no leader took a payment before it noticed that it was alone\n{}", cluster.logs());
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn message_loss_never_marks_a_first_request_as_duplicate() {
    let mut cluster = cluster(Plan::new(3)).await;
    let leader = cluster.leader().await.unwrap();
    let followers: Vec<usize> = (0..3).filter(|&node| node != leader).collect();
    cluster.relay().link(LinkCommand::Loss { percent: 20.0, for_ms: None }).await.unwrap();
    let mut committed = 0;
    for number in 0..60 {
        let node = followers[number % 2];
        let client = cluster.client(node).await.unwrap();
        let term = cluster.status(node).await.unwrap().term;
        let request = transfer(&format!("first-{number}"), "a0", "a1", 1).unwrap();
        match write(&client, &request, TIMEOUT).await {
            Fate::Acknowledged { duplicate: false, .. } => committed += 1,
            // The loss can cause an election, and a failover may set the flag.
            Fate::Acknowledged { .. } if cluster.status(node).await.unwrap().term > term => committed += 1,
            Fate::Unknown | Fate::NotExecuted => {}
            other => panic!("first-{number}: {other:?}\n{}", cluster.logs()),
        }
    }
    assert!(committed >= 50, "{committed} of 60 were answered");
    clear(&cluster).await.unwrap();
    history::check(&mut cluster, &History::default()).await.unwrap();
}

#[tokio::test]
async fn retry_through_any_node_is_reported_as_duplicate() {
    let mut cluster = cluster(Plan::stable(3)).await;
    cluster.leader().await.unwrap();
    for node in 0..3 {
        let request = transfer(&format!("pay-{node}"), "a0", "a1", 1).unwrap();
        let first = write(&cluster.client(node).await.unwrap(), &request, TIMEOUT).await;
        let Fate::Acknowledged { height, index, outcome, duplicate: false } = first else { panic!("{first:?}") };
        let repeat = Fate::Acknowledged { height, index, outcome, duplicate: true };
        for other in 0..3 {
            // Immediately, whether or not that node has applied the first request.
            let again = write(&cluster.client(other).await.unwrap(), &request, TIMEOUT).await;
            assert_eq!(again, repeat, "first at {}, then at {}", name(node), name(other));
        }
    }
}
