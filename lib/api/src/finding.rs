//! Health findings, reported by a node or by `bankctl doctor`.

use serde::{Deserialize, Serialize};

/// Begins the finding about a lost quorum, because one node alone cannot tell which of the two is true.
pub const STALLED_OR_CUT_OFF: &str = "the cluster is stalled or is running without this node";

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
    /// The members that it blames, such as those that are missing.
    pub members: Vec<String>,
    /// The end of the remedy, if a standby can replace a voter that is missing.
    pub takeover: Option<String>,
}

impl Finding {
    /// A passed check.
    pub fn ok(check: &str, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { check: check.to_owned(), level: Level::Ok, message, remedy: None, members: Vec::new(), takeover: None }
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

    /// Sets the members that it blames.
    #[must_use]
    pub fn about<'a>(self, members: impl IntoIterator<Item = &'a str>) -> Self {
        Self { members: members.into_iter().map(str::to_owned).collect(), ..self }
    }

    /// Whether it is the result of this check, and blames this member.
    pub fn blames(&self, check: &str, member: &str) -> bool {
        self.check == check && self.members.iter().any(|blamed| blamed == member)
    }
}
