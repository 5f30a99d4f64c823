//! The two public pages. `/check` is `verifier/verify.html` unchanged, so that anyone can compare it with a copy from
//! another source. `/keys.txt` has the keys that it uses.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;

use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::document::download;

const PAGE: &str = include_str!("../../../../verifier/verify.html");

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/check", get(check)).route("/keys.txt", get(keys))
}

async fn keys(State(app): State<Arc<App>>) -> Result<Response, Problem> {
    // Just after its start, the gateway is still reading them.
    app.keys.reach(0).await;
    Ok(download("keys.txt", app.keys.file(&app.witnesses)?))
}

/// Needs no login, because it contains no ledger data.
async fn check() -> Response {
    ([(CONTENT_SECURITY_POLICY, policy())], Html(PAGE)).into_response()
}

/// The page's own policy, plus `frame-ancestors`, which browsers ignore in a `meta` element.
fn policy() -> String {
    let own = PAGE.split('"').find(|value| value.starts_with("default-src ")).unwrap_or("default-src 'none'");
    format!("{own}; frame-ancestors 'none'")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use raftbank_client::ledger::Hash;

    use super::{PAGE, policy};

    #[test]
    fn policy_allows_only_the_script_and_style_of_the_page() {
        let hash = |start: &str, end: &str| {
            let text = PAGE.split_once(start).unwrap().1.split_once(end).unwrap().0;
            STANDARD.encode(Hash::of(&[text.as_bytes()]).0)
        };
        let script = hash("<script>", "</script>");
        let style = hash("<style>", "</style>");
        let expected = format!(
            "default-src 'none'; script-src 'sha256-{script}'; style-src 'sha256-{style}'; connect-src 'self'; \
             base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
        );
        assert_eq!(policy(), expected);
    }
}
