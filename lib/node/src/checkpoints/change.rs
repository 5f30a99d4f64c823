//! Collects the previous voters' signatures for a change of the voters.
//!
//! Until they are recorded, the cluster depends on nodes that may be about to leave. So this round does not wait for
//! the checkpoint interval, and it asks for a head that those voters have, which need not be the newest.

use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberNumber, Members};
use raftbank_proofs::Checkpoint;

use crate::checkpoints::state::{Checkpoints, RootAt};
use crate::context::Context;
use crate::peers::table::Peers;
use crate::rules;

impl Checkpoints {
    /// On the leader, requests the signatures that the last change lacks, once per heartbeat.
    pub fn collect_for_change(&mut self, members: &Members, peers: &Peers, cx: &mut Context) {
        let Some(height) = members.unsigned() else {
            self.change = None;
            return;
        };
        // A head that does not include the change is left over from the one before.
        self.change.take_if(|round| round.head.size <= height);
        let is_recent = self.change.as_ref().is_some_and(|round| cx.since_ms(round.requested_ms) < cx.heartbeat_ms());
        if is_recent || self.change_signed(height, cx).is_some() {
            return;
        }
        let voters = members.voters_before(height);
        let size = self.common_size(height, &voters, peers, cx);
        let earlier = self.change.take();
        self.change = Some(self.request_signatures(earlier, size, &voters, cx));
    }

    /// Returns the head that the previous voters have signed for the change at this height.
    pub fn change_signed(&self, height: u64, cx: &Context) -> Option<Checkpoint> {
        self.change.as_ref().filter(|round| round.head.size > height)?.checkpoint(cx)
    }

    /// Returns the size of the head that these voters are asked to sign for the change at this height.
    fn common_size(&self, height: u64, voters: &[(MemberNumber, &Member)], peers: &Peers, cx: &Context) -> u64 {
        // A voter below the cluster's feature level gets no further blocks, but can still sign those that it has.
        let on_this_chain = peers.live(cx).filter(|(_, peer)| !peer.comparison.is_conflict());
        let live = on_this_chain.map(|(id, peer)| (id, peer.height)).chain([(cx.id(), self.size() - 1)]);
        let reached = live.filter(|(id, _)| voters.iter().any(|(number, _)| NodeId(*number) == *id));
        let heights = reached.map(|(_, height)| height).collect();
        let size = rules::height_to_sign(height, heights, voters.len()).saturating_add(1);
        if matches!(self.root_at(size), RootAt::Root(_)) { size } else { self.size() }
    }
}
