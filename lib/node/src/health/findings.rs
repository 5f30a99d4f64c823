//! Tracks findings over time: delays new ones, and logs when they begin and end.

use std::collections::BTreeMap;

use raftbank_api::catch_up::CatchUp;
use raftbank_api::{Finding, Level};

use crate::action::Notice;
use crate::context::Context;
use crate::forks::state::CHECK_FORKED;
use crate::health::clocks::{ClockJumpDetector, format_duration};

pub(super) const CHECK_COMMIT: &str = "cluster.commit";
pub(super) const CHECK_DISPUTED: &str = "cluster.disputed";

/// A recurring finding is logged at most this often, and only counted in between.
const LOG_INTERVAL_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(crate) struct Health {
    checked_ms: u64,
    /// The last applied index, and when a check first saw it.
    pub(super) applied: (u64, u64),
    /// The greatest height among the peers when this node was last caught up.
    pub(super) target_height: u64,
    /// Its progress while it is behind.
    pub(super) catch_up: Option<CatchUp>,
    /// The height of an unsigned membership change, and since when it has been seen under a leader.
    pub(super) unsigned: Option<(u64, u64)>,
    /// Indexed by the name of the check.
    pub(super) history: BTreeMap<String, FindingHistory>,
    /// The result of the last check, causes first.
    pub(super) reported: Vec<Finding>,
    pub(super) clock: ClockJumpDetector,
    /// The protocol version of the last node that a relay has refused for it, and when.
    pub(crate) other_version: Option<(u16, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct FindingHistory {
    /// When it began; `None` once it is resolved.
    pub since_ms: Option<u64>,
    /// Whether it has outlasted the grace period.
    is_reported: bool,
    /// Whether its start was logged, in which case its end will be too.
    is_logged: bool,
    /// When its start was last logged.
    logged_ms: Option<u64>,
    /// How often it has recurred since then.
    recurrences: u64,
}

impl Health {
    /// Returns whether the last check has found that no quorum accepts the leader's latest block.
    pub fn reports_stalled_commit(&self) -> bool {
        self.reported.iter().any(|finding| finding.check == CHECK_COMMIT || finding.check == CHECK_DISPUTED)
    }

    /// Returns whether the next round of checks is due.
    pub(super) fn begin_check(&mut self, applied: u64, cx: &Context) -> bool {
        if cx.since_ms(self.checked_ms) < cx.heartbeat_ms() {
            return false;
        }
        self.checked_ms = cx.now_ms();
        if self.applied.0 != applied {
            self.applied = (applied, cx.now_ms());
        }
        true
    }

    pub(super) fn caught_up(&mut self, height: u64) {
        self.target_height = height;
        self.catch_up = None;
    }

    /// Replaces the findings, and logs those that have begun or ended.
    pub(super) fn report(&mut self, found: Vec<Finding>, grace_ms: u64, cx: &mut Context) {
        let now_ms = cx.now_ms();
        for (check, record) in &mut self.history {
            if found.iter().any(|finding| finding.check == *check) {
                continue;
            }
            let since_ms = record.since_ms.take();
            if let Some(since_ms) = since_ms
                && record.is_logged
            {
                cx.info(format!("{check}: resolved after {}", format_duration(now_ms - since_ms)));
            }
            record.is_reported = false;
            record.is_logged = false;
        }
        self.reported.clear();
        for mut finding in found {
            let record = self.history.entry(finding.check.clone()).or_default();
            let lasted_ms = now_ms - *record.since_ms.get_or_insert(now_ms);
            // A fork was confirmed before it was stored, and a restart must not interrupt its alert.
            if lasted_ms < grace_ms && finding.check != CHECK_FORKED {
                continue;
            }
            if finding.level >= Level::Warning && !record.is_reported {
                record.is_reported = true;
                if let Some(notice) = record.log(&finding, now_ms) {
                    cx.notice(notice);
                }
            }
            // Parentheses must not follow each other, as they would after the durations of missing members. A fork may
            // be older than this process.
            if !finding.message.ends_with(')') && finding.check != CHECK_FORKED {
                finding.message += &format!(" (for {})", format_duration(lasted_ms));
            }
            self.reported.push(finding);
        }
    }
}

impl FindingHistory {
    /// Returns the log line for a finding that has begun, unless it was logged recently.
    fn log(&mut self, finding: &Finding, now_ms: u64) -> Option<Notice> {
        if self.logged_ms.is_some_and(|logged_ms| now_ms - logged_ms < LOG_INTERVAL_MS) {
            self.recurrences += 1;
            return None;
        }
        self.is_logged = true;
        self.logged_ms = Some(now_ms);
        let recurrences = match std::mem::take(&mut self.recurrences) {
            0 => String::new(),
            recurrences => format!(" (recurred {recurrences} times since it was last logged)"),
        };
        let remedy = finding.remedy.clone().unwrap_or_default();
        Some(Notice::Finding { text: format!("{}: {}{recurrences}", finding.check, finding.message), remedy })
    }
}
