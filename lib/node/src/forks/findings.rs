//! The finding about a fork.

use raftbank_api::Finding;

use crate::forks::state::CHECK_FORKED;
use crate::health::checks::join;
use crate::node::Node;
use crate::service::ServiceState;

const REMEDY: &str = "keep every data directory, because each side may have acknowledged payments that the other \
                      lacks. List them with bankctl diff, and choose a side (runbook.md, Forked ledger)";

impl Node {
    /// Reports the stored fork, even if the other side is gone.
    pub(crate) fn forked(&self) -> Option<Finding> {
        let fork = self.fork()?;
        let mut message = match fork.last_common {
            Some(height) => format!(
                "there are two ledgers: this node has committed other blocks than {} after block {height}, the last \
                 that they have in common",
                join(&fork.others.iter().map(String::as_str).collect::<Vec<_>>())
            ),
            None => "there are two ledgers, according to the file `forked` in this node's data directory".to_owned(),
        };
        if self.service_state() == ServiceState::Forked {
            message += ". This side has no quorum, and confirms nothing";
        }
        Some(Finding::problem(CHECK_FORKED, message, REMEDY))
    }
}
