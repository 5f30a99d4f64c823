//! Server-sent events: one for each request, and one for each hold whose time ran out, in the order of the chain.
//!
//! An event's id is its place in the chain. So whoever was away goes on where it was, from any gateway, and gets each event
//! once. Nothing is kept for that: what a listener has missed is read from the blocks again.

mod block;
mod feed;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream::unfold;
use serde::Deserialize;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

pub use block::EventBody;
pub use feed::Feed;

use crate::api::paging::Place;
use crate::api::{Checked, Problems};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::tokens::Tokens;

/// So often something is sent, be it nothing: a listener that hears nothing for longer knows that the connection is lost.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// Before the bank is asked again that did not answer.
const PAUSE: Duration = Duration::from_millis(200);
/// How soon a listener comes back that has lost its connection.
const RETRY_MS: u32 = 1_000;

/// All of this file.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(events))
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct From {
    /// The height of the first block that is told of. If not given: what happens from now on.
    from: Option<u64>,
}

/// Listen to what happens.
///
/// Server-sent events without end. The data of each is a JSON object, and its id a place in the chain: send the last one back
/// as `Last-Event-ID`, and you miss nothing and get nothing twice.
#[utoipa::path(get, path = "/v1/events", tag = "chain", params(From,
        ("last-event-id" = Option<String>, Header, description = "The id of the last event that you have.")),
    responses((status = 200, description = "One for each request, and one for each hold that expires.",
        content_type = "text/event-stream", body = EventBody), Problems))]
async fn events(
    State(app): State<Arc<App>>,
    caller: Caller,
    Checked(Query(query)): Checked<Query<From>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let last = headers.get("last-event-id").map(|id| id.to_str().unwrap_or("?").parse::<Place>()).transpose()?;
    let mut greeting = format!("retry: {RETRY_MS}\n");
    let next = match (last, query.from) {
        (Some(Place { height, index }), _) => Place { height, index: index.saturating_add(1) },
        (None, Some(height)) => Place { height, index: 0 },
        (None, None) => {
            // Where "now" was, in case the connection breaks before the first event: behind all of the newest block.
            let height = caller.bank().newest_height().await?;
            greeting += &format!("id: {}\n", Place { height, index: u32::MAX });
            Place { height: height.saturating_add(1), index: 0 }
        }
    };
    let listener = Listener {
        head: app.events.listen(),
        tokens: app.tokens.subscribe(),
        stopping: app.stopping.subscribe(),
        feed: Arc::clone(&app.events),
        caller,
        next,
    };
    let greeting = futures_util::stream::once(async { Ok::<_, Infallible>(Bytes::from(greeting + "\n")) });
    let events = unfold(listener, |mut listener| async {
        let part = listener.hear().await?;
        Some((Ok(part), listener))
    });
    let headers = [(CONTENT_TYPE, "text/event-stream"), (CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(futures_util::StreamExt::chain(greeting, events))).into_response())
}

struct Listener {
    feed: Arc<Feed>,
    caller: Caller,
    /// The first event that it has not heard.
    next: Place,
    head: watch::Receiver<u64>,
    tokens: watch::Receiver<Arc<Tokens>>,
    stopping: watch::Receiver<bool>,
}

impl Listener {
    /// What is sent next; `None`: that was all, for the token was revoked or the gateway ends.
    async fn hear(&mut self) -> Option<Bytes> {
        let Self { feed, caller, next, head, tokens, stopping } = self;
        let part = async {
            let heartbeat = Instant::now() + HEARTBEAT;
            // Also while it reads through blocks that have nothing for it.
            while Instant::now() < heartbeat {
                if timeout_at(heartbeat, head.wait_for(|head| *head >= next.height)).await.is_err() {
                    break;
                }
                match feed.block(next.height).await {
                    Ok(events) => {
                        let part;
                        (part, *next) = events.part(&caller.token.rights, next.index);
                        if !part.is_empty() {
                            return part.into();
                        }
                    }
                    Err(error) => {
                        tracing::debug!("events wait for the bank: {error}");
                        sleep(PAUSE).await;
                    }
                }
            }
            Bytes::from_static(b":\n\n")
        };
        tokio::select! {
            biased;
            () = async { _ = stopping.wait_for(|stopping| *stopping).await } => None,
            () = async { _ = tokens.wait_for(|tokens| !tokens.have(&caller.token)).await } => None,
            part = part => Some(part),
        }
    }
}
