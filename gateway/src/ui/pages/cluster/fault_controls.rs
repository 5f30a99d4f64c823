//! Fault controls: cut and restore the links of a development cluster, and kill and start its nodes.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Redirect;
use axum::routing::post;
use axum::{Extension, Router};
use maud::{Markup, html};
use raftbank_client::api::{FailKind, LinkCommand, PartitionCommand};
use raftbank_client::ledger::Operation;
use raftbank_client::members::Member;
use raftbank_client::{ApiError, RelayClient, request, supervisor};
use raftbank_os::time::now_ms;
use serde::Deserialize;
use tokio::time::timeout;

use super::status_poller::{Snapshot, StatusPoller};
use super::topology::pairs;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Role;
use crate::ui::shared::layout::{guard, hidden};
use crate::ui::shared::session::{Submitted, Visitor};

/// The most nodes whose links are shown.
const NODES_MAX: usize = 9;
/// The key that "Isolate and write" sets. It moves no money, even if it does commit.
const TEST_KEY: &str = "isolated-write";
/// An isolated leader retries a write for this long. After that, healing no longer delivers it.
const WRITE_TIMEOUT: Duration = Duration::from_millis(700);
const SUPERVISOR_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
struct FaultForm {
    /// `cut`, `restore`, `heal`, `write` (after a cut), `kill` or `start`.
    what: String,
    #[serde(default)]
    one: String,
    #[serde(default)]
    other: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/links", post(change))
}

/// Whether the controls are enabled and this visitor may use them.
pub fn is_available(app: &App, visitor: &Visitor) -> bool {
    app.config.page.switchboard && !app.relays.is_empty() && visitor.caller.token.rights.need(Role::Operate).is_ok()
}

/// Whether `bankctl dev up` runs the nodes.
pub fn has_supervisor(app: &App) -> bool {
    !app.config.page.dev_socket.as_os_str().is_empty()
}

async fn change(
    State(app): State<Arc<App>>,
    Extension(poller): Extension<Arc<StatusPoller>>,
    Submitted(visitor, change): Submitted<FaultForm>,
) -> Result<Redirect, Problem> {
    visitor.caller.need(Role::Operate)?;
    let disabled = |why: &str| Err(Problem::new(StatusCode::FORBIDDEN, "no_switchboard", why));
    if !app.config.page.switchboard {
        return disabled("fault controls are for development clusters and are disabled: page.switchboard is false");
    }
    let FaultForm { what, one, other } = change;
    tracing::warn!(token = %visitor.caller.token.name, "fault injection from the web UI: {what:?} {one:?} {other:?}");
    let snapshot = poller.latest(&app).await;
    let done = match what.as_str() {
        "kill" | "start" if !has_supervisor(&app) => return disabled("only `bankctl dev up` can kill and start nodes"),
        "kill" | "start" => supervise(&app, &snapshot, &what, &one).await,
        "write" => {
            visitor.caller.see_all()?;
            isolate_and_write(&app, &visitor, &snapshot, &one, &other).await
        }
        _ => inject(&app, &what, &one, &other).await,
    };
    poller.refresh(&app).await;
    done?;
    Ok(Redirect::to("/"))
}

fn bad_form(message: impl Into<String>) -> ApiError {
    ApiError::new(FailKind::Usage, "bad_form", message)
}

/// The names of this gateway's nodes, also while all of them are down: `dev up` names their sockets after them.
fn local_names(app: &App) -> impl Iterator<Item = &str> {
    app.nodes.iter().filter_map(|(socket, _)| socket.file_stem()?.to_str())
}

/// Has `dev up` kill or start a node. It could do the same to a relay or to this gateway, so the name is checked.
async fn supervise(app: &App, snapshot: &Snapshot, action: &str, node: &str) -> Result<(), ApiError> {
    let members = snapshot.members.iter().map(|member| member.id.as_str());
    if !members.chain(local_names(app)).any(|name| name == node) {
        return Err(bad_form("this is not a node of the cluster"));
    }
    // A second click has nothing left to do.
    if snapshot.stopped.iter().any(|name| name == node) == (action == "kill") {
        return Ok(());
    }
    let request = format!("{action} {node}");
    match timeout(SUPERVISOR_TIMEOUT, supervisor::send(&app.config.page.dev_socket, &request)).await {
        Ok(Ok(response)) if response == "ok" => Ok(()),
        Ok(Ok(response)) if !response.is_empty() => Err(bad_form(response)),
        _ => Err(ApiError::new(FailKind::NotExecuted, "unreachable", "`bankctl dev up` does not respond")),
    }
}

/// An isolated leader steps down within an election timeout, which is too short for a person to reach it with a write.
async fn isolate_and_write(
    app: &App,
    visitor: &Visitor,
    snapshot: &Snapshot,
    leader: &str,
    others: &str,
) -> Result<(), ApiError> {
    let (at, _) = snapshot.node(leader).ok_or_else(|| bad_form("this node does not respond"))?;
    let node = app.nodes[*at].1.within(WRITE_TIMEOUT).on_behalf_of(visitor.caller.token.name.as_str());
    let id = raftbank_client::request_id(&format!("{TEST_KEY}-{}", now_ms()))?;
    let write = request(id, None, Operation::Put { key: TEST_KEY.into(), value: leader.into() })?;
    inject(app, "cut", leader, others).await?;
    match node.write(&write).await {
        Err(error) if error.kind == FailKind::Unknown => Ok(()),
        Err(error) if error.kind == FailKind::NotExecuted => {
            Err(bad_form(format!("{leader} is isolated, but no longer led when the write arrived; heal and try again")))
        }
        result => result.map(drop),
    }
}

