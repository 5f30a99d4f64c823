//! Builds the steps of a draft, without I/O: reads amounts in their assets, and quotes the refunded payments.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::slice;
use std::time::Duration;

use raftbank_api::{ApiError, ErrorCause, FailKind};
use raftbank_ledger::{
    Account, Asset, Assets, Form, Leg, Money, Original, Pending, RequestId, SOURCES_MAX, STEPS_MAX, Step, Transaction,
};
use raftbank_query::{Facts, Freshness};

use super::doubts;
use super::draft::{Built, Draft, StepError};
use crate::input::json::Amount;
use crate::input::names::usage_error;
use crate::input::steps::{NewStep, Sources, StepChoice};
use crate::{account, money, request_id};

/// Only facts that never change go into the steps: the assets of accounts and holds, and recorded requests.
struct Builder<'a> {
    draft: &'a Draft<'a>,
    facts: &'a Facts,
    /// The accounts that earlier steps open.
    opened: BTreeMap<Account, Asset>,
    originals: BTreeMap<&'a RequestId, &'a Original>,
    /// The holds that earlier steps place, of which the node knows nothing yet.
    placed: BTreeMap<RequestId, Asset>,
    /// The assets of the parts that earlier steps refund.
    refunded: BTreeMap<RefundTarget, Vec<Option<Asset>>>,
    /// The first probable mistake.
    doubt: Option<StepError>,
    built: Built,
}

/// What a refund names.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RefundTarget {
    payment: RequestId,
    /// `None` for the whole payment.
    step: Option<u8>,
}

impl Draft<'_> {
    /// Builds the steps from the result of [`Draft::query`].
    ///
    /// # Errors
    /// A step is malformed, or refers to something that does not exist. [`STALE_FACTS`](crate::STALE_FACTS) if only
    /// fresher facts can tell.
    pub fn build(&self, facts: &Facts) -> Result<Built, StepError> {
        let count = self.steps.len();
        if !(1..=STEPS_MAX).contains(&count) {
            let error = usage_error("bad_argument", format!("{count} steps; 1 to {STEPS_MAX} are allowed"));
            return Err(StepError { step: None, error });
        }
        let form = self.form;
        let built = Built {
            transaction: Transaction::new(Vec::with_capacity(count), Vec::new()),
            holds: BTreeMap::new(),
            is_remainder: self.is_remainder(),
            asset: None,
            form,
            refund: None,
            objection: None,
        };
        let mut builder = Builder {
            draft: self,
            facts,
            opened: BTreeMap::new(),
            originals: BTreeMap::new(),
            placed: BTreeMap::new(),
            refunded: BTreeMap::new(),
            doubt: None,
            built,
        };
        for (number, step) in self.steps.iter().enumerate() {
            match builder.step(step) {
                Ok(step) => builder.built.transaction.steps.push(step),
                Err(error) => {
                    // A transaction reports its first mistake, which may be the wrong asset of an earlier step.
                    if form == Form::Transaction
                        && let Some(earlier) = builder.built.objection
                    {
                        return Err(earlier);
                    }
                    return Err(StepError { step: Some(number), error });
                }
            }
        }
        builder.built.transaction.originals = builder.originals.into_values().cloned().collect();
        let mut built = builder.built;
        let doubt = builder.doubt.or_else(|| doubts::of_steps(&built.transaction.steps, self.date, facts));
        if doubt.is_some() && built.objection.is_none() && !self.is_recorded(facts)? {
            built.objection = doubt;
        }
        Ok(built)
    }

    fn is_recorded(&self, facts: &Facts) -> Result<bool, StepError> {
        let Some(id) = self.id else { return Ok(false) };
        facts.require(Freshness::Current).map_err(|error| StepError { step: None, error })?;
        Ok(facts.entries.contains_key(id))
    }
}

