//! Receipts as downloads or as links to the verifier, and the keys that verify them.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{DOCTYPE, html};
use raftbank_client::bodies::{EntryBody, ReceiptBody};
use raftbank_client::keys_of;
use serde::Deserialize;

use super::document::download;
use super::error_page::ErrorPage;
use super::session::Visitor;
use crate::api::lookup::for_receipt;
use crate::app::App;

/// The maximum size of a request that a link carries beside its receipt.
const LINK_BYTES_MAX: usize = 16 << 10;
/// The maximum size of a `Location` header. By default, nginx responds with 502 if the headers exceed 4 KiB.
const LOCATION_BYTES_MAX: usize = 3 << 10;

#[derive(Deserialize)]
struct ReceiptParams {
    id: String,
    /// `receipt` or `request` to download that; empty to verify the receipt.
    #[serde(default)]
    file: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/receipt", get(receipt)).route("/keys.txt", get(keys))
}

/// Downloads a receipt, or redirects to the verifier with the receipt in the fragment, which stays in the browser.
async fn receipt(
    visitor: Visitor,
    Query(ReceiptParams { id, file }): Query<ReceiptParams>,
) -> Result<Response, ErrorPage> {
    let found = for_receipt(&visitor.caller, &id).await?;
    let named = |kind: &str, text: String| download(&format!("{id}.{kind}"), text);
    // Keys in the order in which they are hashed.
    let request =
        serde_json::to_value(EntryBody::from(&found.entry)).map(|value| format!("{value}\n")).unwrap_or_default();
    if file == "request" {
        return Ok(named("json", request));
    }
    let ReceiptBody { receipt, request_apart, .. } =
        ReceiptBody::new(&found, &visitor.caller.client().receipt(&found, None).await?);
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
    let keys = keys_of(&visitor.caller.client().status().await?)?;
    Ok(download("keys.txt", keys.to_string()))
}
