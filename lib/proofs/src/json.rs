//! Requests and blocks as JSON lines that contain all that is hashed.

mod attestation;
mod block;
mod transaction;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{
    Account, Asset, Author, Day, Entry, Hash, Leg, MemberChange, MemberKey, MemberNumber, Metadata, Money, NodeName,
    Operation, Original, Outcome, Request, RequestId, TRANSACTION_BYTES_MAX, Verb,
};
use serde_json::{Map, Value, json};

pub(crate) use self::block::parse_block_with;
pub use self::block::{block_json, parse_block};
use crate::error::ProofError;
use crate::text;

/// The largest request is a transaction, and no field of it grows tenfold as JSON.
const JSON_BYTES_MAX: usize = 10 * TRANSACTION_BYTES_MAX;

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
    object
}

/// An amount, and the asset if the bank has any.
fn put_money(object: &mut Value, money: Money) {
    object["amount"] = json!(money.number());
    put_asset(object, money.asset);
}

fn put_asset(object: &mut Value, asset: Asset) {
    if !asset.is_none() {
        object["asset"] = json!(asset.code());
    }
}

fn transfer(object: &mut Value, from: &Account, to: &Account, amount: Money, memo: &str) {
    object["from"] = json!(from.as_str());
    object["to"] = json!(to.as_str());
    put_money(object, amount);
    object["memo"] = json!(memo);
}

