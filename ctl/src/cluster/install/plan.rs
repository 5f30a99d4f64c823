//! The files that an installation writes, and the checks that it overwrites nothing of another member.

use std::ffi::OsString;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use raftbank_os::write::{Owner, replace_private};
use raftbank_wire::admission::Secret;

use super::record::Stage;
use crate::cluster::bundle::{Bundle, unwritable};
use crate::cluster::config::ConfigFile;
use crate::failure::Failure;
use crate::local::paths::instances;

/// An installation that the files on this machine allow.
pub struct Plan<'a> {
    bundle: &'a Bundle,
    etc: PathBuf,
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
        let (etc, state) = (root.join("etc/raftbank"), root.join("var/lib/raftbank"));
        let (mut node, gateway) = (ConfigFile::node(&etc)?, ConfigFile::gateway(&etc)?);
        // Any other place is the operator's choice.
        let is_default = |dir: &&Path| dir.parent() == Some(Path::new("/var/lib/raftbank"));
        let chosen = node.get("node", "data_dir").map(Path::new).filter(|dir| !is_default(dir));
        let data_dir = chosen.map_or_else(|| state.join(bundle.node.as_str()), Path::to_owned);
        let node_socket = node.get("node", "socket").unwrap_or("/run/raftbank/raftbankd.sock").into();
        let gateway_socket = gateway.get("http", "listen").and_then(|listen| listen.parse().ok());

        let in_etc = |name: &str| etc.join(name).display().to_string();
        node.set("node", "id", bundle.node.as_str())?;
        node.set("node", "data_dir", data_dir.display().to_string())?;
        node.set("node", "genesis", in_etc("genesis.toml"))?;
        node.set("node", "key", in_etc("node.key"))?;
        node.set("relay", "secret", in_etc("relay.secret"))?;
        node.set_relays(&bundle.relays)?;
        let mut configs = vec![node, gateway];
        let mut relay_socket = None;
        if let Some(wanted) = relay {
            let mut config = ConfigFile::relay(&etc)?;
            let found = config.get("relay", "listen").and_then(|listen| listen.parse::<SocketAddr>().ok());
            let listen = found.filter(|found| found.ip().is_unspecified() && found.port() == wanted.port());
            config.set("relay", "listen", relay_socket.insert(listen.unwrap_or(wanted)).to_string())?;
            config.set("relay", "secret", in_etc("relay.secret"))?;
            configs.push(config);
        }
        let plan = Self { bundle, etc, configs, data_dir, node_socket, relay_socket, gateway_socket };
        plan.check_use(stage)?;
        if stage == Stage::Unused {
            plan.check_no_data(root, &state)?;
        }
        plan.check_no_other_cluster(root)?;
        Ok(plan)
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
        let keys = fs::read_to_string(self.etc.join("node.key")).unwrap_or_default();
        let is_own_data = self.has_data() && keys.lines().any(|key| key == self.bundle.key);
        let (node, dir) = (&self.bundle.node, self.data_dir.display());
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
        let next = vec![
            format!(
                "see with bankctl status whether that is a member in use. If so, leave it alone: {node} needs a machine \
                 other than {}, and a new bundle for that one",
                address.host
            ),
            "only if it is no longer needed, run systemctl stop raftbankd, and move its data elsewhere".to_owned(),
        ];
        Failure { next, ..Failure::usage("other_data", message) }
    }

    fn check_no_data(&self, root: &Path, state: &Path) -> Result<(), Failure> {
        // An empty directory may be a mount point.
        let is_data = |path: &PathBuf| !path.is_dir() || entries(path).next().is_some();
        let mut found = entries(state).filter(is_data).chain(entries(&self.data_dir).map(|_| self.data_dir.clone()));
        if let Some(path) = found.next() {
            return Err(self.occupied(format!("this machine already has ledger data in {}", path.display())));
        }
        if !instances(root).is_empty() {
            let message = "this machine has instances of raftbankd@.service, which share its configuration";
            return Err(Failure::usage("other_data", message).hint("see installation.md, Several nodes on one machine"));
        }
        Ok(())
    }

    /// Another secret belongs to another cluster, whose relay or whose unmounted node may be on this machine.
    fn check_no_other_cluster(&self, root: &Path) -> Result<(), Failure> {
        let (path, members) = (self.etc.join("relay.secret"), root.join("var/lib/raftbank-relay/members"));
        let is_other = match fs::read_to_string(&path) {
            Ok(text) => text.parse::<Secret>().is_ok_and(|secret| self.bundle.secret.parse() != Ok(secret)),
            Err(_) => self.relay_socket.is_some() && members.exists(),
        };
        if !is_other {
            return Ok(());
        }
        let (path, members) = (path.display(), members.display());
        Err(Failure::usage("other_cluster", "this machine is configured for another cluster").hint(format!(
            "only if no cluster in use needs it, or its relay: systemctl stop raftbank.target && rm -f {path} {members}"
        )))
    }

    fn join_file(&self) -> PathBuf {
        self.etc.join(format!("{}.join", self.bundle.node))
    }

    /// The secrets are root's until `systemd-tmpfiles` has set their owners.
    pub fn write_files(&self) -> Result<(), Failure> {
        write_secret(&self.etc.join("relay.secret"), &format!("{}\n", self.bundle.secret))?;
        write_secret(&self.etc.join("node.key"), &format!("{}\n", self.bundle.key))?;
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

fn write_secret(path: &Path, text: &str) -> Result<(), Failure> {
    replace_private(path, text.as_bytes(), Owner::Writer).map_err(|error| unwritable(path, &error))
}

/// The entries of a directory, except for the one that a new file system has.
fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| !path.ends_with("lost+found"))
}
