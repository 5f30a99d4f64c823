//! The chain: the list of blocks, and the page of a block with its requests.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use futures_util::future::try_join_all;
use maud::{Markup, html};
use raftbank_client::Moved;
use raftbank_client::ledger::{Block, Hash, Header};
use serde::Deserialize;

use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::activity;
use crate::ui::shared::amounts::money;
use crate::ui::shared::error_page::Params;
use crate::ui::shared::layout::{count, page, request, time};
use crate::ui::shared::quorum::{self, stale_notice};
use crate::ui::shared::session::LoggedIn;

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
    LoggedIn(visitor): LoggedIn,
    Params(ListParams { to }): Params<ListParams>,
) -> Result<Markup, Problem> {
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
    rows.map(move |(index, entry)| Moved { height, index, time_ms, entry: entry.clone(), related: Vec::new() })
}

async fn block(
    State(app): State<Arc<App>>,
    LoggedIn(visitor): LoggedIn,
    Params(BlockParams { height, from }): Params<BlockParams>,
) -> Result<Markup, Problem> {
    visitor.caller.see_all()?;
    let client = visitor.caller.client();
    client.check_serving().await?;
    let freshness = app.try_catch_up().await;
    let read = async { client.block(height).await.map_err(|error| Problem::from(error).of_lookup()) };
    let block = quorum::look_up(freshness, read).await?;
    let client = client.reading(freshness);
    let header = &block.header;
    let next = from.saturating_add(ROWS_MAX);
    let mut rows: Vec<_> = requests(&block).skip(from).take(ROWS_MAX).collect();
    client.resolve_holds(&mut rows).await?;
    let before_ms = client.block_prefix(height.saturating_sub(1)).await?.header.time_ms;
    let expired = if from == 0 && before_ms < header.time_ms {
        client.expired((before_ms, String::new()), header.time_ms).await?.rows
    } else {
        Vec::new()
    };
    let earlier = from.min(block.entries.len()).saturating_sub(ROWS_MAX);
    let page_from = |from: usize| format!("/block?height={height}&from={from}");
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
        @if !expired.is_empty() { section.card {
            h2 { "Holds that this block has expired" }
            @for (id, hold) in expired.iter().take(ROWS_MAX) { div.flow {
                span { (request(id.as_str())) ": " (activity::hold_parties(&visitor, hold)) }
                span.number { (money(hold.amount)) " released" }
            } }
            @if expired.len() > ROWS_MAX { p.faint { "These are the first " (ROWS_MAX) "." } }
        } }
        section.card {
            h2 { (count(header.request_count, "request")) }
            @if !rows.is_empty() { (activity::table(&visitor, &rows)) }
            @if rows.len() < block.entries.len() { div.row {
                span.faint.grow { @if !rows.is_empty() { "Requests " (from + 1) "–" (from + rows.len()) } }
                @if from > 0 { a href=(page_from(earlier)) { "Earlier requests" } }
                @if next < block.entries.len() { a href=(page_from(next)) { "More requests" } }
            } }
        }
    };
    Ok(page(&visitor, "/", &format!("Block {height}"), &body))
}
