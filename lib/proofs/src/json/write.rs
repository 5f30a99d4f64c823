//! Writes a request as JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{Account, Asset, Author, Day, Entry, Leg, MemberChange, Metadata, Money, Operation, Request};
use serde_json::{Value, json};

use super::{attestation, transaction};

/// A request with its outcome.
pub fn entry_json(entry: &Entry) -> Value {
    let mut object = request_json(&entry.request);
    object["outcome"] = json!(entry.outcome.code());
    object
}

/// A request.
pub fn request_json(request: &Request) -> Value {
    let mut object = operation_json(request.date, &request.metadata, &request.operation);
    object["id"] = json!(request.id.as_str());
    object["by"] = json!(request.by.as_ref().map_or("", Author::as_str));
    if let Some(limit) = &request.limit {
        let amount = |amount: &Money| {
            let mut object = json!({});
            put_money(&mut object, *amount);
            object
        };
        object["limit"] = limit.amounts().iter().map(amount).collect();
    }
    object
}

/// Writes an amount, and its asset if the ledger has assets.
pub(super) fn put_money(object: &mut Value, money: Money) {
    object["amount"] = json!(money.number());
    put_asset(object, money.asset);
}

pub(super) fn put_asset(object: &mut Value, asset: Asset) {
    if !asset.is_none() {
        object["asset"] = json!(asset.code());
    }
}

pub(super) fn put_terms(object: &mut Value, account: &Account, asset: Asset, overdraft: u64) {
    object["account"] = json!(account.as_str());
    object["overdraft"] = json!(asset.show_overdraft(overdraft));
    if !asset.is_none() {
        put_asset(object, asset);
        object["decimals"] = json!(asset.decimals());
    }
}

pub(super) fn transfer(object: &mut Value, from: &Account, to: &Account, amount: Money, memo: &str) {
    object["from"] = json!(from.as_str());
    object["to"] = json!(to.as_str());
    put_money(object, amount);
    object["memo"] = json!(memo);
}

/// An operation. The value date and metadata appear only if present.
pub(super) fn operation_json(date: Option<Day>, metadata: &Metadata, operation: &Operation) -> Value {
    let mut object = json!({ "verb": operation.verb() });
    if let Some(date) = date {
        object["date"] = json!(date.to_string());
    }
    if !metadata.is_empty() {
        object["metadata"] = metadata.iter().collect();
    }
    match operation {
        Operation::Open { account, asset, overdraft } | Operation::Overdraft { account, asset, overdraft } => {
            put_terms(&mut object, account, *asset, *overdraft);
        }
        Operation::Close { account }
        | Operation::Freeze { account }
        | Operation::Unfreeze { account }
        | Operation::Annotate { account } => {
            object["account"] = json!(account.as_str());
        }
        Operation::ClosePeriod { through: day } | Operation::ReopenPeriod { from: day } => {
            object["day"] = json!(day.to_string())
        }
        Operation::Transaction(all) => transaction::put(&mut object, all),
        Operation::Attest(attested) => attestation::put(&mut object, attested),
        Operation::Asset(asset) => {
            object["asset"] = json!(asset.code());
            object["decimals"] = json!(asset.decimals());
        }
        Operation::Reverse { original, amount, memo } => {
            object["reverses"] = json!(original.id.as_str());
            object["original"] = operation_json(original.date, &original.metadata, &original.operation);
            if let Some(amount) = amount {
                put_money(&mut object, *amount);
            }
            object["memo"] = json!(memo);
        }
        Operation::Transfer { from, to, amount, memo } => transfer(&mut object, from, to, *amount, memo),
        Operation::Credit { account, amount, memo } | Operation::Debit { account, amount, memo } => {
            object["account"] = json!(account.as_str());
            put_money(&mut object, *amount);
            object["memo"] = json!(memo);
        }
        Operation::Put { key, value } => {
            object["key_base64"] = json!(STANDARD.encode(key));
            object["value_base64"] = json!(STANDARD.encode(value));
            if let Ok(key) = std::str::from_utf8(key) {
                object["key"] = json!(key);
            }
        }
        Operation::Linked { legs } => {
            let leg = |leg: &Leg| {
                let mut object = json!({});
                transfer(&mut object, &leg.from, &leg.to, leg.amount, &leg.memo);
                object
            };
            object["transfers"] = legs.iter().map(leg).collect();
        }
        Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
            transfer(&mut object, from, to, *amount, memo);
            object["timeout_ms"] = json!(timeout_ms);
            object["four_eyes"] = json!(four_eyes);
        }
        Operation::Post { pending, amount, memo } => {
            object["pending"] = json!(pending.as_str());
            // No amount means the whole hold.
            if let Some(amount) = amount {
                put_money(&mut object, *amount);
            }
            object["memo"] = json!(memo);
        }
        Operation::Void { pending } => object["pending"] = json!(pending.as_str()),
        Operation::Member(change) => {
            object["change"] = json!(change.kind());
            match change {
                MemberChange::Add { name, key, votes } => {
                    object["member"] = json!(name.as_str());
                    object["key"] = json!(key.to_string());
                    object["votes"] = json!(votes);
                }
                MemberChange::Promote { number } => object["number"] = json!(number),
                MemberChange::Remove { name } => object["member"] = json!(name.as_str()),
                MemberChange::Rekey { name, key } => {
                    object["member"] = json!(name.as_str());
                    object["key"] = json!(key.to_string());
                }
                MemberChange::Signed { note } => object["note"] = json!(note),
                MemberChange::Refound { number, identity } => {
                    object["number"] = json!(number);
                    object["identity"] = json!(identity.to_string());
                }
            }
        }
    }
    object
}
