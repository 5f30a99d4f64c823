//! The output of a restore and of its dry run.

use std::path::{Path, PathBuf};

use raftbank_index::donor;
use raftbank_ledger::{Tip, Total, Totals};
use raftbank_os::time::utc_seconds;
use raftbank_service::Failure;
use raftbank_store::of_index;
use serde::Serialize;
use serde_json::{Value, json};

use super::dropped::{Control, FILE_NAME, Listed, Summary};
use super::plan::{Cut, Plan};
use super::tokens::{self, ValidToken};
use crate::args::Output;
use crate::failure::of_store;
use crate::format::grouped;

/// The most damaged files that are named.
const DAMAGE_MAX: usize = 20;

/// A backup that has been re-executed.
#[derive(Debug)]
pub struct Replayed {
    pub(super) plan: Plan,
    pub(super) copy: Option<CopyUse>,
    /// The last block that came from the backup.
    pub(super) tip: Tip,
    pub(super) level: u32,
    pub(super) requests: u64,
    pub(super) totals: Totals,
    pub(super) dropped: Summary,
    /// The height and time of the backup's last readable block, where the list of dropped requests ends.
    pub(super) last_read: (u64, u64),
    pub(super) tokens: Vec<ValidToken>,
}

/// What the copy of `--from` has contributed.
#[derive(Debug, Serialize)]
pub(super) struct CopyUse {
    dir: String,
    /// The last block that was taken from the copy, or 0.
    used_height: u64,
    /// The last block in the copy.
    height: u64,
}

impl CopyUse {
    pub fn new(dir: &Path, used_height: u64) -> Result<Self, Failure> {
        let height = donor::last_height(&dir.join("index")).map_err(|error| of_store(of_index(error)))?;
        Ok(Self { dir: dir.display().to_string(), used_height, height })
    }
}

impl Replayed {
    /// The result of a dry run, for `--output`.
    pub fn report(&self, output: Output) -> String {
        if output == Output::Json {
            return self.json(None).to_string();
        }
        let height = self.tip.height;
        let time = utc_seconds(self.tip.time_ms);
        let result = format!("dry run: the backup restores up to block {height}, made at {time}; nothing was changed");
        [self.details(None), vec![result]].concat().join("\n")
    }

    /// The text after a restore into `dir`.
    pub(super) fn restored(&self, dir: &Path) -> String {
        let mut lines = self.details(Some(dir));
        let keys = self.plan.survey.keys.as_ref();
        lines.extend(keys.map(|(keys, _)| format!("earlier receipts verify against {}", keys.display())));
        let time = utc_seconds(self.tip.time_ms);
        lines.push(format!("restored {} up to block {}, made at {time}", dir.display(), self.tip.height));
        lines.join("\n")
    }

    /// `data_dir` is absent in a dry run.
    pub(super) fn json(&self, data_dir: Option<&Path>) -> Value {
        let Self { plan, copy, tip, level, requests, totals, dropped, last_read, tokens } = self;
        let total = |Total { asset, accounts, positive, negative }: &Total| {
            let mut row =
                json!({ "accounts": accounts, "positive": asset.show(*positive), "negative": asset.show(*negative) });
            if !asset.is_none() {
                row["asset"] = asset.code().into();
            }
            row
        };
        let controls = |controls: &Listed<Control>, key: &str| {
            let row = |it: &Control| {
                let Control { height, id, command, argument } = it;
                json!({ "height": height, "id": id.as_str(), "command": command, key: argument })
            };
            controls.first.iter().map(row).collect::<Value>()
        };
        let file = self.dropped_file(data_dir);
        json!({
            "schema": 1, "dry_run": data_dir.is_none(), "backup": plan.dir.to_string_lossy(), "height": tip.height,
            "head": tip.hash.to_string(), "time_ms": tip.time_ms, "level": level, "requests": requests,
            "totals": totals.rows().iter().map(total).collect::<Value>(),
            "previous_cluster": plan.survey.cluster.to_string(), "local": plan.survey.local,
            "keys": plan.survey.keys.as_ref().map(|(path, _)| path.to_string_lossy()), "trusted_keys": plan.is_trusted,
            "damage": self.damage().take(DAMAGE_MAX).collect::<Value>(), "dropped": dropped.ids.count,
            "dropped_ids": dropped.ids.first.iter().map(|id| id.as_str()).collect::<Value>(),
            "dropped_freezes": controls(&dropped.freezes, "account"), "dropped_freeze_count": dropped.freezes.count,
            "dropped_periods": controls(&dropped.periods, "date"), "dropped_period_count": dropped.periods.count,
            "dropped_unreadable": dropped.unreadable.first, "dropped_file": file.as_deref().map(Path::to_string_lossy),
            "dropped_through_height": last_read.0, "dropped_through_time_ms": last_read.1, "tokens": tokens,
            "copy": copy,
        })
    }

    fn damage(&self) -> impl Iterator<Item = String> {
        self.plan.survey.obstacle.iter().chain(&self.plan.survey.damage).map(ToString::to_string)
    }

    /// The file that lists the dropped requests. There is none in a dry run, or if nothing was dropped.
    fn dropped_file(&self, data_dir: Option<&Path>) -> Option<PathBuf> {
        if self.dropped.ids.count == 0 {
            return None;
        }
        Some(data_dir?.join(FILE_NAME))
    }

