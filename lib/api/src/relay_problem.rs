//! Relay problems that need an operator.

use crate::causes::{RelayRefusal, phrase_of};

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
    relays
        .iter()
        .filter_map(|relay| relay.refused.as_deref())
        .any(|why| RelayRefusal::of(why) == RelayRefusal::Delisted)
}

/// The first relay that has refused for this problem, and its message.
pub fn refusal_for(relays: &[crate::RelayConnection], problem: RelayProblem) -> Option<(&str, &str)> {
    let mut refusals = relays.iter().filter_map(|relay| Some((relay.address.as_str(), relay.refused.as_deref()?)));
    refusals.find(|(_, why)| RelayProblem::of(why) == Some(problem))
}

/// The advice for a delisted node. A relay admits a removed voter until its removal is signed, but it is not trusted.
pub const IF_REMOVED: &str = "run bankctl member on a current member. If it shows neither this node nor an unsigned \
                              change, stop this node and its relay with systemctl disable --now and their unit names. \
                              If it lists this node, compare the key with raftbankd --key";

/// Why a relay does not serve a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

    /// The problem that a message describes.
    pub fn of(message: &str) -> Option<Self> {
        match RelayRefusal::of(message) {
            RelayRefusal::Problem(problem) => Some(problem),
            _ => None,
        }
    }

    /// The message for this problem, which [`RelayProblem::of`] recognises.
    pub fn message(self, detail: &str) -> String {
        format!("{}: {detail}", phrase_of(self))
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
                "install the same release on every machine, and restart its services (installation.md, \
                                   Upgrade). Until then, the other release's members may be running unseen, so do not \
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

    #[test]
    fn a_problem_is_recognised_by_its_message() {
        for problem in RelayProblem::ALL {
            assert_eq!(RelayProblem::of(&problem.message("why")), Some(problem));
        }
        let released = "this relay serves another bank: compare the genesis.toml of all nodes, engine and salt too";
        assert_eq!(RelayProblem::of(released), Some(RelayProblem::OtherCluster));
        assert_eq!(RelayProblem::of("n2 is connected already"), None);
    }
}
