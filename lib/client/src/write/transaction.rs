//! Builds a transaction from an application's steps: reads its amounts in their assets, and fetches the holds and
//! payments that the steps refer to.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{
    Account, Asset, Assets, Leg, Money, Operation, Original, Pending, RequestId, SOURCES_MAX, STEPS_MAX, Step,
    Transaction,
};

use crate::boxed;
use crate::input::json::Amount;
use crate::input::names::usage_error;
use crate::input::steps::{NewStep, Sources};
use crate::transport::unexpected;
use crate::{NodeClient, account, money, request_id};

/// A transaction that is ready to be sent.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// For [`Operation::Transaction`].
    pub transaction: Transaction,
    /// Every hold that a step creates, adjusts, posts, voids or refunds.
    pub holds: BTreeMap<RequestId, Pending>,
}

impl Prepared {
    /// Its operation.
    pub fn operation(&self) -> Operation {
        Operation::Transaction(Box::new(self.transaction.clone()))
    }
}

/// Why a transaction cannot be built. Nothing was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepError {
    /// The step, from 0, unless the error is about the whole.
    pub step: Option<usize>,
    /// The error. Its message does not name the step.
    pub error: ApiError,
}

impl From<StepError> for ApiError {
    fn from(StepError { step, error }: StepError) -> Self {
        let step = step.map(|step| format!("step {step}: ")).unwrap_or_default();
        Self { message: format!("{step}{}", error.message), ..error }
    }
}

/// Only facts that never change go into the steps: the assets of accounts and holds, and recorded requests.
struct Builder<'a> {
    node: &'a NodeClient,
    assets: Assets,
    /// The assets of the accounts that exist, or that an earlier step opens.
    accounts: BTreeMap<Account, Asset>,
    /// Holds that were read ahead, and that no step has used yet.
    prefetched: BTreeMap<RequestId, Pending>,
    holds: BTreeMap<RequestId, Pending>,
    originals: BTreeMap<RequestId, Original>,
}

impl NodeClient {
    /// Builds a transaction. The same steps give the same transaction whenever they are built, so a retry is a
    /// duplicate.
    ///
    /// # Errors
    /// A step is malformed, or refers to a hold or payment that does not exist. As [`Client::ask`](crate::Client::ask).
    pub async fn transaction(&self, steps: &[NewStep]) -> Result<Prepared, StepError> {
        if !(1..=STEPS_MAX).contains(&steps.len()) {
            let error = usage_error("bad_argument", format!("{} steps; 1 to {STEPS_MAX} are allowed", steps.len()));
            return Err(StepError { step: None, error });
        }
        let mut builder = Builder::new(self, steps).await.map_err(|error| StepError { step: None, error })?;
        let mut built = Vec::with_capacity(steps.len());
        for (number, step) in steps.iter().enumerate() {
            let blame = |error: ApiError| {
                let is_its_fault = matches!(error.kind, FailKind::Usage | FailKind::Refused);
                StepError { step: is_its_fault.then_some(number), error }
            };
            built.push(builder.step(step).await.map_err(blame)?);
        }
        Ok(Prepared {
            transaction: Transaction::new(built, builder.originals.into_values().collect()),
            holds: builder.holds,
        })
    }
}

impl<'a> Builder<'a> {
    /// Reads the accounts and the holds of all steps at once. What this node lacks, or a step misspells, is left to
    /// that step.
    async fn new(node: &'a NodeClient, steps: &[NewStep]) -> Result<Self, ApiError> {
        let (mut names, mut ids) = (BTreeSet::new(), BTreeSet::new());
        for step in steps {
            match step {
                NewStep::Transfer { from, to, .. } | NewStep::Hold { from, to, .. } => names.extend([from, to]),
                NewStep::Draw { from, to, .. } => names.extend(from.0.iter().take(SOURCES_MAX).chain([to])),
                NewStep::Open { account, .. } => _ = names.insert(account),
                NewStep::Post { hold, .. } | NewStep::Void { hold } | NewStep::Adjust { hold, .. } => {
                    ids.extend(request_id(hold).map(|_| hold.clone()));
                }
                NewStep::Reverse { .. } => {}
            }
        }
        let names = Vec::from_iter(names.into_iter().flat_map(|name| account(name)));
        let (assets, found) =
            if names.is_empty() { Default::default() } else { node.assets(&Vec::from_iter(&names)).await? };
        let accounts = names.into_iter().zip(found).filter_map(|(name, asset)| Some((name, asset?))).collect();
        let held = if ids.is_empty() { Vec::new() } else { node.held_by_id(Vec::from_iter(ids)).await?.rows };
        let prefetched = BTreeMap::from_iter(held);
        Ok(Self { node, assets, accounts, prefetched, holds: BTreeMap::new(), originals: BTreeMap::new() })
    }

