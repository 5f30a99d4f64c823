//! The roles of a token.

use std::fmt::{self, Display};

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// A set of permissions. A token can have several roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Read balances, statements and events.
    Read,
    /// For a customer or seller: pay from its accounts and refund what they received.
    Spend,
    /// For your own services: pay from accounts, end their holds, set value dates, and open accounts.
    Pay,
    /// Deposit and withdraw money.
    Cash,
    /// Capture or void four-eyes holds created by another token.
    Approve,
    /// Read everything, regardless of the token's account restrictions.
    Audit,
    /// Grant overdrafts, freeze, close and annotate accounts, close and reopen periods, attest totals, and inject
    /// faults in a development cluster.
    Operate,
    /// With `pay` or `cash`: force a transfer or refund, which may overdraw an account and ignores a freeze.
    Force,
    /// Read `/metrics` and nothing else. Every other role includes it.
    Metrics,
}

impl Role {
    /// Whether gateways up to 0.3.0 know it. They reject a whole tokens file that names any other role.
    pub fn is_known_to_0_3(self) -> bool {
        matches!(
            self,
            Self::Read | Self::Pay | Self::Cash | Self::Approve | Self::Audit | Self::Operate | Self::Metrics
        )
    }
}

impl Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read => "read",
            Self::Spend => "spend",
            Self::Pay => "pay",
            Self::Cash => "cash",
            Self::Approve => "approve",
            Self::Audit => "audit",
            Self::Operate => "operate",
            Self::Force => "force",
            Self::Metrics => "metrics",
        })
    }
}
