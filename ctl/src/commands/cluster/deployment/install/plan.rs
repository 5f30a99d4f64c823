//! The files that an installation writes, and the checks that it overwrites nothing of another member.

use std::ffi::OsString;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use raftbank_os::file::read_short_text;
use raftbank_os::write::{Owner, replace_private};
use raftbank_wire::admission::Secret;

use super::data_dir::{entries, is_data, with_suffix};
use super::instances::PlainNode;
use super::record::Stage;
use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::systemd::NODE;
use crate::failure::Failure;
use crate::local::paths::{NodePaths, instances};
use crate::output::note;

/// An installation that the files on this machine allow.
pub struct Plan<'a> {
    pub bundle: &'a Bundle,
    pub stage: Stage,
    /// The node's unit.
    pub unit: String,
    /// As it was configured before this installation.
    pub plain: PlainNode,
    etc: PathBuf,
    pub key_file: PathBuf,
    /// The node's comes first.
    configs: Vec<ConfigFile>,
    pub data_dir: PathBuf,
    pub node_socket: PathBuf,
    /// Where the relay listens, if this machine runs one.
    pub relay_socket: Option<SocketAddr>,
    pub gateway_socket: Option<SocketAddr>,
}

impl<'a> Plan<'a> {
    /// Reads the configuration and checks the machine, without changing it. `root` is `/` except in tests.
    pub fn new(root: &Path, bundle: &'a Bundle, relay: Option<SocketAddr>, stage: Stage) -> Result<Self, Failure> {
        let plan = Self::unchecked(root, bundle, relay, stage)?;
        plan.check_use(stage)?;
        if stage == Stage::Unused {
            plan.check_no_data(root, &root.join("var/lib/raftbank"))?;
        }
        plan.check_no_other_cluster(root)?;
        Ok(plan)
    }

    /// Reads the configuration and adapts it in memory, without checking the machine.
    pub fn unchecked(
        root: &Path,
        bundle: &'a Bundle,
        relay: Option<SocketAddr>,
        stage: Stage,
    ) -> Result<Self, Failure> {
        let etc = root.join("etc/raftbank");
        let mut node = ConfigFile::node(&etc)?;
        let gateway = ConfigFile::gateway(&etc)?;
        let gateway_socket = gateway.get("http", "listen").and_then(|listen| listen.parse().ok());
        let plain = PlainNode::of(&node);
        let Layout { unit, data_dir, key_file, node_socket } = Layout::of(root, bundle, &node, &plain);

        configure_node(&mut node, bundle, &etc, &data_dir)?;
        let mut configs = vec![node, gateway];
        let mut relay_socket = None;
        if let Some(wanted) = relay {
            let mut config = ConfigFile::relay(&etc)?;
            relay_socket = Some(configure_relay(&mut config, &etc, wanted)?);
            configs.push(config);
        }
        Ok(Self {
            bundle,
            stage,
            unit,
            plain,
            etc,
            key_file,
            configs,
            data_dir,
            node_socket,
            relay_socket,
            gateway_socket,
        })
    }

    /// Whether the data directory is complete.
    pub fn has_data(&self) -> bool {
        let has = |name: &str| self.data_dir.join(name).exists();
        has("meta") && !has("creating") && (has("join") || !self.bundle.joins)
    }

    /// Whether the data directory came from a backup. It then has its own block 0, in place of a genesis file.
    pub fn is_restored(&self) -> bool {
        self.data_dir.join("block0").exists()
    }

    /// A used bundle only serves to finish its own installation, with the data directory that it created.
    fn check_use(&self, stage: Stage) -> Result<(), Failure> {
        let keys = fs::read_to_string(&self.key_file).unwrap_or_default();
        let is_own_data = self.has_data() && keys.lines().any(|key| key == self.bundle.key);
        let node = &self.bundle.node;
        let dir = self.data_dir.display();
        match stage {
            Stage::Unused => Ok(()),
            Stage::Started if !self.has_data() => Ok(()),
            Stage::Started | Stage::Initialized if is_own_data => Ok(()),
            _ if self.has_data() => Err(Failure::usage("bundle_used", "this bundle was already used on this machine")
                .hint("delete it; bankctl status shows this machine's node")),
            _ => {
                let message = format!(
                    "this bundle was already used on this machine, and {dir} is gone. With an empty disk, {node} could \
                     vote twice or sign a fork"
                );
                let mut next = vec![format!("check that its disk is mounted: findmnt -T {dir}")];
                next.extend(self.bundle.renewal());
                Err(Failure { next, ..Failure::usage("bundle_used", message) })
            }
        }
    }

