//! Clients that wait for a checkpoint.

use raftbank_api::{FailKind, NodeReply};
use raftbank_ledger::Member;

use crate::checkpoints::state::{CheckpointWaiter, Checkpoints};
use crate::context::{Context, failed};
use crate::requests::tracked::TIMEOUT_MS_MAX;

/// The most clients that wait for a checkpoint.
const WAITERS_MAX: usize = 1_024;

impl Checkpoints {
    /// Handles a client's request for a checkpoint that covers at least `size_min` blocks.
    pub fn request(&mut self, token: u64, size_min: u64, timeout_ms: u32, has_leader: bool, cx: &mut Context) {
        if timeout_ms == 0 || self.latest.as_ref().is_some_and(|latest| latest.head.size >= size_min) {
            return cx.reply(token, self.response(size_min, has_leader, cx));
        }
        if self.waiters.len() >= WAITERS_MAX {
            let message = "too many clients are waiting for a checkpoint on this node; retry shortly";
            return cx.fail(token, FailKind::NotExecuted, "overloaded", message);
        }
        let deadline_ms = cx.now_ms().saturating_add(u64::from(timeout_ms).min(TIMEOUT_MS_MAX));
        self.waiters.insert(token, CheckpointWaiter { size_min, deadline_ms });
    }

    pub fn forget_client(&mut self, token: u64) {
        self.waiters.remove(&token);
    }

    /// Responds to the clients whose deadline has passed.
    pub fn expire(&mut self, has_leader: bool, cx: &mut Context) {
        let now_ms = cx.now_ms();
        self.respond_to_waiters(|waiter| waiter.deadline_ms <= now_ms, has_leader, cx);
    }

    /// Responds to all clients, on exit.
    pub fn expire_all(&mut self, has_leader: bool, cx: &mut Context) {
        self.respond_to_waiters(|_| true, has_leader, cx);
    }

    pub(super) fn respond_to_waiters(
        &mut self,
        is_due: impl Fn(&CheckpointWaiter) -> bool,
        has_leader: bool,
        cx: &mut Context,
    ) {
        for (token, waiter) in self.waiters.iter().filter(|(_, waiter)| is_due(waiter)) {
            cx.reply(*token, self.response(waiter.size_min, has_leader, cx));
        }
        self.waiters.retain(|_, waiter| !is_due(waiter));
    }

    /// Returns the latest checkpoint, or the reason why none covers `size_min` blocks.
    fn response(&self, size_min: u64, has_leader: bool, cx: &Context) -> NodeReply {
        if let Some(latest) = self.latest.as_ref().filter(|latest| latest.head.size >= size_min) {
            return NodeReply::Checkpoint { note: latest.to_string() };
        }
        let latest = match self.latest_size() {
            0 => "this node has none".to_owned(),
            latest => format!("the latest on this node covers {latest}"),
        };
        let why = if self.size() < size_min {
            format!("this node's chain has only {} blocks", self.size())
        } else if let Some(round) = &self.round {
            let has_signed = |member: &&Member| round.signatures.contains_key(&member.key.0);
            let signed = cx.contacts().values().filter(has_signed).map(|member| member.name.as_str());
            let signed = signed.collect::<Vec<_>>().join(", ");
            let quorum = cx.quorum();
            let voters = cx.voters();
            format!("{quorum} of {voters} members must sign; signed so far: {signed}")
        } else if cx.config().checkpoint_ms == 0 {
            "checkpoints are disabled on this node (checkpoints.interval_ms = 0)".to_owned()
        } else if !has_leader {
            "this node knows of no leader, so it cannot reach a quorum".to_owned()
        } else {
            "the leader has not announced one yet".to_owned()
        };
        let message = format!("no checkpoint covers {size_min} blocks, {latest}: {why}");
        failed(FailKind::NotExecuted, "no_checkpoint", &message)
    }
}
