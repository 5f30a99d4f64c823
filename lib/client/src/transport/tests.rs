//! Tests against mock servers that stop, stall, crash or are absent.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::time::Duration;

use raftbank_api::{
    AccountReply, ApiError, BalanceReply, Command, DaemonRequest, FactsQuery, FactsReply, FailKind, IdRow, IdsReply,
    NodeReply, NodeRequest, PartitionCommand, Query, Requests, STOPPING, Write, WriteOutcome, Written,
};
use raftbank_ledger::{Account, AccountState, Asset, Assets, Operation, Request, RequestId};
use raftbank_wire::server::{Incoming, Server, ServerConfig, bind, spawn};
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::{NodeClient, RelayClient};

const PATIENCE: Duration = Duration::from_secs(60);

fn written(duplicate: bool) -> NodeReply {
    NodeReply::Written(Written { outcome: WriteOutcome::Committed, height: 7, index: 0, duplicate })
}

async fn listen(path: &Path) -> (Server, mpsc::Receiver<Incoming<NodeRequest>>) {
    let (sender, requests) = mpsc::channel(8);
    let config = ServerConfig { patience: Duration::from_secs(90), ..ServerConfig::new("bank/1") };
    (spawn(bind(path).await.unwrap(), config, sender), requests)
}

/// A mock node. `answer` receives each request with its number, from 1.
async fn node(mut answer: impl FnMut(u32, NodeRequest) -> NodeReply + Send + 'static) -> (TempDir, Server, NodeClient) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.sock");
    let (server, mut requests) = listen(&path).await;
    tokio::spawn(async move {
        let mut asked = 0;
        while let Some(Incoming { request, responder, .. }) = requests.recv().await {
            asked += 1;
            responder.finish(&answer(asked, request));
        }
    });
    (dir, server, NodeClient::new(path, PATIENCE))
}

#[tokio::test]
async fn stopping_daemon_is_retried_until_its_successor_responds() {
    let (_dir, _server, node) = node(|asked, _| match asked {
        1 | 2 | 4 => ApiError::new(FailKind::NotExecuted, STOPPING, "this node is stopping").into(),
        3 => written(false),
        _ => found(),
    })
    .await;
    assert_eq!(node.write_encoded(vec![1]).await.unwrap().height, 7);
    assert_eq!(node.find("x").await, Ok((1, 0)));
}

#[tokio::test]
async fn daemon_gets_a_slightly_shorter_timeout_and_its_error_is_returned() {
    let (_dir, _server, node) = node(|_, request| {
        let timeout_ms = &request.timeout_ms;
        ApiError::new(FailKind::NotExecuted, "timeout", timeout_ms.to_string()).into()
    })
    .await;
    let error = node.within(Duration::from_secs(40)).get("k", false).await.unwrap_err();
    assert!((30_000..=38_000).contains(&error.message.parse::<u32>().unwrap()), "{error}");
}

#[tokio::test]
async fn response_of_the_wrong_type_is_an_error() {
    let (_dir, _server, node) = node(|_, _| written(false)).await;
    let error = node.status().await.unwrap_err();
    assert!(error.kind == FailKind::Internal, "{error}");
    assert!(error.message.contains("does not match the request"), "{error}");
}

#[tokio::test]
async fn client_uses_the_first_daemon_that_responds() {
    let dir = tempfile::tempdir().unwrap();
    let paths = ["gone", "stopped", "there"].map(|name| dir.path().join(name));
    // Like a frozen process, it accepts connections and never responds.
    let _stopped = tokio::net::UnixListener::bind(&paths[1]).unwrap();
    let (_server, mut requests) = listen(&paths[2]).await;
    tokio::spawn(async move {
        while let Some(incoming) = requests.recv().await {
            incoming.responder.finish(&found());
        }
    });
    let node = NodeClient::of_any(paths.to_vec(), Duration::from_secs(6));
    assert_eq!(node.find("x").await, Ok((1, 0)));
    assert_eq!(node.socket().await, paths[2]);
}

