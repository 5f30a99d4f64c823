//! The page of a block, with its requests.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::Moved;
use raftbank_client::ledger::{Block, Header};
use serde::Deserialize;

use super::activity;
use super::error_page::ErrorPage;
use super::layout::{count, page, time};
use super::session::Visitor;
use crate::app::App;

/// The page size.
const ROWS_MAX: usize = 500;

#[derive(Deserialize)]
struct BlockParams {
    height: u64,
    #[serde(default)]
    from: usize,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/block", get(block))
}

/// A link to a block.
fn link(height: u64, text: &str) -> Markup {
    html! { a href={ "/block?height=" (height) } { (text) } }
}

fn requests(block: &Block) -> impl Iterator<Item = Moved> {
    let Header { height, time_ms, request_count, .. } = block.header;
    let rows = (0..request_count).zip(&block.entries);
    rows.map(move |(index, entry)| Moved {
        height,
        index,
        time_ms,
        entry: entry.clone(),
        hold: None,
        related: Vec::new(),
    })
}

async fn block(visitor: Visitor, Query(BlockParams { height, from }): Query<BlockParams>) -> Result<Markup, ErrorPage> {
    visitor.caller.see_all()?;
    let client = visitor.caller.client();
    let block = client.block(height).await.map_err(ErrorPage::of_lookup)?;
    let (header, next) = (&block.header, from.saturating_add(ROWS_MAX));
    let mut rows = Vec::from_iter(requests(&block).skip(from).take(ROWS_MAX));
    client.resolve_holds(&mut rows).await?;
    let body = html! {
        section.card {
            dl {
                dt { "Proposed" } dd { (time(&visitor, header.time_ms)) " by " (header.proposer) " in term " (header.term) }
                dt { "Hash" } dd.hash { (block.hash()) }
                @if height > 0 { dt { "Previous block" } dd.hash { (link(height - 1, &header.previous.to_string())) } }
                dt { "State root" } dd.hash { (header.state_root) }
            }
        }
        section.card {
            h2 { (count(header.request_count, "request")) }
            (activity::table(&visitor, &rows))
            @if next < block.entries.len() { p { a href={ "/block?height=" (height) "&from=" (next) } { "Next" } } }
        }
    };
    Ok(page(&visitor, "/payments", &format!("Block {height}"), &body))
}
