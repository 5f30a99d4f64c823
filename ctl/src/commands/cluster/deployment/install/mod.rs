//! `cluster install`: configures, initializes and starts this machine from its bundles.
//!
//! Every check comes before the first change, and every change can be repeated, so a killed run can be run again.

mod data_dir;
mod instances;
mod network;
mod plan;
mod rebuild;
mod record;
mod report;
mod restore;
#[cfg(test)]
mod tests;
mod units;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raftbank_api::codes;
use raftbank_backup::Staged;
use raftbank_client::NodeClient;
use raftbank_os::time;
use raftbank_wire::inquiry::Inquiry;
use rustix::fs::{FlockOperation, flock};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use self::plan::Plan;
pub use self::rebuild::{check_outside, lack_of_space};
use self::record::Record;
pub use self::record::{Stage, unfinished};
pub use self::restore::Restore;
use super::bundle::Bundle;
use super::config::ETC;
use super::copy;
use super::relays::{member_list, members};
use super::systemd::{self, GATEWAY, RELAY};
use crate::commands::cluster::restore::Source;
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::restore::command_file;
use crate::output::{Out, note};

/// How long another installation may take to end.
const LOCK_WAIT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Args)]
#[command(mut_arg("to", |to| to.requires("restore")), mut_arg("keys", |keys| keys.requires("restore")))]
#[command(after_help = "\
Run it as root, after installing the package. It enables the node, a relay if this machine has one, the gateway on \
loopback and scheduled backups, and then deletes the bundle. If it is interrupted, run it again. --to and \
--keys need --restore. --from and --rebuild need either --restore or a bundle from `cluster add`.

