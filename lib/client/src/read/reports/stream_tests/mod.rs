//! Paging against a scripted node. The node's side is tested in `lib/index`, on real segments.
#![allow(clippy::unwrap_used)]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftbank_api::{
    ApiError, Command, FailKind, IndexQuery, NodeReply, NodeRequest, PostingFilter, PostingsPage, Query, ReportPart,
    ReportReply, ReportRows, RowCursor, StatementFigures, StatementStart, Turnover,
};
use raftbank_ledger::{Day, Metadata, Outcome, RequestId};
use raftbank_wire::server::{Incoming, Server, ServerConfig, bind, spawn};
use tempfile::TempDir;
use tokio::sync::mpsc;

use super::tests::account;
use crate::{NodeClient, Posting, Span};

mod lagging;

/// The scripted account has this many credits of 1, two in each request.
const ROWS: u64 = 20;
const HEIGHT: u64 = 77;

struct Mock {
    client: NodeClient,
    requests: Arc<Mutex<Vec<NodeRequest>>>,
    _guards: (TempDir, Server),
}

impl Mock {
    async fn start(mut respond: impl FnMut(&NodeRequest) -> Vec<NodeReply> + Send + 'static) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.sock");
        let (sender, mut incoming) = mpsc::channel::<Incoming<NodeRequest>>(8);
        let server = spawn(bind(&path).await.unwrap(), ServerConfig::new("node/1"), sender);
        let requests = Arc::<Mutex<Vec<NodeRequest>>>::default();
        let log = Arc::clone(&requests);
        tokio::spawn(async move {
            while let Some(Incoming { request, responder, .. }) = incoming.recv().await {
                let mut replies = respond(&request);
                log.lock().unwrap().push(request);
                let last = replies.pop().unwrap();
                for reply in replies {
                    responder.send(&reply);
                }
                responder.finish(&last);
            }
        });
        Self { client: NodeClient::new(path, Duration::from_secs(60)), requests, _guards: (dir, server) }
    }

    fn count(&self) -> usize {
        self.requests.lock().unwrap().len()
    }
}

fn row(number: u64) -> Posting {
    Posting {
        height: number / 2,
        index: 0,
        leg: None,
        time_ms: 1,
        date: Day::new(2026, 11, 30).unwrap(),
        id: RequestId::parse(&format!("r{number}")).unwrap(),
        by: String::new(),
        verb: "linked",
        kind: None,
        outcome: Outcome::Committed,
        pending: None,
        amount: None,
        holds: None,
        reverses: None,
        returned: None,
        counterpart: None,
        memo: String::new(),
        metadata: Metadata::default(),
        change: 1,
        balance: i128::from(number) + 1,
        is_forced: false,
    }
}

/// Serves pages of at most three rows, for a statement that claims this closing balance.
fn statement(request: &NodeRequest, closing: i128) -> Vec<NodeReply> {
    let Command::Read(Query::Index(IndexQuery::Report(query)), _) = &request.command else {
        panic!("a report needs no other request: {request:?}")
    };
    let at = |position, filter| {
        let account = "a".to_owned();
        let cursor = RowCursor { position, ..RowCursor::default() };
        ReportPart::Postings(PostingsPage { account, filter, with_metadata: false, cursor, balance: 0, limit: 9 })
    };
    let (rows, next) = match &query.part {
        ReportPart::Statement { start, filter, .. } => {
            let first = match start {
                StatementStart::At(cursor) => cursor.position,
                StatementStart::After(request) => request.map_or(0, |(height, _)| 2 * height + 2),
                StatementStart::Newest { rows } | StatementStart::Window { rows, .. } => ROWS - rows,
            };
            let figures = StatementFigures {
                asset: Some((String::new(), 0)),
                from: 0,
                to: HEIGHT,
                opening: 0,
                closing,
                later: 0,
                turnover: Turnover::default(),
                left_out: first,
                rows: ROWS - first,
                chart: Vec::new(),
            };
            (ReportRows::Statement(figures), Some(at(first, *filter)))
        }
        ReportPart::Postings(PostingsPage { cursor, limit, filter, .. }) => {
            assert_eq!(query.height, Some(HEIGHT), "every page is read at the height of the first");
            let end = ROWS.min(cursor.position + u64::from(*limit).min(3));
            let rows = ReportRows::Postings { rows: (cursor.position..end).map(row).collect(), balance: end.into() };
            (rows, (end < ROWS).then(|| at(end, *filter)))
        }
        other => panic!("{other:?}"),
    };
    vec![
        NodeReply::Progress { done: 0, total: 1 },
        NodeReply::Report(Box::new(ReportReply { height: HEIGHT, rows, next })),
    ]
}

