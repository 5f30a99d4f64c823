//! `cluster install --rebuild`: stops this machine's old member and sets its files aside. Nothing is deleted.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_client::NodeClient;
use raftbank_wire::inquiry::Inquiry;

use super::data_dir::{aside_suffix, entries, is_node_file, set_aside, with_suffix};
use super::plan::Plan;
use super::{Options, network};
use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::deployment::config::ETC;
use crate::commands::cluster::deployment::relays::member_list;
use crate::commands::cluster::deployment::systemd::{self, GATEWAY, NODE, RELAY};
use crate::failure::Failure;
use crate::local::other_version;
use crate::local::paths::instances;
use crate::local::space::{disk_usage, free_bytes};
use crate::output::describe::bytes;
use crate::output::note;
use crate::prompt;

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// Bounds the walk through the old data directory, whose disk may be failing.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(5);
/// A node with one of these findings takes no part in its cluster, even if it knows a leader.
const EXCLUDED: [&str; 3] = ["node.copy", "cluster.removed", "cluster.refused"];

/// The node that the bundle replaces.
struct OldMember<'a> {
    name: &'a str,
    unit: &'a str,
    socket: &'a Path,
    data_dir: &'a Path,
}

/// What this machine still has from a cluster other than the bundle's.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leftovers {
    Nothing,
    /// The relay serves the cluster from before a refound, which has the same secret.
    Relay,
    RelayAndSecret,
}

/// Clears the machine for the bundle, unless its member is still in use or the bundle cannot be installed. Returns the new
/// place of the data directory, if there was one.
pub(super) async fn clear(
    plan: &Plan<'_>,
    inquiry: &Inquiry,
    options: &Options<'_>,
) -> Result<Option<PathBuf>, Failure> {
    let bundle = plan.bundle;
    let has_other_secret = plan.has_same_secret() == Some(false);
    // Instances share their configuration, so one alone cannot change its cluster. The usual checks explain that.
    if (has_other_secret || !bundle.shares_machine()) && !instances(Path::new("/")).is_empty() {
        return Ok(None);
    }
    let leftovers = Leftovers::find(bundle, inquiry, has_other_secret)?;
    let old = OldMember::of(plan);

    note("checking that this machine can be rebuilt");
    old.check_not_in_use(plan, inquiry, leftovers).await?;
    check_files(plan, old.data_dir, options)?;
    let _relay_port = check_network(plan, inquiry, leftovers, options).await?;
    confirm_space(old.data_dir, options)?;

    old.stop().await?;
    let suffix = aside_suffix();
    let old_data = old.set_files_aside(plan, &suffix)?;
    leftovers.clear(bundle, inquiry, &suffix).await?;
    Ok(old_data)
}

/// Fails if other ledger data would remain, or if the installation needs a file in the old data directory.
fn check_files(plan: &Plan<'_>, old_dir: &Path, options: &Options<'_>) -> Result<(), Failure> {
    if !plan.bundle.shares_machine() {
        plan.check_no_data_besides(Path::new("/"), old_dir)?;
    }
    if let Some(copy) = options.copy {
        check_outside(old_dir, copy)?;
    }
    if let Some(restore) = &options.restore {
        check_outside(old_dir, restore.dir())?;
    }
    Ok(())
}

/// Checks the ports, and that the new member has not run before. Returns a listener on the relay's port, if that
/// port was free.
async fn check_network(
    plan: &Plan<'_>,
    inquiry: &Inquiry,
    leftovers: Leftovers,
    options: &Options<'_>,
) -> Result<Option<TcpListener>, Failure> {
    network::check_port(plan.gateway_socket, GATEWAY).await?;
    let listener = network::check_port(plan.relay_socket, RELAY).await?;
    if !options.is_local_bundle {
        let mut asked = plan.bundle.clone();
        // Until it is reset, this machine's relay would refuse a member of another cluster.
        if leftovers.has_relay() {
            asked.relays.retain(|relay| *relay != plan.bundle.address);
        }
        network::check_unknown(&asked, inquiry, listener.as_ref()).await?;
    }
    Ok(listener)
}

/// Asks the operator whether to go on if the disk may fill up.
fn confirm_space(old_dir: &Path, options: &Options<'_>) -> Result<(), Failure> {
    if options.yes {
        return Ok(());
    }
    let Some(doubt) = lack_of_space(old_dir) else { return Ok(()) };
    prompt::confirm(&doubt, "Rebuild anyway?", "to proceed, add --yes")
}

/// Fails if an input of the installation would be set aside with the data directory.
pub fn check_outside(data_dir: &Path, input: &Path) -> Result<(), Failure> {
    let resolved = data_dir.canonicalize().and_then(|dir| Ok(input.canonicalize()?.starts_with(dir)));
    if !resolved.is_ok_and(|is_inside| is_inside) {
        return Ok(());
    }
    let message = format!("{} is in the old data directory, which is about to be set aside", input.display());
    Err(Failure::usage("bad_argument", message).hint("move it elsewhere first"))
}