impl Builder<'_> {
    /// Builds and checks the next step.
    fn step(&mut self, step: &NewStep) -> Result<Step, ApiError> {
        let step = match step {
            NewStep::Transfer { from, to, amount, asset, memo, force } => {
                let leg = self.leg(from, to, amount, asset.as_deref(), memo)?;
                if *force { Step::ForcedTransfer(leg) } else { Step::Transfer(leg) }
            }
            NewStep::Hold { id, from: Sources(from), to, amount, asset, expires_in, memo, four_eyes } => {
                let id = request_id(id)?;
                let from = sources("hold", from)?;
                let to = account(to)?;
                let amount = self.amount_between(&from, &to, amount, asset.as_deref())?;
                self.place_hold(&id, &from, &to, amount);
                let timeout_ms = millis(*expires_in);
                Step::Hold { id, from, to, amount, memo: memo.clone(), timeout_ms, four_eyes: *four_eyes }
            }
            NewStep::Post { hold, amount, asset, memo, is_final } => {
                let amount = self.stated(amount.as_ref());
                self.capture(hold, amount, asset.as_deref(), memo, is_final.unwrap_or(true))?
            }
            NewStep::Void { hold } => self.void(hold)?,
            NewStep::Adjust { hold, amount, asset, expires_in } => {
                let hold = request_id(hold)?;
                let amount = self.stated(amount.as_ref());
                let amount = self.amount_of_hold(&hold, amount, asset.as_deref())?;
                Step::Adjust { hold, amount, timeout_ms: expires_in.map(millis) }
            }
            NewStep::Reverse { request, step, amount, asset, memo, force } => {
                let target = RefundTarget { payment: request_id(request)?, step: step.number() };
                let amount = self.stated(amount.as_ref());
                let refund = self.refund(target.clone(), amount, asset.as_deref(), memo, *force)?;
                if *step == StepChoice::Null && self.refunded.get(&target).is_some_and(|parts| parts.len() > 1) {
                    let why = "the step is null; name one, or leave the field out to refund all of them";
                    self.note_doubt(usage_error("bad_argument", why));
                }
                refund
            }
            NewStep::Draw { from: Sources(from), to, amount, asset, memo } => {
                let amount = amount.as_ref().filter(|amount| !matches!(amount, Amount::Lost(_)));
                if amount.is_none() {
                    let why = "a draw needs an amount; to move all available money, write \"op\": \"sweep\". If a client \
                               library has sent this for a sweep, upgrade it";
                    self.note_doubt(usage_error("bad_amount", why));
                }
                self.draw(from, to, amount, asset.as_deref(), memo)?
            }
            NewStep::Sweep { from: Sources(from), to, asset, memo } => {
                self.draw(from, to, None, asset.as_deref(), memo)?
            }
            NewStep::Open { account, asset, overdraft } => self.open(account, asset.as_deref(), overdraft.as_ref())?,
        };
        // The request is checked again as a whole, which suffices for a plain transfer.
        if self.draft.form == Form::Transaction || !matches!(step, Step::Transfer(_)) {
            step.check().map_err(|error| usage_error("bad_argument", error))?;
        }
        Ok(step)
    }

    /// An optional amount. Without a lost one, the step is still built, because it may be the retry of a recorded one.
    fn stated<'b>(&mut self, amount: Option<&'b Amount>) -> Option<&'b Amount> {
        let Some(Amount::Lost(why)) = amount else { return amount };
        self.note_doubt(usage_error("bad_amount", why));
        None
    }

    fn note_doubt(&mut self, error: ApiError) {
        let step = Some(self.built.transaction.steps.len());
        self.doubt.get_or_insert(StepError { step, error });
    }

    fn capture(
        &mut self,
        hold: &str,
        amount: Option<&Amount>,
        stated: Option<&str>,
        memo: &str,
        is_final: bool,
    ) -> Result<Step, ApiError> {
        if !is_final && amount.is_none() {
            return Err(usage_error("bad_amount", "a partial capture (\"final\": false) needs an amount"));
        }
        let hold = request_id(hold)?;
        let amount = self.amount_of_hold(&hold, amount, stated)?;
        self.choose_form_for(&hold)?;
        match amount {
            Some(amount) if !is_final => Ok(Step::PartialPost { hold, amount, memo: memo.to_owned() }),
            amount => Ok(Step::Post { hold, amount, memo: memo.to_owned() }),
        }
    }

    fn void(&mut self, hold: &str) -> Result<Step, ApiError> {
        let hold = request_id(hold)?;
        if self.draft.needs_holds {
            let asset = self.asset_of_hold(&hold)?;
            self.note_asset(asset, None);
        }
        self.choose_form_for(&hold)?;
        Ok(Step::Void { hold })
    }

    /// Builds a refund step. A plain refund on its own may fit the single verb.
    fn refund(
        &mut self,
        target: RefundTarget,
        amount: Option<&Amount>,
        stated: Option<&str>,
        memo: &str,
        force: bool,
    ) -> Result<Step, ApiError> {
        let RefundTarget { payment, step } = target;
        if let Some(amount) = amount {
            money::check(amount.text())?;
        }
        let is_plain = step.is_none() && !force;
        if is_plain && self.draft.form == Form::Single {
            let id = self.draft.id.filter(|_| self.built.is_remainder);
            self.built.refund = self.facts.single_refund(&payment, id)?;
        }
        let amount = self.amount_of_refund(&payment, step, amount, stated)?;
        Ok(Step::Refund { request: payment, step, amount, memo: memo.to_owned(), force })
    }

    fn draw(
        &mut self,
        from: &[String],
        to: &str,
        amount: Option<&Amount>,
        stated: Option<&str>,
        memo: &str,
    ) -> Result<Step, ApiError> {
        let from = sources("draw", from)?;
        let to = account(to)?;
        let amount = match (amount, stated) {
            (None, None) => None,
            _ => self.read(amount, stated, self.asset_of(&from, &to)?)?,
        };
        Ok(Step::Draw { from, to, amount, memo: memo.to_owned() })
    }

    fn open(&mut self, name: &str, code: Option<&str>, overdraft: Option<&Amount>) -> Result<Step, ApiError> {
        let account = account(name)?;
        let asset = self.asset_to_open(&account, code)?;
        let overdraft = match overdraft {
            Some(limit) => {
                self.check_notation(limit, asset);
                money::overdraft(limit.text(), asset)?
            }
            None => 0,
        };
        self.built.asset = Some(asset);
        self.opened.insert(account.clone(), asset);
        Ok(Step::Open { account, asset, overdraft })
    }

    fn leg(
        &mut self,
        from: &str,
        to: &str,
        amount: &Amount,
        stated: Option<&str>,
        memo: &str,
    ) -> Result<Leg, ApiError> {
        let from = account(from)?;
        let to = account(to)?;
        let [first, other] = if self.draft.form == Form::Deposit { [&to, &from] } else { [&from, &to] };
        let amount = self.amount_between(slice::from_ref(first), other, amount, stated)?;
        Ok(Leg { from, to, amount, memo: memo.to_owned() })
    }

    /// Reads an amount in the asset of these accounts.
    fn amount_between(
        &mut self,
        from: &[Account],
        to: &Account,
        amount: &Amount,
        stated: Option<&str>,
    ) -> Result<Money, ApiError> {
        let asset = match self.asset_of(from, to) {
            Ok(asset) => asset,
            Err(error) => {
                // A malformed amount is reported before an unknown account.
                money::check(amount.text())?;
                return Err(error);
            }
        };
        let amount = self.money(amount, asset)?;
        self.note_asset(asset, stated);
        Ok(amount)
    }

    /// Reads an amount, and compares its asset with the `stated` one.
    fn read(&mut self, amount: Option<&Amount>, stated: Option<&str>, asset: Asset) -> Result<Option<Money>, ApiError> {
        self.note_asset(asset, stated);
        amount.map(|amount| self.money(amount, asset)).transpose()
    }

    /// Records the current step's asset, and the first step whose `stated` asset is wrong.
    fn note_asset(&mut self, asset: Asset, stated: Option<&str>) {
        if let Err(error) = money::check_asset(stated, asset) {
            let step = Some(self.built.transaction.steps.len());
            self.built.objection.get_or_insert(StepError { step, error });
        }
        self.built.asset = Some(asset);
    }

    fn money(&mut self, amount: &Amount, asset: Asset) -> Result<Money, ApiError> {
        self.check_notation(amount, asset);
        money::read(amount.text(), asset)
    }

    fn check_notation(&mut self, amount: &Amount, asset: Asset) {
        if let Some(doubt) = amount.doubt(asset) {
            self.note_doubt(doubt);
        }
    }

    fn known(&self, account: &Account) -> Option<Asset> {
        self.opened.get(account).or_else(|| self.facts.accounts.get(account)).copied()
    }

    /// The asset of the first payer that exists, or else that of the payee. `from` is not empty.
    fn asset_of(&self, from: &[Account], to: &Account) -> Result<Asset, ApiError> {
        if let Some(asset) = self.whole_units().or_else(|| self.known(&from[0])) {
            return Ok(asset);
        }
        // The payer decides, whatever else is cached: a retry must yield the same request.
        self.facts.require(Freshness::Local)?;
        let known = from.iter().chain([to]).find_map(|account| self.known(account));
        known.or_else(|| self.only_asset(self.draft.needs_accounts)).ok_or_else(|| self.unknown_payer(&from[0]))
    }

    fn unknown_payer(&self, payer: &Account) -> ApiError {
        let advice = if self.draft.needs_accounts {
            ""
        } else if payer.is_world() {
            "; each asset has its own, such as world:EUR"
        } else {
            "; open it first"
        };
        self.facts.refusal("unknown_account", format!("account {payer} does not exist{advice}"))
    }

    /// A ledger without assets never gets any.
    fn whole_units(&self) -> Option<Asset> {
        (self.facts.assets == Some(Assets::default())).then_some(Asset::NONE)
    }

    /// The asset of an account or hold that does not exist. At a node that is behind it might, in a new asset.
    fn only_asset(&self, must_exist: bool) -> Option<Asset> {
        if must_exist {
            return None;
        }
        if self.facts.freshness != Freshness::Current {
            return self.whole_units();
        }
        let assets = self.facts.assets.as_ref()?;
        self.whole_units().or_else(|| money::only(assets))
    }

    fn asset_to_open(&self, account: &Account, code: Option<&str>) -> Result<Asset, ApiError> {
        self.facts.require(Freshness::Local)?;
        let assets = self.facts.assets.clone().unwrap_or_default();
        let codes = || assets.iter().map(|asset| asset.to_string()).collect::<Vec<_>>().join(", ");
        let Some(code) = code else {
            return self.known(account).or_else(|| money::only(&assets)).ok_or_else(|| {
                usage_error("asset_missing", format!("the ledger has several assets; specify one of: {}", codes()))
            });
        };
        match (assets.get(code), self.whole_units()) {
            (Some(asset), _) => Ok(asset),
            (None, Some(_)) => Err(usage_error("no_assets", "this ledger has no assets; amounts are whole units")),
            (None, None) => {
                self.facts.require(Freshness::Current)?;
                Err(usage_error("unknown_asset", format!("unknown asset {code:?}; the ledger has {}", codes())))
            }
        }
    }

    /// Makes a new hold known to the later steps.
    fn place_hold(&mut self, id: &RequestId, from: &[Account], to: &Account, amount: Money) {
        if let Entry::Vacant(vacant) = self.built.holds.entry(id.clone()) {
            vacant.insert(Pending::requested(from, to, amount));
            self.placed.insert(id.clone(), amount.asset);
        }
    }

    /// Only a transaction can end a hold on several accounts. A retry keeps the form of its first attempt, which may
    /// have been refused before the hold was placed.
    fn choose_form_for(&mut self, hold: &RequestId) -> Result<(), ApiError> {
        if self.draft.form != Form::Single {
            return Ok(());
        }
        let is_ordinary = self.facts.holds.get(hold).map(|hold| !hold.from.are_several());
        // Only such a draft is sent for a hold that does not exist.
        if !self.draft.needs_holds && is_ordinary != Some(true) {
            self.facts.require(Freshness::Current)?;
        }
        let first = self.draft.id.and_then(|id| self.facts.entries.get(id));
        let was_single = first.is_some_and(|first| first.entry.request.transaction().is_none());
        if is_ordinary == Some(false) && !was_single {
            self.built.form = Form::Transaction;
        }
        Ok(())
    }

    /// Reads an amount in the asset of a hold.
    fn amount_of_hold(
        &mut self,
        id: &RequestId,
        amount: Option<&Amount>,
        stated: Option<&str>,
    ) -> Result<Option<Money>, ApiError> {
        if !self.draft.needs_holds {
            if let Some(amount) = &amount {
                money::check(amount.text())?;
            }
            if amount.is_none() && stated.is_none() {
                return Ok(None);
            }
        }
        let asset = self.asset_of_hold(id)?;
        self.read(amount, stated, asset)
    }

    /// The asset of a hold in any status.
    fn asset_of_hold(&mut self, id: &RequestId) -> Result<Asset, ApiError> {
        let asset = self.use_hold(id).or_else(|| self.only_asset(self.draft.needs_holds));
        asset.ok_or_else(|| self.facts.refusal("unknown_pending", format!("hold {id} does not exist")))
    }

    fn use_hold(&mut self, id: &RequestId) -> Option<Asset> {
        let holds = &mut self.built.holds;
        if !holds.contains_key(id) {
            holds.insert(id.clone(), self.facts.holds.get(id)?.clone());
        }
        Some(holds[id].amount.asset)
    }

    /// Quotes a payment, and reads an amount in its asset.
    fn amount_of_refund(
        &mut self,
        payment: &RequestId,
        step: Option<u8>,
        amount: Option<&Amount>,
        stated: Option<&str>,
    ) -> Result<Option<Money>, ApiError> {
        if let Some(&asset) = self.placed.get(payment) {
            let Some(step @ 1..) = step else { return self.read(amount, stated, asset) };
            let message = format!("{payment}: the payment has no step {step} that can be refunded; steps count from 0");
            return Err(ApiError::new(FailKind::Refused, "not_reversible", message).caused_by(ErrorCause::StepNeeded));
        }
        let target = RefundTarget { payment: payment.clone(), step };
        if !self.refunded.contains_key(&target) {
            self.refunded.insert(target.clone(), self.facts.refundable_assets(payment, step)?);
            self.originals.extend(self.facts.original(payment).map(|original| (&original.id, original)));
            for id in &self.facts.refunded_holds(payment, step) {
                _ = self.use_hold(id);
            }
        }
        let assets = self.refunded[&target].clone();
        if let [Some(asset)] = assets[..] {
            return self.read(amount, stated, asset);
        }
        for asset in assets.into_iter().flatten() {
            self.note_asset(asset, stated);
        }
        let why = match (amount, &self.built.refund) {
            (None, _) => return Ok(None),
            (_, Some(_)) => "to refund part of a linked transfer, name its step; otherwise omit the amount".to_owned(),
            (_, None) => format!("{payment} moved money several times, so a partial refund must name its step"),
        };
        Err(usage_error("bad_amount", why).caused_by(ErrorCause::StepNeeded))
    }
}

/// The accounts that a draw or a hold takes from.
fn sources(verb: &str, names: &[String]) -> Result<Vec<Account>, ApiError> {
    if !(1..=SOURCES_MAX).contains(&names.len()) {
        let message = format!("a {verb} has {} sources; 1 to {SOURCES_MAX} are allowed", names.len());
        return Err(usage_error("bad_argument", message));
    }
    names.iter().map(|name| account(name)).collect()
}

/// A timeout that overflows is refused as too long, like any other.
fn millis(timeout: Duration) -> u64 {
    u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX)
}
