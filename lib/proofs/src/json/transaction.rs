//! The canonical JSON of a transaction. `originals`, `effects` and `failure` are omitted if empty.

use raftbank_ledger::{Account, Effect, Failure, Original, Step, Transaction};
use serde_json::{Value, json};

use super::read::Fields;
use super::write::{operation_json, put_money, put_terms, transfer};
use crate::error::ProofError;

pub(super) fn put(object: &mut Value, Transaction { steps, originals, effects, failure }: &Transaction) {
    object["steps"] = steps.iter().map(step_json).collect();
    if !originals.is_empty() {
        object["originals"] = originals.iter().map(original_json).collect();
    }
    if !effects.is_empty() {
        object["effects"] = effects.iter().map(effect_json).collect();
    }
    if let Some(Failure { step, account }) = failure {
        object["failure"] = json!({ "step": step });
        if let Some(account) = account {
            object["failure"]["account"] = json!(account.as_str());
        }
    }
}

fn step_json(step: &Step) -> Value {
    let mut object = json!({ "op": step.op() });
    if step.is_forced() {
        object["force"] = json!(true);
    }
    if let Some((from, to, amount)) = step.terms() {
        transfer(&mut object, from, to, amount, step.memo());
    }
    if let Step::Post { amount, memo, .. } | Step::Refund { amount, memo, .. } | Step::Draw { amount, memo, .. } = step
    {
        if let Some(amount) = amount {
            put_money(&mut object, *amount);
        }
        object["memo"] = json!(memo);
    }
    match step {
        Step::Transfer(_) | Step::ForcedTransfer(_) => {}
        Step::Draw { from, to, .. } => put_sources(&mut object, from, to),
        Step::PartialPost { hold, amount, memo } => {
            put_money(&mut object, *amount);
            object["hold"] = json!(hold.as_str());
            object["memo"] = json!(memo);
            object["final"] = json!(false);
        }
        Step::Adjust { hold, amount, timeout_ms } => {
            object["hold"] = json!(hold.as_str());
            if let Some(amount) = amount {
                put_money(&mut object, *amount);
            }
            if let Some(timeout_ms) = timeout_ms {
                object["timeout_ms"] = json!(timeout_ms);
            }
        }
        Step::Open { account, asset, overdraft } => put_terms(&mut object, account, *asset, *overdraft),
        Step::Hold { id, from, to, amount, memo, timeout_ms, four_eyes } => {
            if from.len() != 1 {
                put_sources(&mut object, from, to);
                put_money(&mut object, *amount);
                object["memo"] = json!(memo);
            }
            object["id"] = json!(id.as_str());
            object["timeout_ms"] = json!(timeout_ms);
            object["four_eyes"] = json!(four_eyes);
        }
        Step::Post { hold, .. } | Step::Void { hold } => object["hold"] = json!(hold.as_str()),
        Step::Refund { request, step, .. } => {
            object["request"] = json!(request.as_str());
            if let Some(step) = step {
                object["step"] = json!(step);
            }
        }
    }
    object
}

fn put_sources(object: &mut Value, from: &[Account], to: &Account) {
    object["sources"] = from.iter().map(Account::as_str).collect();
    object["to"] = json!(to.as_str());
}

fn original_json(Original { id, date, metadata, operation }: &Original) -> Value {
    let mut object = operation_json(*date, metadata, operation);
    object["id"] = json!(id.as_str());
    object
}

fn effect_json(Effect { step, part, from, to, amount }: &Effect) -> Value {
    let mut object = json!({ "step": step, "part": part, "from": from.as_str(), "to": to.as_str() });
    put_money(&mut object, *amount);
    object
}

