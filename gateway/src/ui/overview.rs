//! The overview page: leader, replication lag, cut links, throughput and read latency.

use std::sync::Arc;

use axum::extract::State;
use axum::routing::get;
use axum::{Extension, Router};
use maud::{Markup, html};
use raftbank_client::api::Level;

use super::chart::Chart;
use super::fault_controls;
use super::layout::page;
use super::session::Visitor;
use super::status_poller::{SAMPLES_MAX, Sample, Snapshot, StatusPoller};
use super::topology;
use crate::app::App;

/// The most findings that are shown.
const FINDINGS_MAX: usize = 3;

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/", get(overview)).route("/live", get(live))
}

async fn overview(
    State(app): State<Arc<App>>,
    Extension(poller): Extension<Arc<StatusPoller>>,
    visitor: Visitor,
) -> Markup {
    let now = draw(&app, &visitor, &*poller.latest(&app).await);
    page(
        &visitor,
        "/",
        "Cluster",
        &html! {
            p #lost .says.bad hidden { "Lost the connection to the gateway. Reconnecting automatically." }
            div #live { (now) }
        },
    )
}

/// The part of the page that the browser refreshes every second.
async fn live(
    State(app): State<Arc<App>>,
    Extension(poller): Extension<Arc<StatusPoller>>,
    visitor: Visitor,
) -> Markup {
    draw(&app, &visitor, &*poller.latest(&app).await)
}

fn draw(app: &App, visitor: &Visitor, snapshot: &Snapshot) -> Markup {
    let has_controls = fault_controls::is_available(app, visitor);
    let bad = snapshot.findings.iter().filter(|finding| finding.level >= Level::Warning).take(FINDINGS_MAX);
    html! {
        @for finding in bad {
            p.says.bad {
                (finding.message)
                @if let Some(remedy) = &finding.remedy { br; span.faint { (remedy) } }
            }
        }
        div.two {
            section.card {
                h2 { (topology::summary(snapshot)) }
                @if !snapshot.members.is_empty() { (topology::draw(snapshot, has_controls)) }
            }
            section.card { (requests(snapshot)) (reads(snapshot)) }
        }
        section.card {
            div.table { table {
                thead { tr {
                    th { "Node" } th { "Role" } th.number { "Term" } th.number { "Height" } @if has_controls { th {} }
                } }
                tbody { @for member in &snapshot.members { tr {
                    th scope="row" { (member.id) }
                    td { (member.role) }
                    td.number { @if let Some(term) = member.term { (term) } @else { "–" } }
                    td.number { (member.height) }
                    @if has_controls { td.number { (fault_controls::isolate_button(visitor, snapshot, &member.id)) } }
                } } }
            } }
        }
        @if has_controls { (fault_controls::panel(visitor, snapshot)) }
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
    let (now, top) = (snapshot.samples.back().and_then(&text), highest.and_then(&text));
    let now = now.as_deref().unwrap_or("unknown");
    Chart { title, now, points: &points, ends: ["2 minutes ago", "now"], top: top.as_deref() }.draw()
}