Examples:
  bankctl cluster install n1.bundle
  bankctl cluster install bank/*.bundle            # a cluster on one machine
  ssh root@10.0.0.11 bankctl cluster install - < bank/n1.bundle
  bankctl cluster install n3.bundle --rebuild      # in place of a broken member
  bankctl cluster install n4.bundle --from /var/lib/raftbank/copy
  bankctl cluster install restored/n1.bundle --restore backup --keys keys.txt")]
pub struct InstallArgs {
    /// This machine's bundle, or - for standard input. For a cluster on one machine, give the bundles of all its members.
    #[arg(required = true, value_name = "BUNDLE")]
    bundles: Vec<PathBuf>,
    /// Accept an address that is forwarded to this machine, such as a cloud's public address. By default, the bundle's
    /// address must be one of this machine's own.
    #[arg(long)]
    nat: bool,
    /// Replace this machine's old member: stop it, set its data aside without deleting anything, and wait until the new
    /// member has caught up. A healthy member is never replaced.
    #[arg(long)]
    rebuild: bool,
    /// With --rebuild: do not ask if the disk lacks the room for the new data beside the old.
    #[arg(long, requires = "rebuild")]
    yes: bool,
    /// Take the ledger from this backup, as `bankctl restore` does. The bundle must be for a new cluster of one. The
    /// gateway is not started.
    #[arg(long, value_name = "DIR")]
    restore: Option<PathBuf>,
    #[command(flatten)]
    source: Source,
}

/// How bundles are installed.
struct Options<'a> {
    nat: bool,
    rebuild: bool,
    yes: bool,
    restore: Option<Restore>,
    copy: Option<&'a Path>,
    /// The bundle has never left this machine, so no member can have met its key.
    is_local_bundle: bool,
}

/// A machine whose units are running.
struct Started<'a> {
    plans: Vec<Plan<'a>>,
    units: Vec<String>,
    /// Where `--rebuild` has put the previous data directory.
    old_data: Option<PathBuf>,
    /// The JSON report of a restore.
    restored: Option<Value>,
}

/// What [`install_restored`] has done.
#[derive(Default)]
pub struct Restored {
    /// The new place of the old data directory.
    pub old_data: Option<PathBuf>,
    /// The report of `raftbankd`, if the output is JSON.
    pub report: Option<Value>,
}

pub async fn run(context: &Context, args: &InstallArgs) -> Result<(), Failure> {
    let bundles: Vec<Bundle> = args.bundles.iter().map(|path| read(path)).collect::<Result<_, _>>()?;
    instances::check_together(&bundles)?;
    let inquiries: Vec<Inquiry> = bundles.iter().map(Bundle::inquiry).collect::<Result<_, _>>()?;
    let records: Vec<Record> = inquiries.iter().map(|inquiry| Record::new(Path::new(ETC), inquiry)).collect();
    for (bundle, record) in bundles.iter().zip(&records) {
        check_time(bundle, record)?;
    }
    let first = &bundles[0];
    let restore = args.restore.as_deref().map(|dir| Restore::for_install(first, dir, args)).transpose()?;
    check_options(args, &bundles)?;
    let mut relay_sockets = Vec::new();
    for bundle in &bundles {
        relay_sockets.push(network::relay_socket(bundle, args.nat).await?);
    }
    systemd::require_package().await?;
    let lock = lock().await?;
    let copy = args.source.from.as_deref();
    let options =
        Options { nat: args.nat, rebuild: args.rebuild, yes: args.yes, restore, copy, is_local_bundle: false };
    let started = start(context.out, &bundles, &relay_sockets, &options, &lock).await?;
    if args.rebuild && first.joins {
        report::wait_until_caught_up(&started.plans[0]).await?;
    }
    let report = report::observe(&started.plans, started.units, started.old_data).await?;
    for record in &records {
        record.write(Stage::Installed)?;
    }
    for path in &args.bundles {
        delete(path);
    }
    report.print(context.out, started.restored);
    Ok(())
}

/// Installs the bundle that `cluster recover` has made for this machine, in place of any old member. Without `restore`,
/// it finishes an installation whose data is restored already.
pub async fn install_restored(
    out: Out,
    bundle: &Bundle,
    restore: Option<Restore>,
    copy: Option<&Path>,
    lock: &File,
) -> Result<Restored, Failure> {
    let record = Record::new(Path::new(ETC), &bundle.inquiry()?);
    if record.stage()? == Stage::Installed {
        return Ok(Restored::default());
    }
    let relay_socket = network::relay_socket(bundle, false).await?;
    let options = Options { nat: false, rebuild: true, yes: true, restore, copy, is_local_bundle: true };
    let started = start(out, std::slice::from_ref(bundle), &[relay_socket], &options, lock).await?;
    record.write(Stage::Installed)?;
    Ok(Restored { old_data: started.old_data, report: started.restored })
}

/// How far the installation of a bundle on this machine has come.
pub fn stage(bundle: &Bundle) -> Result<Stage, Failure> {
    Record::new(Path::new(ETC), &bundle.inquiry()?).stage()
}

/// Checks the machine, creates the data directories, and starts the units.
async fn start<'a>(
    out: Out,
    bundles: &'a [Bundle],
    relay_sockets: &[Option<SocketAddr>],
    options: &Options<'_>,
    lock: &File,
) -> Result<Started<'a>, Failure> {
    let inquiries: Vec<Inquiry> = bundles.iter().map(Bundle::inquiry).collect::<Result<_, _>>()?;
    let records: Vec<Record> = inquiries.iter().map(|inquiry| Record::new(Path::new(ETC), inquiry)).collect();
    let first = &bundles[0];
    let mut old_data = None;
    // After that stage, the data on this machine is the new member's.
    if options.rebuild && records[0].stage()? == Stage::Unused {
        let plan = Plan::unchecked(Path::new("/"), first, relay_sockets[0], Stage::Unused)?;
        old_data = rebuild::clear(&plan, &inquiries[0], options).await?;
    }
    let mut plans = Vec::new();
    for (index, stage) in record::stages(&records)?.into_iter().enumerate() {
        let plan = Plan::new(Path::new("/"), &bundles[index], relay_sockets[index], stage)?;
        check_machine(&plan, &inquiries[index], options).await?;
        plans.push(plan);
    }

    let mut restored = None;
    for (plan, record) in plans.iter().zip(&records) {
        // A machine that has the cluster's secret may hold the key of a member that is still needed.
        if plan.stage == Stage::Unused && !options.rebuild && plan.has_same_secret() == Some(true) {
            plan.keep_old_key(&data_dir::aside_suffix())?;
        }
        if plan.stage < Stage::Initialized {
            record.write(Stage::Started)?;
            restored = initialize(out, plan, options.restore.as_ref(), options.copy, lock).await?;
            // The node may vote only after this is durable.
            record.write(Stage::Initialized)?;
        }
        plan.remove_join_file();
    }
    let mut units = units::start(&plans).await?;
    if first.joins && !first.shares_machine() {
        let node = NodeClient::new(&plans[0].node_socket, systemd::TIMEOUT);
        let has_started_relay = members::installed(&node, first, options.nat).await?;
        if has_started_relay {
            units.push(RELAY.to_owned());
        }
    }
    Ok(Started { plans, units, old_data, restored })
}

fn check_options(args: &InstallArgs, bundles: &[Bundle]) -> Result<(), Failure> {
    let refuse = |message: String| Err(Failure::usage("bad_argument", message));
    for (option, is_given) in [("--rebuild", args.rebuild), ("--from", args.source.from.is_some())] {
        if is_given && bundles.len() > 1 {
            return refuse(format!("{option} installs one bundle at a time"));
        }
        if is_given && !bundles[0].joins && args.restore.is_none() {
            let needs = "a bundle from bankctl cluster add, or --restore";
            return refuse(format!("this bundle starts a new, empty ledger. {option} needs {needs}"));
        }
    }
    args.source.from.as_deref().map_or(Ok(()), copy::check_layout)
}

fn read(path: &Path) -> Result<Bundle, Failure> {
    Bundle::read(path).map_err(|failure| match failure.code.as_str() {
        codes::UNREADABLE if !path.exists() => {
            failure.hint("check the path. If the bundle was installed already, it was deleted: see bankctl status")
        }
        _ => failure,
    })
}

fn check_time(bundle: &Bundle, record: &Record) -> Result<(), Failure> {
    let was_restoring = command_file(Path::new(ETC)).exists();
    // A restore may outlast its bundle. It makes a new identity, so no member can have run with that bundle.
    let expires_until = if was_restoring && bundle.is_sole_member() { Stage::Started } else { Stage::Initialized };
    if record.stage()? < expires_until { bundle.check_time(time::now()) } else { Ok(()) }
}

/// Checks the units, the ports, and that the member has not run before.
async fn check_machine(plan: &Plan<'_>, inquiry: &Inquiry, options: &Options<'_>) -> Result<(), Failure> {
    let restore = options.restore.as_ref();
    let etc = Path::new(ETC);
    let bundle = plan.bundle;
    let has_data = plan.has_data();
    let runs_other_data = !has_data && systemd::is_up(&plan.unit).await;
    let replaces_running_node = plan.plain.is_replaced_by(bundle) && systemd::is_up(systemd::NODE).await;
    if runs_other_data || replaces_running_node {
        return Err(plan.occupied("a node is running on this machine".to_owned()));
    }
    if restore.is_none() && !bundle.joins {
        restore::refuse_new_ledger(etc, &plan.data_dir)?;
    }
    if has_data && let Some(restore) = restore {
        restore.accept_earlier(plan)?;
    }
    network::check_port(plan.gateway_socket, GATEWAY).await?;
    let mut relay_listener = network::check_port(plan.relay_socket, RELAY).await?;
    // No member of a cluster on one machine outlives the record, so there is none to wait for.
    if bundle.shares_machine() {
        relay_listener = None;
    }
    if has_data {
        return Ok(());
    }
    let was_restoring = command_file(etc).exists();
    // The command is saved before the last check, which takes long enough to be interrupted.
    if let Some(restore) = &restore {
        restore.save_command(etc)?;
    }
    if options.is_local_bundle {
        return Ok(());
    }
    if bundle.joins && plan.relay_socket.is_some() && systemd::is_in_use(RELAY).await {
        refuse_foreign_relay(inquiry)?;
    }
    note(&format!("asking the running members whether {} has run before", bundle.node));
    let checked = network::check_unknown(bundle, inquiry, relay_listener.as_ref()).await;
    if checked.is_err() && !was_restoring {
        restore::forget(etc)?;
    }
    checked
}

/// The new member would count on this machine's relay, which refuses it.
fn refuse_foreign_relay(inquiry: &Inquiry) -> Result<(), Failure> {
    if !member_list::is_foreign(&inquiry.cluster_id)? {
        return Ok(());
    }
    Err(Failure::usage("relay_refuses", "this machine's relay serves another cluster than the bundle's").hint(
        "if that is the cluster from before a recovery, add --rebuild, which resets the relay. Otherwise the bundle is \
         outdated",
    ))
}

/// Writes the member's files and creates its data directory. Returns the JSON report of a restore.
async fn initialize(
    out: Out,
    plan: &Plan<'_>,
    restore: Option<&Restore>,
    copy: Option<&Path>,
    lock: &File,
) -> Result<Option<Value>, Failure> {
    let has_data = plan.has_data();
    note(&format!("writing the configuration of {} to {ETC}", plan.bundle.node));
    plan.write_files()?;
    if restore.is_none() && !has_data {
        plan.write_origin()?;
    }
    systemd::set_owners().await?;
    let mut restored = None;
    if !has_data {
        note(&format!("creating {}", plan.data_dir.display()));
        match restore {
            Some(restore) => restored = restore.run(out, plan)?,
            // Only root can clear away what an interrupted run with a copy has left.
            None if copy.is_some() || plan.bundle.joins && Staged::find(&plan.data_dir).is_some() => {
                units::join_as_root(out, plan, copy)?;
            }
            None => units::init(plan, lock).await?,
        }
    }
    restore::forget(Path::new(ETC))?;
    Ok(restored)
}

/// Excludes other installations and recoveries on this machine.
pub async fn lock() -> Result<File, Failure> {
    let dir = File::open(ETC).map_err(|error| files::unreadable(Path::new(ETC), &error))?;
    let deadline = Instant::now() + LOCK_WAIT;
    let is_taken = || flock(&dir, FlockOperation::NonBlockingLockExclusive).is_err();
    if is_taken() {
        note("waiting for another bankctl cluster install or recover on this machine");
    }
    while is_taken() {
        if Instant::now() >= deadline {
            return Err(Failure::usage("busy", "another bankctl cluster install or recover is running here"));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok(dir)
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
