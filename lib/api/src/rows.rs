//! The rows of histories, statements and lists of payments.

use raftbank_ledger::{Account, Balance, Day, LineKind, Metadata, Money, Outcome, RequestId};
use serde::{Deserialize, Serialize};

/// An alias, because serde would try to borrow a `&str` from the frame.
type VerbName = &'static str;

/// One line of an account's history: a movement that involves the account, or a request that names it but moves no
/// money. Each leg of a linked transfer is a separate posting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posting {
    /// Height of the containing block.
    pub height: u64,
    /// The request's index in the block.
    pub index: u32,
    /// Zero-based leg index within a linked transfer, or step within a transaction.
    pub leg: Option<usize>,
    /// The block's time.
    pub time_ms: u64,
    /// The value date.
    pub date: Day,
    /// The request's id.
    pub id: RequestId,
    /// The author; empty if none was recorded.
    pub by: String,
    /// The request's verb.
    #[serde(with = "verb_byte")]
    pub verb: VerbName,
    /// The kind of step; `None` for a request that opens, closes, freezes or otherwise manages the account. A step that
    /// opens the account, or a draw that moved nothing, has a kind but no amount. So has a refused refund or capture
    /// for one of several sources, because the amount would reveal what the others paid.
    pub kind: Option<LineKind>,
    /// The request's outcome.
    pub outcome: Outcome,
    /// The hold that it captures, adjusts or voids, or that a step of a transaction places.
    pub pending: Option<RequestId>,
    /// The amount that it moved, reserved or released, or that a refused request asked for.
    pub amount: Option<Money>,
    /// The amount reserved, if it places a hold.
    pub holds: Option<Money>,
    /// The payment that this refunds.
    pub reverses: Option<RequestId>,
    /// The amount refunded so far, and the id of the latest refund. One of several captures counts as refunded as far
    /// as the refunds of its hold leave nothing for it.
    pub returned: Option<(String, String)>,
    /// The counterparty, if any.
    pub counterpart: Option<Account>,
    /// The memo. A capture, void or refund without one inherits that of its hold or payment.
    pub memo: String,
    /// The request's metadata, completed by that of its hold or payment.
    pub metadata: Metadata,
    /// The change of the account's balance.
    pub change: Balance,
    /// The running balance.
    pub balance: Balance,
    /// Whether its step skips the checks of funds and freezes.
    pub is_forced: bool,
}

/// A single verb that moved money, or one movement of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payment {
    /// The value date.
    pub date: Day,
    /// Height of the containing block.
    pub height: u64,
    /// Index in the block.
    pub index: u32,
    /// The request id.
    pub id: RequestId,
    /// The request's verb.
    #[serde(with = "verb_byte")]
    pub verb: VerbName,
    /// The author; empty if none was recorded.
    pub by: String,
    /// The hold that it captures.
    pub pending: Option<RequestId>,
    /// The hold's author if it required four-eyes approval, otherwise empty.
    pub held_by: String,
    /// The payment that this refunds.
    pub reverses: Option<RequestId>,
    /// The request's metadata, completed by that of its hold or of the payment that it refunds.
    pub metadata: Metadata,
    /// The legs: one, or several for a linked transfer or its refund.
    pub parts: Vec<Part>,
}

impl Payment {
    /// Whether any of its legs is forced.
    pub fn is_forced(&self) -> bool {
        self.parts.iter().any(|part| part.is_forced)
    }

    /// The id of the hold that it captures, or an empty string.
    pub fn holds(&self) -> &str {
        self.pending.as_ref().map_or("", RequestId::as_str)
    }
}

/// One leg of a payment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount.
    pub amount: Money,
    /// The memo.
    pub memo: String,
    /// Whether it skipped the checks of funds and freezes.
    pub is_forced: bool,
}

mod verb_byte {
    use raftbank_ledger::Verb;
    use serde::{Deserialize, Deserializer, Serializer, de, ser};

    use super::VerbName;

    pub fn serialize<S: Serializer>(name: &VerbName, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u8(Verb::named(name).ok_or_else(|| ser::Error::custom("not a verb"))?.byte())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<VerbName, D::Error> {
        Verb::from_byte(u8::deserialize(deserializer)?).map(Verb::name).ok_or_else(|| de::Error::custom("not a verb"))
    }
}
