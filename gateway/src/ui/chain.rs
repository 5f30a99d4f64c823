//! Lists of requests: the newest ones, and those of a block.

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

/// A page ends with the block that brings it to this many requests, or to [`BLOCKS_MAX`] blocks.
const PAGE_REQUESTS: usize = 50;
const BLOCKS_MAX: usize = 50;
/// The most requests of one block in the list of the newest.
const OF_BLOCK_MAX: usize = 10;
/// The page size of a block's own page.
const ROWS_MAX: usize = 500;
#[derive(Deserialize)]
struct NewestParams {
    before: Option<u64>,
}

#[derive(Deserialize)]
struct BlockParams {
    height: u64,
    #[serde(default)]
    from: usize,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/payments", get(newest)).route("/block", get(block))
}

async fn newest(visitor: Visitor, Query(NewestParams { before }): Query<NewestParams>) -> Result<Markup, ErrorPage> {
    if visitor.caller.see_all().is_err() {
        let why = "Your token is restricted to certain accounts. Search for a payment, or open its account.";
        return Ok(page(&visitor, "/payments", "Payments", &html! { p.says { (why) } }));
    }
    let client = visitor.caller.client();
    let head = client.status().await?.height;
    before.map_or(Ok(()), |before| raftbank_client::check_height(before, head))?;
    let first = before.map_or(head, |before| before.saturating_sub(1).min(head));
    let (mut rows, mut crowded, mut last) = (Vec::new(), Vec::new(), 0);
    for height in (0..=first).rev().take(BLOCKS_MAX) {
        let block = client.block(height).await?;
        let left_out = block.entries.len().saturating_sub(OF_BLOCK_MAX);
        rows.extend(requests(&block).skip(left_out).rev());
        crowded.extend((left_out > 0).then_some((height, left_out)));
        last = height;
        if rows.len() >= PAGE_REQUESTS {
            break;
        }
    }
    client.resolve_holds(&mut rows).await?;
    let body = html! {
        section.card {
            (activity::table(&visitor, &rows))
            @for (height, more) in crowded {
                p.faint {
                    "Not shown: " (count(more as u64, "request")) " in " (link(height, &format!("block {height}")))
                }
            }
            @if last > 0 { p { a href={ "/payments?before=" (last) } { "Older" } } }
        }
    };
    Ok(page(&visitor, "/payments", "Payments", &body))
}

/// A link to a block.
fn link(height: u64, text: &str) -> Markup {
    html! { a href={ "/block?height=" (height) } { (text) } }
}

fn requests(block: &Block) -> impl DoubleEndedIterator<Item = Moved> + ExactSizeIterator {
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
                dt { "Proposed" } dd { (time(header.time_ms)) " by " (header.proposer) " in term " (header.term) }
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
