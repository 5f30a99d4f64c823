//! The output of `--migrate`, for people and as JSON.

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{Hash, NodeName, State, Tip};
use raftbank_os::time::utc_seconds;
use serde_json::{Value, json};

use super::names::Renames;
use super::peers::Comparison;
use super::survey::ChainSummary;
use crate::args::Output;
use crate::config::Config;

/// The report's name in the new data directory.
pub const REPORT_NAME: &str = "migration.json";
/// The table lists at most this many renames; the JSON has all.
const RENAMES_SHOWN_MAX: usize = 20;

/// The result of a migration.
pub struct MigrationReport {
    data_dir: PathBuf,
    node: NodeName,
    relay_secret: PathBuf,
    cluster_id: Hash,
    tip: Tip,
    log_root: Hash,
    accounts: usize,
    open_holds: usize,
    old: ChainSummary,
    comparison: Comparison,
    renames: Renames,
    created: Vec<PathBuf>,
}

impl MigrationReport {
    pub fn new(
        config: &Config,
        state: &State,
        old: ChainSummary,
        comparison: Comparison,
        renames: Renames,
        created: Vec<PathBuf>,
    ) -> Self {
        Self {
            data_dir: config.node.data_dir.clone(),
            node: config.node.id.clone(),
            relay_secret: config.relay.secret.clone(),
            cluster_id: state.cluster_id(),
            tip: state.tip().clone(),
            log_root: state.log().root(),
            accounts: state.account_count(),
            open_holds: state.pendings().open().count(),
            old,
            comparison,
            renames,
            created,
        }
    }

    /// Returns what the operator must still rule out, unless a quorum's logs or a checkpoint of the head were seen.
    pub fn warning(&self) -> Option<String> {
        let height = self.old.head.height;
        if self.comparison.is_complete || self.old.checkpoint_size == Some(height + 1) {
            return None;
        }
        Some(format!(
            "{} ends at block {height}, and nothing here shows that the cluster acknowledged no later one. Before you \
             start this node, run `raftbankd --migrate DIR --inspect` on each old member. If the member with the most \
             recent log has a head other than {}, delete {} and migrate that member instead",
            self.old.path.display(),
            self.old.head.hash(),
            self.data_dir.display()
        ))
    }

    pub fn json(&self) -> Value {
        let Renames { accounts, keys, genesis_ids, ids } = &self.renames;
        let accounts = accounts.iter().map(|(from, to)| json!({ "kind": "account", "from": from, "to": to }));
        let ids = genesis_ids.iter().chain(ids).map(|(from, to)| json!({ "kind": "id", "from": from, "to": to }));
        let keys = keys.iter().map(|(from, to)| {
            json!({
                "kind": "key", "from": String::from_utf8_lossy(from), "to": String::from_utf8_lossy(to),
                "from_base64": STANDARD.encode(from), "to_base64": STANDARD.encode(to),
            })
        });
        json!({
            "schema": 1, "data_dir": self.data_dir.display().to_string(), "node": self.node,
            "cluster": self.cluster_id.to_string(), "height": self.tip.height, "head": self.tip.hash.to_string(),
            "log_root": self.log_root.to_string(), "accounts": self.accounts, "open_holds": self.open_holds,
            "old": survey_json(&self.old), "compared_members": self.comparison.members, "warning": self.warning(),
            "renamed": accounts.chain(keys).chain(ids).collect::<Vec<_>>(),
            "created": self.created.iter().map(|path| path.display().to_string()).collect::<Vec<_>>(),
        })
    }

