//! Judges the members on the leader, and carries the resulting report to the followers and their clients.

use raftbank_api::Finding;
use raftbank_api::member_health::{Condition, LAG_MS_MAX, LeaderReport, MemberHealth};
use raftbank_consensus::{Index, NodeId, Status};
use raftbank_log::Batch;

use crate::blocks::log_writer::SyncWaiter;
use crate::membership::roster::member_part;
use crate::message::{Body, is_well_formed};
use crate::node::Node;
use crate::peers::table::is_healthy;
use crate::rules;

/// A member is cut off once it has not answered for this long, or for an election timeout if that is longer. A busy
/// machine can miss a few heartbeats.
const SILENCE_MS_MIN: u64 = 2_000;
/// An unchanged report is repeated as often as a beacon.
const REPEAT_HEARTBEATS: u64 = 10;

impl Node {
    /// Decides whether a member works. Only a leader can tell.
    pub(crate) fn condition(&self, id: NodeId, engine: &Status) -> Condition {
        match self.replication(id, engine) {
            Condition::Working | Condition::Behind if self.is_out_of_space(id) => Condition::OutOfSpace,
            condition => condition,
        }
    }

    /// Returns a member's condition apart from its disk space: whether it follows this leader and keeps up.
    pub(super) fn replication(&self, id: NodeId, engine: &Status) -> Condition {
        let Some(monitor) = &self.monitor else { return Condition::Unreachable };
        let silent_ticks = engine.peers.iter().find(|peer| peer.id == id).map_or(0, |peer| peer.silent_ticks);
        let has_joined_term = self.stored_by(id, engine) >= monitor.first_index;
        if self.peers.conflicting(&self.cx).any(|other| other == id) {
            Condition::Forked
        } else if !self.peers.is_reachable(id, &self.cx) {
            Condition::Unreachable
        } else if silent_ticks * self.cx.config().tick_ms >= self.cx.election_ms().max(SILENCE_MS_MIN) {
            Condition::CutOff
        } else if rules::stores_in_time(has_joined_term, self.overdue_ms(id, engine), self.lag_limit_ms()) {
            Condition::Working
        } else {
            Condition::Behind
        }
    }

    /// Returns whether a member does not keep up, and is not merely about to store the first record of a new leader.
    pub(super) fn has_failed(&self, id: NodeId) -> bool {
        let engine = self.engine.status();
        match self.replication(id, &engine) {
            Condition::Working => false,
            Condition::Behind => self.overdue_ms(id, &engine) >= self.lag_limit_ms(),
            _ => true,
        }
    }

    /// An operator who has set slow timers expects round trips or syncs that take that long.
    fn lag_limit_ms(&self) -> u64 {
        LAG_MS_MAX.max(self.cx.election_ms())
    }

    /// Returns the last of this leader's records that a member has synced.
    pub(super) fn stored_by(&self, id: NodeId, engine: &Status) -> Index {
        if id == self.cx.id() {
            return engine.synced;
        }
        engine.peers.iter().find(|peer| peer.id == id).map_or(0, |peer| peer.matched)
    }

    fn lag_ms(&self, id: NodeId, engine: &Status) -> u64 {
        self.monitor.as_ref().map_or(0, |monitor| monitor.lag_ms(self.stored_by(id, engine), self.cx.now_ms()))
    }

    /// Returns how long the leader has been waiting for a member's disk, whether for a record or for a probe.
    fn overdue_ms(&self, id: NodeId, engine: &Status) -> u64 {
        let probe_ms = self.monitor.as_ref().map_or(0, |monitor| monitor.probe_wait_ms(id, self.cx.now_ms()));
        probe_ms.max(self.lag_ms(id, engine))
    }

    /// Returns this leader's report, or a recent one of the leader that this node follows.
    pub fn leader_report(&self) -> Option<LeaderReport> {
        if let Some(monitor) = &self.monitor {
            // A new leader has not heard from its members yet.
            let has_settled = self.leadership.is_serving() || self.cx.since_ms(monitor.elected_ms) >= self.grace_ms();
            return has_settled.then(|| self.judge_members());
        }
        let leader = self.leadership.leader()?;
        let (report, received_ms) = self.received_report.as_ref()?;
        let is_current = report.term == self.leadership.term() && self.cx.is_recent(*received_ms);
        (is_current && self.peers.is_reachable(leader, &self.cx)).then(|| report.clone())
    }

    pub(crate) fn judge_members(&self) -> LeaderReport {
        let engine = self.engine.status();
        let mut report = LeaderReport {
            leader: self.cx.name(self.cx.id()).to_owned(),
            term: self.leadership.term(),
            time_ms: self.cx.now_ms(),
            ..LeaderReport::default()
        };
        for (number, member) in self.cx.members().iter() {
            let id = NodeId(number);
            let condition = self.condition(id, &engine);
            let mut health = MemberHealth::new(member.name.to_string(), number, member_part(member), condition);
            health.lag_ms = self.lag_ms(id, &engine);
            health.unheard.extend(self.peers.get(id).iter().flat_map(|peer| &peer.unheard).map(|voter| voter.0));
            health.incarnation = self.peers.incarnation(id);
            report.members.push(health);
        }
        // A voter that is out of space helps to commit for as long as it lasts.
        let voters = report.voters().map(|voter| NodeId(voter.number));
        let storing: Vec<_> = voters.filter(|id| self.replication(*id, &engine) == Condition::Working).collect();
        report.is_stalled = storing.len() < report.quorum() || self.health.reports_stalled_commit();
        let relays = self.relays_shared_by(&storing);
        report.relays_listed = count(self.peers.relays().len());
        report.relays_working = count(relays);
        report.are_relays_on_voters = self.relay_hosts(&storing).is_some_and(|hosts| hosts >= relays);
        report
    }

