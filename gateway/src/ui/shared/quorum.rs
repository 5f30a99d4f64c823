//! Lets pages say at once that the cluster has no quorum, where a read would wait for its timeout.

use std::time::{Duration, Instant};

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::Consistency;
use tokio::time::{sleep, timeout};

use crate::app::App;
use crate::problem::Problem;

/// The code of [`no_quorum`].
pub const NO_QUORUM: &str = "no_quorum";
/// Longer than an ordinary election, and than a read from a node's own state.
pub const PATIENCE: Duration = Duration::from_millis(600);

/// Lets the node catch up with the quorum, and returns the consistency of the reads that rely on that.
///
/// # Errors
/// There is none.
pub async fn catch_up(app: &App) -> Result<Consistency, Problem> {
    let began = Instant::now();
    loop {
        let consistency = app.try_catch_up().await;
        if !consistency.is_stale() {
            return Ok(consistency);
        }
        if began.elapsed() >= PATIENCE {
            return Err(no_quorum());
        }
        sleep(PATIENCE / 8).await;
    }
}

/// Runs a lookup that needs a quorum only if the node lacks what it looks for.
pub async fn look_up<T>(freshness: Consistency, read: impl Future<Output = Result<T, Problem>>) -> Result<T, Problem> {
    if freshness.is_stale() { timeout(PATIENCE, read).await.map_err(|_| no_quorum())? } else { read.await }
}

fn no_quorum() -> Problem {
    let why = "this gateway cannot reach a quorum, so it can neither show current figures nor execute anything";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, NO_QUORUM, why)
}

/// The warning on a page that no quorum has confirmed.
pub fn stale_notice(is_stale: bool) -> Markup {
    html! { @if is_stale {
        p #stale .says.open role="status" {
            "Possibly stale: this gateway's node cannot reach a quorum, so recent payments, refunds and captures may "
            "be missing. See the " a href="/" { "Cluster page" } "."
        }
    } }
}
