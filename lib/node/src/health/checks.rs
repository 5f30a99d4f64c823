//! The health checks, in order of cause before effect.

use raftbank_api::catch_up::{CatchUp, Sample};
use raftbank_api::member_health::LeaderReport;
use raftbank_api::relay_problem::{IF_REMOVED, RelayProblem, is_delisted};
use raftbank_api::{Finding, STALLED_OR_CUT_OFF};
use raftbank_consensus::{NodeId, Status};
use raftbank_ledger::MemberRole;

use crate::health::clocks::format_duration;
use crate::health::findings::{CHECK_COMMIT, CHECK_DISPUTED};
use crate::message::DropReason;
use crate::node::Node;
use crate::peers::table::{Peer, is_healthy};
use crate::requests::tracked::Stage;
use crate::rules;
use crate::service::ServiceState;

/// The shortest grace period before a finding is reported, however short the election timeout is.
const GRACE_MS_MIN: u64 = 1_000;
/// One large block, which arrives through two relays, takes 17 seconds at 1 Mbit/s.
const JOIN_PATIENCE_MS: u64 = 30_000;
/// A node of another release tries to connect at least every two seconds.
const OTHER_VERSION_MS: u64 = 10_000;

impl Node {
    /// Returns the current findings, causes first.
    pub fn findings(&self) -> Vec<Finding> {
        self.health.reported.clone()
    }

    /// Returns the checks that pass, for `doctor`.
    pub(crate) fn passing_checks(&self) -> Vec<Finding> {
        let members = self.cx.members().iter().count();
        let leader = self
            .leadership
            .leader()
            .map(|leader| Finding::ok("cluster.leader", format!("{} is the leader", self.cx.name(leader))));
        let all = self.peers.missing(&self.cx).is_empty();
        let reachable = match members {
            1 => "the only member is reachable".to_owned(),
            _ => format!("all {members} members are reachable"),
        };
        let all = all.then(|| Finding::ok("cluster.majority", reachable));
        let relays = self.peers.relays();
        let relay = (!relays.is_empty() && relays.iter().all(is_healthy) && members > 1)
            .then(|| Finding::ok("relay.link", format!("the node is connected to {}", relay_noun(relays.len()))));
        [relay, all, leader].into_iter().flatten().collect()
    }

    /// Runs all checks, at most once per heartbeat.
    pub(crate) fn check_health(&mut self) {
        let has_begun = self.health.begin_check(self.chain.applied(), &self.cx);
        if !has_begun {
            return;
        }
        // All other findings would be mere consequences, and their advice would do harm.
        let is_explained = self.fence().is_some() || self.fork().is_some();
        if is_explained && self.service_state() != ServiceState::Serving {
            let found = self.forked().into_iter().chain(self.fenced()).collect();
            return self.health.report(found, 0, &mut self.cx);
        }
        let engine = self.engine.status();
        let disputed = self.disputed(&engine);
        let commit_stalled = if disputed.is_none() { self.commit_stalled(&engine) } else { None };
        let behind = self.behind();
        if behind.is_none() {
            self.health.caught_up(self.highest().map_or(0, |(_, height)| height));
        }
        let [other_cluster, other_version, stale_relay, wrong_secret] =
            RelayProblem::ALL.map(|problem| self.relay_problem(problem));
        let other_version = other_version.or_else(|| self.node_of_other_version());
        let is_upgrading = other_version.is_some();
        let report = self.leader_report();
        let found = [
            self.forked(),
            self.copies(),
            self.disputes_committed(),
            disputed,
            self.disk.finding(&self.cx),
            commit_stalled,
            self.below_level(),
            self.refused_by_others(),
            self.refuses_others(),
            self.removed(),
            self.lacks_listed_key(),
            other_cluster,
            other_version,
            stale_relay,
            wrong_secret,
            self.relay_down(),
            self.members_missing(report.as_ref(), is_upgrading),
            self.no_leader(),
            self.leader_unresponsive(),
            self.voters_without_leader(),
            self.voters_behind(report.as_ref()),
            self.unsigned_change(),
            behind,
            self.peers.ledger_time_frozen(self.chain.state().tip().time_ms, &self.cx),
            self.peers.clocks_apart(&self.cx),
            self.health.clock.jumped(&self.cx),
            // It may last for weeks, and must not hide the others in the one line that systemd shows.
            self.members_out_of_space(report.as_ref()),
        ];
        self.health.report(found.into_iter().flatten().collect(), self.grace_ms(), &mut self.cx);
    }

