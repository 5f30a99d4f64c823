//! The step that cannot be undone: this machine's data directory gets a new identity.

use std::fs::File;
use std::path::{Path, PathBuf};

use raftbank_api::relay_list::is_loopback;
use raftbank_api::{FailKind, StatusReply};

use super::comparison::Place;
use super::journal::Journal;
use super::local_node::{LocalNode, NodeState};
use super::members::Members;
use super::{RecoverArgs, second_look};
use crate::commands::cluster::deployment::bundle::{Bundle, Lifetime};
use crate::commands::cluster::deployment::config::ETC;
use crate::commands::cluster::deployment::install::{self, Restore, Stage};
use crate::commands::cluster::deployment::{copy, new, systemd};
use crate::commands::cluster::restore::Source;
use crate::failure::Failure;
use crate::local::files;
use crate::local::raftbankd;
use crate::local::recovery::JOURNAL_FILE;
use crate::local::space::free_bytes;
use crate::output::describe::bytes;
use crate::output::{Out, note};

/// About what a node needs for a start, and a refound for its new files.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// Catches what would stop the refound or the new members, and returns the warnings.
pub fn check_refound(node: &LocalNode, members: &Members) -> Result<Vec<String>, Failure> {
    let relays = files::node(&Path::new(ETC).join("raftbankd.toml"), &[]).map(|file| file.relays).unwrap_or_default();
    let is_one_machine = relays.iter().all(|relay| is_loopback(relay));
    if let Some(member) = members.others.iter().find(|member| member.address.is_loopback() && !is_one_machine) {
        let message = format!("this cluster spans several machines, so {} cannot have a loopback address", member.name);
        return Err(Failure::usage("bad_argument", message));
    }
    let mut warnings = Vec::new();
    if let Some(free) = free_bytes(&node.data_dir)
        && free < FREE_BYTES_MIN
    {
        let dir = node.data_dir.display();
        let needed = bytes(FREE_BYTES_MIN);
        warnings.push(format!("only {} are free for {dir}. Make room for {needed} first", bytes(free)));
    }
    Ok(warnings)
}

/// This machine's member of the old cluster, and what the operator has confirmed.
pub struct OldMember<'a> {
    pub node: &'a LocalNode,
    /// `--force` has overridden the objection that another cluster may be running.
    pub accepts_fork: bool,
    /// The other members that must [still answer](second_look) once this one has stopped.
    pub survivors: Vec<String>,
}

impl OldMember<'_> {
    /// Stops the node, unless the old cluster has changed while the operator was thinking. Returns whether it was up.
    async fn stop(&self, journal: &Journal) -> Result<bool, Failure> {
        let node = self.node;
        // A member that has found a leader meanwhile must not even be stopped.
        if !self.accepts_fork
            && let Ok(StatusReply { leader: Some(leader), .. }) = node.client().status().await
        {
            let message = format!("nothing was changed, because the old cluster has a leader again: {leader}");
            return Err(Failure::usage("has_leader", message).hint("check with bankctl status"));
        }
        let was_up = systemd::is_up(&node.unit).await;
        journal.write()?;
        note(&format!("stopping {}", node.unit));
        systemd::control(&["stop", &node.unit]).await?;
        if let Err(refusal) = second_look::check(node, &self.survivors).await {
            self.resume(was_up).await?;
            return Err(refusal);
        }
        Ok(was_up)
    }

    /// Follows a refusal, which has changed nothing. The old cluster may need this member.
    async fn resume(&self, was_up: bool) -> Result<(), Failure> {
        Journal::remove()?;
        if was_up {
            note(&format!("starting {} again, in the old cluster", self.node.unit));
            systemd::control(&["start", "--no-block", &self.node.unit]).await?;
        }
        Ok(())
    }
}

/// Stops the node and refounds it. Unless a fork is accepted, `raftbankd` looks for a leader once more, because the old
/// machines may have booted while the operator was thinking.
pub async fn refound(out: Out, old: &OldMember<'_>, journal: &mut Journal) -> Result<(), Failure> {
    let node = old.node;
    let was_up = old.stop(journal).await?;
    note(&format!("making {} the only member of a new cluster", node.name));
    match run_refound(out, node, old.accepts_fork) {
        Ok(old_data) => {
            journal.old_data = Some(old_data);
            journal.write()
        }
        Err(refusal) if refusal.kind == FailKind::Usage => {
            old.resume(was_up).await?;
            Err(refusal)
        }
        Err(failure) => {
            note(&format!("{} is stopped. Fix the cause and repeat this command, or use --from-backup", node.name));
            Err(failure)
        }
    }
}

/// Completes a refound that was killed while it exchanged the directories. The node cannot start meanwhile.
pub fn finish_refound(out: Out, node: &LocalNode) -> Result<(), Failure> {
    note("finishing the refound that was interrupted");
    run_refound(out, node, true).map(drop)
}

