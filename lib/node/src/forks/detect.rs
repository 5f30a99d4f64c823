//! The exchange in which two nodes compare their chains, and what follows from a difference.

use raftbank_api::fencing::FenceCause;
use raftbank_api::stored_flags::HAD_SEEN;
use raftbank_consensus::NodeId;
use raftbank_ledger::Hash;

use crate::action::Action;
use crate::fencing::state::Fence;
use crate::forks::state::{Fork, Outcome};
use crate::message::{Body, ChainReport, Verdict};
use crate::node::Node;
use crate::rules;

/// How long a peer must keep reporting another chain before that is stored as a fork. Within this time, a clone is
/// fenced by any member that can tell it from the original, and stops reporting.
const CONFIRM_MS: u64 = 2_000;

impl Node {
    /// Returns the fork that this node has seen. The runtime must store each change, and call [`Node::set_fork`] at
    /// every later start.
    pub fn fork(&self) -> Option<&Fork> {
        self.fork.as_ref()
    }

    /// Restores a stored fork.
    pub fn set_fork(&mut self, fork: Fork) {
        self.fork = Some(fork);
    }

    /// Sends this node's tip to a peer, with its next question.
    pub(crate) fn send_chain(&mut self, to: NodeId) {
        let log = self.chain.state().log();
        self.send_root(to, log.size(), log.root());
    }

    /// Repeats an open question, at most once per heartbeat.
    pub(crate) fn request_root(&mut self, from: NodeId) {
        let Some(comparison) = self.peers.get(from).map(|peer| &peer.comparison) else { return };
        let is_due = comparison.asked_ms.is_none_or(|then_ms| self.cx.since_ms(then_ms) >= self.cx.heartbeat_ms());
        if is_due && comparison.question(self.chain.height() + 1).is_some() {
            self.send_chain(from);
        }
    }

    fn send_root(&mut self, to: NodeId, size: u64, root: Hash) {
        let verdict = if self.is_clone(to) { Verdict::Clone } else { Verdict::Differs };
        let own_size = self.chain.height() + 1;
        let is_fenced = self.fence().is_some();
        let Some(comparison) = self.peers.comparison_mut(to) else { return };
        if is_fenced {
            return;
        }
        let wants = comparison.question(own_size);
        if wants.is_some() {
            comparison.asked_ms = Some(self.cx.now_ms());
        }
        if comparison.outcome == Outcome::Unknown {
            comparison.outcome = Outcome::Asked(own_size);
        }
        let report = ChainReport {
            process: self.cx.config().seed,
            committed: self.engine.committed(),
            size: own_size,
            root: (size, root.0),
            wants,
            verdict: comparison.process.filter(|_| comparison.is_conflict()).map(|process| (process, verdict)),
        };
        self.cx.send(to, Body::Chain(report));
    }

    /// Returns whether a peer with another chain cannot be the member that this node knows.
    pub(crate) fn is_clone(&self, id: NodeId) -> bool {
        let Some(comparison) = self.peers.get(id).map(|peer| &peer.comparison) else { return false };
        comparison.common().is_some_and(|common| rules::is_clone(comparison.shared, common, self.is_in_service()))
    }

    pub(crate) fn receive_chain(&mut self, from: NodeId, report: ChainReport) {
        let Some(comparison) = self.peers.comparison_mut(from) else { return };
        if comparison.process.is_some_and(|process| process != report.process) {
            comparison.restart();
        }
        comparison.process = Some(report.process);
        self.compare_chain(from, report, Vec::new());
    }

    /// Continues with the report that has waited for this root. Without the root, the peer's next report tries again.
    pub(crate) fn root_read(&mut self, peer: NodeId, size: u64, root: Option<Hash>) {
        let waiting = self.peers.comparison_mut(peer).and_then(|comparison| comparison.waiting.take());
        if let (Some((report, mut roots)), Some(root)) = (waiting, root) {
            roots.push((size, root));
            self.compare_chain(peer, report, roots);
        }
    }

    /// `roots` are those of this node's that were read from disk for this report.
    fn compare_chain(&mut self, from: NodeId, report: ChainReport, roots: Vec<(u64, Hash)>) {
        let own_size = self.chain.height() + 1;
        let shorter = own_size.min(report.size);
        let now_ms = self.cx.now_ms();
        let verdict = report.verdict.filter(|(process, _)| *process == self.cx.config().seed);
        // Records conflict before blocks do, because every election commits one that has no block.
        let is_contradicted = rules::sees_conflict(verdict.is_some() || self.engine.contradicts(report.committed));
        let root_at = |size: u64| {
            let read = || roots.iter().find(|(read, _)| *read == size).map(|(_, root)| *root);
            self.checkpoints.own_head(size, &self.cx).map(|head| head.root).or_else(read)
        };
        let (size, peers_root) = report.root;
        let own_root = root_at(size);
        let answer = report.wants.map(|wanted| wanted.clamp(1, own_size)).map(|size| (size, root_at(size)));

        let Some(comparison) = self.peers.comparison_mut(from) else { return };
        let before = comparison.outcome;
        if is_contradicted {
            comparison.begin_conflict(shorter, now_ms);
        }
        match own_root {
            Some(own) if rules::sees_conflict(own.0 != peers_root) => comparison.record_mismatch(size, now_ms),
            Some(_) => comparison.record_match(size, shorter),
            None => {}
        }
        // A peer with a shorter chain that once agreed may have committed other blocks since.
        let needs_root = own_root.is_none() && (1..=own_size).contains(&size) && !comparison.has_agreed_at(size);
        let unanswered = answer.filter(|(_, root)| root.is_none()).map(|(size, _)| size);
        let missing = needs_root.then_some(size).or(unanswered);
        let has_changed = comparison.outcome != before;
        let is_conflict = comparison.is_conflict();
        if let Some(size) = missing.filter(|_| comparison.waiting.is_none()) {
            comparison.waiting = Some((report, roots));
            self.cx.act(Action::ReadRoot { peer: from, size });
        }
        if !comparison.is_trusted() {
            self.peers.distrust(from);
        }

        match answer {
            Some((size, Some(root))) if missing.is_none() => self.send_root(from, size, root),
            _ if has_changed && is_conflict => self.send_chain(from),
            _ => {}
        }
        if is_conflict {
            self.review_conflict(from, verdict.map(|(_, verdict)| verdict));
        } else if has_changed {
            self.send_promises(from);
        }
    }

    /// Decides what a peer's other chain means, given what that peer says about this node.
    fn review_conflict(&mut self, peer: NodeId, verdict: Option<Verdict>) {
        let name = self.cx.name(peer).to_owned();
        if verdict == Some(Verdict::Clone) && rules::may_be_fenced(self.is_in_service()) {
            let evidence = format!(
                "{name}{HAD_SEEN} store other blocks than it has now; bankctl diff lists the payments of its own history"
            );
            return self.set_fence(Fence { cause: FenceCause::OldCopy, evidence });
        }
        let Some(comparison) = self.peers.get(peer).map(|peer| &peer.comparison) else { return };
        let Outcome::Conflict(conflict) = comparison.outcome else { return };
        let is_confirmed = self.cx.since_ms(conflict.since_ms) >= CONFIRM_MS && !self.is_clone(peer);
        if let Some(common) = comparison.common().filter(|_| is_confirmed) {
            let fork = self.fork.get_or_insert_default();
            fork.last_common = fork.last_common.into_iter().chain([common - 1]).min();
            fork.others.insert(name);
        }
        self.review_service();
    }
}
