//! What Prometheus reads: what this gateway is asked and answers, and how the nodes and relays are that it knows.
//!
//! Labels have few values: no name, id or address of who asks is among them. The nodes are asked when Prometheus asks
//! (`bank`), so nothing is out of date, and nobody is asked for nothing.

mod bank;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::Method;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::encoding::{EncodeLabelSet, LabelSetEncoder};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Registry, Unit};
use utoipa::openapi::{OpenApi, PathItem};

use crate::app::App;
use crate::caller::{Caller, Peer};
use crate::problem::Problem;
use crate::proxy;

/// From a read on the same machine to a write that waits for a new leader, in seconds.
const BUCKETS: [f64; 14] = [0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.125, 0.25, 0.5, 1.0, 2.5, 5.0];
/// What OpenMetrics calls itself.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// How requests end.
const OUTCOMES: [&str; 10] =
    ["committed", "ok", "denied", "not_found", "refused", "too_many", "usage", "not_executed", "unknown", "failed"];

/// What is counted.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    times: Family<Answer, Histogram, fn() -> Histogram>,
    answers: Family<Outcome, Counter>,
    batched: Family<Outcome, Counter>,
    connections: Gauge,
    streams: Gauge,
    certificate: Gauge,
    tokens_file_ok: Gauge,
}

type Outcome = [(&'static str, &'static str); 1];

/// What was asked, and how it ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Answer {
    /// `None`: no part of the described interface, such as the page.
    verb: Option<Arc<str>>,
    outcome: &'static str,
}

impl EncodeLabelSet for Answer {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> Result<(), std::fmt::Error> {
        [("verb", self.verb.as_deref().unwrap_or("other")), ("outcome", self.outcome)].encode(encoder)
    }
}

impl Metrics {
    /// Nothing has happened yet.
    pub fn new() -> Self {
        let mut registry = Registry::default();
        let buckets: fn() -> Histogram = || Histogram::new(BUCKETS);
        let times = Family::new_with_constructor(buckets);
        let (answers, batched) = (Family::<Outcome, Counter>::default(), Family::<Outcome, Counter>::default());
        // Prometheus only sees a counter grow that was there before.
        for outcome in OUTCOMES {
            drop(answers.get_or_create(&[("outcome", outcome)]));
            drop(batched.get_or_create(&[("outcome", outcome)]));
        }
        let (connections, streams, certificate) = (Gauge::default(), Gauge::default(), Gauge::default());
        let about = "Time from a request to its answer";
        registry.register_with_unit("raftbank_http_request_duration", about, Unit::Seconds, times.clone());
        registry.register("raftbank_http_answers", "Answers to requests", answers.clone());
        registry.register("raftbank_http_batch_transfers", "Transfers that came in batches", batched.clone());
        registry.register("raftbank_http_connections", "Connections that are open", connections.clone());
        registry.register("raftbank_http_event_streams", "Listeners of /v1/events", streams.clone());
        let about = "When the certificate ends, in Unix time; 0: there is none";
        registry.register("raftbank_http_certificate_expiry_timestamp_seconds", about, certificate.clone());
        let tokens_file_ok = Gauge::default();
        let about = "0 while the tokens file cannot be read, so that revocations have no effect";
        registry.register("raftbank_http_tokens_file_ok", about, tokens_file_ok.clone());
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("raftbank_http_build", "The gateway's version", version);
        let started = Gauge::<i64>::default();
        started.set(SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_secs().cast_signed()));
        registry.register("process_start_time_seconds", "When the gateway was started, in Unix time", started);
        Self { registry, times, answers, batched, connections, streams, certificate, tokens_file_ok }
    }

    /// What became of the transfers of a batch, by the status that each would have had alone.
    pub fn batch(&self, statuses: impl IntoIterator<Item = u16>) {
        let mut counts: HashMap<&'static str, u64> = HashMap::new();
        for status in statuses {
            *counts.entry(outcome(status)).or_default() += 1;
        }
        for (outcome, count) in counts {
            self.batched.get_or_create(&[("outcome", outcome)]).inc_by(count);
        }
    }

    /// The certificate in use expires at this Unix time; `None`: no TLS.
    pub fn certificate(&self, expiry: Option<Duration>) {
        self.certificate.set(expiry.map_or(0, |expiry| expiry.as_secs().cast_signed()));
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

/// In a word, what an HTTP status says of a request.
fn outcome(status: u16) -> &'static str {
    match status {
        201 => "committed",
        100..400 => "ok",
        401 | 403 => "denied",
        404 => "not_found",
        409 | 422 => "refused",
        429 => "too_many",
        400..500 => "usage",
        503 => "not_executed",
        504 => "unknown",
        _ => "failed",
    }
}

/// How the description calls its operations, by path.
#[derive(Clone, Debug)]
pub struct Verbs(Arc<HashMap<String, ByMethod>>);

type ByMethod = Vec<(Method, Arc<str>)>;

