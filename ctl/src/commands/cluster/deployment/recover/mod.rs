//! `cluster recover`: makes this machine the first member of a new cluster, from its own data or from a backup.
//!
//! It looks first and changes nothing until the operator has confirmed. The job's record then lets a repeated command
//! finish it. A repeated command never gives the cluster yet another identity: see [`repeat`].

mod backups;
mod comparison;
mod consent;
mod finish;
mod founding;
mod keys_files;
mod local_node;
mod members;
mod notes;
mod refusal;
mod repeat;
mod report;
mod second_look;
mod sources;

use std::fs::File;
use std::path::PathBuf;

use clap::Args;
use raftbank_member::data_dir::STAGING;
use raftbank_member::job::{Job, Source, Stage};

use self::comparison::{Objection, Origin};
use self::local_node::NodeState;
use self::members::Members;
use self::notes::{Notes, Restore};
use super::address::Placement;
use super::bundle::{Lifetime, unwritable};
use super::job::{self, LocalNode};
use super::systemd;
use crate::commands::cluster::restore::{RestoreOptions, shell_path};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::diagnosis::UNFINISHED;
use crate::local::other_version;
use crate::output::note;

#[derive(Clone, Debug, Args)]
#[command(mut_arg("to", |to| to.requires("from_backup")), mut_arg("keys", |keys| keys.requires("from_backup")))]
#[command(mut_arg("from", |from| from.requires("from_backup")))]
#[command(after_help = "\
Run it as root on a surviving member, or with --from-backup on any machine with the package. It compares the \
survivors and the backups, says what may be lost, and asks whether the members that it cannot reach are lost for good. \
If they are alive, the ledger forks. It then starts this machine as the only member of a cluster with a new id, and \
writes a keys file and the other members' bundles into the current directory. It deletes no data. If it is \
interrupted, run it again: a repeated command never begins another recovery. With --to, the gateways stay off until \
you have reconciled the dropped payments.

Examples:
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --dry-run --backup offsite
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --lost n2,n3    # in a script
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --from-backup backup --keys keys.txt
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --from-backup backup --to 09:28")]
pub struct RecoverArgs {
    /// The other members of the new cluster, and their machines. Name this machine too only to choose its relay's
    /// address or, with --from-backup, its name.
    #[arg(value_name = "NAME=ADDRESS")]
    members: Vec<Placement>,
    /// A further backup to compare, such as the off-site copy. Can be repeated. This machine's own backups are always
    /// compared.
    #[arg(long = "backup", value_name = "DIR")]
    backups: Vec<PathBuf>,
    /// Recover from this backup instead of this member's data, which is set aside.
    #[arg(long, value_name = "DIR")]
    from_backup: Option<PathBuf>,
    #[command(flatten)]
    options: RestoreOptions,
    /// Print the comparison and the plan, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask: these members are lost for good. It must name exactly the members that cannot be reached. A script
    /// must pass this.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    lost: Option<Vec<String>>,
    /// Do not ask. This is enough only if every member answers.
    #[arg(long)]
    yes: bool,
    /// Replace the cluster with this id, which an earlier recovery on this machine has made. The first 8 digits are
    /// enough.
    #[arg(long, value_name = "CLUSTER", value_parser = repeat::parse_id)]
    again: Option<String>,
    /// Do not ask, and proceed although the old cluster has a leader, this member is fenced or removed, or another
    /// source has more blocks. This can fork the ledger or lose payments. It replaces neither --lost nor --again.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    lifetime: Lifetime,
}

impl RecoverArgs {
    /// The command that repeats this one from any directory.
    fn command(&self, node: &LocalNode) -> Result<String, Failure> {
        let mut command = members::command(node.instance(), &self.members);
        command.extend(self.backups.iter().map(|dir| format!(" --backup {}", shell_path(dir))));
        command.extend(self.from_backup.iter().map(|dir| format!(" --from-backup {}", shell_path(dir))));
        command.extend(self.again.iter().map(|id| format!(" --again {id}")));
        Ok(command + &self.options.for_shell()?)
    }

    /// The backup without symbolic links, and `--to`.
    fn restore_point(&self) -> Result<Option<(PathBuf, Option<String>)>, Failure> {
        let to = self.options.cut()?.map(report::restore_point);
        Ok(self.from_backup.as_ref().map(|dir| (dir.canonicalize().unwrap_or_else(|_| dir.clone()), to)))
    }
}

pub async fn run(context: &Context, args: &RecoverArgs) -> Result<(), Failure> {
    systemd::require_package().await?;
    let lock = job::lock().await?;
    let node = LocalNode::select(&context.sockets)?;
    other_version::refuse(&node.config.socket, &node.unit).await?;
    let mut earlier = node.job()?.filter(|job| !matches!(job.stage, Stage::Building));
    if let Some(job) = earlier.as_ref().filter(|job| job.is_swapping()) {
        if args.dry_run || Notes::of(job).is_none() {
            return Err(Failure::usage(UNFINISHED, job.problem()).hint(job.remedy(node.dir())));
        }
        node.run_job(context.out, &[], &lock, "not_refounded")?;
        earlier = node.job()?;
    }
    // A restore may have given the data another name than the configuration has.
    let restored = earlier.as_ref().and_then(Notes::of).and_then(|notes| notes.restore);
    let state = restored.map_or_else(|| node.clone(), |restore| node.renamed(restore.own.name.as_str())).look().await;
    // A new cluster that has lost its quorum too cannot be finished, and needs a recovery of its own.
    let is_lost = matches!(&state, NodeState::Known(report) if !report.is_sole_voter && report.leader.is_none());
    let job = match earlier.and_then(|job| Some((Notes::of(&job)?, job))).filter(|_| !is_lost) {
        Some((notes, job)) => resume(context, args, &node, notes, job)?,
        None => begin(context, args, &node, &state, &lock).await?,
    };
    match job {
        Some(job) => finish::run(context, args, node, job).await,
        None => Ok(()),
    }
}