    #[boxed(Sync)]
    async fn step(&mut self, step: &NewStep) -> Result<Step, ApiError> {
        let step = match step {
            NewStep::Transfer { from, to, amount, asset, memo, force } => {
                let leg = self.leg(from, to, amount, asset.as_deref(), memo).await?;
                if *force { Step::ForcedTransfer(leg) } else { Step::Transfer(leg) }
            }
            NewStep::Hold { id, from, to, amount, asset, expires_in_s, memo, four_eyes } => {
                let (id, leg) = (request_id(id)?, self.leg(from, to, amount, asset.as_deref(), memo).await?);
                self.holds.entry(id.clone()).or_insert(Pending::new(leg.from.clone(), leg.to.clone(), leg.amount, 0));
                Step::Hold { id, leg, timeout_ms: expires_in_s.saturating_mul(1_000), four_eyes: *four_eyes }
            }
            NewStep::Post { amount: None, is_final: Some(false), .. } => {
                return Err(usage_error("bad_amount", "a post that is not final needs an amount"));
            }
            NewStep::Post { hold, amount, asset, memo, is_final } => {
                let (hold, memo) = (request_id(hold)?, memo.clone());
                match read(amount.as_ref(), asset.as_deref(), self.hold(&hold).await?)? {
                    Some(amount) if *is_final == Some(false) => Step::PartialPost { hold, amount, memo },
                    amount => Step::Post { hold, amount, memo },
                }
            }
            NewStep::Void { hold } => {
                let hold = request_id(hold)?;
                self.hold(&hold).await?;
                Step::Void { hold }
            }
            NewStep::Reverse { request, step, amount, asset, memo, force } => {
                let (request, amount) = (request_id(request)?, amount.as_ref());
                let mut refund = self.refund(request, *step, amount, asset.as_deref(), memo.clone()).await?;
                if let Step::Refund { force: is_forced, .. } = &mut refund {
                    *is_forced = *force;
                }
                refund
            }
            NewStep::Draw { from, to, amount, asset, memo } => {
                self.draw(from, to, amount.as_ref(), asset.as_deref(), memo).await?
            }
            NewStep::Adjust { hold, amount, asset, expires_in_s } => {
                let hold = request_id(hold)?;
                let amount = read(amount.as_ref(), asset.as_deref(), self.hold(&hold).await?)?;
                Step::Adjust { hold, amount, timeout_ms: expires_in_s.map(|seconds| seconds.saturating_mul(1_000)) }
            }
            NewStep::Open { account, asset, overdraft } => {
                self.open(account, asset.as_deref(), overdraft.as_ref()).await?
            }
        };
        step.check().map_err(|error| usage_error("bad_argument", error))?;
        Ok(step)
    }

    async fn leg(
        &self,
        from: &str,
        to: &str,
        amount: &Amount,
        asset: Option<&str>,
        memo: &str,
    ) -> Result<Leg, ApiError> {
        let (from, to) = (account(from)?, account(to)?);
        money::check(&amount.0)?;
        let amount = money::read(&amount.0, self.asset_of(std::slice::from_ref(&from), &to).await?)?;
        money::check_asset(asset, amount.asset)?;
        Ok(Leg { from, to, amount, memo: memo.to_owned() })
    }

