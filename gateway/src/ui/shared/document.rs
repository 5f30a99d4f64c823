//! The HTML skeleton of every page, and the static files that it loads.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use maud::{DOCTYPE, Markup, html};
use raftbank_client::ledger::Hash;

use crate::app::App;

/// The stylesheet.
pub const STYLE: &str = include_str!("../assets/page.css");
const SCRIPT: &str = include_str!("../assets/page.js");
const ICON: &str = include_str!("../assets/icon.svg");

/// A content hash in each asset's URL, so that browsers can cache assets indefinitely.
static VERSION: LazyLock<String> =
    LazyLock::new(|| Hash::of(&[STYLE, SCRIPT, ICON].map(str::as_bytes)).to_string()[..16].to_owned());

/// Routes of the static assets.
pub fn assets() -> Router<Arc<App>> {
    let asset = |kind: &'static str, text: &'static str| {
        get(async move || ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "public, max-age=31536000, immutable")], text))
    };
    Router::new()
        .route("/assets/{version}/page.css", asset("text/css; charset=utf-8", STYLE))
        .route("/assets/{version}/page.js", asset("text/javascript; charset=utf-8", SCRIPT))
        .route("/assets/{version}/icon.svg", asset("image/svg+xml", ICON))
}

/// A text file for the browser to save. `name` has only the characters of accounts, ids and dates.
pub fn download(name: &str, body: impl IntoResponse) -> Response {
    let kind = if name.ends_with(".csv") { "text/csv; charset=utf-8" } else { "text/plain; charset=utf-8" };
    ([(CONTENT_TYPE, kind), (CONTENT_DISPOSITION, &format!("attachment; filename=\"{name}\""))], body).into_response()
}

/// A file's name from those of these parts that are not empty.
pub fn file_name(parts: &[&str], extension: &str) -> String {
    let parts: Vec<_> =
        parts.iter().map(|part| part.trim_end_matches(['*', ':'])).filter(|part| !part.is_empty()).collect();
    format!("{}.{extension}", parts.join("-"))
}

/// A redirect that the browser makes as a navigation from this site, and whose URL may have any length.
pub fn refresh(to: &str) -> Response {
    html! { (DOCTYPE) meta http-equiv="refresh" content={ "0;url=" (to) }; }.into_response()
}

/// A page without navigation, which needs no login.
pub fn bare(title: &str, body: &Markup) -> Markup {
    document(title, "/", &html! {}, &html! { h1 { (title) } (body) })
}

/// A complete page. `top` goes into the header bar, whose name leads to `home`. `body` has the heading.
pub fn document(title: &str, home: &str, top: &Markup, body: &Markup) -> Markup {
    let asset = |name: &str| format!("/assets/{}/{name}", *VERSION);
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { (title) " · raftbank" }
                link rel="icon" href=(asset("icon.svg"));
                link rel="stylesheet" href=(asset("page.css"));
                script src=(asset("page.js")) defer {}
            }
            body {
                header.top { strong { a href=(home) { "raftbank" } } (top) }
                main { (body) }
            }
        }
    }
}
