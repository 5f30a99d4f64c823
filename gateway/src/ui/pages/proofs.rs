//! Receipts and balance proofs as downloads or as links to the verifier.
//!
//! Where there are witnesses, the published keys file requires them, so proofs are witnessed by default.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::codes;
use raftbank_client::bodies::EntryBody;
use raftbank_client::request_id;
use raftbank_proofs::MovementReceipt;
use serde::Deserialize;

use crate::api::lookup::unredacted;
use crate::api::proofs::{balance_proof, proof_height};
use crate::api::receipts::{ReceiptQuery, issue};
use crate::app::App;
use crate::link::{Link, request_line};
use crate::problem::Problem;
use crate::ui::shared::document::{download, refresh};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, Kind, Mistake};
use crate::ui::shared::layout::{hidden, page, request, url};
use crate::ui::shared::session::Visitor;

/// The maximum size of a `Location` header. By default, nginx responds with 502 if the headers exceed 4 KiB.
const LOCATION_BYTES_MAX: usize = 3 << 10;

#[derive(Deserialize)]
struct ReceiptParams {
    id: String,
    account: Option<String>,
    /// `receipt` or `request` to download that, `link` to copy its link; empty to verify the receipt.
    #[serde(default)]
    file: String,
    witnessed: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ProofParams {
    account: String,
    /// A block height; empty for now.
    at: String,
    /// `proof` to download it; empty to verify it.
    file: String,
    witnessed: Option<bool>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/receipt", get(receipt)).route("/proof", get(proof))
}

/// The section of an account's page.
pub fn balance_section(account: &str, at: &str, mistake: Option<&Mistake>) -> Markup {
    html! { section.card #proof {
        h2 { "Balance proof" }
        p { "Proves this account's balance, including future-dated payments. Anyone can verify it offline. To see what "
            "an attested total counted, enter the block height that the attestation states." }
        form.inline action="/proof" {
            (hidden(&[("account", account)]))
            (Field::new("at", "As of block", Kind::Number, at, mistake).placeholder("Latest"))
            (buttons("proof"))
        }
    } }
}

/// The buttons of a form that asks for a `receipt` or a `proof`.
pub fn buttons(file: &str) -> Markup {
    html! { button { "Verify in this browser" } button name="file" value=(file) { "Download" } }
}

async fn receipt(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Params(ReceiptParams { id, account, file, witnessed }): Params<ReceiptParams>,
) -> Result<Response, Problem> {
    if file == "request" {
        let found = unredacted(&visitor.caller, &request_id(&id)?).await?;
        visitor.caller.see_receipt(&found)?;
        return Ok(download(&format!("{id}.json"), request_line(&EntryBody::from(&found.entry))));
    }
    let name = account.clone().unwrap_or_default();
    let link = |file: &str| url("/receipt", &[("file", file), ("id", &id), ("account", &name)]);
    let witnessed = witnessed.unwrap_or_else(|| app.witnesses.are_configured());
    let body = match issue(&app, &visitor.caller, &id, ReceiptQuery { witnessed, account }).await {
        Ok(body) => body,
        Err(problem) => return failure(&visitor, problem, "receipt", &link(&file)),
    };
    if file == "receipt" {
        let dash = if name.is_empty() { "" } else { "-" };
        return Ok(download(&format!("{id}{dash}{name}.txt"), body.receipt));
    }
    let to = Link::of_receipt(&body);
    let is_too_long = to.is_too_long();
    let path = if file == "link" {
        to.complete()
    } else if is_too_long {
        None
    } else {
        Some(to.path)
    };
    let Some(path) = path else {
        let advice = html! { p {
            "This receipt is too long for a link. " a href={ (link("receipt")) "&witnessed=" (witnessed) } { "Download it" }
            ", and choose the file in the " a href="/check" { "verifier" } "."
        } };
        return Ok(page(&visitor, "/payments", "Long receipt", &advice).into_response());
    };
    Ok(if file == "link" {
        link_page(&visitor, &id, &body.receipt, &app.config.http.url_of(&path))
    } else {
        redirect(&path)
    })
}

async fn proof(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Params(ProofParams { account, at, file, witnessed }): Params<ProofParams>,
) -> Result<Response, Problem> {
    let account = account.trim();
    let at = at.trim();
    let witnessed = witnessed.unwrap_or_else(|| app.witnesses.are_configured());
    let proven = async {
        let height = (!at.is_empty()).then(|| proof_height(at)).transpose()?;
        balance_proof(&app, &visitor.caller, account, height, witnessed).await
    };
    let is_about_height = |problem: &Problem| {
        !at.is_empty()
            && matches!(problem.status, 400 | 404 | 422)
            && ![codes::BAD_NAME, codes::UNKNOWN_ACCOUNT].contains(&&*problem.code)
    };
    match proven.await {
        Ok(body) if file == "proof" => Ok(download(&format!("balance-{account}-{}.txt", body.height), body.proof)),
        Ok(body) => Ok(redirect(&Link::of_proof(&body.proof).path)),
        Err(problem) if is_about_height(&problem) => {
            let mistake = Mistake { field: "at".to_owned(), ..problem.into() };
            let form = balance_section(account, at, Some(&mistake));
            Ok((mistake.problem.code(), page(&visitor, "/accounts", account, &form)).into_response())
        }
        Err(problem) => {
            let again = url("/proof", &[("account", account), ("at", at), ("file", &file)]);
            failure(&visitor, problem, "balance proof", &again)
        }
    }
}

/// The page from which a receipt's link is copied.
fn link_page(visitor: &Visitor, id: &str, receipt: &str, url: &str) -> Response {
    // What was issued counts: the receipt of a plain payment is whole, even if an account was asked for.
    let limited = MovementReceipt::parse(receipt).ok();
    let account = limited.as_ref().and_then(|receipt| receipt.leaf.account());
    let body = html! {
        p.name { "This receipt of " (request(id)) " shows " @match account {
            Some(account) => { "only the movements of " strong { (account) } "." }
            None => { strong { "the whole request" } ", with every account and any fee." }
        } }
        p { "Whoever opens this link sees the receipt verified, without logging in. The receipt is part of the link, so "
            "give it only to those who may read it." }
        p { a #link href=(url) { "Open the link" } }
        div.row { button.main #copy type="button" hidden { "Copy link" } span #copied role="status" {} }
    };
    page(visitor, "/payments", "Link to the receipt", &body).into_response()
}

/// Missing cosignatures get a page of their own, because the ledger is not unavailable. `again` repeats the request.
fn failure(visitor: &Visitor, problem: Problem, what: &str, again: &str) -> Result<Response, Problem> {
    if problem.code != codes::NOT_WITNESSED {
        return Err(problem);
    }
    let body = html! {
        p.says.open role="status" {
            "No witnessed " (what) " is available yet: too few witnesses have cosigned. Payments are not affected."
        }
        div.row {
            a.button href=(again) { "Try again" }
            a href={ (again) "&witnessed=false" } { "Continue without witnesses" }
        }
        p.faint { "Without them, the " (what) " is not valid under a keys file that requires witnesses." }
    };
    Ok((problem.code(), page(visitor, "", "Not witnessed yet", &body)).into_response())
}

/// Redirects to a link of any length.
pub fn redirect(to: &str) -> Response {
    if to.len() > LOCATION_BYTES_MAX { refresh(to) } else { Redirect::to(to).into_response() }
}