/// Says so if the old data directory's disk has no room for a second ledger of its size.
pub fn lack_of_space(data_dir: &Path) -> Option<String> {
    let free = free_bytes(data_dir)?;
    let (used, _) = disk_usage(data_dir, Instant::now() + MEASURE_TIMEOUT);
    if free >= used {
        return None;
    }
    Some(format!(
        "the old data in {} takes {} and is kept, but only {} are free for the new data. The disk may fill up, \
         unless you enlarge it or move the old data to another disk",
        data_dir.display(),
        bytes(used),
        bytes(free)
    ))
}

impl Leftovers {
    fn find(bundle: &Bundle, inquiry: &Inquiry, has_other_secret: bool) -> Result<Self, Failure> {
        if has_other_secret {
            return Ok(Self::RelayAndSecret);
        }
        // A refound keeps the secret. Another relay must then show that the bundle is current, and this relay outdated.
        let has_other_relay = bundle.relays.iter().any(|relay| *relay != bundle.address) && !bundle.shares_machine();
        if bundle.joins && has_other_relay && member_list::is_foreign(&inquiry.cluster_id)? {
            return Ok(Self::Relay);
        }
        Ok(Self::Nothing)
    }

    fn has_relay(self) -> bool {
        self != Self::Nothing
    }

    /// Makes the relay forget the other cluster, and sets that cluster's secret aside.
    async fn clear(self, bundle: &Bundle, inquiry: &Inquiry, suffix: &str) -> Result<(), Failure> {
        if self.has_relay() {
            // The installation enables them again if the new cluster needs them.
            systemd::control(&["disable", "--now", "--quiet", GATEWAY, RELAY]).await?;
            if bundle.joins {
                member_list::reassign(&inquiry.cluster_id)?;
            } else {
                member_list::delete()?;
            }
        }
        if self == Self::RelayAndSecret {
            let secret = Path::new(ETC).join("relay.secret");
            fs::rename(&secret, with_suffix(&secret, suffix)).map_err(|error| unwritable(&secret, &error))?;
        }
        Ok(())
    }
}

impl<'a> OldMember<'a> {
    fn of(plan: &'a Plan<'_>) -> Self {
        let plain = &plan.plain;
        if !plan.bundle.shares_machine() || plain.is_replaced_by(plan.bundle) && plain.has_data() {
            return Self { name: &plain.name, unit: NODE, socket: &plain.socket, data_dir: &plain.data_dir };
        }
        Self { name: plan.bundle.node.as_str(), unit: &plan.unit, socket: &plan.node_socket, data_dir: &plan.data_dir }
    }

    fn has_files(&self) -> bool {
        entries(self.data_dir).any(|path| is_node_file(&path))
    }

    async fn check_not_in_use(&self, plan: &Plan<'_>, inquiry: &Inquiry, leftovers: Leftovers) -> Result<(), Failure> {
        other_version::refuse(self.socket, self.unit).await?;
        let status = NodeClient::new(self.socket, STATUS_TIMEOUT).status().await;
        let is_other_cluster = match &status {
            Ok(status) => status.cluster_id != inquiry.cluster_id,
            Err(_) => leftovers.has_relay(),
        };
        let Self { name, unit, .. } = self;
        let new = plan.bundle.node.as_str();
        let refuse = |why: String, hint: String| {
            Err(Failure::usage("member_in_use", format!("nothing was changed, because {why}")).hint(hint))
        };
        let is_listed = plan.bundle.member_names().iter().any(|other| other == name);
        if self.has_files() && !is_other_cluster && *name != new && is_listed {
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

    async fn stop(&self) -> Result<(), Failure> {
        note(&format!("stopping {}", self.unit));
        systemd::control(&["stop", self.unit]).await?;
        // This fails for a unit that has never run, which has no failure to forget.
        let _ = systemd::control(&["reset-failed", self.unit]).await;
        Ok(())
    }

    /// Copies the key and moves the data directory. Returns the new place of that directory, if there was one.
    fn set_files_aside(&self, plan: &Plan<'_>, suffix: &str) -> Result<Option<PathBuf>, Failure> {
        plan.keep_old_key(suffix)?;
        // The new member needs an empty directory, whoever has left files there.
        let is_in_the_way = self.data_dir == plan.data_dir && entries(self.data_dir).next().is_some();
        if !self.has_files() && !is_in_the_way {
            return Ok(None);
        }
        let aside = set_aside(self.data_dir, suffix).map_err(|error| unwritable(self.data_dir, &error))?;
        note(&format!("moved the old data of {} to {}", self.name, aside.display()));
        Ok(Some(aside))
    }
}
