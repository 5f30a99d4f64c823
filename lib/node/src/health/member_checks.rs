//! Health checks of the membership and the feature level.

use raftbank_api::member_health::LeaderReport;
use raftbank_api::relay_problem::is_delisted;
use raftbank_api::{Finding, MemberPart};
use raftbank_consensus::NodeId;

use crate::node::Node;
use crate::peers::table::Peer;
use crate::rules;

/// Signing a change takes a few round trips. It has stalled after this many election timeouts, but no sooner than
/// [`SIGNING_MS_MIN`]. Two checkpoint intervals are added, because the signatures are collected with those of a checkpoint.
const SIGNING_ELECTIONS: u64 = 10;
const SIGNING_MS_MIN: u64 = 10_000;

impl Node {
    /// Reports that this node was removed, and whether it is still needed.
    pub(crate) fn removed(&self) -> Option<Finding> {
        if self.cx.members().get(self.cx.id().0).is_some() {
            return None;
        }
        if !rules::may_stop(self.chain.state().members(), is_delisted(self.peers.relays())) {
            let message = "this node is no longer a member of the cluster, but may still have to sign its removal";
            let remedy = "keep it running until this advice changes, or bankctl member remove has succeeded";
            return Some(Finding::problem("cluster.removed", message, remedy));
        }
        let message = "this node is no longer a member of the cluster and receives no new blocks";
        let remedy = "stop it with systemctl disable --now and its unit name, or re-add it by running bankctl member \
                      add on a member";
        Some(Finding::problem("cluster.removed", message, remedy))
    }

    /// A further sentence for the remedy, if a learner could replace this voter.
    pub(crate) fn takeover_advice(&self, voter: NodeId, report: Option<&LeaderReport>) -> Option<String> {
        let standby =
            report?.members.iter().find(|member| member.part == MemberPart::Learner && member.is_working())?;
        Some(format!(". The standby can take over: bankctl member replace {} {}", self.cx.name(voter), standby.name))
    }

    /// Reports that the member list names a key for this node that its key file lacked at startup.
    pub(crate) fn lacks_listed_key(&self) -> Option<Finding> {
        let member = self.cx.members().get(self.cx.id().0).filter(|member| !self.cx.has_key(&member.key))?;
        let message = format!("this node cannot sign or connect: it does not hold its listed key, {}", member.key);
        let remedy = format!(
            "put that key into its key file and restart it. If the key is lost, register the one that raftbankd --key \
             prints with bankctl member rekey {} KEY (membership.md, Replace a lost key)",
            member.name
        );
        Some(Finding::problem("cluster.key", message, remedy))
    }

    /// Reports that the previous voters cannot sign the last change of the voters, or have not for too long.
    pub(crate) fn unsigned_change(&mut self) -> Option<Finding> {
        let members = self.chain.state().members();
        let seen = self.health.unsigned.take();
        // A node that is removed, partitioned or catching up may just have missed the signature.
        let height = members.unsigned().filter(|_| self.has_leader())?;
        let since_ms = seen.filter(|(seen, _)| *seen == height).map_or(self.cx.now_ms(), |(_, since_ms)| since_ms);
        self.health.unsigned = Some((height, since_ms));
        let is_ahead = |(_, peer): (NodeId, &Peer)| peer.height > self.chain.height();
        if self.peers.reachable(&self.cx).any(is_ahead) || self.cx.members().get(self.cx.id().0).is_none() {
            return None;
        }
        let before = members.voters_before(height);
        let mut absent = 0;
        let mut missing = Vec::new();
        for (number, old) in &before {
            let is_own = NodeId(*number) == self.cx.id();
            let is_present =
                if is_own { self.cx.has_key(&old.key) } else { self.peers.is_reachable(NodeId(*number), &self.cx) };
            absent += usize::from(!is_present);
            // Only a member itself knows whether it still has its old key.
            if !is_present || !is_own && members.get(*number).is_some_and(|new| new.key != old.key) {
                missing.push(format!("{} with key {}", old.name, old.key));
            }
        }
        let breaks_quorum = |count: usize| 2 * count >= before.len();
        // The leader collects the signatures, so only its view of the voters is conclusive.
        let is_blocked = self.leadership.is_leader() && breaks_quorum(absent);
        let signing_ms = 2 * self.cx.config().checkpoint_ms + SIGNING_ELECTIONS * self.cx.election_ms();
        if !is_blocked && self.cx.since_ms(since_ms) < signing_ms.max(SIGNING_MS_MIN) {
            return None;
        }
        let message = format!(
            "the membership change in block {height} is not signed by a quorum of the previous voters, so backups and \
             further changes of the voters fail"
        );
        let remedy = match breaks_quorum(missing.len()) {
            true => format!(
                "start {}; a key file may hold several keys, one per line. If that is impossible, the cluster needs a \
                 new identity (membership.md, Repair an unsigned change)",
                missing.join(" or ")
            ),
            false => {
                "enough of them are reachable: run bankctl doctor on each, to see which is slow or behind".to_owned()
            }
        };
        Some(Finding::problem("cluster.unsigned", message, remedy))
    }

    /// Reports that this node or a peer runs a binary below the cluster's feature level.
    pub(crate) fn below_level(&self) -> Option<Finding> {
        let needed =
            self.peers.all().filter_map(|(_, peer)| peer.needs_level).filter(|(_, when)| self.cx.is_recent(*when));
        let (who, level) = match needed.map(|(level, _)| level).max() {
            Some(level) => ("this node".to_owned(), level),
            None => {
                let live = self.peers.live(&self.cx).map(|(id, _)| id);
                let below = live.filter(|id| self.peers.level(*id).is_some_and(|level| level < self.cx.level()));
                (self.join_names(below), self.cx.level())
            }
        };
        (!who.is_empty()).then(|| {
            let message =
                format!("the cluster is at feature level {level}, which the binary of {who} does not support");
            Finding::problem("cluster.level", message, "upgrade raftbankd there; `bankctl upgrade` shows all versions")
        })
    }
}
