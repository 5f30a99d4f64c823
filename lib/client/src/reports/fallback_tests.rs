//! A current node is asked only for the rows that are needed. A 0.2.0 node streams all, with the same result.
#![allow(clippy::unwrap_used)]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftbank_api::{
    ApiError, FailKind, HistoryReply, HistoryWindow, MovedReply, MovementRow, NodeReply, NodeRequest, Question,
    UNSUPPORTED, When,
};
use raftbank_ledger::{AccountState, Asset, Block, Operation, Original, RequestId, Returned, State};
use raftbank_wire::server::{Incoming, Server, ServerConfig, bind, spawn};
use tempfile::TempDir;
use tokio::sync::mpsc;

use super::tests::{account, amount, blocks, push};
use crate::{NodeClient, Report, Span};

/// The balance of `a` after each block of [`chain`].
const BALANCES: [i128; 6] = [100, 91, 95, 90, 92, 82];
const SINCE_2: Span = Span { from: Some(When::Height(2)), to: None };

/// After block 0, one request a block: the payment `p`, its refunds `r1` and `r2`, and two other payments.
fn chain() -> Vec<Block> {
    let debit = |value| Operation::Debit { account: account("a"), amount: amount(value), memo: String::new() };
    let refund = |value| {
        let original = Box::new(Original {
            metadata: Default::default(),
            id: RequestId::parse("p").unwrap(),
            date: None,
            operation: debit(9),
        });
        Operation::Reverse { original, amount: Some(amount(value)), memo: String::new() }
    };
    let mut chain = vec![blocks().remove(0)];
    let (mut state, _) = State::new(&chain[0]).unwrap();
    for (id, operation) in [("p", debit(9)), ("r1", refund(4)), ("q", debit(5)), ("r2", refund(2)), ("s", debit(10))] {
        chain.push(push(&mut state, 2, vec![(id.to_owned(), operation)]));
    }
    chain
}

/// What a node with [`chain`] responds to the requests of these tests.
fn respond(request: &NodeRequest) -> Vec<NodeReply> {
    let chain = chain();
    let rows = |heights: &[usize]| {
        let of_block = |height: &usize| {
            let Block { header, entries, .. } = &chain[*height];
            (0..).zip(entries).map(|(index, entry)| MovementRow {
                height: header.height,
                index,
                time_ms: header.time_ms,
                entry: entry.encode(),
                hold: None,
            })
        };
        NodeReply::Movements { rows: heights.iter().flat_map(of_block).collect() }
    };
    let moved = |from, to: usize, before, after| {
        let mut state = AccountState::new(Asset::NONE, 0);
        state.balance = BALANCES[to];
        MovedReply { from, to: to as u64, before, after, state: Some(state.encode()) }
    };
    let window = |moved, left_out, has_more| NodeReply::History(HistoryReply { moved, left_out, has_more });
    match request {
        NodeRequest::Movements { from, .. } => {
            let first = if let Some(When::Height(height)) = from { *height } else { 0 };
            let at = usize::try_from(first).unwrap();
            let before = at.checked_sub(1).map_or(0, |height| BALANCES[height]);
            vec![rows(&Vec::from_iter(at..=5)), NodeReply::Moved(moved(first, 5, before, 0))]
        }
        NodeRequest::History { from, to, window: asked, .. } => match (*from, *to, *asked) {
            (Some(When::Height(2)), None, HistoryWindow::Newest { lines: 2 }) => {
                vec![rows(&[4, 5]), window(moved(2, 5, BALANCES[3], 0), 2, true)]
            }
            (Some(When::Height(2)), None, HistoryWindow::Newest { lines: 1 }) => {
                vec![rows(&[5]), window(moved(2, 5, BALANCES[4], 0), 3, true)]
            }
            (None, Some(When::Height(1)), HistoryWindow::Newest { lines: 0 }) => {
                vec![window(moved(0, 1, BALANCES[1], 0), 0, true)]
            }
            (None, None, HistoryWindow::Oldest { after: Some((1, 0)), lines: 2 }) => {
                vec![rows(&[2, 3]), window(moved(0, 5, BALANCES[1], BALANCES[5] - BALANCES[3]), 0, true)]
            }
            (None, None, HistoryWindow::Oldest { after: Some((3, 0)), lines: 2 }) => {
                vec![rows(&[4, 5]), window(moved(0, 5, BALANCES[3], 0), 0, false)]
            }
            _ => vec![ApiError::new(FailKind::Internal, "disk", format!("{request:?}")).into()],
        },
        NodeRequest::Refunds { payment } if payment == "p" => vec![rows(&[2, 4]), NodeReply::Moved(moved(0, 5, 0, 0))],
        NodeRequest::Returned { ids } => {
            vec![NodeReply::Returned { rows: ids.iter().map(|id| (id == "p").then(|| (6, "r2".to_owned()))).collect() }]
        }
        NodeRequest::RefundTotals { ids } => {
            let total = Returned { amount: 6, by: RequestId::parse("r2").unwrap(), parts: Vec::new() };
            vec![NodeReply::RefundTotals { rows: ids.iter().map(|id| (id == "p").then(|| total.encode())).collect() }]
        }
        NodeRequest::Find { id } if id == "p" => vec![NodeReply::Found { height: 1, index: 0 }],
        NodeRequest::Block { height: 1 } => vec![NodeReply::Block { bytes: chain[1].encode() }],
        other => panic!("unexpected {other:?}"),
    }
}

