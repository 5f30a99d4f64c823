//! Diagnoses why no node responds on a socket, by inspecting this machine, and suggests the next steps.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_member::data_dir::{has_block_0, is_format3};
use raftbank_member::job::{Job, Task, TaskKind};
use raftbank_os::file::read_prefix;
use rustix::fs::{Access, FlockOperation, access, flock};
use rustix::io::Errno;
use tokio::net::UnixStream;

use super::other_version;

pub use super::absence::Absence;
use super::files::{self, FileError, NodeFile};
use super::paths::{NodePaths, instances};
use super::unit::{self, Unit, UnitStatus};
use super::users::{self, CurrentUser};
use super::{command, host, in_time};

/// The error code for a machine whose installation, recovery or restore has not finished.
pub const UNFINISHED: &str = "restore_unfinished";
/// The remedy for a file system that does not respond.
pub const CHECK_DISK: &str = "check the disk or network file system: dmesg | tail";
/// The exception to the advice for a corruption flag.
pub const AFTER_FULL_DISK: &str = "if release 0.3.0 set the flag while the disk was full, the data may be intact \
                                   (migration.md, Flagged as corrupt after a full disk)";
/// The code for a machine whose nodes run as `raftbankd@` instances.
pub const OTHER_NODES: &str = "other_nodes";
const SET_UP: &str = "to set up a node, as root: bankctl cluster install NAME.bundle; bankctl cluster new writes the \
                      bundles (installation.md, Set up a cluster). To recover a ledger instead: bankctl cluster recover \
                      --from-backup DIR (backup.md, Restore)";
/// How long a node that accepts connections may take to name its protocol version.
const HANDSHAKE_WAIT: Duration = Duration::from_secs(1);
const SOCKET_LIST_BYTES_MAX: u64 = 16 << 20;
/// The most instances that a message lists.
const INSTANCES_LISTED_MAX: usize = 7;

impl Absence {
    fn new(code: &'static str, message: impl Into<String>, next: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { code, message: message.into(), next: next.into_iter().map(Into::into).collect() }
    }
}

/// Checks the steps of an installation in order, for at most `limit`. `root` is `/` except in tests.
pub async fn diagnose(socket: &Path, root: &Path, limit: Duration) -> Absence {
    diagnose_at(socket, None, root, limit).await
}

/// Like [`diagnose`], for a node whose `paths` may be known, as from `--config`. Otherwise they are inferred from the
/// socket.
pub async fn diagnose_at(socket: &Path, paths: Option<NodePaths>, root: &Path, limit: Duration) -> Absence {
    // Never blocks: a process that does not accept connections has a backlog, and a full one fails at once.
    if UnixStream::connect(socket).await.map_or_else(|error| error.kind() == ErrorKind::WouldBlock, |_| true) {
        if let Some(mismatch) = other_version::mismatch(socket, HANDSHAKE_WAIT.min(limit / 2)).await {
            let next = "finish the upgrade on this machine: dpkg --configure -a, or restart the node with this release \
                        (installation.md, Upgrade)";
            return Absence::new("other_version", format!("the node runs another release: {mismatch}"), [next]);
        }
        let next = "check its log, and use ps to see whether the process is stopped (state T) or blocked on disk I/O (state \
         D)";
        return Absence::new("silent", "the node is running but does not respond", [next]);
    }
    let owned = socket.to_owned();
    let owned_root = root.to_owned();
    // Half the limit leaves time for systemd.
    let installation = match in_time(limit / 2, move || check_files(&owned, paths, &owned_root)).await {
        Ok(Ok(installation)) => installation,
        Ok(Err(why)) => return why,
        Err(silent) => return Absence::new("silent", silent, [CHECK_DISK]),
    };
    let unit = match &installation.paths.unit {
        Some(unit) if root == host::root() => unit::show(unit, limit / 2).await,
        _ => UnitStatus::NoSystemd,
    };
    not_running(&installation, &unit)
}

/// An installation whose files are in order.
struct Installation {
    paths: NodePaths,
    config: PathBuf,
    /// A process has its data directory open.
    is_locked: bool,
}

