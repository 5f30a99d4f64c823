//! Waits for a new member, and shows its progress.

use std::time::Duration;

use raftbank_api::catch_up::{CatchUp, Sample};
use raftbank_api::member_health::Condition;
use raftbank_api::{FailKind, MemberPart, MemberStatus, StatusReply};
use raftbank_client::NodeClient;
use raftbank_ledger::NodeName;
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, former, leader_status, member};
use crate::failure::Failure;
use crate::output::note;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Like the node, this allows for a slow link.
const PATIENCE_MS: u64 = 30_000;
/// Until a node has the leader's report, it knows a member's height only from its beacons. That height is compared with
/// the leader's of this long ago.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// Waits until a member works, and until it votes if it is joining. It fails after `limit`, or without one
/// when the member has stalled or is out of disk space. `consequence` begins that error.
pub async fn wait_until_caught_up(
    node: &NodeClient,
    name: &NodeName,
    limit: Option<Duration>,
    consequence: &str,
) -> Result<(), Failure> {
    wait(|| leader_status(node), node, name, limit, consequence).await
}

/// [`wait_until_caught_up`] with a client of the new member itself, which cannot serve a read until then.
pub async fn wait_on_own_node(node: &NodeClient, name: &NodeName, consequence: &str) -> Result<(), Failure> {
    let own_view = || async {
        let mut status = node.status().await?;
        let has_leader = status.leader.is_some();
        let target = status.members.iter().filter(|other| other.reachable).map(|other| other.height).fold(0, u64::max);
        status.height = status.height.max(target);
        for own in status.members.iter_mut().filter(|own| own.id == name.as_str()) {
            own.reachable = has_leader;
        }
        Ok(status)
    };
    wait(own_view, node, name, None, consequence).await
}

/// Polls `view`, a status whose height is the one that the member must reach.
async fn wait<F: Future<Output = Result<StatusReply, Failure>>>(
    view: impl Fn() -> F,
    node: &NodeClient,
    name: &NodeName,
    limit: Option<Duration>,
    consequence: &str,
) -> Result<(), Failure> {
    let timeout = node.timeout();
    let begun = Instant::now();
    let mut reported = begun;
    let mut goal = Goal { lifetime: REPORT_DELAY.max(timeout / 3), current: None };
    let mut meter = Meter { begun, catch_up: None, previous_height: 0 };
    loop {
        let status = view().await?;
        let new = member(&status, name).ok_or_else(|| former::unknown(&status, name))?;
        let condition = condition(node, new, goal.height(status.height)).await?;
        if new.reachable && condition == Condition::Working && new.part != MemberPart::Joining {
            return Ok(());
        }
        // A member that has not heard from a peer does not know the goal yet.
        if !new.reachable {
            goal.current = None;
        }
        let progress = meter.measure(new, status.height, condition);
        let is_too_late = match limit {
            Some(limit) => begun.elapsed() >= limit,
            None => (progress.is_stalled || condition == Condition::OutOfSpace) && begun.elapsed() >= timeout,
        };
        if is_too_late {
            return Err(progress.failure(consequence));
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            note(&progress.describe());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Asks the leader whether the member works. If the leader does not say, a member works once it votes or has reached
/// `goal_height`.
async fn condition(node: &NodeClient, new: &MemberStatus, goal_height: u64) -> Result<Condition, Failure> {
    Ok(match node.status().await?.consensus.report {
        Some(report) => report.member(new.number).map_or(Condition::Unreachable, |health| health.condition),
        None if new.part == MemberPart::Voter || new.height >= goal_height => Condition::Working,
        None => Condition::Behind,
    })
}

/// The cluster's height of a moment ago, which a member can reach even while new blocks arrive. See [`REPORT_DELAY`].
struct Goal {
    lifetime: Duration,
    /// When the goal was set, and its height.
    current: Option<(Instant, u64)>,
}

impl Goal {
    /// Returns the goal, which moves up to `cluster_height` once it has expired.
    fn height(&mut self, cluster_height: u64) -> u64 {
        if let Some((since, height)) = self.current
            && since.elapsed() < self.lifetime
        {
            return height;
        }
        self.current = Some((Instant::now(), cluster_height));
        cluster_height
    }
}

/// Measures how fast a member catches up.
struct Meter {
    begun: Instant,
    catch_up: Option<CatchUp>,
    previous_height: u64,
}

impl Meter {
    fn measure<'a>(&mut self, member: &'a MemberStatus, target: u64, condition: Condition) -> Progress<'a> {
        let time_ms = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let now = Sample { time_ms, height: member.height, target };
        // Before its first report, a member that joins from a copy seems to be at block 0 too.
        if self.previous_height == 0 && member.height > 0 {
            self.catch_up = None;
        }
        self.previous_height = member.height;
        let catch_up = self.catch_up.get_or_insert(CatchUp::new(now));
        catch_up.observe(now);
        let is_stalled = catch_up.is_stalled(time_ms, PATIENCE_MS);
        Progress { member, target, condition, is_stalled, catch_up: *catch_up }
    }
}

/// How far a member that is not ready yet has come.
struct Progress<'a> {
    member: &'a MemberStatus,
    /// The cluster's height.
    target: u64,
    condition: Condition,
    is_stalled: bool,
    catch_up: CatchUp,
}

impl Progress<'_> {
    fn describe(&self) -> String {
        let Self { member, target, .. } = self;
        let state = if !member.reachable {
            "unreachable".to_owned()
        } else if self.condition == Condition::OutOfSpace {
            "out of disk space".to_owned()
        } else if self.condition != Condition::Working && member.height >= *target {
            // It applies the blocks that it gets, whether or not it can store them.
            "does not store records".to_owned()
        } else if self.is_stalled {
            "stalled".to_owned()
        } else {
            self.catch_up.describe()
        };
        format!("{} is at block {} of {target}, and {state}", member.id, member.height)
    }

    fn failure(&self, consequence: &str) -> Failure {
        let hint = if self.condition == Condition::OutOfSpace {
            format!("free up space on the machine of {}, and rerun this command", self.member.id)
        } else if self.member.reachable {
            "rerun this command later, or wait longer with --timeout 10m".to_owned()
        } else {
            format!("start {}, and rerun this command", self.member.id)
        };
        Failure::new(FailKind::NotExecuted, "not_caught_up", format!("{consequence}: {}", self.describe())).hint(hint)
    }
}
