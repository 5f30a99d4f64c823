//! The chain: the list of blocks, and the page of a block with its requests.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::routing::get;
use futures_util::future::try_join_all;
use maud::{Markup, html};
use raftbank_client::Moved;
use raftbank_client::ledger::{Block, Hash, Header};
use serde::Deserialize;

use crate::app::App;
use crate::ui::shared::activity;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::layout::{count, page, stale_notice, time};
use crate::ui::shared::session::Visitor;

/// The requests on a page.
const ROWS_MAX: usize = 500;
/// The blocks on a page.
const BLOCKS_MAX: u64 = 50;

#[derive(Deserialize)]
struct ListParams {
    /// The height of the newest block to list. Default: the head.
    to: Option<u64>,
}

#[derive(Deserialize)]
struct BlockParams {
    height: u64,
    #[serde(default)]
    from: usize,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/blocks", get(list)).route("/block", get(block))
}

/// A link to a block.
pub fn link(height: u64, text: &str) -> Markup {
    html! { a href={ "/block?height=" (height) } { (text) } }
}

/// The first digits of a hash, with all of them as a tooltip.
pub fn short_hash(hash: Hash, digits: usize) -> Markup {
    let hash = hash.to_string();
    html! { code title=(hash) { (hash[..digits]) } }
}

/// One node's chain, which needs no quorum.
async fn list(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Query(ListParams { to }): Query<ListParams>,
) -> Result<Markup, ErrorPage> {
    visitor.caller.see_all()?;
    let client = visitor.caller.client();
    client.check_serving().await?;
    let freshness = app.try_catch_up().await;
    let status = client.status().await?;
    let newest = to.unwrap_or(status.height).min(status.height);
    let oldest = newest.saturating_sub(BLOCKS_MAX - 1);
    let blocks = try_join_all((oldest..=newest).rev().map(|height| client.block_prefix(height))).await?;
    let body = html! {
        (stale_notice(freshness.is_stale()))
        section.card {
            div.table { table.blocks {
                caption { "Newest first. The chain of " (status.node) " ends with block " (status.height) "." }
                thead { tr {
                    th { "Height" } th { "Hash" } th.wide { "Previous" } th.wide { "Proposer" } th.wide.number { "Term" }
                    th.number { "Requests" } th.when { "Time" }
                } }
                tbody { @for Block { header, .. } in &blocks { tr {
                    th scope="row" { (link(header.height, &header.height.to_string())) }
                    td { (short_hash(header.hash(), 8)) }
                    td.wide { @if header.height > 0 { (short_hash(header.previous, 8)) } }
                    td.wide { (header.proposer) }
                    td.wide.number { (header.term) }
                    td.number { (header.request_count) }
                    td.when { (time(&visitor, header.time_ms)) }
                } } }
            } }
            div.row {
                @if newest < status.height { a href={ "/blocks?to=" (newest + BLOCKS_MAX) } { "Newer" } }
                @if oldest > 0 { a href={ "/blocks?to=" (oldest - 1) } { "Older" } }
            }
        }
    };
    Ok(page(&visitor, "/", "Blocks", &body))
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

async fn block(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Query(BlockParams { height, from }): Query<BlockParams>,
) -> Result<Markup, ErrorPage> {
    visitor.caller.see_all()?;
    let client = visitor.caller.client();
    client.check_serving().await?;
    let freshness = app.try_catch_up().await;
    let block = client.current(|| client.block(height)).await.map_err(ErrorPage::of_lookup)?;
    let header = &block.header;
    let next = from.saturating_add(ROWS_MAX);
    let mut rows: Vec<_> = requests(&block).skip(from).take(ROWS_MAX).collect();
    client.resolve_holds(&mut rows).await?;
    let next_block = if client.status().await?.height > height {
        Some(client.block_prefix(height + 1).await?.header.hash())
    } else {
        None
    };
    let body = html! {
        (stale_notice(freshness.is_stale()))
        section.card {
            dl {
                dt { "Proposed" } dd { (time(&visitor, header.time_ms)) " by " (header.proposer) " in term " (header.term) }
                dt { "Hash" } dd.hash { (block.hash()) }
                @if height > 0 { dt { "Previous block" } dd.hash { (link(height - 1, &header.previous.to_string())) } }
                dt { "Next block" }
                @match next_block {
                    Some(hash) => dd.hash { (link(height + 1, &hash.to_string())) },
                    None => dd { "None yet" },
                }
                dt { "Difficulty" } dd {
                    (count(header.difficulty, "leading zero bit")) @if height == 0 { ", from block 1 on" }
                }
                dt { "Nonce" } dd { (header.nonce) }
                dt { "State root" } dd.hash { (header.state_root) }
            }
            p { a href={ "/blocks?to=" (height + BLOCKS_MAX / 2) } { "All blocks" } }
        }
        section.card {
            h2 { (count(header.request_count, "request")) }
            (activity::table(&visitor, &rows))
            @if next < block.entries.len() { p { a href={ "/block?height=" (height) "&from=" (next) } { "More requests" } } }
        }
    };
    Ok(page(&visitor, "/", &format!("Block {height}"), &body))
}
