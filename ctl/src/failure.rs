//! Command failures: a kind that determines the exit code, a stable code, a message and hints.

use clap::error::ErrorKind;
use raftbank_api::{ApiError, ErrorCause, FailKind, UPGRADE_REQUIRED, codes};
use raftbank_client::Culprit;

/// The hint for a read that found no quorum.
pub const NO_QUORUM_HINT: &str = "bankctl status shows which members are missing";

/// A failed command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Decides the exit code.
    pub kind: FailKind,
    /// Stable code for scripts.
    pub code: String,
    /// The error message.
    pub message: String,
    /// What has gone wrong, if the code of a daemon's error covers several cases.
    pub cause: Option<ErrorCause>,
    /// Whether the message already names the injected faults.
    pub names_faults: bool,
    /// Suggested next steps, in order.
    pub next: Vec<String>,
    /// The id of the write.
    pub id: Option<String>,
    /// The recorded refusal's height and index, and whether it was a duplicate.
    pub recorded: Option<(u64, u32, bool)>,
    /// The leg or step and the account that a refusal is about.
    pub culprit: Culprit,
    /// The refusal is that of a dry run, so nothing was recorded.
    pub is_dry_run: bool,
}

impl Failure {
    /// A failure without hints, request id or position.
    pub fn new(kind: FailKind, code: &str, message: impl Into<String>) -> Self {
        Self {
            kind,
            code: code.to_owned(),
            message: message.into(),
            cause: None,
            names_faults: false,
            next: Vec::new(),
            id: None,
            recorded: None,
            culprit: Culprit::default(),
            is_dry_run: false,
        }
    }

    /// A usage error.
    pub fn usage(code: &str, message: impl Into<String>) -> Self {
        Self::new(FailKind::Usage, code, message)
    }

    /// Converts a clap error to a one-line usage error.
    pub fn from_clap(error: &clap::Error) -> Self {
        if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
            return Self::usage("usage", "no command given").hint("--help lists the commands");
        }
        let text = error.to_string();
        // Take the whole first paragraph: clap lists missing arguments on its continuation lines.
        let lines: Vec<&str> = text.lines().map(str::trim).take_while(|line| !line.is_empty()).collect();
        let tips = text.lines().filter_map(|line| line.strip_prefix("  tip: "));
        Self {
            next: tips.map(str::to_owned).collect(),
            ..Self::usage("usage", lines.join(" ").trim_start_matches("error: "))
        }
    }

    /// A bug or an operating system error.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(FailKind::Internal, "internal", message)
    }

    /// A failure that was already printed and only carries the exit code.
    pub fn printed(kind: FailKind) -> Self {
        Self::new(kind, "", "")
    }

    /// See [`Failure::printed`].
    pub fn is_printed(&self) -> bool {
        self.code.is_empty()
    }

    /// Sets the suggested next step.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.next = vec![hint.into()];
        self
    }

    /// Adds a further step after those that there are.
    #[must_use]
    pub fn then(mut self, hint: impl Into<String>) -> Self {
        self.next.push(hint.into());
        self
    }

    pub fn exit_code(&self) -> u8 {
        match self.kind {
            FailKind::Internal => 1,
            FailKind::Usage => 2,
            FailKind::Refused => 3,
            FailKind::NotExecuted => 4,
            FailKind::Unknown => 5,
            FailKind::Corruption => 6,
        }
    }
}

/// Adds a hint to an error from a daemon or from the connection.
impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let ApiError { kind, code, message, cause, names_faults } = error;
        let hint = match code.as_str() {
            codes::UNKNOWN_ACCOUNT => "bankctl accounts lists all accounts; bankctl open NAME opens one",
            codes::UNKNOWN_REQUEST => {
                "a write that is still in flight may yet commit; to learn its outcome, retry it with the same --id"
            }
            codes::ID_REUSED => "bankctl show ID shows the earlier request, and whether it was paid",
            codes::UNKNOWN_BLOCK => "bankctl status shows this node's height",
            codes::UNKNOWN_MEMBER | codes::NO_VOTE => "bankctl member lists all members",
            codes::MEMBER_UNREACHABLE => "check that it is running: run bankctl doctor on its machine",
            codes::MEMBER_BEHIND | codes::NOT_TAKEN_OVER => {
                "check each member's height with bankctl status, then retry"
            }
            codes::NO_LEADER => "check bankctl status",
            codes::TIMEOUT if cause == Some(ErrorCause::NoQuorum) => NO_QUORUM_HINT,
            codes::TIMEOUT => "check bankctl status, or wait longer with --timeout 30s",
            codes::BAD_BLOCK | codes::MALFORMED | codes::WRONG_KEYS | codes::NOT_SIGNED | codes::NOT_PROVEN => {
                "bankctl verify"
            }
            codes::BALANCE_DIFFERS => "run bankctl verify, then compare with another node using bankctl diff",
            codes::UNKNOWN_PENDING => "bankctl holds lists the open holds",
            UPGRADE_REQUIRED => "bankctl upgrade shows what each member supports",
            codes::ASSET_MISSING => "specify the asset with --asset CODE",
            codes::LAGGING if cause == Some(ErrorCause::NodeBehind) => "retry, or use another node",
            codes::UNREACHABLE if cause == Some(ErrorCause::NoRelay) => {
                "check the relay with systemctl status raftbank-relayd, or select another with --relay-socket \
                 PATH"
            }
            codes::UNREACHABLE => "diagnose it with `bankctl doctor`, or select another node with --socket PATH",
            _ => return Self { cause, names_faults, ..Self::new(kind, &code, message) },
        };
        Self { cause, names_faults, ..Self::new(kind, &code, message) }.hint(hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_request_hint_warns_that_a_write_may_still_commit() {
        let error = ApiError::new(FailKind::Refused, "unknown_request", "no request with this id");
        let next = Failure::from(error).next.concat();
        assert!(next.contains("may yet commit"), "{next}");
        assert!(next.contains("same --id"), "{next}");
    }
}