    pub(crate) fn grace_ms(&self) -> u64 {
        self.cx.election_ms().max(GRACE_MS_MIN)
    }

    /// Reports a block that a follower and the leader disagree on, until a quorum has decided.
    fn disputed(&self, engine: &Status) -> Option<Finding> {
        let undecided = |index: Option<u64>| index.filter(|index| rules::is_open_dispute(*index, engine.committed));
        let (index, who, leader) = if self.leadership.is_leader() {
            let index = engine.peers.iter().filter_map(|peer| undecided(peer.disputes)).min()?;
            let who = engine.peers.iter().filter(|peer| peer.disputes == Some(index)).map(|peer| peer.id);
            (index, self.join_names(who), "this node")
        } else {
            (undecided(engine.disputes)?, "this node".to_owned(), self.cx.name(self.leadership.leader()?))
        };
        let height = self.chain.height_at(index);
        let message = format!(
            "the cluster is stalled: {who} and the leader, {leader}, computed different results for block {height}"
        );
        let missing = self.peers.missing(&self.cx);
        let first = match missing.is_empty() {
            true => String::new(),
            false => format!(
                "start {} so that a quorum can decide which node is wrong. Alternatively, ",
                self.join_names(missing)
            ),
        };
        let remedy = format!(
            "{first}stop the two nodes one at a time, run raftbankd --verify on each data directory, and replace \
             the faulty node (runbook.md, Disputed block)"
        );
        Some(Finding::problem(CHECK_DISPUTED, message, remedy))
    }

    /// Reports a block that the leader calls committed and that conflicts with this node's state.
    fn disputes_committed(&self) -> Option<Finding> {
        let message = "this node and its leader computed different results for a block that is reported as committed. This \
             node is querying the other members and is stalled until one of them confirms the block";
        let remedy = "compare the nodes before taking action: run bankctl verify on each";
        self.divergence.is_stalled().then(|| Finding::problem("cluster.denied", message, remedy))
    }

    /// Reports that this leader's latest block has not reached a quorum.
    fn commit_stalled(&self, engine: &Status) -> Option<Finding> {
        let is_advancing = self.health.applied.1 == self.cx.now_ms();
        if !self.leadership.is_leader() || is_advancing || engine.last_index <= engine.committed {
            return None;
        }
        let own = (engine.synced < engine.last_index).then_some(self.cx.id());
        let others = engine.peers.iter().filter(|peer| peer.matched < engine.last_index).map(|peer| peer.id);
        let behind = own.into_iter().chain(others);
        let message = format!(
            "the cluster is stalled: this node is the leader, and {} did not store its latest block",
            self.join_names(behind)
        );
        Some(Finding::problem(CHECK_COMMIT, message, "run bankctl doctor on their machines"))
    }

    fn refused_by_others(&self) -> Option<Finding> {
        let (who, why) = self.latest_refusal(|peer| peer.refuses_us)?;
        let verb = if who.len() == 1 { "refuses" } else { "refuse" };
        let message = format!("{} {verb} this node: {}", self.join_names(who), why.reason());
        Some(Finding::problem("cluster.refused", message, why.remedy()))
    }

    fn refuses_others(&self) -> Option<Finding> {
        let (who, why) = self.latest_refusal(|peer| peer.last_drop.filter(|(why, _)| why.is_persistent()))?;
        let who = self.join_names(who);
        let message = format!("this node refuses {who}: {}", why.reason());
        Some(Finding::problem("cluster.refuses", message, format!("on the machine of {who}: {}", why.remedy())))
    }

    /// Returns the most recent reason for a refusal, and all peers to which it applies.
    fn latest_refusal(&self, select: impl Fn(&Peer) -> Option<(DropReason, u64)>) -> Option<(Vec<NodeId>, DropReason)> {
        let recent = |peer| select(peer).filter(|(_, when)| self.cx.is_recent(*when));
        let (why, _) = self.peers.all().filter_map(|(_, peer)| recent(peer)).max_by_key(|(_, when)| *when)?;
        let same = self.peers.all().filter(|(_, peer)| recent(peer).is_some_and(|(other, _)| other == why));
        Some((same.map(|(id, _)| id).collect(), why))
    }

    /// Also runs on a lone member, which needs no relay: after `--refound` it may be the only node that sees the old
    /// cluster.
    fn relay_problem(&self, problem: RelayProblem) -> Option<Finding> {
        let relays = self.peers.relays();
        let affected = relays.iter().filter_map(|relay| Some((&relay.address, relay.refused.as_ref()?)));
        let affected = affected.filter(|(_, why)| why.problem() == Some(problem));
        let lines: Vec<String> = affected.map(|(address, why)| format!("{address}: {why}")).collect();
        if lines.is_empty() {
            return None;
        }
        // Two clusters may be accepting payments from the same accounts, however well this one works.
        let finding = match problem != RelayProblem::OtherCluster && relays.iter().any(is_healthy) {
            true => Finding::warning,
            false => Finding::problem,
        };
        Some(finding(problem.check(), lines.join("; "), problem.remedy()))
    }

