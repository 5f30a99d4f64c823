//! Sends or dry-runs a write, and prints its outcome.

mod balances;

use raftbank_api::settings::PERIOD_NOT_PAST;
use raftbank_api::{ApiError, FailKind, WriteOutcome, Written, codes};
use raftbank_client::bodies::{NewMetadata, NewStep, WrittenBody};
use raftbank_client::text::without_step_label;
use raftbank_client::{AccountAfter, Built, Draft, Form, WriteOptions, WriteReport, request, with_metadata};
use raftbank_ledger::{Effect, Operation, Refusal, Request, RequestId};

use crate::args::{DateArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::totals::attested;
use crate::output::{self, Format, describe, note};

/// The outcome of an id is final.
const NEW_ID_HINT: &str = "use a new id to try again";
/// The same request would be refused under any id, or has nothing left to do.
const FINAL_REFUSALS: [Refusal; 8] = [
    Refusal::AccountExists,
    Refusal::AssetExists,
    Refusal::AlreadyPosted,
    Refusal::AlreadyVoided,
    Refusal::PendingExpired,
    Refusal::ExceedsOriginal,
    Refusal::SameAccount,
    Refusal::VotesAlready,
];

/// Sends a write and prints its outcome.
pub async fn send(context: &mut Context, write: WriteArgs, date: DateArg, operation: Operation) -> Result<(), Failure> {
    submit(context, write, date, operation, false).await
}

/// Builds and sends one step.
pub async fn send_step(
    context: &mut Context,
    write: WriteArgs,
    date: DateArg,
    step: NewStep,
    form: Form,
) -> Result<(), Failure> {
    let built = build_step(context, &write, date, step, form).await?;
    send_built(context, write, date, built).await
}

/// Builds one step.
pub async fn build_step(
    context: &Context,
    write: &WriteArgs,
    date: DateArg,
    step: NewStep,
    form: Form,
) -> Result<Built, Failure> {
    let id = write.id.given()?;
    let steps = [step];
    let mut draft = Draft::new(&steps, form);
    draft.id = id.as_ref();
    draft.date = date.date;
    draft.needs_holds = false;
    context.with_spinner(context.node.build(draft)).await.map_err(|failed| not_built(failed.error))
}

/// The failure of a write that was never sent.
pub fn not_built(error: ApiError) -> Failure {
    let mut failure = Failure::from(error);
    // Unlike a lookup, this has waited for the node to catch up.
    if failure.code == codes::UNKNOWN_REQUEST {
        failure.next = vec!["nothing was refunded; bankctl find TEXT searches for the payment".to_owned()];
    }
    failure
}

/// Sends the result of [`build_step`]. If that is a transaction, the step's number appears only in JSON.
pub async fn send_built(context: &mut Context, write: WriteArgs, date: DateArg, built: Built) -> Result<(), Failure> {
    let is_remainder = built.is_remainder;
    let operation = built.into_operation().map_err(|failed| failed.error)?;
    let Err(mut failure) = submit(context, write, date, operation, is_remainder).await else { return Ok(()) };
    if let Some(step) = failure.culprit.step
        && !context.out.is_json()
    {
        failure.message = without_step_label(&failure.message, step);
    }
    Err(failure)
}

/// Builds the request from an operation and the write flags.
pub fn build(write: &WriteArgs, date: DateArg, operation: Operation) -> Result<Request, Failure> {
    let id = write.id.or_generated()?;
    Ok(with_metadata(request(id, date.date, operation)?, NewMetadata(write.meta.meta.clone()))?)
}

/// As [`send`]. `is_remainder`: the operation is a refund for which the user gave no amount.
async fn submit(
    context: &mut Context,
    write: WriteArgs,
    date: DateArg,
    operation: Operation,
    is_remainder: bool,
) -> Result<(), Failure> {
    let request = build(&write, date, operation)?;
    let options =
        WriteOptions { is_dry_run: write.dry_run.dry_run, is_remainder, has_generated_id: write.id.id.is_none() };
    let id = request.id.as_str();
    if options.has_generated_id && !options.is_dry_run {
        output::new_id(id);
    }
    let report = match context.with_spinner(context.node.execute(&request, options)).await {
        Ok(report) => report,
        Err(error) => return Err(without_outcome(context, id, error, options).await),
    };
    let text = match written(id, report.written.clone(), &[]) {
        Ok((_, text)) if !report.is_dry_run => text,
        Ok((_, text)) if report.written.duplicate => format!("dry run: this id was already {text}"),
        Ok(_) => "dry run: the request would commit; nothing was recorded".to_owned(),
        Err(failure) => return Err(refused(context, report, failure)),
    };
    let balances = if context.out.is_json() { Vec::new() } else { balances::text(context, &request, &report).await };
    print(context, text, report, balances);
    Ok(())
}

async fn without_outcome(context: &Context, id: &str, mut error: ApiError, options: WriteOptions) -> Failure {
    if error.code == codes::ID_REUSED {
        let mut messages = context.node.explain_reuse(vec![id.to_owned()], |_| true).await;
        error.message = messages.remove(id).unwrap_or(error.message);
    }
    if options.is_dry_run {
        return error.into();
    }
    let mut failure = failed(id, error);
    if failure.kind == FailKind::NotExecuted && !options.has_generated_id {
        let next = "if an earlier attempt with this id exited with code 5, retry until the exit code is 0 or 3";
        failure.next.push(next.to_owned());
    }
    failure
}

/// Prints a write that commits, with its warnings, the effects of its steps or its totals, and the balances.
fn print(context: &Context, text: String, report: WriteReport, balances: Vec<String>) {
    let body = WrittenBody::from(&report);
    for warning in &report.warnings {
        note(&format!("warning: {warning}"));
    }
    let effects = match report.entry.as_ref().map(|entry| &entry.request.operation) {
        Some(Operation::Attest(attestation)) => attested(attestation),
        Some(single) if !single.has_steps() => single_effects(single, report.effects.as_deref().unwrap_or_default()),
        _ => report.entry.as_ref().map(describe::effects).unwrap_or_default(),
    };
    context.out.result(body, || [vec![text], effects, balances].concat().join("\n"));
}

/// What a single capture, void or refund has moved or released.
fn single_effects(operation: &Operation, effects: &[Effect]) -> Vec<String> {
    let Some(step) = operation.single_step() else { return Vec::new() };
    effects
        .iter()
        .map(|Effect { from, to, amount, .. }| describe::effect(step.kind, &amount.to_string(), from, to))
        .collect()
}

/// Adds the leg or step and the account to a refusal. The text output also says how much money there was.
fn refused(context: &Context, report: WriteReport, mut failure: Failure) -> Failure {
    let WriteReport { written, is_dry_run, culprit, funds, detail, .. } = report;
    if is_dry_run && !written.duplicate {
        failure.recorded = None;
        // This id is still free.
        failure.next.retain(|next| next != NEW_ID_HINT);
    }
    let detail = match context.out.format {
        Format::Table if failure.code == Refusal::InsufficientFunds.code() && culprit.step.is_some() => detail,
        Format::Table if failure.code == Refusal::InsufficientFunds.code() => {
            let has = if written.duplicate { "then had" } else { "has" };
            funds.map(|payer| format!("{} {has} {} available", payer.name, payer.state.asset.tell(payer.available())))
        }
        Format::Table if culprit.leg.is_none() && culprit.step.is_none() => detail,
        _ => None,
    };
    let message =
        detail.map_or_else(|| culprit.describe(&failure.message), |detail| format!("{}: {detail}", failure.message));
    Failure { message, culprit, is_dry_run, ..failure }
}

/// Generates a request id of 128 random bits.
pub fn random_id() -> RequestId {
    let id = format!("{:032x}", rand::random::<u128>());
    RequestId::parse(&id).expect("hexadecimal digits are allowed in an id")
}

/// Returns the failure for a write whose outcome was not received.
pub fn failed(id: &str, error: ApiError) -> Failure {
    let mut failure = Failure { id: Some(id.to_owned()), ..error.into() };
    if failure.kind == FailKind::Unknown {
        failure.next = vec![format!("retry with the same id, which executes at most once: --id {id}")];
    }
    failure
}

/// Renders a write's outcome as JSON and as text. A refusal becomes a failure.
pub fn written(id: &str, written: Written, balances: &[AccountAfter]) -> Result<(WrittenBody, String), Failure> {
    let body = WrittenBody::new(id, &written, balances);
    let Written { outcome, height, index, duplicate } = written;
    let (code, message) = match outcome {
        WriteOutcome::Committed => {
            let again = if duplicate { " (by an earlier attempt; not executed again)" } else { "" };
            let text = format!("committed at height {height}, index {index}{again}");
            return Ok((body, text));
        }
        WriteOutcome::Refused { code, message } => (code, message),
    };
    let hint = match code.as_str() {
        codes::UNKNOWN_ACCOUNT => Some("bankctl open NAME opens an account; bankctl accounts lists them"),
        codes::UNKNOWN_PENDING => Some("bankctl holds lists the open holds"),
        codes::ALREADY_POSTED | codes::ALREADY_VOIDED | codes::PENDING_EXPIRED | codes::EXCEEDS_PENDING => {
            Some("bankctl show ID shows the hold; bankctl holds lists the open holds")
        }
        codes::EXCEEDS_ORIGINAL => {
            Some("bankctl show ID shows how much was paid, and how much has already been refunded")
        }
        codes::SAME_AUTHOR => Some("a different user must capture the hold: bankctl capture ID"),
        codes::FOUR_EYES_HOLD => {
            Some("bankctl void ID releases the hold; bankctl hold FROM TO AMOUNT --four-eyes places another")
        }
        codes::ACCOUNT_EXISTS => Some("the account is ready to use; bankctl balance NAME shows it"),
        codes::ACCOUNT_CLOSED => Some("bankctl open NAME reopens a closed account"),
        codes::ACCOUNT_FROZEN => Some("bankctl unfreeze NAME lets money leave the account again"),
        codes::PERIOD_CLOSED => Some("bankctl period shows the last closed day; use a later --date"),
        PERIOD_NOT_PAST => Some("only days before today can be closed; bankctl time-zone shows the date"),
        codes::HOLD_ID_TAKEN => Some("give the hold step an id that no other request or hold uses"),
        codes::NOT_EMPTY => Some("bankctl balance NAME shows the remaining balance and the amount on hold"),
        codes::ASSET_MISMATCH => Some("to exchange one asset for another, see bankctl linked --help"),
        _ => None,
    };
    let failure = Failure::new(FailKind::Refused, &code, message);
    let again = if duplicate { format!("this id was already refused; {NEW_ID_HINT}") } else { NEW_ID_HINT.to_owned() };
    let again = (!FINAL_REFUSALS.iter().any(|refusal| refusal.code() == code)).then_some(again);
    let next = hint.map(str::to_owned).into_iter().chain(again).collect();
    Err(Failure { id: Some(id.to_owned()), recorded: Some((height, index, duplicate)), next, ..failure })
}
