//! `status`: shows one node in detail, and a row for each member.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_api::{ApiError, Finding, MemberPart, RelayConnection, StatusReply, StorageReply, codes};
use raftbank_client::NodeClient;
use raftbank_client::bodies::{StatusBody, StorageBody};
use raftbank_frontend::members::{self, Member, NodeView};
use raftbank_frontend::words::counted;
use raftbank_os::time::now_ms;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::doctor::{backup, scrub};
use crate::context::Context;
use crate::describe::bytes;
use crate::failure::Failure;
use crate::local::{diagnosis, sockets};
use crate::output::{Out, table};

/// The minimum time for diagnosing an unreachable node, even if the request used up the timeout.
const DIAGNOSIS_TIMEOUT_MIN: Duration = Duration::from_millis(100);
/// The sizes come from the node's disk, and `status` must still work when that hangs.
const STORAGE_WAIT: Duration = Duration::from_secs(2);
/// Once a node has responded, one that stays silent for this long is taken to hang.
const STRAGGLER_WAIT: Duration = Duration::from_millis(500);

/// Describes the first node that responds. If none does, diagnoses the cause from the local installation.
pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let started = Instant::now();
    let left = || context.timeout.saturating_sub(started.elapsed());
    let mut asked = context.node_sockets.clone();
    if context.sockets.is_empty() {
        let local = sockets::all_nodes(Path::new("/"), Path::new(""));
        asked.extend(local.into_iter().filter(|socket| !context.node_sockets.contains(socket)));
    }
    let responses = context.answer(ask_all(&asked, context)).await;
    let (socket, mut nodes) = match responses {
        Ok(responses) => of_one_cluster(responses, context).await?,
        Err(error) if error.code == codes::UNREACHABLE => {
            let absence = diagnosis::diagnose(&asked[0], Path::new("/"), left().max(DIAGNOSIS_TIMEOUT_MIN)).await;
            let message = format!("no response from a node at {}: {}", asked[0].display(), absence.message);
            return Err(Failure { next: absence.next, ..Failure::new(error.kind, absence.code, message) });
        }
        Err(error) => return Err(error.into()),
    };
    context.say_served_by(&socket);
    crate::dev::advice::adapt(&mut nodes[0].status.findings, &socket);
    let storage = NodeClient::of_any_cluster(socket, left().min(STORAGE_WAIT)).storage().await.ok();
    let node = &nodes[0];
    let members = members::merge(&nodes);
    let mut object = as_json(&node.status, storage.as_ref());
    // CSV has a row for each member of `members`, and no place for these.
    if context.out.is_json() {
        object["nodes"] = members.iter().map(member_json).collect();
        if let Some(engine) = &node.engine {
            object["engine"] = json!(engine);
            object["vote"] = json!(node.vote);
        }
    }
    context.out.result(object, || as_text(node, &members, storage.as_ref(), context.out));
    Ok(())
}

/// Asks the nodes concurrently. Returns the responses in the order of the sockets, or else the first socket's error.
async fn ask_all(sockets: &[PathBuf], context: &Context) -> Result<Vec<(PathBuf, NodeView)>, ApiError> {
    let mut tasks = JoinSet::new();
    for (at, socket) in sockets.iter().enumerate() {
        let node = NodeClient::of_any_cluster(socket, context.timeout);
        tasks.spawn(async move { (at, NodeView::read(&node, false).await) });
    }
    let mut results = Vec::new();
    let mut wait = Duration::MAX;
    while let Ok(Some(joined)) = timeout(wait, tasks.join_next()).await {
        let (at, result) = joined.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        if result.is_ok() {
            wait = STRAGGLER_WAIT;
        }
        results.push((at, result));
    }
    results.sort_by_key(|(at, result)| (result.is_err(), *at));
    if let Some((_, Err(error))) = results.first() {
        return Err(error.clone());
    }
    Ok(results.into_iter().filter_map(|(at, result)| Some((sockets[at].clone(), result.ok()?))).collect())
}