impl Verbs {
    /// Those of this description.
    pub fn of(description: &OpenApi) -> Self {
        let named = |item: &PathItem| {
            let verbs = [(Method::GET, &item.get), (Method::POST, &item.post)].into_iter();
            verbs.filter_map(|(method, verb)| Some((method, verb.as_ref()?.operation_id.as_deref()?.into()))).collect()
        };
        Self(Arc::new(description.paths.paths.iter().map(|(path, item)| (path.clone(), named(item))).collect()))
    }

    fn find(&self, request: &Request) -> Option<Arc<str>> {
        let verbs = self.0.get(request.extensions().get::<MatchedPath>()?.as_str())?;
        verbs.iter().find(|(method, _)| method == request.method()).map(|(_, verb)| Arc::clone(verb))
    }
}

/// Counts and times an answer.
pub async fn count(State((app, verbs)): State<(Arc<App>, Verbs)>, request: Request, next: Next) -> Response {
    let (began, verb) = (Instant::now(), verbs.find(&request));
    let response = next.run(request).await;
    let outcome = outcome(response.status().as_u16());
    app.metrics.answers.get_or_create(&[("outcome", outcome)]).inc();
    app.metrics.times.get_or_create(&Answer { verb, outcome }).observe(began.elapsed().as_secs_f64());
    response
}

/// `/metrics`.
pub fn router() -> Router<Arc<App>> {
    Router::new().route("/metrics", get(metrics))
}

/// Everything, for direct clients on this machine and for any token. There is nothing in it about accounts.
async fn metrics(State(app): State<Arc<App>>, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let is_loopback = parts.extensions.get::<Peer>().is_some_and(|peer| peer.0.to_canonical().is_loopback());
    if !is_loopback || proxy::is_proxied(&app.config.http, parts.version, &parts.headers) {
        Caller::check_any_token(&app, &parts)?;
    }
    let bank = bank::figures(&app).await;
    app.metrics.connections.set(i64::try_from(app.limits.connections()).unwrap_or(i64::MAX));
    app.metrics.streams.set(i64::try_from(app.events.listeners()).unwrap_or(i64::MAX));
    app.metrics.tokens_file_ok.set((!app.tokens_file.has_failed()).into());
    let mut text = String::new();
    let written = encode_registry(&mut text, &app.metrics.registry)
        .and_then(|()| encode_registry(&mut text, &bank))
        .and_then(|()| encode_eof(&mut text));
    written.expect("a text takes everything");
    Ok(([(CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::net::IpAddr;
    use std::path::Path;

    use axum::body::{Body, to_bytes};
    use axum::http::StatusCode;
    use raftbank_service::config::Settings;
    use tower_service::Service;

    use super::*;
    use crate::api;
    use crate::config::Config;
    use crate::tokens::Tokens;

    /// A gateway whose node is not there.
    fn app() -> Arc<App> {
        let config = Config::parse(Path::new(""), "[bank]\nnodes = [\"/nowhere/n1.sock\"]", &[]).unwrap();
        App::new(config, Tokens::default())
    }

    async fn get(app: &Arc<App>, path: &str, peer: &str) -> (StatusCode, String) {
        let mut request = Request::get(path).body(Body::empty()).unwrap();
        request.extensions_mut().insert(Peer(peer.parse::<IpAddr>().unwrap()));
        let response = api::router(app).call(request).await.unwrap();
        let status = response.status();
        (status, String::from_utf8(to_bytes(response.into_body(), 1 << 20).await.unwrap().to_vec()).unwrap())
    }

    #[tokio::test]
    async fn this_machine_needs_no_token_and_a_dead_node_is_told() {
        let app = app();
        for (peer, allowed) in [("127.0.0.1", true), ("::ffff:127.0.0.1", true), ("::1", true), ("10.0.0.1", false)] {
            let (status, text) = get(&app, "/metrics", peer).await;
            assert_eq!(status.is_success(), allowed, "{peer}: {text}");
            assert_eq!(text.contains("raftbank_node_up{socket=\"/nowhere/n1.sock\"} 0.0\n"), allowed, "{text}");
        }
    }

    #[tokio::test]
    async fn answers_are_counted_by_what_was_asked_and_how_it_ended() {
        let app = app();
        for path in ["/v1/accounts/alice", "/v1/accounts/bob", "/nothing/here"] {
            get(&app, path, "10.0.0.1").await;
        }
        let (_, text) = get(&app, "/metrics", "127.0.0.1").await;
        for line in [
            "raftbank_http_request_duration_seconds_count{verb=\"balance\",outcome=\"denied\"} 2",
            "raftbank_http_request_duration_seconds_count{verb=\"other\",outcome=\"not_found\"} 1",
            "raftbank_http_answers_total{outcome=\"denied\"} 2",
            "raftbank_http_answers_total{outcome=\"failed\"} 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
        assert!(text.ends_with("# EOF\n") && !text.contains("alice"), "{text}");
    }

    #[test]
    fn every_status_is_an_outcome_that_is_counted_from_the_start() {
        for status in 100..600 {
            assert!(OUTCOMES.contains(&outcome(status)), "{status}");
        }
    }
}
