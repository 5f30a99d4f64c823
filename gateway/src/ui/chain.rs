//! Payments and all other requests: the newest, those of a block, and one with what came of it and its receipt.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{DOCTYPE, Markup, html};
use raftbank_client::bodies::{EntryBody, HeldBody, OperationBody, ReceiptBody, RequestBody};
use raftbank_client::keys_of;
use raftbank_client::ledger::{Block, Header, Operation, Outcome};
use serde::Deserialize;

use super::error_page::ErrorPage;
use super::layout::{account, note, page, request, text, time};
use super::session::Visitor;
use super::{holds, pay};
use crate::api::chain::shown;
use crate::app::App;

/// A page ends with the block that brings it to so many requests, or blocks.
const REQUESTS_ENOUGH: usize = 50;
const BLOCKS_MAX: usize = 25;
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
struct One {
    id: String,
    /// The id for a further refund.
    refund: Option<String>,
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
        .route("/request", get(one))
        .route("/receipt", get(receipt))
        .route("/keys.txt", get(keys))
}

async fn newest(visitor: Visitor, Query(Before { before }): Query<Before>) -> Result<Markup, ErrorPage> {
    let find = html! {
        form.search action="/request" role="search" {
            input name="id" required aria-label="Request id" placeholder="Request id";
            button { "Find" }
        }
    };
    if visitor.caller.see_all().is_err() {
        let why = "Your token is restricted to certain accounts. Look up a payment by id, or open its account.";
        return Ok(page(&visitor, "/payments", "Payments", &html! { section.card { (find) p.faint { (why) } } }));
    }
    let bank = visitor.caller.bank();
    let head = bank.status().await?.height;
    let first = before.map_or(head, |before| before.saturating_sub(1).min(head));
    let (mut blocks, mut requests) = (Vec::new(), 0);
    for height in (0..=first).rev().take(BLOCKS_MAX) {
        let block = bank.block(height).await?;
        requests += block.entries.len().min(OF_BLOCK_MAX);
        blocks.push(block);
        if requests >= REQUESTS_ENOUGH {
            break;
        }
    }
    let last = blocks.last().map_or(0, |block| block.header.height);
    let body = html! {
        section.card {
            (find)
            div.table { table {
                (head_row())
                @for block in &blocks {
                    tbody {
                        tr { th colspan="3" scope="rowgroup" { (block_name(&block.header)) } }
                        (rows(block, 0, OF_BLOCK_MAX))
                        @if block.entries.is_empty() {
                            tr { td colspan="3" { span.faint { "No requests: this block only expired holds." } } }
                        }
                        @if let more @ 1.. = block.entries.len().saturating_sub(OF_BLOCK_MAX) {
                            tr { td colspan="3" { (link(block.header.height, &format!("{more} more in this block"))) } }
                        }
                    }
                }
            } }
            @if last > 0 { p { a href={ "/payments?before=" (last) } { "Older" } } }
        }
    };
    Ok(page(&visitor, "/payments", "Payments", &body))
}

fn block_name(header: &Header) -> Markup {
    html! { (link(header.height, &format!("Block {}", header.height))) " " span.faint { (time(header.time_ms)) } }
}

/// Leads to a block.
fn link(height: u64, text: &str) -> Markup {
    html! { a href={ "/block?height=" (height) } { (text) } }
}

fn head_row() -> Markup {
    html! { thead { tr { th { "Details" } th.number { "Amount" } th.wide { "Author" } } } }
}

/// So many requests of a block from this one on.
fn rows(block: &Block, from: usize, most: usize) -> Markup {
    html! { @for entry in block.entries.iter().skip(from).take(most).map(EntryBody::from) { tr {
        td.name {
            (what(&entry.operation))
            @if entry.outcome != Outcome::Committed.code() { span.bad { " refused: " (in_words(&entry.outcome)) } }
            (note(&entry.id, entry.operation.memo.as_deref().unwrap_or_default()))
        }
        td.number { (amount(&entry.operation)) }
        td.name.wide { (entry.by) }
    } } }
}

fn amount(operation: &OperationBody) -> Markup {
    html! { @if let Some(amount) = &operation.amount { (amount) " " (operation.asset.as_deref().unwrap_or_default()) } }
}

/// A code such as `insufficient_funds`.
fn in_words(code: &str) -> String {
    code.replace('_', " ")
}

/// What a request is about.
fn what(operation: &OperationBody) -> Markup {
    let OperationBody { verb, from, to, account: of, transfers, pending, reverses, member, key, asset, .. } = operation;
    html! {
        @if let (Some(from), Some(to)) = (from, to) {
            @if verb != "transfer" { "hold " }
            (account(from)) " → " (account(to))
        } @else if let Some(legs) = transfers {
            @for leg in legs.iter().take(OF_BLOCK_MAX) {
                (account(&leg.from)) " → " (account(&leg.to)) " " (leg.amount) br;
            }
            @if legs.len() > OF_BLOCK_MAX { (legs.len()) " legs in total" }
        } @else {
            @if verb == "reverse" { "refund of" } @else { (verb) } " "
            @if let Some(of) = of { (account(of)) }
            @else if let Some(id) = pending.as_ref().or(reverses.as_ref()) { (request(id)) }
            @else { span.name { (text(member.as_ref().or(key.as_ref()).or(asset.as_ref()).map_or("", String::as_str))) } }
        }
    }
}