    /// A member that is missing while a relay refuses a node of another release is probably that node.
    fn node_of_other_version(&self) -> Option<Finding> {
        let (version, seen_ms) = self.health.other_version?;
        if self.cx.since_ms(seen_ms) > OTHER_VERSION_MS || self.peers.missing(&self.cx).is_empty() {
            return None;
        }
        let problem = RelayProblem::OtherVersion;
        let refusal = problem.refusal(&format!("a relay refuses a node that uses protocol version {version}"));
        Some(Finding::warning(problem.check(), refusal.message, problem.remedy()))
    }

    fn relay_down(&self) -> Option<Finding> {
        let lost: Vec<_> = self.peers.relays().iter().filter(|relay| !relay.connected).collect();
        let is_alone = self.cx.contacts().len() <= 1;
        if is_alone || lost.is_empty() && self.peers.is_linked() {
            return None;
        }
        let check = "relay.link";
        let remedy = match lost.iter().find_map(|relay| relay.refused.as_ref()?.problem()) {
            _ if is_delisted(self.peers.relays()) => IF_REMOVED.to_owned(),
            Some(problem) => problem.remedy(),
            None if !self.peers.is_linked() => {
                "on the relay's machine: systemctl status raftbank-relayd. If the relays \
                 have moved or are gone, run here: bankctl cluster relays ADDRESS…"
                    .to_owned()
            }
            None => "on the relay's machine: systemctl status raftbank-relayd".to_owned(),
        };
        let names: Vec<&str> = lost.iter().map(|relay| relay.address.as_str()).collect();
        let why =
            lost.iter().find_map(|relay| relay.refused.as_ref()).map(|why| format!(": {why}")).unwrap_or_default();
        let message = format!(
            "this node is not connected to {}{why}",
            match lost.len() {
                0 => "a relay".to_owned(),
                count => format!("{} at {}", relay_noun(count), names.join(" and ")),
            }
        );
        Some(match self.peers.is_linked() {
            // The remaining relay may be this machine's own, which no other member reaches either.
            true if !self.peers.has_quorum(&self.cx) => Finding::warning(check, message, remedy),
            true => Finding::warning(check, format!("{message}. The remaining relays carry all traffic"), remedy),
            false => Finding::problem(check, message, remedy),
        })
    }

    fn members_missing(&self, report: Option<&LeaderReport>, is_upgrading: bool) -> Option<Finding> {
        let check = "cluster.majority";
        let missing = self.peers.missing(&self.cx);
        // A member with another chain is not down, and has a finding of its own.
        let conflicting: Vec<_> = self.peers.conflicting(&self.cx).collect();
        if missing.iter().all(|id| conflicting.contains(id)) {
            return None;
        }
        let all = self.cx.members().iter().count();
        let reachable = all - missing.len();
        let voters = self.cx.voters();
        let voters_reachable = voters - missing.iter().filter(|id| self.cx.is_voter(**id)).count();
        let describe = |id: &NodeId| match self.peers.get(*id).and_then(|peer| peer.last_heard_ms) {
            Some(heard_ms) => {
                format!("{} (last seen {} ago)", self.cx.name(*id), format_duration(self.cx.since_ms(heard_ms)))
            }
            None => format!("{} (never seen)", self.cx.name(*id)),
        };
        let lost_voter = missing.iter().find(|id| self.cx.is_voter(**id) && !is_upgrading);
        let takeover = lost_voter.and_then(|id| self.takeover_advice(*id, report));
        let names: Vec<&str> = missing.iter().map(|id| self.cx.name(*id)).collect();
        let missing: Vec<String> = missing.iter().map(describe).collect();
        let missing = missing.join(", ");
        let remedy =
            if is_upgrading { "finish the upgrade on their machines" } else { "run bankctl doctor on their machines" };
        if voters_reachable * 2 > voters {
            let message = format!("{reachable} of {all} members are reachable; missing: {missing}");
            let remedy = remedy.to_owned() + takeover.as_deref().unwrap_or_default();
            return Some(Finding { takeover, ..Finding::warning(check, message, remedy).about(names) });
        }
        let message =
            format!("{STALLED_OR_CUT_OFF}: {voters_reachable} of {voters} voters are reachable; missing: {missing}");
        // A member that was removed hears nobody, although the cluster may be well.
        if is_delisted(self.peers.relays()) || self.cx.members().get(self.cx.id().0).is_none() {
            return Some(Finding::problem(check, message, IF_REMOVED).about(names));
        }
        let recovery = if is_upgrading { "" } else { ", or recover if they are lost (runbook.md, Quorum loss)" };
        Some(Finding::problem(check, message, format!("{remedy}{recovery}")).about(names))
    }

