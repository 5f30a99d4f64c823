//! Health checks of the membership and the feature level.

use raftbank_api::Finding;
use raftbank_consensus::NodeId;

use crate::node::Node;
use crate::peers::table::Peer;

impl Node {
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

    /// Reports that the previous voters have not signed the last change of the voters.
    pub(crate) fn unsigned_change(&self) -> Option<Finding> {
        let members = self.chain.state().members();
        let height = members.unsigned()?;
        // A node that is removed, partitioned or catching up may just have missed the signature.
        let is_ahead = |(_, peer): (NodeId, &Peer)| peer.height > self.chain.height();
        let is_behind = self.peers.reachable(&self.cx).any(is_ahead);
        if is_behind || !self.has_leader() || self.cx.members().get(self.cx.id().0).is_none() {
            return None;
        }
        let before = members.voters_before(height);
        let may_be_missing = before.iter().filter(|(number, old)| match NodeId(*number) {
            id if id == self.cx.id() => !self.cx.has_key(&old.key),
            id => !self.peers.is_reachable(id, &self.cx) || members.get(*number).is_some_and(|new| new.key != old.key),
        });
        let missing: Vec<String> =
            may_be_missing.map(|(_, old)| format!("{} with key {}", old.name, old.key)).collect();
        let missing = if missing.is_empty() { "the previous voters".to_owned() } else { missing.join(" or ") };
        let message = format!(
            "the membership change in block {height} is not signed by a quorum of the previous voters, so backups and \
             further changes of the voters fail"
        );
        let remedy = format!(
            "start {missing}; a key file may hold several keys, one per line. If that is impossible, stop the nodes \
             and run raftbankd --refound on one of them (membership.md, Repair an unsigned change)"
        );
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
                (self.join_names(live.filter(|id| !self.peers.is_reachable(*id, &self.cx))), self.cx.level())
            }
        };
        (!who.is_empty()).then(|| {
            let message =
                format!("the cluster is at feature level {level}, which the binary of {who} does not support");
            Finding::problem("cluster.level", message, "upgrade raftbankd there; `bankctl upgrade` shows all versions")
        })
    }
}
