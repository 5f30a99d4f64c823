//! Payments: single and linked transfers, deposits, withdrawals and refunds.

use std::sync::Arc;

use raftbank_client::bodies::{NewMetadata, NewStep, StepChoice, null_as_default, optional_amount};
use raftbank_client::ledger::{Account, LEGS_MAX};
use raftbank_client::{Form, request_id};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{Amount, Body, Key, Segment, day};
use super::query::Mode;
use super::responses::{WriteParams, Writes};
use super::write::{Done, Write};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;

/// The routes of payments.
pub fn routes() -> OpenApiRouter<Arc<App>> {
    OpenApiRouter::new()
        .routes(routes!(transfer))
        .routes(routes!(linked))
        .routes(routes!(credit))
        .routes(routes!(debit))
        .routes(routes!(reverse))
}

/// A transfer between two accounts.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// If true, it may overdraw the payer, even a frozen one. Needs the `force` role and feature level 3.
    #[serde(default, deserialize_with = "null_as_default")]
    pub force: bool,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// One leg of a linked transfer.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkedLeg {
    /// The account to debit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub from: String,
    /// The account to credit.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
}

/// Transfers that commit atomically.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Linked {
    /// The legs, in execution order. Each sees the balances left by the previous ones.
    #[schema(min_items = 2, max_items = 128)]
    pub transfers: Vec<LinkedLeg>,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// A deposit or a withdrawal.
#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Cash {
    /// Account name.
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$")]
    pub account: String,
    /// The amount.
    pub amount: Amount,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// Options for a refund.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Reversal {
    /// The amount to refund. If absent: everything not yet refunded. If the payment moved money several
    /// times, an amount needs a `step`.
    #[serde(default, deserialize_with = "optional_amount")]
    #[schema(nullable = false)]
    pub amount: Option<Amount>,
    /// The step of a transaction or the leg of a linked transfer to refund, from 0. If absent: all of them, the last
    /// first. Needs feature level 2.
    #[serde(default)]
    #[schema(value_type = Option<u8>, maximum = 127)]
    pub step: StepChoice,
    /// If true, it may overdraw the account that repays, even a frozen one. Needs the `force` role and feature level 3.
    #[serde(default, deserialize_with = "null_as_default")]
    pub force: bool,
    /// The expected asset, such as `EUR`. If the amount would be in a different asset, nothing is executed.
    pub asset: Option<String>,
    /// Free text, up to 256 bytes of UTF-8.
    #[serde(default, deserialize_with = "null_as_default")]
    #[schema(max_length = 256)]
    pub memo: String,
    /// Value date, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
    #[schema(format = Date)]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// A forced step has no single verb, and its problems name it as step 0.
fn form(force: bool) -> Form {
    if force { Form::Transaction } else { Form::Single }
}

/// Transfer money.
///
/// A retry with the same `Idempotency-Key` and body is not executed again: it returns the original outcome, with
/// current balances. A 503 means that this attempt was not executed. A 504 means that the outcome is unknown: retry
/// with the same key until the status is 200, 201, 409 or 422.
#[utoipa::path(post, path = "/v1/transfers", tag = "payments", request_body = Transfer, params(WriteParams),
    responses(Writes))]
async fn transfer(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<Transfer>) -> Result<Done, Problem> {
    let Transfer { from, to, amount, asset, memo, date, force, metadata } = body;
    let date = day(date.as_deref())?;
    let step = NewStep::Transfer { from, to, amount, asset, memo, force };
    Write::of(&caller, id, date, &[step], form(force)).await?.with_metadata(metadata)?.run(mode).await
}

/// Submit a linked transfer.
///
/// The legs are atomic: either all commit or none does.
#[utoipa::path(post, path = "/v1/transfers/linked", tag = "payments", request_body = Linked, params(WriteParams),
    responses(Writes))]
async fn linked(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<Linked>) -> Result<Done, Problem> {
    let date = day(body.date.as_deref())?;
    if body.transfers.len() > LEGS_MAX {
        return Err(Problem::usage("bad_argument", format!("at most {LEGS_MAX} transfers can be linked")));
    }
    let step = |LinkedLeg { from, to, amount, asset, memo }| NewStep::transfer(from, to, amount, asset, memo);
    let steps: Vec<_> = body.transfers.into_iter().map(step).collect();
    Write::of(&caller, id, date, &steps, Form::Linked).await?.with_metadata(body.metadata)?.run(mode).await
}

/// Deposit money.
///
/// Credits the account from `world`. Requires the `cash` role.
#[utoipa::path(post, path = "/v1/credits", tag = "payments", request_body = Cash, params(WriteParams), responses(Writes))]
async fn credit(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<Cash>) -> Result<Done, Problem> {
    let Cash { account, amount, asset, memo, date, metadata } = body;
    let date = day(date.as_deref())?;
    let step = NewStep::transfer(Account::WORLD, account, amount, asset, memo);
    Write::of(&caller, id, date, &[step], Form::Deposit).await?.with_metadata(metadata)?.run(mode).await
}

/// Withdraw money.
///
/// Debits the account to `world`. Requires the `cash` role.
#[utoipa::path(post, path = "/v1/debits", tag = "payments", request_body = Cash, params(WriteParams), responses(Writes))]
async fn debit(caller: Caller, mode: Mode, Key(id): Key, Body(body): Body<Cash>) -> Result<Done, Problem> {
    let Cash { account, amount, asset, memo, date, metadata } = body;
    let date = day(date.as_deref())?;
    let step = NewStep::transfer(account, Account::WORLD, amount, asset, memo);
    Write::of(&caller, id, date, &[step], Form::Withdrawal).await?.with_metadata(metadata)?.run(mode).await
}

/// Refund a payment.
///
/// Returns money from the payee to the payer. Refunds cannot total more than the original amount.
#[utoipa::path(post, path = "/v1/requests/{id}/reverse", tag = "payments", request_body = Reversal,
    params(("id" = String, Path, description = "The payment's id. Write `.` as `~.` and `..` as `~..`."), WriteParams), responses(Writes))]
async fn reverse(
    caller: Caller,
    mode: Mode,
    Segment(payment): Segment,
    Key(id): Key,
    Body(body): Body<Reversal>,
) -> Result<Done, Problem> {
    let payment = request_id(&payment)?;
    let date = day(body.date.as_deref())?;
    let Reversal { amount, step, force, asset, memo, metadata, .. } = body;
    let step = NewStep::Reverse { request: payment.to_string(), step, amount, asset, memo, force };
    Write::of(&caller, id, date, &[step], form(force)).await?.with_metadata(metadata)?.run(mode).await
}