/// Continues a recovery that is past its change of identity. Returns `None` after a dry run.
fn resume(
    context: &Context,
    args: &RecoverArgs,
    node: &LocalNode,
    mut notes: Notes,
    mut job: Job,
) -> Result<Option<Job>, Failure> {
    let command = job.task.as_ref().map(|task| task.command.clone()).unwrap_or_default();
    let used = notes.restore.as_ref().map(|restore| (restore.backup.clone(), restore.to.clone()));
    if args.restore_point()?.is_some_and(|named| used != Some(named)) {
        let message = "nothing was changed: an interrupted recovery has already made a new cluster from another source";
        return Err(Failure::usage("already_recovered", message)
            .hint(format!("finish that recovery: {command}"))
            .then(format!(
                "to replace its ledger afterwards, run systemctl stop {}, and repeat this command",
                node.unit
            )));
    }
    if args.dry_run {
        report::print_unfinished(context.out, &command);
        return Ok(None);
    }
    note("continuing the recovery that was interrupted; the cluster has its new identity already");
    // The operator may have corrected an address.
    if !args.members.is_empty() {
        notes.members.clone_from(&args.members);
        job.task = Some(notes.task(args.command(node)?));
        node.record(&job)?;
    }
    Ok(Some(job))
}

/// Compares the sources, asks, and gives this machine's data its new identity. Returns `None` after a dry run.
async fn begin(
    context: &Context,
    args: &RecoverArgs,
    node: &LocalNode,
    state: &NodeState,
    lock: &File,
) -> Result<Option<Job>, Failure> {
    let origin = if args.from_backup.is_some() { Origin::Backup } else { Origin::Member };
    let earlier_cluster = repeat::earlier_cluster(repeat::last_recovery(node)?, state);
    let repeated = repeat::unconfirmed(earlier_cluster.as_deref(), args.again.as_deref())?;
    let members = Members::of(&args.members, node, origin).await?;
    let comparison = sources::gather(args, node, state).await?;
    let objections = comparison.objections(repeated);
    let cut = args.options.cut()?;
    let reason = |objection| refusal::reason(objection, &comparison, node, &members, cut.is_some());
    let reasons: Vec<_> = objections.iter().map(reason).collect();
    let mut warnings = comparison.warnings();
    warnings.extend(match origin {
        Origin::Member => founding::check_refound(node, &members)?,
        Origin::Backup => founding::check_restore(args, node)?,
    });

    report::show_sources(context.out, &comparison);
    let is_overridden = args.force && objections.iter().all(Objection::can_be_forced);
    if !is_overridden && let Some(mut refusal) = refusal::of_all(&reasons) {
        // An interrupted run may have stopped the node, which a cluster that has come back is missing.
        let has_returned = objections.iter().any(|it| matches!(it, Objection::Leader(_) | Objection::AllAnswer));
        if has_returned && node.job()?.is_some_and(|job| matches!(job.stage, Stage::Building)) {
            let staging = shell_path(&node.dir().join(STAGING));
            refusal.next =
                vec![format!("give up the interrupted recovery: rm -r {staging} && systemctl start {}", node.unit)];
        }
        // A command with --force would not stop at the warnings either.
        report::show_warnings(&warnings);
        return Err(refusal);
    }
    warnings.extend(reasons.iter().map(|reason| format!("--force overrides this: {}", reason.message)));
    consent::check_lost(args.lost.as_deref(), &comparison.silent)?;
    members.check_files()?;
    let restore = match args.restore_point()? {
        Some((backup, to)) => Some(Restore { backup, to, own: members.own_placement()? }),
        None => None,
    };
    report::show_plan(context.out, &comparison, &members, cut, &warnings);
    if args.dry_run {
        report::print_dry_run(context.out, &comparison, &members, cut, &warnings);
        return Ok(None);
    }
    consent::confirm(args, &comparison.silent)?;
    note("recovering. If this is interrupted, run the same command again");

    let dir = std::env::current_dir().map_err(|error| unwritable(".".as_ref(), &error))?;
    keys_files::save_old(node, &dir, &hex::encode(comparison.cluster_id)).await?;
    let notes = Notes { dir, members: args.members.clone(), bundled: Vec::new(), restore };
    let source = if origin == Origin::Backup { Source::Backup } else { Source::OwnData };
    let job = Job { source, stage: Stage::Building, task: Some(notes.task(args.command(node)?)) };
    // Both origins look for a leader once more. --force skips that only if the operator has accepted a fork.
    let survivors = (!objections.iter().any(Objection::is_about_a_fork)).then(|| second_look::survivors(state));
    let options = match &comparison.place {
        comparison::Place::Backup { path } => args.options.flags(path)?,
        _ if survivors.is_none() => vec!["--refound".into(), "--force".into()],
        _ => vec!["--refound".into()],
    };
    founding::run(context.out, node, &job, &options, survivors.as_deref(), lock).await.map(Some)
}
