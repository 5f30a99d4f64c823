//! Why a relay does not serve a node, and what an operator can do about it.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::fencing::{ADDRESS_BYTES_MAX, Incumbent};
use crate::printable;

/// The longest message of a relay that is shown.
const MESSAGE_BYTES_MAX: usize = 1_000;

/// Why a relay does not serve a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Error)]
#[error("{message}")]
pub struct RelayRefusal {
    /// The reason, for programs.
    pub reason: Reason,
    /// The reason, for operators.
    pub message: String,
}

/// The kinds of [`RelayRefusal`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// An operator must repair the relay or the node's configuration.
    Problem(RelayProblem),
    /// The relay has dropped the node from a member list that is at least as new as the node's own.
    Delisted,
    /// The relay's configuration does not allow the node's name.
    NotAllowed,
    /// The relay already serves this member, by another route or as a clone. It names the process if that is in service.
    SecondConnection(Option<Incumbent>),
    /// Any other reason.
    Other,
}

impl RelayRefusal {
    /// Creates one.
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }

    /// The problem, if it is one that needs an operator.
    pub fn problem(&self) -> Option<RelayProblem> {
        if let Reason::Problem(problem) = self.reason { Some(problem) } else { None }
    }

    /// Its code in a relay's diagnosis.
    pub fn code(&self) -> &'static str {
        match self.reason {
            Reason::Problem(RelayProblem::OtherCluster) => "other_cluster",
            Reason::Problem(RelayProblem::OtherVersion) => "other_version",
            Reason::Problem(RelayProblem::StaleMembers) | Reason::Delisted => "not_a_member",
            Reason::NotAllowed => "other_members",
            Reason::SecondConnection(_) => "already_connected",
            Reason::Problem(RelayProblem::WrongSecret) | Reason::Other => "refused",
        }
    }

    /// Makes the words of a relay, which is not trusted, safe to print.
    #[must_use]
    pub fn sanitized(mut self) -> Self {
        self.message = printable(&self.message, MESSAGE_BYTES_MAX);
        if let Reason::SecondConnection(Some(incumbent)) = &mut self.reason {
            incumbent.address = printable(&incumbent.address, ADDRESS_BYTES_MAX);
        }
        self
    }
}

/// The command that resets a relay's member list.
const RESET: &str = "rm /var/lib/raftbank-relay/members && systemctl restart raftbank-relayd (on the relay's machine; the \
                     file is in its relay.data_dir)";

/// The advice for two clusters. Neither can tell which is production: a new identity may be a recovery or a drill.
pub const TWO_CLUSTERS: &str = "stop nothing until you know which cluster is production, because the newer one may be a \
                                recovery or a drill. Compare the cluster line of `bankctl status` on all nodes with the \
                                keys file that is in use; then stop only the other cluster's nodes, and keep their data";

/// Whether a relay has dropped this node from its member list. A relay takes that list from a quorum, and a removed
/// voter stays on it until the removal is signed. The node is then cut off, so this is how it learns of the signatures.
pub fn is_delisted(relays: &[crate::RelayConnection]) -> bool {
    relays.iter().filter_map(|relay| relay.refused.as_ref()).any(|refusal| refusal.reason == Reason::Delisted)
}

/// The first relay that has refused for this problem, and its message.
pub fn refusal_for(relays: &[crate::RelayConnection], problem: RelayProblem) -> Option<(&str, &str)> {
    let mut refusals = relays.iter().filter_map(|relay| Some((relay.address.as_str(), relay.refused.as_ref()?)));
    let (address, refusal) = refusals.find(|(_, refusal)| refusal.problem() == Some(problem))?;
    Some((address, &refusal.message))
}

/// The advice for a delisted node. A relay admits a removed voter until its removal is signed, but it is not trusted.
pub const IF_REMOVED: &str = "run bankctl member on a current member. If it shows neither this node nor an unsigned \
                              change, stop this node and its relay with systemctl disable --now and their unit names. \
                              If it lists this node, compare the key with raftbankd --key";

/// A [`Reason`] that needs an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RelayProblem {
    /// The relay has another cluster identity than the node, as after a restore or `--refound`.
    OtherCluster,
    /// The relay's member list is older than the node's, and no quorum of that list has confirmed the newer one.
    StaleMembers,
    /// The relay keeps closing the connection after the first handshake message.
    WrongSecret,
    /// The relay, or a node that tries to connect to it, uses another protocol version.
    OtherVersion,
}

impl RelayProblem {
    /// All problems, most severe first.
    pub const ALL: [Self; 4] = [Self::OtherCluster, Self::OtherVersion, Self::StaleMembers, Self::WrongSecret];

    /// The refusal for this problem.
    pub fn refusal(self, detail: &str) -> RelayRefusal {
        let problem = match self {
            Self::OtherCluster => "this relay serves another bank",
            Self::StaleMembers => "this relay missed member changes",
            Self::WrongSecret => "this relay has another secret (relay.secret), or is no raftbank relay",
            Self::OtherVersion => "two different releases are running",
        };
        RelayRefusal::new(Reason::Problem(self), format!("{problem}: {detail}"))
    }

    /// The name of its finding.
    pub fn check(self) -> &'static str {
        match self {
            Self::OtherCluster => "relay.cluster",
            Self::StaleMembers => "relay.members",
            Self::WrongSecret => "relay.secret",
            Self::OtherVersion => "relay.version",
        }
    }

    /// How to repair it.
    pub fn remedy(self) -> String {
        match self {
            Self::OtherCluster => format!(
                "{TWO_CLUSTERS}. Only if this relay serves the cluster that is not production: {RESET}. If nobody ran \
                 a restore or --refound, compare relay.addresses and genesis.toml on all nodes"
            ),
            Self::StaleMembers => format!("reset the relay's member list: {RESET}"),
            Self::OtherVersion => {
                "finish the upgrade: install the same release on every machine, and restart its services \
                 (installation.md, Upgrade). Until then, the other release's members may be running unseen, so do not \
                 recover the cluster"
                    .to_owned()
            }
            // A restored cluster has a new secret too, and may have taken over the relay's address.
            Self::WrongSecret => format!(
                "check relay.addresses, and run `bankctl status` on the relay's machine. If it shows another cluster, \
                 {TWO_CLUSTERS}. Only if the relay is this cluster's: copy /etc/raftbank/relay.secret from a working \
                 member, and restart raftbankd (or raftbank-relayd, if no node can connect)"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{RelayProblem, TWO_CLUSTERS};

    #[test]
    fn advice_rules_out_a_second_cluster_before_it_changes_anything() {
        for (problem, change) in [(RelayProblem::OtherCluster, "rm "), (RelayProblem::WrongSecret, "copy ")] {
            let remedy = problem.remedy();
            assert!(remedy.split_once(change).is_some_and(|(before, _)| before.contains(TWO_CLUSTERS)), "{remedy}");
        }
    }
}