/// A fault that is set at one relay applies to all of them.
async fn inject(app: &App, what: &str, one: &str, other: &str) -> Result<(), ApiError> {
    let mut failed = ApiError::new(FailKind::Usage, "no_relay", "no relay is configured in bank.relays");
    for relay in &app.relays {
        match apply(relay, what, one, other).await {
            Err(error) if error.kind == FailKind::NotExecuted => failed = error,
            result => return result,
        }
    }
    Err(failed)
}

/// Applies a change at one relay. `other` can be a comma-separated list of nodes.
async fn apply(relay: &RelayClient, what: &str, one: &str, other: &str) -> Result<(), ApiError> {
    match what {
        "cut" => cut(relay, one, other.split(',').take(NODES_MAX).collect()).await?,
        "restore" => {
            // A partition can only be healed as a whole, so cuts take its place.
            let groups = relay.partition(PartitionCommand::Show).await?.groups;
            let group_of = |node: &str| groups.iter().position(|group| group.iter().any(|name| name == node));
            if group_of(one) != group_of(other) {
                for (first, second) in pairs(groups.len()) {
                    for node in &groups[first] {
                        cut(relay, node, groups[second].iter().map(String::as_str).collect()).await?;
                    }
                }
                relay.partition(PartitionCommand::Heal).await?;
            }
            relay.link(LinkCommand::Restore { a: one.to_owned(), b: other.to_owned() }).await?;
        }
        "heal" => {
            relay.partition(PartitionCommand::Heal).await?;
            relay.link(LinkCommand::Clear).await?;
        }
        _ => return Err(bad_form("unknown fault action")),
    }
    Ok(())
}

async fn cut(relay: &RelayClient, node: &str, others: Vec<&str>) -> Result<(), ApiError> {
    for other in others {
        relay.link(LinkCommand::Cut { a: node.to_owned(), b: other.to_owned(), one_way: false, for_ms: None }).await?;
    }
    Ok(())
}

/// A button that sends one change.
fn button(visitor: &Visitor, id: &str, [what, one, other]: [&str; 3], label: &Markup) -> Markup {
    html! {
        form method="post" action="/links" {
            (guard(visitor))
            (hidden(&[("what", what), ("one", one), ("other", other)]))
            button.small id=(id) { (label) }
        }
    }
}

/// The buttons that act on one member.
pub fn node_buttons(app: &App, visitor: &Visitor, snapshot: &Snapshot, member: &Member) -> Markup {
    let node = member.id.as_str();
    let others = snapshot.members.iter().map(|member| member.id.as_str()).filter(|id| *id != node);
    let others = others.collect::<Vec<_>>().join(",");
    let can_write = member.is_leader() && member.via.is_none() && visitor.caller.token.rights.sees_all();
    html! {
        @if has_supervisor(app) { (process_button(visitor, snapshot, node)) }
        @if !others.is_empty() {
            (button(visitor, &format!("apart-{node}"), ["cut", node, &others], &html! { "Isolate" }))
            @if can_write {
                (button(visitor, &format!("write-{node}"), ["write", node, &others], &html! { "Isolate and write" }))
            }
        }
    }
}

fn process_button(visitor: &Visitor, snapshot: &Snapshot, node: &str) -> Markup {
    let (what, label) =
        if snapshot.stopped.iter().any(|name| name == node) { ("start", "Start") } else { ("kill", "Kill") };
    button(visitor, &format!("{what}-{node}"), [what, node, ""], &html! { (label) span { " " (node) } })
}

/// The button that ends all network faults.
pub fn heal_button(visitor: &Visitor) -> Markup {
    button(visitor, "heal", ["heal", "", ""], &html! { "Heal all" })
}

/// One button per link.
pub fn panel(app: &App, visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    let members = &snapshot.members[..snapshot.members.len().min(NODES_MAX)];
    let is_blocked = |from, to| snapshot.faults.as_ref().is_some_and(|faults| faults.is_cut(from, to));
    html! {
        section.card {
            h2 { "Fault controls" }
            div.links {
                @if members.is_empty() && has_supervisor(app) {
                    @for node in local_names(app) { (process_button(visitor, snapshot, node)) }
                }
                @for (one, other) in pairs(members.len()) {
                    @let one = members[one].id.as_str();
                    @let other = members[other].id.as_str();
                    @let is_cut = is_blocked(one, other) || is_blocked(other, one);
                    @let label = html! { (if is_cut { "Restore " } else { "Cut " }) (one) " – " (other) };
                    @let what = if is_cut { "restore" } else { "cut" };
                    (button(visitor, &format!("link-{one}-{other}"), [what, one, other], &label))
                }
            }
            p.faint {
                "Click a link in the diagram, or its button, to cut it and watch the failover. "
                @if visitor.caller.token.rights.sees_all() {
                    "“Isolate and write” cuts off the leader and at once sends it a write that moves no money. "
                    "When you heal the links, its record is replaced if the others have elected a leader, and may "
                    "commit if they have not."
                }
            }
        }
    }
}
