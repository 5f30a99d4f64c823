//! Why no node answers at a socket, found by looking at what is on this machine, and what to do next.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{Access, FlockOperation, access, flock};
use rustix::io::Errno;
use tokio::net::UnixStream;

use super::files::{self, NodeFile, Unseen};
use super::people::{self, Caller};
use super::place::{Place, instances};
use super::unit::{self, Seen, Unit};
use super::{command, in_time};

/// What to do about a file system that does not answer.
pub const LOOK_AT_DISK: &str = "check the disk or network file system: dmesg | tail";
/// The exception to the advice for a corruption flag.
pub const AFTER_FULL_DISK: &str = "if release 0.3.0 set the flag while the disk was full, the data may be intact \
                                   (compatibility.md, Flagged as corrupt after a full disk)";
/// The code where other nodes of this machine are meant.
pub const OTHER_NODES: &str = "other_nodes";
/// So many of them are named.
const INSTANCES_TOLD: usize = 7;

/// Why nobody answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Why {
    /// For scripts, in snake case.
    pub code: &'static str,
    /// What is the case.
    pub message: String,
    /// What to do, in this order.
    pub next: Vec<String>,
}

impl Why {
    fn new(code: &'static str, message: impl Into<String>, next: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { code, message: message.into(), next: next.into_iter().map(Into::into).collect() }
    }
}

/// Looks for the reason, in the order in which an installation is made, and no longer than `limit`. `root` is `/`, but for
/// tests.
pub async fn look(socket: &Path, root: &Path, limit: Duration) -> Why {
    look_at(socket, None, root, limit).await
}

/// [`look`] for a node whose `place` may be known, as from `--config`. Otherwise it is inferred from the socket.
pub async fn look_at(socket: &Path, place: Option<Place>, root: &Path, limit: Duration) -> Why {
    // Never waits: a process that does not take connections has a queue for them, and a full one is told at once.
    if UnixStream::connect(socket).await.map_or_else(|error| error.kind() == ErrorKind::WouldBlock, |_| true) {
        let next = "check its log, and use ps to see whether the process is stopped (state T) or blocked on disk I/O (state \
         D)";
        return Why::new("silent", "the node is running but does not respond", [next]);
    }
    let (owned, below) = (socket.to_owned(), root.to_owned());
    // It leaves time for systemd.
    let prepared = match in_time(limit / 2, move || at_files(&owned, place, &below)).await {
        Ok(Ok(prepared)) => prepared,
        Ok(Err(why)) => return why,
        Err(silent) => return Why::new("silent", silent, [LOOK_AT_DISK]),
    };
    let unit = match &prepared.place.unit {
        Some(unit) if root == Path::new("/") => unit::show(unit, limit / 2).await,
        _ => Seen::NoSystemd,
    };
    not_running(&prepared, &unit)
}

/// An installation whose files are in order.
struct Prepared {
    place: Place,
    config: PathBuf,
    /// A process has its data directory open.
    is_locked: bool,
}

/// What the files say.
fn at_files(socket: &Path, place: Option<Place>, root: &Path) -> Result<Prepared, Why> {
    if let Some(why) = permission(socket, &Caller::now()) {
        return Err(why);
    }
    let place = place.unwrap_or_else(|| Place::of_socket(socket, root));
    let Some(config) = place.config.clone() else { return Err(elsewhere(socket)) };
    let file = place.file().map_err(|unseen| unconfigured(&config, &unseen))?;
    if let Some(why) = other_nodes(&place, &file, root) {
        return Err(why);
    }
    genesis(&config, &file, &place.check_command())?;
    folder(&place, &file)?;
    Ok(Prepared { place, config, is_locked: file.data_dir.as_deref().is_some_and(is_locked) })
}

/// A node locks its data directory before it loads it, and listens only afterwards. One that starts at this very moment
/// waits for the probe to end.
fn is_locked(dir: &Path) -> bool {
    let probe = |dir| flock(dir, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK);
    dir.is_dir() && std::fs::File::open(dir).is_ok_and(probe)
}

/// Several nodes of a host share the configuration of the one that it would otherwise have, which then is none of them.
fn other_nodes(place: &Place, file: &NodeFile, root: &Path) -> Option<Why> {
    let plain = place.unit.is_some() && place.instance.is_none();
    if !plain || file.data_dir.as_ref().is_some_and(|dir| dir.join("meta").exists()) {
        return None;
    }
    let instances = instances(root);
    let next: Vec<String> =
        instances.iter().take(INSTANCES_TOLD).map(|socket| format!("--socket {}", socket.display())).collect();
    let message = format!(
        "{} is not set up, but this machine has {} instance(s) of raftbankd@.service; select one",
        place.unit.as_deref().unwrap_or("raftbankd.service"),
        instances.len()
    );
    (!next.is_empty()).then_some(Why { code: OTHER_NODES, message, next })
}

