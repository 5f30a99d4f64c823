//! Reads at a node that is behind.

use raftbank_api::{ApiError, FailKind};

use super::{HEIGHT, Mock, account, statement};
use crate::Span;

async fn node_at(height: u64) -> Mock {
    Mock::start(move |request| match ApiError::unless_reached(height, HEIGHT) {
        Ok(()) => statement(request, 20),
        Err(lagging) => vec![lagging.into()],
    })
    .await
}

#[tokio::test]
async fn cursor_ahead_of_the_node_is_lagging_and_reveals_no_height() {
    let current = node_at(HEIGHT).await;
    let behind = node_at(HEIGHT - 1).await;
    let next = current.client.statement_page(account("a"), Span::default(), None, 5).await.unwrap().next.unwrap();
    let error = behind.client.statement_page(account("a"), Span::default(), Some(&next), 5).await.unwrap_err();
    assert_eq!((error.kind, error.code.as_str()), (FailKind::NotExecuted, "lagging"));
    assert!(error.message.starts_with("this node is behind"), "{error}");
    assert!(!error.message.contains(char::is_numeric), "{error}");

    let altered = format!("f{next}");
    let error = behind.client.statement_page(account("a"), Span::default(), Some(&altered), 5).await.unwrap_err();
    assert_eq!(error.code, "bad_cursor");
}
