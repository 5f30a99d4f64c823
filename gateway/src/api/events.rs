//! `/v1/events`: one server-sent event per request, transaction step and expired hold, in chain order.
//!
//! An event's id is its position in the chain, so a client can resume at any gateway and receives each event exactly
//! once. No per-client state is kept: missed events are read from the blocks again.
//!
//! Ledger events have no name. A stream starts with the named event `ready`. It ends with `unavailable` if it fails,
//! and with `caught_up` if it does not follow the chain.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::{Query, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{Stream, StreamExt, once, unfold};
use raftbank_client::ledger::{Account, Hash};
use raftbank_client::{ApiError, account};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Checked, Height};
use super::responses::Problems;
use crate::app::App;
use crate::caller::Caller;
use crate::events::cursor::{Cursor, Start};
use crate::events::{EventBody, Events, Feed};
use crate::position::Position;
use crate::problem::Problem;
use crate::rights::Rights;
use crate::streaming::HasEndMarker;
use crate::tokens::Tokens;

/// Longest silence on a stream, so that a client can detect a dead connection.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// Pause before a failed block read is retried.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The reconnection delay that clients are told to use.
const RETRY_MS: u32 = 1_000;

/// The event stream's route.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new().routes(routes!(events))
}

#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Subscription {
    /// Height of the first block to stream, at most the ledger's height plus 1. Default: new events only.
    #[param(value_type = Option<u64>)]
    from: Option<Height>,
    /// Stream only the events that concern this account.
    account: Option<String>,
    /// If false, stream only up to the ledger's current height, then send a `caught_up` event with that `height` and a
    /// cursor, and close. Default: true.
    follow: Option<bool>,
}

/// Stream ledger events.
///
/// Server-sent events. Each event's data is a JSON object, and its id is a cursor: send the last one as `Last-Event-ID`
/// to resume without gaps or duplicates. A cursor that is not in this ledger fails with 400 `unknown_cursor`. Ledger
/// events have no event name. The stream starts with an event named `ready`. It ends with one named `unavailable` when
/// the gateway loses the quorum; reconnect, to another gateway if there is one.
#[utoipa::path(get, path = "/v1/events", tag = "chain", params(Subscription,
        ("last-event-id" = Option<String>, Header, description = "Id of the last event received. Overrides `from`."),
        ("event-stream-version" = Option<u8>, Header, minimum = 2, maximum = 2,
            description = "Need not be sent, because 2 is the only version.")),
    responses((status = 200, description = "One event per request, per step of a committed transaction, and per expired hold.",
        content_type = "text/event-stream", body = EventBody), Problems))]
async fn events(
    State(app): State<Arc<App>>,
    caller: Result<Caller, Problem>,
    Checked(Query(query)): Checked<Query<Subscription>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    if headers.get("event-stream-version").is_some_and(|version| version != "2") {
        let why = "event streams have only version 2; remove the header Event-Stream-Version, and skip named events";
        return Err(Problem::usage("bad_request", why));
    }
    let is_poll = query.follow == Some(false);
    match subscribe(&app, caller, query, &headers).await {
        // An `EventSource` reconnects after a stream that ends at once, and gives up for good after any other status.
        Err(problem) if !is_poll && matches!(problem.status, 429 | 503 | 504) => {
            Ok(stream(format!("retry: {RETRY_MS}\n{}", unavailable(&problem)).into()))
        }
        body => body.map(stream),
    }
}

async fn subscribe(
    app: &App,
    caller: Result<Caller, Problem>,
    Subscription { from, account: name, follow }: Subscription,
    headers: &HeaderMap,
) -> Result<Body, Problem> {
    let caller = caller?;
    let account = name.as_deref().map(account).transpose()?;
    if let Some(account) = &account {
        caller.see(account)?;
    }
    let last = headers.get("last-event-id").map(|id| id.to_str().unwrap_or("?").parse::<Cursor>()).transpose()?;
    let outage = app.events.outages();
    let start = Start::find(&caller.client(), last, from.map(|Height(from)| from)).await?;
    let reader = EventReader {
        head: app.events.listen(),
        feed: Arc::clone(&app.events),
        next: start.next(),
        last_block: start.after.and_then(|after| Some((after.position.height, after.hash?))),
        until: (follow == Some(false)).then_some(start.head),
        failing_since: None,
        account,
    };
    let subscriber =
        Subscriber { reader, caller, outage, tokens: app.tokens.subscribe(), stopping: app.stopping.subscribe() };
    Ok(Body::from_stream(once(ready(Ok(greeting(&start)))).chain(subscriber.into_stream())))
}

fn stream(body: Body) -> Response {
    ([(CONTENT_TYPE, "text/event-stream")], Extension(HasEndMarker), body).into_response()
}

/// Gives the client a cursor, in case the connection breaks before the first event. Some libraries take an id only from
/// an event with data.
fn greeting(start: &Start) -> Bytes {
    let id = start.after.map(|after| format!("id: {after}\n")).unwrap_or_default();
    format!("retry: {RETRY_MS}\n{id}event: ready\ndata: {}\n\n", json!({ "height": start.head })).into()
}

/// The event that says why a stream ends.
fn unavailable(problem: &Problem) -> String {
    format!("event: unavailable\ndata: {}\n\n", serde_json::to_string(problem).unwrap_or_default())
}

