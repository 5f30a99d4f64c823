//! The page that verifies receipts in the browser, with scripts that share no code with the ledger. It is a single
//! file, so a saved copy works too.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use raftbank_client::ledger::Hash;

use super::document::STYLE;
use crate::app::App;

const SCRIPT: &str = concat!(
    include_str!("assets/receipt.js"),
    include_str!("assets/request.js"),
    include_str!("assets/facts.js"),
    include_str!("assets/check.js")
);

const ABOUT_KEYS: &str = "The keys are your trust anchor. Get the keys file from the operator over a channel that \
     you trust, not from this site. The browser remembers the last keys that verified a \
     receipt.";

/// Allows only this script and this style, and no network access, in the saved page too.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    let hash = |text: &str| STANDARD.encode(Hash::of(&[text.as_bytes()]).0);
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; base-uri 'none'; form-action 'none'",
        hash(SCRIPT),
        hash(STYLE)
    )
});

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/check", get(check))
}

/// Needs no login, because it contains no ledger data.
async fn check() -> Response {
    // Browsers ignore `frame-ancestors` in a `meta` element.
    let policy = format!("{}; frame-ancestors 'none'", *POLICY);
    ([(CONTENT_SECURITY_POLICY, policy)], document()).into_response()
}

fn document() -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(*POLICY);
                meta name="viewport" content="width=device-width";
                title { "Verify a receipt · raftbank" }
                style { (PreEscaped(STYLE)) }
            }
            body {
                header.top { strong { "raftbank" } a #home href="/" { "Back to the overview" } }
                main {
                    h1 { "Verify a receipt" }
                    p { "Verification runs entirely in your browser. Nothing is sent to a server." }
                    section #result hidden aria-live="polite" { h2 #title {} dl #proven {} }
                    form #check .card {
                        (text_or_file("receipt", "Receipt", 8, "Paste the receipt, or choose a file."))
                        (text_or_file("keys", "Cluster public keys", 4, ABOUT_KEYS))
                        details {
                            summary { "Request (only if it is too long to be part of the receipt)" }
                            (text_or_file("request", "Request", 3, "One line of JSON."))
                        }
                        div.row {
                            button.main { "Verify" }
                            button #save type="button" { "Save this page with the keys" }
                        }
                        p.faint { "The saved page works offline." }
                    }
                    noscript { p.says.bad {
                        "This page requires JavaScript. Alternatively, use " code { "bankctl verify-receipt" } "."
                    } }
                }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
}

/// A text area with a file picker.
fn text_or_file(id: &str, label: &str, rows: u8, about: &str) -> Markup {
    html! {
        div.given {
            label for=(id) { (label) }
            p.faint { (about) }
            textarea id=(id) rows=(rows) spellcheck="false" autocomplete="off" {}
            input type="file" id={ (id) "-file" } aria-label={ (label) " as a file" };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{POLICY, SCRIPT, STYLE, document};

    #[test]
    fn page_is_self_contained_and_matches_its_policy() {
        let page = document().into_string();
        assert!(page.contains(SCRIPT) && page.contains(STYLE) && !page.contains("src="));
        assert!(!SCRIPT.contains("</script") && !STYLE.contains("</style"));
        assert_eq!(POLICY.matches("sha256-").count(), 2);
    }
}
