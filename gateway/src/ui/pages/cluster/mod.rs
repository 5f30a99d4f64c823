//! The Cluster page: leader, members, logs, cut links, throughput and read latency.

mod chart;
mod consensus_history;
mod fault_controls;
mod logs;
pub mod status_poller;
mod topology;

use std::sync::Arc;

use axum::extract::State;
use axum::routing::get;
use axum::{Extension, Router};
use maud::{Markup, html};
use raftbank_client::api::Level;
use raftbank_client::ledger::Hash;

use self::chart::Chart;
use self::status_poller::{SAMPLES_MAX, Sample, Snapshot, StatusPoller};
use super::chain::short_hash;
use crate::app::App;
use crate::ui::shared::layout::page;
use crate::ui::shared::session::{LoggedIn, Visitor};

/// The most findings that are shown.
const FINDINGS_MAX: usize = 3;

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/", get(overview)).route("/live", get(live)).merge(fault_controls::router())
}

async fn overview(
    State(app): State<Arc<App>>,
    Extension(poller): Extension<Arc<StatusPoller>>,
    LoggedIn(visitor): LoggedIn,
) -> Markup {
    let now = draw(&app, &visitor, &*poller.latest(&app).await);
    page(
        &visitor,
        "/",
        "Cluster",
        &html! {
            p #lost .says.bad hidden { "Lost the connection to the gateway, so this page is out of date. Reconnecting." }
            p #failed .says.bad role="alert" hidden {}
            div #live { (now) }
        },
    )
}

/// The part of the page that the browser refreshes every second.
async fn live(
    State(app): State<Arc<App>>,
    Extension(poller): Extension<Arc<StatusPoller>>,
    LoggedIn(visitor): LoggedIn,
) -> Markup {
    draw(&app, &visitor, &*poller.latest(&app).await)
}

fn draw(app: &App, visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    let has_controls = fault_controls::is_available(app, visitor);
    let verdict = &snapshot.verdict;
    let tone = match verdict.spare_voters {
        None => "bad",
        Some(0) if verdict.voters > 1 => "open",
        Some(_) => "good",
    };
    let sees_all = visitor.caller.token.rights.sees_all();
    let network = html! {
        section.card {
            h2 { "Network" }
            @if !snapshot.members.is_empty() { (topology::draw(snapshot, has_controls)) }
            p.faint.caption { (topology::summary(snapshot)) }
        }
    };
    // Whatever grows during a failover comes after the controls, so that no button moves under the pointer.
    html! {
        div #verdict .says.(tone).steady[has_controls] {
            p { strong { (verdict.availability.word()) ":" } " " (verdict.explanation) }
            @if has_controls { (fault_controls::heal_button(visitor)) }
        }
        @if !has_controls { (findings(app, snapshot)) }
        @if has_controls {
            div.bench {
                div.two { (network) (members(app, visitor, snapshot)) }
                (fault_controls::panel(app, visitor, snapshot))
                @if sees_all { (logs::table(snapshot)) }
            }
            @if sees_all { (logs::elections(visitor, snapshot)) }
        } @else {
            div.two { (network) (members(app, visitor, snapshot)) }
            @if sees_all { div.two.unequal { (logs::table(snapshot)) (logs::elections(visitor, snapshot)) } }
        }
        @if has_controls { (findings(app, snapshot)) }
        div.two { section.card { (requests(snapshot)) } section.card { (reads(snapshot)) } }
    }
}

fn findings(app: &App, snapshot: &Snapshot) -> Markup {
    let bad = snapshot.findings.iter().filter(|finding| finding.level >= Level::Warning).take(FINDINGS_MAX);
    html! {
        div.findings { @for finding in bad {
            p.says.bad {
                (finding.message)
                // A remedy is about units and machines, which a development cluster lacks.
                @if !app.config.page.switchboard && let Some(remedy) = &finding.remedy { br; span.faint { (remedy) } }
            }
        } }
    }
}

fn members(app: &App, visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    let has_controls = fault_controls::is_available(app, visitor);
    let sees_all = visitor.caller.token.rights.sees_all();
    let engine = snapshot.nodes.iter().map(|(_, node)| node.consensus.engine.as_str()).next();
    let known = |number: Option<u64>| html! { @if let Some(number) = number { (number) } @else { "–" } };
    html! {
        section.card {
            div.row { h2 { "Members" } @if let Some(engine) = engine { span.faint { "Engine: " (engine) } } }
            div.table { table.members.steady[has_controls] {
                thead { tr {
                    th { "Node" } th { "Role" } th.number { "Term" } th.number { "Height" }
                    @if sees_all { th.wide { "Head" } }
                } }
                @for member in &snapshot.members { tbody {
                    @let source = html! { span.faint { (member.source()) } };
                    tr {
                        th scope="row" { (member.id) }
                        td { (member.role) @if let Some(why) = member.trouble() { ", " (why) } @if !has_controls { (source) } }
                        td.number { (known(member.term)) }
                        td.number { (known(member.height)) }
                        @if sees_all { td.wide { @if let Some(head) = member.head { (short_hash(Hash(head), 6)) } } }
                    }
                    @if has_controls { tr.controls {
                        td colspan="4" { div.row {
                            (fault_controls::node_buttons(app, visitor, snapshot, member)) (source)
                        } }
                    } }
                } }
            } }
        }
    }
}

fn requests(snapshot: &Snapshot) -> Markup {
    let now = |sample: &Sample| sample.requests.map(|rate| format!("{rate:.0}"));
    sample_chart(snapshot, "Requests committed per second", |sample| sample.requests, now)
}

fn reads(snapshot: &Snapshot) -> Markup {
    let now = |sample: &Sample| sample.read_ms.map(|ms| format!("{ms:.1} ms"));
    sample_chart(snapshot, "Linearizable read latency", |sample| sample.read_ms, now)
}

fn sample_chart(
    snapshot: &Snapshot,
    title: &str,
    value: impl Fn(&Sample) -> Option<f64>,
    text: impl Fn(&Sample) -> Option<String>,
) -> Markup {
    // Pad on the left, so that the newest sample is always at the right edge.
    let missing = SAMPLES_MAX - snapshot.samples.len();
    let points = (0..missing).map(|_| None).chain(snapshot.samples.iter().map(&value));
    let points: Vec<(f64, Option<f64>)> = (0_u32..).map(f64::from).zip(points).collect();
    let highest =
        snapshot.samples.iter().max_by(|one, other| value(one).unwrap_or(0.0).total_cmp(&value(other).unwrap_or(0.0)));
    let now = snapshot.samples.back().and_then(&text);
    let top = highest.and_then(&text);
    let now = now.as_deref().unwrap_or("unknown");
    Chart { title, now, points: &points, ends: ["2 minutes ago", "now"], top: top.as_deref() }.draw()
}