/// Checks the socket's permissions, the configuration, the genesis file and the data directory.
fn check_files(socket: &Path, paths: Option<NodePaths>, root: &Path) -> Result<Installation, Absence> {
    if let Some(why) = permission(socket, &CurrentUser::now()) {
        return Err(why);
    }
    let paths = paths.unwrap_or_else(|| NodePaths::of_socket(socket, root));
    let Some(config) = paths.config.clone() else { return Err(unpackaged_socket(socket)) };
    let file = paths.file().map_err(|file_error| unconfigured(&config, &file_error))?;
    let dir = &file.node.data_dir;
    // The usual advice would start an empty ledger, or leave the relay and the gateway with the old cluster.
    if let Ok(Some(job)) = Job::read(dir)
        && (job.blocks(dir) || matches!(job.task, Some(Task { kind: TaskKind::Recover(_), .. })))
    {
        return Err(Absence::new(UNFINISHED, job.problem(), [job.remedy(dir)]));
    }
    if let Some(why) = other_nodes(&paths, &file, root) {
        return Err(why);
    }
    genesis(&config, &file, &paths.check_command())?;
    check_data_dir(&paths, &file)?;
    if let Some(why) = deleted_socket(&paths) {
        return Err(why);
    }
    Ok(Installation { paths, config, is_locked: is_locked(dir) })
}

/// The kernel still lists a socket under the path that it was bound to.
fn deleted_socket(paths: &NodePaths) -> Option<Absence> {
    // The user may have named the socket by another path than the node.
    let socket = paths.file().ok()?.node.socket;
    if socket.exists() {
        return None;
    }
    let bound = read_prefix(Path::new("/proc/net/unix"), SOCKET_LIST_BYTES_MAX).ok()?;
    let ending = format!(" {}", socket.display());
    if !String::from_utf8_lossy(&bound).lines().any(|line| line.ends_with(&ending)) {
        return None;
    }
    let message = format!("the node is running, but its socket {} has been deleted", socket.display());
    Some(Absence::new("no_socket", message, [format!("to get its socket back, {}", paths.restart_advice())]))
}

/// A node locks its data directory before it loads it, and listens only afterwards. One that starts at this very moment
/// waits for the probe to end.
fn is_locked(dir: &Path) -> bool {
    let probe = |dir| flock(dir, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK);
    dir.is_dir() && std::fs::File::open(dir).is_ok_and(probe)
}

/// Instances share the configuration file of the plain unit, which is then not a node itself.
fn other_nodes(paths: &NodePaths, file: &NodeFile, root: &Path) -> Option<Absence> {
    let plain = paths.unit.is_some() && paths.instance.is_none();
    if !plain || file.node.data_dir.join("meta").exists() {
        return None;
    }
    let instances = instances(root);
    // systemd removes the socket's directory with the service.
    if !instances.is_empty() && instances.iter().all(|socket| socket.try_exists().is_ok_and(|exists| !exists)) {
        let names = instances.iter().filter_map(|socket| socket.parent()?.file_name()?.to_str());
        let units: Vec<_> = names.take(INSTANCES_LISTED_MAX).map(|name| format!("raftbankd@{name}")).collect();
        let message = "this machine's nodes are instances of raftbankd@.service, and none is running";
        return Some(Absence::new(OTHER_NODES, message, [format!("systemctl start {}", units.join(" "))]));
    }
    let next: Vec<String> =
        instances.iter().take(INSTANCES_LISTED_MAX).map(|socket| format!("--socket {}", socket.display())).collect();
    let message = format!(
        "{} is not set up, but this machine has {} instance(s) of raftbankd@.service; select one",
        paths.unit.as_deref().unwrap_or("raftbankd.service"),
        instances.len()
    );
    (!next.is_empty()).then_some(Absence { code: OTHER_NODES, message, next })
}

/// Detects a socket that this user may not access.
fn permission(socket: &Path, caller: &CurrentUser) -> Option<Absence> {
    if access(socket, Access::WRITE_OK) != Err(Errno::ACCESS) {
        return None;
    }
    // The group of the socket if it is visible, otherwise of the directory that hides it.
    let seen = socket.ancestors().find_map(|path| std::fs::metadata(path).ok())?;
    let group = users::group(std::os::unix::fs::MetadataExt::gid(&seen));
    let name = &caller.name;
    let message = format!("permission denied: {name} cannot access {}", socket.display());
    if users::is_listed(&group, name) {
        let again = format!("log out and back in: {name} was added to the group {group} after this session started");
        return Some(Absence::new("permission_denied", message, [again]));
    }
    if group == "root" {
        let next = ["the socket is private; run the command as root or as the node's user"];
        return Some(Absence::new("permission_denied", message, next));
    }
    let next = [format!("as root: usermod -a -G {group} {name}"), "then log out and back in".to_owned()];
    Some(Absence::new("permission_denied", format!("{message} (not in the group {group})"), next))
}

