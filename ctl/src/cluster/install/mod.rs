//! `cluster install`: configures, initializes and starts this machine from its bundle.
//!
//! Every check comes before the first change, and every change can be repeated, so a killed run can be run again.

mod network;
mod plan;
mod record;
mod report;
mod restore;
#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use nix::unistd::User;
use raftbank_client::NodeClient;
use raftbank_os::time;
use rustix::fs::{FlockOperation, flock};
use tokio::time::{Instant, sleep};

use self::plan::Plan;
pub use self::record::unfinished;
use self::record::{Record, Stage};
use self::restore::Restore;
use super::bundle::Bundle;
use super::config::ETC;
use super::relays::members;
use super::systemd::{self, BACKUP_TIMER, GATEWAY, NODE, RELAY};
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::command;
use crate::local::restore::command_file;
use crate::output::note;
use crate::verbs::restore::Source;

/// How long another installation may take to end.
const LOCK_WAIT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Args)]
#[command(mut_arg("to", |to| to.requires("restore")), mut_arg("keys", |keys| keys.requires("restore")))]
#[command(after_help = "\
Run it as root, after installing the package. It enables the node, a relay if this machine has one, the gateway on \
loopback and hourly backups, and then deletes the bundle. If it is interrupted, run it again.

Examples:
  bankctl cluster install n1.bundle
  ssh root@10.0.0.11 bankctl cluster install - < bank/n1.bundle
  bankctl cluster install restored/n1.bundle --restore backup --keys keys.txt")]
pub struct InstallArgs {
    /// This machine's bundle, or - for standard input.
    bundle: PathBuf,
    /// The bundle's address is forwarded to this machine, as a public address in a cloud is. Skips the check that it is
    /// one of this machine's own.
    #[arg(long)]
    nat: bool,
    /// Take the ledger from this backup, as `bankctl restore` does. The bundle must be for a new cluster of one. The
    /// gateway is not started.
    #[arg(long, value_name = "DIR")]
    restore: Option<PathBuf>,
    #[command(flatten)]
    source: Source,
}

pub async fn run(context: &Context, args: &InstallArgs) -> Result<(), Failure> {
    let bundle = Bundle::read(&args.bundle).map_err(|failure| match failure.code.as_str() {
        "unreadable" if !args.bundle.exists() => {
            failure.hint("check the path. If the bundle was installed already, it was deleted: see bankctl status")
        }
        _ => failure,
    })?;
    let inquiry = bundle.inquiry()?;
    let etc = Path::new(ETC);
    let (record, was_restoring) = (Record::new(etc, &inquiry), command_file(etc).exists());
    // A restore may outlast its bundle. It makes a new identity, so no member can have run with that bundle.
    let expires_until = if was_restoring && bundle.is_sole_member() { Stage::Started } else { Stage::Initialized };
    if record.stage()? < expires_until {
        bundle.check_time(time::now())?;
    }
    let restore = args.restore.as_deref().map(|dir| Restore::new(&bundle, dir, &args.source)).transpose()?;
    let listen = network::relay_socket(&bundle, args.nat).await?;
    systemd::require_package().await?;
    let lock = lock().await?;
    let stage = record.stage()?;
    let plan = Plan::new(Path::new("/"), &bundle, listen, stage)?;
    let has_data = plan.has_data();
    if !has_data && systemd::is_up(NODE).await {
        return Err(plan.occupied("a node is running on this machine".to_owned()));
    }
    if restore.is_none() && !bundle.joins {
        restore::refuse_new_ledger(etc, &plan.data_dir)?;
    }
    restore.iter().filter(|_| has_data).try_for_each(|restore| restore.accept_earlier(&plan))?;
    network::check_port(plan.gateway_socket, GATEWAY).await?;
    let relay_listener = network::check_port(plan.relay_socket, RELAY).await?;
    if !has_data {
        // Before the last check, which takes long enough to be interrupted.
        restore.iter().try_for_each(|restore| restore.remember(etc, &bundle, args))?;
        let checked = network::check_unknown(&bundle, &inquiry, relay_listener.as_ref()).await;
        if checked.is_err() && !was_restoring {
            restore::forget(etc)?;
        }
        checked?;
    }
    drop(relay_listener);

    let mut restored = None;
    if stage < Stage::Initialized {
        record.write(Stage::Started)?;
        note(&format!("writing the configuration of {} to {ETC}", bundle.node));
        plan.write_files()?;
        if restore.is_none() && !has_data {
            plan.write_origin()?;
        }
        systemd::set_owners().await?;
        if !has_data {
            note(&format!("creating {}", plan.data_dir.display()));
            match &restore {
                Some(restore) => restored = restore.run(context.out, &plan)?,
                None => init(&plan, &lock).await?,
            }
        }
        restore::forget(etc)?;
        // The node may vote only after this is durable.
        record.write(Stage::Initialized)?;
    }
    plan.remove_join_file();
    let mut units = start(&bundle, plan.is_restored()).await?;
    if bundle.joins {
        let node = NodeClient::new(&plan.node_socket, systemd::TIMEOUT);
        units.extend(members::installed(&node, &bundle, args.nat).await?.then_some(RELAY));
    }
    let report = report::observe(&bundle, &plan, units).await?;
    record.write(Stage::Installed)?;
    delete(&args.bundle);
    report.print(context.out, restored);
    Ok(())
}

/// Excludes other installations on this machine.
async fn lock() -> Result<File, Failure> {
    let dir = File::open(ETC).map_err(|error| files::unreadable(Path::new(ETC), &error))?;
    let deadline = Instant::now() + LOCK_WAIT;
    while flock(&dir, FlockOperation::NonBlockingLockExclusive).is_err() {
        if Instant::now() >= deadline {
            return Err(Failure::usage("busy", "another bankctl cluster install is running on this machine"));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok(dir)
}

/// Runs `raftbankd --init` as the service's user, so that even an interrupted run leaves no files that belong to root.
async fn init(plan: &Plan<'_>, lock: &File) -> Result<(), Failure> {
    let user = User::from_name("raftbank").ok().flatten();
    let user =
        user.ok_or_else(|| Failure::internal("the user raftbank does not exist").hint("reinstall the package"))?;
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

/// Enables and starts this machine's units, and returns them. After a restore, the operator lets clients in, because
/// their retries would repeat dropped payments.
async fn start(bundle: &Bundle, is_restored: bool) -> Result<Vec<&'static str>, Failure> {
    let relay = bundle.runs_relay().then_some(RELAY);
    let gateway = (!is_restored).then_some(GATEWAY);
    let units: Vec<&str> = [relay, Some(NODE), gateway, Some(BACKUP_TIMER)].into_iter().flatten().collect();
    systemd::control(&[&["enable", "--quiet"], &units[..]].concat()).await?;
    for unit in &units {
        note(&format!("starting {unit}"));
        // A relay or gateway that has outlived this machine's previous node may have outdated settings.
        let verb = if [RELAY, GATEWAY].contains(unit) { "restart" } else { "start" };
        systemd::control(&[verb, unit]).await?;
    }
    Ok(units)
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
