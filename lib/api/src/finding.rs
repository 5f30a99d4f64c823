//! Health findings, reported by a node or by `bankctl doctor`.

use serde::{Deserialize, Serialize};

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Level {
    /// The check passed.
    Ok,
    /// Informational, or the check could not be run.
    Note,
    /// Working, but at risk.
    Warning,
    /// Not working, or not safe.
    Problem,
}

impl Level {
    /// `ok`, `note`, `warning` or `problem`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Problem => "problem",
        }
    }
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Stable machine-readable name, as `GROUP.THING`.
    pub check: String,
    /// The severity.
    pub level: Level,
    /// The observation.
    pub message: String,
    /// How to fix it.
    pub remedy: Option<String>,
}

impl Finding {
    /// A passed check.
    pub fn ok(check: &str, message: impl Into<String>) -> Self {
        Self { check: check.to_owned(), level: Level::Ok, message: message.into(), remedy: None }
    }

    /// A finding that needs no action.
    pub fn note(check: &str, message: impl Into<String>) -> Self {
        Self { level: Level::Note, ..Self::ok(check, message) }
    }

    /// A finding that needs attention.
    pub fn warning(check: &str, message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { level: Level::Warning, remedy: Some(remedy.into()), ..Self::ok(check, message) }
    }

    /// A finding that requires action.
    pub fn problem(check: &str, message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { level: Level::Problem, ..Self::warning(check, message, remedy) }
    }
}
