//! Sends or dry-runs a write, and prints its outcome.

use raftbank_api::{ApiError, FailKind, WriteOutcome, Written};
use raftbank_client::bodies::{NewMetadata, WrittenBody};
use raftbank_client::{AccountAfter, WriteOptions, WriteReport, request, request_id, with_metadata};
use raftbank_ledger::{Operation, Refusal, Request, RequestId, Step, Transaction};

use super::accounts::terms;
use super::totals_text::attested;
use crate::args::{DateArg, WriteArgs};
use crate::context::Context;
use crate::describe;
use crate::failure::Failure;
use crate::output::{self, Format, lines, note, shown};

/// The maximum number of balances that are printed after a write.
const BALANCES_SHOWN: usize = 10;

/// Sends a write and prints its outcome.
pub async fn send(context: &mut Context, write: WriteArgs, date: DateArg, operation: Operation) -> Result<(), Failure> {
    submit(context, write, date, operation, false).await
}

/// Sends a step that has no single verb.
pub async fn send_step(context: &mut Context, write: WriteArgs, date: DateArg, step: Step) -> Result<(), Failure> {
    step.check().map_err(|error| Failure::usage("bad_argument", error.to_string()))?;
    let transaction = Transaction::new(vec![step], Vec::new());
    send_shortcut(context, write, date, Operation::Transaction(Box::new(transaction))).await
}

/// Sends a transaction of one step that the user did not write as one. Its number appears only in JSON.
pub async fn send_shortcut(
    context: &mut Context,
    write: WriteArgs,
    date: DateArg,
    transaction: Operation,
) -> Result<(), Failure> {
    send(context, write, date, transaction).await.map_err(|failure| match failure.message.strip_prefix("step 0: ") {
        Some(message) if !context.out.is_json() => Failure { message: message.to_owned(), ..failure },
        _ => failure,
    })
}

/// Builds the request from an operation and the write flags.
pub fn build(write: &WriteArgs, date: DateArg, operation: Operation) -> Result<Request, Failure> {
    let id = write.id.id.as_deref().map(request_id).transpose()?.unwrap_or_else(random_id);
    Ok(with_metadata(request(id, date.date, operation)?, NewMetadata(write.meta.meta.clone()))?)
}

/// As [`send`]. `is_remainder`: the operation is a refund for which the user gave no amount.
pub async fn submit(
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
    let report = context.answer(context.node.execute(&request, options)).await;
    let report = report.map_err(|error| without_outcome(id, error, options))?;
    let text = match written(id, report.written.clone(), &[]) {
        Ok((_, text)) if !report.is_dry_run => text,
        Ok((_, text)) if report.written.duplicate => format!("dry run: this id was already {text}"),
        Ok(_) => "dry run: it would commit; nothing was recorded".to_owned(),
        Err(failure) => return Err(refused(context, &request.operation, report, failure).await),
    };
    print(context, text, report);
    Ok(())
}