/// Diagnoses a socket outside the packaged paths.
fn unpackaged_socket(socket: &Path) -> Absence {
    let there = socket.exists();
    let message = if there {
        format!("nothing is listening on {}: the daemon that created it has exited", socket.display())
    } else {
        format!("the socket {} does not exist", socket.display())
    };
    let next = [
        "select the node with --socket PATH; an installed node listens on /run/raftbank/raftbankd.sock",
        "to start a development cluster: bankctl dev up",
    ];
    Absence::new(if there { "not_started" } else { "no_socket" }, message, next)
}

fn unconfigured(config: &Path, file_error: &FileError) -> Absence {
    let path = config.display();
    match file_error {
        FileError::Missing(_) => {
            let installed = command::find_own("raftbankd").is_some();
            let first = if installed {
                SET_UP
            } else {
                "to set up a node: install the package (installation.md, Set up a cluster)"
            };
            let next = [
                first,
                "to start a development cluster in ./raftbank-dev, without root: bankctl dev up",
                "to use a node on another socket: --socket PATH",
            ];
            Absence::new(
                "not_configured",
                format!("no node is configured on this machine: {path} does not exist"),
                next,
            )
        }
        FileError::Denied(_) => Absence::new(
            "config_unreadable",
            file_error.to_string(),
            [format!("as root: chgrp raftbank {path} && chmod 0640 {path}")],
        ),
        FileError::Invalid(_) => {
            let next = [format!("fix the file, then validate it: raftbankd --config {path} --check-config")];
            Absence::new("bad_config", file_error.to_string(), next)
        }
    }
}

/// Checks that the configuration and the genesis file were edited, and agree.
fn genesis(config: &Path, file: &NodeFile, check: &str) -> Result<(), Absence> {
    if is_format3(&file.node.data_dir) {
        let next =
            ["migrate one member with raftbankd --migrate, and let the others join it (migration.md)".to_owned()];
        return Err(Absence::new("migration_required", "the data directory has format 3", next));
    }
    if has_block_0(&file.node.data_dir) {
        return Ok(());
    }
    let path = &file.node.genesis;
    let genesis = match files::genesis(path) {
        Ok(genesis) => genesis,
        Err(FileError::Denied(_)) => return Ok(()),
        Err(file_error) => {
            let next = [
                "copy the genesis file from another member, or write one for a new cluster (installation.md, Manual \
                 set-up)"
                    .into(),
                format!("then: {check}"),
            ];
            return Err(Absence::new("no_genesis", format!("cannot load the genesis file: {file_error}"), next));
        }
    };
    if genesis.sample_salt {
        let next = [
            SET_UP.to_owned(),
            format!(
                "or by hand (installation.md, Manual set-up): replace the salt in {}, copy that file to every member, \
                 and run {check}",
                path.display()
            ),
        ];
        let message = format!("the node is not set up: {} still contains the sample salt", path.display());
        return Err(Absence::new("not_configured", message, next));
    }
    let id = file.node.id.as_str();
    if !genesis.members.iter().any(|member| member == id) {
        let members = genesis.members.join(", ");
        let message = format!("node.id = {id:?} is not a member of this cluster: the genesis file lists {members}");
        let next = [
            format!("set node.id in {}, then: {check}", config.display()),
            "or add the node to a running cluster: bankctl cluster add (membership.md, Add a member)".to_owned(),
        ];
        return Err(Absence::new("not_a_member", message, next));
    }
    Ok(())
}

/// Checks that the data directory is initialized and not flagged as corrupt.
fn check_data_dir(paths: &NodePaths, file: &NodeFile) -> Result<(), Absence> {
    let dir = &file.node.data_dir;
    let absent = |what: &str| {
        let message = format!("the node is configured, but its data directory {} {what}", dir.display());
        Err(Absence::new("not_initialised", message, paths.missing_data_steps(dir)))
    };
    match std::fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => absent("does not exist"),
        // An unreadable directory is no evidence of a problem.
        Err(_) => Ok(()),
        Ok(_) if dir.join("corrupt").exists() => {
            let message =
                format!("the node detected corruption in its data directory {} and will not start", dir.display());
            if let Some(advice) = paths.repair_advice(dir) {
                return Err(Absence::new("corrupt", message, [advice]));
            }
            let next = [
                format!("see the reason: cat {}/corrupt", dir.display()),
                paths.rebuild_advice(),
                AFTER_FULL_DISK.to_owned(),
            ];
            Err(Absence::new("corrupt", message, next))
        }
        // A new disk looks like this, and so does an unmounted mount point.
        Ok(_) if !dir.join("meta").exists() => absent("contains no node data"),
        Ok(_) => Ok(()),
    }
}

