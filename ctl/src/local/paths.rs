//! The paths and the unit of a local node, as the packages and `bankctl dev up` lay them out.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftbank_api::stored_flags::CorruptionCause;

use super::files::{self, FileError, NodeFile};

/// The default directory of `dev up`.
pub const DEV_DIR: &str = "raftbank-dev";
/// The control socket in that directory.
pub const CONTROL_SOCKET: &str = "dev.sock";

/// The socket, configuration and unit of a local node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodePaths {
    /// Its Unix socket.
    pub socket: PathBuf,
    /// Its configuration file; `None` if it cannot be inferred from the socket.
    pub config: Option<PathBuf>,
    /// Its systemd unit, if it is known to have one.
    pub unit: Option<String>,
    /// NAME of `raftbankd@NAME.service`.
    pub instance: Option<String>,
    /// The configuration overrides that its unit sets.
    pub environment: Vec<(String, String)>,
}

impl NodePaths {
    /// Infers the paths from a socket. `root` is `/` except in tests.
    ///
    /// `/run/raftbank/raftbankd.sock` belongs to `raftbankd.service`, and `/run/raftbank/NAME/raftbankd.sock` to
    /// `raftbankd@NAME.service`. In a directory of `bankctl dev up`, `n1.sock` has `n1.toml` beside it.
    pub fn of_socket(socket: &Path, root: &Path) -> Self {
        let run = root.join("run/raftbank");
        let etc = root.join("etc/raftbank");
        let paths = Self { socket: socket.to_owned(), ..Self::default() };
        if socket == run.join("raftbankd.sock") {
            let config = Some(etc.join("raftbankd.toml"));
            return Self { config, unit: Some("raftbankd.service".to_owned()), ..paths };
        }
        if socket.file_name().is_some_and(|name| name == "raftbankd.sock")
            && let Some(dir) = socket.parent()
            && dir.parent() == Some(&run)
            && let Some(name) = dir.file_name().and_then(|name| name.to_str())
        {
            return paths.instance(name, root);
        }
        let beside = socket.with_extension("toml");
        Self { config: beside.is_file().then_some(beside), ..paths }
    }

    /// Infers the paths from a configuration file.
    pub fn of_config(config: &Path, root: &Path) -> Self {
        let named = files::node(config, &[]).map(|file| file.node.socket);
        let socket = named.unwrap_or_else(|_| root.join("run/raftbank/raftbankd.sock"));
        let known = Self::of_socket(&socket, root);
        if known.config.as_deref() == Some(config) {
            return known;
        }
        Self { socket, config: Some(config.to_owned()), ..Self::default() }
    }

    /// The socket of `raftbankd@NAME.service`.
    pub fn instance_socket(name: &str, root: &Path) -> PathBuf {
        root.join(format!("run/raftbank/{name}/raftbankd.sock"))
    }

    /// The paths of `raftbankd@NAME.service`.
    pub fn of_instance(name: &str, root: &Path) -> Self {
        Self::of_socket(&Self::instance_socket(name, root), root)
    }

