//! Waits for a new member, and shows its progress.

use std::time::Duration;

use raftbank_api::catch_up::{CatchUp, Sample};
use raftbank_api::member_health::MemberHealth;
use raftbank_api::{FailKind, MemberPart, StatusReply};
use raftbank_client::NodeClient;
use raftbank_frontend::members::leader_report;
use raftbank_ledger::NodeName;
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, former, leader_status, member};
use crate::failure::Failure;
use crate::output::note;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Like the node, this allows for a slow link.
const PATIENCE_MS: u64 = 30_000;
/// A leader before 0.9.0 does not say who works, and learns a member's height only now and then. That height is compared
/// with the leader's own of this long ago.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// Waits until a member works, and until it votes if it is joining. It fails after `limit`, or without one
/// when the member has stalled. `consequence` begins that error.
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
    let mut goal = None;
    let mut catch_up = None;
    let mut previous_height = 0;
    loop {
        let status = view().await?;
        let new = member(&status, name).ok_or_else(|| former::unknown(&status, name))?;
        goal.take_if(|(since, _): &mut (Instant, u64)| since.elapsed() >= REPORT_DELAY.max(timeout / 3));
        let (_, goal_height) = *goal.get_or_insert((Instant::now(), status.height));
        let report = leader_report(node).await?;
        let is_working = match &report {
            Some(report) => report.member(new.number).is_some_and(MemberHealth::is_working),
            None => new.part == MemberPart::Voter || new.height >= goal_height,
        };
        if new.reachable && is_working && new.part != MemberPart::Joining {
            return Ok(());
        }
        // A member that has not heard from a peer does not know the goal yet.
        goal.take_if(|_| !new.reachable);
        let time_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let now = Sample { time_ms, height: new.height, target: status.height };
        // Before its first report, a member that joins from a copy seems to be at block 0 too.
        catch_up.take_if(|_| previous_height == 0 && new.height > 0);
        previous_height = new.height;
        let catch_up = catch_up.get_or_insert(CatchUp::new(now));
        catch_up.observe(now);
        let is_stalled = catch_up.is_stalled(time_ms, PATIENCE_MS);
        let state = match (new.reachable, is_stalled) {
            (false, _) => "unreachable".to_owned(),
            // It applies the blocks that it gets, whether or not it can store them.
            (true, _) if !is_working && new.height >= status.height => "does not store records".to_owned(),
            (true, true) => "stalled".to_owned(),
            (true, false) => catch_up.describe(),
        };
        let progress = format!("{name} is at block {} of {}, and {state}", new.height, status.height);
        if limit.map_or(is_stalled && begun.elapsed() >= timeout, |limit| begun.elapsed() >= limit) {
            let hint = match new.reachable {
                true => "rerun this command later, or wait longer with --timeout 10m".to_owned(),
                false => format!("start {name}, and rerun this command"),
            };
            return Err(
                Failure::new(FailKind::NotExecuted, "not_caught_up", format!("{consequence}: {progress}")).hint(hint)
            );
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            note(&progress);
        }
        sleep(POLL_INTERVAL).await;
    }
}