/// Diagnoses a complete installation that is not listening.
fn not_running(installation: &Installation, unit: &UnitStatus) -> Absence {
    let Installation { paths, config, is_locked } = installation;
    let is_of_unit = matches!(unit, UnitStatus::Unit(unit) if !matches!(unit.active.as_str(), "inactive" | "failed"));
    if *is_locked && !is_of_unit {
        let message = "the node has opened its data directory but is not listening yet: it is loading the ledger or \
                       rebuilding its index";
        return Absence::new("starting", message, ["wait for it; its log shows the progress"]);
    }
    let manual_start = format!("start it: {}", paths.start_command());
    let UnitStatus::Unit(unit) = unit else {
        return Absence::new("not_started", "the node is set up but not running", [manual_start]);
    };
    let Unit { name, .. } = unit;
    let state = format!("{} ({})", unit.active, unit.sub);
    match (unit.load.as_str(), unit.active.as_str()) {
        ("not-found", _) => {
            Absence::new("not_started", format!("the node is set up, but {name} is not installed"), [manual_start])
        }
        _ if unit.has_failed() => failed(unit, installation),
        (_, "inactive") => {
            let start = format!("as root: systemctl enable --now {name}");
            Absence::new("not_started", format!("the node is set up, but {name} has not been started"), [start])
        }
        (_, "activating") => {
            let wait = format!("wait for it to load the ledger: journalctl -u {name} -f");
            if unit.is_restarting() {
                let ended = format!("if it does not come up soon, see why it exited: journalctl -u {name} -n 50");
                let message = format!("the node exited and is restarting: {name} is {state}");
                return Absence::new("starting", message, [wait, ended]);
            }
            Absence::new("starting", format!("the node is starting: {name} is {state}"), [wait])
        }
        _ => {
            let message = format!("{name} is {state}, but nothing responds on {}", paths.socket.display());
            let next = [format!("check that node.socket in {} matches --socket", config.display())];
            Absence::new("silent", message, next)
        }
    }
}

fn failed(unit: &Unit, installation: &Installation) -> Absence {
    let name = &unit.name;
    if let Some((how, remedy)) = unit.ended(&installation.paths.rejoin_advice()) {
        return Absence::new("failed", format!("{name} failed with {how}"), [remedy]);
    }
    let next = [format!("check the log: journalctl -u {name} -n 50"), installation.paths.check_command()];
    Absence::new("failed", format!("{name} failed"), next)
}

#[cfg(test)]
mod tests {
    use super::{Installation, NodePaths, Unit, UnitStatus, not_running};

    #[test]
    fn disk_failure_is_reported_while_the_unit_waits_to_restart() {
        let paths = NodePaths::of_socket("/run/raftbank/raftbankd.sock".as_ref(), "/".as_ref());
        let installation = Installation { config: "/c".into(), paths, is_locked: false };
        let why = |active: &str, sub: &str, exit_code| {
            let name = "raftbankd.service".to_owned();
            let load = "loaded".to_owned();
            let unit = Unit { name, load, active: active.into(), sub: sub.into(), exit_code, ..Unit::default() };
            not_running(&installation, &UnitStatus::Unit(unit))
        };
        let disk = why("deactivating", "stop-post", Some(7));
        assert_eq!(disk.code, "failed", "{disk:?}");
        assert!(disk.message.contains("disk"), "{disk:?}");
        assert!(disk.next[0].contains("automatically"), "{disk:?}");
        let starting = |restarts| {
            let name = "raftbankd.service".to_owned();
            let load = "loaded".to_owned();
            let active = "activating".to_owned();
            let sub = "start".to_owned();
            let why = not_running(
                &installation,
                &UnitStatus::Unit(Unit { name, load, active, sub, restarts, ..Unit::default() }),
            );
            (why.code, why.next.len(), why.message.contains("restarting"))
        };
        assert_eq!((starting(0), starting(2)), (("starting", 1, false), ("starting", 2, true)));
        let corruption = why("failed", "failed", Some(6));
        assert!(corruption.next[0].contains("cluster install"), "{corruption:?}");
        assert_eq!(why("deactivating", "stop-sigterm", None).code, "silent");
    }
}