/// What a request asks for. Its value date is there only if it was given one.
fn operation_json(date: Option<Day>, metadata: &Metadata, operation: &Operation) -> Value {
    let mut object = json!({ "verb": operation.verb() });
    if let Some(date) = date {
        object["date"] = json!(date.to_string());
    }
    if !metadata.is_empty() {
        object["metadata"] = metadata.iter().collect();
    }
    match operation {
        Operation::Open { account, asset, overdraft } | Operation::Overdraft { account, asset, overdraft } => {
            object["account"] = json!(account.as_str());
            object["overdraft"] = json!(asset.show_overdraft(*overdraft));
            if !asset.is_none() {
                put_asset(&mut object, *asset);
                object["decimals"] = json!(asset.decimals());
            }
        }
        Operation::Close { account } | Operation::Freeze { account } | Operation::Unfreeze { account } => {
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
            // Without an amount it is all of it.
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

/// Reads one line of [`entry_json`], without its line feed.
///
/// # Errors
/// Any other spelling.
pub fn parse_entry(line: &str) -> Result<Entry, ProofError> {
    let entry = Fields::of("the request", &parse_value("the request", line)?)?.entry()?;
    text::same("the request", line, &entry_json(&entry).to_string())?;
    Ok(entry)
}

/// Parses a request or a header. Longer text is refused before it becomes a tree.
pub(crate) fn parse_value(what: &'static str, text: &str) -> Result<Value, ProofError> {
    if text.len() > JSON_BYTES_MAX {
        let why = format!("it has {} bytes of JSON; at most {JSON_BYTES_MAX} are possible", text.len());
        return Err(ProofError::malformed(what, why));
    }
    serde_json::from_str(text).map_err(|error| ProofError::malformed(what, error))
}

/// An object that is being read.
struct Fields<'a> {
    what: &'static str,
    object: &'a Map<String, Value>,
}

impl<'v> Fields<'v> {
    fn of(what: &'static str, value: &'v Value) -> Result<Self, ProofError> {
        let object = value.as_object().ok_or_else(|| ProofError::malformed(what, "it is not a JSON object"))?;
        Ok(Self { what, object })
    }

    fn nested(&self, field: &str, value: &'v Value) -> Result<Self, ProofError> {
        Self::of(self.what, value).map_err(|_| self.wrong(field))
    }

    fn wrong(&self, field: &str) -> ProofError {
        ProofError::malformed(self.what, format!("its {field:?} is missing or invalid"))
    }

    /// A name that is not among the `known` ones. A later version may have added it, unless it is not spelled like a name,
    /// or is a known one with one letter changed.
    fn unknown<'a>(&self, field: &str, known: impl IntoIterator<Item = &'a str>) -> ProofError {
        let name = self.text(field).unwrap_or_default();
        let is_name = (1..=32).contains(&name.len()) && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_'));
        let is_near = |known: &str| {
            known.len() == name.len() && known.bytes().zip(name.bytes()).filter(|(a, b)| a != b).count() == 1
        };
        if is_name && !known.into_iter().any(is_near) {
            ProofError::Newer(format!("{field} \"{name}\""))
        } else {
            self.wrong(field)
        }
    }

    fn text(&self, field: &str) -> Result<&str, ProofError> {
        self.object.get(field).and_then(Value::as_str).ok_or_else(|| self.wrong(field))
    }

    fn number(&self, field: &str) -> Result<u64, ProofError> {
        self.object.get(field).and_then(Value::as_u64).ok_or_else(|| self.wrong(field))
    }

    fn hash(&self, field: &str) -> Result<Hash, ProofError> {
        self.text(field)?.parse().map_err(|_| self.wrong(field))
    }

    fn node(&self, field: &str) -> Result<NodeName, ProofError> {
        NodeName::parse(self.text(field)?).map_err(|_| self.wrong(field))
    }

    fn member_key(&self) -> Result<MemberKey, ProofError> {
        self.text("key")?.parse().map_err(|_| self.wrong("key"))
    }

    fn member_number(&self) -> Result<MemberNumber, ProofError> {
        MemberNumber::try_from(self.number("number")?).map_err(|_| self.wrong("number"))
    }

    fn member_change(&self) -> Result<MemberChange, ProofError> {
        Ok(match self.text("change")? {
            "add" => {
                MemberChange::Add { name: self.node("member")?, key: self.member_key()?, votes: self.flag("votes")? }
            }
            "promote" => MemberChange::Promote { number: self.member_number()? },
            "remove" => MemberChange::Remove { name: self.node("member")? },
            "rekey" => MemberChange::Rekey { name: self.node("member")?, key: self.member_key()? },
            "signed" => MemberChange::Signed { note: self.text("note")?.to_owned() },
            "refound" => MemberChange::Refound { number: self.member_number()?, identity: self.hash("identity")? },
            _ => return Err(self.unknown("change", ["add", "promote", "remove", "rekey", "signed", "refound"])),
        })
    }

    fn account(&self, field: &str) -> Result<Account, ProofError> {
        Account::parse(self.text(field)?).map_err(|_| self.wrong(field))
    }

    /// The code of the asset; empty if there is none.
    fn code(&self) -> Result<&str, ProofError> {
        if self.object.contains_key("asset") { self.text("asset") } else { Ok("") }
    }

    fn money(&self) -> Result<Money, ProofError> {
        Money::parse(self.text("amount")?, self.code()?).map_err(|_| self.wrong("amount"))
    }

    fn money_or_all(&self) -> Result<Option<Money>, ProofError> {
        if self.object.contains_key("amount") { self.money().map(Some) } else { Ok(None) }
    }

    /// Account, asset and overdraft.
    fn terms(&self) -> Result<(Account, Asset, u64), ProofError> {
        let asset = if self.code()?.is_empty() { Asset::NONE } else { self.asset()? };
        let overdraft = asset.overdraft(self.text("overdraft")?).map_err(|_| self.wrong("overdraft"))?;
        Ok((self.account("account")?, asset, overdraft))
    }

    fn asset(&self) -> Result<Asset, ProofError> {
        let decimals = u8::try_from(self.number("decimals")?).map_err(|_| self.wrong("decimals"))?;
        Asset::new(self.text("asset")?, decimals).map_err(|_| self.wrong("asset"))
    }

    fn date(&self) -> Result<Option<Day>, ProofError> {
        match self.object.get("date") {
            None => Ok(None),
            Some(_) => self.day("date").map(Some),
        }
    }

    fn day(&self, field: &str) -> Result<Day, ProofError> {
        Day::parse(self.text(field)?).ok_or_else(|| self.wrong(field))
    }

    fn metadata(&self) -> Result<Metadata, ProofError> {
        let Some(pairs) = self.object.get("metadata") else { return Ok(Metadata::default()) };
        let pairs: Option<Vec<_>> =
            pairs.as_object().and_then(|pairs| pairs.iter().map(|(key, value)| Some((key, value.as_str()?))).collect());
        Metadata::new(pairs.ok_or_else(|| self.wrong("metadata"))?)
            .map_err(|error| ProofError::malformed(self.what, error))
    }

    fn id(&self, field: &str) -> Result<RequestId, ProofError> {
        RequestId::parse(self.text(field)?).map_err(|_| self.wrong(field))
    }

    fn memo(&self) -> Result<String, ProofError> {
        self.text("memo").map(str::to_owned)
    }

    fn leg(&self) -> Result<Leg, ProofError> {
        let (from, to, amount) = (self.account("from")?, self.account("to")?, self.money()?);
        Ok(Leg { from, to, amount, memo: self.memo()? })
    }

    fn legs(&self) -> Result<Vec<Leg>, ProofError> {
        let Some(Value::Array(legs)) = self.object.get("transfers") else { return Err(self.wrong("transfers")) };
        legs.iter().map(|leg| self.nested("transfers", leg)?.leg()).collect()
    }

    fn bytes(&self, field: &str) -> Result<Vec<u8>, ProofError> {
        STANDARD.decode(self.text(field)?).map_err(|_| self.wrong(field))
    }

    fn flag(&self, field: &str) -> Result<bool, ProofError> {
        self.object.get(field).and_then(Value::as_bool).ok_or_else(|| self.wrong(field))
    }

    fn original(&self) -> Result<Original, ProofError> {
        let fields = self.nested("original", self.object.get("original").unwrap_or(&Value::Null))?;
        // So nothing is read within itself without end.
        if ["reverse", "transaction"].contains(&fields.text("verb")?) {
            return Err(self.wrong("original"));
        }
        Ok(Original {
            id: self.id("reverses")?,
            date: fields.date()?,
            metadata: fields.metadata()?,
            operation: fields.operation()?,
        })
    }

    fn entry(&self) -> Result<Entry, ProofError> {
        let malformed = |error| ProofError::malformed(self.what, error);
        let by = match self.text("by")? {
            "" => None,
            name => Some(Author::parse(name).map_err(|_| self.wrong("by"))?),
        };
        let request = Request::new(self.id("id")?, self.operation()?).map_err(malformed)?;
        let request = request.by(by).dated(self.date()?).map_err(malformed)?;
        let request = request.with_metadata(self.metadata()?).map_err(malformed)?;
        let code = self.text("outcome")?;
        let outcomes = || (0..=u8::MAX).map_while(|byte| Outcome::from_byte(byte).ok());
        let outcome = outcomes().find(|outcome| outcome.code() == code);
        Ok(Entry { request, outcome: outcome.ok_or_else(|| self.unknown("outcome", outcomes().map(Outcome::code)))? })
    }

    fn operation(&self) -> Result<Operation, ProofError> {
        Ok(
            match Verb::named(self.text("verb")?)
                .ok_or_else(|| self.unknown("verb", Verb::ALL.iter().map(|verb| verb.name())))?
            {
                Verb::Open => {
                    let (account, asset, overdraft) = self.terms()?;
                    Operation::Open { account, asset, overdraft }
                }
                Verb::Overdraft => {
                    let (account, asset, overdraft) = self.terms()?;
                    Operation::Overdraft { account, asset, overdraft }
                }
                Verb::Close => Operation::Close { account: self.account("account")? },
                Verb::Asset => Operation::Asset(self.asset()?),
                Verb::Reverse => {
                    let (original, amount) = (Box::new(self.original()?), self.money_or_all()?);
                    Operation::Reverse { original, amount, memo: self.memo()? }
                }
                Verb::Transfer => {
                    let Leg { from, to, amount, memo } = self.leg()?;
                    Operation::Transfer { from, to, amount, memo }
                }
                Verb::Credit => {
                    Operation::Credit { account: self.account("account")?, amount: self.money()?, memo: self.memo()? }
                }
                Verb::Debit => {
                    Operation::Debit { account: self.account("account")?, amount: self.money()?, memo: self.memo()? }
                }
                Verb::Put => Operation::Put { key: self.bytes("key_base64")?, value: self.bytes("value_base64")? },
                Verb::Linked => Operation::Linked { legs: self.legs()? },
                Verb::Pending => {
                    let Leg { from, to, amount, memo } = self.leg()?;
                    let (timeout_ms, four_eyes) = (self.number("timeout_ms")?, self.flag("four_eyes")?);
                    Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
                }
                Verb::Post => {
                    Operation::Post { pending: self.id("pending")?, amount: self.money_or_all()?, memo: self.memo()? }
                }
                Verb::Void => Operation::Void { pending: self.id("pending")? },
                Verb::Member => Operation::Member(self.member_change()?),
                Verb::Transaction => Operation::Transaction(Box::new(self.transaction()?)),
                Verb::Freeze => Operation::Freeze { account: self.account("account")? },
                Verb::Unfreeze => Operation::Unfreeze { account: self.account("account")? },
                Verb::ClosePeriod => Operation::ClosePeriod { through: self.day("day")? },
                Verb::ReopenPeriod => Operation::ReopenPeriod { from: self.day("day")? },
                Verb::Attest => Operation::Attest(Box::new(self.attestation()?)),
            },
        )
    }
}
