//! The output of a restore.

use std::time::{Duration, UNIX_EPOCH};

use raftbank_backup::Increment;
use raftbank_ledger::{Hash, Tip};

use super::Cut;
use super::dropped::{FILE_NAME, Summary};
use crate::args::Output;
use crate::config::Config;
use crate::data_dir;
use crate::format::grouped;

/// The last millisecond that RFC 3339 can express.
const TIME_MS_MAX: u64 = 253_402_300_799_999;

/// A finished restore.
#[derive(Debug)]
pub struct Restored {
    pub(super) source: Increment,
    /// The last block that came from the backup.
    pub(super) tip: Tip,
    pub(super) level: u32,
    pub(super) identity: Hash,
    pub(super) cut: Option<Cut>,
    pub(super) dropped: Summary,
    pub(super) is_key_new: bool,
}

impl Restored {
    /// The result, for `--output`.
    pub fn report(&self, config: &Config, output: Output) -> String {
        let Self { source, tip, level, identity, cut, dropped, is_key_new } = self;
        let (dir, node) = (&config.node.data_dir, &config.node.id);
        let ids: Vec<&str> = dropped.ids.iter().map(|id| id.as_str()).collect();
        let (file, keys) = (dir.join(FILE_NAME), source.keys_path());
        if output == Output::Json {
            return serde_json::json!({
                "schema": 1, "data_dir": dir.to_string_lossy(), "node": node, "height": tip.height,
                "head": tip.hash.to_string(), "time_ms": tip.time_ms, "level": level, "cluster": identity.to_string(),
                "previous_cluster": source.manifest.cluster.to_string(), "local": source.manifest.local,
                "keys": keys.to_string_lossy(), "dropped": dropped.count, "dropped_ids": ids,
                "dropped_file": (dropped.count > 0).then(|| file.to_string_lossy()),
            })
            .to_string();
        }
        let utc = |ms: u64| humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms.min(TIME_MS_MAX)));
        let (time, mut lines) = (utc(tip.time_ms), Vec::new());
        if let Some(Cut::Time(time_ms)) = cut {
            lines.push(format!("the cut is at {}", utc(*time_ms)));
        }
        if cut.is_some() && tip.height == source.manifest.height {
            lines.push("warning: nothing was dropped, because the backup has no block after the cut".to_owned());
        }
        if dropped.count > 0 {
            let more = dropped.count - ids.len() as u64;
            lines.push(format!(
                "dropped requests: {}. A retry with one of these ids executes again:",
                grouped(dropped.count)
            ));
            lines.extend(ids.iter().map(|id| format!("  {id}")));
            lines.extend((more > 0).then(|| format!("  and {} more", grouped(more))));
            lines
                .push(format!("{} has all of them with their outcomes; their receipts still verify\n", file.display()));
        }
        lines.push(format!("restored {} up to block {}, made at {time}", dir.display(), tip.height));
        lines.push(format!("{node} is the only member of cluster {identity}, at feature level {level}"));
        lines.extend(is_key_new.then(|| format!("created its private key {}", config.node.key.display())));
        lines.push(format!("earlier receipts verify against {}", keys.display()));
        if source.manifest.local {
            lines.push(
                "warning: the last increment was taken with --local, so acknowledged payments may be missing".into(),
            );
        }
        lines.push("\nnext:".to_owned());
        if !data_dir::exists(&config.relay.secret) {
            let secret = config.relay.secret.display();
            lines.push(format!("- create the relay secret: (umask 077; raftbank-relayd --new-secret > {secret})"));
        }
        lines.extend(
            [
                "- never start a node of the old cluster again",
                "- on each relay that served it, delete the file `members` in the relay's data directory and restart it",
                "- start this node, and add members with `bankctl member add`",
                "- take a backup into a new directory, and copy it off-site beside the old one, never over it",
            ]
            .map(str::to_owned),
        );
        lines.join("\n")
    }
}
