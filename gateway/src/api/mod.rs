//! What programs ask below `/v1`, and what describes it.
//!
//! Each endpoint reads what it was sent, asks the bank through `raftbank-client`, and answers with a body that `bankctl -o
//! json` prints as well. Who may ask for what is decided in [`rights`](crate::rights). All writes pass through
//! [`write::send`] but those of a batch.

pub mod accounts;
mod answers;
pub mod chain;
mod description;
pub mod holds;
pub(crate) mod input;
pub mod paging;
pub mod payments;
mod query;
pub mod write;

pub(crate) use answers::Problems;
pub(crate) use input::Checked;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use raftbank_client::ledger::Author;
use serde::Serialize;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::set_header::SetResponseHeaderLayer;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::{Modify, OpenApi};
use utoipa_axum::router::OpenApiRouter;

use crate::app::App;
use crate::limits::Place;
use crate::problem::Problem;
use crate::{events, metrics, page};

/// For the read that shows that the bank works.
const READY_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(OpenApi)]
#[openapi(
    info(
        title = "raftbank",
        description = "A small replicated ledger whose answers anyone can check.\n\nEvery write has an id, which you choose \
                       and keep: the same id executes only once, for ever. Amounts are texts, such as \"12.50\"."
    ),
    components(schemas(Problem, raftbank_client::bodies::WrittenBody)),
    modifiers(&Security),
    security(("token" = [])),
    tags(
        (name = "payments", description = "Money that moves at once."),
        (name = "holds", description = "Money that is held first."),
        (name = "accounts", description = "What accounts have, and what happened to them."),
        (name = "chain", description = "Blocks and requests."),
        (name = "proofs", description = "Answers that anyone can check.")
    )
)]
struct Description;

struct Security;

impl Modify for Security {
    fn modify(&self, description: &mut utoipa::openapi::OpenApi) {
        let token = HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some("`raftbank-httpd token add` makes one."));
        let components = description.components.get_or_insert_with(Default::default);
        components.add_security_scheme("token", SecurityScheme::Http(token.build()));
    }
}

/// Everything that the gateway serves.
pub fn router(app: &Arc<App>) -> Router {
    let (programs, description) = OpenApiRouter::with_openapi(Description::openapi())
        .merge(accounts::routes())
        .merge(payments::routes())
        .merge(holds::routes())
        .merge(chain::routes())
        .merge(events::routes().layer(crate::proxy::unbuffered()))
        .split_for_parts();
    let verbs = metrics::Verbs::of(&description);
    // It never changes while the gateway runs.
    let description: Arc<str> = description::document(&description).into();
    let no_store = SetResponseHeaderLayer::if_not_present(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let no_sniff = SetResponseHeaderLayer::if_not_present(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    programs
        .route("/openapi.json", get(async move || ([("content-type", "application/json")], description.to_string())))
        .route("/healthz", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .merge(metrics::router())
        .merge(page::router())
        .fallback(async || Problem::new(StatusCode::NOT_FOUND, "not_found", "there is nothing here; see /openapi.json"))
        .method_not_allowed_fallback(async || {
            Problem::new(
                StatusCode::METHOD_NOT_ALLOWED,
                "wrong_method",
                "this is asked in another way; see /openapi.json",
            )
        })
        // The first is the outermost. One after the other they would cost a hot payment an allocation each.
        .layer((
            from_fn_with_state((Arc::clone(app), verbs), metrics::count),
            CatchPanicLayer::custom(panicked),
            no_sniff,
            no_store,
        ))
        .with_state(Arc::clone(app))
}

/// As `axum::Json`, but faster. A large answer keeps its place until it is sent.
fn json(body: &impl Serialize, place: Option<Place<Author>>) -> Response {
    let bytes = serde_json::to_vec(body).expect("answers are JSON");
    let mut response = Response::new(match place {
        Some(place) => place.until_sent(bytes).into(),
        None => bytes.into(),
    });
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// The bank answers with what a majority knows.
async fn ready(State(app): State<Arc<App>>) -> Response {
    match app.bank.within(READY_TIMEOUT).newest_height().await {
        Ok(height) => format!("ready at height {height}\n").into_response(),
        Err(error) => Problem::new(StatusCode::SERVICE_UNAVAILABLE, &error.code, error.message).into_response(),
    }
}

/// A bug: the one who asked is told, and nobody else notices.
fn panicked(_: Box<dyn std::any::Any + Send>) -> Response {
    tracing::error!("a request was given up for a bug in the gateway; the lines before this one say where");
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "the gateway has failed: its log says why")
        .into_response()
}
