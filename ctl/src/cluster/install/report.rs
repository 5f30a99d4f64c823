//! The end of an installation: the cluster's state and the next steps.

use std::time::Duration;

use raftbank_api::{MemberPart, StatusReply};
use raftbank_client::NodeClient;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::plan::Plan;
use crate::cluster::bundle::Bundle;
use crate::cluster::next_steps;
use crate::failure::Failure;
use crate::output::{Out, table};
use crate::verbs::{member, status};

const STATUS_TIMEOUT: Duration = Duration::from_secs(30);
/// How long members that are connected get to elect a leader, and a new one to catch up.
const SETTLE_WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const AFTER_RESTORE: [&str; 4] = [
    "settle dropped payments and repeat dropped freezes, then let clients in: systemctl enable --now raftbank-httpd",
    "add the other members: bankctl cluster add NAME=ADDRESS",
    "save a new keys file with bankctl keys; the one from bankctl cluster new does not fit a restored ledger",
    "run systemctl start raftbank-backup, and copy /var/backups/raftbank off-site (backup.md)",
];

pub struct Report {
    status: StatusReply,
    units: Vec<&'static str>,
    summary: String,
    next: Vec<String>,
}

/// Waits briefly for the new node to settle.
pub async fn observe(bundle: &Bundle, plan: &Plan<'_>, units: Vec<&'static str>) -> Result<Report, Failure> {
    let node = NodeClient::of_any(vec![plan.node_socket.clone()], STATUS_TIMEOUT);
    let deadline = Instant::now() + SETTLE_WAIT;
    let status = loop {
        let status = node.status().await?;
        let is_settled = status.leader.is_some() && member::votes(&status, &bundle.node);
        if is_settled || !has_quorum(&status) && !bundle.joins || Instant::now() >= deadline {
            break status;
        }
        sleep(POLL_INTERVAL).await;
    };
    let (name, mut next) = (&bundle.node, Vec::new());
    let missing: Vec<&str> = status.members.iter().filter(|other| !other.reachable).map(|other| &*other.id).collect();
    let summary = match &status.leader {
        _ if !member::votes(&status, name) => {
            next.push("follow it with: bankctl member".to_owned());
            format!("{name} is installed, and becomes a voter once it has copied the ledger.")
        }
        Some(leader) => format!("{name} is installed. The cluster is serving, and {leader} is its leader."),
        None => format!("{name} is installed. The cluster serves once a quorum of its members is connected."),
    };
    if !missing.is_empty() {
        let missing = missing.join(", ");
        next.push(format!(
            "not reachable yet: {missing}. If one is not set up, run there: bankctl cluster install NAME.bundle"
        ));
        next.push("if one is set up but stays unreachable, run bankctl doctor there".to_owned());
    }
    next.extend(bundle.next.iter().cloned());
    next.push(format!("delete the original of {name}.bundle, and any other copy"));
    if plan.is_restored() {
        next.extend(AFTER_RESTORE.map(str::to_owned));
    } else if missing.is_empty() && !bundle.joins {
        next.push("check this machine: bankctl doctor".to_owned());
        next.push("create a token for the web UI and the HTTP API: raftbank-httpd token add NAME --role pay".into());
        next.push("copy /var/backups/raftbank off-site (backup.md)".to_owned());
    }
    Ok(Report { status, units, summary, next })
}

fn has_quorum(status: &StatusReply) -> bool {
    let voters = || status.members.iter().filter(|member| member.part == MemberPart::Voter);
    2 * voters().filter(|member| member.reachable).count() > voters().count()
}

impl Report {
    /// `restored` is the JSON report of a restore.
    pub fn print(&self, out: Out, restored: Option<Value>) {
        let Self { status, units, summary, next } = self;
        let mut object =
            json!({ "id": status.node, "units": units, "status": status::as_json(status, None), "next": next });
        if let Some(restored) = restored {
            object["restore"] = restored;
        }
        out.result(object, || {
            let rows = status.members.iter().map(|member| {
                let reachable = if member.reachable { "yes" } else { "no" };
                [member.id.clone(), reachable.to_owned(), member.height.to_string()]
            });
            format!("\n{}\n\n{summary} {}", table(["MEMBER", "REACHABLE", ">HEIGHT"], rows), next_steps(next))
        });
    }
}
