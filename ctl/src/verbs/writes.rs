//! The writes that say everything on the command line: open, credit, debit, put, post, void. And what every write does:
//! it is sent under an id, and its outcome is printed.

use std::io::Read;
use std::path::Path;

use clap::Args;
use raftbank_api::{ApiError, FailKind, WriteOutcome, Written};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::{AccountAfter, Decided, account, money, request, request_id};
use raftbank_ledger::{Account, Money, Operation, RequestId, VALUE_BYTES_MAX};

use super::accounts::terms;
use crate::args::{AssetArg, DateArg, Format, IdArg, MemoArg};
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::{self, lines, shown};

/// Most accounts of a linked transfer whose balances a person is told.
const BALANCES_SHOWN: usize = 10;

/// `open`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl open alice
  bankctl open kim --asset USD
  bankctl open fees --overdraft unlimited      # a house account
The same command reopens a closed account.")]
pub struct OpenArgs {
    /// Account name: 1–64 characters from a-z A-Z 0-9 . _ : -
    #[arg(allow_hyphen_values = true)]
    account: String,
    /// The account's asset, which cannot be changed later. Required only if the ledger has several.
    #[arg(long, value_name = "CODE")]
    asset: Option<String>,
    /// Overdraft limit: an amount, or `unlimited`. Default: 0.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    overdraft: Option<String>,
    #[command(flatten)]
    id: IdArg,
}

pub async fn open(context: &mut Context, args: OpenArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    let asset = context.node.asset_to_open(&account, args.asset.as_deref()).await?;
    let overdraft = money::overdraft(args.overdraft.as_deref().unwrap_or("0"), asset)?;
    send(context, args.id, DateArg::default(), Operation::Open { account, asset, overdraft }).await
}

/// `overdraft`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Lowering the limit does not change the balance. An account that is over its limit can only receive money.

Examples:
  bankctl overdraft shop 500
  bankctl overdraft shop 0")]
pub struct OverdraftArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    /// The new overdraft limit: an amount, 0 or `unlimited`.
    #[arg(allow_hyphen_values = true)]
    amount: String,
    #[command(flatten)]
    id: IdArg,
}

pub async fn overdraft(context: &mut Context, args: OverdraftArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    let asset = context.node.asset_of(&account, None).await?;
    let overdraft = money::overdraft(&args.amount, asset)?;
    send(context, args.id, DateArg::default(), Operation::Overdraft { account, asset, overdraft }).await
}

/// `close`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The account must have a zero balance and no funds on hold. Its history is kept, and `open` reopens it.

Example:
  bankctl close alice")]
pub struct CloseArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    id: IdArg,
}

pub async fn close(context: &mut Context, args: CloseArgs) -> Result<(), Failure> {
    let operation = Operation::Close { account: account(&args.account)? };
    send(context, args.id, DateArg::default(), operation).await
}

/// `credit` and `debit`.
#[derive(Clone, Debug, Args)]
pub struct CashArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    pub account: String,
    /// The amount, such as 100 or 12.50.
    #[arg(allow_hyphen_values = true)]
    amount: String,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    id: IdArg,
}

pub async fn credit(context: &mut Context, args: CashArgs) -> Result<(), Failure> {
    let (account, amount) = cash(context, &args, "to withdraw, use: debit").await?;
    let memo = args.memo.memo;
    send(context, args.id, args.date, Operation::Credit { account, amount, memo }).await
}

pub async fn debit(context: &mut Context, args: CashArgs) -> Result<(), Failure> {
    let (account, amount) = cash(context, &args, "to deposit, use: credit").await?;
    let memo = args.memo.memo;
    send(context, args.id, args.date, Operation::Debit { account, amount, memo }).await
}

/// Reads account and amount. Whoever gives a negative amount means the opposite verb.
async fn cash(context: &Context, args: &CashArgs, opposite: &str) -> Result<(Account, Money), Failure> {
    let account = account(&args.account)?;
    if let Some(meant) = args.amount.strip_prefix('-').filter(|meant| money::check(meant).is_ok()) {
        let message = format!("an amount must be positive; {} is negative", args.amount);
        return Err(Failure::usage("bad_amount", message).hint(format!("{opposite} {account} {meant}")));
    }
    let amount = context.node.amount(&args.amount, &account, None).await?;
    money::check_asset(args.asset.asset.as_deref(), amount.asset)?;
    Ok((account, amount))
}

