//! The end of an installation: the cluster's state and the next steps.

use std::net::SocketAddr;
use std::time::Duration;

use raftbank_api::{MemberPart, StatusReply};
use raftbank_client::NodeClient;
use raftbank_member::job::Made;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::plan::Plan;
use crate::commands::cluster::deployment::bundle::Bundle;
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::next_steps;
use crate::commands::cluster::restore::shell_path;
use crate::commands::cluster::status;
use crate::failure::Failure;
use crate::local::host;
use crate::membership;
use crate::output::{Out, note, table};

const STATUS_TIMEOUT: Duration = Duration::from_secs(30);
/// How long members that are connected get to elect a leader, and a new one to catch up.
const SETTLE_WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The steps once every member of a new cluster is installed.
const AFTER_LAST_FOUNDER: [&str; 3] = [
    "check this machine: bankctl doctor",
    "create a token for the web UI and the HTTP API: raftbank-httpd token add NAME --role pay",
    "copy /var/backups/raftbank off-site (backup.md)",
];
const AFTER_RESTORE: [&str; 4] = [
    "settle dropped payments, repeat dropped freezes and revocations, then let clients in: systemctl enable --now raftbank-httpd",
    "add the other members: bankctl cluster add NAME=ADDRESS",
    "save a new keys file with bankctl keys; the file from bankctl cluster new does not match a restored ledger",
    "run systemctl start raftbank-backup, and copy /var/backups/raftbank off-site (backup.md)",
];

/// Waits until a new member votes, or until a learner has the leader's blocks.
pub async fn wait_until_caught_up(plan: &Plan<'_>) -> Result<(), Failure> {
    let name = &plan.bundle.node;
    note(&format!("waiting for {name} to catch up. If you interrupt this, {name} continues"));
    let node = NodeClient::new(&plan.node.config.socket, STATUS_TIMEOUT);
    let waited =
        membership::wait_on_own_node(&node, name, &format!("{name} is installed, but has not caught up")).await;
    let next =
        vec!["find the cause with bankctl doctor, and follow the progress with bankctl status --watch".to_owned()];
    waited.map_err(|failure| Failure { next, ..failure })
}

