//! Fault controls: cut and restore links between the nodes of a development cluster.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Redirect;
use axum::routing::post;
use maud::{Markup, html};
use raftbank_client::api::{FailKind, LinkCommand, PartitionCommand};
use raftbank_client::{ApiError, RelayClient};
use serde::Deserialize;

use super::error_page::ErrorPage;
use super::layout::guard;
use super::session::{Submitted, Visitor};
use super::status_poller::Snapshot;
use super::topology::pairs;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Role;

/// The most nodes whose links are shown.
const NODES_MAX: usize = 9;

#[derive(Deserialize)]
struct FaultForm {
    /// `cut`, `restore` or `heal`.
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

async fn change(
    State(app): State<Arc<App>>,
    Submitted(visitor, change): Submitted<FaultForm>,
) -> Result<Redirect, ErrorPage> {
    visitor.caller.need(Role::Operate)?;
    if !app.config.page.switchboard {
        let why = "fault controls are for development clusters and are disabled: page.switchboard is false";
        return Err(Problem::new(StatusCode::FORBIDDEN, "no_switchboard", why).into());
    }
    let FaultForm { what, one, other } = change;
    tracing::warn!(token = %visitor.caller.token.name, "fault injection from the web UI: {what} {one} {other}");
    let mut failed = ApiError::new(FailKind::Usage, "no_relay", "no relay is configured in bank.relays");
    // A fault set at one relay applies to all of them.
    for relay in &app.relays {
        match apply(relay, &what, &one, &other).await {
            Ok(()) => return Ok(Redirect::to("/")),
            Err(error) if error.kind == FailKind::NotExecuted => failed = error,
            Err(error) => return Err(error.into()),
        }
    }
    Err(failed.into())
}

/// Applies a change at one relay. `other` can be a comma-separated list of nodes.
async fn apply(relay: &RelayClient, what: &str, one: &str, other: &str) -> Result<(), ApiError> {
    match what {
        "cut" => {
            for b in other.split(',').take(NODES_MAX) {
                let (a, b) = (one.to_owned(), b.to_owned());
                relay.link(LinkCommand::Cut { a, b, one_way: false, for_ms: None }).await?;
            }
        }
        "restore" => {
            relay.link(LinkCommand::Restore { a: one.to_owned(), b: other.to_owned() }).await?;
            // A `bankctl partition` could also be separating them.
            relay.partition(PartitionCommand::Heal).await?;
        }
        "heal" => {
            relay.partition(PartitionCommand::Heal).await?;
            relay.link(LinkCommand::Clear).await?;
        }
        _ => return Err(ApiError::new(FailKind::Usage, "bad_form", "unknown fault action")),
    }
    Ok(())
}

/// A button that sends one change.
fn button(visitor: &Visitor, id: &str, [what, one, other]: [&str; 3], label: &Markup) -> Markup {
    html! {
        form method="post" action="/links" {
            (guard(visitor))
            input type="hidden" name="what" value=(what);
            input type="hidden" name="one" value=(one);
            input type="hidden" name="other" value=(other);
            button.small id=(id) { (label) }
        }
    }
}

/// A button that cuts all links of a node.
pub fn isolate_button(visitor: &Visitor, snapshot: &Snapshot, node: &str) -> Markup {
    let others: Vec<&str> = snapshot.members.iter().map(|member| member.id.as_str()).filter(|id| *id != node).collect();
    button(visitor, &format!("apart-{node}"), ["cut", node, &others.join(",")], &html! { "Isolate" })
}

/// One button per link.
pub fn panel(visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    let members = &snapshot.members[..snapshot.members.len().min(NODES_MAX)];
    let is_blocked = |from, to| snapshot.faults.as_ref().is_some_and(|faults| faults.is_cut(from, to));
    html! {
        section.card {
            div.row {
                h2 { "Fault controls" }
                @if snapshot.faults.as_ref().is_some_and(super::status_poller::Faults::any) {
                    (button(visitor, "heal", ["heal", "", ""], &html! { "Heal all" }))
                }
            }
            p.faint { "Click a link in the diagram, or a button below, to cut it and watch the failover." }
            div.row {
                @for (one, other) in pairs(members.len()) {
                    @let (one, other) = (members[one].id.as_str(), members[other].id.as_str());
                    @let is_cut = is_blocked(one, other) || is_blocked(other, one);
                    @let label = html! { (if is_cut { "Restore " } else { "Cut " }) (one) " – " (other) };
                    @let what = if is_cut { "restore" } else { "cut" };
                    (button(visitor, &format!("link-{one}-{other}"), [what, one, other], &label))
                }
            }
        }
    }
}
