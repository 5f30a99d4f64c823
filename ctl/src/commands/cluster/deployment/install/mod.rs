//! `cluster install`: configures, initializes and starts this machine from its bundles.
//!
//! Every check comes before the first change, and every change can be repeated, so a killed run can be run again.

mod gateway;
mod network;
mod plan;
mod rebuild;
mod report;
#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::codes;
use raftbank_backup::Backup;
use raftbank_member::job::{Job, Made, Source, Stage, Task, TaskKind};
use raftbank_os::time;

use self::gateway::GatewayArgs;
use self::plan::Plan;
use self::rebuild::Leftovers;
use super::bundle::Bundle;
use super::relays::member_list;
use super::systemd::{self, BACKUP_TIMER, GATEWAY, NODE, RELAY};
use super::{copy, job, one_machine};
use crate::commands::cluster::restore::{RestoreOptions, flag, shell_path};
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::diagnosis::UNFINISHED;
use crate::local::host;
use crate::output::{Out, note};

#[derive(Clone, Debug, Args)]
#[command(mut_arg("to", |to| to.requires("restore")), mut_arg("keys", |keys| keys.requires("restore")))]
#[command(after_help = "\
Run it as root, after installing the package. It enables the node, its relay, the gateway and scheduled backups, and \
then deletes the bundle. If it is interrupted, run it again. --from and --rebuild need a bundle from `cluster add` or \
`cluster recover`.

