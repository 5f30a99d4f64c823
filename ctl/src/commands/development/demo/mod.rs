//! `bankctl demo`: a narrated tour on a temporary cluster. Every step is checked, so it doubles as a smoke test. On a
//! terminal, the cluster then stays up so that the user can explore the web UI.

mod steps;
mod tour;

use std::io::{IsTerminal, stdin, stdout};
use std::time::Instant;

use clap::Args;
use raftbank_ledger::Engine;
use serde_json::json;

use self::tour::{Tour, step_failed};
use super::dev::{Cluster, GenesisOptions, Options};
use crate::context::Context;
use crate::failure::Failure;
use crate::interrupt::StopSignals;
use crate::output::{Format, note};

/// `demo`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl demo\n  bankctl demo --engine paxos")]
pub struct DemoArgs {
    /// Keep the cluster's directory afterwards.
    #[arg(long)]
    keep: bool,
    /// Consensus engine: raft or paxos.
    #[arg(long, default_value_t)]
    engine: Engine,
}

/// Stops at the first failed check.
pub async fn run(context: &Context, args: DemoArgs) -> Result<(), Failure> {
    let out = context.out;
    let dir = std::env::temp_dir().join(format!("raftbank-demo-{}", std::process::id()));
    let started = Instant::now();
    out.tell(&out.bold("raftbank demo: three nodes and two relays, each in its own process"));
    let options = Options {
        nodes: Some(3),
        relays: Some(2),
        restart: true,
        genesis: GenesisOptions { engine: Some(args.engine), ..GenesisOptions::default() },
        // Scripts have no use for the web UI.
        http: stdin().is_terminal() && stdout().is_terminal() && out.format == Format::Table,
        ..Options::default()
    };
    let mut stop = StopSignals::listen()?;
    let cluster = Cluster::start(&dir, options).await?;
    let mut tour = Tour { cluster, out, step: 0 };
    let finished = tokio::select! {
        result = tour.run() => Some(result),
        () = stop.received() => None,
    };
    let has_failed = matches!(finished, Some(Err(_)));
    let result = finished.unwrap_or_else(|| Err(step_failed("interrupted")));
    if result.is_ok() {
        let seconds = started.elapsed().as_secs_f32();
        out.result(json!({ "ok": true, "steps": tour.step }), || {
            let held = out.green("all steps passed");
            format!("\n{held} in {seconds:.1} s\nnext: bankctl dev up starts a development cluster with a web UI")
        });
        tour.offer_web_ui(&mut stop).await;
    }
    tour.cluster.stop().await;
    if has_failed || args.keep {
        note(&format!("kept the cluster's directory and logs: {}", dir.display()));
    } else if let Err(error) = std::fs::remove_dir_all(&dir) {
        note(&format!("cannot remove {}: {error}", dir.display()));
    }
    result
}