/// The socket may be there, but not for this user.
fn permission(socket: &Path, caller: &Caller) -> Option<Why> {
    if access(socket, Access::WRITE_OK) != Err(Errno::ACCESS) {
        return None;
    }
    // Of the socket if it can be seen, else of the folder that hides it.
    let seen = socket.ancestors().find_map(|path| std::fs::metadata(path).ok())?;
    let group = people::group(std::os::unix::fs::MetadataExt::gid(&seen));
    let name = &caller.name;
    let message = format!("permission denied: {name} cannot access {}", socket.display());
    if people::is_listed(&group, name) {
        let again = format!("log out and back in: {name} was added to the group {group} after this session started");
        return Some(Why::new("permission_denied", message, [again]));
    }
    if group == "root" {
        let next = ["the socket is private; run the command as root or as the node's user"];
        return Some(Why::new("permission_denied", message, next));
    }
    let next = [format!("as root: usermod -a -G {group} {name}"), "then log out and back in".to_owned()];
    Some(Why::new("permission_denied", format!("{message} (not in the group {group})"), next))
}

/// A socket that no package made.
fn elsewhere(socket: &Path) -> Why {
    let there = socket.exists();
    let message = match there {
        true => format!("nothing is listening on {}: the daemon that created it has exited", socket.display()),
        false => format!("the socket {} does not exist", socket.display()),
    };
    let next = [
        "select the node with --socket PATH; an installed node listens on /run/raftbank/raftbankd.sock",
        "to start a development cluster: bankctl dev up",
    ];
    Why::new(if there { "not_started" } else { "no_socket" }, message, next)
}

fn unconfigured(config: &Path, unseen: &Unseen) -> Why {
    let path = config.display();
    match unseen {
        Unseen::Missing(_) => {
            let installed = command::own("raftbankd").is_some();
            let first = match installed {
                true => format!(
                    "to set up a node: create {path} and a genesis.toml next to it (installation.md, Set up a \
                     three-node cluster)"
                ),
                false => {
                    "to set up a node: install raftbankd (installation.md, Set up a three-node cluster)".to_owned()
                }
            };
            let next = [
                first,
                "to start a development cluster without root: bankctl dev up".to_owned(),
                "to use a node on another socket: --socket PATH".to_owned(),
            ];
            Why::new("not_configured", format!("no node is configured on this machine: {path} does not exist"), next)
        }
        Unseen::Denied(_) => Why::new(
            "config_unreadable",
            unseen.to_string(),
            [format!("as root: chgrp raftbank {path} && chmod 0640 {path}")],
        ),
        Unseen::Wrong { .. } => {
            let next = [format!("fix the file, then validate it: raftbankd --config {path} --check-config")];
            Why::new("bad_config", unseen.to_string(), next)
        }
    }
}

/// The configuration and the genesis file were edited, and agree.
fn genesis(config: &Path, file: &NodeFile, check: &str) -> Result<(), Why> {
    if file.has_format3() {
        let next =
            ["migrate one member with raftbankd --migrate, and let the others join it (migration.md)".to_owned()];
        return Err(Why::new("migration_required", "the data directory has format 3 (release 9810521)", next));
    }
    if file.ignores_genesis_file() {
        return Ok(());
    }
    let path = &file.genesis;
    let genesis = match files::genesis(path) {
        Ok(genesis) => genesis,
        Err(Unseen::Denied(_)) => return Ok(()),
        Err(unseen) => {
            let next = [
                "copy the genesis file from another member, or write one for a new cluster (installation.md, Set \
                 up a three-node cluster)"
                    .into(),
                format!("then: {check}"),
            ];
            return Err(Why::new("no_genesis", format!("cannot load the genesis file: {unseen}"), next));
        }
    };
    if genesis.sample_salt {
        let next = [
            format!("replace the salt in {}: head -c 16 /dev/urandom | base64", path.display()),
            "copy the same file to every member".to_owned(),
            format!("then: {check}"),
        ];
        let message = format!("the node is not set up: {} still contains the sample salt", path.display());
        return Err(Why::new("not_configured", message, next));
    }
    let id = file.id.as_deref().unwrap_or("");
    if !genesis.members.iter().any(|member| member == id) {
        let members = genesis.members.join(", ");
        let message = format!("node.id = {id:?} is not a member of this cluster: the genesis file lists {members}");
        let next = [
            format!("set node.id in {}, then: {check}", config.display()),
            "or add the node to a running cluster: bankctl member add (membership.md, Add a member)".to_owned(),
        ];
        return Err(Why::new("not_a_member", message, next));
    }
    Ok(())
}