    /// The refusal for a machine that has another node, which may well be a voter in production.
    pub fn occupied(&self, message: String) -> Failure {
        let Bundle { node, address, .. } = self.bundle;
        let mut check =
            "check with bankctl status whether that data belongs to a working member. If so, leave it alone".to_owned();
        if !self.bundle.shares_machine() {
            let host = &address.host;
            check += &format!(": {node} needs a machine other than {host}, and a new bundle for that machine");
        }
        let clear = if self.bundle.joins {
            "add --rebuild, which stops the node and sets its data directory aside. Move any other data yourself"
        } else {
            "stop the node and move its data elsewhere. With --restore, --rebuild does that for you"
        };
        let next = vec![check, format!("only if that data is no longer needed, {clear}")];
        Failure { next, ..Failure::usage("other_data", message) }
    }

    fn check_no_data(&self, root: &Path, state: &Path) -> Result<(), Failure> {
        // The nodes of its own cluster are no obstacle to an instance.
        let has_siblings = self.bundle.shares_machine() && self.has_same_secret() == Some(true);
        let is_plain_in_use = self.plain.is_replaced_by(self.bundle) && self.plain.has_data();
        let mut found = entries(state)
            .filter(|path| !has_siblings && is_data(path))
            .chain(entries(&self.data_dir).map(|_| self.data_dir.clone()))
            .chain(is_plain_in_use.then(|| self.plain.data_dir.clone()));
        if let Some(path) = found.next() {
            return Err(self.occupied(format!("this machine already has ledger data in {}", path.display())));
        }
        if !has_siblings && !instances(root).is_empty() {
            let message = "this machine has instances of raftbankd@.service, which share its configuration";
            let hint = "see them with bankctl status. Only if they are no longer needed, discard them \
                        (installation.md, Start over)";
            return Err(Failure::usage("other_data", message).hint(hint));
        }
        Ok(())
    }

    /// Fails if the machine has ledger data besides the directory that `--rebuild` sets aside.
    pub fn check_no_data_besides(&self, root: &Path, old: &Path) -> Result<(), Failure> {
        let is_other = |path: &PathBuf| is_data(path) && !path.starts_with(old);
        let Some(path) = entries(&root.join("var/lib/raftbank")).find(is_other) else { return Ok(()) };
        let message = format!("nothing was changed, because this machine has other ledger data in {}", path.display());
        Err(Failure::usage("other_data", message).hint("if no member needs that data, move it elsewhere"))
    }

    /// Whether the machine's relay secret is the bundle's; `None` if it has none.
    pub fn has_same_secret(&self) -> Option<bool> {
        let secret: Secret =
            read_short_text(&self.etc.join("relay.secret"), Secret::FILE_BYTES_MAX).ok()?.parse().ok()?;
        Some(self.bundle.secret.parse() == Ok(secret))
    }

    /// Another secret belongs to another cluster, whose relay or whose unmounted node may be on this machine.
    fn check_no_other_cluster(&self, root: &Path) -> Result<(), Failure> {
        let path = self.etc.join("relay.secret");
        let members = root.join("var/lib/raftbank-relay/members");
        let is_other = match self.has_same_secret() {
            Some(is_same) => !is_same,
            None => !path.exists() && self.relay_socket.is_some() && members.exists(),
        };
        if !is_other {
            return Ok(());
        }
        let path = path.display();
        let members = members.display();
        Err(Failure::usage("other_cluster", "this machine is configured for another cluster").hint(format!(
            "only if no working cluster needs this machine or its relay: systemctl stop raftbank.target && rm -f \
             {path} {members}"
        )))
    }

    fn join_file(&self) -> PathBuf {
        self.etc.join(format!("{}.join", self.bundle.node))
    }

    /// Copies the key file, even if the machine has no data, because the data disk may merely be unmounted.
    pub fn keep_old_key(&self, suffix: &str) -> Result<(), Failure> {
        if self.key_file.exists() {
            let copy = with_suffix(&self.key_file, suffix);
            fs::copy(&self.key_file, &copy).map_err(|error| unwritable(&copy, &error))?;
            note(&format!("kept the old private key as {}", copy.display()));
        }
        Ok(())
    }

    /// The secrets are root's until `systemd-tmpfiles` has set their owners.
    pub fn write_files(&self) -> Result<(), Failure> {
        write_secret(&self.etc.join("relay.secret"), &format!("{}\n", self.bundle.secret))?;
        write_secret(&self.key_file, &format!("{}\n", self.bundle.key))?;
        self.configs.iter().try_for_each(ConfigFile::write)
    }

