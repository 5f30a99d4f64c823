//! The sections of a node's configuration that say who it is, and where its files are.

use std::path::PathBuf;

use raftbank_ledger::NodeName;
use raftbank_service::config::{Settings, list};
use raftbank_service::log::Level;
use serde::Deserialize;

/// A configuration file without its tuning, which only `raftbankd` checks.
#[derive(Clone, Debug, Deserialize)]
pub struct NodeFile {
    /// The node's identity and paths.
    pub node: Node,
    /// The relays.
    #[serde(default)]
    pub relay: Relay,
    /// Logging.
    #[serde(default)]
    pub log: Log,
}

impl Settings for NodeFile {
    const PREFIX: &'static str = "RAFTBANKD";
    const RENAMED: &'static [(&'static str, &'static str, &'static str)] = &[("relay", "address", "addresses")];

    fn check(&self) -> Result<(), String> {
        Ok(())
    }
}

/// `[node]`
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// This node's name in the genesis file.
    pub id: NodeName,
    /// The data directory.
    pub data_dir: PathBuf,
    /// The genesis file. A member that was added later needs none.
    #[serde(default = "default_genesis")]
    pub genesis: PathBuf,
    /// The file with this node's private key.
    #[serde(default = "default_key")]
    pub key: PathBuf,
    /// The Unix socket for `bankctl`.
    #[serde(default = "default_socket")]
    pub socket: PathBuf,
    /// The local users that may name the author of a request.
    #[serde(default, deserialize_with = "list")]
    pub gateways: Vec<String>,
}

/// `[relay]`
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Relay {
    /// `host:port` of relays that are tried beside the cluster's. If empty, the join file's are used.
    #[serde(default, deserialize_with = "list")]
    pub addresses: Vec<String>,
    /// The file with the secret that relays and nodes share.
    #[serde(default = "default_secret")]
    pub secret: PathBuf,
}

impl Default for Relay {
    fn default() -> Self {
        Self { addresses: Vec::new(), secret: default_secret() }
    }
}

/// `[log]`
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`.
    pub level: Level,
    /// The directory of the rotated log files. If empty, logs go only to standard error.
    pub dir: PathBuf,
    /// Log each block with its payments, and keep routine messages off standard error.
    pub blocks: bool,
}

fn default_genesis() -> PathBuf {
    PathBuf::from("/etc/raftbank/genesis.toml")
}

fn default_key() -> PathBuf {
    PathBuf::from("/etc/raftbank/node.key")
}

fn default_secret() -> PathBuf {
    PathBuf::from("/etc/raftbank/relay.secret")
}

fn default_socket() -> PathBuf {
    PathBuf::from("/run/raftbank/raftbankd.sock")
}
