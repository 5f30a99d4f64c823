//! The table of node requests: the feature level, effect, privilege, author and timeout of each.
//!
//! Every match on it is exhaustive, so a new [`NodeRequest`] does not compile without its row.

use super::NodeRequest;

/// What a request does to the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// It records nothing, so it can always be repeated.
    Read,
    /// It records nothing, but is judged as a write by its author would be.
    DryRun,
    /// Its outcome is unknown if no response arrives.
    Write,
}

/// Who may send a request on a node's Unix socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a> {
    /// Anyone who can open the socket. The node refuses a batch with a privileged verb or a transaction whoever sends
    /// it, and checks a request for a relay by its contents.
    User,
    /// Whoever has the privilege of this encoded ledger request.
    OfVerb(&'a [u8]),
    /// Only root and the node's own user may do this, as in "only root may transfer leadership".
    Admin(&'static str),
}

macro_rules! requests {
    ($(
        $variant:ident: level $level:literal, $effect:ident, $access:ident $(($what:literal))? $([$request:ident])?
        $(, author $author:ident)? $(, timeout $timeout:ident)?;
    )*) => {
        impl NodeRequest {
            /// Who may send it.
            #[doc(hidden)]
            pub fn access(&self) -> Access<'_> {
                match self {
                    $(Self::$variant { $($request,)? .. } => Access::$access $(($what))? $(($request))?,)*
                }
            }

            /// The author field of a write or a dry run.
            pub fn author_mut(&mut self) -> Option<&mut String> {
                match self {
                    $(Self::$variant { $($author,)? .. } => None $(.or(Some($author)))?,)*
                }
            }

            pub(super) fn timeout_ms_mut(&mut self) -> Option<&mut u32> {
                match self {
                    $(Self::$variant { $($timeout,)? .. } => None $(.or(Some($timeout)))?,)*
                }
            }

            pub(super) fn level_and_effect(&self) -> (u32, Effect) {
                match self {
                    $(Self::$variant { .. } => ($level, Effect::$effect),)*
                }
            }
        }
    };
}

// In the order of the wire format. `author` and `timeout` name the fields that a client fills in for each attempt.
requests! {
    Write: level 1, Write, OfVerb[request], author by, timeout timeout_ms;
    WriteMany: level 1, Write, User, author by, timeout timeout_ms;
    Balance: level 1, Read, User, timeout timeout_ms;
    Accounts: level 1, Read, User, timeout timeout_ms;
    Get: level 1, Read, User, timeout timeout_ms;
    BalanceAt: level 1, Read, User;
    Held: level 1, Read, User;
    HeldById: level 1, Read, User;
    Status: level 1, Read, User;
    Diagnose: level 1, Read, User;
    Watch: level 1, Read, User;
    Find: level 1, Read, User;
    Block: level 1, Read, User;
    Blocks: level 1, Read, User;
    Verify: level 1, Read, User;
    Checkpoint: level 1, Read, User, timeout timeout_ms;
    Inclusion: level 1, Read, User;
    Consistency: level 1, Read, User;
    ChangeMembers: level 1, Write, Admin("change the membership"), author by, timeout timeout_ms;
    Invite: level 1, Read, Admin("change the membership");
    Voters: level 1, Read, User;
    WriteWithBalances: level 1, Write, OfVerb[request], author by, timeout timeout_ms;
    Lead: level 1, Read, Admin("transfer leadership"), timeout timeout_ms;
    Queue: level 1, Read, User;
    Keys: level 1, Read, User, timeout timeout_ms;
    Assets: level 1, Read, User;
    Movements: level 1, Read, User;
    AccountsAt: level 1, Read, User;
    Returned: level 1, Read, User;
    Expired: level 1, Read, User;
    Upgrade: level 2, Read, User;
    Finalize: level 2, Write, Admin("finalize an upgrade"), timeout timeout_ms;
    AllAccounts: level 2, Read, User;
    AccountPage: level 2, Read, User;
    History: level 2, Read, User;
    Refunds: level 2, Read, User;
    Storage: level 2, Read, User;
    RecordBackup: level 2, Read, User;
    DryRun: level 2, DryRun, OfVerb[request], author by;
    Search: level 2, Read, User;
    RefundTotals: level 2, Read, User;
    BackupVerification: level 2, Read, User;
    RecordVerification: level 2, Read, User;
    SaltedBalanceAt: level 3, Read, User;
    Totals: level 3, Read, User;
    Account: level 3, Read, User, timeout timeout_ms;
    WriteRemainder: level 3, Write, OfVerb[request], author by, timeout timeout_ms;
    ResolveRefund: level 3, Read, User;
    Explain: level 3, Read, User;
    ExplainedDryRun: level 3, DryRun, OfVerb[request], author by;
    Report: level 3, Read, User;
    SearchLines: level 3, Read, User;
    HoldSteps: level 3, Read, User;
    Facts: level 3, Read, User;
    Execute: level 3, Write, OfVerb[request], author by, timeout timeout_ms;
    ExecuteDryRun: level 3, DryRun, OfVerb[request], author by;
    ExecuteMany: level 3, Write, User, author by, timeout timeout_ms;
    SearchTagged: level 3, Read, User;
    EntryAt: level 3, Read, User;
    Entries: level 3, Read, User;
    Details: level 3, Read, User;
    HistoryPage: level 3, Read, User, timeout timeout_ms;
    ToRelay: level 3, Read, User;
    Relays: level 3, Read, User;
    SetRelays: level 3, Read, Admin("change the relays");
    ProbeRelays: level 3, Read, Admin("change the relays");
    LeaderStatus: level 4, Read, User, timeout timeout_ms;
    Settings: level 5, Read, User;
    ExecuteUnless: level 5, Write, OfVerb[request], author by, timeout timeout_ms;
    ExecuteManyUnless: level 5, Write, User, author by, timeout timeout_ms;
    BlockPrefix: level 5, Read, User;
    Calendar: level 5, Read, User;
    Turnover: level 5, Read, User;
    Payment: level 5, Read, User;
    AccountTotals: level 5, Read, User;
    Consensus: level 5, Read, User;
    Maintenance: level 5, Read, User;
    LeaderReport: level 5, Read, User;
    CheckMembers: level 5, Read, Admin("change the membership"), timeout timeout_ms;
    Survivor: level 5, Read, User;
}

#[cfg(test)]
mod tests {
    use super::{Access, NodeRequest};

    /// The compiler demands a row, but not that it names every field.
    #[test]
    fn rows_name_the_fields_that_their_requests_have() {
        let all: Vec<NodeRequest> = raftbank_codec::hostile::each_variant();
        assert!(all.len() > 70);
        assert!(all[0].access() == Access::OfVerb(&[]));
        for mut request in all {
            let text = format!("{request:?}");
            assert_eq!(request.timeout_ms_mut().is_some(), text.contains(" timeout_ms: "), "{text}");
            assert_eq!(request.author_mut().is_some(), text.contains(" by: "), "{text}");
            assert!(request.access() != Access::User || !text.contains(" request: "), "{text}");
        }
    }
}
