//! `status`: says whether the cluster works, and then shows its members, the findings and one node in detail.

mod watch;

use std::time::{Duration, Instant};

use clap::Args;
use raftbank_api::member_health::LeaderReport;
use raftbank_api::relay_list::SPLIT;
use raftbank_api::{FailKind, Finding, Level, MemberPart, RelayConnection, StatusReply, StorageReply, codes};
use raftbank_client::availability::{Availability, Verdict};
use raftbank_client::bodies::{FindingBody, StatusBody, StorageBody};
use raftbank_client::members::{self, Member};
use raftbank_client::words::counted;
use raftbank_os::time::now_ms;
use serde_json::{Value, json};

use crate::context::Context;
use crate::dev_advice;
use crate::failure::Failure;
use crate::local::{diagnosis, host};
use crate::output::describe::bytes;
use crate::output::fit::{Window, wrapped};
use crate::output::maintenance::{last_backup, last_scrub};
use crate::output::{Out, table};
use crate::survey::{self, Survey};

/// The minimum time for diagnosing an unreachable node, even if the request used up the timeout.
const DIAGNOSIS_TIMEOUT_MIN: Duration = Duration::from_millis(100);
/// The sizes come from the node's disk, and `status` must still work when that hangs.
const STORAGE_WAIT: Duration = Duration::from_secs(2);
/// Of the first column of the findings and the details.
const LABEL_WIDTH: usize = 9;

/// `status`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The first word is the verdict: Available if a leader has a quorum, Unavailable if no node can gather a quorum, or \
Unknown if the nodes that were asked cannot tell.

Asks every node on this machine, unless --node, --socket or BANKCTL_SOCKET selects some. The row of any other member \
is what a node last heard from it, and is marked.

Examples:
  bankctl status
  bankctl status --node n2      # only what n2 knows
  bankctl status --watch
  bankctl status --check --json")]
pub struct StatusArgs {
    /// Exit with code 4 unless the cluster is available, or if the old cluster runs again after a recovery.
    #[arg(long)]
    check: bool,
    /// Refresh every second until Ctrl-C.
    #[arg(long, conflicts_with = "check")]
    watch: bool,
}

pub async fn run(context: &mut Context, args: StatusArgs) -> Result<(), Failure> {
    if args.watch {
        return watch::run(context).await;
    }
    let report = context.with_spinner(Report::read(context, args.check)).await?;
    context.say_served_by(&report.survey.clients[0].socket().await);
    report.print(context.out);
    if args.check && !report.passes_check() {
        return Err(Failure::printed(FailKind::NotExecuted));
    }
    Ok(())
}

/// The cluster, and the details of the first node that responds.
struct Report {
    survey: Survey,
    storage: Option<StorageReply>,
}

impl Report {
    async fn read(context: &Context, needs_confirmation: bool) -> Result<Self, Failure> {
        let mut survey = take_survey(context).await?;
        if needs_confirmation && survey.verdict.availability == Availability::Available {
            survey = confirm(survey, context).await?;
        }
        for (node, client) in survey.nodes.iter_mut().zip(&survey.clients) {
            survey.verdict.clarify(&node.node, &mut node.findings);
            dev_advice::adapt(&mut node.findings, &client.socket().await);
        }
        let storage = survey.clients[0].within(context.timeout.min(STORAGE_WAIT)).storage().await.ok();
        Ok(Self { survey, storage })
    }

    fn passes_check(&self) -> bool {
        let mut findings = self.survey.nodes.iter().flat_map(|node| &node.findings);
        let is_split = findings.any(|finding| finding.check == SPLIT);
        self.survey.verdict.availability == Availability::Available && !is_split
    }

    fn print(&self, out: Out) {
        let Survey { nodes, verdict, .. } = &self.survey;
        let node = &nodes[0];
        let mut object = as_json(node, self.storage.as_ref());
        // CSV has a row for each member of `members`, and no place for these.
        if out.is_json() {
            object["availability"] = json!(verdict.availability.word().to_lowercase());
            object["fault_tolerance"] = json!(verdict.fault_tolerance);
            object["nodes"] = members::merge(nodes).iter().map(|member| member_json(member, nodes)).collect();
            for list in ["members", "nodes"] {
                add_health(&mut object[list], members::newest_report(nodes));
            }
            object["engine"] = json!(node.consensus.engine);
            object["vote"] = json!(node.consensus.vote);
        }
        out.result(object, || self.text(out));
    }

