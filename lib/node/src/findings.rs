//! What is wrong with this node, and with the bank as it sees it. It is found here and nowhere else, so `status`, `doctor`,
//! the log and the supervisor all say the same.
//!
//! A trouble is told once it has lasted longer than an election. What is over sooner has mended itself.

use std::collections::BTreeMap;

use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::{Finding, Level, RelayConnection};
use raftbank_consensus::{NodeId, Status};

use super::Node;
use super::calls::Place;
use super::clock::LoneClock;
use super::context::Context;
use super::peers::{Peer, Refusal};

/// A trouble is told no sooner than this, however quick elections are.
const PATIENCE_MS_MIN: u64 = 1_000;
/// A trouble that comes back is logged at most this often. In between it is only counted.
const LOG_AGAIN_MS: u64 = 600_000;

/// The troubles of a node.
#[derive(Debug, Default)]
pub(super) struct Troubles {
    looked_ms: u64,
    /// The last applied record, and when it was first seen here.
    applied: (u64, u64),
    /// The height that another member had when this node was last level with the others.
    goal: u64,
    /// By the name of their check, of which there are a few.
    known: BTreeMap<String, Trouble>,
    /// As of the last look; causes first.
    told: Vec<Finding>,
    clock: LoneClock,
}

#[derive(Debug, Default)]
struct Trouble {
    /// Since when it lasts; none: it is over.
    since_ms: Option<u64>,
    /// It has lasted long enough to be told.
    counted: bool,
    /// The log says when it began, and will say when it ends.
    logged: bool,
    /// When the log last said that it began.
    logged_ms: Option<u64>,
    /// How often it came back since then, without a word in the log.
    again: u64,
}

impl Node {
    /// What is wrong; causes first.
    pub fn findings(&self) -> Vec<Finding> {
        self.troubles.told.clone()
    }

    /// What is in order, for `doctor`.
    pub(super) fn in_order(&self) -> Vec<Finding> {
        let members = self.cx.members().iter().count();
        let leader = self
            .office
            .leader()
            .map(|leader| Finding::ok("cluster.leader", format!("{} is the leader", self.cx.name(leader))));
        let all = self.peers.missing(&self.cx).is_empty();
        let all = all.then(|| Finding::ok("cluster.majority", format!("all {members} members are reachable")));
        let relays = self.peers.relays();
        let relay = (!relays.is_empty() && relays.iter().all(works) && members > 1)
            .then(|| Finding::ok("relay.link", format!("the node is connected to {}", relays_named(relays.len()))));
        [relay, all, leader].into_iter().flatten().collect()
    }

    /// Looks for troubles, once in a heartbeat.
    pub(super) fn look_for_troubles(&mut self) {
        if !self.troubles.look(self.chain.applied(), &self.cx) {
            return;
        }
        let engine = self.engine.status();
        let disputed = self.disputed(&engine);
        let stuck = if disputed.is_none() { self.stuck(&engine) } else { None };
        let behind = self.behind();
        if behind.is_none() {
            self.troubles.is_level(self.highest().map_or(0, |(_, height)| height));
        }
        let [other_cluster, stale_relay, wrong_secret] = RelayProblem::ALL.map(|problem| self.relay_problem(problem));
        let found = [
            self.denies_committed(),
            disputed,
            stuck,
            self.below_level(),
            self.refused_by_others(),
            self.refuses_others(),
            self.removed(),
            self.lacks_listed_key(),
            other_cluster,
            stale_relay,
            wrong_secret,
            self.without_relay(),
            self.without_members(),
            self.without_leader(),
            self.without_answers(),
            self.unsigned_change(),
            behind,
            self.peers.time_stands_still(self.chain.state().tip().time_ms, &self.cx),
            self.peers.clocks_apart(&self.cx),
            self.troubles.clock.jumped(&self.cx),
        ];
        self.troubles.tell(found.into_iter().flatten().collect(), self.patience_ms(), &mut self.cx);
    }

    fn patience_ms(&self) -> u64 {
        self.cx.election_ms().max(PATIENCE_MS_MIN)
    }