/// The refusal to look at a half-finished refound. `is_ours`: this command began it, and would finish it.
pub fn half_refounded(is_ours: bool) -> Failure {
    let hint = if is_ours { "repeat this command without --dry-run" } else { "finish it with: raftbankd --refound" };
    Failure::usage("no_survivor", "a refound on this machine was interrupted").hint(hint)
}

/// Returns where the old data directory is kept.
fn run_refound(out: Out, node: &LocalNode, force: bool) -> Result<PathBuf, Failure> {
    let mut command = node.raftbankd(&["--refound", "--recovering"])?;
    if force {
        command.arg("--force");
    }
    let (output, result) = raftbankd::wait(out, command, "not_refounded");
    result?;
    Ok(String::from_utf8_lossy(&output).trim_end_matches('\n').into())
}

/// Catches what would stop the restore after the old data was set aside, and returns the warnings.
pub fn check_restore(args: &RecoverArgs, node: &LocalNode) -> Result<Vec<String>, Failure> {
    if node.instance().is_some() {
        let message = "a restore needs a machine without instances of raftbankd@.service";
        return Err(Failure::usage("other_data", message).hint(
            "use another machine, or keep a copy of their data and discard them (installation.md, Discard the instances)",
        ));
    }
    for input in [&args.from_backup, &args.keys, &args.from].into_iter().flatten() {
        install::check_outside(&node.data_dir, input)?;
    }
    if let Some(copy) = &args.from {
        copy::check_layout(copy)?;
    }
    let mut warnings = Vec::from_iter(install::lack_of_space(&node.data_dir));
    if args.keys.is_none() {
        warnings.push("without --keys, the restore cannot detect a backup that was forged".to_owned());
    }
    Ok(warnings)
}

/// Refuses to restore again if an interrupted restore has made a cluster, whose data cannot be read now.
pub fn check_not_restored(earlier: Option<&Journal>, node: &LocalNode, state: &NodeState) -> Result<(), Failure> {
    // Once the journal names the new cluster, `--again` can name it too.
    let unnamed = earlier.filter(|journal| journal.cluster.is_none() && state.cluster().is_none());
    let Some(bundle) = unnamed.and_then(|journal| journal.bundle.as_ref()) else { return Ok(()) };
    if install::stage(bundle)? < Stage::Initialized {
        return Ok(());
    }
    let dir = node.data_dir.display();
    let why = match state {
        NodeState::Unreadable(why) => why.clone(),
        _ => format!("{dir} has no ledger now"),
    };
    let message = format!("nothing was changed: an interrupted recovery has already restored the ledger, but {why}");
    Err(Failure::usage("already_recovered", message)
        .hint(format!("repeat this command once the node has started, or its disk is mounted: findmnt -T {dir}"))
        .then(format!("only if the restored data is lost for good, first run: rm {ETC}/{JOURNAL_FILE}")))
}

/// This machine's bundle. An interrupted installation can only be continued with the bundle that began it.
pub fn own_bundle(members: &Members, earlier: Option<&Journal>, lifetime: Lifetime) -> Result<Bundle, Failure> {
    let own = members.own_placement()?;
    if let Some(bundle) = earlier.and_then(|journal| journal.bundle.as_ref())
        && bundle.node == own.name
        && bundle.address == own.address
        && install::stage(bundle)? < Stage::Initialized
    {
        return Ok(bundle.clone());
    }
    new::restore_bundle(own, lifetime)
}

/// Sets any old member aside, restores the backup, and starts the node and its relay.
pub async fn restore(
    out: Out,
    args: &RecoverArgs,
    backup: &Place,
    old: &OldMember<'_>,
    bundle: &Bundle,
    journal: &mut Journal,
    lock: &File,
) -> Result<(), Failure> {
    let source = Source::whole(args.keys.clone(), args.from.clone());
    let Place::Backup { path } = backup else { unreachable!("the origin is a backup") };
    let restore = Restore::for_recovery(path, &source, journal.command.clone())?;
    journal.bundle = Some(bundle.clone());
    let was_up = if old.accepts_fork || !old.survivors.is_empty() {
        old.stop(journal).await?
    } else {
        // The installation asks the old node once more whether it has a leader, and then stops it.
        journal.write()?;
        false
    };
    let installed = install::install_restored(out, bundle, Some(restore), args.from.as_deref(), lock).await;
    // After a refusal, there is nothing to finish.
    if installed.is_err() && install::stage(bundle)? == Stage::Unused {
        old.resume(was_up).await?;
    }
    let restored = installed?;
    journal.old_data = restored.old_data;
    journal.restore_report = restored.report;
    journal.write()
}
