//! Three nodes: transfers, streams, clean stops and a lost disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftbank_api::{
    ApiError, Consistency, IndexQuery, Interest, MemberPart, NodeQuery, NodeReply, NodeRequest, WatchEvent, When,
    WriteOutcome, Written,
};
use raftbank_ledger::{AccountState, Block};
use raftbank_tests::members;
use raftbank_tests::wait::{POLL_TIMEOUT, until};
use tokio::time::timeout;

use super::fixture::{Fixture, assert_exit, text, transfer, write};

#[tokio::test]
async fn transfer_replicates_and_survives_a_clean_restart() {
    let mut cluster = Fixture::running(3).await;
    let leader = cluster.leader().await.unwrap();
    let follower = (leader + 1) % 3;

    // Through a follower: it forwards to the leader.
    let NodeReply::Written(Written { outcome, height, index, duplicate, .. }) =
        cluster.write(follower, "t-1", transfer("alice", "bob", 30)).await
    else {
        panic!("not written")
    };
    assert_eq!((outcome, height, index, duplicate), (WriteOutcome::Committed, 1, 0, false));
    for number in 0..3 {
        assert_eq!((cluster.balance(number, "alice").await, cluster.balance(number, "bob").await), (70, 30));
    }
    assert_eq!(cluster.converged().await.unwrap().height, 1);

    for number in 0..3 {
        cluster.stop(number).await;
        let mut verify = cluster.command(number);
        let output = verify.args(["-o", "json", "--verify"]).arg(cluster.data(number)).output().unwrap();
        assert!(output.status.success(), "{}", text(&output));
        let object: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&object["ok"], &object["height"], &object["blocks"]), (&true.into(), &1.into(), &2.into()));
    }
    for number in 0..3 {
        cluster.start(number);
    }
    assert_eq!(cluster.balance(1, "bob").await, 30);
    // A retry returns the original outcome and position.
    let again = cluster.write(2, "t-1", transfer("alice", "bob", 30)).await;
    assert!(matches!(again, NodeReply::Written(Written { height: 1, index: 0, duplicate: true, .. })), "{again:?}");
    assert_eq!(cluster.balance(0, "bob").await, 30);

    events_and_blocks_are_streamed(&cluster).await;
}

/// Streams the events and blocks of five more transfers.
async fn events_and_blocks_are_streamed(cluster: &Fixture) {
    let client = cluster.connect(0).await;
    let mut events = client.stream(&NodeRequest::from(NodeQuery::Watch(Interest::Balances))).await;
    for number in 0..5 {
        cluster.pay(1, &format!("b-{number}")).await;
    }
    let mut seen = Vec::new();
    while seen.len() < 5 {
        match timeout(POLL_TIMEOUT, events.recv()).await.expect("in time").expect("no end") {
            NodeReply::Event(WatchEvent::Balance { account, state, .. }) if account == "bob" => {
                seen.push(AccountState::decode(&state).expect("canonical").balance);
            }
            NodeReply::Event(_) => {}
            other => panic!("not an event: {other:?}"),
        }
    }
    assert_eq!(seen, [31, 32, 33, 34, 35]);

    let mut stream = client
        .stream(&NodeRequest::read(IndexQuery::Blocks { from: When::Height(2), to: None }, Consistency::Local))
        .await;
    let mut previous = None;
    let mut count = 0;
    while let Some(item) = stream.recv().await {
        match item {
            NodeReply::Block { bytes } => {
                let block = Block::decode(&bytes).expect("canonical");
                assert!(previous.is_none_or(|previous| previous == block.header.previous), "the blocks are linked");
                previous = Some(block.hash());
                count += 1;
            }
            NodeReply::End { count: printed } => assert_eq!(printed, count),
            other => panic!("not a block: {other:?}"),
        }
    }
    assert_eq!(count, 5);

    for (request, wanted) in [
        (
            NodeRequest::read(IndexQuery::Block { height: 1000, with_entries: true }, Consistency::Local),
            "unknown_block",
        ),
        (
            NodeRequest::read(
                IndexQuery::Blocks { from: When::Height(3), to: Some(When::Height(2)) },
                Consistency::Local,
            ),
            "bad_range",
        ),
        (NodeRequest::read(IndexQuery::Blocks { from: When::Height(1000), to: None }, Consistency::Local), "bad_range"),
    ] {
        let none = cluster.call(0, request).await;
        assert!(matches!(none, NodeReply::Failed(ApiError { ref code, .. }) if code == wanted), "{none:?}");
    }
}

#[tokio::test]
async fn member_rejoins_after_disk_loss_and_votes() {
    let mut cluster = Fixture::running(3).await;
    cluster.pay(0, "r-1").await;
    cluster.kill_node(2).unwrap();
    std::fs::remove_dir_all(cluster.data(2)).unwrap();

    // A node without a data directory must not start as if it were new.
    assert_exit(&cluster.output(2, &[]), 2, &["no data directory", "Lost or corrupt disk"]);
    assert_exit(&cluster.output(2, &["--key"]), 0, &[&format!("n3 = \"{}\"", members::public(3))]);
    cluster.admit(2, 0).await.unwrap();
    cluster.start(2);
    until("a voter", async || {
        let status = cluster.wait_for_status(0).await;
        status.members.iter().any(|member| member.id == "n3" && member.part == MemberPart::Voter).then_some(())
    })
    .await;
    cluster.converged().await.unwrap();
    // With another node down, the quorum needs its vote.
    cluster.kill_node(0).unwrap();
    cluster.pay(2, "r-2").await;
    assert_eq!(cluster.balance(2, "bob").await, 2);
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn rolling_leader_restarts_fail_no_request() {
    let mut cluster = Fixture::new(3).await;
    for number in 0..3 {
        // The leader must still lead when it is stopped, even on a busy machine.
        cluster.reconfigure(number, "[timers]", "[timers]\nelection_min_ms = 1000\nelection_max_ms = 2000");
        cluster.start(number);
    }
    for round in 0..3 {
        let leader = cluster.leader().await.unwrap();
        let client = cluster.connect((leader + 1) % 3).await;
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&acknowledged);
        let writer = tokio::spawn(async move {
            for number in 0.. {
                let reply =
                    write(&client, &format!("r-{round}-{number}"), transfer("alice", "bob", 1), POLL_TIMEOUT).await;
                // Alice may run out of funds; a refusal is a valid response too.
                assert!(matches!(reply, Ok(NodeReply::Written(_))), "write {number}: {reply:?}");
                count.store(number + 1, Ordering::Relaxed);
            }
        });
        let more = async |writes: usize| {
            let enough = acknowledged.load(Ordering::Relaxed) + writes;
            until("more writes", async || (acknowledged.load(Ordering::Relaxed) >= enough).then_some(())).await;
        };
        more(50).await;
        cluster.stop(leader).await;
        more(50).await;
        writer.abort();
        assert!(writer.await.expect_err("it never ends by itself").is_cancelled(), "a write failed");
        assert!(cluster.log(leader).contains("transferring leadership"), "{}", cluster.log(leader));
        cluster.start(leader);
        cluster.converged().await.unwrap();
    }
}
