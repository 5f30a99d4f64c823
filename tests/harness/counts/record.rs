//! The recorded counts, and their comparison with a new measurement.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

/// A count that falls by more than this fraction, and more than its tolerance, should be recorded again, or it could
/// grow back unnoticed.
const DECREASE_TOLERANCE: f64 = 0.02;

/// Counts per transfer, named `WORKLOAD/ROLE/COUNTER`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Counts {
    /// How to regenerate the file.
    #[serde(default)]
    pub note: String,
    /// By name.
    pub counts: BTreeMap<String, f64>,
}

/// The result of comparing one count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Within its tolerance.
    Same,
    /// Above it: fails.
    Grew,
    /// Far below its record, which should be updated.
    Fell,
    /// Recorded, and not counted now: fails.
    Missing,
    /// Counted now, and not recorded: fails.
    New,
    /// It could not be counted on this machine, and the program said why.
    Skipped,
}

/// One count, as recorded and as measured.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// Its name.
    pub name: String,
    /// As recorded.
    pub recorded: Option<f64>,
    /// As counted.
    pub now: Option<f64>,
    /// The result of the comparison.
    pub verdict: Verdict,
}

impl Verdict {
    /// True if the check fails.
    pub fn fails(self) -> bool {
        matches!(self, Self::Grew | Self::Missing | Self::New)
    }

    fn text(self) -> &'static str {
        match self {
            Self::Same => "ok",
            Self::Grew => "GREW",
            Self::Fell => "fell: record again",
            Self::Missing => "MISSING",
            Self::New => "NEW: record again",
            Self::Skipped => "skipped",
        }
    }
}

impl Counts {
    /// Sets a count, rounded to six significant digits.
    pub fn set(&mut self, name: String, value: f64) {
        let rounded = format!("{value:.5e}").parse().unwrap_or(value);
        self.counts.insert(name, rounded);
    }

    /// Adds the counts of another workload.
    pub fn extend(&mut self, other: Self) {
        self.counts.extend(other.counts);
    }

    /// Reads a recorded file, and rejects negative counts.
    pub fn read(file: &Path) -> Result<Self> {
        let context = || format!("the recorded counts in {}", file.display());
        let bytes = std::fs::read(file).with_context(context)?;
        let counts: Self = serde_json::from_slice(&bytes).with_context(context)?;
        ensure!(counts.counts.values().all(|value| *value >= 0.0), "{}: a count below zero", context());
        Ok(counts)
    }

    /// Writes the recorded file.
    pub fn write(&self, file: &Path) -> Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        std::fs::write(file, text).with_context(|| format!("recording in {}", file.display()))
    }
}

/// The fraction by which a count may exceed its record. Counters that are not named here were identical in six runs on
/// a busy machine; their tolerance only admits insignificant changes.
pub fn tolerance(name: &str) -> f64 {
    let single = name.starts_with("one at a time/");
    match name.rsplit('/').next() {
        // Another compiler or C library may emit other instructions for the same work.
        Some("instructions") => 0.02,
        // sled's background threads write and allocate at their own pace. On a busy machine these three differed by up
        // to 17% (with large blocks, at one allocation per 40 transfers), 63% and 118% (36% with larger blocks).
        Some("store allocations") => 0.5,
        Some("store allocated bytes") => {
            if single {
                1.0
            } else {
                0.5
            }
        }
        Some("bytes written") => {
            if single {
                1.5
            } else {
                0.6
            }
        }
        _ => 0.01,
    }
}

/// Compares two sets of counts. `skipped` names those that this machine cannot measure.
pub fn compare(recorded: &Counts, now: &Counts, skipped: impl Fn(&str) -> bool) -> Vec<Row> {
    let names: BTreeSet<&String> = recorded.counts.keys().chain(now.counts.keys()).collect();
    let row = |name: &String| {
        let before = recorded.counts.get(name).copied();
        let after = now.counts.get(name).copied();
        let verdict = match (before, after) {
            (Some(before), Some(after)) => verdict_of(before, after, tolerance(name)),
            (Some(_), None) if skipped(name) => Verdict::Skipped,
            (Some(_), None) => Verdict::Missing,
            (None, _) => Verdict::New,
        };
        Row { name: name.clone(), recorded: before, now: after, verdict }
    };
    names.into_iter().map(row).collect()
}

fn verdict_of(before: f64, after: f64, tolerance: f64) -> Verdict {
    if after > before * (1.0 + tolerance) {
        Verdict::Grew
    } else if after * (1.0 + tolerance.max(DECREASE_TOLERANCE)) < before {
        Verdict::Fell
    } else {
        Verdict::Same
    }
}

/// Formats a number with six significant digits.
fn digits(value: f64) -> String {
    let before = if value < 1.0 { 0 } else { value.log10() as usize + 1 };
    let leading = if value > 0.0 && value < 0.1 { (-value.log10()) as usize } else { 0 };
    format!("{value:.*}", 6_usize.saturating_sub(before) + leading)
}

/// Formats the comparison.
pub fn table(rows: &[Row]) -> String {
    let number = |value: Option<f64>| value.map_or_else(|| "–".to_owned(), digits);
    let mut text = format!("{:<44} {:>14} {:>14} {:>9}  verdict\n", "per transfer", "recorded", "now", "change");
    for row in rows {
        let change = match (row.recorded, row.now) {
            (Some(before), Some(now)) if before > 0.0 => format!("{:+.2} %", (now / before - 1.0) * 100.0),
            _ => "–".to_owned(),
        };
        let recorded = number(row.recorded);
        let now = number(row.now);
        let _ = writeln!(text, "{:<44} {recorded:>14} {now:>14} {change:>9}  {}", row.name, row.verdict.text());
    }
    text
}
