//! The JSON bodies that the gateway returns and that `bankctl -o json` prints (with an added `schema` field). Amounts
//! are decimal strings in the full precision of their asset.

/// Defines response bodies. The fields after the semicolon are optional, and omitted from the JSON when absent.
macro_rules! bodies {
    ($($(#[$about:meta])* struct $name:ident {
        $($(#[$meta:meta])* $field:ident: $type:ty,)*
        $(; $($(#[$maybe_meta:meta])* $maybe:ident: $maybe_type:ty,)*)?
    })*) => {$(
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct $name {
            $($(#[$meta])* pub $field: $type,)*
            $($($(#[$maybe_meta])* #[serde(skip_serializing_if = "Option::is_none")] pub $maybe: Option<$maybe_type>,)*)?
        }
    )*};
}

mod accounts;
mod chain;
mod cluster;
mod payments;
mod proofs;
mod request;
mod storage;
mod totals;
mod turnover;
mod written;

pub use crate::input::json::{Amount, NewMetadata, null_as_default, optional_amount};
pub use crate::input::steps::{NewStep, NewTransaction, Sources, StepChoice};
pub use accounts::{AccountBody, AccountsBody, AssetBody, AssetsBody, BalanceBody, BalanceThenBody, PeriodBody};
pub use chain::{
    BlockBody, EffectBody, EntryBody, FailureBody, LegBody, LimitBody, OperationBody, OriginalBody, StepBody,
};
pub use cluster::{FindingBody, MemberBody, MembersBody, ReachBody, RelayBody, StatusBody};
pub use payments::{
    HistoryBody, HoldBody, HoldSourceBody, HoldsBody, PaymentBody, PaymentsBody, PostingBody, StatementBody,
};
pub use proofs::{BalanceProofBody, CheckpointBody, KeyBody, KeysBody, ReceiptBody};
pub use request::{
    HeldBody, HoldChangeBody, PaymentAmountBody, PaymentSummaryBody, RefundableBody, RefundedToBody, RequestBody,
    ReversalBody,
};
pub use storage::{BackupBody, ScrubBody, StorageBody};
pub use totals::{TotalBody, TotalsBody};
pub use turnover::{TurnoverBody, TurnoverRowBody};
pub use written::WrittenBody;

pub use crate::text::cell;

use std::collections::BTreeMap;

use raftbank_ledger::{Asset, Metadata, Pending, PendingStatus};

/// The code of an asset, if there is one.
fn code(asset: Asset) -> Option<String> {
    (!asset.is_none()).then(|| asset.to_string())
}

/// What a hold reserves now.
fn still_held(hold: &Pending) -> String {
    hold.amount.asset.show(if hold.status == PendingStatus::Pending { hold.amount.into() } else { 0 })
}

/// The pairs, if there are any.
pub fn pairs(metadata: &Metadata) -> Option<BTreeMap<String, String>> {
    (!metadata.is_empty()).then(|| metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}

#[cfg(test)]
mod tests;
