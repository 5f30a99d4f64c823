//! Builds a transaction from an application's steps: reads its amounts in their assets, and fetches the holds and
//! payments that the steps refer to.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Asset, Leg, Money, Operation, Original, Pending, RequestId, STEPS_MAX, Step, Transaction};

use crate::input::json::{Amount, NewStep};
use crate::input::names::usage_error;
use crate::transport::unexpected;
use crate::{NodeClient, account, money, request_id};

/// A transaction that is ready to be sent.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// For [`Operation::Transaction`].
    pub transaction: Transaction,
    /// Every hold that a step creates, posts, voids or refunds.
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

struct Builder<'a> {
    node: &'a NodeClient,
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
        let mut builder = Builder { node: self, holds: BTreeMap::new(), originals: BTreeMap::new() };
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

impl Builder<'_> {
    async fn step(&mut self, step: &NewStep) -> Result<Step, ApiError> {
        let step = match step {
            NewStep::Transfer { from, to, amount, asset, memo } => {
                Step::Transfer(self.leg(from, to, amount, asset.as_deref(), memo).await?)
            }
            NewStep::Hold { id, from, to, amount, asset, expires_in_s, memo, four_eyes } => {
                let (id, leg) = (request_id(id)?, self.leg(from, to, amount, asset.as_deref(), memo).await?);
                self.holds.entry(id.clone()).or_insert(Pending::new(leg.from.clone(), leg.to.clone(), leg.amount, 0));
                Step::Hold { id, leg, timeout_ms: expires_in_s.saturating_mul(1_000), four_eyes: *four_eyes }
            }
            NewStep::Post { hold, amount, asset, memo } => {
                let hold = request_id(hold)?;
                let amount = read(amount.as_ref(), asset.as_deref(), self.hold(&hold).await?)?;
                Step::Post { hold, amount, memo: memo.clone() }
            }
            NewStep::Void { hold } => {
                let hold = request_id(hold)?;
                self.hold(&hold).await?;
                Step::Void { hold }
            }
            NewStep::Reverse { request, step, amount, asset, memo } => {
                self.refund(request_id(request)?, *step, amount.as_ref(), asset.as_deref(), memo.clone()).await?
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
        let amount = self.node.amount(&amount.0, &from, Some(&to)).await?;
        money::check_asset(asset, amount.asset)?;
        Ok(Leg { from, to, amount, memo: memo.to_owned() })
    }

    /// Fetches a hold in any status, and returns its asset.
    async fn hold(&mut self, id: &RequestId) -> Result<Asset, ApiError> {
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
