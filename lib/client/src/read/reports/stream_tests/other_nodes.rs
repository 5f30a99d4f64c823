//! Reads at nodes that are too old or behind.

use std::path::PathBuf;
use std::time::Duration;

use raftbank_api::{
    ApiError, FailKind, NodeReply, NodeRequest, NodeRole, SearchEnd, SearchQuery, StatusReply, UNSUPPORTED,
};

use super::{HEIGHT, Mock, account, balances, statement};
use crate::{NodeClient, Span};

fn status(height: u64) -> Vec<NodeReply> {
    vec![NodeReply::Status(StatusReply {
        node: "n".to_owned(),
        role: NodeRole::Follower,
        leader: None,
        term: 1,
        height,
        head: [0; 32],
        members: Vec::new(),
        members_version: 0,
        change_under_way: false,
        relays: Vec::new(),
        last_index: 0,
        commit_index: 0,
        applied_index: 0,
        findings: Vec::new(),
        cluster_id: [0; 32],
        incarnation: 0,
        pending: 0,
        uptime_ms: 0,
        software: String::new(),
    })]
}

async fn old_node(height: u64) -> Mock {
    Mock::start(move |request| match request {
        NodeRequest::Status => status(height),
        _ => vec![ApiError::unsupported("raftbankd 0.3.0").into()],
    })
    .await
}

/// A node that advances by `step` blocks with each status request. A search reports its height as `examined`.
async fn new_node(mut height: u64, step: u64) -> Mock {
    Mock::start(move |request| match request {
        NodeRequest::Status => {
            height += step;
            status(height)
        }
        NodeRequest::SearchLines(_) => {
            vec![NodeReply::Searched(SearchEnd { next: None, time_ms: 0, examined: height })]
        }
        _ => match ApiError::unless_reached(height, HEIGHT) {
            Ok(()) => statement(request, 20),
            Err(lagging) => vec![lagging.into()],
        },
    })
    .await
}

/// A client for these nodes, and for one that is down.
async fn client_of(nodes: &[&Mock]) -> NodeClient {
    let mut sockets: Vec<PathBuf> = Vec::new();
    for node in nodes {
        sockets.push(node.client.socket().await);
    }
    sockets.insert(1, sockets[0].with_file_name("down.sock"));
    NodeClient::of_any(sockets, Duration::from_secs(60))
}

#[tokio::test]
async fn reads_go_to_an_upgraded_node_and_other_requests_stay() {
    let old = old_node(HEIGHT).await;
    let stuck = new_node(1, 0).await;
    let new = new_node(HEIGHT, 0).await;
    let client = client_of(&[&old, &stuck, &new]).await;
    let report = client.report(account("a"), Span::default(), |_, _| {}).await.unwrap();
    assert_eq!(balances(&report.postings), (1..=20).collect::<Vec<_>>());
    assert_eq!(client.search(SearchQuery::default()).await.unwrap().end.examined, HEIGHT);
    assert_eq!(stuck.count(), 2, "later reads start at the node that served the first");

    let served = new.count();
    assert_eq!(client.calendar().await.unwrap().time_zone(), None);
    assert_eq!((client.socket().await, new.count()), (old.client.socket().await, served));
}

#[tokio::test]
async fn upgraded_node_must_first_reach_the_height_of_the_current_one() {
    let old = old_node(HEIGHT).await;
    let new = new_node(HEIGHT - 3, 1).await;
    let page = client_of(&[&old, &new]).await.search(SearchQuery::default()).await.unwrap();
    assert_eq!(page.end.examined, HEIGHT);

    let stuck = new_node(HEIGHT - 1, 0).await;
    let client = client_of(&[&old, &stuck]).await.within(Duration::from_secs(2));
    assert_eq!(client.search(SearchQuery::default()).await.unwrap_err().code, "lagging");
}

#[tokio::test]
async fn read_is_unsupported_if_every_node_that_responds_is_old() {
    let old = old_node(HEIGHT).await;
    let behind = old_node(1).await;
    for client in [old.client.clone(), client_of(&[&old, &behind]).await] {
        let report = client.report(account("a"), Span::default(), |_, _| {}).await.unwrap_err();
        let search = client.search(SearchQuery::default()).await.unwrap_err();
        let totals = client.local_totals(&crate::prefix("a").unwrap(), None, 0, |_, _| {}).await.unwrap_err();
        for error in [report, search, totals] {
            assert!(error.code == UNSUPPORTED, "{error:?}");
            assert!(error.message.contains("upgrade the node first"), "{error:?}");
        }
    }
}

#[tokio::test]
async fn cursor_ahead_of_the_node_is_lagging_and_reveals_no_height() {
    let current = new_node(HEIGHT, 0).await;
    let behind = new_node(HEIGHT - 1, 0).await;
    let next = current.client.statement_page(account("a"), Span::default(), None, 5).await.unwrap().next.unwrap();
    let error = behind.client.statement_page(account("a"), Span::default(), Some(&next), 5).await.unwrap_err();
    assert_eq!((error.kind, error.code.as_str()), (FailKind::NotExecuted, "lagging"));
    assert!(error.message.starts_with("this node is behind"), "{error}");
    assert!(!error.message.contains(char::is_numeric), "{error}");

    let altered = format!("f{next}");
    let error = behind.client.statement_page(account("a"), Span::default(), Some(&altered), 5).await.unwrap_err();
    assert_eq!(error.code, "bad_cursor");
}
