//! Gets checkpoints cosigned by outside witnesses ([C2SP tlog-witness](https://c2sp.org/tlog-witness)).
//!
//! Witnesses know nothing of quorums, and would cosign a checkpoint that one member has signed. So they are given a
//! single submission key, with which the gateway signs a checkpoint after it has verified the quorum's signatures.
//!
//! This runs beside the requests. Only a request for a witnessed proof ever waits for it. Nothing is stored: a witness
//! reports the size that it has seen, so any number of gateways may submit, and restart.

mod metrics;
mod pace;
mod protocol;
mod rounds;
mod setup;
mod transport;

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use raftbank_client::NodeClient;
use raftbank_proofs::{AnyReceipt, Checkpoint, Keys, RECEIPT_BYTES_MAX};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

pub use self::metrics::WitnessMetrics;
pub use self::setup::{Setup, submission_key};
use crate::problem::Problem;

/// How long a request waits for cosignatures.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The witnesses, and the newest checkpoint that enough of them have cosigned.
#[derive(Debug, Default)]
pub struct Witnesses {
    /// `None` if none is configured.
    setup: watch::Sender<Option<Arc<Setup>>>,
    /// Also marked as changed after a round that failed.
    newest: watch::Sender<Option<Witnessed>>,
    /// Starts the next round early.
    wanted: Notify,
}

/// A checkpoint that is valid under the configured keys file.
#[derive(Clone, Debug)]
pub struct Witnessed {
    /// The members' signatures, then the cosignatures in the order of `witness.urls`.
    pub checkpoint: Checkpoint,
    /// How many cosignatures it has beyond those required.
    surplus: usize,
}

impl Witnesses {
    /// Replaces the configuration. What was cosigned under the former one is no longer served.
    pub fn configure(&self, setup: Option<Setup>) {
        self.newest.send_replace(None);
        self.setup.send_replace(setup.map(Arc::new));
    }

    /// Submits checkpoints until it is dropped.
    pub async fn submit(&self, client: &NodeClient, metrics: &WitnessMetrics) {
        let mut setups = self.setup.subscribe();
        loop {
            let setup = setups.borrow_and_update().clone();
            metrics.reset(setup.as_deref());
            let rounds = async {
                match &setup {
                    Some(setup) => rounds::run(self, setup, client, metrics).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                _ = setups.changed() => {}
                () = rounds => {}
            }
        }
    }

    /// Whether there are any.
    pub fn are_configured(&self) -> bool {
        self.setup.borrow().is_some()
    }

    /// Adds the witnesses of the configured keys file, if there is one.
    ///
    /// # Errors
    /// That file belongs to another cluster.
    pub fn add_to(&self, keys: Keys) -> Result<Keys, Problem> {
        let Some(setup) = self.setup.borrow().clone() else { return Ok(keys) };
        rounds::check_cluster(&setup.keys, &keys)
            .map_err(|why| Problem::new(StatusCode::SERVICE_UNAVAILABLE, "not_witnessed", why))?;
        Ok(keys.with_witnesses_of(&setup.keys))
    }

    /// The newest witnessed checkpoint, if there is one.
    pub fn newest(&self) -> Option<Checkpoint> {
        self.newest.borrow().as_ref().map(|newest| newest.checkpoint.clone())
    }

    /// The newest witnessed checkpoint, once it covers the block at `height`.
    ///
    /// # Errors
    /// No witness is configured, or too few cosign in time.
    pub async fn covering(&self, height: u64) -> Result<Witnessed, Problem> {
        if !self.are_configured() {
            let why = "this gateway has no witnesses; its operator can set them in [witness] (audit.md, Add witnesses)";
            return Err(Problem::usage("no_witnesses", why));
        }
        let mut newest = self.newest.subscribe();
        let wait = async {
            loop {
                let found = newest.borrow_and_update().clone();
                if let Some(found) = found.filter(|found| found.checkpoint.head.size > height) {
                    return found;
                }
                self.wanted.notify_one();
                // It cannot fail while `self` holds the sender.
                let _ = newest.changed().await;
            }
        };
        timeout(WAIT_MAX, wait).await.map_err(|_| {
            let why = format!("too few witnesses have cosigned block {height} so far; retry later");
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "not_witnessed", why)
        })
    }
}

impl Witnessed {
    /// Drops cosignatures that are not required, as long as a receipt for this checkpoint exceeds its size limit.
    pub fn trim(&self, receipt: &mut AnyReceipt) {
        for _ in 0..self.surplus {
            if receipt.to_string().len() <= RECEIPT_BYTES_MAX {
                break;
            }
            receipt.log_mut().checkpoint.signatures.pop();
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_proofs::{KeyKind, Receipt, SignerKey};

    use super::*;

    #[test]
    fn long_receipt_loses_only_surplus_cosignatures() {
        let mut long = Receipt::parse(include_str!("../../../tests/vectors/receipt-cosigned.txt")).unwrap();
        for number in 0..15 {
            long.log.checkpoint.sign(&SignerKey::new(&"w".repeat(128), KeyKind::Witness, &[number; 32]).unwrap(), 1);
        }
        let trimmed = |surplus| {
            let mut receipt = AnyReceipt::Request(Box::new(long.clone()));
            Witnessed { checkpoint: long.log.checkpoint.clone(), surplus }.trim(&mut receipt);
            receipt
        };
        assert!((RECEIPT_BYTES_MAX - 240..=RECEIPT_BYTES_MAX).contains(&trimmed(15).to_string().len()));
        assert_eq!(trimmed(1).log().checkpoint.signatures.len(), long.log.checkpoint.signatures.len() - 1);
        assert_eq!(trimmed(0).to_string(), long.to_string());
    }
}