    /// The value that its unit gives an environment variable.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.environment.iter().rfind(|(variable, _)| variable == name).map(|(_, value)| value.as_str())
    }

    /// One of several nodes on a host. They share a configuration, and their units override what differs.
    fn instance(self, name: &str, root: &Path) -> Self {
        let etc = root.join("etc/raftbank");
        let config = etc.join("raftbankd.toml");
        let data = root.join(format!("var/lib/raftbank-{name}/{name}"));
        let mut environment = vec![
            ("RAFTBANKD_NODE__ID".to_owned(), name.to_owned()),
            ("RAFTBANKD_NODE__DATA_DIR".to_owned(), data.display().to_string()),
            ("RAFTBANKD_NODE__KEY".to_owned(), etc.join(format!("{name}.key")).display().to_string()),
            ("RAFTBANKD_NODE__SOCKET".to_owned(), self.socket.display().to_string()),
        ];
        environment.extend(files::environment(&etc.join(format!("{name}.env"))));
        let unit = Some(format!("raftbankd@{name}.service"));
        let instance = Some(name.to_owned());
        Self { config: Some(config), unit, instance, environment, ..self }
    }

    /// Reads the configuration with the unit's overrides.
    pub fn file(&self) -> Result<NodeFile, FileError> {
        let path = self.config.clone().unwrap_or_else(|| self.socket.with_extension("toml"));
        files::node(&path, &self.environment)
    }

    /// The command that validates the configuration.
    pub fn check_command(&self) -> String {
        let config = self.config.as_deref().unwrap_or(Path::new("FILE")).display();
        let id = self.instance.as_ref().map_or(String::new(), |name| format!("RAFTBANKD_NODE__ID={name} "));
        format!("{id}raftbankd --config {config} --check-config")
    }

    /// The command that starts the node without a unit.
    pub fn start_command(&self) -> String {
        let config = self.config.as_deref().unwrap_or(Path::new("FILE"));
        match (config.parent(), config.file_stem()) {
            (Some(dir), Some(name)) if dir.join(CONTROL_SOCKET).exists() => {
                format!("bankctl dev start {}{}", name.display(), dir_flag(dir))
            }
            _ => self.resume_command().unwrap_or_else(|| format!("raftbankd --config {}", config.display())),
        }
    }

    /// The command that resumes this node's cluster, if `dev up` ran it last and has stopped.
    pub fn resume_command(&self) -> Option<String> {
        let config = self.config.as_deref()?;
        let dir = config.parent()?;
        // Only `dev up` writes this log, and only `dev init` writes the section.
        let has_log = dir.join("logs").join(config.with_extension("log").file_name()?).exists();
        let is_from_up = has_log && !files::table(config).ok()?.contains_key("log");
        (is_from_up && !dir.join(CONTROL_SOCKET).exists()).then(|| format!("bankctl dev up{}", dir_flag(dir)))
    }

    /// How to restart a running node.
    pub fn restart_advice(&self) -> String {
        let start = self.start_command();
        match (&self.unit, start.strip_prefix("bankctl dev start")) {
            (Some(unit), _) => format!("restart the node: systemctl restart {unit}"),
            (None, Some(node)) => format!("restart the node: bankctl dev kill{node} && {start}"),
            (None, None) => format!("stop the node and start it again: {start}"),
        }
    }

    /// The steps for a node that an earlier release has stopped at damage that can be repaired, if this is one.
    pub fn repair_advice(&self, data_dir: &Path) -> Option<String> {
        let reason = files::text(&data_dir.join("corrupt")).ok()?;
        if CorruptionCause::of(&reason) != CorruptionCause::DamagedRange {
            return None;
        }
        let config = self.config.as_deref().unwrap_or(Path::new("FILE")).display();
        let setting = |name: &str| Some(format!("{name}={} ", self.variable(name)?));
        let names = ["RAFTBANKD_NODE__ID", "RAFTBANKD_NODE__DATA_DIR", "RAFTBANKD_NODE__KEY"];
        let environment: String = names.into_iter().filter_map(setting).collect();
        let start = self.unit.as_ref().map_or_else(|| self.start_command(), |unit| format!("systemctl start {unit}"));
        Some(format!(
            "rewrite its old history from the index: {environment}raftbankd --config {config} --repair && {start}"
        ))
    }

    /// The steps to re-add a node that has lost its data directory, worded to follow "then".
    pub fn rejoin_advice(&self) -> String {
        let steps = match self.unit {
            Some(_) => {
                "run bankctl cluster add on another member, and on this one: bankctl cluster install NAME.bundle \
                        --rebuild (runbook.md, Lost or corrupt disk)"
            }
            None => "add it again with a join file (runbook.md, Lost or corrupt disk)",
        };
        format!("{steps}; if it is the only member, restore a backup")
    }

    /// [`NodePaths::rejoin_advice`] for a node whose old data directory is still there.
    pub fn rebuild_advice(&self) -> String {
        let first = if self.unit.is_some() { "" } else { "move the directory aside and keep it as evidence; then " };
        format!("{first}{}", self.rejoin_advice())
    }

    /// The steps for a missing or empty data directory, in order. A new or unmounted disk looks like a node that has
    /// never run, so no step names `--init`, which would make a member forget its votes.
    pub fn missing_data_steps(&self, dir: &Path) -> [String; 3] {
        let as_root = if self.unit.is_some() { ", as root" } else { "" };
        [
            format!("if this node has run before, first check that its disk is mounted: findmnt -T {}", dir.display()),
            format!("if its data is lost{as_root}: {}", self.rejoin_advice()),
            "if this machine has never been a member, finish its set-up (installation.md)".to_owned(),
        ]
    }
}

/// With a space before it. The default directory needs no flag.
fn dir_flag(dir: &Path) -> String {
    let is_default = std::env::current_dir().is_ok_and(|here| here.join(dir) == here.join(DEV_DIR));
    if is_default { String::new() } else { format!(" --dir {}", dir.display()) }
}

/// Not instances: these directories belong to the relay and the gateway.
const RESERVED: [&str; 2] = ["relay", "httpd"];

/// Returns the sockets of the `raftbankd@NAME` instances that are running, have data, or are enabled.
pub fn instances(root: &Path) -> Vec<PathBuf> {
    let run = root.join("run/raftbank");
    let state = root.join("var/lib");
    let units = root.join("etc/systemd/system");
    let names = |dir: &Path| {
        let entries = std::fs::read_dir(dir).into_iter().flatten().take(ENTRIES_MAX).flatten();
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect::<Vec<_>>()
    };
    let mut found: BTreeSet<String> =
        names(&run).into_iter().filter(|name| run.join(name).join("raftbankd.sock").exists()).collect();
    // Only a directory with node data counts, or one that this user cannot read.
    let has_data = |name: &String| match std::fs::metadata(state.join(format!("raftbank-{name}/{name}"))) {
        Ok(meta) => meta.is_dir(),
        Err(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
    };
    let named = names(&state);
    found.extend(named.iter().filter_map(|name| name.strip_prefix("raftbank-").map(str::to_owned)).filter(has_data));
    for target in ["multi-user.target.wants", "raftbank.target.wants"] {
        let enabled = names(&units.join(target));
        let named = |unit: &String| Some(unit.strip_prefix("raftbankd@")?.strip_suffix(".service")?.to_owned());
        found.extend(enabled.iter().filter_map(named));
    }
    let is_instance = |name: &&String| !name.is_empty() && !RESERVED.contains(&name.as_str());
    found.iter().filter(is_instance).map(|name| run.join(name).join("raftbankd.sock")).collect()
}

/// The most entries that are read from one directory.
const ENTRIES_MAX: usize = 4_096;