    /// A terminal must not scroll the verdict away, so the details give way first, and then the repeated findings.
    fn text(&self, out: Out) -> String {
        let Survey { nodes, verdict, .. } = &self.survey;
        let members = members::merge(nodes);
        let verdict = verdict_text(verdict, out);
        let table = member_table(&members);
        let details = details(&nodes[0], &members, self.storage.as_ref(), out);
        let whole = paragraphs([&verdict, &table, &findings_text(nodes, Repeats::Shown, out), &details]);
        let fits = |text: &str| Window::of_stdout().is_none_or(|window| window.height_of(text) < window.rows);
        if fits(&whole) {
            return whole;
        }
        let findings = findings_text(nodes, Repeats::Hidden, out);
        let brief = paragraphs([&verdict, &table, &findings, "For more details: bankctl status | less"]);
        if fits(&brief) { brief } else { paragraphs([&brief, &verdict]) }
    }
}

fn paragraphs<const N: usize>(all: [&str; N]) -> String {
    all.into_iter().filter(|paragraph| !paragraph.is_empty()).collect::<Vec<_>>().join("\n\n")
}

/// Whether to show a problem again for each further node that has it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeats {
    Shown,
    Hidden,
}

/// Nodes believe in their leader for an election timeout after a fault. A read through the quorum exposes that.
async fn confirm(survey: Survey, context: &Context) -> Result<Survey, Failure> {
    let node = survey.closest_to_leader().expect("an available cluster has a leader");
    let node = if context.has_default_timeout { node.paced() } else { node.clone() };
    if node.has_quorum().await {
        return Ok(survey);
    }
    let newest_term = |survey: &Survey| survey.nodes.iter().map(|node| node.term).max();
    let mut again = take_survey(context).await?;
    // A leader that was elected meanwhile has just had a quorum.
    if again.verdict.availability == Availability::Available && newest_term(&again) <= newest_term(&survey) {
        again.verdict = Verdict::unknown("there is a leader, but no quorum has confirmed it in time.");
    }
    Ok(again)
}

/// If no node responds, diagnoses the cause from the local installation.
async fn take_survey(context: &Context) -> Result<Survey, Failure> {
    let started = Instant::now();
    let asked = survey::sockets(context);
    let survey = match Survey::take(&asked, context.timeout).await {
        Err(error) if error.code == codes::UNREACHABLE => {
            let left = context.timeout.saturating_sub(started.elapsed()).max(DIAGNOSIS_TIMEOUT_MIN);
            let absence = diagnosis::diagnose(&asked[0], host::root(), left).await;
            let message = format!("no response from a node at {}: {}", asked[0].display(), absence.message);
            return Err(Failure { next: absence.next, ..Failure::new(error.kind, absence.code, message) });
        }
        survey => survey?,
    };
    if survey.has_strangers {
        // If other commands refuse these sockets, this one gives the same error.
        context.node.connect().await?;
    }
    Ok(survey)
}

/// The role is under `state`, because scripts search the whole output for `"role":"leader"` to learn their node's own.
fn member_json(member: &Member, nodes: &[StatusReply]) -> Value {
    let mut row = json!({
        "id": member.id, "state": member.role, "term": member.term, "height": member.height,
        "head": member.head.map(hex::encode),
        "via": member.via.as_ref().map(|via| &via.node),
        "age_ms": member.via.as_ref().and_then(|via| via.age_ms),
    });
    if let Some(own) = nodes.iter().find(|node| node.node == member.id) {
        row["findings"] = json!(own.findings.iter().map(FindingBody::from).collect::<Vec<_>>());
    }
    row
}

/// Adds the leader's decision to each row of a JSON array of members.
pub fn add_health(rows: &mut Value, report: Option<&LeaderReport>) {
    let Some(report) = report else { return };
    for row in rows.as_array_mut().into_iter().flatten() {
        if let Some(health) = report.members.iter().find(|health| row["id"] == health.name) {
            row["working"] = json!(health.is_working());
            row["lag_ms"] = json!(health.lag_ms);
            row["out_of_space"] = json!(health.is_out_of_space());
        }
    }
}

/// The object of `-o json`.
pub fn as_json(status: &StatusReply, storage: Option<&StorageReply>) -> Value {
    let mut object = json!(StatusBody::from(status));
    object["storage"] = json!(storage.map(StorageBody::from));
    object["condition"] = json!(condition(status));
    object
}

