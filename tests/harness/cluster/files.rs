//! The cluster's directory: paths, configuration files and logs.

use std::fmt::Write as _;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::Result;
use raftbank_wire::admission::Secret;

use super::{Cluster, name, relay_name};
use crate::members::signer;
use crate::process::tail;

impl Cluster {
    /// The cluster's directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// A path in the cluster's directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    /// A node's configuration file.
    pub fn config(&self, node: usize) -> PathBuf {
        self.node_file(node, "toml")
    }

    /// A node's private key file.
    pub fn key(&self, node: usize) -> PathBuf {
        self.node_file(node, "key")
    }

    /// A node's data directory.
    pub fn data(&self, node: usize) -> PathBuf {
        let parent = self.plan.data.as_ref().map_or_else(|| self.dir().to_owned(), |base| base.join(name(node)));
        parent.join(format!("{}.data", name(node)))
    }

    /// A node's client socket.
    pub fn socket(&self, node: usize) -> PathBuf {
        self.node_file(node, "sock")
    }

    /// The client sockets of all nodes.
    pub fn sockets(&self) -> Vec<PathBuf> {
        (0..self.size()).map(|node| self.socket(node)).collect()
    }

    /// The first relay's operator socket.
    pub fn relay_socket(&self) -> PathBuf {
        self.relay_file(0, "sock")
    }

    /// The file that receives a node's standard output and error.
    pub fn log_file(&self, node: usize) -> PathBuf {
        self.node_file(node, "log")
    }

    /// A node's whole log, across restarts.
    pub fn log(&self, node: usize) -> String {
        fs::read_to_string(self.log_file(node)).unwrap_or_default()
    }

    /// The end of every log, for failure messages.
    pub fn logs(&self) -> String {
        let mut text = String::new();
        for process in (0..self.relays.len()).map(relay_name).chain((0..self.size()).map(name)) {
            let _ = write!(text, "--- {process}\n{}\n", tail(&self.file(&format!("{process}.log"))));
        }
        text
    }

    /// Replaces `from`, which must occur, in a node's configuration. Returns the previous text.
    pub fn reconfigure(&self, node: usize, from: &str, to: &str) -> String {
        let text = fs::read_to_string(self.config(node)).expect("read the configuration");
        assert!(text.contains(from), "{from:?} is not in {text}");
        fs::write(self.config(node), text.replace(from, to)).expect("write the configuration");
        text
    }

    pub(super) fn node_file(&self, node: usize, extension: &str) -> PathBuf {
        self.file(&format!("{}.{extension}", name(node)))
    }

    pub(super) fn relay_file(&self, relay: usize, extension: &str) -> PathBuf {
        self.file(&format!("{}.{extension}", relay_name(relay)))
    }

    /// Writes the genesis file, the relay secret and the relays' configurations.
    pub(super) fn write_shared_files(&self) -> Result<()> {
        fs::write(self.file("genesis.toml"), self.plan.genesis())?;
        fs::write(self.file("relay.secret"), Secret::new([7; 32]).to_text())?;
        for relay in 0..self.relays.len() {
            fs::write(self.relay_file(relay, "toml"), self.relay_config(relay))?;
        }
        Ok(())
    }

    /// Writes a node's configuration and key.
    pub(super) fn write_node_files(&self, node: usize) -> Result<()> {
        fs::write(self.config(node), self.node_config(node))?;
        fs::write(self.key(node), signer(node as u64 + 1).secret())?;
        Ok(fs::set_permissions(self.key(node), Permissions::from_mode(0o600))?)
    }

    fn relay_config(&self, relay: usize) -> String {
        let secret = self.file("relay.secret");
        let data = self.file(&relay_name(relay));
        let socket = self.relay_file(relay, "sock");
        let listen = self.relays[relay].listen;
        format!("[relay]\nlisten = \"{listen}\"\nsecret = {secret:?}\ndata_dir = {data:?}\nsocket = {socket:?}\n")
    }

    fn node_config(&self, node: usize) -> String {
        let data = self.data(node);
        let genesis = self.file("genesis.toml");
        let key = self.key(node);
        let relays: Vec<String> = self.relays.iter().map(|relay| relay.listen.to_string()).collect();
        let mut text = format!(
            "[node]\nid = \"{}\"\ndata_dir = {data:?}\ngenesis = {genesis:?}\nkey = {key:?}\nsocket = {:?}\n\n\
             [relay]\naddresses = {relays:?}\nsecret = {:?}\n\n[timers]\ntick_ms = {}\n",
            name(node),
            self.socket(node),
            self.file("relay.secret"),
            self.plan.tick_ms
        );
        if let Some([heartbeat, min, max]) = self.plan.timers {
            let _ = write!(text, "heartbeat_ms = {heartbeat}\nelection_min_ms = {min}\nelection_max_ms = {max}\n");
        }
        text
    }
}