    /// Returns the fewest relays that this node or one of these voters is connected to. Members may know one relay by
    /// different addresses, so their connections can only be counted.
    fn relays_shared_by(&self, voters: &[NodeId]) -> usize {
        let own = self.peers.relays().iter().filter(|relay| is_healthy(relay)).count();
        let reports = voters.iter().filter_map(|id| self.relay_report(*id));
        // A voter that works has a relay, even if its last report is older than that connection.
        reports.map(|report| report.routes.iter().filter(|route| route.is_up).count().max(1)).fold(own, usize::min)
    }

    /// Counts the voters that have a relay on their own machine. Returns `None` if one has not said, or if all have
    /// one: they then either share a machine, which no relay would help, or have a relay each.
    fn relay_hosts(&self, voters: &[NodeId]) -> Option<usize> {
        let mut hosts = 0;
        for id in voters {
            let routes = &self.relay_reports.of(*id, &self.cx)?.routes;
            // A report from before the voter's first connection says nothing.
            routes.iter().find(|route| route.is_up)?;
            hosts += usize::from(routes.iter().any(|route| route.is_up && route.is_local));
        }
        (hosts < voters.len()).then_some(hosts)
    }

    /// Runs on every tick, and works once per heartbeat.
    pub(crate) fn monitor_members(&mut self) {
        let Some(monitor) = &mut self.monitor else { return };
        if self.cx.since_ms(monitor.reviewed_ms) < self.cx.heartbeat_ms() {
            return;
        }
        monitor.reviewed_ms = self.cx.now_ms();
        monitor.sample(self.engine.status().last_index, self.cx.now_ms());
        // Frames get lost, so the probe is repeated until it is answered.
        self.send_probes();
        self.publish_report();
    }

    fn publish_report(&mut self) {
        let Some(report) = self.leader_report() else { return };
        let Some(monitor) = &mut self.monitor else { return };
        let repeat_ms = REPEAT_HEARTBEATS * self.cx.heartbeat_ms();
        let is_known = |last: &LeaderReport| self.cx.since_ms(last.time_ms) < repeat_ms && agree(last, &report);
        if monitor.published.as_ref().is_some_and(is_known) {
            return;
        }
        // A silent member may still hear its leader, and would take that for a working cluster.
        for (id, _) in self.peers.all() {
            self.cx.send(id, Body::Report(report.clone()));
        }
        monitor.published = Some(report);
    }

    pub(crate) fn report_received(&mut self, from: NodeId, report: LeaderReport) {
        let is_from_leader = self.leadership.leader() == Some(from)
            && report.leader == self.cx.name(from)
            && report.term == self.leadership.term();
        let is_newer = |(known, _): &(LeaderReport, u64)| (known.term, known.time_ms) < (report.term, report.time_ms);
        if is_from_leader && is_well_formed(&report) && self.received_report.as_ref().is_none_or(is_newer) {
            self.store_incarnations(&report);
            self.received_report = Some((report, self.cx.now_ms()));
        }
    }

    /// Remembers the data directories of the voters that this node has not met. It would otherwise accept the vote of a
    /// later directory, which lacks the promises that the voter has made to the leader.
    fn store_incarnations(&mut self, report: &LeaderReport) {
        for voter in report.voters() {
            let peer = NodeId(voter.number);
            let Some(incarnation) = voter.incarnation else { continue };
            let is_new = self.peers.introduce(peer, incarnation);
            if is_new {
                let batch = Batch { peers: vec![(peer, incarnation)], ..Batch::default() };
                self.writer.write(batch, SyncWaiter::Introduced { peer, incarnation }, &mut self.cx);
            }
        }
    }

    /// Reports the other voters that the leader reaches, but that do not store its records.
    pub(crate) fn voters_behind(&self, report: Option<&LeaderReport>) -> Option<Finding> {
        let is_behind = |voter: &&MemberHealth| voter.condition == Condition::Behind && voter.number != self.cx.id().0;
        let behind: Vec<_> = report?.voters().filter(is_behind).map(|voter| NodeId(voter.number)).collect();
        let takeover = self.takeover_advice(*behind.first()?, report).unwrap_or_default();
        let message = format!("the leader is waiting for {} to store its records", self.join_names(behind));
        let remedy =
            format!("run bankctl status there, to tell a voter that is catching up from a stalled disk{takeover}");
        Some(Finding::warning("cluster.lag", message, remedy))
    }
}

/// Returns whether two reports differ at most in their times.
fn agree(one: &LeaderReport, other: &LeaderReport) -> bool {
    fn summary(member: &MemberHealth) -> impl PartialEq {
        (member.number, member.part, member.condition, &member.unheard)
    }
    let relays = |report: &LeaderReport| (report.relays_listed, report.relays_working, report.are_relays_on_voters);
    one.is_stalled == other.is_stalled
        && relays(one) == relays(other)
        && one.members.iter().map(summary).eq(other.members.iter().map(summary))
}

fn count(relays: usize) -> u32 {
    u32::try_from(relays).unwrap_or(u32::MAX)
}