#[tokio::test]
async fn client_fails_over_from_silent_and_leaderless_daemons_and_stays() {
    let dir = tempfile::tempdir().unwrap();
    let paths = ["silent", "leaderless", "healthy"].map(|name| dir.path().join(name));
    let (_silent, mut unanswered) = listen(&paths[0]).await;
    let (_leaderless, mut requests) = listen(&paths[1]).await;
    let (_healthy, mut answered) = listen(&paths[2]).await;
    let leaderless = tokio::spawn(async move {
        let Incoming { request, responder, .. } = requests.recv().await.unwrap();
        responder.finish(&ApiError::new(FailKind::NotExecuted, "no_leader", "none").into());
        (request, requests.recv().await.is_some())
    });
    let healthy = tokio::spawn(async move {
        let mut asked = Vec::new();
        while asked.len() < 2 {
            let Incoming { request, responder, .. } = answered.recv().await.unwrap();
            asked.push(request);
            responder.finish(&written(true));
        }
        asked
    });
    let node = NodeClient::of_any(paths.to_vec(), Duration::from_secs(6));
    assert!(node.write_encoded(vec![7]).await.unwrap().duplicate, "it may have been acknowledged earlier");
    assert_eq!(node.socket().await, paths[2]);
    assert!(node.write_encoded(vec![8]).await.unwrap().duplicate);
    let Incoming { request: first, responder, .. } = unanswered.recv().await.unwrap();
    drop((node, responder, _leaderless));
    let (second, again) = leaderless.await.unwrap();
    let sent = |request: &NodeRequest| match &request.command {
        Command::Write(Write { requests: Requests::One(request), .. }) => request.clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!([sent(&first), sent(&second)], [[7], [7]]);
    assert_eq!(healthy.await.unwrap().iter().map(sent).collect::<Vec<_>>(), [[7], [8]]);
    assert!(!again);
    assert!(
        matches!(unanswered.try_recv().unwrap().request.command, Command::Leader(_)),
        "it was asked for its quorum"
    );
    assert!(unanswered.try_recv().is_err());
}

#[tokio::test]
async fn paced_client_uses_the_daemons_suggested_timeout() {
    let (_dir, _server, node) = node(|_, request| {
        let timeout_ms = &request.timeout_ms;
        ApiError::new(FailKind::Usage, "x", timeout_ms.to_string()).into()
    })
    .await;
    let timeout_ms =
        async |node: NodeClient| -> u32 { node.get("k", false).await.unwrap_err().message.parse().unwrap() };
    let own = node.within(Duration::from_secs(20));
    assert!(timeout_ms(own.clone()).await <= 19_000);
    let paced = own.paced();
    assert!((60_000..=85_500).contains(&timeout_ms(paced.clone()).await), "a little less than 90 s");
    assert_eq!(paced.timeout(), Duration::from_secs(90));
    assert_eq!(paced.within(Duration::from_secs(1)).timeout(), Duration::from_secs(1));
}

#[tokio::test]
async fn a_duplicate_stays_one_when_the_connection_breaks() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.sock");
    let (first, mut requests) = listen(&path).await;
    let again = path.clone();
    tokio::spawn(async move {
        // The node restarts before it answers.
        let _unanswered = requests.recv().await.unwrap();
        first.shutdown(Duration::ZERO).await;
        let (_next, mut requests) = listen(&again).await;
        while let Some(incoming) = requests.recv().await {
            incoming.responder.finish(&written(true));
        }
    });
    let node = NodeClient::new(path, PATIENCE);
    assert!(node.write_encoded(vec![1]).await.unwrap().duplicate);
}

#[tokio::test]
async fn a_generated_id_is_never_a_duplicate() {
    let written = Written { outcome: WriteOutcome::Committed, height: 7, index: 0, duplicate: true };
    let (_dir, _server, node) =
        node(move |_, _| NodeReply::Executed(raftbank_api::ExecutedReply::partial(written.clone(), Vec::new()))).await;
    let put = Operation::Put { key: b"k".to_vec(), value: Vec::new() };
    let request = Request::new(RequestId::parse("r").unwrap(), put).unwrap();
    for has_generated_id in [false, true] {
        let options = crate::WriteOptions { has_generated_id, ..Default::default() };
        assert_eq!(node.execute(&request, options).await.unwrap().written.duplicate, !has_generated_id);
    }
}