/// Returns the first node's status once it has settled, or as it is after [`SETTLE_WAIT`].
pub async fn wait_until_settled(plans: &[Plan<'_>]) -> Result<StatusReply, Failure> {
    let node = NodeClient::of_any(vec![plans[0].node.config.socket.clone()], STATUS_TIMEOUT);
    let deadline = Instant::now() + SETTLE_WAIT;
    loop {
        let status = node.status().await?;
        if is_settled(plans, &status) || Instant::now() >= deadline {
            return Ok(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether the installed nodes have come as far as they can without another installation.
fn is_settled(plans: &[Plan<'_>], status: &StatusReply) -> bool {
    let names = names(plans);
    let have_met = status.members.iter().all(|other| other.reachable || !names.contains(&other.id.as_str()));
    let is_serving = status.leader.is_some() && have_joined(plans, status);
    let awaits_other_machines = !has_quorum(status) && !plans[0].bundle.joins;
    have_met && (is_serving || awaits_other_machines)
}

fn names<'a>(plans: &[Plan<'a>]) -> Vec<&'a str> {
    plans.iter().map(|plan| plan.bundle.node.as_str()).collect()
}

fn part(plan: &Plan<'_>, status: &StatusReply) -> Option<MemberPart> {
    membership::member(status, &plan.bundle.node).map(|own| own.part)
}

fn have_joined(plans: &[Plan<'_>], status: &StatusReply) -> bool {
    plans.iter().all(|plan| part(plan, status).is_some_and(|part| part != MemberPart::Joining))
}

fn has_quorum(status: &StatusReply) -> bool {
    let voters = || status.members.iter().filter(|member| member.part == MemberPart::Voter);
    2 * voters().filter(|member| member.reachable).count() > voters().count()
}

fn summary(plans: &[Plan<'_>], status: &StatusReply) -> String {
    let installed = format!("{} {} installed", names(plans).join(", "), if plans.len() == 1 { "is" } else { "are" });
    if !have_joined(plans, status) {
        format!("{installed}. A new member becomes a voter once it has copied the ledger.")
    } else if part(&plans[0], status) == Some(MemberPart::Learner) {
        format!("{installed} as a learner, which copies the ledger and does not vote.")
    } else if let Some(leader) = &status.leader {
        format!("{installed}. The cluster is serving, and {leader} is its leader.")
    } else {
        format!("{installed}. The cluster serves once a quorum of its members is connected.")
    }
}

fn remaining_steps(plans: &[Plan<'_>], status: &StatusReply, made: &Made) -> Vec<String> {
    let bundle = plans[0].bundle;
    let mut next = Vec::new();
    if !have_joined(plans, status) {
        next.push("follow it with: bankctl status".to_owned());
    }
    let missing: Vec<&str> = status.members.iter().filter(|other| !other.reachable).map(|other| &*other.id).collect();
    next.extend(steps_for_missing_members(bundle, &missing));
    for step in plans.iter().flat_map(|plan| &plan.bundle.next) {
        if !next.contains(step) {
            next.push(step.clone());
        }
    }
    if bundle.joins && !bundle.shares_machine() && is_gateway_local() {
        next.push(
            "this machine's gateway listens only on loopback. For remote clients, see gateway.md, TLS".to_owned(),
        );
    }
    if bundle.shares_machine() {
        next.push("delete any copies of the bundles".to_owned());
    } else {
        next.push(format!("delete the original of {}.bundle, and any other copy", bundle.node));
    }
    if let Some(dir) = &made.old_data {
        next.push(format!(
            "the old data may have payments that this ledger lacks. Once you have ruled that out: rm -r {}",
            shell_path(dir)
        ));
    }
    if made.recovery.is_some() {
        next.extend(AFTER_RESTORE.map(str::to_owned));
    } else if missing.is_empty() && !bundle.joins {
        next.extend(AFTER_LAST_FOUNDER.map(str::to_owned));
    }
    next
}

fn is_gateway_local() -> bool {
    let listen =
        ConfigFile::gateway(&host::etc()).ok().and_then(|file| file.get("http", "listen")?.parse::<SocketAddr>().ok());
    listen.is_some_and(|listen| listen.ip().is_loopback())
}

fn steps_for_missing_members(bundle: &Bundle, missing: &[&str]) -> Vec<String> {
    let mut steps = Vec::new();
    if bundle.shares_machine() {
        for name in missing {
            steps.push(format!(
                "{name} is not reachable: install {name}.bundle here too, or see systemctl status raftbankd@{name}"
            ));
        }
    } else if !missing.is_empty() {
        let missing = missing.join(", ");
        let flag = if bundle.joins { ", with --rebuild if it has an old member" } else { "" };
        steps.push(format!(
            "not reachable yet: {missing}. If a member is not set up yet, run on its machine: bankctl cluster install \
             NAME.bundle{flag}"
        ));
        steps.push("if a member is set up but stays unreachable, run bankctl doctor there".to_owned());
    }
    steps
}

/// `repairs` are the steps for the units that have failed.
pub fn print(out: Out, plans: &[Plan<'_>], status: &StatusReply, made: &Made, units: &[&str], repairs: Vec<String>) {
    let next = [repairs, remaining_steps(plans, status, made)].concat();
    let mut object =
        json!({ "id": status.node, "units": units, "status": status::as_json(status, None), "next": next });
    if let Some(dir) = &made.old_data {
        object["old_data"] = dir.to_string_lossy().into();
    }
    if made.recovery.is_some() {
        object["restore"] = made.json.clone();
    }
    out.result(object, || {
        let rows = status.members.iter().map(|member| {
            let reachable = if member.reachable { "yes" } else { "no" };
            [member.id.clone(), reachable.to_owned(), member.height.to_string()]
        });
        let members = table(["MEMBER", "REACHABLE", ">HEIGHT"], rows);
        format!("\n{members}\n\n{} {}", summary(plans, status), next_steps(&next))
    });
}
