//! Bootstraps a development cluster: its keys, genesis file and data directories.

use std::collections::BTreeMap;
use std::path::Path;

use raftbank_ledger::{Account, Asset, Day, Genesis, LEVEL_MAX, LEVEL_MIN};
use raftbank_os::time::now_ms;

use super::layout::{Layout, write};
use super::options::GenesisOptions;
use super::process::run;
use crate::failure::Failure;
use crate::local;

/// Creates whichever of the keys, the genesis file and the data directories a new cluster still lacks.
pub async fn init(daemon: &Path, layout: &Layout, options: &GenesisOptions) -> Result<(), Failure> {
    let has_genesis = layout.dir.join("genesis.toml").exists();
    // In a cluster that has run, a missing or empty directory is a lost disk, which its node reports.
    if has_genesis && layout.dir.join("cluster.json").exists() {
        if layout.nodes.iter().any(|node| layout.data_dir(node).exists()) {
            return Ok(());
        }
        let message = format!("every node of the cluster in {} has lost its data directory", layout.dir.display());
        return Err(Failure::usage("not_initialised", message)
            .hint(format!("to start over, delete {}, or use another --dir", layout.dir.display())));
    }
    if !has_genesis {
        // A start that is killed from here on must not look like a cluster that has run.
        let _ = std::fs::remove_file(layout.dir.join("cluster.json"));
        let mut members = Vec::new();
        for node in &layout.nodes {
            members.push(run(daemon, layout, node, &["--new-key"]).await?);
        }
        layout.write_genesis(&members, options)?;
    }
    for node in layout.nodes.iter().filter(|node| layout.lacks_data(node)) {
        run(daemon, layout, node, &["--init"]).await?;
    }
    Ok(())
}

impl Layout {
    /// Checks that an existing cluster was created with whichever of these settings the user specified.
    pub fn check_genesis(&self, options: &GenesisOptions) -> Result<(), Failure> {
        let GenesisOptions { assets, accounts, time_zone, engine, level } = options;
        let genesis = self.dir.join("genesis.toml");
        if !genesis.exists() {
            return Ok(());
        }
        let invalid = |what: String| Failure::usage("bad_genesis", what);
        let other = |what: &str, flag: &str| {
            let message = format!("{} contains a cluster {what}", self.dir.display());
            Err(Failure::usage("other_cluster", message).hint(format!("omit {flag}, or use another --dir")))
        };
        let table = local::files::table(&genesis).map_err(|error| invalid(error.to_string()))?;
        let found = table.get("engine").and_then(toml::Value::as_str).unwrap_or("raft");
        if engine.is_some_and(|engine| engine.to_string() != found) {
            return other(&format!("that uses {found}"), "--engine");
        }
        let found = table.get("level").and_then(toml::Value::as_integer).unwrap_or(LEVEL_MIN.into());
        if level.is_some_and(|level| i64::from(level) != found) {
            return other(&format!("that started at feature level {found}"), "--level");
        }
        let found = table.get("time_zone").and_then(toml::Value::as_str);
        if time_zone.is_some() && time_zone.as_deref() != found {
            let what = found.map_or("without a time zone".to_owned(), |zone| format!("with the time zone {zone}"));
            return other(&format!("that started {what}; `bankctl time-zone` changes that"), "--time-zone");
        }
        let found: BTreeMap<String, toml::Value> =
            table.get("assets").and_then(|assets| assets.clone().try_into().ok()).unwrap_or_default();
        let same = assets
            .iter()
            .all(|asset| found.get(asset.code()).and_then(toml::Value::as_integer) == Some(asset.decimals().into()));
        if !assets.is_empty() && (!same || found.len() != assets.len()) {
            return other("that was created with different assets", "--asset");
        }
        if accounts.is_empty() {
            return Ok(());
        }
        let rows = table.get("accounts").and_then(toml::Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let first = assets.first().map(|asset| asset.code());
        let text = |row: &toml::Value, key: &str| row.get(key).and_then(toml::Value::as_str).map(str::to_owned);
        let found = rows.iter().map(|row| (text(row, "name"), text(row, "balance"), text(row, "asset")));
        let wanted = accounts.iter().map(|(name, (balance, asset))| {
            let asset = asset.clone().or(first.map(str::to_owned));
            (Some(name.to_string()), Some(balance.clone()), asset)
        });
        if found.eq(wanted) { Ok(()) } else { other("that was created with different accounts", "--accounts") }
    }

    /// Writes the genesis file of a new cluster. `members` are lines printed by `raftbankd --new-key`.
    pub fn write_genesis(&self, members: &[String], options: &GenesisOptions) -> Result<(), Failure> {
        let GenesisOptions { assets, accounts, time_zone, .. } = options;
        let engine = options.engine.unwrap_or_default();
        let level = options.level.unwrap_or(LEVEL_MAX);
        let time_ms = genesis_time_ms(time_zone.as_deref(), now_ms());
        let salt = format!("{:032x}", rand::random::<u128>());
        let parameters = format!(
            "name = \"raftbank-dev\"\nsalt = \"{salt}\"\nengine = \"{engine}\"\ndifficulty = 8\ntime_ms = {time_ms}\n"
        );
        // Omitted at level 1, so that binaries which predate the key can read the file.
        let level = if level > LEVEL_MIN { format!("level = {level}\n") } else { String::new() };
        let time_zone = time_zone.as_ref().map(|zone| format!("time_zone = \"{zone}\"\n")).unwrap_or_default();
        let asset_table: String = assets.iter().map(|asset| format!("{asset} = {}\n", asset.decimals())).collect();
        let asset_table = if assets.is_empty() { asset_table } else { format!("\n[assets]\n{asset_table}") };
        let account = |(name, (balance, asset)): (&Account, &(String, Option<String>))| {
            let asset = asset.as_deref().or(assets.first().map(Asset::code));
            let asset = asset.map(|code| format!("asset = \"{code}\"\n")).unwrap_or_default();
            format!("\n[[accounts]]\nname = \"{name}\"\nbalance = \"{balance}\"\n{asset}")
        };
        let accounts: String = accounts.iter().map(account).collect();
        let text =
            format!("{parameters}{level}{time_zone}\n[members]\n{}\n{asset_table}{accounts}", members.join("\n"));
        // Once written, the file is never replaced, so one that the nodes refuse would block this directory.
        let parsed = toml::from_str::<Genesis>(&text).map_err(|error| error.message().to_owned());
        parsed.and_then(|genesis| genesis.block().map_err(|error| error.to_string())).map_err(|why| {
            Failure::usage("bad_genesis", format!("no cluster was created: {why}"))
                .hint("correct --asset, --accounts or --level")
        })?;
        write(&self.dir.join("genesis.toml"), &text)
    }
}

/// The initial balances count on the UTC day of block 0. In the west, that must not be the ledger's tomorrow, so in
/// the evening block 0 gets the last moment before midnight in UTC.
fn genesis_time_ms(time_zone: Option<&str>, now_ms: u64) -> u64 {
    let offset_s = time_zone.and_then(|zone| raftbank_os::zone::utc_offset_s(zone, now_ms)).unwrap_or(0);
    let is_tomorrow_in_utc = Day::local(now_ms, offset_s) < Day::of(now_ms);
    if is_tomorrow_in_utc { now_ms - now_ms % 86_400_000 - 1 } else { now_ms }
}