async fn block(visitor: Visitor, Query(OfBlock { height, from }): Query<OfBlock>) -> Result<Markup, ErrorPage> {
    visitor.caller.see_all()?;
    let bank = visitor.caller.bank();
    let block = bank.block(height).await.map_err(ErrorPage::of_lookup)?;
    let (header, count) = (&block.header, block.entries.len());
    let next = from.saturating_add(ROWS_MAX);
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
            h2 { (count) @if count == 1 { " request" } @else { " requests" } }
            div.table { table { (head_row()) tbody { (rows(&block, from, ROWS_MAX)) } } }
            @if next < count { p { a href={ "/block?height=" (height) "&from=" (next) } { "Next" } } }
        }
    };
    Ok(page(&visitor, "/payments", &format!("Block {height}"), &body))
}

async fn one(visitor: Visitor, Query(One { id, refund }): Query<One>) -> Result<Markup, ErrorPage> {
    let shown = shown(&visitor.caller, id.trim()).await?;
    let body = RequestBody::from(&shown);
    let (entry, operation) = (&body.entry, &body.entry.operation);
    let done = entry.outcome == Outcome::Committed.code();
    let memo = operation.memo.as_deref().unwrap_or_default();
    let is_hold = done && matches!(shown.found.entry.request.operation, Operation::Pending { .. });
    let refund = if done {
        pay::refund_form(&visitor, &shown, refund.as_deref()).await
    } else {
        html! {}
    };
    let block = format!("block {}", body.height);
    let page_body = html! {
        p.says.(if done { "good" } else { "bad" }) {
            @if is_hold { "Hold created" } @else if done { "Committed" }
            @else { "Refused (" (in_words(&entry.outcome)) ")" }
            " in "
            @if visitor.caller.token.rights.sees_all() { (link(body.height, &block)) } @else { (block) }
            "."
        }
        section.card {
            @if operation.amount.is_some() { p.big { (amount(operation)) } }
            dl {
                dt { "Type" } dd { @if operation.verb == "transfer" { "transfer " } (what(operation)) }
                @if !memo.is_empty() { dt { "Memo" } dd { (text(memo)) } }
                @if !entry.by.is_empty() { dt { "Author" } dd { (entry.by) } }
                dt { "Time" } dd { (time(body.time_ms)) }
                @if let Some(date) = &operation.date { dt { "Value date" } dd { (date) } }
                dt { "Request id" } dd { code { (entry.id) } }
                @if let Some(hold) = &body.hold { (ended(hold)) }
                @if let Some(parts) = &body.reversals {
                    dt { "Refunds" }
                    dd { @for part in parts { (part.amount) " by " (request(&part.id)) br; } }
                }
            }
        }
        @if is_hold && let Some(hold) = &shown.hold { (holds::actions(&visitor, &hold.id, &hold.pending)) }
        (refund)
        section.card {
            h2 { "Receipt" }
            p { "The receipt proves that this request is in the ledger. Anyone can verify it offline." }
            div.row {
                a.button href={ "/receipt?id=" (entry.id) } { "Verify in this browser" }
                a href={ "/receipt?file=receipt&id=" (entry.id) } { "Download" }
                a href={ "/receipt?file=request&id=" (entry.id) } { "Download request (JSON)" }
            }
        }
    };
    Ok(page(&visitor, "/payments", "Payment", &page_body))
}

/// What became of a hold.
fn ended(hold: &HeldBody) -> Markup {
    html! {
        dt { "Hold" }
        dd { @match hold.status.as_str() {
            "pending" => { "open until " (time(hold.expires_ms)) },
            "posted" => { (hold.posted) " of " (hold.amount) " posted" },
            status => { (status) },
        } @if let Some(by) = &hold.ended_by { " by " (request(by)) } }
    }
}

/// The receipt as a file, or on the way to the page that checks it. What follows a `#` never leaves the browser.
async fn receipt(visitor: Visitor, Query(Wanted { id, file }): Query<Wanted>) -> Result<Response, ErrorPage> {
    let found = shown(&visitor.caller, &id).await?.found;
    let named = |kind: &str, text: String| {
        let name = format!("attachment; filename=\"{id}.{kind}\"");
        ([(CONTENT_TYPE, "text/plain; charset=utf-8".to_owned()), (CONTENT_DISPOSITION, name)], text).into_response()
    };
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
    let headers =
        [(CONTENT_TYPE, "text/plain; charset=utf-8"), (CONTENT_DISPOSITION, "attachment; filename=\"keys.txt\"")];
    Ok((headers, keys.to_string()).into_response())
}
