//! `transfer`: a single transfer, a hold or a batch. `hold` is short for `transfer --pending`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use raftbank_client::Form;
use raftbank_client::bodies::{Amount, NewMetadata, NewStep, Sources};

use super::batch;
use crate::args::{AssetArg, DateArg, IdArg, MemoArg, MetaArg, WriteArgs, hold_timeout};
use crate::context::Context;
use crate::failure::Failure;
use crate::payment_file::FileArgs;
use crate::submit;

/// `transfer`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl transfer alice bob 40 --memo rent
  bankctl transfer alice bob 40 --id inv-17     # idempotent: safe to retry
  bankctl transfer alice bob 40 --meta order=17 --dry-run   # show the outcome, record nothing
  bankctl transfer alice bob 12.50 --date 2026-11-30        # with a value date
  bankctl transfer alice fees 15 --force        # even if alice lacks the funds
  bankctl transfer --batch payments.csv         # rows: from,to,amount,id,memo
  bankctl transfer --batch payments.csv --dry-run   # preview the parsed rows
  bankctl transfer --batch - --id-prefix may < payments.csv   # ids may:1, may:2, ...")]
pub struct TransferArgs {
    /// The account that pays.
    #[arg(required_unless_present = "batch", allow_hyphen_values = true)]
    from: Option<String>,
    /// The account that is paid.
    #[arg(required_unless_present = "batch", allow_hyphen_values = true)]
    to: Option<String>,
    /// The amount, such as 40 or 12.50, with at most as many decimals as the accounts' asset.
    #[arg(required_unless_present = "batch", allow_hyphen_values = true)]
    amount: Option<String>,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    /// Place a hold instead, as `bankctl hold` does, which expires after this long: 1ms to 366d, measured in block time.
    #[arg(long, value_name = "DURATION", conflicts_with = "batch", value_parser = hold_timeout)]
    pending: Option<u64>,
    /// Require a different user to capture the hold.
    // clap waives `requires` if the required argument conflicts with one that is present, so the conflict is repeated.
    #[arg(long, requires = "pending", conflicts_with = "batch")]
    four_eyes: bool,
    /// Transfer even if the payer lacks the funds or is frozen. Allowed only for root and the node's own user.
    #[arg(long, conflicts_with_all = ["batch", "pending", "four_eyes"])]
    force: bool,
    #[command(flatten)]
    id: IdArg,
    #[command(flatten)]
    meta: MetaArg,
    /// A CSV file of `from,to,amount[,id[,memo[,date]]]` (`-`: standard input); at most 1,000,000 rows. A header may
    /// name the columns, in any order.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from", "to", "amount", "id", "memo", "date", "asset"])]
    batch: Option<PathBuf>,
    /// Give rows without an id the id PREFIX:LINE. If a row recorded by an earlier run has since been changed or
    /// removed, nothing is executed.
    #[arg(long, value_name = "PREFIX", requires = "batch", conflicts_with_all = ["from", "to", "amount"])]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    id_prefix: Option<String>,
    #[command(flatten)]
    reading: FileArgs,
}

impl TransferArgs {
    /// The payer and payee of a single transfer that is not forced.
    pub fn parties(&self) -> Option<(&str, &str)> {
        if self.force { None } else { self.from.as_deref().zip(self.to.as_deref()) }
    }
}

/// `hold`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Use this request's id to capture, adjust or void the hold. `transfer --pending` sends the same request.

With several accounts, each gives what it has available, and only the last may use its overdraft. A capture takes \
them in the same order.

Examples:
  bankctl hold alice bob 40 --id hold-7         # then: capture hold-7, or void hold-7
  bankctl hold alice bob 40 --expires-in 30m --memo \"room 12\"
  bankctl hold promo:ada,cash:ada shop 2.00     # promotional credit first, then cash
  bankctl hold alice bob 5000 --four-eyes       # another user must capture it")]
pub struct HoldArgs {
    /// The account whose funds are held, or up to 8 in order, separated by commas.
    #[arg(value_name = "FROM[,FROM...]", allow_hyphen_values = true)]
    pub from: String,
    /// The account that a capture pays.
    #[arg(allow_hyphen_values = true)]
    pub to: String,
    /// The amount, such as 40 or 12.50, with at most as many decimals as the accounts' asset.
    #[arg(allow_hyphen_values = true)]
    amount: String,
    /// Release the funds after this long: 1ms to 366d, measured in block time.
    #[arg(long, visible_alias = "pending", value_name = "DURATION", default_value = "7d", value_parser = hold_timeout)]
    expires_in: u64,
    /// Require a different user to capture the hold.
    #[arg(long)]
    four_eyes: bool,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    write: WriteArgs,
}

impl From<HoldArgs> for TransferArgs {
    fn from(HoldArgs { from, to, amount, expires_in, four_eyes, asset, memo, write }: HoldArgs) -> Self {
        Self {
            from: Some(from),
            to: Some(to),
            amount: Some(amount),
            asset,
            memo,
            date: DateArg::default(),
            pending: Some(expires_in),
            four_eyes,
            force: false,
            id: write.id,
            meta: write.meta,
            batch: None,
            id_prefix: None,
            reading: FileArgs { dry_run: write.dry_run.dry_run, ..FileArgs::default() },
        }
    }
}

pub async fn run(context: &mut Context, args: TransferArgs) -> Result<(), Failure> {
    if let Some(file) = args.batch {
        let metadata = NewMetadata(args.meta.meta).check()?;
        return batch::run(context, &file, &args.reading, args.id_prefix.as_deref(), &metadata).await;
    }
    let dry_run = args.reading.dry_run;
    if args.reading != (FileArgs { dry_run, ..FileArgs::default() }) {
        let message = "the payment file options require --batch FILE (nothing was executed)";
        return Err(Failure::usage("usage", message));
    }
    if args.pending.is_some() && args.date.date.is_some() {
        let message = "a hold has no value date because it moves no money until it is captured";
        return Err(
            Failure::usage("bad_date", message).hint("set the date when capturing it: bankctl capture ID --date DAY")
        );
    }
    let [from, to, amount] = [args.from, args.to, args.amount].map(Option::unwrap_or_default);
    let amount = Amount::Typed(amount);
    let asset = args.asset.asset;
    let memo = args.memo.memo;
    let step = match args.pending {
        // A hold that is a request of its own has the request's id.
        Some(timeout_ms) => NewStep::Hold {
            id: args.id.or_generated()?.to_string(),
            from: Sources::typed(&from),
            to,
            amount,
            asset,
            expires_in: Duration::from_millis(timeout_ms),
            memo,
            four_eyes: args.four_eyes,
        },
        None => NewStep::Transfer { from, to, amount, asset, memo, force: args.force },
    };
    let write = WriteArgs::new(args.id, args.meta, dry_run);
    submit::send_step(context, write, args.date, step, Form::Single).await
}