struct Mock {
    client: NodeClient,
    asked: Arc<Mutex<Vec<NodeRequest>>>,
    _held: (TempDir, Server),
}

impl Mock {
    /// A node that supports the requests of this feature level.
    async fn start(level: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (path, (sender, mut requests)) = (dir.path().join("node.sock"), mpsc::channel::<Incoming<NodeRequest>>(8));
        let server = spawn(bind(&path).await.unwrap(), ServerConfig::new("bank/1"), sender);
        let asked = Arc::<Mutex<Vec<NodeRequest>>>::default();
        let log = Arc::clone(&asked);
        tokio::spawn(async move {
            while let Some(Incoming { request, responder, .. }) = requests.recv().await {
                let mut replies = if request.level() > level {
                    vec![ApiError::new(FailKind::Usage, UNSUPPORTED, "too old").into()]
                } else {
                    respond(&request)
                };
                log.lock().unwrap().push(request);
                let last = replies.pop().unwrap();
                for reply in replies {
                    responder.send(&reply);
                }
                responder.finish(&last);
            }
        });
        Self { client: NodeClient::new(path, Duration::from_secs(60)), asked, _held: (dir, server) }
    }

    /// How often it was asked for all rows of a span.
    fn scans(&self) -> usize {
        self.asked.lock().unwrap().iter().filter(|request| matches!(request, NodeRequest::Movements { .. })).count()
    }
}

#[tokio::test]
async fn the_newest_postings_keep_the_balances_of_their_span() {
    for (level, scans) in [(1, 2), (2, 0)] {
        let node = Mock::start(level).await;
        let Report { postings, opening, closing, left_out, .. } =
            node.client.newest_postings(account("a"), SINCE_2, 2, |_, _| {}).await.unwrap();
        let lines = Vec::from_iter(postings.iter().map(|posting| (posting.id.as_str(), posting.balance)));
        assert_eq!((lines, opening, closing, left_out), (vec![("r2", 92), ("s", 82)], 91, 82, 2), "level {level}");
        let none = node.client.newest_postings(account("a"), SINCE_2, 0, |_, _| {}).await.unwrap();
        assert_eq!((none.postings.len(), none.left_out), (0, 4), "level {level}");
        assert_eq!(node.scans(), scans);
    }
}

#[tokio::test]
async fn a_page_of_history_has_running_balances_and_a_cursor() {
    for (level, scans) in [(1, 2), (2, 0)] {
        let (node, mut after) = (Mock::start(level).await, Some((1, 0)));
        for (lines, next) in [([("r1", 95), ("q", 90)], Some((3, 0))), ([("r2", 92), ("s", 82)], None)] {
            let page;
            (page, after) = node.client.history(&account("a"), Asset::NONE, after, 2).await.unwrap();
            assert_eq!(Vec::from_iter(page.iter().map(|posting| (posting.id.as_str(), posting.balance))), lines);
            assert_eq!(after, next, "level {level}");
        }
        assert_eq!(node.scans(), scans);
    }
}

#[tokio::test]
async fn show_lists_every_refund() {
    for (level, scans) in [(1, 1), (2, 0)] {
        let node = Mock::start(level).await;
        let shown = node.client.show(&RequestId::parse("p").unwrap(), |_, _| {}).await.unwrap();
        let parts = [("r1", "4"), ("r2", "2")].map(|(id, amount)| (id.to_owned(), amount.to_owned()));
        assert_eq!(shown.returned.unwrap().parts, parts, "level {level}");
        assert_eq!(node.scans(), scans);
    }
}

#[tokio::test]
async fn another_error_does_not_start_a_scan() {
    let node = Mock::start(2).await;
    let newest = node.client.newest_postings(account("a"), SINCE_2, 3, |_, _| {}).await;
    let page = node.client.history(&account("a"), Asset::NONE, None, 3).await;
    assert_eq!([newest.unwrap_err().code, page.unwrap_err().code], ["disk", "disk"]);
    assert_eq!(node.scans(), 0);
}
