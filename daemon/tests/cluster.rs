//! Three real nodes: transfers, streams, clean stops, and a lost disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftbank_api::{ApiError, Interest, MemberPart, NodeReply, NodeRequest, WatchEvent, When, WriteOutcome, Written};
use raftbank_ledger::{AccountState, Block};
use tokio::time::timeout;

use crate::common::{Bank, ended_with, text, transfer, write};
use crate::shared::{LONG, until};

#[tokio::test]
async fn a_transfer_is_there_everywhere_and_after_a_clean_stop() {
    let mut bank = Bank::running(3);
    let leader = bank.leader(1).await;
    let follower = if leader == 1 { 2 } else { 1 };

    // Through a follower: it forwards to the leader.
    let NodeReply::Written(Written { outcome, height, index, duplicate, .. }) =
        bank.write(follower, "t-1", transfer("alice", "bob", 30)).await
    else {
        panic!("not written")
    };
    assert_eq!((outcome, height, index, duplicate), (WriteOutcome::Committed, 1, 0, false));
    for number in 1..=3 {
        assert_eq!((bank.balance(number, "alice").await, bank.balance(number, "bob").await), (70, 30));
    }
    assert_eq!(bank.agreed().await, 1);

    for number in 1..=3 {
        bank.stop(number).await;
        let mut verify = bank.command(number);
        let output = verify.args(["-o", "json", "--verify"]).arg(bank.data_dir(number)).output().expect("run");
        assert!(output.status.success(), "{}", text(&output));
        let object: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
        assert_eq!((&object["ok"], &object["height"], &object["blocks"]), (&true.into(), &1.into(), &2.into()));
    }
    (1..=3).for_each(|number| bank.start(number));
    assert_eq!(bank.balance(2, "bob").await, 30);
    // The same id again: the first outcome, at its first place.
    let again = bank.write(3, "t-1", transfer("alice", "bob", 30)).await;
    assert!(matches!(again, NodeReply::Written(Written { height: 1, index: 0, duplicate: true, .. })), "{again:?}");
    assert_eq!(bank.balance(1, "bob").await, 30);

    events_and_blocks_are_streamed(&bank).await;
}

/// Of five more transfers.
async fn events_and_blocks_are_streamed(bank: &Bank) {
    let client = bank.client(1).await;
    let mut events = client.stream(&NodeRequest::Watch(Interest::Balances)).await;
    for number in 0..5 {
        bank.pay(2, &format!("b-{number}")).await;
    }
    let mut seen = Vec::new();
    while seen.len() < 5 {
        match timeout(LONG, events.recv()).await.expect("in time").expect("no end") {
            NodeReply::Event(WatchEvent::Balance { account, state, .. }) if account == "bob" => {
                seen.push(AccountState::decode(&state).expect("canonical").balance);
            }
            NodeReply::Event(_) => {}
            other => panic!("not an event: {other:?}"),
        }
    }
    assert_eq!(seen, [31, 32, 33, 34, 35]);

    let mut stream = client.stream(&NodeRequest::Blocks { from: When::Height(2), to: None }).await;
    let mut previous = None;
    let mut count = 0;
    while let Some(item) = stream.recv().await {
        match item {
            NodeReply::Block { bytes } => {
                let block = Block::decode(&bytes).expect("canonical");
                assert!(previous.is_none_or(|previous| previous == block.header.previous), "the chain is one");
                previous = Some(block.hash());
                count += 1;
            }
            NodeReply::End { count: said } => assert_eq!(said, count),
            other => panic!("not a block: {other:?}"),
        }
    }
    assert_eq!(count, 5);

    for (request, wanted) in [
        (NodeRequest::Block { height: 1000 }, "unknown_block"),
        (NodeRequest::Blocks { from: When::Height(3), to: Some(When::Height(2)) }, "bad_range"),
        (NodeRequest::Blocks { from: When::Height(1000), to: None }, "bad_range"),
    ] {
        let none = bank.call(1, request).await;
        assert!(matches!(none, NodeReply::Failed(ApiError { ref code, .. }) if code == wanted), "{none:?}");
    }
}

#[tokio::test]
async fn a_member_that_lost_its_disk_is_let_in_again_and_counts() {
    let mut bank = Bank::running(3);
    bank.pay(1, "r-1").await;
    bank.kill(3);
    std::fs::remove_dir_all(bank.data_dir(3)).expect("removed");

    // A missing folder is no fresh start.
    ended_with(&bank.output(3, &[]), 2, &["--init", "--join"]);
    let join = bank.let_in(3).await;
    bank.run(3, &["--init", "--join", &join]);
    bank.start(3);
    until("a voter", async || {
        let status = bank.status(1).await;
        status.members.iter().any(|member| member.id == "n3" && member.part == MemberPart::Voter).then_some(())
    })
    .await;
    bank.agreed().await;
    // It counts: with one of the others gone it is half of the majority.
    bank.kill(1);
    bank.pay(3, "r-2").await;
    assert_eq!(bank.balance(3, "bob").await, 2);
}

#[tokio::test]
async fn leaders_that_are_terminated_one_after_the_other_fail_no_request() {
    let mut bank = Bank::new(3);
    for number in 1..=3 {
        // The leader must still lead when it is stopped, even on a busy machine.
        bank.reconfigure(number, "[relay]", "[timers]\nelection_min_ms = 1000\nelection_max_ms = 2000\n[relay]");
        bank.start(number);
    }
    for round in 0..3 {
        let leader = bank.leader(1).await;
        let client = bank.client(leader % 3 + 1).await;
        let answered = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&answered);
        let writer = tokio::spawn(async move {
            for number in 0.. {
                let reply = write(&client, &format!("r-{round}-{number}"), transfer("alice", "bob", 1), LONG).await;
                // Alice may have nothing left; that is an answer of the bank as good as the other.
                assert!(matches!(reply, Ok(NodeReply::Written(_))), "write {number}: {reply:?}");
                count.store(number + 1, Ordering::Relaxed);
            }
        });
        let more = async |writes: usize| {
            let enough = answered.load(Ordering::Relaxed) + writes;
            until("more writes", async || (answered.load(Ordering::Relaxed) >= enough).then_some(())).await;
        };
        more(50).await;
        bank.stop(leader).await;
        more(50).await;
        writer.abort();
        assert!(writer.await.expect_err("it never ends by itself").is_cancelled(), "a write failed");
        assert!(bank.log(leader).contains("transferring leadership"), "{}", bank.log(leader));
        bank.start(leader);
        bank.agreed().await;
    }
}
