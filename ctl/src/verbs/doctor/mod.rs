//! `doctor`: looks at an installation from the outside and from the inside, and says what is wrong and what helps.
//!
//! Each subject is a file of its own. All of them run at the same time, none longer than the timeout; what this user may
//! not see is a note, not a failure. Nothing is changed.

pub mod backup;
pub mod blinding;
mod clock;
mod cluster;
mod config;
mod disk;
mod folder;
mod relay;
pub mod scrub;
#[cfg(test)]
mod tests;
mod units;
mod view;

use std::sync::Arc;

use clap::Args;
use raftbank_api::{FailKind, Finding, Level};
use raftbank_client::bodies::FindingBody;
use serde_json::{Value, json};

pub use self::disk::bytes;
pub use self::view::{ConfigArgs, View};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::absent::LOOK_AT_DISK;
use crate::local::in_time;
use crate::output::Out;

/// Of the timeout, so much is for the daemons' answers and so much for each look, so that both fit into it.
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
}

/// A problem that is found is a failure.
pub async fn run(context: &mut Context, args: DoctorArgs) -> Result<(), Failure> {
    let limit = context.timeout.mul_f64(PART_OF_TIMEOUT);
    let view = View::gather(context, &args.config, limit).await;
    let findings = examine(Arc::new(view)).await;
    context.out.result(as_json(&findings), || as_text(&findings, context.out));
    if has_problem(&findings) { Err(Failure::printed(FailKind::Internal)) } else { Ok(()) }
}

/// All checks, in the order in which they are told.
pub async fn examine(view: Arc<View>) -> Vec<Finding> {
    let ((config, cluster_id), folder, disk, clock, relay, units, verification) = tokio::join!(
        config::check(&view),
        at_files(&view, "data.folder", folder::check),
        at_files(&view, "disk.type", disk::check),
        clock::check(&view),
        relay::check(&view),
        units::check(&view),
        backup::check_verification(&view, scrub::now_ms()),
    );
    let cluster = cluster::check(&view, cluster_id.as_deref());
    let scrub = Vec::from_iter(scrub::check(&view, scrub::now_ms()));
    let backup = Vec::from_iter(backup::check(&view, scrub::now_ms()).into_iter().chain(verification));
    let proofs = Vec::from_iter(view.blinded.map(blinding::Blinded::finding));
    [config, scrub, backup, folder, disk, clock, relay, cluster, proofs, units].concat()
}

/// What there is to say of files; that their disk hangs, if it does.
async fn at_files(view: &Arc<View>, check: &'static str, look: fn(&View) -> Vec<Finding>) -> Vec<Finding> {
    let seen = Arc::clone(view);
    let findings = in_time(view.limit, move || look(&seen)).await;
    findings.unwrap_or_else(|silent| vec![Finding::problem(check, silent, LOOK_AT_DISK)])
}

/// The object of `-o json`.
pub fn as_json(findings: &[Finding]) -> Value {
    let rows: Vec<FindingBody> = findings.iter().map(FindingBody::from).collect();
    json!({ "ok": !has_problem(findings), "findings": rows })
}

fn has_problem(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.level == Level::Problem)
}

/// A level, padded to the same width and coloured.
pub fn level(level: Level, out: Out) -> String {
    // Padded before it is coloured: the colour has no width.
    let text = format!("{:<7}", level.as_str());
    match level {
        Level::Ok => out.green(&text),
        Level::Note => text,
        Level::Warning => out.bold(&text),
        Level::Problem => out.red(&text),
    }
}

fn as_text(findings: &[Finding], out: Out) -> String {
    let width = findings.iter().map(|finding| finding.check.len()).max().unwrap_or(0);
    let (mut lines, mut group) = (Vec::new(), "");
    for finding in findings {
        let its = finding.check.split('.').next().unwrap_or_default();
        if its != group && !group.is_empty() {
            lines.push(String::new());
        }
        group = its;
        lines.push(format!("{}  {:<width$}  {}", level(finding.level, out), finding.check, finding.message));
        if let Some(remedy) = &finding.remedy {
            lines.push(format!("{:7}  {:<width$}  -> {remedy}", "", ""));
        }
    }
    let count = |level| findings.iter().filter(|finding| finding.level == level).count();
    let (problems, warnings) = (count(Level::Problem), count(Level::Warning));
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    lines.push(String::new());
    lines.push(format!("{problems} problem{}, {warnings} warning{}", plural(problems), plural(warnings)));
    lines.join("\n")
}
