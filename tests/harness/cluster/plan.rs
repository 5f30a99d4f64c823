//! The parameters of a test cluster.

use std::fmt::Write as _;
use std::path::PathBuf;

use raftbank_ledger::Engine;

use crate::members;

/// The size, genesis file and settings of a cluster.
#[derive(Clone, Debug)]
pub struct Plan {
    /// 1 to 7.
    pub nodes: usize,
    /// 1 to 3.
    pub relays: usize,
    /// The consensus engine.
    pub engine: Engine,
    /// The feature level that the chain starts at.
    pub level: u32,
    /// Leading zero bits of a block's hash.
    pub difficulty: u8,
    /// Accounts `a0`, `a1`, … of the genesis file, each with [`Plan::balance`].
    pub accounts: usize,
    /// Further accounts of the genesis file, with their balances.
    pub named_accounts: &'static [(&'static str, u64)],
    /// Codes of assets with two decimals, assigned to the accounts round-robin. If empty, amounts are whole units.
    pub assets: &'static [&'static str],
    /// The initial balance of each numbered account.
    pub balance: u64,
    /// Heartbeat, shortest and longest election timeout in milliseconds, if not the defaults.
    pub timers: Option<[u64; 3]>,
    /// The nodes' tick in milliseconds. An idle unoptimised node spends most of its CPU time on ticks, so tests use a
    /// longer one than [`Plan::shipped`] does.
    pub tick_ms: u64,
    /// Makes the cluster id unique.
    pub salt: String,
    /// If set, a node's data directory is below its subdirectory (`n1`, `n2`, …) of this one.
    pub data: Option<PathBuf>,
    /// Extra environment variables of the nodes.
    pub environment: Vec<(String, String)>,
    /// A command that wraps each node, such as `strace …`. `NODE` is replaced by the node's name.
    pub wrapper: Vec<String>,
}

impl Plan {
    /// A Raft cluster with one relay, and four accounts of 1,000,000 each.
    pub fn new(nodes: usize) -> Self {
        Self {
            nodes,
            relays: 1,
            engine: Engine::Raft,
            level: raftbank_ledger::LEVEL_MAX,
            difficulty: 8,
            accounts: 4,
            named_accounts: &[],
            assets: &[],
            balance: 1_000_000,
            timers: None,
            // Several nodes need finer ticks, or their election timeouts would often be equal.
            tick_ms: if nodes == 1 { 50 } else { 25 },
            salt: "a test".to_owned(),
            data: None,
            environment: Vec::new(),
            wrapper: Vec::new(),
        }
    }

    /// Makes the nodes seal log ranges, flush, merge and evict after a few requests, as they do after millions.
    #[must_use]
    pub fn aging(self) -> Self {
        self.storage(&[("RANGE_BYTES", "65536"), ("FLUSH_REQUESTS", "64")])
    }

    /// Overrides keys of the nodes' `[storage]` section, given in upper case.
    #[must_use]
    pub fn storage(mut self, settings: &[(&str, &str)]) -> Self {
        let variable = |(key, value): &(&str, &str)| (format!("RAFTBANKD_STORAGE__{key}"), (*value).to_owned());
        self.environment.extend(settings.iter().map(variable));
        self
    }

    /// Like [`Plan::new`], with election timeouts so long that a busy machine does not depose the leader.
    pub fn stable(nodes: usize) -> Self {
        Self { timers: Some([100, 1_000, 2_000]), tick_ms: 50, ..Self::new(nodes) }
    }

    /// Like [`Plan::new`], with the tick of the default configuration.
    pub fn shipped(nodes: usize) -> Self {
        Self { tick_ms: raftbankd::config::Timers::default().tick_ms, ..Self::new(nodes) }
    }

    /// The genesis file.
    pub fn genesis(&self) -> String {
        let Self { salt, engine, difficulty, .. } = self;
        // Left out at level 1, because the released programs do not know the key.
        let level = if self.level > 1 { format!("level = {}\n", self.level) } else { String::new() };
        let mut text = format!(
            "name = \"test\"\nsalt = \"{salt}\"\nengine = \"{engine}\"\ndifficulty = {difficulty}\ntime_ms = 1\n{level}{}",
            members::table(self.nodes)
        );
        if !self.assets.is_empty() {
            text += "\n[assets]\n";
            text.extend(self.assets.iter().map(|code| format!("{code} = 2\n")));
        }
        let mut assets = self.assets.iter().cycle();
        for account in 0..self.accounts {
            let _ = write!(text, "\n[[accounts]]\nname = \"a{account}\"\nbalance = {}\n", self.balance);
            text.extend(assets.next().map(|code| format!("asset = \"{code}\"\n")));
        }
        for (name, balance) in self.named_accounts {
            let _ = write!(text, "\n[[accounts]]\nname = \"{name}\"\nbalance = {balance}\n");
        }
        text
    }
}
