//! The findings about copies: on the copy itself, and in its cluster.

use raftbank_api::Finding;
use raftbank_api::fencing::FenceCause;
use raftbank_consensus::NodeId;

use crate::node::Node;

const RUNBOOK: &str = "(runbook.md, Old copy or clone)";
const STOP_CLONE: &str = "run systemctl disable --now raftbankd on the clone, and make a staging copy with \
                          bankctl restore instead";

impl Node {
    /// Reports that this node is fenced.
    pub(crate) fn fenced(&self) -> Option<Finding> {
        let fence = self.fence()?;
        let name = self.cx.name(self.cx.id());
        let message = format!(
            "this node {}, so it neither votes nor forwards requests: {}",
            describe(fence.cause, name),
            fence.evidence
        );
        let remedy = match fence.cause {
            // It has left the relays, so it cannot know whether the others still have a quorum.
            FenceCause::OldCopy => {
                let known = fence.exposed_by().map(|peer| format!(" ({peer}, unless it has been reverted since)"));
                format!(
                    "if this machine is a clone, {STOP_CLONE}. If it is the real {name}, run bankctl status on a member \
                     that was not reverted{}. If that shows a leader, {} {RUNBOOK}. If too few members are left for \
                     that, {}",
                    known.unwrap_or_default(),
                    rebuild(name),
                    refound("that member")
                )
            }
            FenceCause::Duplicate => format!(
                "{STOP_CLONE}. If the other machine is the clone, then delete the file `fenced` in this node's data \
                 directory and restart the node {RUNBOOK}"
            ),
        };
        Some(Finding::problem("node.copy", message, remedy))
    }

    /// Reports the copies of members that this node knows of.
    pub(crate) fn copies(&self) -> Option<Finding> {
        let mut lines = Vec::new();
        // The members that only their copy stands in for.
        let mut lost: Vec<NodeId> = Vec::new();
        for ((member, address), (cause, _)) in &self.fencing.copies {
            lines.push(format!("a node at {address} {} and stays out", describe(*cause, self.cx.name(*member))));
            if *cause == FenceCause::OldCopy && !self.is_reachable(*member) {
                lost.push(*member);
            }
        }
        let fenced = lines.len();
        for (id, peer) in self.peers.live(&self.cx) {
            let name = self.cx.name(id);
            // Its binary is too old to fence itself.
            if self.engine.has_lost_records(id) {
                lines.push(format!("{name} runs from an old copy: it lacks records that it has acknowledged"));
                lost.push(id);
            }
            if peer.promises.failed_ms.is_some_and(|failed_ms| self.cx.is_recent(failed_ms)) {
                lines.push(format!(
                    "{name} is ignored, because it has seen this node store records that this node now lacks: one of \
                     the two belongs to a copy of the cluster"
                ));
            }
        }
        let clones: Vec<_> = self.peers.conflicting(&self.cx).filter(|id| self.is_clone(*id)).collect();
        if !clones.is_empty() {
            lines.push(format!("{} is ignored: it is a clone with a history of its own", self.join_names(clones)));
        }
        if let Some(incumbent) = self.fencing.confirmed_incumbent() {
            lines.push(format!("a process at {} serves as this node too", incumbent.address));
        }
        if lines.is_empty() {
            return None;
        }
        let remedy = match lost.first().map(|id| self.cx.name(*id)) {
            // Adding a member takes a quorum.
            Some(_) if !self.has_leader() && !self.peers.has_quorum(&self.cx) => format!(
                "the other members do not form a quorum. Start any members that are merely down. If there are none, {}",
                refound(self.cx.name(self.cx.id()))
            ),
            Some(name) => {
                format!("unless that is a clone and the real {name} will return, {} {RUNBOOK}", rebuild(name))
            }
            None => format!("{STOP_CLONE} {RUNBOOK}"),
        };
        let is_harmless = lost.is_empty() && lines.len() == fenced;
        let finding = if is_harmless { Finding::warning } else { Finding::problem };
        Some(finding("cluster.copy", lines.join("; "), remedy))
    }
}

fn describe(cause: FenceCause, name: &str) -> String {
    match cause {
        FenceCause::OldCopy => format!("runs from an old copy of {name}"),
        FenceCause::Duplicate => format!("is a duplicate of {name}"),
    }
}

fn rebuild(name: &str) -> String {
    format!(
        "rebuild it: run bankctl cluster add {name}=ADDRESS on another member, and bankctl cluster install \
         {name}.bundle --rebuild on its machine"
    )
}

fn refound(survivor: &str) -> String {
    format!("force a new cluster from {survivor} (runbook.md, Quorum loss)")
}
