//! The JSON of format 3: requests in receipts, and blocks in exports. As today, each has exactly one spelling.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{Account, Amount, Asset, Block, Entry, Leg, Money, Operation, Outcome, Request, RequestId};
use serde_json::{Value, json};

use super::{OUTCOME_MAX, encode_entry};
use crate::error::ProofError;
use crate::json::{parse_block_with, parse_value};
use crate::text;

/// Whether a request line claims to be of format 3: every later request has an author field.
pub fn is_entry(line: &str) -> bool {
    parse_value("the request", line).is_ok_and(|value| value.is_object() && value.get("by").is_none())
}

/// Reads one line of [`entry_json`], without its line feed.
///
/// # Errors
/// The line is malformed or not canonical.
pub fn parse_entry(line: &str) -> Result<Entry, ProofError> {
    let entry = read_entry(&parse_value("the request", line)?)?;
    text::check_canonical("the request", line, &entry_json(&entry).to_string())?;
    Ok(entry)
}

/// Reads one line of an export, without its line feed. Only the block's own hash is checked.
///
/// # Errors
/// The line is malformed or not canonical.
pub fn parse_block(line: &str) -> Result<Block, ProofError> {
    parse_block_with(line, |request| {
        let entry = parse_entry(request)?;
        Ok((encode_entry(&entry).len(), entry))
    })
}

/// An entry that this module has read, as release 9810521 printed it.
pub fn entry_json(entry: &Entry) -> Value {
    let units = |money: &Money| money.amount.get().to_string();
    let payment = |from: &Account, to: &Account, amount: &Money, memo: &str| {
        let amount = units(amount);
        json!({ "from": from, "to": to, "amount": amount, "memo": memo })
    };
    let mut object = match &entry.request.operation {
        Operation::Open { account, .. } => json!({ "account": account }),
        Operation::Transfer { from, to, amount, memo } => payment(from, to, amount, memo),
        Operation::Credit { account, amount, .. } | Operation::Debit { account, amount, .. } => {
            json!({ "account": account, "amount": units(amount) })
        }
        Operation::Put { key, value } => {
            let mut object = json!({ "key_base64": text::base64(key), "value_base64": text::base64(value) });
            if let Ok(key) = std::str::from_utf8(key) {
                object["key"] = json!(key);
            }
            object
        }
        Operation::Linked { legs } => {
            let legs: Value = legs.iter().map(|leg| payment(&leg.from, &leg.to, &leg.amount, &leg.memo)).collect();
            json!({ "transfers": legs })
        }
        Operation::Pending { from, to, amount, timeout_ms, memo, .. } => {
            let mut object = payment(from, to, amount, memo);
            object["timeout_ms"] = json!(timeout_ms);
            object
        }
        Operation::Post { pending, amount, .. } => {
            json!({ "pending": pending, "amount": amount.as_ref().map_or_else(|| "0".to_owned(), units) })
        }
        Operation::Void { pending } => json!({ "pending": pending }),
        _ => json!({}),
    };
    object["verb"] = json!(entry.request.verb());
    object["id"] = json!(entry.request.id);
    object["outcome"] = json!(entry.outcome.code());
    object
}

fn read_entry(value: &Value) -> Result<Entry, ProofError> {
    let fields = Fields(value);
    let request = Request::new(fields.id("id")?, fields.operation()?);
    let request = request.map_err(|error| ProofError::malformed("the request", error))?;
    let mut outcomes = (0..=OUTCOME_MAX).filter_map(|byte| Outcome::from_byte(byte).ok());
    Ok(Entry { request, outcome: fields.parse("outcome", |code| outcomes.find(|outcome| outcome.code() == code))? })
}

struct Fields<'a>(&'a Value);

impl<'a> Fields<'a> {
    fn operation(&self) -> Result<Operation, ProofError> {
        let memo = String::new();
        Ok(match self.parse("verb", Some)? {
            "open" => Operation::Open { account: self.account("account")?, asset: Asset::NONE, overdraft: 0 },
            "transfer" => {
                let Leg { from, to, amount, memo } = self.leg()?;
                Operation::Transfer { from, to, amount, memo }
            }
            "credit" => Operation::Credit { account: self.account("account")?, amount: self.money()?, memo },
            "debit" => Operation::Debit { account: self.account("account")?, amount: self.money()?, memo },
            "put" => Operation::Put { key: self.bytes("key_base64")?, value: self.bytes("value_base64")? },
            "linked" => {
                let legs = self.0["transfers"].as_array().ok_or_else(|| invalid("transfers"))?;
                Operation::Linked { legs: legs.iter().map(|leg| Fields(leg).leg()).collect::<Result<_, _>>()? }
            }
            "pending" => {
                let Leg { from, to, amount, memo } = self.leg()?;
                let timeout_ms = self.0["timeout_ms"].as_u64().ok_or_else(|| invalid("timeout_ms"))?;
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: false }
            }
            "post" => {
                let amount = if self.0["amount"] == "0" { None } else { Some(self.money()?) };
                Operation::Post { pending: self.id("pending")?, amount, memo }
            }
            "void" => Operation::Void { pending: self.id("pending")? },
            _ => return Err(invalid("verb")),
        })
    }

    fn leg(&self) -> Result<Leg, ProofError> {
        let from = self.account("from")?;
        let to = self.account("to")?;
        let amount = self.money()?;
        Ok(Leg { from, to, amount, memo: self.parse("memo", Some)?.to_owned() })
    }

    fn account(&self, field: &str) -> Result<Account, ProofError> {
        self.parse(field, |text| Account::parse(text).ok())
    }

    fn id(&self, field: &str) -> Result<RequestId, ProofError> {
        self.parse(field, |text| RequestId::parse(text).ok())
    }

    fn money(&self) -> Result<Money, ProofError> {
        self.parse("amount", |text| Amount::new(text.parse().ok()?).ok().map(Money::from))
    }

    fn bytes(&self, field: &str) -> Result<Vec<u8>, ProofError> {
        self.parse(field, |text| STANDARD.decode(text).ok())
    }

    fn parse<T>(&self, field: &str, parse: impl FnOnce(&'a str) -> Option<T>) -> Result<T, ProofError> {
        self.0[field].as_str().and_then(parse).ok_or_else(|| invalid(field))
    }
}

fn invalid(field: &str) -> ProofError {
    ProofError::malformed("the request", format!("its {field:?} is missing or invalid"))
}
