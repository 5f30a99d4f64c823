//! The one way from an application's steps to a request: read what they refer to, build them, and choose the verb.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, Consistency, FactsQuery, HeldRow, NodeReply, Query};
use raftbank_ledger::{Asset, Day, Form, Operation, Pending, RequestId, SOURCES_MAX, SingleRefund, Transaction};
use raftbank_query::{Facts, Freshness, STALE_FACTS};

use crate::input::json::Amount;
use crate::input::steps::NewStep;
use crate::text::step_label;
use crate::transport::{answer, damaged};
use crate::{NodeClient, account, boxed, request_id};

/// A write as its caller has put it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Draft<'a> {
    /// The steps.
    pub steps: &'a [NewStep],
    /// The request that they become.
    pub form: Form,
    /// The id that the request will have, unless it is generated. A retry is not doubted, and a retried refund of the
    /// remainder repeats its first attempt.
    pub id: Option<&'a RequestId>,
    /// The value date that the request will have.
    pub date: Option<Day>,
    /// A payment between two unknown accounts is an error, even where its amount could be read and the ledger would
    /// record a refusal.
    pub needs_accounts: bool,
    /// Likewise for an unknown hold. This is the default.
    pub needs_holds: bool,
}

/// The result of [`Draft::build`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Built {
    /// The steps, whatever the form. Rights and limits are checked on these.
    pub transaction: Transaction,
    /// Every hold that a step creates, adjusts, captures, voids or refunds.
    pub holds: BTreeMap<RequestId, Pending>,
    /// For [`WriteOptions`](crate::WriteOptions).
    pub is_remainder: bool,
    /// The asset in which the last amount was read.
    pub asset: Option<Asset>,
    pub(super) form: Form,
    /// Set if the single verb can store its refund.
    pub(super) refund: Option<SingleRefund>,
    /// A wrong asset or a probable mistake. It is reported last, so that a caller who may not make the write learns
    /// nothing from it.
    pub(super) objection: Option<StepError>,
}

/// Why a write cannot be built. Nothing was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepError {
    /// The step, from 0, unless the error is about the whole.
    pub step: Option<usize>,
    /// The error. Its message does not name the step.
    pub error: ApiError,
}

impl From<StepError> for ApiError {
    fn from(StepError { step, error }: StepError) -> Self {
        let step = step.map(step_label).unwrap_or_default();
        Self { message: format!("{step}{}", error.message), ..error }
    }
}

impl<'a> Draft<'a> {
    /// A draft without an id.
    pub fn new(steps: &'a [NewStep], form: Form) -> Self {
        Self { steps, form, id: None, date: None, needs_accounts: false, needs_holds: true }
    }

    pub(super) fn is_remainder(&self) -> bool {
        let [NewStep::Reverse { step, amount, force: false, .. }] = self.steps else { return false };
        self.form == Form::Single && step.number().is_none() && matches!(amount, None | Some(Amount::Lost(_)))
    }

    /// The read that [`Draft::build`] needs. What a step misspells is left to that step.
    pub fn query(&self, freshness: Freshness) -> FactsQuery {
        let mut query = FactsQuery::default();
        let mut placed = BTreeSet::new();
        for step in self.steps {
            match step {
                NewStep::Transfer { from, to, .. } => query.accounts.extend([from.clone(), to.clone()]),
                NewStep::Hold { id, from, to, .. } => {
                    query.accounts.extend(from.0.iter().take(SOURCES_MAX).chain([to]).cloned());
                    placed.insert(id);
                }
                NewStep::Draw { from, to, .. } | NewStep::Sweep { from, to, .. } => {
                    query.accounts.extend(from.0.iter().take(SOURCES_MAX).chain([to]).cloned())
                }
                NewStep::Open { account, .. } => query.accounts.push(account.clone()),
                NewStep::Post { hold, .. } | NewStep::Void { hold } | NewStep::Adjust { hold, .. } => {
                    query.holds.extend((!placed.contains(hold)).then(|| hold.clone()));
                }
                NewStep::Reverse { request, step, .. } => query.payments.push((request.clone(), step.number())),
            }
        }
        query.accounts.retain(|name| account(name).is_ok());
        query.holds.retain(|id| request_id(id).is_ok());
        query.payments.retain(|(id, _)| request_id(id).is_ok());
        if let Some(id) = self.id
            && (self.is_remainder() || freshness == Freshness::Current)
        {
            query.entries.push(id.to_string());
        }
        query
    }
}

impl Built {
    /// The operation to send.
    ///
    /// # Errors
    /// `wrong_asset`, or the write is probably a mistake.
    pub fn into_operation(self) -> Result<Operation, StepError> {
        self.objection.map_or(Ok(()), Err)?;
        Ok(self.transaction.into_operation(self.form, self.refund))
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Builds a write with at most one read. Only if that finds something missing or doubtful does the node catch up
    /// and read again. The same steps give the same request whenever they are built, so a retry is a duplicate.
    ///
    /// # Errors
    /// As [`Draft::build`] and [`Client::ask`](crate::Client::ask).
    pub async fn build(&self, draft: Draft<'_>) -> Result<Built, StepError> {
        let mut facts = Facts::default();
        for freshness in [Freshness::Local, Freshness::Current] {
            match draft.build(&facts) {
                Err(failed) if failed.error.code == STALE_FACTS => {}
                built => return built,
            }
            let read = self.facts(draft.query(freshness), freshness).await;
            facts = read.map_err(|error| StepError { step: None, error })?;
        }
        draft.build(&facts)
    }

    /// Builds the operation of a transaction.
    pub async fn transaction(&self, steps: &[NewStep]) -> Result<Operation, StepError> {
        self.build(Draft::new(steps, Form::Transaction)).await?.into_operation()
    }

    /// Reads what the steps of a write refer to.
    pub async fn facts(&self, query: FactsQuery, freshness: Freshness) -> Result<Facts, ApiError> {
        self.read_facts(query, freshness).await
    }

    #[boxed(Sync)]
    async fn read_facts(&self, mut query: FactsQuery, freshness: Freshness) -> Result<Facts, ApiError> {
        let mut consistency =
            if freshness == Freshness::Current { Consistency::Linearizable } else { Consistency::Local };
        let mut facts = Facts::default();
        facts.freshness = freshness;
        // The names and ids of a large batch take several reads.
        loop {
            let rest = FactsQuery {
                accounts: query.accounts.split_off(query.accounts.len().min(FactsQuery::ACCOUNTS_MAX)),
                entries: query.entries.split_off(query.entries.len().min(FactsQuery::ENTRIES_MAX)),
                ..FactsQuery::default()
            };
            let reply = self.reading(consistency).read(Query::Facts(Box::new(query))).await?;
            facts.add(*answer!(reply, NodeReply::Facts(reply) => reply)?).map_err(damaged)?;
            if rest == FactsQuery::default() {
                return Ok(facts);
            }
            query = rest;
            consistency = Consistency::AtLeast(facts.height);
        }
    }
}

pub(super) fn decode_holds(rows: &[HeldRow]) -> Result<BTreeMap<RequestId, Pending>, ApiError> {
    rows.iter().map(|row| Ok((request_id(&row.id)?, Pending::decode(&row.pending).map_err(damaged)?))).collect()
}
