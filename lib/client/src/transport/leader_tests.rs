//! The choice among mock nodes that gain and lose their leader.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use raftbank_api::{
    ApiError, Command, Consistency, FailKind, KeysReply, LeaderRequest, NodeReply, NodeRequest, ReadIndexReply,
    STOPPING, WriteOutcome, Written,
};
use raftbank_wire::server::{Incoming, Server, ServerConfig, bind, spawn};
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::NodeClient;

const COMMITTED: Written = Written { outcome: WriteOutcome::Committed, height: 7, index: 0, duplicate: false };

struct Mock {
    knows_leader: watch::Sender<bool>,
    requests: mpsc::Receiver<Incoming<NodeRequest>>,
    _server: Server,
}

impl Mock {
    async fn next(&mut self) -> Incoming<NodeRequest> {
        timeout(Duration::from_secs(60), self.requests.recv()).await.unwrap().unwrap()
    }
}

/// The client's timeout is too long to cause a failover.
async fn client_among(states: &[bool]) -> (TempDir, Vec<Mock>, NodeClient) {
    let dir = tempfile::tempdir().unwrap();
    let sockets: Vec<_> = (0..states.len()).map(|at| dir.path().join(at.to_string())).collect();
    let mut nodes = Vec::new();
    for (socket, state) in sockets.iter().zip(states) {
        let knows_leader = watch::Sender::new(*state);
        let config = ServerConfig { knows_leader: Some(knows_leader.subscribe()), ..ServerConfig::new("bank/1") };
        let (sender, requests) = mpsc::channel(8);
        nodes.push(Mock { knows_leader, requests, _server: spawn(bind(socket).await.unwrap(), config, sender) });
    }
    (dir, nodes, NodeClient::of_any(sockets, Duration::from_secs(3_600)))
}

async fn write_among(states: &[bool]) -> (TempDir, Vec<Mock>, JoinHandle<Result<Written, ApiError>>) {
    let (dir, nodes, client) = client_among(states).await;
    (dir, nodes, tokio::spawn(async move { client.write_encoded(vec![1]).await }))
}

#[tokio::test]
async fn leaderless_nodes_get_no_request_while_another_knows_a_leader() {
    let (_dir, mut nodes, write) = write_among(&[false, false, false, true]).await;
    nodes[3].next().await.responder.finish(&NodeReply::Written(COMMITTED));
    assert_eq!(write.await.unwrap(), Ok(COMMITTED));
    assert!(nodes.iter().all(|node| node.requests.is_empty()));
}

#[tokio::test]
async fn write_in_flight_moves_only_once_another_node_has_reached_a_quorum() {
    let (_dir, mut nodes, write) = write_among(&[true, true]).await;
    let _stranded = nodes[0].next().await;
    nodes[0].knows_leader.send_replace(false);
    let no_quorum = ApiError::new(FailKind::NotExecuted, "timeout", "").into();
    for reply in [no_quorum, NodeReply::ReadIndex(ReadIndexReply { height: 1, pending: 0 })] {
        let probe = nodes[1].next().await;
        assert!(
            matches!(probe.request.command, Command::Leader(LeaderRequest::ReadIndex { .. })),
            "{:?}",
            probe.request
        );
        probe.responder.finish(&reply);
    }
    nodes[1].next().await.responder.finish(&NodeReply::Written(COMMITTED));
    assert_eq!(write.await.unwrap(), Ok(COMMITTED));
}

/// Lets half of a node's share of the timeout pass, with two nodes.
async fn pass_half_a_share() {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(901)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn slow_write_stays_with_a_node_that_confirms_its_quorum() {
    let (_dir, mut nodes, write) = write_among(&[true, true]).await;
    let slow = nodes[0].next().await;
    assert!(
        matches!(slow.request, NodeRequest { command: Command::Write(_), timeout_ms: 3_000_000.. }),
        "{:?}",
        slow.request
    );
    pass_half_a_share().await;
    nodes[0].next().await.responder.finish(&NodeReply::Keys(KeysReply { height: 1, keys: Vec::new(), next: None }));
    slow.responder.finish(&NodeReply::Written(COMMITTED));
    assert_eq!(write.await.unwrap(), Ok(COMMITTED));
    assert!(nodes[1].requests.is_empty());
}

#[tokio::test]
async fn write_leaves_a_silent_node_after_its_share_of_the_timeout() {
    let (_dir, mut nodes, write) = write_among(&[true, true]).await;
    let _stranded = nodes[0].next().await;
    pass_half_a_share().await;
    let _probe = nodes[0].next().await;
    pass_half_a_share().await;
    nodes[1].next().await.responder.finish(&NodeReply::Written(COMMITTED));
    assert_eq!(write.await.unwrap(), Ok(COMMITTED));
}

#[tokio::test]
async fn write_that_no_node_has_executed_is_not_resent_at_the_last_moment() {
    let (_dir, mut nodes, write) = write_among(&[false; 4]).await;
    let no_leader = ApiError::new(FailKind::NotExecuted, "no_leader", "");
    for node in &mut nodes[..3] {
        let attempt = node.next().await;
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(1_160)).await;
        tokio::time::resume();
        attempt.responder.finish(&no_leader.clone().into());
    }
    tokio::select! {
        result = write => assert_eq!(result.unwrap(), Err(no_leader)),
        _ = nodes[3].next() => panic!("the write was resent"),
    }
}

#[tokio::test]
async fn read_that_fails_over_after_the_catch_up_still_names_the_confirmed_height() {
    let (_dir, mut nodes, client) = client_among(&[true, true]).await;
    let confirm = async { nodes[0].next().await.responder.finish(&NodeReply::Height(7)) };
    let (consistency, _) = tokio::join!(client.try_catch_up(), confirm);
    let client = client.reading(consistency);
    let fail_over = async {
        nodes[0].next().await.responder.finish(&ApiError::new(FailKind::NotExecuted, STOPPING, "").into());
        let read = nodes[1].next().await;
        read.responder.finish(&NodeReply::Keys(KeysReply { height: 7, keys: Vec::new(), next: None }));
        read.request.command
    };
    let (keys, command) = tokio::join!(client.keys("k", None, false), fail_over);
    assert_eq!(keys.unwrap().height, 7);
    assert!(matches!(command, Command::Read(_, Consistency::AtLeast(7))), "{command:?}");
}