    pub fn table(&self) -> String {
        let dir = self.data_dir.display();
        let node = &self.node;
        let mut rows = survey_rows(&self.old);
        if self.comparison.members.len() > 1 {
            rows.push(("compared", self.comparison.members.iter().cloned().collect::<Vec<_>>().join(", ")));
        }
        if !self.comparison.is_complete && self.warning().is_none() {
            rows.push(("caution", "this is complete only if nothing was written after the checkpoint".to_owned()));
        }
        rows.push(("new cluster", self.cluster_id.to_string()));
        rows.push(("new head", self.tip.hash.to_string()));
        let accounts = self.accounts;
        let holds = self.open_holds;
        rows.push(("verified", format!("every outcome and value, {accounts} accounts, {holds} open holds")));
        rows.extend(self.renamed().into_iter().map(|text| ("renamed", text)));
        rows.extend(self.created.iter().map(|path| ("created", path.display().to_string())));
        rows.push(("report", self.data_dir.join(REPORT_NAME).display().to_string()));
        format!(
            "Created the data directory {dir} for node {node}, the cluster's only member, at height {}\n{}\n\n\
             next: copy {} to the relays' machines, and start the relays and this node.\n\
             Add the other members with `bankctl cluster add`; do not migrate them (migration.md)",
            self.tip.height,
            table(&rows),
            self.relay_secret.display()
        )
    }

    fn renamed(&self) -> Vec<String> {
        let Renames { accounts, keys, genesis_ids, ids } = &self.renames;
        let all = (ids.iter().map(|(from, to)| format!("id {from} -> {to}")))
            .chain(accounts.iter().map(|(from, to)| format!("account {from} -> {to}")))
            .chain(keys.iter().map(|(from, to)| format!("key {} -> {}", from.escape_ascii(), to.escape_ascii())));
        let mut lines: Vec<_> = all.take(RENAMES_SHOWN_MAX).collect();
        let more = ids.len() + accounts.len() + keys.len() - lines.len();
        if more > 0 {
            lines.push(format!("and {more} more; see the report"));
        }
        let last = genesis_ids.len();
        if last > 0 {
            lines.push(format!("id genesis:N -> genesis:N+1, for N from 1 to {last}"));
        }
        lines
    }
}

/// The output of `--inspect`.
pub fn inspection(survey: &ChainSummary, output: Output) -> String {
    match output {
        Output::Table => table(&survey_rows(survey)),
        Output::Json => {
            let mut object = survey_json(survey);
            object["schema"] = json!(1);
            object.to_string()
        }
    }
}

fn survey_json(old: &ChainSummary) -> Value {
    let mut object = json!({
        "source": old.path.display().to_string(), "cluster": old.genesis.hash().to_string(),
        "members": old.parameters.members, "height": old.head.height, "head": old.head.hash().to_string(),
        "log_root": old.log_root.to_string(), "requests": old.requests, "checkpoint_size": old.checkpoint_size,
    });
    if let Some((meta, end)) = &old.node {
        object["node"] = json!(meta.node);
        object["rejoining"] = json!(meta.is_rejoining);
        object["last_term"] = json!(end.term);
        object["last_index"] = json!(end.index);
        object["unconfirmed_blocks"] = json!(end.unconfirmed_blocks);
    }
    object
}

fn survey_rows(old: &ChainSummary) -> Vec<(&'static str, String)> {
    let mut rows = vec![
        ("old cluster", format!("{} ({})", old.genesis.hash(), old.parameters.members.join(", "))),
        ("old head", format!("{} (block {}, {} requests in all)", old.head.hash(), old.head.height, old.requests)),
        ("last block", utc_seconds(old.head.time_ms)),
    ];
    if let Some((meta, end)) = &old.node {
        let rejoining = if meta.is_rejoining { "; still rejoining" } else { "" };
        rows.push(("old log", format!("term {}, record {} on {}{rejoining}", end.term, end.index, meta.node)));
        if end.unconfirmed_blocks > 0 {
            let first = old.head.height + 1 - end.unconfirmed_blocks;
            rows.push((
                "tail",
                format!("from block {first} on, the node had not seen the commit; these blocks are kept"),
            ));
        }
    }
    rows.extend(old.checkpoint_size.map(|size| ("checkpoint", format!("matches up to block {}", size - 1))));
    rows
}

fn table(rows: &[(&str, String)]) -> String {
    rows.iter().map(|(name, value)| format!("{name:<13}{value}")).collect::<Vec<_>>().join("\n")
}