fn without_outcome(id: &str, error: ApiError, options: WriteOptions) -> Failure {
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
fn print(context: &Context, text: String, report: WriteReport) {
    report.warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
    let effects = match report.entry.as_ref().map(|entry| &entry.request.operation) {
        Some(Operation::Attest(attestation)) => attested(attestation),
        _ => report.entry.as_ref().map(describe::effects).unwrap_or_default(),
    };
    let body = WrittenBody::from(&report);
    context.out.result(body, || [vec![text], effects, balances_text(report.balances)].concat().join("\n"));
}

/// Adds the leg or step and the account to a refusal. The text output also says how much money there was.
async fn refused(context: &Context, operation: &Operation, report: WriteReport, mut failure: Failure) -> Failure {
    let WriteReport { written, is_dry_run, culprit, funds, .. } = report;
    if is_dry_run && !written.duplicate {
        failure.recorded = None;
        // The last advice is to use a new id, but this one is still free.
        failure.next.pop();
    }
    let detail = match context.out.format {
        Format::Table if failure.code == Refusal::InsufficientFunds.code() && culprit.step.is_some() => {
            context.node.refusal_detail(operation, &failure.code).await
        }
        Format::Table if failure.code == Refusal::InsufficientFunds.code() => {
            funds.map(|payer| format!("{} has {} available", payer.name, payer.state.asset.tell(payer.available())))
        }
        Format::Table if culprit.leg.is_none() && culprit.step.is_none() => {
            context.node.refusal_detail(operation, &failure.code).await
        }
        _ => None,
    };
    let message =
        detail.map_or_else(|| culprit.describe(&failure.message), |detail| format!("{}: {detail}", failure.message));
    Failure { message, culprit, is_dry_run, ..failure }
}

/// Formats the balances after a write, one per line, without `world`.
fn balances_text(mut balances: Vec<AccountAfter>) -> Vec<String> {
    balances.retain(|after| !after.name.is_world());
    let more = balances.len() - shown(balances.len(), BALANCES_SHOWN);
    balances.truncate(BALANCES_SHOWN + usize::from(more == 0));
    let row = |after: AccountAfter| {
        let AccountAfter { name, state, held } = &after;
        let show = |units| state.asset.show(units);
        let notes = [
            (*held > 0).then(|| {
                format!(
                    "held {}, available {}",
                    show(*held),
                    after.spending_limit().map_or("unlimited".to_owned(), show)
                )
            }),
            Some(terms(state)).filter(|text| !text.is_empty()),
        ];
        let notes = notes.into_iter().flatten().collect::<Vec<_>>().join("  ");
        [name.to_string(), show(state.balance), state.asset.to_string(), notes]
    };
    let mut lines: Vec<String> = lines(["", ">", "", ""], balances.into_iter().map(row));
    if more > 0 {
        lines.push(format!("and {more} more: bankctl accounts"));
    }
    lines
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
            let again = if duplicate { " (it was there before)" } else { "" };
            let text = format!("committed at height {height}, index {index}{again}");
            return Ok((body, text));
        }
        WriteOutcome::Refused { code, message } => (code, message),
    };
    let hint = match code.as_str() {
        "unknown_account" => Some("bankctl open NAME opens an account; bankctl accounts lists them"),
        "unknown_pending" => Some("bankctl pending lists the open holds"),
        "already_posted" | "already_voided" | "pending_expired" | "exceeds_pending" => {
            Some("bankctl show ID shows the hold; bankctl pending lists the open holds")
        }
        "exceeds_original" => Some("bankctl show ID shows how much was paid, and how much has already been refunded"),
        "same_author" => Some("a different user must post it: bankctl post ID"),
        "four_eyes_hold" => Some("bankctl void ID releases it; bankctl transfer --pending --four-eyes places another"),
        "account_closed" => Some("bankctl open NAME reopens a closed account"),
        "account_frozen" => Some("bankctl unfreeze NAME lets money leave the account again"),
        "period_closed" => Some("bankctl period shows the last closed day; use a later --date"),
        "period_not_past" => Some("only days before today (UTC) can be closed"),
        "hold_id_taken" => Some("give the hold step an id that no request or hold has"),
        "not_empty" => Some("bankctl balance NAME shows the remaining balance and the amount on hold"),
        "asset_mismatch" => Some("to exchange one asset for another, see bankctl linked --help"),
        _ => None,
    };
    let failure = Failure::new(FailKind::Refused, &code, message);
    // The outcome of an id is final.
    let again =
        if duplicate { "this id was already refused; use a new id to try again" } else { "use a new id to try again" };
    let next = hint.into_iter().chain([again]).map(str::to_owned).collect();
    Err(Failure { id: Some(id.to_owned()), recorded: Some((height, index, duplicate)), next, ..failure })
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::{Account, AccountState, Asset, Balance};

    use super::{AccountAfter, balances_text};

    fn after(account: &str, balance: Balance, held: Balance) -> AccountAfter {
        let state = AccountState::new(Asset::NONE, 0).with_balance(balance);
        AccountAfter { name: Account::parse(account).expect("a name"), state, held }
    }

    #[test]
    fn balances_are_aligned_and_omit_world() {
        let text = balances_text(vec![after("alice", 1_060, 30), after("bob", 40, 0), after("world", -1_100, 0)]);
        assert_eq!(text, ["alice  1060    held 30, available 1030", "bob      40"]);
        assert!(balances_text(Vec::new()).is_empty());
        let many = |count| balances_text((0..count).map(|at| after(&format!("a{at}"), 0, 0)).collect());
        assert_eq!((many(11).len(), many(256).len()), (11, 11));
        assert_eq!(many(256)[10], "and 246 more: bankctl accounts");
    }
}
