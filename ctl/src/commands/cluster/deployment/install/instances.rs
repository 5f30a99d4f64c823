//! A cluster on one machine: its members are instances of `raftbankd@.service`, which share the configuration files,
//! the relay, the gateway and the backups.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use toml_edit::Array;

use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::systemd::{self, NODE};
use crate::failure::Failure;
use crate::local::paths::{NodePaths, instances};

/// Fails unless these bundles can be installed by one command.
pub fn check_together(bundles: &[Bundle]) -> Result<(), Failure> {
    let refuse = |message: String| Failure::usage("bad_argument", message);
    for (index, bundle) in bundles.iter().enumerate().skip(1) {
        let first = &bundles[0];
        let both = format!("the bundles of {} and {}", first.node, bundle.node);
        if bundle.secret != first.secret {
            return Err(refuse(format!("{both} belong to different clusters")));
        }
        if bundles[..index].iter().any(|other| other.node == bundle.node) {
            return Err(refuse(format!("a bundle of {} is given twice", bundle.node)));
        }
        if !first.shares_machine() || !bundle.shares_machine() {
            return Err(refuse(format!("{both} are for different machines")).hint(
                "install each on its own machine. For a cluster on one machine, give bankctl cluster new the address \
                 127.0.0.1 for every member",
            ));
        }
    }
    Ok(())
}

/// The node of `raftbankd.service`. A cluster that began with one member, as after a restore, has it beside the
/// instances.
pub struct PlainNode {
    pub name: String,
    pub data_dir: PathBuf,
    pub socket: PathBuf,
}

impl PlainNode {
    pub fn of(config: &ConfigFile) -> Self {
        Self {
            name: config.get("node", "id").unwrap_or_default().to_owned(),
            data_dir: config.get("node", "data_dir").unwrap_or("/var/lib/raftbank").into(),
            socket: config.get("node", "socket").unwrap_or("/run/raftbank/raftbankd.sock").into(),
        }
    }

    /// Whether the bundle's instance takes its place.
    pub fn is_replaced_by(&self, bundle: &Bundle) -> bool {
        bundle.shares_machine() && (!bundle.joins || self.name == bundle.node.as_str())
    }

    pub fn has_data(&self) -> bool {
        self.data_dir.join("meta").exists()
    }

    /// Without its data it would fail at every boot, and `bankctl` would prefer a socket that it has left behind.
    pub async fn retire(&self) -> Result<(), Failure> {
        systemd::control(&["disable", "--now", "--quiet", NODE]).await?;
        match fs::remove_file(&self.socket) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(unwritable(&self.socket, &error)),
            _ => Ok(()),
        }
    }
}

/// Points the gateway at this machine's nodes. Call it once they run, because a bundle does not know later members.
pub fn configure_gateway(root: &Path, bundle: &Bundle) -> Result<(), Failure> {
    let etc = root.join("etc/raftbank");
    let plain = PlainNode::of(&ConfigFile::node(&etc)?);
    let mut gateway = ConfigFile::gateway(&etc)?;
    let mut sockets = BTreeSet::new();
    if bundle.shares_machine() {
        for name in bundle.member_names() {
            let is_plain = name == plain.name && plain.has_data();
            sockets.insert(if is_plain { plain.socket.clone() } else { NodePaths::instance_socket(&name, root) });
        }
        sockets.extend(instances(root).into_iter().filter(|socket| socket.exists()));
    } else {
        // Only what an earlier cluster of instances has left is replaced.
        let is_instance = |socket: &PathBuf| NodePaths::of_socket(socket, root).instance.is_some();
        if !crate::local::files::gateway_nodes(&gateway.path).is_ok_and(|nodes| nodes.iter().all(is_instance)) {
            return Ok(());
        }
        sockets.insert(plain.socket);
    }
    gateway.set("bank", "nodes", sockets.iter().map(|socket| socket.display().to_string()).collect::<Array>())?;
    gateway.write()
}
