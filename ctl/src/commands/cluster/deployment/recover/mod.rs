//! `cluster recover`: makes this machine the first member of a new cluster, from its own data or from a backup.
//!
//! It looks first and changes nothing until the operator has confirmed. A journal then lets a repeated command finish
//! the job, instead of giving the cluster yet another identity.

mod backups;
mod comparison;
mod finish;
mod founding;
mod journal;
mod keys_files;
mod local_node;
mod members;
mod report;
mod sources;

use std::fs::File;
use std::path::PathBuf;

use clap::Args;
use raftbank_api::FailKind;

use self::comparison::Origin;
use self::journal::Journal;
use self::local_node::{LocalNode, NodeState};
use self::members::Members;
use super::address::Placement;
use super::bundle::Lifetime;
use super::{install, systemd};
use crate::commands::cluster::restore::shell_path;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::other_version;
use crate::output::note;
use crate::prompt;

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a surviving member, or with --from-backup on any machine with the package. It compares the \
survivors and the backups, says what may be lost, and asks. It then starts this machine as the only member of a \
cluster with a new id, and writes a keys file and the other members' bundles into the current directory. It deletes no \
data. If it is interrupted, run it again.

Examples:
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13 --dry-run --backup offsite
  bankctl cluster recover n2=10.0.0.12 n3=10.0.0.13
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
    /// Do not ask. A script must pass this.
    #[arg(long)]
    yes: bool,
    /// Do not ask, and proceed although the old cluster has a leader, this member is fenced, or another source has
    /// more blocks. This can fork the ledger or lose payments.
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
        Some(mut journal) if journal.is_founded(&state) => {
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
    let members = Members::of(&args.members, node, origin).await?;
    let comparison = sources::gather(args, node, &state, earlier.as_ref()).await?;
    let refusal = comparison.objection().map(|objection| report::refusal(&objection, &comparison, node, &members));
    let mut warnings = comparison.warnings();
    warnings.extend(match origin {
        Origin::Member => founding::check_refound(node, &members)?,
        Origin::Backup => founding::check_restore(args, node)?,
    });

    report::show_sources(context.out, &comparison);
    match refusal {
        Some(refusal) if args.force => warnings.push(format!("--force overrides this: {}", refusal.message)),
        Some(refusal) => {
            return Err(Failure { message: format!("nothing was changed: {}", refusal.message), ..refusal });
        }
        None => {}
    }
    members.check_files()?;
    report::show_plan(context.out, &comparison, &members, &warnings);
    if args.dry_run {
        report::print_dry_run(context.out, &comparison, &members, &warnings);
        return Ok(None);
    }
    confirm(args)?;
    note("recovering. If this is interrupted, run the same command again");

    let mut journal = Journal::new(args, node, &comparison, &state)?;
    keys_files::save_old(node, &journal).await?;
    match origin {
        Origin::Member => founding::refound(context.out, node, &mut journal, args.force).await?,
        Origin::Backup => {
            let bundle = founding::own_bundle(&members, earlier.as_ref(), args.lifetime)?;
            founding::restore(context.out, args, &comparison.place, node, &bundle, &mut journal, lock).await?;
        }
    }
    Ok(Some(journal))
}

/// Unlike most questions, this one stops a script too, because the answer cannot be taken back.
fn confirm(args: &RecoverArgs) -> Result<(), Failure> {
    if args.yes || args.force {
        return Ok(());
    }
    if !prompt::can_ask() {
        let message = "nothing was changed, because there is no terminal to ask on";
        return Err(Failure::new(FailKind::NotExecuted, "not_confirmed", message).hint("to proceed, add --yes"));
    }
    if prompt::is_declined("Recover now?", false) {
        return Err(prompt::cancelled());
    }
    Ok(())
}