/// Returns the first node's socket, and the nodes of its cluster.
async fn of_one_cluster(
    responses: Vec<(PathBuf, NodeView)>,
    context: &Context,
) -> Result<(PathBuf, Vec<NodeView>), ApiError> {
    let socket = responses[0].0.clone();
    let cluster = responses[0].1.status.cluster_id;
    let nodes = responses.into_iter().map(|(_, node)| node);
    let (nodes, strangers): (Vec<NodeView>, Vec<NodeView>) = nodes.partition(|node| node.status.cluster_id == cluster);
    if !strangers.is_empty() {
        // If other commands refuse these sockets, this one gives the same error.
        context.node.connect().await?;
    }
    Ok((socket, nodes))
}

/// The role is under `state`, because scripts search the whole output for `"role":"leader"` to learn their node's own.
fn member_json(member: &Member) -> Value {
    json!({
        "id": member.id, "state": member.role, "term": member.term, "height": member.height,
        "head": member.head.map(hex::encode),
        "via": member.via.as_ref().map(|via| &via.node),
        "age_ms": member.via.as_ref().and_then(|via| via.age_ms),
    })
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

fn as_text(node: &NodeView, members: &[Member], storage: Option<&StorageReply>, out: Out) -> String {
    let status = &node.status;
    let leader = status.leader.clone().unwrap_or_else(|| out.red("none"));
    let mut lines = vec![
        format!("node     {} ({})", out.bold(&status.node), status.role.as_str()),
        format!("leader   {leader}, term {}{}", status.term, other_leader(status, members)),
    ];
    if let Some(engine) = &node.engine {
        let vote = node.vote.as_ref().map_or_else(|| "none".to_owned(), |member| format!("for {member}"));
        lines.push(format!("vote     {vote} in term {}", status.term));
        lines.push(format!("engine   {engine}"));
    }
    lines.extend([
        format!("head     height {}, {}", status.height, hex::encode(status.head)),
        format!("cluster  {}", hex::encode(status.cluster_id)),
        format!("software {}, up {} s", status.software, status.uptime_ms / 1_000),
    ]);
    if let Some(storage) = storage {
        lines.push(format!("storage  log {}, index {}", bytes(storage.log_bytes), bytes(storage.index_bytes)));
        lines.push(format!("scrub    {}", scrub::describe(storage, now_ms())));
        lines.push(format!("backup   {}", backup::describe(storage, now_ms())));
    }
    if status.pending > 0 {
        lines.push(format!("pending  {}", counted(status.pending, "request")));
    }
    let relay = |relay: &RelayConnection| {
        let state = if relay.connected { "connected".to_owned() } else { out.red("not connected") };
        format!("relay    {}, {state}", relay.address)
    };
    lines.extend(status.relays.iter().map(relay));
    lines.extend([String::new(), member_table(members)]);
    lines.extend((!status.findings.is_empty()).then(String::new));
    for finding in &status.findings {
        lines.push(format!("{}  {}", out.level(finding.level), finding.message));
        lines.extend(finding.remedy.as_ref().map(|remedy| format!("         -> {remedy}")));
    }
    lines.join("\n")
}

/// Names a leader that this node does not know of, as on the other side of a partition.
fn other_leader(status: &StatusReply, members: &[Member]) -> String {
    let is_news = |member: &&Member| member.is_leader() && status.leader.as_ref() != Some(&member.id);
    match members.iter().find(is_news) {
        Some(Member { id, term: Some(term), .. }) if *term >= status.term => {
            format!(", as far as {} knows; {id} leads in term {term}", status.node)
        }
        _ => String::new(),
    }
}

fn member_table(members: &[Member]) -> String {
    let or_unknown = |text: Option<String>| text.unwrap_or_else(|| "?".to_owned());
    let rows = members.iter().map(|member| {
        [
            member.id.clone(),
            member.role.to_owned(),
            or_unknown(member.term.map(|term| term.to_string())),
            or_unknown(member.height.map(|height| height.to_string())),
            or_unknown(member.head.map(|head| hex::encode(&head[..6]))),
            member.source(),
        ]
    });
    let source = if members.iter().any(|member| member.via.is_some()) { "SECOND-HAND" } else { "" };
    table(["MEMBER", "ROLE", ">TERM", ">HEIGHT", "HEAD", source], rows)
}