    async fn draw(
        &self,
        Sources(from): &Sources,
        to: &str,
        amount: Option<&Amount>,
        asset: Option<&str>,
        memo: &str,
    ) -> Result<Step, ApiError> {
        if !(1..=SOURCES_MAX).contains(&from.len()) {
            let message = format!("a draw has {} sources; 1 to {SOURCES_MAX} are allowed", from.len());
            return Err(usage_error("bad_argument", message));
        }
        let (from, to) = (from.iter().map(|name| account(name)).collect::<Result<Vec<_>, _>>()?, account(to)?);
        let amount = match (amount, asset) {
            (None, None) => None,
            _ => read(amount, asset, self.asset_of(&from, &to).await?)?,
        };
        Ok(Step::Draw { from, to, amount, memo: memo.to_owned() })
    }

    async fn open(&mut self, name: &str, code: Option<&str>, overdraft: Option<&Amount>) -> Result<Step, ApiError> {
        let account = account(name)?;
        let known = match code {
            Some(code) => self.assets.get(code),
            None => self.accounts.get(&account).copied().or_else(|| money::only(&self.assets)),
        };
        let asset = match known {
            Some(asset) => asset,
            None => self.node.asset_to_open(&account, code).await?,
        };
        let overdraft = overdraft.map_or(Ok(0), |limit| money::overdraft(&limit.0, asset))?;
        self.accounts.insert(account.clone(), asset);
        Ok(Step::Open { account, asset, overdraft })
    }

    /// The asset of the first payer that is known, or else that of the payee. `from` is not empty.
    async fn asset_of(&self, from: &[Account], to: &Account) -> Result<Asset, ApiError> {
        match from.iter().chain([to]).find_map(|account| self.accounts.get(account)) {
            Some(asset) => Ok(*asset),
            None => self.node.asset_of(&from[0], Some(to)).await,
        }
    }

    /// Fetches a hold in any status, and returns its asset.
    async fn hold(&mut self, id: &RequestId) -> Result<Asset, ApiError> {
        if let Some(hold) = self.prefetched.remove(id) {
            self.holds.entry(id.clone()).or_insert(hold);
        }
        if !self.holds.contains_key(id) {
            let found = self.node.current(|| async {
                let found = self.node.held_by_id(vec![id.to_string()]).await?.rows.pop();
                found.ok_or_else(|| {
                    ApiError::new(FailKind::Refused, "unknown_pending", format!("no hold has the id {id}"))
                })
            });
            let (id, hold) = found.await?;
            self.holds.insert(id, hold);
        }
        Ok(self.holds[id].amount.asset)
    }

    async fn refund(
        &mut self,
        request: RequestId,
        step: Option<u8>,
        amount: Option<&Amount>,
        asset: Option<&str>,
        memo: String,
    ) -> Result<Step, ApiError> {
        // The node knows nothing of a hold that an earlier step places.
        if let Some(hold) = self.holds.get(&request).filter(|hold| hold.expires_ms == 0) {
            if let Some(step @ 1..) = step {
                let message =
                    format!("{request}: it has no step or leg {step} that can be refunded; they count from 0");
                return Err(ApiError::new(FailKind::Refused, "not_reversible", message));
            }
            return Ok(Step::Refund {
                amount: read(amount, asset, hold.amount.asset)?,
                request,
                step,
                memo,
                force: false,
            });
        }
        let refund = self.node.refund_step(&request, step, amount.map(|amount| &*amount.0), asset, memo).await?;
        let Operation::Transaction(mut single) = refund.operation else { return Err(unexpected(&refund.operation)) };
        self.originals.extend(single.originals.drain(..).map(|original| (original.id.clone(), original)));
        for (id, hold) in refund.holds {
            self.holds.entry(id).or_insert(hold);
        }
        Ok(single.steps.remove(0))
    }
}

fn read(amount: Option<&Amount>, stated: Option<&str>, asset: Asset) -> Result<Option<Money>, ApiError> {
    money::check_asset(stated, asset)?;
    amount.map(|amount| money::read(&amount.0, asset)).transpose()
}
