//! Requests and blocks.

use std::collections::BTreeMap;

use raftbank_api::Written;
use raftbank_ledger::{Balance, Block, Entry, Leg, Operation, RequestId};
use raftbank_proofs::{block_json, entry_json};

use crate::{AccountAfter, Hold, Returned, Shown};

bodies! {
    /// A write that was done.
    struct WrittenBody {
        /// Its id.
        id: String,
        /// `committed`.
        outcome: String,
        /// Height of its block.
        height: u64,
        /// Its place in the block, from 0.
        index: u32,
        /// The same was asked before, and was done then.
        duplicate: bool,
        ;
        /// What the accounts concerned have now.
        balances: BTreeMap<String, String>,
    }

    /// What a request asks for. Which fields there are depends on the verb.
    struct OperationBody {
        /// What it is: `open`, `transfer`, `linked` and so on.
        verb: String,
        ;
        /// The day that it counts for.
        date: String,
        /// Who pays.
        from: String,
        /// Who is paid.
        to: String,
        /// The account that it is about.
        account: String,
        /// How much.
        amount: String,
        /// Of what; missing in a bank without assets.
        asset: String,
        /// How many decimals the asset has.
        decimals: u8,
        /// What it is for.
        memo: String,
        /// How far below 0 payments may take the account, or `unlimited`.
        overdraft: String,
        /// Linked transfers.
        transfers: Vec<LegBody>,
        /// The pending transfer that it posts or voids.
        pending: String,
        /// How long a pending transfer holds its money, in milliseconds.
        timeout_ms: u64,
        /// Somebody else has to post it.
        four_eyes: bool,
        /// The payment that it gives money back of.
        reverses: String,
        /// That payment, as it was asked for.
        #[cfg_attr(feature = "openapi", schema(no_recursion))]
        original: Box<OperationBody>,
        /// A key of the key-value store, if it is a text; of a member, its public key.
        key: String,
        /// A key of the key-value store.
        key_base64: String,
        /// Its value.
        value_base64: String,
        /// What changes about the members.
        change: String,
        /// A member's name.
        member: String,
        /// A member's number.
        number: u16,
        /// The member gets a vote.
        votes: bool,
        /// The signed statement about a change of the members.
        note: String,
        /// The bank's identity from here on.
        identity: String,
    }

    /// One of linked transfers.
    struct LegBody {
        /// Who pays.
        from: String,
        /// Who is paid.
        to: String,
        /// How much.
        amount: String,
        /// What it is for.
        memo: String,
        ;
        /// Of what; missing in a bank without assets.
        asset: String,
    }

    /// A request with its outcome.
    struct EntryBody {
        /// Its id.
        id: String,
        /// Who asked for it; empty if nobody has said so.
        by: String,
        /// `committed`, or why the bank refused.
        outcome: String,
        /// What it asks for.
        #[serde(flatten)]
        operation: OperationBody,
    }

    /// A request where it stands, and what came of it.
    struct RequestBody {
        /// The request.
        #[serde(flatten)]
        entry: EntryBody,
        /// Height of its block.
        height: u64,
        /// Its place in the block, from 0.
        index: u32,
        /// Time of the block, in Unix milliseconds.
        time_ms: u64,
        ;
        /// How much of it was refunded, or `all` for linked transfers.
        returned: String,
        /// The same, always as a number: for linked transfers, the sum of their legs. Missing if those differ in asset.
        returned_amount: String,
        /// The last request that gave something back.
        reversed_by: String,
        /// All requests that did so.
        reversals: Vec<ReversalBody>,
        /// The pending transfer that it made, posted or voided.
        hold: HeldBody,
    }

    /// A request that gave money back.
    struct ReversalBody {
        /// Its id.
        id: String,
        /// How much, or `all` for linked transfers.
        amount: String,
        ;
        /// The same, always as a number: for linked transfers, the sum of their legs. Missing if those differ in asset.
        returned_amount: String,
    }

    /// A pending transfer, and what became of it.
    struct HeldBody {
        /// The id that it was made under.
        id: String,
        /// Who pays.
        from: String,
        /// Who is paid.
        to: String,
        /// What was held.
        amount: String,
        /// What it is for.
        memo: String,
        /// `pending`, `posted`, `voided` or `expired`.
        status: String,
        /// When its money is free again, in Unix milliseconds.
        expires_ms: u64,
        /// How much was moved.
        posted: String,
        /// The request that posted or voided it.
        ended_by: Option<String>,
        /// Height of that request's block.
        ended_height: Option<u64>,
        /// Time of that block, in Unix milliseconds.
        ended_ms: Option<u64>,
    }

    /// A block. The bytes that are hashed can be made from it.
    struct BlockBody {
        /// Its height.
        height: u64,
        /// Its hash.
        hash: String,
        /// The hash of the block before.
        previous: String,
        /// The term that it was made in.
        term: u64,
        /// The node that made it.
        proposer: String,
        /// Its time, in Unix milliseconds.
        time_ms: u64,
        /// The number that gives its hash enough zeros.
        nonce: u64,
        /// How many zero bits that are.
        difficulty: u8,
        /// The root of the tree over its requests.
        transaction_root: String,
        /// The root of the tree over accounts, keys and all else that the bank keeps.
        state_root: String,
        /// The version of its format.
        version: u32,
        /// The bank's identity.
        cluster_id: String,
        /// Its requests, in the order in which they were executed.
        requests: Vec<EntryBody>,
    }
}

