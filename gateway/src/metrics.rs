//! The gateway's own Prometheus metrics. `monitoring` serves them, together with those of the nodes and relays.
//!
//! Labels have low cardinality: none carries an account, a request id or a client address.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::encoding::{EncodeLabelSet, LabelSetEncoder};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Registry, Unit};
use raftbank_os::time::now;

use crate::tokens::TokenStore;
use crate::witness::WitnessMetrics;

/// Latency buckets in seconds, from a local read to a write that waits for an election.
const BUCKETS: [f64; 14] = [0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.125, 0.25, 0.5, 1.0, 2.5, 5.0];
/// Values of the `outcome` label.
const OUTCOMES: [&str; 10] =
    ["committed", "ok", "denied", "not_found", "refused", "too_many", "usage", "not_executed", "unknown", "failed"];

/// The gateway's counters, gauges and histograms.
#[derive(Debug)]
pub struct Metrics {
    /// The metrics of witness submissions.
    pub witnesses: WitnessMetrics,
    registry: Registry,
    latencies: Family<RequestLabels, Histogram, fn() -> Histogram>,
    responses: Family<Outcome, Counter>,
    batched: Family<Outcome, Counter>,
    connections: Gauge,
    streams: Gauge,
    certificate: Gauge,
    tokens_file_ok: Gauge,
    revocations_pending: Gauge,
}

type Outcome = [(&'static str, &'static str); 1];

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RequestLabels {
    /// The operation id; `None` for routes outside the API, such as the web UI.
    verb: Option<Arc<str>>,
    outcome: &'static str,
}

impl EncodeLabelSet for RequestLabels {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> Result<(), std::fmt::Error> {
        [("verb", self.verb.as_deref().unwrap_or("other")), ("outcome", self.outcome)].encode(encoder)
    }
}

impl Metrics {
    /// Registers all metrics.
    pub fn new() -> Self {
        let mut registry = Registry::default();
        let buckets: fn() -> Histogram = || Histogram::new(BUCKETS);
        let latencies = Family::new_with_constructor(buckets);
        let responses = Family::<Outcome, Counter>::default();
        let batched = Family::<Outcome, Counter>::default();
        // Export zeros from the start: `rate()` misses the first increment of a new series.
        for outcome in OUTCOMES {
            drop(responses.get_or_create(&[("outcome", outcome)]));
            drop(batched.get_or_create(&[("outcome", outcome)]));
        }
        let connections = Gauge::default();
        let streams = Gauge::default();
        let certificate = Gauge::default();
        let about = "HTTP request latency";
        registry.register_with_unit("raftbank_http_request_duration", about, Unit::Seconds, latencies.clone());
        registry.register("raftbank_http_answers", "HTTP responses by outcome", responses.clone());
        registry.register("raftbank_http_batch_transfers", "Batched transfers by outcome", batched.clone());
        registry.register("raftbank_http_connections", "Open client connections", connections.clone());
        registry.register("raftbank_http_event_streams", "Open /v1/events streams", streams.clone());
        let about = "Expiry of the TLS certificate in Unix time; 0 without TLS";
        registry.register("raftbank_http_certificate_expiry_timestamp_seconds", about, certificate.clone());
        let tokens_file_ok = Gauge::default();
        let about = "0 while the tokens file is unreadable and revocations do not take effect";
        registry.register("raftbank_http_tokens_file_ok", about, tokens_file_ok.clone());
        let revocations_pending = Gauge::default();
        let about = "Secrets that were revoked only at this gateway, and still work at the others";
        registry.register("raftbank_http_revocations_pending", about, revocations_pending.clone());
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("raftbank_http_build", "Gateway version", version);
        let started = Gauge::<i64>::default();
        started.set(now().as_secs().cast_signed());
        registry.register("process_start_time_seconds", "Start of the gateway in Unix time", started);
        let witnesses = WitnessMetrics::new(&mut registry);
        Self {
            witnesses,
            registry,
            latencies,
            responses,
            batched,
            connections,
            streams,
            certificate,
            tokens_file_ok,
            revocations_pending,
        }
    }

    /// Records one response. `verb` is the operation id of its route, if it has one.
    pub fn response(&self, verb: Option<Arc<str>>, status: u16, latency: Duration) {
        let outcome = outcome(status);
        self.responses.get_or_create(&[("outcome", outcome)]).inc();
        self.latencies.get_or_create(&RequestLabels { verb, outcome }).observe(latency.as_secs_f64());
    }

    /// Sets the gauges that are sampled at scrape time.
    pub fn sample(&self, connections: usize, streams: usize, tokens: &TokenStore) {
        self.connections.set(i64::try_from(connections).unwrap_or(i64::MAX));
        self.streams.set(i64::try_from(streams).unwrap_or(i64::MAX));
        self.tokens_file_ok.set((!tokens.has_failed()).into());
        self.revocations_pending.set(i64::try_from(tokens.pending_revocations()).unwrap_or(i64::MAX));
    }

    /// All metrics, for encoding.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Counts the transfers of a batch, by the status that each would have had as a single request.
    pub fn batch(&self, statuses: impl IntoIterator<Item = u16>) {
        let mut counts: HashMap<&'static str, u64> = HashMap::new();
        for status in statuses {
            *counts.entry(outcome(status)).or_default() += 1;
        }
        for (outcome, count) in counts {
            self.batched.get_or_create(&[("outcome", outcome)]).inc_by(count);
        }
    }

    /// Records the Unix time at which the certificate in use expires; `None` without TLS.
    pub fn certificate(&self, expiry: Option<Duration>) {
        self.certificate.set(expiry.map_or(0, |expiry| expiry.as_secs().cast_signed()));
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

/// The `outcome` label for an HTTP status.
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

#[cfg(test)]
mod tests {
    use super::{OUTCOMES, outcome};

    #[test]
    fn every_status_maps_to_a_preregistered_outcome() {
        for status in 100..600 {
            assert!(OUTCOMES.contains(&outcome(status)), "{status}");
        }
    }
}
