//! The settings with which a development cluster is created and run.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use raftbank_ledger::{Account, Asset, Engine};

/// Settings of a development cluster.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Default: 3 for a new cluster, otherwise its existing nodes.
    pub nodes: Option<u8>,
    /// Default: 2 for a new cluster, otherwise as many as in the previous run.
    pub relays: Option<u8>,
    pub genesis: GenesisOptions,
    /// Run the gateway (HTTP API and web UI).
    pub http: bool,
    /// The gateway's address. Default: loopback, on the previous port if that is free.
    pub listen: Option<SocketAddr>,
    /// The secret of the gateway's token. Default: the previous one, or else a random one.
    pub token: Option<String>,
    /// The user starts each process, so the web UI cannot kill or start nodes.
    pub is_manual: bool,
    /// Restart a process that dies, as systemd would.
    pub restart: bool,
    /// Use timers that tolerate message delays of several seconds.
    pub slow: bool,
    /// Migrate a cluster of format 3 instead of refusing it.
    pub migrate: bool,
}

/// Initial accounts: the balance of each, and its asset code unless it uses the first asset.
pub type Accounts = BTreeMap<Account, (String, Option<String>)>;

/// The settings of a new ledger. Those that are set must match an existing cluster.
#[derive(Clone, Debug, Default)]
pub struct GenesisOptions {
    pub assets: Vec<Asset>,
    pub accounts: Accounts,
    pub time_zone: Option<String>,
    /// Default: Raft.
    pub engine: Option<Engine>,
    /// The initial feature level. Default: the latest.
    pub level: Option<u32>,
}