/// `put`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl put motd hello\n  bankctl put logo - < logo.png")]
pub struct PutArgs {
    /// The key, 1–256 bytes.
    #[arg(allow_hyphen_values = true)]
    key: String,
    /// The value, up to 64 KiB (`-`: standard input).
    #[arg(allow_hyphen_values = true)]
    value: String,
    #[command(flatten)]
    id: IdArg,
}

pub async fn put(context: &mut Context, args: PutArgs) -> Result<(), Failure> {
    let mut value = args.value.into_bytes();
    if value == b"-" {
        value.clear();
        // One byte more than is allowed tells that there is too much.
        let input = files::open(Path::new("-"))?;
        let read = input.take(VALUE_BYTES_MAX as u64 + 1).read_to_end(&mut value);
        read.map_err(|error| Failure::internal(format!("cannot read standard input: {error}")))?;
    }
    send(context, args.id, DateArg::default(), Operation::Put { key: args.key.into_bytes(), value }).await
}

/// `post`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl post hold-7\n  bankctl post hold-7 --amount 25 --memo \"room 12\"")]
pub struct PostArgs {
    /// The id of the hold.
    #[arg(value_name = "PENDING-ID", allow_hyphen_values = true)]
    pending: String,
    /// The amount to post. Default: the full amount.
    #[arg(long, allow_hyphen_values = true)]
    amount: Option<String>,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    id: IdArg,
}

pub async fn post(context: &mut Context, args: PostArgs) -> Result<(), Failure> {
    let pending = request_id(&args.pending)?;
    let amount = match &args.amount {
        None => None,
        Some(text) => Some(context.node.amount_held(text, &pending).await?),
    };
    if let Some(stated) = &args.asset.asset {
        money::check_asset(Some(stated), context.node.asset_held(&pending).await?)?;
    }
    send(context, args.id, args.date, Operation::Post { pending, amount, memo: args.memo.memo }).await
}

/// `void`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Example:\n  bankctl void hold-7")]
pub struct VoidArgs {
    /// The id of the hold.
    #[arg(value_name = "PENDING-ID", allow_hyphen_values = true)]
    pending: String,
    #[command(flatten)]
    id: IdArg,
}

pub async fn void(context: &mut Context, args: VoidArgs) -> Result<(), Failure> {
    let operation = Operation::Void { pending: request_id(&args.pending)? };
    send(context, args.id, DateArg::default(), operation).await
}

/// Sends a write and prints what became of it.
pub async fn send(context: &mut Context, id: IdArg, date: DateArg, operation: Operation) -> Result<(), Failure> {
    submit(context, id, date, operation, false).await
}

/// As [`send`]. `is_remainder`: the operation is a refund for which the user gave no amount.
pub async fn submit(
    context: &mut Context,
    id: IdArg,
    date: DateArg,
    operation: Operation,
    is_remainder: bool,
) -> Result<(), Failure> {
    let given = id.id.as_deref().map(request_id).transpose()?;
    let random = given.is_none();
    let request = request(given.unwrap_or_else(random_id), date.date, operation)?;
    let id = request.id.as_str().to_owned();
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
    context.out.result(body, || [vec![text], balances_text(balances)].concat().join("\n"));
    Ok(())
}

/// A refusal with the leg and the account that it is about. People also hear how much money there is.
async fn explained(context: &Context, operation: &Operation, written: &Written, failure: Failure) -> Failure {
    let node = &context.node;
    let hold = match operation {
        Operation::Post { pending, .. } => {
            node.held_by_id(vec![pending.to_string()]).await.ok().and_then(|mut held| held.rows.pop())
        }
        _ => None,
    };
    let culprit = node.culprit(Decided { operation, hold: hold.as_ref().map(|(_, hold)| hold), written }).await;
    let detail = match context.out.format {
        Format::Table if culprit.leg.is_none() => node.refusal_detail(operation, &failure.code).await,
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
            (*held > 0).then(|| format!("held {}, available {}", show(*held), show(after.available()))),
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
        "exceeds_original" => Some("bankctl show ID shows how much has already been refunded"),
        "same_author" => Some("a different user must post it: bankctl post ID"),
        "account_closed" => Some("bankctl open NAME reopens a closed account"),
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