Examples:
  bankctl cluster install n1.bundle
  bankctl cluster install n1.bundle --listen 10.0.0.11:8645 --certificate cert.pem --tls-key key.pem
  bankctl cluster install bank/*.bundle            # a cluster on one machine
  ssh root@10.0.0.11 bankctl cluster install - < bank/n1.bundle
  bankctl cluster install n3.bundle --rebuild      # in place of a broken member
  bankctl cluster install n4.bundle --from /var/lib/raftbank/copy")]
pub struct InstallArgs {
    /// This machine's bundle, or - for standard input. For a cluster on one machine, give the bundles of all its members.
    #[arg(required = true, value_name = "BUNDLE")]
    bundles: Vec<PathBuf>,
    /// Accept an address that is forwarded to this machine, such as a cloud's public address. By default, the bundle's
    /// address must be one of this machine's own.
    #[arg(long)]
    nat: bool,
    #[command(flatten)]
    gateway: GatewayArgs,
    /// Replace this machine's old member: stop it, set its data aside without deleting anything, and wait until the new
    /// member has caught up. A healthy member is never replaced.
    #[arg(long)]
    rebuild: bool,
    /// With --rebuild: do not ask if the disk lacks the room for the new data beside the old.
    #[arg(long, requires = "rebuild")]
    yes: bool,
    /// Take the ledger from this backup, and keep the gateway off. The bundle must be for a new cluster of one.
    /// `cluster recover --from-backup` does more for you.
    #[arg(long, value_name = "DIR")]
    restore: Option<PathBuf>,
    #[command(flatten)]
    options: RestoreOptions,
}

impl InstallArgs {
    fn source(&self, bundle: &Bundle) -> Source {
        match self.restore {
            Some(_) => Source::Backup,
            None if bundle.joins => Source::Invitation,
            None => Source::Genesis,
        }
    }

    /// The command that repeats this one from any directory.
    fn command(&self, bundles: &[Bundle]) -> Result<String, Failure> {
        let mut command = "bankctl cluster install".to_owned();
        for (path, bundle) in self.bundles.iter().zip(bundles) {
            let is_file = path.is_file() && !files::is_stdin(path);
            command += &if is_file { format!(" {}", shell_path(path)) } else { format!(" {}.bundle", bundle.node) };
        }
        command
            .extend([(self.nat, " --nat"), (self.rebuild, " --rebuild")].map(|(is, flag)| if is { flag } else { "" }));
        command.extend(self.restore.iter().map(|dir| format!(" --restore {}", shell_path(dir))));
        Ok(command + &self.options.for_shell()? + &self.gateway.for_shell())
    }
}

pub async fn run(context: &Context, args: &InstallArgs) -> Result<(), Failure> {
    let bundles: Vec<Bundle> = args.bundles.iter().map(|path| read(path)).collect::<Result<_, _>>()?;
    one_machine::check_together(&bundles)?;
    check_options(args, &bundles)?;
    let mut relay_sockets = Vec::new();
    for bundle in &bundles {
        // Once its data directory is made, the installation must be finished. A restore may outlast its bundle too.
        let job = Plan::new(host::root(), bundle, None).and_then(|plan| plan.job()).ok().flatten();
        if job.is_none_or(|job| matches!(job.stage, Stage::Building) && job.source != Source::Backup) {
            bundle.check_time(time::now())?;
        }
        relay_sockets.push(network::relay_socket(bundle, args.nat).await?);
    }
    systemd::require_package().await?;
    let lock = job::lock().await?;
    let plans = bundles.iter().zip(relay_sockets).map(|(bundle, relay)| Plan::new(host::root(), bundle, relay));
    let plans: Vec<Plan<'_>> = plans.collect::<Result<_, _>>()?;
    args.gateway.check().await?;
    let has_begun = plans.iter().any(|plan| plan.job().is_ok_and(|job| job.is_some()));
    let mut unmade = Vec::new();
    for plan in &plans {
        unmade.push(check(plan, args, has_begun).await?);
    }

    let mut made = Made::default();
    for (plan, leftovers) in plans.iter().zip(unmade) {
        if let Some(leftovers) = leftovers {
            prepare(plan, args, &bundles, leftovers).await?;
        }
        if let Some(job) = plan.job()? {
            made = initialize(context.out, plan, args, &job, &lock)?;
        }
    }
    let (units, repairs) = start(&plans, args, made.recovery.is_some()).await?;
    if args.rebuild && bundles[0].joins {
        report::wait_until_caught_up(&plans[0]).await?;
    }
    let status = report::wait_until_settled(&plans).await?;
    plans.iter().try_for_each(|plan| plan.node.end_job())?;
    for path in &args.bundles {
        delete(path);
    }
    report::print(context.out, &plans, &status, &made, &units, repairs);
    Ok(())
}

fn check_options(args: &InstallArgs, bundles: &[Bundle]) -> Result<(), Failure> {
    let refuse = |message: String| Failure::usage("bad_argument", message);
    for (option, is_given) in [("--rebuild", args.rebuild), ("--from", args.options.from.is_some())] {
        if is_given && bundles.len() > 1 {
            return Err(refuse(format!("{option} installs one bundle at a time")));
        }
        if is_given && !bundles[0].joins && args.restore.is_none() {
            let needs = "a bundle from bankctl cluster add or bankctl cluster recover";
            return Err(refuse(format!("this bundle starts a new, empty ledger. {option} needs {needs}")));
        }
    }
    if let Some(dir) = &args.restore {
        if !bundles[0].is_sole_member() {
            let message = "--restore needs the bundle of a new cluster with one member".to_owned();
            return Err(refuse(message).hint("restore with: bankctl cluster recover --from-backup DIR"));
        }
        Backup::newest(dir)?;
    }
    args.options.from.as_deref().map_or(Ok(()), copy::check_layout)
}

fn read(path: &Path) -> Result<Bundle, Failure> {
    Bundle::read(path).map_err(|failure| match failure.code.as_str() {
        codes::UNREADABLE if !path.exists() => {
            failure.hint("check the path. If the bundle was installed already, it was deleted: see bankctl status")
        }
        _ => failure,
    })
}

/// Checks the machine, and that the member has not run before. Returns `None` if its data directory is made already.
/// `has_begun`: this repeats a command that was interrupted, perhaps after the last step for this bundle.
async fn check(plan: &Plan<'_>, args: &InstallArgs, has_begun: bool) -> Result<Option<Leftovers>, Failure> {
    let Plan { bundle, node, .. } = plan;
    let source = args.source(bundle);
    let own = plan.job()?;
    if let Some(job) = node.job()?
        && (job.excludes(source, node.dir()) || job.is_swapping() && own.is_none())
    {
        return Err(Failure::usage(UNFINISHED, job.problem()).hint(job.remedy(node.dir())));
    }
    match own {
        Some(Job { stage: Stage::Building, .. }) => {}
        Some(job) if source == Source::Backup && job.source != source => {
            let message = format!("this bundle has already created a new ledger in {}", node.dir().display());
            return Err(Failure::usage("other_data", message).hint(
                "to restore instead, discard it (installation.md, Start over), and run bankctl cluster recover",
            ));
        }
        Some(_) => return Ok(None),
        None if has_begun && plan.has_key() && node.has_data() => return Ok(None),
        None => plan.check_unused()?,
    }
    let leftovers = if plan.replaces(args.rebuild) {
        rebuild::check(plan, args.yes).await?
    } else {
        plan.check_vacant()?;
        if systemd::is_up(&node.unit).await || plan.retires_plain_node && systemd::is_up(NODE).await {
            return Err(plan.occupied("a node is running on this machine".to_owned()));
        }
        Leftovers::Nothing
    };
    network::check(plan, leftovers).await?;
    Ok(Some(leftovers))
}

/// Records the job, stops any old member, and writes the new one's files.
async fn prepare(plan: &Plan<'_>, args: &InstallArgs, all: &[Bundle], leftovers: Leftovers) -> Result<(), Failure> {
    let Plan { bundle, node, .. } = plan;
    let replaces = plan.replaces(args.rebuild);
    let task = Task { command: args.command(all)?, replaces, kind: TaskKind::Install(plan.inquiry.member.key) };
    plan.create_state_directory()?;
    node.record(&Job { source: args.source(bundle), stage: Stage::Building, task: Some(task) })?;
    // A machine with the cluster's secret may hold a key that is still needed, even if its data disk is not mounted.
    if replaces || plan.has_same_secret() == Some(true) {
        plan.keep_old_key()?;
    }
    if replaces {
        rebuild::clear(plan, leftovers).await?;
    }
    note(&format!("writing the configuration of {} to {}", bundle.node, host::etc().display()));
    plan.write_files(args.restore.is_none())?;
    systemd::set_owners().await
}

/// Has `raftbankd` make the data directory, or finish that.
fn initialize(out: Out, plan: &Plan<'_>, args: &InstallArgs, job: &Job, lock: &File) -> Result<Made, Failure> {
    note(&format!("creating {}", plan.node.dir().display()));
    let mut options: Vec<OsString> = Vec::new();
    match (&job.stage, &args.restore) {
        (Stage::Building, Some(backup)) => options = args.options.flags(backup)?,
        (Stage::Building, None) => {
            options.push("--init".into());
            options.extend(plan.bundle.joins.then(|| flag("--join", &plan.origin_file())));
            options.extend(args.options.from.iter().map(|copy| flag("--from", copy)));
        }
        _ => {}
    }
    let code = if job.source == Source::Backup { "not_restored" } else { "not_initialised" };
    let made = plan.node.run_job(out, &options, lock, code);
    let made =
        made.map_err(|failure| failure.then("nothing was started. Fix the cause, and run this command again"))?;
    if made.recovery.is_some() && !out.is_json() {
        out.tell(&made.text);
    }
    Ok(made)
}

/// Enables and starts this machine's units. Returns them, and the steps for those that have failed. After a restore, the
/// operator lets clients in, because their retries would repeat dropped payments.
async fn start<'a>(
    plans: &'a [Plan<'_>],
    args: &InstallArgs,
    is_restored: bool,
) -> Result<(Vec<&'a str>, Vec<String>), Failure> {
    let mut units = Vec::new();
    for plan in plans.iter().filter(|plan| plan.retires_plain_node) {
        plan.retire_plain_node().await?;
    }
    let keeps_gateway_off = is_restored || plans[0].bundle.keeps_gateway_off;
    if keeps_gateway_off {
        systemd::disable(&[GATEWAY]).await?;
    }
    // A relay or gateway that has outlived this machine's previous node may have outdated settings.
    if plans.iter().any(|plan| plan.bundle.runs_relay()) {
        member_list::reset_if_retired().await?;
        systemd::enable("restart", &[RELAY]).await?;
        units.push(RELAY);
    }
    // Together, because each waits for a leader.
    let nodes: Vec<&str> = plans.iter().map(|plan| plan.node.unit.as_str()).collect();
    systemd::enable("start", &nodes).await?;
    units.extend(nodes);
    args.gateway.configure(host::root(), plans[0].bundle).await?;
    // Such a machine is set up already, and what is off there stays off.
    if plans.iter().all(|plan| plan.bundle.joins && plan.bundle.shares_machine()) {
        return Ok((
            units,
            Vec::from_iter(systemd::tolerate(systemd::control(&["try-restart", GATEWAY]).await, GATEWAY)),
        ));
    }
    let mut repairs = Vec::new();
    let mut report = |unit, repair: Option<String>| match repair {
        Some(repair) => repairs.push(repair),
        None => units.push(unit),
    };
    if !keeps_gateway_off {
        report(GATEWAY, args.gateway.start().await?);
    }
    report(BACKUP_TIMER, systemd::tolerate(systemd::enable("start", &[BACKUP_TIMER]).await, BACKUP_TIMER));
    Ok((units, repairs))
}

/// Deletes the bundle, and the link to it if it was given by one.
fn delete(path: &Path) {
    if files::is_stdin(path) {
        return;
    }
    // Not a pipe, such as /dev/stdin.
    let Some(file) = path.canonicalize().ok().filter(|file| file.is_file()) else { return };
    let is_link = path.is_symlink() && !path.starts_with("/dev") && !path.starts_with("/proc");
    match fs::remove_file(&file).and_then(|()| if is_link { fs::remove_file(path) } else { Ok(()) }) {
        Ok(()) => note(&format!("deleted {}", path.display())),
        Err(error) => note(&format!("warning: cannot delete {}: {error}; delete it yourself", path.display())),
    }
}