fn balances(postings: &[Posting]) -> Vec<i128> {
    postings.iter().map(|posting| posting.balance).collect()
}

#[tokio::test]
async fn stream_fetches_only_one_page_ahead_of_its_reader() {
    let node = Mock::start(|request| statement(request, 20)).await;
    let mut stream = node.client.postings_stream(account("a"), Span::default(), PostingFilter::All).await.unwrap();
    assert_eq!(balances(&stream.next().await.unwrap().unwrap()), [1, 2, 3]);
    // Requests arrive in order, so this one follows any that the stream has sent.
    node.client.statement_page(account("a"), Span::default(), None, 1).await.unwrap();
    assert_eq!((node.count(), stream.progress()), (1 + 2 + 2, (3, ROWS)));
    drop(stream);
    let report = node.client.report(account("a"), Span::default(), |_, _| {}).await.unwrap();
    assert_eq!((balances(&report.postings), node.count()), ((1..=20).collect::<Vec<_>>(), 5 + 1 + 7));
}

#[tokio::test]
async fn failed_stream_never_looks_complete() {
    let mut failures = [None, None, Some(FailKind::NotExecuted), None, Some(FailKind::Internal)].into_iter();
    let node = Mock::start(move |request| match failures.next().flatten() {
        Some(kind) => vec![ApiError::new(kind, "disk", "scripted").into()],
        None => statement(request, 20),
    })
    .await;
    let mut stream = node.client.postings_stream(account("a"), Span::default(), PostingFilter::All).await.unwrap();
    stream.next().await.unwrap();
    assert_eq!(balances(&stream.next().await.unwrap().unwrap()), [4, 5, 6], "a transient failure is retried");
    for _ in 0..2 {
        assert_eq!(stream.next().await.unwrap_err().kind, FailKind::Internal);
    }
}

#[tokio::test]
async fn postings_must_reach_the_closing_balance() {
    let node = Mock::start(|request| statement(request, 21)).await;
    let error = node.client.report(account("a"), Span::default(), |_, _| {}).await.unwrap_err();
    assert_eq!(error.code, "balance_differs");
}

#[tokio::test]
async fn pages_are_exact_and_history_keeps_requests_whole() {
    let node = Mock::start(|request| statement(request, 20)).await;
    let mut after = None::<String>;
    let mut sizes = Vec::new();
    while sizes.is_empty() || after.is_some() {
        let page = node.client.statement_page(account("a"), Span::default(), after.as_deref(), 5).await.unwrap();
        assert_eq!(page.postings[0].balance, 5 * sizes.len() as i128 + 1);
        sizes.push(page.postings.len());
        after = page.next;
    }
    assert_eq!(sizes, [5; 4]);

    let (page, next) = node.client.history(&account("a"), Some((0, 0)), 3).await.unwrap();
    assert_eq!((balances(&page), next), (vec![3, 4, 5, 6], Some((2, 0))));
    let (page, next) = node.client.history(&account("a"), Some((8, 0)), 2).await.unwrap();
    assert_eq!((balances(&page), next), (vec![19, 20], None));

    let newest = node.client.newest_postings(account("a"), Span::default(), 2, |_, _| {}).await.unwrap();
    assert_eq!((balances(&newest.postings), newest.opening, newest.left_out), (vec![19, 20], 0, 18));
}
