//! `cluster install --rebuild`: checks that this machine's old member can go, and stops it. Nothing is deleted.

use std::fs;

use raftbank_member::data_dir::{old_suffix, with_suffix};
use raftbank_os::time::now_ms;

use super::plan::Plan;
use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::relays::member_list;
use crate::commands::cluster::deployment::systemd::{self, GATEWAY, NODE, RELAY};
use crate::failure::Failure;
use crate::local::{host, other_version};
use crate::output::note;
use crate::prompt;

/// A node with one of these findings takes no part in its cluster, even if it knows a leader.
const EXCLUDED: [&str; 3] = ["node.copy", "cluster.removed", "cluster.refused"];

/// What this machine still has from a cluster other than the bundle's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Leftovers {
    Nothing,
    /// The relay serves the cluster from before a recovery, which has the same secret.
    Relay,
    RelayAndSecret,
}

/// Fails if the old member is still in use. `yes`: do not ask if the disk may fill up.
pub async fn check(plan: &Plan<'_>, yes: bool) -> Result<Leftovers, Failure> {
    let Plan { bundle, node, .. } = plan;
    note("checking that this machine can be rebuilt");
    // With the same secret, another relay must show that the bundle is current, and this relay outdated.
    let has_other_relay = bundle.relays.iter().any(|relay| *relay != bundle.address) && !bundle.shares_machine();
    let leftovers = if plan.has_same_secret() == Some(false) {
        Leftovers::RelayAndSecret
    } else if bundle.joins && has_other_relay && member_list::is_foreign(&plan.inquiry.cluster_id)? {
        Leftovers::Relay
    } else {
        Leftovers::Nothing
    };
    check_not_in_use(plan, leftovers).await?;
    if !bundle.shares_machine() {
        node.check_no_other_data(host::root())?;
    }
    if let Some(doubt) = node.lack_of_space().filter(|_| !yes) {
        prompt::confirm(&doubt, "Rebuild anyway?", "to proceed, add --yes")?;
    }
    Ok(leftovers)
}

async fn check_not_in_use(plan: &Plan<'_>, leftovers: Leftovers) -> Result<(), Failure> {
    let old = if plan.node.unit == NODE { &plan.plain } else { &plan.node };
    let name = old.name();
    let unit = &old.unit;
    let new = plan.bundle.node.as_str();
    other_version::refuse(&old.config.socket, unit).await?;
    let status = old.client().status().await;
    let is_other_cluster =
        status.as_ref().map_or(leftovers != Leftovers::Nothing, |status| status.cluster_id != plan.inquiry.cluster_id);
    let refuse = |why: String, hint: String| {
        Err(Failure::usage("member_in_use", format!("nothing was changed, because {why}")).hint(hint))
    };
    let is_listed = plan.bundle.member_names().iter().any(|other| other == name);
    if old.has_data() && !is_other_cluster && name != new && is_listed {
        let hint = format!("install {new} on another machine, or replace {name} with bankctl cluster replace");
        return refuse(format!("this machine has {name}, which is still a member"), hint);
    }
    let hint = format!("check with bankctl status. Only if it must be replaced, first run: systemctl stop {unit}");
    match status {
        Ok(status) if status.findings.iter().any(|finding| EXCLUDED.contains(&finding.check.as_str())) => Ok(()),
        Ok(status) if status.leader.is_some() && is_other_cluster && plan.bundle.joins => {
            let why = format!("{} is a healthy member of another cluster, which has a leader", status.node);
            let hint = format!(
                "if that is the cluster from before a recovery, it may have payments that the new cluster lacks \
                 (runbook.md, If the old machines return). To replace it, first run: systemctl stop {unit}"
            );
            refuse(why, hint)
        }
        Ok(status) if status.leader.is_some() => {
            refuse(format!("{} is a healthy member of a cluster that has a leader", status.node), hint)
        }
        // In the same cluster, the bundle proves that the old member has been replaced.
        Err(_) if is_other_cluster && systemd::is_up(unit).await => {
            refuse(format!("{name} of another cluster is running, and does not say whether it is healthy"), hint)
        }
        _ => Ok(()),
    }
}

/// Stops the old member, and makes the machine forget another cluster.
pub async fn clear(plan: &Plan<'_>, leftovers: Leftovers) -> Result<(), Failure> {
    let unit = &plan.node.unit;
    note(&format!("stopping {unit}"));
    systemd::control(&["stop", unit]).await?;
    // This fails for a unit that has never run, which has no failure to forget.
    let _ = systemd::control(&["reset-failed", unit]).await;
    if leftovers != Leftovers::Nothing {
        // The installation enables them again if the new cluster needs them.
        systemd::disable(&[GATEWAY, RELAY]).await?;
        member_list::reassign(plan.bundle.joins.then_some(&plan.inquiry.cluster_id))?;
    }
    if leftovers == Leftovers::RelayAndSecret {
        let secret = plan.secret_file();
        fs::copy(&secret, with_suffix(&secret, &old_suffix(now_ms()))).map_err(|error| unwritable(&secret, &error))?;
    }
    Ok(())
}
