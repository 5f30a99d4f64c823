//! The chain: the newest requests, those of a block, receipts, and the keys that verify them.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{DOCTYPE, Markup, html};
use raftbank_client::bodies::{EntryBody, ReceiptBody};
use raftbank_client::ledger::{Block, Header};
use raftbank_client::{Moved, keys_of};
use serde::Deserialize;

use super::activity;
use super::document::download;
use super::error_page::ErrorPage;
use super::layout::{count, page, time};
use super::session::Visitor;
use crate::api::lookup::shown;
use crate::app::App;

/// A page ends with the block that brings it to so many requests, or blocks.
const REQUESTS_ENOUGH: usize = 50;
const BLOCKS_MAX: usize = 50;
/// Requests of a block that are shown among others, and on its own page.
const OF_BLOCK_MAX: usize = 10;
const ROWS_MAX: usize = 500;
/// Longest receipt, with its request, that a link can carry.
const LINK_BYTES_MAX: usize = 16 << 10;
/// Longest `Location` header. By default, nginx answers 502 if the headers of a response exceed 4 KiB.
const LOCATION_BYTES_MAX: usize = 3 << 10;

#[derive(Deserialize)]
struct Before {
    before: Option<u64>,
}

#[derive(Deserialize)]
struct OfBlock {
    height: u64,
    #[serde(default)]
    from: usize,
}

#[derive(Deserialize)]
struct Wanted {
    id: String,
    /// `receipt`, `request`, or nothing: then it is checked.
    #[serde(default)]
    file: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/payments", get(newest))
        .route("/block", get(block))
        .route("/receipt", get(receipt))
        .route("/keys.txt", get(keys))
}

async fn newest(visitor: Visitor, Query(Before { before }): Query<Before>) -> Result<Markup, ErrorPage> {
    if visitor.caller.see_all().is_err() {
        let why = "Your token is restricted to certain accounts. Search for a payment, or open its account.";
        return Ok(page(&visitor, "/payments", "Payments", &html! { p.says { (why) } }));
    }
    let bank = visitor.caller.bank();
    let head = bank.status().await?.height;
    before.map_or(Ok(()), |before| raftbank_client::check_height(before, head))?;
    let first = before.map_or(head, |before| before.saturating_sub(1).min(head));
    let (mut rows, mut crowded, mut last) = (Vec::new(), Vec::new(), 0);
    for height in (0..=first).rev().take(BLOCKS_MAX) {
        let block = bank.block(height).await?;
        let left_out = block.entries.len().saturating_sub(OF_BLOCK_MAX);
        rows.extend(requests(&block).skip(left_out).rev());
        crowded.extend((left_out > 0).then_some((height, left_out)));
        last = height;
        if rows.len() >= REQUESTS_ENOUGH {
            break;
        }
    }
    bank.resolve_holds(&mut rows).await?;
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

/// Leads to a block.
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

async fn block(visitor: Visitor, Query(OfBlock { height, from }): Query<OfBlock>) -> Result<Markup, ErrorPage> {
    visitor.caller.see_all()?;
    let bank = visitor.caller.bank();
    let block = bank.block(height).await.map_err(ErrorPage::of_lookup)?;
    let (header, next) = (&block.header, from.saturating_add(ROWS_MAX));
    let mut rows = Vec::from_iter(requests(&block).skip(from).take(ROWS_MAX));
    bank.resolve_holds(&mut rows).await?;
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

/// The receipt as a file, or on the way to the page that checks it. What follows a `#` never leaves the browser.
async fn receipt(visitor: Visitor, Query(Wanted { id, file }): Query<Wanted>) -> Result<Response, ErrorPage> {
    let found = shown(&visitor.caller, &id).await?.found;
    visitor.caller.see_receipt(&found)?;
    let named = |kind: &str, text: String| download(&format!("{id}.{kind}"), text);
    // Keys in the order in which they are hashed.
    let request =
        serde_json::to_value(EntryBody::from(&found.entry)).map(|value| format!("{value}\n")).unwrap_or_default();
    if file == "request" {
        return Ok(named("json", request));
    }
    let ReceiptBody { receipt, request_apart, .. } =
        ReceiptBody::new(&found, &visitor.caller.bank().receipt(&found, None).await?);
    if file == "receipt" {
        return Ok(named("txt", receipt));
    }
    let apart = request_apart && request.len() < LINK_BYTES_MAX;
    let text = [("receipt", receipt), ("request", if apart { request } else { String::new() })];
    let to = format!("/check#{}", serde_urlencoded::to_string(text).unwrap_or_default());
    if to.len() > LOCATION_BYTES_MAX {
        return Ok(html! { (DOCTYPE) meta http-equiv="refresh" content={ "0;url=" (to) }; }.into_response());
    }
    Ok(Redirect::to(&to).into_response())
}

async fn keys(visitor: Visitor) -> Result<Response, ErrorPage> {
    let keys = keys_of(&visitor.caller.bank().status().await?)?;
    Ok(download("keys.txt", keys.to_string()))
}
