//! `cluster install --rebuild`: stops this machine's old member and sets its files aside. Nothing is deleted.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_client::NodeClient;
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_os::time::{now_ms, utc_seconds};
use raftbank_wire::inquiry::Inquiry;

use super::plan::{Plan, entries, is_node_file};
use super::{Options, Restore, network};
use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::config::ETC;
use crate::commands::cluster::deployment::relays::member_list;
use crate::commands::cluster::deployment::systemd::{self, GATEWAY, NODE, RELAY};
use crate::failure::Failure;
use crate::local::paths::instances;
use crate::local::space::{disk_usage, free_bytes};
use crate::output::describe::bytes;
use crate::output::note;
use crate::prompt;

/// Follows the name of whatever is set aside, and precedes the time.
pub const ASIDE: &str = ".old-";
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
    // A refound keeps the secret. Another relay must then show that the bundle is current, and this relay outdated.
    let has_other_relay = bundle.relays.iter().any(|relay| *relay != bundle.address) && !bundle.shares_machine();
    let has_foreign_relay =
        has_other_secret || bundle.joins && has_other_relay && member_list::is_foreign(&inquiry.cluster_id)?;
    let old = OldMember::of(plan);
    note("checking that this machine can be rebuilt");
    old.check_not_in_use(plan, inquiry, has_foreign_relay).await?;
    if !bundle.shares_machine() {
        plan.check_no_data_besides(Path::new("/"), old.data_dir)?;
    }
    for input in options.copy.into_iter().chain(options.restore.as_ref().map(Restore::dir)) {
        check_outside(old.data_dir, input)?;
    }
    network::check_port(plan.gateway_socket, GATEWAY).await?;
    let listener = network::check_port(plan.relay_socket, RELAY).await?;
    if !options.is_local_bundle {
        // Until it is reset, this machine's relay would refuse a member of another cluster.
        let mut asked = bundle.clone();
        asked.relays.retain(|relay| !has_foreign_relay || *relay != bundle.address);
        network::check_unknown(&asked, inquiry, listener.as_ref()).await?;
    }
    // `cluster recover` has put this into its own question.
    if let Some(warning) = lack_of_space(old.data_dir).filter(|_| !options.is_local_bundle) {
        note(&format!("warning: {warning}"));
        if !options.yes && prompt::is_declined("Rebuild anyway?", false) {
            return Err(prompt::cancelled());
        }
    }

    note(&format!("stopping {}", old.unit));
    systemd::control(&["stop", old.unit]).await?;
    // This fails for a unit that has never run, which has no failure to forget.
    let _ = systemd::control(&["reset-failed", old.unit]).await;
    let suffix = format!("{ASIDE}{}", utc_seconds(now_ms()).replace(['-', ':'], ""));
    let mut kept = None;
    // Even without data, because the data disk may merely be unmounted.
    if plan.key_file.exists() {
        let key = with_suffix(&plan.key_file, &suffix);
        fs::copy(&plan.key_file, &key).map_err(|error| unwritable(&key, &error))?;
    }
    // The new member needs an empty directory, whoever has left files there.
    let is_in_the_way = old.data_dir == plan.data_dir && entries(old.data_dir).next().is_some();
    if old.has_files() || is_in_the_way {
        let aside = set_aside(old.data_dir, &suffix).map_err(|error| unwritable(old.data_dir, &error))?;
        note(&format!("moved the old data of {} to {}", old.name, aside.display()));
        kept = Some(aside);
    }
    if has_foreign_relay {
        // The installation enables them again if the new cluster needs them.
        systemd::control(&["disable", "--now", "--quiet", GATEWAY, RELAY]).await?;
        if bundle.joins {
            member_list::reassign(&inquiry.cluster_id)?;
        } else {
            member_list::delete()?;
        }
    }
    if has_other_secret {
        let secret = Path::new(ETC).join("relay.secret");
        fs::rename(&secret, with_suffix(&secret, &suffix)).map_err(|error| unwritable(&secret, &error))?;
    }
    Ok(kept)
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
    (free < used).then(|| {
        format!(
            "the old data in {} takes {} and is kept, but only {} are free for the new data. The disk may fill up, \
             unless you enlarge it or move the old data to another disk",
            data_dir.display(),
            bytes(used),
            bytes(free)
        )
    })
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

    async fn check_not_in_use(
        &self,
        plan: &Plan<'_>,
        inquiry: &Inquiry,
        has_foreign_relay: bool,
    ) -> Result<(), Failure> {
        let status = NodeClient::new(self.socket, STATUS_TIMEOUT).status().await;
        let is_other_cluster =
            status.as_ref().map_or(has_foreign_relay, |status| status.cluster_id != inquiry.cluster_id);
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
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Moves a data directory within its file system, which takes no time and no space. Returns its new place.
fn set_aside(configured: &Path, suffix: &str) -> io::Result<PathBuf> {
    let dir = configured.canonicalize()?;
    let old = dir.metadata()?;
    let aside = with_suffix(&dir, suffix);
    match fs::rename(&dir, &aside) {
        Err(error) if error.kind() == ErrorKind::ResourceBusy => return empty_mount_point(&dir, suffix),
        moved => moved?,
    }
    // The service could not create the directory there.
    if configured.is_symlink() || parent_dir(&dir).metadata()?.uid() != old.uid() {
        DirBuilder::new().mode(0o750).create(&dir)?;
        chown(&dir, Some(old.uid()), Some(old.gid()))?;
    }
    sync_dir(parent_dir(&dir)).map(|()| aside)
}

/// A mount point cannot be renamed. `lost+found` is the one entry that a new data directory may have.
fn empty_mount_point(dir: &Path, suffix: &str) -> io::Result<PathBuf> {
    let aside = dir.join(format!("lost+found/data{suffix}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&aside)?;
    let mut paths: Vec<_> = entries(dir).collect();
    // Last, so that a repeated run still recognizes the directory.
    paths.sort_by_key(|path| path.ends_with("meta"));
    for path in &paths {
        fs::rename(path, aside.join(path.file_name().unwrap_or_default()))?;
    }
    [&aside, parent_dir(&aside), dir].into_iter().try_for_each(sync_dir)?;
    Ok(aside)
}