impl WrittenBody {
    /// Of a write that was done.
    pub fn new(id: &str, written: &Written, balances: &[AccountAfter]) -> Self {
        let balance = |after: &AccountAfter| (after.name.to_string(), after.state.asset.show(after.state.balance));
        let Written { height, index, duplicate, .. } = *written;
        let balances = (!balances.is_empty()).then(|| balances.iter().map(balance).collect());
        Self { id: id.to_owned(), outcome: "committed".to_owned(), height, index, duplicate, balances }
    }
}

// What is hashed is written down in one place, which is not here.
impl From<&Entry> for EntryBody {
    fn from(entry: &Entry) -> Self {
        serde_json::from_value(entry_json(entry)).expect("it has these fields")
    }
}

impl From<&Block> for BlockBody {
    fn from(block: &Block) -> Self {
        serde_json::from_value(block_json(block)).expect("it has these fields")
    }
}

impl From<&Shown> for RequestBody {
    fn from(Shown { found, hold, returned }: &Shown) -> Self {
        let header = &found.block.header;
        let mut entry = EntryBody::from(&found.entry);
        entry.operation.date = Some(found.date().to_string());
        let number = |amount: &String| match &found.entry.request.operation {
            Operation::Linked { legs } => total(legs),
            _ => Some(amount.clone()),
        };
        let part = |(id, amount): &(String, String)| ReversalBody {
            id: id.clone(),
            amount: amount.clone(),
            returned_amount: number(amount),
        };
        let returned = returned.as_ref();
        Self {
            entry,
            height: header.height,
            index: found.index,
            time_ms: header.time_ms,
            returned: returned.map(|returned| returned.amount.clone()),
            returned_amount: returned.and_then(|returned| number(&returned.amount)),
            reversed_by: returned.map(|returned| returned.by.clone()),
            reversals: returned.map(|Returned { parts, .. }| parts.iter().map(part).collect()),
            hold: hold.as_ref().map(HeldBody::from),
        }
    }
}

/// The sum of legs that share one asset.
fn total(legs: &[Leg]) -> Option<String> {
    let asset = legs.first()?.amount.asset;
    let units = legs.iter().map(|leg| (leg.amount.asset == asset).then(|| Balance::from(leg.amount)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}

impl From<&Hold> for HeldBody {
    fn from(Hold { id, pending, memo, ended }: &Hold) -> Self {
        let (ended_height, ended_ms) = ended.unzip();
        Self {
            id: id.to_string(),
            from: pending.from.to_string(),
            to: pending.to.to_string(),
            amount: pending.amount.number(),
            memo: memo.clone(),
            status: pending.status.code().to_owned(),
            expires_ms: pending.expires_ms,
            posted: pending.amount.asset.show(pending.posted.into()),
            ended_by: pending.ended_by.as_ref().map(RequestId::to_string),
            ended_height,
            ended_ms,
        }
    }
}