    /// Writes the genesis file or the join file.
    pub fn write_origin(&self) -> Result<(), Failure> {
        let path = if self.bundle.joins { self.join_file() } else { self.etc.join("genesis.toml") };
        write_secret(&path, &self.bundle.origin_text().unwrap_or_default())
    }

    /// The arguments of `raftbankd` that name its configuration.
    pub fn config_arguments(&self) -> Vec<OsString> {
        vec!["--config".into(), self.configs[0].path.clone().into()]
    }

    /// The arguments of `raftbankd` that create the data directory.
    pub fn init_arguments(&self) -> Vec<OsString> {
        let mut arguments = self.config_arguments();
        arguments.push("--init".into());
        if self.bundle.joins {
            arguments.extend(["--join".into(), self.join_file().into()]);
        }
        arguments
    }

    /// The data directory has a copy, and `raftbankd --rejoin` would use this one after the loss of that directory.
    pub fn remove_join_file(&self) {
        let _ = fs::remove_file(self.join_file());
    }
}

/// Where the new member's node runs.
struct Layout {
    unit: String,
    data_dir: PathBuf,
    key_file: PathBuf,
    node_socket: PathBuf,
}

impl Layout {
    fn of(root: &Path, bundle: &Bundle, config: &ConfigFile, plain: &PlainNode) -> Self {
        let name = bundle.node.as_str();
        let data_dir = match config.get("node", "data_dir").map(Path::new) {
            // A directory outside the default place is the operator's choice.
            Some(dir) if dir.parent() != Some(Path::new("/var/lib/raftbank")) => dir.to_owned(),
            _ => root.join("var/lib/raftbank").join(name),
        };
        let key_file = root.join("etc/raftbank").join("node.key");
        let defaults = Self { unit: NODE.to_owned(), data_dir, key_file, node_socket: plain.socket.clone() };
        if bundle.shares_machine() { defaults.overridden_by(NodePaths::of_instance(name, root)) } else { defaults }
    }

    /// Instances share one configuration file, so each unit overrides these settings in its environment.
    fn overridden_by(self, instance: NodePaths) -> Self {
        let variable = |name| instance.variable(name).map(PathBuf::from);
        Self {
            data_dir: variable("RAFTBANKD_NODE__DATA_DIR").unwrap_or(self.data_dir),
            key_file: variable("RAFTBANKD_NODE__KEY").unwrap_or(self.key_file),
            node_socket: variable("RAFTBANKD_NODE__SOCKET").unwrap_or(self.node_socket),
            unit: instance.unit.unwrap_or(self.unit),
        }
    }
}

fn configure_node(config: &mut ConfigFile, bundle: &Bundle, etc: &Path, data_dir: &Path) -> Result<(), Failure> {
    let in_etc = |name: &str| etc.join(name).display().to_string();
    if !bundle.shares_machine() {
        config.set("node", "id", bundle.node.as_str())?;
        config.set("node", "data_dir", data_dir.display().to_string())?;
        config.set("node", "key", in_etc("node.key"))?;
    }
    // An instance that joins finds the genesis and the relays in its join file, and its siblings keep theirs.
    if !(bundle.shares_machine() && bundle.joins) {
        config.set("node", "genesis", in_etc("genesis.toml"))?;
        config.set_relays(&bundle.relays)?;
    }
    config.set("relay", "secret", in_etc("relay.secret"))
}

/// Returns the socket that the relay will listen on. A configured wildcard address with the wanted port is kept.
fn configure_relay(config: &mut ConfigFile, etc: &Path, wanted: SocketAddr) -> Result<SocketAddr, Failure> {
    let configured = config.get("relay", "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
    let listen = match configured {
        Some(socket) if socket.ip().is_unspecified() && socket.port() == wanted.port() => socket,
        _ => wanted,
    };
    config.set("relay", "listen", listen.to_string())?;
    config.set("relay", "secret", etc.join("relay.secret").display().to_string())?;
    Ok(listen)
}

fn write_secret(path: &Path, text: &str) -> Result<(), Failure> {
    // Running instances share some of these files, and could not read a new one until it has its owner.
    if read_short_text(path, text.len() as u64).is_ok_and(|found| found == text) {
        return Ok(());
    }
    replace_private(path, text.as_bytes(), Owner::Writer).map_err(|error| unwritable(path, &error))
}
