//! The step that cannot be undone: this machine's data directory gets a new identity.

use std::ffi::OsString;
use std::fs::File;

use raftbank_api::relay_list::is_loopback;
use raftbank_api::{FailKind, StatusReply};
use raftbank_member::job::{Job, Stage};

use super::members::Members;
use super::notes::Notes;
use super::{RecoverArgs, second_look};
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::copy;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::systemd::{self, GATEWAY};
use crate::failure::Failure;
use crate::local::host;
use crate::local::space::free_bytes;
use crate::output::describe::bytes;
use crate::output::{Out, note};

/// About what a node needs for a start, and a refound for its new files.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// Catches what would stop the refound or the new members, and returns the warnings.
pub fn check_refound(node: &LocalNode, members: &Members) -> Result<Vec<String>, Failure> {
    let relays = ConfigFile::node(&host::etc())?.settings(&[])?.relay.addresses;
    let is_one_machine = relays.iter().all(|relay| is_loopback(relay));
    if let Some(member) = members.others.iter().find(|member| member.address.is_loopback() && !is_one_machine) {
        let message = format!("this cluster spans several machines, so {} cannot have a loopback address", member.name);
        return Err(Failure::usage("bad_argument", message));
    }
    let mut warnings = Vec::new();
    if let Some(free) = free_bytes(node.dir())
        && free < FREE_BYTES_MIN
    {
        let dir = node.dir().display();
        let needed = bytes(FREE_BYTES_MIN);
        warnings.push(format!("only {} are free for {dir}. Make room for {needed} first", bytes(free)));
    }
    Ok(warnings)
}

/// Catches what would stop the restore, and returns the warnings.
pub fn check_restore(args: &RecoverArgs, node: &LocalNode) -> Result<Vec<String>, Failure> {
    if node.instance().is_some() {
        let message = "a restore needs a machine without instances of raftbankd@.service";
        return Err(Failure::usage("other_data", message).hint(
            "use another machine, or keep a copy of their data and discard them (installation.md, Discard the instances)",
        ));
    }
    node.check_no_other_data(host::root())?;
    args.options.from.as_deref().map_or(Ok(()), copy::check_layout)?;
    let mut warnings = Vec::from_iter(node.lack_of_space());
    if args.options.keys.is_none() {
        warnings.push("without --keys, the restore cannot detect a backup that was forged".to_owned());
    }
    Ok(warnings)
}

/// Stops the node, and has `raftbankd` do the job with these options. The old machines may have booted while the operator
/// was thinking, so the `survivors` must [still answer](second_look), and have no leader. `None` accepts a fork.
pub async fn run(
    out: Out,
    node: &LocalNode,
    job: &Job,
    options: &[OsString],
    survivors: Option<&[String]>,
    lock: &File,
) -> Result<Job, Failure> {
    // A member that has found a leader meanwhile must not even be stopped.
    if survivors.is_some()
        && let Ok(StatusReply { leader: Some(leader), .. }) = node.client().status().await
    {
        let message = format!("nothing was changed, because the old cluster has a leader again: {leader}");
        return Err(Failure::usage("has_leader", message).hint("check with bankctl status"));
    }
    let notes = Notes::of(job).unwrap_or_default();
    let mut new = node.clone();
    if let Some(restore) = &notes.restore {
        let mut file = ConfigFile::node(&host::etc())?;
        node.choose_data_dir(&mut file, restore.own.name.as_str(), host::root())?;
        file.write()?;
        // The configuration keeps the old name until the restore has succeeded.
        new = LocalNode::plain(&file)?.renamed(restore.own.name.as_str());
    }
    let was_up = systemd::is_up(&node.unit).await;
    new.record(job)?;
    // Before the new ledger exists, because a reboot would start both.
    if notes.keeps_gateway_off() {
        systemd::disable(&[GATEWAY]).await?;
    }
    note(&format!("stopping {}", node.unit));
    systemd::control(&["stop", &node.unit]).await?;
    let made = async {
        second_look::check(node, survivors.unwrap_or_default()).await?;
        note("making this machine the only member of a new cluster");
        new.run_job(out, options, lock, if notes.restore.is_some() { "not_restored" } else { "not_refounded" })
    };
    match made.await {
        Ok(made) => Ok(Job { stage: Stage::Made(made), ..job.clone() }),
        // A refusal has changed nothing, and the old cluster may need this member.
        Err(refusal) if refusal.kind == FailKind::Usage && new.job()?.is_none_or(|job| !job.is_swapping()) => {
            new.end_job()?;
            if was_up {
                note(&format!("starting {} again, in the old cluster", node.unit));
                systemd::control(&["start", "--no-block", &node.unit]).await?;
            }
            Err(refusal)
        }
        Err(failure) => {
            Err(failure.then("the node is stopped. Fix the cause and repeat this command, or use another source"))
        }
    }
}
