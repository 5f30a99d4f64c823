//! The Prometheus metrics of witness submissions.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::Setup;
use super::protocol::NotCosigned;

type Labels = [(&'static str, String); 1];

/// The gauges, most of them by witness.
#[derive(Debug, Default)]
pub struct WitnessMetrics {
    required: Gauge,
    up: Family<Labels, Gauge>,
    inconsistent: Family<Labels, Gauge>,
    size: Family<Labels, Gauge>,
    latency: Family<Labels, Gauge<f64, AtomicU64>>,
}

impl WitnessMetrics {
    /// Registers the witness gauges.
    pub fn new(registry: &mut Registry) -> Self {
        let all = Self::default();
        let about = "Cosignatures that a witnessed checkpoint needs; 0 without witnesses";
        registry.register("raftbank_http_witnesses_required", about, all.required.clone());
        registry.register("raftbank_http_witness_up", "1 if the witness cosigned the last submission", all.up.clone());
        let about = "1 if the witness has refused the chain as inconsistent, and has not cosigned since";
        registry.register("raftbank_http_witness_inconsistent", about, all.inconsistent.clone());
        let about = "Size of the last checkpoint that the witness cosigned";
        registry.register("raftbank_http_witness_size_blocks", about, all.size.clone());
        let about = "Duration of the last submission to the witness";
        registry.register("raftbank_http_witness_latency_seconds", about, all.latency.clone());
        all
    }

    /// Starts over with the witnesses of a new configuration.
    pub(super) fn reset(&self, setup: Option<&Setup>) {
        self.up.clear();
        self.inconsistent.clear();
        self.size.clear();
        self.latency.clear();
        self.required.set(setup.map_or(0, |setup| setup.required() as i64));
        for witness in setup.iter().flat_map(|setup| &setup.witnesses) {
            for family in [&self.up, &self.inconsistent, &self.size] {
                family.get_or_create(&labels(witness.key.name())).set(0);
            }
        }
    }

    /// Records the submission of a checkpoint of this size.
    pub(crate) fn record(&self, witness: &str, size: u64, failure: Option<&NotCosigned>, latency: Duration) {
        let labels = labels(witness);
        self.up.get_or_create(&labels).set(failure.is_none().into());
        self.latency.get_or_create(&labels).set(latency.as_secs_f64());
        match failure {
            None => {
                self.inconsistent.get_or_create(&labels).set(0);
                self.size.get_or_create(&labels).set(size.cast_signed());
            }
            Some(NotCosigned::Inconsistent(_)) => {
                self.inconsistent.get_or_create(&labels).set(1);
            }
            Some(NotCosigned::Failed(_) | NotCosigned::Overtaken) => {}
        }
    }

    /// Records that there was no valid checkpoint to submit.
    pub(super) fn record_skipped(&self, witness: &str) {
        self.up.get_or_create(&labels(witness)).set(0);
    }
}

/// The encoder does not escape label values.
fn labels(witness: &str) -> Labels {
    [("witness", witness.replace('\\', "\\\\").replace('"', "\\\""))]
}
