//! Creates a node's data directory, and enables and starts the machine's units.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::{DirBuilderExt, chown};
use std::path::Path;

use nix::unistd::User;
use raftbank_os::file::parent_dir;

use super::instances;
use super::plan::Plan;
use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::config::{ConfigFile, ETC};
use crate::commands::cluster::deployment::copy;
use crate::commands::cluster::deployment::relays::member_list;
use crate::commands::cluster::deployment::systemd::{self, BACKUP_TIMER, GATEWAY, RELAY};
use crate::failure::Failure;
use crate::local::command;
use crate::local::paths::NodePaths;
use crate::output::{Out, note};

/// Runs `raftbankd --init` as the service's user, so that even an interrupted run leaves no files that belong to root.
pub async fn init(plan: &Plan<'_>, lock: &File) -> Result<(), Failure> {
    if plan.bundle.shares_machine() {
        let template = if plan.bundle.joins { "join" } else { "init" };
        let result = systemd::control(&["start", &format!("raftbankd-{template}@{}.service", plan.bundle.node)]).await;
        // The unit outlives a killed `bankctl`, so that of an earlier run may just have done the work.
        return if plan.has_data() { Ok(()) } else { result };
    }
    let user = service_user()?;
    let mut init = command::prepare(&command::binary("raftbankd")?, plan.init_arguments(), &[]);
    // The child shares the lock, because it outlives a killed `bankctl`.
    let lock = lock.try_clone().map_err(|error| Failure::internal(error.to_string()))?;
    init.uid(user.uid.as_raw()).gid(user.gid.as_raw()).current_dir("/").stdin(lock);
    let output = command::output(init, systemd::TIMEOUT, systemd::OUTPUT_BYTES_MAX).await.map_err(Failure::internal)?;
    let failure = match output.code {
        Some(0) => return Ok(()),
        Some(2) => Failure::usage("not_initialised", output.stderr.trim()),
        _ => Failure::internal(format!("raftbankd --init failed: {}", output.stderr.trim())),
    };
    Err(failure.hint("fix the cause, and run this command again"))
}

/// Runs `raftbankd --init --join` as root, because the service can rarely read a copy. It hands the result to the service.
pub fn join_as_root(out: Out, plan: &Plan<'_>, copy: Option<&Path>) -> Result<(), Failure> {
    let mut environment = Vec::new();
    if plan.bundle.shares_machine() {
        environment = NodePaths::of_instance(plan.bundle.node.as_str(), Path::new("/")).environment;
    }
    // systemd creates an instance's state directory only when it starts the unit.
    let state = parent_dir(&plan.data_dir);
    if !state.exists() {
        let user = service_user()?;
        let created = DirBuilder::new().mode(0o750).create(state);
        let owned = created.and_then(|()| chown(state, Some(user.uid.as_raw()), Some(user.gid.as_raw())));
        owned.map_err(|error| unwritable(state, &error))?;
    }
    let init = command::prepare(&command::binary("raftbankd")?, plan.init_arguments(), &environment);
    copy::join(out, init.into_std(), copy)
        .inspect_err(|_| note("nothing was started. You can repeat this command, with or without --from"))
}

fn service_user() -> Result<User, Failure> {
    let user = User::from_name("raftbank").ok().flatten();
    user.ok_or_else(|| Failure::internal("the user raftbank does not exist").hint("reinstall the package"))
}

/// Enables and starts this machine's units, and returns them. After a restore, the operator lets clients in, because
/// their retries would repeat dropped payments.
pub async fn start(plans: &[Plan<'_>]) -> Result<Vec<String>, Failure> {
    let mut units = Vec::new();
    let first = &plans[0];
    if plans.iter().any(|plan| plan.plain.is_replaced_by(plan.bundle)) {
        first.plain.retire().await?;
    }
    // A relay or gateway that has outlived this machine's previous node may have outdated settings.
    if plans.iter().any(|plan| plan.bundle.runs_relay()) {
        member_list::reset_if_retired().await?;
        units.extend(enable("restart", &[RELAY]).await?);
    }
    // Together, because each waits for a leader.
    let nodes: Vec<&str> = plans.iter().map(|plan| plan.unit.as_str()).collect();
    units.extend(enable("start", &nodes).await?);
    instances::configure_gateway(Path::new("/"), first.bundle)?;
    configure_tokens(first)?;
    if plans.iter().all(|plan| plan.bundle.joins && plan.bundle.shares_machine()) {
        // The machine is set up already, and what is off there stays off.
        systemd::control(&["try-restart", GATEWAY]).await?;
        return Ok(units);
    }
    if !first.is_restored() {
        units.extend(enable("restart", &[GATEWAY]).await?);
    }
    units.extend(enable("start", &[BACKUP_TIMER]).await?);
    Ok(units)
}

/// Has the gateway use the cluster's tokens, whatever an earlier installation has left in its configuration.
fn configure_tokens(plan: &Plan<'_>) -> Result<(), Failure> {
    // A machine that joins a cluster without such tokens keeps its operator's choice.
    if plan.bundle.joins && !plan.bundle.cluster_tokens {
        return Ok(());
    }
    let mut gateway = ConfigFile::gateway(Path::new(ETC))?;
    gateway.set("http", "cluster_tokens", true)?;
    gateway.write()
}

/// Enables the units, runs `systemctl VERB` on them, and returns them.
async fn enable(verb: &str, units: &[&str]) -> Result<Vec<String>, Failure> {
    note(&format!("starting {}", units.join(", ")));
    systemd::control(&[&["enable", "--quiet"], units].concat()).await?;
    systemd::control(&[&[verb], units].concat()).await?;
    Ok(units.iter().copied().map(str::to_owned).collect())
}