    /// The long list of ids comes first, so that the rest stays on the screen.
    fn details(&self, data_dir: Option<&Path>) -> Vec<String> {
        let mut lines = self.dropped_lines(data_dir);
        lines.extend(tokens::describe(&self.tokens));
        lines.extend(self.summary_lines());
        lines.extend(self.cut_lines());
        lines.extend(self.backup_warnings());
        lines
    }

    /// Lists what the backup contains after the last restored block.
    fn dropped_lines(&self, data_dir: Option<&Path>) -> Vec<String> {
        let dropped = &self.dropped;
        let mut lines = Vec::new();
        list(&mut lines, "requests", "A retry with one of these ids executes again", &dropped.ids, ToString::to_string);
        if let Some(file) = self.dropped_file(data_dir) {
            let file = file.display();
            lines.push(format!("{file} has all of them with their outcomes; their receipts still verify\n"));
        }
        let control = |it: &Control| format!("{} {}  (block {}, id {})", it.command, it.argument, it.height, it.id);
        let advice = "Repeat those that still apply, before payments resume";
        list(&mut lines, "freezes and unfreezes", advice, &dropped.freezes, control);
        list(&mut lines, "period closes and reopenings", advice, &dropped.periods, control);
        let advice = "Their payments, freezes and period closes cannot be listed: check them against your own records";
        let blocks = |(first, last): &(u64, u64)| format!("blocks {first} to {last}");
        list(&mut lines, "ranges that cannot be read", advice, &dropped.unreadable, blocks);
        lines
    }

    /// Describes the backup and the restored ledger.
    fn summary_lines(&self) -> Vec<String> {
        let plan = &self.plan;
        let among = if plan.backups > 1 { format!(", the newest of {}", plan.backups) } else { String::new() };
        let mut lines = vec![format!("backup    {}{among}", plan.dir.display())];
        if let Some(CopyUse { dir, used_height, .. }) = &self.copy
            && *used_height > 0
        {
            lines.push(format!("copy      took the blocks up to {used_height} from {dir}"));
        }
        lines.push(format!("cluster   {}", plan.survey.cluster));
        if plan.is_trusted {
            lines.push("signed    by a quorum of the keys file".to_owned());
        } else {
            lines.push("signed    not authenticated; --keys FILE rules out forgery".to_owned());
        }
        lines.push(format!("requests  {}", grouped(self.requests)));
        for Total { asset, accounts, positive, negative } in self.totals.rows() {
            let positive = asset.tell(*positive);
            let negative = asset.tell(*negative);
            lines.push(format!("totals    {positive} and {negative}; accounts: {}", grouped(*accounts)));
        }
        lines
    }

    /// Describes the effect of restoring only up to a height or a time.
    fn cut_lines(&self) -> Vec<String> {
        let Some(cut) = self.plan.cut else { return Vec::new() };
        let mut lines = Vec::new();
        if let Cut::Time(time_ms) = cut {
            lines.push(format!("the cut is at {}", utc_seconds(time_ms)));
        }
        let (height, time_ms) = self.last_read;
        lines.push(format!(
            "the list of dropped requests ends with the backup, at block {height} of {}. Any later payments are lost \
             too, but not listed: if the old cluster still runs, take a final backup first",
            utc_seconds(time_ms)
        ));
        let survey = &self.plan.survey;
        if self.tip.height == survey.end && survey.obstacle.is_none() {
            lines.push("warning: nothing was dropped, because the backup has no block after the cut".to_owned());
        }
        lines
    }

    /// Warns of damage in the backup, and of payments that it may lack.
    fn backup_warnings(&self) -> Vec<String> {
        let survey = &self.plan.survey;
        let mut lines = Vec::new();
        for damage in self.damage().take(DAMAGE_MAX) {
            lines.push(format!("warning: damaged, but not needed up to block {}: {damage}", self.tip.height));
        }
        let more = self.damage().skip(DAMAGE_MAX).count();
        if more > 0 {
            lines.push(format!("warning: and {more} more damaged files"));
        }
        if let Some(CopyUse { dir, height, .. }) = &self.copy
            && *height > survey.end
        {
            lines.push(format!(
                "warning: the backup ends at block {}, but the copy continues to block {height}. Those later payments \
                 are not restored: look for a newer backup, and keep {dir}, which may be their only record",
                survey.end
            ));
        }
        if survey.local {
            lines.push(
                "warning: the last increment was taken with --local, so acknowledged payments may be missing".into(),
            );
        }
        lines
    }
}

/// Appends a list of what is dropped, unless it is empty.
fn list<T>(lines: &mut Vec<String>, what: &str, advice: &str, items: &Listed<T>, show: impl Fn(&T) -> String) {
    if items.count > 0 {
        let more = items.count - items.first.len() as u64;
        lines.push(format!("dropped {what}: {}. {advice}:", grouped(items.count)));
        lines.extend(items.first.iter().map(|item| format!("  {}", show(item))));
        if more > 0 {
            lines.push(format!("  and {} more", grouped(more)));
        }
        lines.push(String::new());
    }
}