/// Returns the `condition` field, a one-word predecessor of `findings` that existing scripts read.
fn condition(status: &StatusReply) -> Option<&'static str> {
    let is_joining = status.members.iter().any(|member| member.id == status.node && member.part == MemberPart::Joining);

    if is_joining {
        Some("rejoining")
    } else if status.findings.iter().any(|finding| finding.blames("clock.offset", &status.node)) {
        Some("clock_skew")
    } else if status.members.len() > 1 && !status.relays.iter().any(|relay| relay.connected) {
        Some("no_relay")
    } else {
        None
    }
}

fn verdict_text(verdict: &Verdict, out: Out) -> String {
    let word = format!("{}:", verdict.availability.word());
    let word = if verdict.availability == Availability::Available { out.green(&word) } else { out.red(&word) };
    wrapped(format!("{word} {}", verdict.explanation), 0)
}

fn findings_text(nodes: &[StatusReply], repeats: Repeats, out: Out) -> String {
    let mut lines = Vec::new();
    for (at, node) in nodes.iter().enumerate() {
        let findings = node.findings.iter().filter(|finding| at == 0 || is_news(finding, &nodes[..at], repeats));
        for (place, finding) in findings.enumerate() {
            if place == 0 {
                lines.push(format!("As seen from {}:", node.node));
            }
            lines.push(wrapped(format!("{}  {}", out.level(finding.level), finding.message), LABEL_WIDTH));
            lines.extend(finding.remedy.as_ref().map(|remedy| remedy_text(remedy)));
        }
    }
    lines.join("\n")
}

/// A remedy that is only a command stays on one line, so that it can be pasted.
fn remedy_text(remedy: &str) -> String {
    let line = format!("{:LABEL_WIDTH$}-> {remedy}", "");
    if remedy.starts_with("bankctl ") { line } else { wrapped(line, LABEL_WIDTH + 3) }
}

/// Whether a further node's finding is worth its lines. All nodes give the same warnings about the cluster and its relays.
fn is_news(finding: &Finding, earlier: &[StatusReply], repeats: Repeats) -> bool {
    let is_shared = finding.check.starts_with("cluster.") || finding.check.starts_with("relay.");
    let is_shown = earlier.iter().flat_map(|node| &node.findings).any(|shown| shown.check == finding.check);
    match finding.level {
        Level::Problem if repeats == Repeats::Shown => true,
        Level::Problem | Level::Warning => !(is_shared && is_shown),
        Level::Note | Level::Ok => false,
    }
}

fn details(node: &StatusReply, members: &[Member], storage: Option<&StorageReply>, out: Out) -> String {
    let status = &node;
    let leader = status.leader.clone().unwrap_or_else(|| out.red("none"));
    let mut lines = vec![
        format!("node     {} ({})", out.bold(&status.node), status.role.as_str()),
        format!("leader   {leader}, term {}{}", status.term, other_leader(status, members)),
    ];
    let vote = node.consensus.vote.as_ref().map_or_else(|| "none".to_owned(), |member| format!("for {member}"));
    lines.push(format!("vote     {vote} in term {}", status.term));
    lines.push(format!("engine   {}", node.consensus.engine));
    lines.extend([
        format!("head     height {}, {}", status.height, hex::encode(status.head)),
        format!("cluster  {}", hex::encode(status.cluster_id)),
        format!("software {}, up {} s", status.software, status.uptime_ms / 1_000),
    ]);
    if let Some(storage) = storage {
        lines.push(format!("storage  log {}, index {}", bytes(storage.log_bytes), bytes(storage.index_bytes)));
        lines.push(format!("scrub    {}", last_scrub(storage, now_ms())));
        lines.push(format!("backup   {}", last_backup(storage, now_ms())));
    }
    if status.pending > 0 {
        lines.push(format!("pending  {}", counted(status.pending, "request")));
    }
    let relay = |relay: &RelayConnection| {
        let state = if relay.connected { "connected".to_owned() } else { out.red("not connected") };
        format!("relay    {}, {state}", relay.address)
    };
    lines.extend(status.relays.iter().map(relay));
    lines.into_iter().map(|line| wrapped(line, LABEL_WIDTH)).collect::<Vec<_>>().join("\n")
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
            member.trouble().map_or_else(|| member.role.to_owned(), |trouble| format!("{}, {trouble}", member.role)),
            or_unknown(member.term.map(|term| term.to_string())),
            or_unknown(member.height.map(|height| height.to_string())),
            or_unknown(member.head.map(|head| hex::encode(&head[..6]))),
            member.source(),
        ]
    });
    let source = if members.iter().any(|member| member.via.is_some()) { "SECOND-HAND" } else { "" };
    table(["MEMBER", "ROLE", ">TERM", ">HEIGHT", "HEAD", source], rows)
}