/// The data folder was made, and is whole, as far as can be seen.
fn folder(place: &Place, file: &NodeFile) -> Result<(), Why> {
    let Some(dir) = &file.data_dir else { return Ok(()) };
    let absent = |what: &str| {
        let message = format!("the node is configured, but its data directory {} {what}", dir.display());
        Err(Why::new("not_initialised", message, place.no_folder(dir)))
    };
    match std::fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => absent("does not exist"),
        // What may not be seen is not held against it.
        Err(_) => Ok(()),
        Ok(_) if dir.join("corrupt").exists() => {
            let message =
                format!("the node detected corruption in its data directory {} and will not start", dir.display());
            let next = [
                format!("see the reason: cat {}/corrupt", dir.display()),
                format!("move the directory aside and keep it as evidence; then {}", place.anew()),
                AFTER_FULL_DISK.to_owned(),
            ];
            Err(Why::new("corrupt", message, next))
        }
        // As a new disk is, or the folder below one that is not mounted.
        Ok(_) if !dir.join("meta").exists() => absent("contains no node data"),
        Ok(_) => Ok(()),
    }
}

/// All is prepared, and nobody listens.
fn not_running(prepared: &Prepared, unit: &Seen) -> Why {
    let Prepared { place, config, is_locked } = prepared;
    let is_of_unit = matches!(unit, Seen::Unit(unit) if !matches!(unit.active.as_str(), "inactive" | "failed"));
    if *is_locked && !is_of_unit {
        let message = "the node has opened its data directory but is not listening yet: it is loading the ledger or \
                       rebuilding its index";
        return Why::new("starting", message, ["wait for it; its log shows the progress"]);
    }
    let by_hand = format!("start it: {}", place.start_command());
    let Seen::Unit(unit) = unit else {
        return Why::new("not_started", "the node is set up but not running", [by_hand]);
    };
    let Unit { name, .. } = unit;
    let state = format!("{} ({})", unit.active, unit.sub);
    match (unit.load.as_str(), unit.active.as_str()) {
        ("not-found", _) => {
            Why::new("not_started", format!("the node is set up, but {name} is not installed"), [by_hand])
        }
        _ if unit.has_failed() => failed(unit, prepared),
        (_, "inactive") => {
            let start = format!("as root: systemctl enable --now {name}");
            Why::new("not_started", format!("the node is set up, but {name} has not been started"), [start])
        }
        (_, "activating") => {
            let wait = format!("wait for it to load the ledger: journalctl -u {name} -f");
            if unit.is_tried_again() {
                let ended = format!("if it does not come up soon, see why it exited: journalctl -u {name} -n 50");
                let message = format!("the node exited and is restarting: {name} is {state}");
                return Why::new("starting", message, [wait, ended]);
            }
            Why::new("starting", format!("the node is starting: {name} is {state}"), [wait])
        }
        _ => {
            let message = format!("{name} is {state}, but nothing responds on {}", place.socket.display());
            let next = [format!("check that node.socket in {} matches --socket", config.display())];
            Why::new("silent", message, next)
        }
    }
}

fn failed(unit: &Unit, prepared: &Prepared) -> Why {
    let name = &unit.name;
    if let Some((how, remedy)) = unit.ended(&prepared.place.anew()) {
        return Why::new("failed", format!("{name} failed with {how}"), [remedy]);
    }
    let next = [format!("check the log: journalctl -u {name} -n 50"), prepared.place.check_command()];
    Why::new("failed", format!("{name} failed"), next)
}

#[cfg(test)]
mod tests {
    use super::{Place, Prepared, Seen, Unit, not_running};

    #[test]
    fn a_disk_that_fails_is_told_while_the_unit_waits() {
        let place = Place::of_socket("/run/raftbank/raftbankd.sock".as_ref(), "/".as_ref());
        let prepared = Prepared { config: "/c".into(), place, is_locked: false };
        let why = |active: &str, sub: &str, exit_code| {
            let (name, load) = ("raftbankd.service".to_owned(), "loaded".to_owned());
            let unit = Unit { name, load, active: active.into(), sub: sub.into(), exit_code, ..Unit::default() };
            not_running(&prepared, &Seen::Unit(unit))
        };
        let disk = why("deactivating", "stop-post", Some(7));
        assert!(
            disk.code == "failed" && disk.message.contains("disk") && disk.next[0].contains("automatically"),
            "{disk:?}"
        );
        let starting = |restarts| {
            let (name, load) = ("raftbankd.service".to_owned(), "loaded".to_owned());
            let (active, sub) = ("activating".to_owned(), "start".to_owned());
            let why =
                not_running(&prepared, &Seen::Unit(Unit { name, load, active, sub, restarts, ..Unit::default() }));
            (why.code, why.next.len(), why.message.contains("restarting"))
        };
        assert_eq!((starting(0), starting(2)), (("starting", 1, false), ("starting", 2, true)));
        let damage = why("failed", "failed", Some(6));
        assert!(damage.next[0].contains("--init --join FILE"), "{damage:?}");
        assert_eq!(why("deactivating", "stop-sigterm", None).code, "silent");
    }
}