    fn no_leader(&self) -> Option<Finding> {
        let check = "cluster.leader";
        if self.leadership.leader().is_some() || !self.peers.has_quorum(&self.cx) {
            return None; // the missing quorum is reported instead
        }
        // A peer last heard from before the leader was lost may be down as well.
        let since_ms = self.health.history.get(check).and_then(|record| record.since_ms);
        let senders =
            self.peers.reachable(&self.cx).filter(|(_, peer)| peer.last_heard_ms > since_ms).map(|(id, _)| id);
        let message = match self.join_names(senders) {
            names if names.is_empty() => "this node has no contact with a leader".to_owned(),
            who => format!("this node has no contact with a leader, although it receives messages from {who}"),
        };
        let remedy = "run bankctl status on the other nodes: if they have a leader, the link from it to this node is down \
             (run bankctl link show on the relay)";
        Some(Finding::problem(check, message, remedy))
    }

    /// Reports a leader that sends heartbeats but does not hear this node, or leaves forwarded requests unanswered.
    fn leader_unresponsive(&self) -> Option<Finding> {
        let leader = self.leadership.leader()?;
        let is_overdue = |stage: &Stage| match stage {
            Stage::Forwarded { to, since_ms, .. } => {
                *to == leader && self.cx.now_ms().saturating_sub(*since_ms) >= self.grace_ms()
            }
            _ => false,
        };
        if !self.is_unheard_by(leader, self.cx.id()) && !self.tracker.all().any(|tracked| is_overdue(&tracked.stage)) {
            return None;
        }
        let leader = self.cx.name(leader);
        let message = format!("the leader, {leader}, does not respond to this node");
        let remedy = format!(
            "use another node for now. If {leader} is healthy, the link from this node to it is down (run bankctl \
             link show on the relay)"
        );
        Some(Finding::problem("cluster.answers", message, remedy))
    }

    /// Reports that this node has not reached a height that others had a while ago.
    fn behind(&mut self) -> Option<Finding> {
        let check = "cluster.behind";
        let height = self.chain.height();
        let (who, highest) = self.highest()?;
        if height >= self.health.target_height.min(highest) {
            return None;
        }
        let message = format!("this node is at block {height} and {} at {highest}", self.cx.name(who));
        let patience_ms = self.grace_ms().max(if self.is_non_voter() { JOIN_PATIENCE_MS } else { 0 });
        let now = Sample { time_ms: self.cx.now_ms(), height, target: highest };
        let catch_up = self.health.catch_up.get_or_insert(CatchUp::new(now));
        catch_up.observe(now);
        Some(match catch_up.is_stalled(now.time_ms, patience_ms) {
            true => Finding::problem(
                check,
                format!("{message}: it is stalled"),
                "check that this node reaches a leader, and that its disk keeps up",
            ),
            false => Finding::note(check, format!("{message}: it is {}", catch_up.describe())),
        })
    }

    /// Returns the reachable peer with the greatest height.
    fn highest(&self) -> Option<(NodeId, u64)> {
        // On a new member's slow link, the signs of life of its peers wait behind the blocks.
        let peers = self.peers.all().filter(|(id, peer)| {
            self.peers.is_reachable(*id, &self.cx) || self.is_non_voter() && !peer.comparison.is_conflict()
        });
        peers.map(|(id, peer)| (id, peer.height)).max_by_key(|(_, height)| *height)
    }

    fn is_non_voter(&self) -> bool {
        self.cx.members().get(self.cx.id().0).is_some_and(|member| member.role != MemberRole::Voter)
    }

    pub(crate) fn join_names(&self, ids: impl IntoIterator<Item = NodeId>) -> String {
        join(&ids.into_iter().map(|id| self.cx.name(id)).collect::<Vec<_>>())
    }
}

/// Formats names as in `n1, n2 and n3`.
pub(crate) fn join(names: &[&str]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.concat(),
    }
}

fn relay_noun(count: usize) -> &'static str {
    if count == 1 { "the relay" } else { "the relays" }
}