    fn removed(&self) -> Option<Finding> {
        let message = "this node is no longer a member of the cluster and receives no new blocks";
        let remedy = "stop it with systemctl disable --now and its unit name, or re-add it by running bankctl member add on \
             a member";
        let is_member = self.cx.members().get(self.cx.id().0).is_some();
        (!is_member).then(|| Finding::problem("cluster.removed", message, remedy))
    }

    /// A follower computed another result for a block than its leader, and no majority has decided who is right.
    fn disputed(&self, engine: &Status) -> Option<Finding> {
        let undecided =
            |index: Option<u64>| index.filter(|index| *index > engine.committed && !planted!(DisputeNotTold));
        let (index, who, leader) = if self.office.leads() {
            let index = engine.peers.iter().filter_map(|peer| undecided(peer.disputes)).min()?;
            let who = engine.peers.iter().filter(|peer| peer.disputes == Some(index)).map(|peer| peer.id);
            (index, self.named(who), "this node")
        } else {
            (undecided(engine.disputes)?, "this node".to_owned(), self.cx.name(self.office.leader()?))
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
                self.named(missing)
            ),
        };
        let remedy = format!(
            "{first}stop the two nodes one at a time, run raftbankd --verify on each data directory, and replace \
             the faulty node (runbook.md, Disputed block)"
        );
        Some(Finding::problem("cluster.disputed", message, remedy))
    }

    /// The leader calls a block committed that does not fit this node's state.
    fn denies_committed(&self) -> Option<Finding> {
        let message = "this node and its leader computed different results for a block that is reported as committed. This \
             node is querying the other members and is stalled until one of them confirms the block";
        let remedy = "compare the nodes before taking action: run bankctl verify on each";
        self.doubts.stands_still().then(|| Finding::problem("cluster.denied", message, remedy))
    }

    /// This node leads, and what it proposes is not stored by a majority.
    fn stuck(&self, engine: &Status) -> Option<Finding> {
        let moves = self.troubles.applied.1 == self.cx.now_ms();
        if !self.office.leads() || moves || engine.last_index <= engine.committed {
            return None;
        }
        let behind = engine.peers.iter().filter(|peer| peer.matched < engine.last_index).map(|peer| peer.id);
        let message = format!(
            "the cluster is stalled: this node is the leader, and {} did not store its latest block",
            self.named(behind)
        );
        Some(Finding::problem("cluster.commit", message, "run bankctl doctor on their machines"))
    }

    fn refused_by_others(&self) -> Option<Finding> {
        let (who, why) = self.refusal(|peer| peer.refuses_us)?;
        let verb = if who.len() == 1 { "refuses" } else { "refuse" };
        let message = format!("{} {verb} this node: {}", self.named(who), why.reason());
        Some(Finding::problem("cluster.refused", message, why.remedy()))
    }

    fn refuses_others(&self) -> Option<Finding> {
        let (who, why) = self.refusal(|peer| peer.refused.filter(|(why, _)| why.lasts()))?;
        let who = self.named(who);
        let message = format!("this node refuses {who}: {}", why.reason());
        Some(Finding::problem("cluster.refuses", message, format!("on the machine of {who}: {}", why.remedy())))
    }

    /// The newest reason of a refusal, and all to whom it applies.
    fn refusal(&self, of: impl Fn(&Peer) -> Option<(Refusal, u64)>) -> Option<(Vec<NodeId>, Refusal)> {
        let lately = |peer| of(peer).filter(|(_, when)| self.cx.is_lately(*when));
        let (why, _) = self.peers.all().filter_map(|(_, peer)| lately(peer)).max_by_key(|(_, when)| *when)?;
        let same = self.peers.all().filter(|(_, peer)| lately(peer).is_some_and(|(other, _)| other == why));
        Some((same.map(|(id, _)| id).collect(), why))
    }

    /// Also for a lone member, which needs no relay: after `--refound` it may be the only node that sees the old cluster.
    fn relay_problem(&self, problem: RelayProblem) -> Option<Finding> {
        let relays = self.peers.relays();
        let affected = relays.iter().filter_map(|relay| Some((&relay.address, relay.refused.as_deref()?)));
        let affected = affected.filter(|(_, why)| RelayProblem::of(why) == Some(problem));
        let lines: Vec<String> = affected.map(|(address, why)| format!("{address}: {why}")).collect();
        if lines.is_empty() {
            return None;
        }
        // Two clusters may be accepting payments from the same accounts, however well this one works.
        let finding = match problem != RelayProblem::OtherCluster && relays.iter().any(works) {
            true => Finding::warning,
            false => Finding::problem,
        };
        Some(finding(problem.check(), lines.join("; "), problem.remedy()))
    }

    fn without_relay(&self) -> Option<Finding> {
        let lost: Vec<_> = self.peers.relays().iter().filter(|relay| !relay.connected).collect();
        let is_alone = self.cx.known().len() <= 1;
        if is_alone || lost.is_empty() && self.peers.is_linked() {
            return None;
        }
        let check = "relay.link";
        let remedy = match lost.iter().find_map(|relay| RelayProblem::of(relay.refused.as_deref()?)) {
            Some(problem) => problem.remedy(),
            None => "on the relay's machine: systemctl status raftbank-relayd".to_owned(),
        };
        let names: Vec<&str> = lost.iter().map(|relay| relay.address.as_str()).collect();
        let why =
            lost.iter().find_map(|relay| relay.refused.as_deref()).map(|why| format!(": {why}")).unwrap_or_default();
        let message = format!(
            "this node is not connected to {}{why}",
            match lost.len() {
                0 => "a relay".to_owned(),
                count => format!("{} at {}", relays_named(count), names.join(" and ")),
            }
        );
        Some(match self.peers.is_linked() {
            true => Finding::warning(check, format!("{message}. The remaining relays carry all traffic"), remedy),
            false => Finding::problem(check, message, remedy),
        })
    }

    fn without_members(&self) -> Option<Finding> {
        let check = "cluster.majority";
        let missing = self.peers.missing(&self.cx);
        if missing.is_empty() {
            return None;
        }
        let all = self.cx.members().iter().count();
        let (here, voters) = (all - missing.len(), self.cx.voters());
        let voters_here = voters - missing.iter().filter(|id| self.cx.is_voter(**id)).count();
        let heard = |id: &NodeId| match self.peers.get(*id).and_then(|peer| peer.last_heard_ms) {
            Some(heard_ms) => format!("{} (last seen {} ago)", self.cx.name(*id), span(self.cx.since_ms(heard_ms))),
            None => format!("{} (never seen)", self.cx.name(*id)),
        };
        let missing: Vec<String> = missing.iter().map(heard).collect();
        let (missing, remedy) = (missing.join(", "), "run bankctl doctor on their machines");
        if voters_here * 2 > voters {
            let message = format!("{here} of {all} members are reachable; missing: {missing}");
            return Some(Finding::warning(check, message, remedy));
        }
        let message = format!(
            "the cluster is stalled or is running without this node: {voters_here} of {voters} voters are \
             reachable; missing: {missing}"
        );
        Some(Finding::problem(check, message, remedy))
    }

    fn without_leader(&self) -> Option<Finding> {
        let check = "cluster.leader";
        if self.office.leader().is_some() || !self.peers.make_progress(&self.cx) {
            return None; // without a majority there is none
        }
        // Whoever was only heard before may be gone as well.
        let since_ms = self.troubles.known.get(check).and_then(|trouble| trouble.since_ms);
        let still = self.peers.reachable(&self.cx).filter(|(_, peer)| peer.last_heard_ms > since_ms).map(|(id, _)| id);
        let message = match self.named(still) {
            nobody if nobody.is_empty() => "this node has no contact with a leader".to_owned(),
            who => format!("this node has no contact with a leader, although it receives messages from {who}"),
        };
        let remedy = "run bankctl status on the other nodes: if they have a leader, the link from it to this node is down \
             (run bankctl link show on the relay)";
        Some(Finding::problem(check, message, remedy))
    }

    /// The leader is heard, and what it is asked stays without an answer for longer than an election.
    fn without_answers(&self) -> Option<Finding> {
        let leader = self.office.leader()?;
        let waits = |place: &Place| match place {
            Place::Forwarded { to, since_ms, .. } => {
                *to == leader && self.cx.now_ms().saturating_sub(*since_ms) >= self.patience_ms()
            }
            _ => false,
        };
        if !self.calls.all().any(|call| waits(&call.place)) {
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

    /// Others have committed more than this node has, and had so a while ago.
    fn behind(&self) -> Option<Finding> {
        let check = "cluster.behind";
        let height = self.chain.height();
        let (who, highest) = self.highest()?;
        if height >= self.troubles.goal.min(highest) {
            return None;
        }
        let message = format!("this node is at block {height} and {} at {highest}", self.cx.name(who));
        let stands = self.cx.now_ms().saturating_sub(self.troubles.applied.1) >= self.patience_ms();
        Some(match stands {
            true => Finding::problem(
                check,
                format!("{message}: it is stalled"),
                "it needs a reachable leader and a disk that keeps up: run bankctl doctor",
            ),
            false => Finding::note(check, format!("{message}: it is catching up")),
        })
    }

    /// The member with the most blocks, of those that are heard.
    fn highest(&self) -> Option<(NodeId, u64)> {
        self.peers.reachable(&self.cx).map(|(id, peer)| (id, peer.height)).max_by_key(|(_, height)| *height)
    }

    /// As in `n1, n2 and n3`.
    pub(super) fn named(&self, ids: impl IntoIterator<Item = NodeId>) -> String {
        let names: Vec<&str> = ids.into_iter().map(|id| self.cx.name(id)).collect();
        match &names[..] {
            [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
            _ => names.concat(),
        }
    }
}

impl Troubles {
    /// Whether it is time to look for troubles.
    fn look(&mut self, applied: u64, cx: &Context) -> bool {
        if cx.since_ms(self.looked_ms) < cx.heartbeat_ms() {
            return false;
        }
        self.looked_ms = cx.now_ms();
        if self.applied.0 != applied {
            self.applied = (applied, cx.now_ms());
        }
        true
    }

    /// This node is level with the others, of whom the first has this height.
    fn is_level(&mut self, height: u64) {
        self.goal = height;
    }

    /// Takes what was found just now. The log hears that a trouble has begun, or is over.
    fn tell(&mut self, found: Vec<Finding>, patience_ms: u64, cx: &mut Context) {
        let now_ms = cx.now_ms();
        for (check, trouble) in &mut self.known {
            if found.iter().any(|finding| finding.check == *check) {
                continue;
            }
            if let Some(since_ms) = trouble.since_ms.take().filter(|_| trouble.logged) {
                cx.info(format!("{check}: resolved after {}", span(now_ms - since_ms)));
            }
            (trouble.counted, trouble.logged) = (false, false);
        }
        self.told.clear();
        for mut finding in found {
            let trouble = self.known.entry(finding.check.clone()).or_default();
            let lasted_ms = now_ms - *trouble.since_ms.get_or_insert(now_ms);
            if lasted_ms < patience_ms {
                continue;
            }
            if finding.level >= Level::Warning && !std::mem::replace(&mut trouble.counted, true) {
                trouble.log(&finding, now_ms).into_iter().for_each(|text| cx.warn(text));
            }
            // Who is missing stands there with a time already.
            if !finding.message.ends_with(')') {
                finding.message += &format!(" (for {})", span(lasted_ms));
            }
            self.told.push(finding);
        }
    }
}

impl Trouble {
    /// It has begun: a line for the log, unless there was one lately.
    fn log(&mut self, finding: &Finding, now_ms: u64) -> Option<String> {
        if self.logged_ms.is_some_and(|logged_ms| now_ms - logged_ms < LOG_AGAIN_MS) {
            self.again += 1;
            return None;
        }
        (self.logged, self.logged_ms) = (true, Some(now_ms));
        let again = match std::mem::take(&mut self.again) {
            0 => String::new(),
            again => format!(" (recurred {again} times since it was last logged)"),
        };
        let remedy = finding.remedy.as_deref().unwrap_or_default();
        Some(format!("{}: {}{again} -> {remedy}", finding.check, finding.message))
    }
}

fn works(relay: &RelayConnection) -> bool {
    relay.connected && relay.refused.is_none()
}

fn relays_named(count: usize) -> &'static str {
    if count == 1 { "the relay" } else { "the relays" }
}

/// A time span in its largest unit.
pub(super) fn span(ms: u64) -> String {
    match ms / 1_000 {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
