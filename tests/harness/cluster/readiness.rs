//! Waiting for a node, for a leader and for convergence. All fail early if a process exits.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use raftbank_api::{NodeRole, StatusReply};

use super::{Cluster, name};
use crate::wait::{PATIENCE, backoff};

impl Cluster {
    /// Waits until a node that has been started responds on its socket.
    pub async fn responding(&mut self, node: usize) -> Result<()> {
        let begun = Instant::now();
        while self.status(node).await.is_none() {
            self.keep_waiting(begun, &format!("{} does not respond", name(node)), &[])?;
            tokio::time::sleep(backoff(begun)).await;
        }
        Ok(())
    }

    /// Waits for a leader and returns its index.
    pub async fn leader(&mut self) -> Result<usize> {
        self.leader_among(&self.members()).await
    }

    /// Waits for a leader in `among` that a quorum of all members follows. Every running node of `among` has responded
    /// by then: a quorum can elect a leader before the slowest node has opened its socket.
    pub async fn leader_among(&mut self, among: &[usize]) -> Result<usize> {
        let begun = Instant::now();
        loop {
            let is_running = |node: &usize| self.nodes[*node].is_some() && !self.paused.contains(node);
            let running: Vec<usize> = among.iter().copied().filter(is_running).collect();
            let statuses = self.statuses(&running).await;
            for leader in statuses.iter().filter(|status| status.role == NodeRole::Leader) {
                let follows = |other: &&StatusReply| {
                    other.term == leader.term && other.leader.as_deref() == Some(leader.node.as_str())
                };
                if statuses.len() == running.len()
                    && 2 * statuses.iter().filter(follows).count() > self.members().len()
                    && let Some(node) = (0..self.size()).find(|&node| name(node) == leader.node)
                {
                    return Ok(node);
                }
            }
            self.keep_waiting(begun, &format!("no leader among {among:?}"), &statuses)?;
            tokio::time::sleep(backoff(begun)).await;
        }
    }

    /// Waits until all members have applied their whole log and report the same head twice in a row.
    pub async fn converged(&mut self) -> Result<StatusReply> {
        let begun = Instant::now();
        let mut previous = None;
        loop {
            let mut all = self.statuses(&self.members()).await;
            let agree = all.len() == self.members().len()
                && all.iter().all(|status| {
                    status.head == all[0].head && status.applied_index == all[0].last_index && status.leader.is_some()
                });
            if agree && previous == Some(all[0].head) {
                return Ok(all.swap_remove(0));
            }
            previous = agree.then(|| all[0].head);
            self.keep_waiting(begun, "the nodes did not converge", &all)?;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The statuses of those `nodes` that respond.
    async fn statuses(&self, nodes: &[usize]) -> Vec<StatusReply> {
        let mut statuses = Vec::new();
        for &node in nodes {
            statuses.extend(self.status(node).await);
        }
        statuses
    }

    /// Fails with `problem` and the logs if the wait has lasted too long or a process has exited.
    fn keep_waiting(&mut self, begun: Instant, problem: &str, statuses: &[StatusReply]) -> Result<()> {
        let exits = self.unexpected_exits();
        let summary = |status: &StatusReply| format!("{} {:?} height {}", status.node, status.role, status.height);
        ensure!(
            begun.elapsed() < PATIENCE && exits.is_empty(),
            "{problem}: {:?} {exits:?}\n{}",
            statuses.iter().map(summary).collect::<Vec<_>>(),
            self.logs()
        );
        Ok(())
    }
}
