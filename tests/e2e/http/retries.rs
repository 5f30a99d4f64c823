//! A retry gets the response of the first attempt.

use std::thread;
use std::time::{Duration, Instant};

use raftbank_client::{WriteOptions, request, request_id};
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::load;
use serde_json::json;

use super::{Api, transfer};

#[tokio::test]
async fn two_attempts_at_refunding_the_remainder_get_one_outcome() {
    let api = Api::start(Plan::new(1)).await;
    let node = api.cluster.node(0).within(PATIENCE);
    let payment = request_id("paid").unwrap();
    let id = request_id("rest").unwrap();
    let attempt = async |memo: &str| {
        let operation = node.reversal(Some(&id), &payment, None, memo.to_owned()).await.unwrap();
        request(id.clone(), None, operation).unwrap()
    };
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "100"));
    let slow = attempt("").await;
    let different = attempt("another memo").await;
    api.commit("/v1/requests/paid/reverse", "part", &json!({ "amount": "30" }));
    let fast = api.commit("/v1/requests/paid/reverse", "rest", &json!({}));
    let options = WriteOptions { is_remainder: true, ..WriteOptions::default() };
    let written = node.execute(&slow, options).await.unwrap().written;
    assert_eq!((json!(written.height), written.duplicate), (fast["height"].clone(), true));
    assert_eq!(node.execute(&different, options).await.unwrap_err().code, "id_reused");
    assert_eq!(api.get("/v1/accounts/a1").json["balance"], "1000000");

    for round in 0..30 {
        api.commit("/v1/transfers", &format!("t{round}"), &transfer("a0", "a1", "100"));
        let gateway = &api.gateway;
        let token = &api.token;
        let path = &format!("/v1/requests/t{round}/reverse");
        let refunds = [("q", json!({ "amount": "30" })), ("r", json!({})), ("r", json!({}))];
        let [_, one, other] = thread::scope(|scope| {
            let send = |(id, body)| scope.spawn(move || gateway.write(token, path, &format!("{id}{round}"), &body));
            refunds.map(send).map(|sent| sent.join().unwrap().unwrap())
        });
        assert!(one.json["height"].is_u64(), "{one:?} {other:?}");
        assert!(one.json["height"] == other.json["height"], "{one:?} {other:?}");
    }
}

#[tokio::test]
async fn healed_follower_distinguishes_a_duplicate_from_a_first_attempt() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let isolated = (leader + 1) % 3;
    let third = (leader + 2) % 3;
    cluster.converged().await.unwrap();
    partition(&cluster, &[&[isolated], &[leader, third]]).await.unwrap();
    let [repeat, first] = ["repeat", "first"].map(|id| load::transfer(id, "a0", "a1", 1).unwrap());
    cluster.node(leader).within(PATIENCE).write(&repeat).await.unwrap();

    let follower = cluster.node(isolated).within(PATIENCE);
    let healed = async {
        // Wait until it has lost the leader, so that what it forwarded earlier is lost.
        let deadline = Instant::now() + PATIENCE;
        while cluster.status(isolated).await.is_none_or(|status| status.leader.is_some()) {
            assert!(Instant::now() < deadline, "it still follows the leader");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        heal(&cluster).await.unwrap();
    };
    let options = WriteOptions::default();
    let (repeat, first, ()) =
        tokio::join!(follower.execute(&repeat, options), follower.execute(&first, options), healed);
    assert_eq!([repeat.unwrap().written.duplicate, first.unwrap().written.duplicate], [true, false]);
}
