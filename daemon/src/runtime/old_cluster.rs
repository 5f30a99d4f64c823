//! After a recovery, watches for the return of the old cluster, which would be a second ledger.
//!
//! Each old relay is asked in the background, so that no request waits for a machine that is gone.

use std::time::Duration;

use raftbank_api::Finding;
use raftbank_api::relay_list::{OldRelay, SPLIT};
use raftbank_wire::admission::Secret;
use raftbank_wire::dial::Dialer;
use raftbank_wire::roll_call;
use tokio::sync::watch;
use tokio::time::sleep;

/// The pause between two roll calls at one relay.
const INTERVAL: Duration = Duration::from_secs(3);

/// The latest result from each old relay.
#[derive(Default)]
pub struct OldClusterWatch(Vec<watch::Receiver<Option<Finding>>>);

impl OldClusterWatch {
    /// Starts to ask the relays that were appended since the last call.
    pub fn extend(&mut self, relays: &[OldRelay], secret: &Secret) {
        for relay in relays.iter().skip(self.0.len()) {
            let (sender, receiver) = watch::channel(None);
            tokio::spawn(keep_asking(relay.clone(), secret.clone(), sender));
            self.0.push(receiver);
        }
    }

    /// One finding is enough, because the relays of a cluster all show the same voters.
    pub fn finding(&self) -> Option<Finding> {
        self.0.iter().find_map(|result| result.borrow().clone())
    }
}

async fn keep_asking(relay: OldRelay, secret: Secret, result: watch::Sender<Option<Finding>>) {
    let mut dialer = Dialer::new(&relay.address);
    while !result.is_closed() {
        let quorum = roll_call::quorum(&mut dialer, &secret, relay.cluster_id).await;
        let finding = quorum.map(|voters| split(&relay, &voters));
        if let Some(finding) = &finding
            && result.borrow().is_none()
        {
            tracing::error!("{}", finding.message);
        }
        result.send_replace(finding);
        sleep(INTERVAL).await;
    }
}

fn split(relay: &OldRelay, voters: &[String]) -> Finding {
    let message = format!(
        "the old cluster {}, from which this one was recovered, is running again: a quorum of its voters ({}) is \
         connected to the relay at {}, so it elects a leader and accepts payments. The same money can be spent in both \
         ledgers",
        hex::encode(&relay.cluster_id[..4]),
        voters.join(", "),
        relay.address
    );
    let remedy = "decide which cluster is production. Then run systemctl stop raftbankd on each machine where bankctl \
                  status shows the other cluster's id. Keep their data, which may have payments that production lacks \
                  (runbook.md, If the old machines return)";
    Finding::problem(SPLIT, message, remedy)
}