/// One client's stream, and the signals that end it early.
struct Subscriber {
    reader: EventReader,
    caller: Caller,
    outage: watch::Receiver<&'static str>,
    tokens: watch::Receiver<Arc<Tokens>>,
    stopping: watch::Receiver<bool>,
}

impl Subscriber {
    fn into_stream(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        // The state becomes `None` with the last event, which ends the stream at the next poll.
        unfold(Some(self), |subscriber| async {
            let mut subscriber = subscriber?;
            if let Some(event) = subscriber.reader.caught_up() {
                return Some((Ok(event.into()), None));
            }
            match subscriber.next_chunk().await? {
                Ok(chunk) => Some((Ok(chunk), Some(subscriber))),
                Err(problem) => Some((Ok(unavailable(&problem).into()), None)),
            }
        })
    }

    /// Returns the next chunk, or the reason why the stream ends. `None` if the token was revoked or has expired, or
    /// the gateway is stopping.
    async fn next_chunk(&mut self) -> Option<Result<Bytes, Problem>> {
        let Self { reader, caller, outage, tokens, stopping } = self;
        let outage = async {
            let _ = outage.changed().await;
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "no_quorum", *outage.borrow())
        };
        // The reasons to stop come first, so that a revoked token gets no further events even if some are ready.
        tokio::select! {
            biased;
            () = async { _ = stopping.wait_for(|stopping| *stopping).await } => None,
            () = async { _ = tokens.wait_for(|tokens| !tokens.have(&caller.token)).await } => None,
            () = caller.token.expiry() => None,
            problem = outage => Some(Err(problem)),
            chunk = reader.events_or_heartbeat(&caller.token.rights) => Some(chunk),
        }
    }
}

/// Reads the events of one stream from the feed, block by block.
struct EventReader {
    feed: Arc<Feed>,
    /// The only account whose events are wanted.
    account: Option<Account>,
    /// The next event to send.
    next: Position,
    /// Height and hash of the block that it is in, or has just left.
    last_block: Option<(u64, Hash)>,
    /// The height after which the stream ends.
    until: Option<u64>,
    /// When reading the next block started to fail.
    failing_since: Option<Instant>,
    head: watch::Receiver<u64>,
}

impl EventReader {
    /// The last event of a stream that has passed `until`. Its cursor spares the next poll the blocks that held nothing
    /// for this subscriber.
    fn caught_up(&self) -> Option<String> {
        let height = self.until.filter(|until| *until < self.next.height)?;
        let cursor = Cursor { hash: self.last_block.map(|(_, hash)| hash), ..Cursor::end_of(height) };
        Some(format!("id: {cursor}\nevent: caught_up\ndata: {}\n\n", json!({ "height": height })))
    }

    /// Waits for the next events that the token may see. Returns a heartbeat if there are none in time.
    async fn events_or_heartbeat(&mut self, rights: &Rights) -> Result<Bytes, Problem> {
        let until = self.until.unwrap_or(u64::MAX);
        let heartbeat = Instant::now() + HEARTBEAT;
        // Heartbeats are also due while it scans blocks that hold nothing for this token.
        while Instant::now() < heartbeat && self.next.height <= until {
            let height = self.next.height;
            if timeout_at(heartbeat, self.head.wait_for(|head| *head >= height)).await.is_err() {
                break;
            }
            match self.feed.block(height).await {
                Ok(events) => {
                    self.failing_since = None;
                    self.enter_block(&events)?;
                    if let Some(chunk) = self.take_chunk(&events, rights) {
                        return Ok(chunk);
                    }
                }
                Err(error) => self.pause_or_give_up(error).await?,
            }
        }
        Ok(Bytes::from_static(b":\n\n"))
    }

    /// Records the block that is read next, and fails unless it is the last block again or continues it.
    fn enter_block(&mut self, events: &Events) -> Result<(), Problem> {
        let Some((height, hash)) = self.last_block.replace((events.height, events.hash)) else { return Ok(()) };
        let current = if height == events.height { events.hash } else { events.previous };
        if hash != current {
            let why = format!("block {height} has been replaced: the ledger was restored from a backup");
            return Err(Problem::usage("unknown_cursor", why));
        }
        Ok(())
    }

    /// Formats the next events of a block and moves past them. `None` if the token may see none of them, or if the
    /// block must be read again.
    fn take_chunk(&mut self, events: &Events, rights: &Rights) -> Option<Bytes> {
        let Some((text, after)) = events.part(rights, self.account.as_ref(), self.next.index) else {
            tracing::error!("a cached event is corrupt and is read again; test this machine's memory");
            self.feed.clear_cache();
            return None;
        };
        self.next = after;
        if text.is_empty() { None } else { Some(text.into()) }
    }

    /// Pauses after a failed read. Gives up once reads have failed for as long as a heartbeat takes, because further
    /// heartbeats would say that all is well.
    async fn pause_or_give_up(&mut self, error: ApiError) -> Result<(), Problem> {
        if self.failing_since.get_or_insert_with(Instant::now).elapsed() >= HEARTBEAT {
            return Err(error.into());
        }
        tracing::debug!("cannot read a block for an event stream; retrying: {error}");
        sleep(RETRY_PAUSE).await;
        Ok(())
    }
}
