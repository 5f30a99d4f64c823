//! `cluster recover`: makes this machine the first member of a new cluster, from its own data or from a backup.
//!
//! It looks first and changes nothing until the operator has confirmed. A journal then lets a repeated command finish
//! the job. A repeated command never gives the cluster yet another identity: see [`repeat`].

mod backups;
mod comparison;
mod consent;
mod finish;
mod founding;
mod journal;
mod keys_files;
mod local_node;
mod members;
mod refusal;
mod repeat;
mod report;
mod second_look;
mod sources;

use std::fs::File;
use std::path::PathBuf;

use clap::Args;

use self::comparison::{Objection, Origin};
use self::founding::OldMember;
use self::journal::Journal;
use self::local_node::{LocalNode, NodeState};
use self::members::Members;
use self::repeat::LastRecovery;
use super::address::Placement;
use super::bundle::Lifetime;
use super::{install, systemd};
use crate::commands::cluster::restore::shell_path;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::other_version;
use crate::output::note;

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a surviving member, or with --from-backup on any machine with the package. It compares the \
survivors and the backups, says what may be lost, and asks whether the members that it cannot reach are lost for good. \
If they are alive, the ledger forks. It then starts this machine as the only member of a cluster with a new id, and \
writes a keys file and the other members' bundles into the current directory. It deletes no data. If it is \
interrupted, run it again: a repeated command never begins another recovery.

Examples:
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --dry-run --backup offsite
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --lost n2,n3    # in a script
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --from-backup backup --keys keys.txt")]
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
    /// Restore only if this keys file vouches for the backup.
    #[arg(long, value_name = "FILE", requires = "from_backup")]
    keys: Option<PathBuf>,
    /// Speed up the restore with this copy of one member's ranges/ and index/.
    #[arg(long, value_name = "COPY", requires = "from_backup")]
    from: Option<PathBuf>,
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
    fn command(&self, node: &LocalNode) -> String {
        let mut command = members::command(node.instance(), &self.members);
        for dir in &self.backups {
            command += &format!(" --backup {}", shell_path(dir));
        }
        for (option, path) in [("--from-backup", &self.from_backup), ("--keys", &self.keys), ("--from", &self.from)] {
            if let Some(path) = path {
                command += &format!(" {option} {}", shell_path(path));
            }
        }
        if let Some(id) = &self.again {
            command += &format!(" --again {id}");
        }
        command
    }
}

pub async fn run(context: &Context, args: &RecoverArgs) -> Result<(), Failure> {
    systemd::require_package().await?;
    let lock = install::lock().await?;
    let node = LocalNode::select(&context.sockets)?;
    other_version::refuse(node.socket(), &node.unit).await?;
    let earlier = Journal::read()?;
    let mut state = node.look().await;
    if matches!(state, NodeState::HalfRefounded) {
        if args.dry_run || earlier.is_none() {
            return Err(founding::half_refounded(args.dry_run && earlier.is_some()));
        }
        founding::finish_refound(context.out, &node)?;
        state = node.look().await;
    }
    let mut journal = match earlier {
        Some(mut journal) if journal.can_be_finished(&state) => {
            journal.check_source(args.from_backup.as_deref(), &node.unit)?;
            // The operator may have corrected an address.
            if !args.members.is_empty() {
                journal.members.clone_from(&args.members);
                journal.command = args.command(&node);
            }
            if args.dry_run {
                report::print_unfinished(context.out, &journal);
                return Ok(());
            }
            note("continuing the recovery that was interrupted; the cluster has its new identity already");
            journal
        }
        earlier => match begin(context, args, &node, state, earlier, &lock).await? {
            Some(journal) => journal,
            None => return Ok(()),
        },
    };
    finish::run(context, args, &mut journal, &lock).await
}

/// Compares the sources, asks, and gives this machine's data its new identity. Returns `None` after a dry run.
async fn begin(
    context: &Context,
    args: &RecoverArgs,
    node: &LocalNode,
    state: NodeState,
    earlier: Option<Journal>,
    lock: &File,
) -> Result<Option<Journal>, Failure> {
    let origin = if args.from_backup.is_some() { Origin::Backup } else { Origin::Member };
    founding::check_not_restored(earlier.as_ref(), node, &state)?;
    let earlier_cluster = repeat::earlier_cluster(earlier.as_ref(), LastRecovery::read()?, &state);
    let repeated = repeat::unconfirmed(earlier_cluster.as_deref(), args.again.as_deref())?;
    let members = Members::of(&args.members, node, origin).await?;
    let comparison = sources::gather(args, node, &state, earlier.as_ref()).await?;
    let objections = comparison.objections(repeated);
    let reasons: Vec<_> =
        objections.iter().map(|objection| refusal::reason(objection, &comparison, node, &members)).collect();
    let mut warnings = comparison.warnings();
    warnings.extend(match origin {
        Origin::Member => founding::check_refound(node, &members)?,
        Origin::Backup => founding::check_restore(args, node)?,
    });

    report::show_sources(context.out, &comparison);
    let is_overridden = args.force && objections.iter().all(Objection::can_be_forced);
    if !is_overridden && let Some(refusal) = refusal::of_all(&reasons) {
        // A command with --force would not stop at the warnings either.
        report::show_warnings(&warnings);
        return Err(refusal);
    }
    warnings.extend(reasons.iter().map(|reason| format!("--force overrides this: {}", reason.message)));
    consent::check_lost(args.lost.as_deref(), &comparison.silent)?;
    members.check_files()?;
    report::show_plan(context.out, &comparison, &members, &warnings);
    if args.dry_run {
        report::print_dry_run(context.out, &comparison, &members, &warnings);
        return Ok(None);
    }
    consent::confirm(args, &comparison.silent)?;
    note("recovering. If this is interrupted, run the same command again");

    let mut journal = Journal::new(args, node, &comparison, &state)?;
    keys_files::save_old(node, &journal).await?;
    // Both origins look for a leader once more. --force skips that only if the operator has accepted a fork.
    let accepts_fork = objections.iter().any(Objection::is_about_a_fork);
    let survivors = if accepts_fork { Vec::new() } else { second_look::survivors(&state) };
    let old = OldMember { node, accepts_fork, survivors };
    match origin {
        Origin::Member => founding::refound(context.out, &old, &mut journal).await?,
        Origin::Backup => {
            let bundle = founding::own_bundle(&members, earlier.as_ref(), args.lifetime)?;
            founding::restore(context.out, args, &comparison.place, &old, &bundle, &mut journal, lock).await?;
        }
    }
    Ok(Some(journal))
}