impl Fields<'_> {
    pub(super) fn transaction(&self) -> Result<Transaction, ProofError> {
        let failure = self.object.get("failure").map(|failure| self.nested("failure", failure)?.failure());
        Ok(Transaction {
            steps: self.list("steps", Self::step)?,
            originals: self.list("originals", Self::quoted)?,
            effects: self.list("effects", Self::effect)?,
            failure: failure.transpose()?,
        })
    }

    pub(super) fn list<T>(&self, field: &str, read: fn(&Self) -> Result<T, ProofError>) -> Result<Vec<T>, ProofError> {
        let Some(items) = self.object.get(field) else { return Ok(Vec::new()) };
        items
            .as_array()
            .ok_or_else(|| self.invalid(field))?
            .iter()
            .map(|item| read(&self.nested(field, item)?))
            .collect()
    }

    fn byte(&self, field: &str) -> Result<u8, ProofError> {
        u8::try_from(self.number(field)?).map_err(|_| self.invalid(field))
    }

    /// The flags `force` and `final` count by their presence. The check of the spelling rejects a wrong value.
    fn step(&self) -> Result<Step, ProofError> {
        let has = |field| self.object.contains_key(field);
        Ok(match self.text("op")? {
            "transfer" if has("force") => Step::ForcedTransfer(self.leg()?),
            "transfer" => Step::Transfer(self.leg()?),
            "hold" => {
                let timeout_ms = self.number("timeout_ms")?;
                let four_eyes = self.flag("four_eyes")?;
                let id = self.id("id")?;
                let from = if has("sources") { self.sources()? } else { vec![self.account("from")?] };
                let to = self.account("to")?;
                Step::Hold { id, from, to, amount: self.money()?, memo: self.memo()?, timeout_ms, four_eyes }
            }
            "post" if has("final") => {
                Step::PartialPost { hold: self.id("hold")?, amount: self.money()?, memo: self.memo()? }
            }
            "post" => Step::Post { hold: self.id("hold")?, amount: self.money_or_all()?, memo: self.memo()? },
            "void" => Step::Void { hold: self.id("hold")? },
            "reverse" => {
                let request = self.id("request")?;
                let step = has("step").then(|| self.byte("step")).transpose()?;
                Step::Refund { request, step, amount: self.money_or_all()?, memo: self.memo()?, force: has("force") }
            }
            "draw" => {
                let from = self.sources()?;
                let to = self.account("to")?;
                Step::Draw { from, to, amount: self.money_or_all()?, memo: self.memo()? }
            }
            "adjust" => {
                let timeout_ms = has("timeout_ms").then(|| self.number("timeout_ms")).transpose()?;
                Step::Adjust { hold: self.id("hold")?, amount: self.money_or_all()?, timeout_ms }
            }
            "open" => {
                let (account, asset, overdraft) = self.terms()?;
                Step::Open { account, asset, overdraft }
            }
            _ => {
                let known = ["transfer", "hold", "post", "void", "reverse", "draw", "adjust", "open"];
                return Err(self.unknown("op", known));
            }
        })
    }

    fn sources(&self) -> Result<Vec<Account>, ProofError> {
        let names = self.object.get("sources").and_then(Value::as_array);
        let accounts = names.and_then(|names| names.iter().map(|name| Account::parse(name.as_str()?).ok()).collect());
        accounts.ok_or_else(|| self.invalid("sources"))
    }

    fn quoted(&self) -> Result<Original, ProofError> {
        // Neither can be an original, and both would nest further.
        if self.text("verb")? == "reverse" || self.object.contains_key("originals") {
            return Err(self.invalid("originals"));
        }
        Ok(Original {
            id: self.id("id")?,
            date: self.date()?,
            metadata: self.metadata()?,
            operation: self.operation()?,
        })
    }

    fn effect(&self) -> Result<Effect, ProofError> {
        let from = self.account("from")?;
        let to = self.account("to")?;
        Ok(Effect { step: self.byte("step")?, part: self.byte("part")?, from, to, amount: self.money()? })
    }

    fn failure(&self) -> Result<Failure, ProofError> {
        let account = self.object.contains_key("account").then(|| self.account("account")).transpose()?;
        Ok(Failure { step: self.byte("step")?, account })
    }
}
