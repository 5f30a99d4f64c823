//! What every write does: it is sent under an id, or only tried, and its outcome is printed.

use raftbank_api::{ApiError, FailKind, WriteOutcome, Written};
use raftbank_client::bodies::{NewMetadata, WrittenBody};
use raftbank_client::{AccountAfter, Culprit, Decided, request, request_id, with_metadata};
use raftbank_ledger::{Entry, Operation, Request, RequestId};

use super::accounts::terms;
use super::totals::attested;
use crate::args::{DateArg, Format, WriteArgs};
use crate::context::Context;
use crate::describe;
use crate::failure::Failure;
use crate::output::{self, lines, note, shown};

/// Most accounts of a write whose balances a person is told.
const BALANCES_SHOWN: usize = 10;

/// Sends a write and prints what became of it.
pub async fn send(context: &mut Context, write: WriteArgs, date: DateArg, operation: Operation) -> Result<(), Failure> {
    submit(context, write, date, operation, false).await
}

/// The request that these flags make of an operation.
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
    if write.dry_run.dry_run {
        return dry_run(context, &request).await;
    }
    let (id, random) = (request.id.as_str().to_owned(), write.id.id.is_none());
    if random {
        output::new_id(&id);
    }
    let node = &context.node;
    let asked = context.answer(async {
        if is_remainder { node.submit_remainder(&request).await } else { node.write_with_balances(&request).await }
    });
    let mut reply = asked.await.map_err(|error| failed(&id, error));
    if let Err(failure) = &mut reply
        && failure.kind == FailKind::NotExecuted
        && !random
    {
        let next = "if an earlier attempt with this id exited with code 5, retry until the exit code is 0 or 3";
        failure.next.push(next.to_owned());
    }
    let (reply, balances) = reply?;
    let (body, text) = match written(&id, reply.clone(), &balances) {
        Ok(done) => done,
        Err(failure) => return Err(explained(context, &request.operation, &reply, failure).await),
    };
    // The write has committed, so a failure to read its entry must not look like a failure of the write.
    let entry = match request.operation {
        Operation::Transaction(_) => node.recorded(&reply).await.ok(),
        Operation::Attest(_) => Some(node.attested(&reply).await.map_err(|error| failed(&id, error))?),
        _ => None,
    };
    let body = if let Some(entry) = &entry { body.with_effects(entry) } else { body };
    print(context, &request, body, text, entry.as_ref(), balances).await;
    Ok(())
}

/// Prints what a write would do, or fails as it would.
async fn dry_run(context: &Context, request: &Request) -> Result<(), Failure> {
    let run = context.answer(context.node.dry_run(request)).await?;
    let id = request.id.as_str();
    let text = match written(id, run.written.clone(), &[]) {
        Ok((_, text)) if run.written.duplicate => format!("dry run: this id was already {text}"),
        Ok(_) => "dry run: it would commit; nothing was recorded".to_owned(),
        Err(mut failure) => {
            if !run.written.duplicate {
                failure.recorded = None;
                // The last advice is to use a new id, but this one is still free.
                failure.next.pop();
            }
            let failure = Failure { is_dry_run: true, ..failure };
            return Err(blamed(context, &request.operation, run.culprit, failure).await);
        }
    };
    print(context, request, WrittenBody::of_dry_run(&run), text, Some(&run.entry), run.balances.clone()).await;
    Ok(())
}

/// Prints a write that commits, with its warnings, the effects of its steps or its totals, and the balances.
async fn print(
    context: &Context,
    request: &Request,
    body: WrittenBody,
    text: String,
    entry: Option<&Entry>,
    balances: Vec<AccountAfter>,
) {
    let warnings = context.node.warnings(request).await;
    warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
    let effects = match entry.map(|entry| &entry.request.operation) {
        Some(Operation::Attest(attestation)) => attested(attestation),
        _ => entry.map(describe::effects).unwrap_or_default(),
    };
    context
        .out
        .result(body.with_warnings(warnings), || [vec![text], effects, balances_text(balances)].concat().join("\n"));
}

/// A refusal with the leg or step and the account that it is about. People also hear how much money there is.
async fn explained(context: &Context, operation: &Operation, written: &Written, failure: Failure) -> Failure {
    let node = &context.node;
    let hold = match operation {
        Operation::Post { pending, .. } => {
            node.held_by_id(vec![pending.to_string()]).await.ok().and_then(|mut held| held.rows.pop())
        }
        _ => None,
    };
    let culprit = node.culprit(Decided { operation, hold: hold.as_ref().map(|(_, hold)| hold), written }).await;
    blamed(context, operation, culprit, failure).await
}

async fn blamed(context: &Context, operation: &Operation, culprit: Culprit, failure: Failure) -> Failure {
    let detail = match context.out.format {
        Format::Table if culprit.leg.is_none() && culprit.step.is_none() => {
            context.node.refusal_detail(operation, &failure.code).await
        }
        _ => None,
    };
    let message =
        detail.map_or_else(|| culprit.describe(&failure.message), |detail| format!("{}: {detail}", failure.message));
    Failure { message, culprit, ..failure }
}

/// What the accounts have now, a line each. `world` is nobody's account.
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

/// An id that nobody else makes: 128 random bits.
pub fn random_id() -> RequestId {
    let id = format!("{:032x}", rand::random::<u128>());
    RequestId::parse(&id).expect("hexadecimal digits are allowed in an id")
}

/// A write without an outcome.
pub fn failed(id: &str, error: ApiError) -> Failure {
    let mut failure = Failure { id: Some(id.to_owned()), ..error.into() };
    if failure.kind == FailKind::Unknown {
        failure.next = vec![format!("retry with the same id, which executes at most once: --id {id}")];
    }
    failure
}

/// The answer to a write, as JSON and as text; a refusal is a failure.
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
    // The answer to this id never changes.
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
    fn balances_stand_in_columns_without_the_world() {
        let text = balances_text(vec![after("alice", 1_060, 30), after("bob", 40, 0), after("world", -1_100, 0)]);
        assert_eq!(text, ["alice  1060    held 30, available 1030", "bob      40"]);
        assert!(balances_text(Vec::new()).is_empty());
        let many = |count| balances_text((0..count).map(|at| after(&format!("a{at}"), 0, 0)).collect());
        assert_eq!((many(11).len(), many(256).len()), (11, 11));
        assert_eq!(many(256)[10], "and 246 more: bankctl accounts");
    }
}
