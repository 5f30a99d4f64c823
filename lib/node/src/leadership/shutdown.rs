//! Graceful shutdown.
//!
//! A leader proposes nothing new, finishes its blocks in flight and transfers leadership (Raft thesis §3.10). Its
//! remaining requests are forwarded to the new leader as usual. Without a successor it steps down, and the others hold
//! an election.

use crate::node::Node;

/// The deadline for a graceful shutdown.
const SHUTDOWN_MS: u64 = 2_000;

impl Node {
    /// Completes a shutdown once nothing waits for this node, or at the deadline.
    pub(crate) fn stop_if_done(&mut self) {
        let Some(stopping_ms) = self.leadership.stopping_ms(self.cx.now_ms()) else { return };
        let is_needed = self.leadership.is_needed() || self.tracker.has_clients();
        // Waiting for a successor spares the cluster an election timeout.
        let waits = is_needed && self.peers.has_quorum(&self.cx);
        if stopping_ms >= SHUTDOWN_MS || !self.batcher.is_busy() && !waits {
            self.stop(0, "stopped on request".to_owned());
        }
    }

    /// Exits the process, after telling every waiting client what is known.
    pub(crate) fn stop(&mut self, exit_code: u8, reason: String) {
        if !self.cx.has_stopped() {
            let clients = self.tracker.return_all(&mut self.cx);
            self.time_out(clients);
            self.end_surveys();
            self.end_queries();
            self.checkpoints.expire_all(self.has_leader(), &mut self.cx);
            self.cx.stop(exit_code, reason);
        }
    }
}
