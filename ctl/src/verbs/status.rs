//! `status`: shows a node and its view of its peers.

use std::path::Path;
use std::time::{Duration, Instant};

use raftbank_api::{Finding, MemberPart, RelayConnection, StatusReply, StorageReply};
use raftbank_client::bodies::{StatusBody, StorageBody};
use raftbank_os::time::now_ms;
use serde_json::{Value, json};

use super::doctor::{backup, scrub};
use crate::context::Context;
use crate::describe::bytes;
use crate::failure::Failure;
use crate::local::diagnosis;
use crate::output::{Out, table};

/// The minimum time for diagnosing an unreachable node, even if the request used up the timeout.
const DIAGNOSIS_TIMEOUT_MIN: Duration = Duration::from_millis(100);
/// The sizes come from the node's disk, and `status` must still work when that hangs.
const STORAGE_WAIT: Duration = Duration::from_secs(2);

/// If the node is unreachable, diagnoses the cause from the local installation.
pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let started = Instant::now();
    let status = match context.node.status().await {
        Err(error) if error.code == "unreachable" => {
            let socket = context.node.socket().await;
            let left = context.timeout.saturating_sub(started.elapsed()).max(DIAGNOSIS_TIMEOUT_MIN);
            let absence = diagnosis::diagnose(&socket, Path::new("/"), left).await;
            let message = format!("no response from a node at {}: {}", socket.display(), absence.message);
            return Err(Failure { next: absence.next, ..Failure::new(error.kind, absence.code, message) });
        }
        status => status?,
    };
    context.say_who().await;
    // A client of this node alone: one with several sockets could fail over and report another node's disk.
    let left = context.timeout.saturating_sub(started.elapsed()).min(STORAGE_WAIT);
    let storage = context.node.sibling(context.node.socket().await, left).storage().await.ok();
    context.out.result(as_json(&status, storage.as_ref()), || as_text(&status, storage.as_ref(), context.out));
    Ok(())
}

/// The object of `-o json`. A 0.2.0 node does not report its storage.
pub fn as_json(status: &StatusReply, storage: Option<&StorageReply>) -> Value {
    let mut object = json!(StatusBody::from(status));
    object["storage"] = json!(storage.map(StorageBody::from));
    object["condition"] = json!(condition(status));
    object
}

/// Returns the `condition` field, a one-word predecessor of `findings` that existing scripts read.
fn condition(status: &StatusReply) -> Option<&'static str> {
    let is_joining = status.members.iter().any(|member| member.id == status.node && member.part == MemberPart::Joining);
    // The finding is also raised for another member's clock.
    let is_own_clock = |finding: &Finding| finding.check == "clock.offset" && finding.message.contains("this node");
    if is_joining {
        Some("rejoining")
    } else if status.findings.iter().any(is_own_clock) {
        Some("clock_skew")
    } else if status.members.len() > 1 && !status.relays.iter().any(|relay| relay.connected) {
        Some("no_relay")
    } else {
        None
    }
}

fn as_text(status: &StatusReply, storage: Option<&StorageReply>, out: Out) -> String {
    let leader = status.leader.clone().unwrap_or_else(|| out.red("none"));
    let mut lines = vec![
        format!("node     {} ({})", out.bold(&status.node), status.role.as_str()),
        format!("leader   {leader}, term {}", status.term),
        format!("head     height {}, {}", status.height, hex::encode(status.head)),
        format!("cluster  {}", hex::encode(status.cluster_id)),
        format!("software {}, up {} s", status.software, status.uptime_ms / 1_000),
    ];
    if let Some(storage) = storage {
        lines.push(format!("storage  log {}, index {}", bytes(storage.log_bytes), bytes(storage.index_bytes)));
        lines.push(format!("scrub    {}", scrub::describe(storage, now_ms())));
        lines.push(format!("backup   {}", backup::describe(storage, now_ms())));
    }
    if status.pending > 0 {
        lines.push(format!("pending  {} requests", status.pending));
    }
    let relay = |relay: &RelayConnection| {
        let state = if relay.connected { "connected".to_owned() } else { out.red("not connected") };
        format!("relay    {}, {state}", relay.address)
    };
    lines.extend(status.relays.iter().map(relay));
    let rows = status.members.iter().map(|member| {
        let reachable = if member.reachable { "yes" } else { "no" };
        [member.id.clone(), reachable.to_owned(), member.height.to_string()]
    });
    lines.extend([String::new(), table(["MEMBER", "REACHABLE", ">HEIGHT"], rows)]);
    lines.extend((!status.findings.is_empty()).then(String::new));
    for finding in &status.findings {
        lines.push(format!("{}  {}", out.level(finding.level), finding.message));
        lines.extend(finding.remedy.as_ref().map(|remedy| format!("         -> {remedy}")));
    }
    lines.join("\n")
}
