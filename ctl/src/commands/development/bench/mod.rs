//! `bankctl bench`: measures the throughput and latency of a running cluster.
//!
//! It opens and funds its own accounts, warms up for a second, then measures. Every counted request starts and ends
//! within the interval that throughput is computed from.

mod args;
mod generator;
mod measure;
mod pacer;
mod report;
mod sampler;
mod schedule;
mod setup;
mod stats;
mod workers;

use std::sync::Arc;
use std::time::Duration;

use raftbank_api::FailKind;
use raftbank_client::NodeClient;

pub use args::BenchArgs;

use self::generator::Template;
use self::report::announcement;
use self::sampler::Sampler;
use self::workers::LoadPlan;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::sockets::dev_dir_of;
use crate::output::note;
use crate::prompt;

/// The exit code reflects the most severe outcome of any request.
pub async fn run(context: &mut Context, args: BenchArgs) -> Result<(), Failure> {
    if cfg!(debug_assertions) {
        note("warning: this is an unoptimised build, so the results will be far too slow. Use cargo build --release");
    }
    context.node.connect().await?;
    let socket = context.node.socket().await;
    let sockets = match &context.sockets[..] {
        given @ [_, ..] if !context.is_directory_named => given.to_vec(),
        _ => vec![socket],
    };
    let asset = setup::asset(&context.node).await?;
    let run = format!("{:016x}", rand::random::<u64>());
    let plan = Arc::new(LoadPlan {
        mode: args.mode,
        sockets,
        clients: args.clients,
        batch: args.batch,
        rate: args.rate,
        time: Duration::from_secs(args.seconds.into()),
        timeout: context.node.timeout(),
        by: context.by.clone(),
        sampler: Sampler::new(args.skew, args.accounts),
        template: Template::new(&run, asset),
    });
    // Fail on an unreachable node before anything is written.
    for socket in &plan.sockets {
        NodeClient::new(socket, plan.timeout).connect().await?;
    }
    note(&announcement(&args, &plan, &run, asset));
    if !args.yes && !plan.sockets.iter().all(|socket| dev_dir_of(socket).is_some()) {
        let doubt =
            "this is not a development cluster, and the benchmark's accounts and money would stay in it for good";
        prompt::confirm(doubt, "Start the benchmark?", "to proceed, add --yes")?;
    }
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    let node = context.node.patient();
    tokio::select! {
        done = setup::run(&node, args.accounts, asset) => done?,
        _ = &mut interrupted => {
            let message = "interrupted during account setup; nothing was measured";
            let failure = Failure::new(FailKind::NotExecuted, "interrupted", message);
            return Err(failure.hint("run it again to resume the setup"));
        }
    }
    let measured = measure::run(&plan, interrupted).await?;
    context.out.result(measured.json(&args, &plan, &run), || measured.text(&args, &plan));
    measured.stats.result()
}
