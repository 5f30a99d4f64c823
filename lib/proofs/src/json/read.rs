//! Reads a request from JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{
    Account, AmountLimit, Asset, Author, Day, Entry, Hash, Leg, MemberChange, MemberKey, MemberNumber, Metadata, Money,
    NodeName, Operation, Original, Outcome, Request, RequestId, TRANSACTION_BYTES_MAX, Verb,
};
use serde_json::{Map, Value};

use super::write::entry_json;
use crate::error::ProofError;
use crate::text;

/// The largest request is a transaction, and no field of it grows tenfold as JSON.
const JSON_BYTES_MAX: usize = 10 * TRANSACTION_BYTES_MAX;

/// Reads one line of [`entry_json`], without its line feed.
///
/// # Errors
/// The line is malformed or not canonical.
pub fn parse_entry(line: &str) -> Result<Entry, ProofError> {
    let entry = Fields::of("the request", &parse_value("the request", line)?)?.entry()?;
    text::check_canonical("the request", line, &entry_json(&entry).to_string())?;
    Ok(entry)
}

/// Parses a request or a header. Oversized text is rejected before a tree is built.
pub(crate) fn parse_value(what: &'static str, text: &str) -> Result<Value, ProofError> {
    if text.len() > JSON_BYTES_MAX {
        let why = format!("it has {} bytes of JSON; at most {JSON_BYTES_MAX} are possible", text.len());
        return Err(ProofError::malformed(what, why));
    }
    serde_json::from_str(text).map_err(|error| ProofError::malformed(what, error))
}

/// Typed access to the fields of a JSON object.
pub(super) struct Fields<'a> {
    pub what: &'static str,
    pub object: &'a Map<String, Value>,
}

impl<'v> Fields<'v> {
    pub fn of(what: &'static str, value: &'v Value) -> Result<Self, ProofError> {
        let object = value.as_object().ok_or_else(|| ProofError::malformed(what, "it is not a JSON object"))?;
        Ok(Self { what, object })
    }

    pub fn nested(&self, field: &str, value: &'v Value) -> Result<Self, ProofError> {
        Self::of(self.what, value).map_err(|_| self.invalid(field))
    }

    pub fn invalid(&self, field: &str) -> ProofError {
        ProofError::malformed(self.what, format!("its {field:?} is missing or invalid"))
    }