#[tokio::test]
async fn unreachable_daemon_fails_at_once_unless_the_client_is_patient() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.sock");
    let node = NodeClient::new(&path, PATIENCE);
    let error = node.status().await.unwrap_err();
    assert_eq!(error.code, "unreachable", "{error}");
    assert!(error.message.starts_with("no node is reachable: "), "{error}");
    let error = node.within(Duration::from_millis(60)).patient().status().await.unwrap_err();
    assert_eq!((error.kind, error.code.as_str()), (FailKind::NotExecuted, "unreachable"));
    let waiting = tokio::spawn(async move { node.patient().find("x").await });
    tokio::task::yield_now().await;
    let (_server, mut requests) = listen(&path).await;
    requests.recv().await.unwrap().responder.finish(&found());
    assert_eq!(waiting.await.unwrap(), Ok((1, 0)));
}

#[tokio::test]
async fn relay_request_at_a_node_socket_names_the_right_socket() {
    let (_dir, _server, node) = node(|_, _| written(false)).await;
    let relay = RelayClient::new(node.socket().await, PATIENCE);
    let error = relay.partition(PartitionCommand::Heal).await.unwrap_err();
    assert_eq!(
        error,
        ApiError::new(FailKind::Usage, "wrong_socket", "this is a node socket; use the relay's socket instead")
    );
}

fn eur() -> Asset {
    Asset::new("EUR", 2).unwrap()
}

#[tokio::test]
async fn balance_is_decoded_and_a_malformed_one_is_corruption() {
    let state = AccountState::new(eur(), 50).with_balance(-20);
    let (_dir, _server, node) = node(move |asked, _| {
        let account = if asked == 3 { "a b" } else { "alice" }.to_owned();
        let mut state = state.encode();
        if asked == 2 {
            state.pop();
        }
        NodeReply::Account(AccountReply {
            balance: BalanceReply { account, state, held: 7, pending: 0, height: 1, local: false },
            is_frozen: false,
            metadata: Vec::new(),
        })
    })
    .await;
    let alice = node.balance("alice", false).await.unwrap();
    assert_eq!((alice.state, alice.available()), (state, -20 + 50 - 7));
    for code in ["bad_bytes", "bad_name"] {
        let error = node.balance("alice", false).await.unwrap_err();
        assert_eq!((error.kind, error.code.as_str()), (FailKind::Corruption, code));
    }
}

#[tokio::test]
async fn assets_of_many_accounts_are_requested_in_chunks() {
    let assets = Assets::decode(&[&[3][..], b"EUR", &[2]].concat()).unwrap();
    let known = assets.clone();
    let known_too = assets.encode();
    let (_dir, _server, node) = node(move |_, request| {
        let Command::Read(Query::Facts(query), _) = &request.command else { panic!("unexpected request") };
        let known = query.accounts.iter().filter(|name| *name != "account.7");
        let accounts = known.map(|name| (name.clone(), "EUR".to_owned())).collect();
        NodeReply::Facts(Box::new(FactsReply { assets: known_too.clone(), accounts, ..FactsReply::default() }))
    })
    .await;
    assert_eq!(node.assets(&[]).await, Ok((known, Vec::new())));
    let accounts: Vec<Account> =
        (0..=FactsQuery::ACCOUNTS_MAX).map(|number| Account::parse(&format!("account.{number}")).unwrap()).collect();
    let (_, of) = node.assets(&accounts.iter().collect::<Vec<_>>()).await.unwrap();
    assert_eq!(of.len(), accounts.len());
    assert!((0..).zip(of).all(|(number, of)| of == (number != 7).then(eur)));
}

#[tokio::test]
async fn dropped_stream_does_not_block_the_connection() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.sock");
    let (_server, mut requests) = listen(&path).await;
    tokio::spawn(async move {
        let stream = requests.recv().await.unwrap().responder;
        for done in 1..1_000 {
            stream.send(&NodeReply::Progress { done, total: 1_000 });
        }
        requests.recv().await.unwrap().responder.finish(&found());
    });
    let node = NodeClient::new(path, PATIENCE);
    let mut stream = node.stream(DaemonRequest::Verify { against: None }).await.unwrap();
    assert_eq!(stream.next().await, Ok(NodeReply::Progress { done: 1, total: 1_000 }));
    drop(stream);
    assert_eq!(node.find("x").await, Ok((1, 0)));
}

fn found() -> NodeReply {
    NodeReply::Ids(IdsReply { height: 1, time_ms: 0, rows: vec![IdRow { position: Some((1, 0)), ..IdRow::default() }] })
}
