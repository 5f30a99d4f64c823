//! `doctor`: checks an installation's files and daemons, and reports each problem with its remedy.
//!
//! Each subject has its own file. All checks run concurrently, within the timeout, and change nothing. Whatever this
//! user may not read is a note, not a failure.

pub mod backup;
mod backup_space;
pub mod blinding;
mod clock;
mod cluster;
mod config;
mod data_dir;
mod disk;
mod reachable;
mod relay;
pub mod scrub;
mod services;
mod syncs;
#[cfg(test)]
mod tests;
mod tokens;
mod units;
mod view;

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use raftbank_api::{FailKind, Finding, Level, codes};
use raftbank_client::bodies::FindingBody;
use raftbank_os::time::now_ms;
use serde_json::{Value, json};

pub use self::view::{ConfigArgs, HostView};
use crate::context::Context;
use crate::dev_advice;
use crate::failure::Failure;
use crate::local::diagnosis::CHECK_DISK;
use crate::local::in_time;
use crate::output::{self, Out};

/// The share of the timeout for the daemons' responses, and again for each check, so that both fit.
const PART_OF_TIMEOUT: f64 = 0.45;

/// `doctor`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl doctor                                # run as root for the most complete results
  bankctl --socket bank/n1.sock doctor          # a cluster started by `bankctl dev up --dir bank`
  bankctl -o json doctor --config /etc/raftbank/raftbankd.toml

Exit codes: 0 no problems (there may be warnings), 1 problems found, 2 usage error.")]
pub struct DoctorArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Internal: only measure syncs in this directory, for a parent process
    #[arg(long, hide = true, value_name = "DIR")]
    measure_syncs: Option<PathBuf>,
}

/// Fails if any check finds a problem.
pub async fn run(context: &mut Context, args: DoctorArgs) -> Result<(), Failure> {
    if let Some(dir) = &args.measure_syncs {
        output::line(&syncs::measure_for_parent(dir, context.timeout).to_string());
        return Ok(());
    }
    let limit = context.timeout.mul_f64(PART_OF_TIMEOUT);
    let view = HostView::gather(context, &args.config, limit).await;
    let socket = view.paths.socket.clone();
    let mut findings = examine(Arc::new(view)).await;
    dev_advice::adapt(&mut findings, &socket);
    context.out.result(as_json(&findings), || as_text(&findings, context.out));
    if has_problem(&findings) { Err(Failure::printed(FailKind::Internal)) } else { Ok(()) }
}

/// Runs all checks, and returns their findings in display order.
pub async fn examine(view: Arc<HostView>) -> Vec<Finding> {
    let (installation, (config, cluster_id), data_dir, mut disk, syncs, clock, relay, units, tokens) = tokio::join!(
        check_files(&view, "config.install", config::installation),
        config::check(&view),
        check_files(&view, "data.folder", data_dir::check),
        check_files(&view, "disk.type", disk::check),
        syncs::check(&view),
        clock::check(&view),
        relay::check(&view),
        units::check(&view),
        tokens::check(&view),
    );
    disk.extend(syncs);
    let mut cluster = cluster::check(&view, cluster_id.as_deref());
    // The remedies for missing configuration and data would start an empty ledger.
    if view.why.as_ref().is_some_and(|why| why.code == crate::local::diagnosis::UNFINISHED) {
        return [cluster, installation, disk, clock].concat();
    }
    // The remedies for a clone's relay and units would make a second ledger with production's identity.
    let fenced = view.node_findings("node.copy");
    if !fenced.is_empty() {
        return [view.node_findings("cluster.forked"), fenced, disk, clock].concat();
    }
    // The node runs on this machine, so it has the same clock.
    let scrub = Vec::from_iter(scrub::check(&view, now_ms()));
    let verification = backup::check_verification(&view, now_ms());
    let backup: Vec<_> = backup::check(&view, now_ms()).into_iter().chain(verification).collect();
    let proofs = Vec::from_iter(view.blinded.map(blinding::Blinded::finding));
    // On a machine that was never set up, all other findings follow from that.
    let is_blank = view.why.as_ref().is_some_and(|why| why.code == codes::NOT_CONFIGURED);
    let blank = if is_blank { std::mem::take(&mut cluster) } else { Vec::new() };
    let tokens = tokens.unwrap_or_default();
    [blank, installation, config, scrub, backup, data_dir, disk, clock, relay, cluster, proofs, tokens, units].concat()
}

/// Runs a file check with a timeout, and reports a hung disk as a finding.
async fn check_files(
    view: &Arc<HostView>,
    check: &'static str,
    run_check: fn(&HostView) -> Vec<Finding>,
) -> Vec<Finding> {
    let shared = Arc::clone(view);
    let findings = in_time(view.limit, move || run_check(&shared)).await;
    findings.unwrap_or_else(|timed_out| vec![Finding::problem(check, timed_out, CHECK_DISK)])
}

/// The output of `-o json`.
pub fn as_json(findings: &[Finding]) -> Value {
    let rows: Vec<FindingBody> = findings.iter().map(FindingBody::from).collect();
    json!({ "ok": !has_problem(findings), "findings": rows })
}

fn has_problem(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.level == Level::Problem)
}

fn as_text(findings: &[Finding], out: Out) -> String {
    let width = findings.iter().map(|finding| finding.check.len()).max().unwrap_or(0);
    let mut lines = Vec::new();
    let mut group = "";
    for finding in findings {
        let prefix = finding.check.split('.').next().unwrap_or_default();
        if prefix != group && !group.is_empty() {
            lines.push(String::new());
        }
        group = prefix;
        lines.push(format!("{}  {:<width$}  {}", out.level(finding.level), finding.check, finding.message));
        if let Some(remedy) = &finding.remedy {
            lines.push(format!("{:7}  {:<width$}  -> {remedy}", "", ""));
        }
    }
    let count = |level| findings.iter().filter(|finding| finding.level == level).count();
    let problems = count(Level::Problem);
    let warnings = count(Level::Warning);
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    lines.push(String::new());
    lines.push(format!("{problems} problem{}, {warnings} warning{}", plural(problems), plural(warnings)));
    lines.join("\n")
}