    /// The error for a name that is not `known`. A later version may have added it, unless it is not spelled like a
    /// name or differs from a known one in a single letter.
    pub fn unknown<'a>(&self, field: &str, known: impl IntoIterator<Item = &'a str>) -> ProofError {
        let name = self.text(field).unwrap_or_default();
        let is_name = (1..=32).contains(&name.len()) && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_'));
        let is_near = |known: &str| {
            known.len() == name.len() && known.bytes().zip(name.bytes()).filter(|(a, b)| a != b).count() == 1
        };
        if is_name && !known.into_iter().any(is_near) {
            ProofError::Newer(format!("{field} \"{name}\""))
        } else {
            self.invalid(field)
        }
    }

    pub fn text(&self, field: &str) -> Result<&str, ProofError> {
        self.object.get(field).and_then(Value::as_str).ok_or_else(|| self.invalid(field))
    }

    pub fn number(&self, field: &str) -> Result<u64, ProofError> {
        self.object.get(field).and_then(Value::as_u64).ok_or_else(|| self.invalid(field))
    }

    pub fn hash(&self, field: &str) -> Result<Hash, ProofError> {
        self.text(field)?.parse().map_err(|_| self.invalid(field))
    }

    pub fn node(&self, field: &str) -> Result<NodeName, ProofError> {
        NodeName::parse(self.text(field)?).map_err(|_| self.invalid(field))
    }

    pub fn member_key(&self) -> Result<MemberKey, ProofError> {
        self.text("key")?.parse().map_err(|_| self.invalid("key"))
    }

    pub fn member_number(&self) -> Result<MemberNumber, ProofError> {
        MemberNumber::try_from(self.number("number")?).map_err(|_| self.invalid("number"))
    }

    pub fn member_change(&self) -> Result<MemberChange, ProofError> {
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

    pub fn account(&self, field: &str) -> Result<Account, ProofError> {
        Account::parse(self.text(field)?).map_err(|_| self.invalid(field))
    }

    /// The code of the asset; empty if there is none.
    pub fn code(&self) -> Result<&str, ProofError> {
        if self.object.contains_key("asset") { self.text("asset") } else { Ok("") }
    }

    pub fn money(&self) -> Result<Money, ProofError> {
        Money::parse(self.text("amount")?, self.code()?).map_err(|_| self.invalid("amount"))
    }

    pub fn money_or_all(&self) -> Result<Option<Money>, ProofError> {
        if self.object.contains_key("amount") { self.money().map(Some) } else { Ok(None) }
    }

    /// Account, asset and overdraft.
    pub fn terms(&self) -> Result<(Account, Asset, u64), ProofError> {
        let asset = if self.code()?.is_empty() { Asset::NONE } else { self.asset()? };
        let overdraft = asset.overdraft(self.text("overdraft")?).map_err(|_| self.invalid("overdraft"))?;
        Ok((self.account("account")?, asset, overdraft))
    }

    pub fn asset(&self) -> Result<Asset, ProofError> {
        let decimals = u8::try_from(self.number("decimals")?).map_err(|_| self.invalid("decimals"))?;
        Asset::new(self.text("asset")?, decimals).map_err(|_| self.invalid("asset"))
    }

    pub fn date(&self) -> Result<Option<Day>, ProofError> {
        match self.object.get("date") {
            None => Ok(None),
            Some(_) => self.day("date").map(Some),
        }
    }

    pub fn day(&self, field: &str) -> Result<Day, ProofError> {
        Day::parse(self.text(field)?).ok_or_else(|| self.invalid(field))
    }

    pub fn metadata(&self) -> Result<Metadata, ProofError> {
        let Some(pairs) = self.object.get("metadata") else { return Ok(Metadata::default()) };
        let pairs: Option<Vec<_>> =
            pairs.as_object().and_then(|pairs| pairs.iter().map(|(key, value)| Some((key, value.as_str()?))).collect());
        Metadata::new(pairs.ok_or_else(|| self.invalid("metadata"))?)
            .map_err(|error| ProofError::malformed(self.what, error))
    }

    pub fn id(&self, field: &str) -> Result<RequestId, ProofError> {
        RequestId::parse(self.text(field)?).map_err(|_| self.invalid(field))
    }

    pub fn memo(&self) -> Result<String, ProofError> {
        self.text("memo").map(str::to_owned)
    }

    pub fn leg(&self) -> Result<Leg, ProofError> {
        let from = self.account("from")?;
        let to = self.account("to")?;
        let amount = self.money()?;
        Ok(Leg { from, to, amount, memo: self.memo()? })
    }

    pub fn legs(&self) -> Result<Vec<Leg>, ProofError> {
        let Some(Value::Array(legs)) = self.object.get("transfers") else { return Err(self.invalid("transfers")) };
        legs.iter().map(|leg| self.nested("transfers", leg)?.leg()).collect()
    }

    pub fn bytes(&self, field: &str) -> Result<Vec<u8>, ProofError> {
        STANDARD.decode(self.text(field)?).map_err(|_| self.invalid(field))
    }

    pub fn flag(&self, field: &str) -> Result<bool, ProofError> {
        self.object.get(field).and_then(Value::as_bool).ok_or_else(|| self.invalid(field))
    }

    pub fn original(&self) -> Result<Original, ProofError> {
        let fields = self.nested("original", self.object.get("original").unwrap_or(&Value::Null))?;
        // Bounds the recursion.
        if ["reverse", "transaction"].contains(&fields.text("verb")?) {
            return Err(self.invalid("original"));
        }
        Ok(Original {
            id: self.id("reverses")?,
            date: fields.date()?,
            metadata: fields.metadata()?,
            operation: fields.operation()?,
        })
    }

    pub fn entry(&self) -> Result<Entry, ProofError> {
        let malformed = |error| ProofError::malformed(self.what, error);
        let by = match self.text("by")? {
            "" => None,
            name => Some(Author::parse(name).map_err(|_| self.invalid("by"))?),
        };
        let request = Request::new(self.id("id")?, self.operation()?).map_err(malformed)?;
        let request = request.by(by).dated(self.date()?).map_err(malformed)?;
        let mut request = request.with_metadata(self.metadata()?).map_err(malformed)?;
        if self.object.contains_key("limit") {
            let limit = AmountLimit::new(self.list("limit", Self::money)?).map_err(malformed)?;
            request = request.with_limit(limit).map_err(malformed)?;
        }
        let code = self.text("outcome")?;
        let outcomes = || (0..=u8::MAX).map_while(|byte| Outcome::from_byte(byte).ok());
        let outcome = outcomes().find(|outcome| outcome.code() == code);
        Ok(Entry { request, outcome: outcome.ok_or_else(|| self.unknown("outcome", outcomes().map(Outcome::code)))? })
    }

    pub fn operation(&self) -> Result<Operation, ProofError> {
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
                    let original = Box::new(self.original()?);
                    let amount = self.money_or_all()?;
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
                    let timeout_ms = self.number("timeout_ms")?;
                    let four_eyes = self.flag("four_eyes")?;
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
                Verb::Annotate => Operation::Annotate { account: self.account("account")? },
                Verb::ClosePeriod => Operation::ClosePeriod { through: self.day("day")? },
                Verb::ReopenPeriod => Operation::ReopenPeriod { from: self.day("day")? },
                Verb::Attest => Operation::Attest(Box::new(self.attestation()?)),
            },
        )
    }
}
