//! What a connection needs to know about each request: whether it writes, and its level, author and timeout.

use super::NodeRequest;
use crate::{Daemon, NodeReply, Question, settings};

impl Question for NodeRequest {
    type Reply = NodeReply;
    const DAEMON: Daemon = Daemon::Node;

    fn about_cluster() -> Option<Self> {
        Some(Self::Status)
    }

    fn writes(&self) -> bool {
        matches!(
            self,
            Self::Write { .. }
                | Self::WriteWithBalances { .. }
                | Self::WriteRemainder { .. }
                | Self::Execute { .. }
                | Self::ExecuteMany { .. }
                | Self::ExecuteUnless { .. }
                | Self::ExecuteManyUnless { .. }
                | Self::WriteMany { .. }
                | Self::ChangeMembers { .. }
                | Self::Finalize { .. }
        )
    }

    fn has_author(&self) -> bool {
        self.writes() || matches!(self, Self::DryRun { .. } | Self::ExplainedDryRun { .. } | Self::ExecuteDryRun { .. })
    }

    fn level(&self) -> u32 {
        match self {
            Self::Write { .. }
            | Self::WriteMany { .. }
            | Self::Balance { .. }
            | Self::Accounts { .. }
            | Self::Get { .. }
            | Self::BalanceAt { .. }
            | Self::Held { .. }
            | Self::HeldById { .. }
            | Self::Status
            | Self::Diagnose
            | Self::Watch(_)
            | Self::Find { .. }
            | Self::Block { .. }
            | Self::Blocks { .. }
            | Self::Verify { .. }
            | Self::Checkpoint { .. }
            | Self::Inclusion { .. }
            | Self::Consistency { .. }
            | Self::ChangeMembers { .. }
            | Self::Invite { .. }
            | Self::Voters
            | Self::WriteWithBalances { .. }
            | Self::Lead { .. }
            | Self::Queue
            | Self::Keys { .. }
            | Self::Assets { .. }
            | Self::Movements { .. }
            | Self::AccountsAt { .. }
            | Self::Returned { .. }
            | Self::Expired { .. } => 1,
            Self::Upgrade
            | Self::Finalize { .. }
            | Self::AllAccounts { .. }
            | Self::AccountPage { .. }
            | Self::History { .. }
            | Self::Refunds { .. }
            | Self::Storage
            | Self::RecordBackup { .. }
            | Self::BackupVerification
            | Self::RecordVerification { .. }
            | Self::DryRun { .. }
            | Self::Search(_)
            | Self::RefundTotals { .. } => 2,
            Self::SaltedBalanceAt { .. }
            | Self::Totals { .. }
            | Self::Report(_)
            | Self::SearchLines(_)
            | Self::SearchTagged(_)
            | Self::HoldSteps { .. }
            | Self::ToRelay(_)
            | Self::Relays
            | Self::SetRelays { .. }
            | Self::ProbeRelays { .. }
            | Self::EntryAt { .. }
            | Self::Entries { .. }
            | Self::Details { .. }
            | Self::HistoryPage { .. }
            | Self::Account { .. }
            | Self::WriteRemainder { .. }
            | Self::Facts { .. }
            | Self::Execute { .. }
            | Self::ExecuteDryRun { .. }
            | Self::ExecuteMany { .. }
            | Self::ResolveRefund { .. }
            | Self::Explain { .. }
            | Self::ExplainedDryRun { .. } => 3,
            Self::LeaderStatus { .. } => 4,
            Self::BlockPrefix { .. }
            | Self::Calendar
            | Self::Turnover(_)
            | Self::Payment(_)
            | Self::AccountTotals { .. } => 5,
            Self::Settings { .. } | Self::ExecuteUnless { .. } | Self::ExecuteManyUnless { .. } => settings::LEVEL,
        }
    }

    fn set_author(&mut self, name: &str) {
        if let Some(by) = self.author_mut() {
            name.clone_into(by);
        }
    }

    fn unless(self, setting: &[u8], level: u32) -> Self {
        let is_supported = level >= settings::LEVEL;
        match self {
            Self::Execute { request, by, timeout_ms, is_remainder } if is_supported => {
                Self::ExecuteUnless { setting: setting.to_vec(), request, by, timeout_ms, is_remainder }
            }
            Self::ExecuteMany { requests, by, timeout_ms } if is_supported => {
                Self::ExecuteManyUnless { setting: setting.to_vec(), requests, by, timeout_ms }
            }
            // A retry may go to an older node.
            Self::ExecuteUnless { request, by, timeout_ms, is_remainder, .. } if !is_supported => {
                Self::Execute { request, by, timeout_ms, is_remainder }
            }
            Self::ExecuteManyUnless { requests, by, timeout_ms, .. } if !is_supported => {
                Self::ExecuteMany { requests, by, timeout_ms }
            }
            other => other,
        }
    }

    fn set_timeout_ms(&mut self, ms: u32) {
        if let Self::Write { timeout_ms, .. }
        | Self::WriteWithBalances { timeout_ms, .. }
        | Self::WriteRemainder { timeout_ms, .. }
        | Self::Execute { timeout_ms, .. }
        | Self::ExecuteMany { timeout_ms, .. }
        | Self::ExecuteUnless { timeout_ms, .. }
        | Self::ExecuteManyUnless { timeout_ms, .. }
        | Self::WriteMany { timeout_ms, .. }
        | Self::Account { timeout_ms, .. }
        | Self::ChangeMembers { timeout_ms, .. }
        | Self::Balance { timeout_ms, .. }
        | Self::Accounts { timeout_ms, .. }
        | Self::Get { timeout_ms, .. }
        | Self::HistoryPage { timeout_ms, .. }
        | Self::Keys { timeout_ms, .. }
        | Self::Lead { timeout_ms, .. }
        | Self::LeaderStatus { timeout_ms }
        | Self::Finalize { timeout_ms, .. }
        | Self::Checkpoint { timeout_ms, .. } = self
        {
            *timeout_ms = ms;
        }
    }
}

impl NodeRequest {
    /// The author field of a write.
    pub fn author_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Write { by, .. }
            | Self::WriteWithBalances { by, .. }
            | Self::WriteMany { by, .. }
            | Self::WriteRemainder { by, .. }
            | Self::Execute { by, .. }
            | Self::ExecuteDryRun { by, .. }
            | Self::ExecuteMany { by, .. }
            | Self::ExecuteUnless { by, .. }
            | Self::ExecuteManyUnless { by, .. }
            | Self::DryRun { by, .. }
            | Self::ExplainedDryRun { by, .. }
            | Self::ChangeMembers { by, .. } => Some(by),
            _ => None,
        }
    }
}
