//! `transfer`: a single transfer, a hold or a batch.

use std::path::PathBuf;

use clap::Args;
use raftbank_client::bodies::NewMetadata;
use raftbank_client::{account, money};
use raftbank_ledger::{Operation, TIMEOUT_MS_MAX};

use super::{batch, submit};
use crate::args::{AssetArg, DateArg, IdArg, MemoArg, MetaArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::payment_file::FileArgs;
use crate::typed::check_amount;

/// `transfer`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl transfer alice bob 40 --memo rent
  bankctl transfer alice bob 40 --id inv-17     # idempotent: safe to retry
  bankctl transfer alice bob 40 --meta order=17 --dry-run   # show the outcome, record nothing
  bankctl transfer alice bob 12.50 --date 2026-11-30        # with a value date
  bankctl transfer alice bob 40 --pending 24h --id hold-7   # a hold, to post or void later
  bankctl transfer --batch payments.csv         # rows: from,to,amount,id,memo
  bankctl transfer --batch payments.csv --dry-run   # preview the parsed rows
  bankctl transfer --batch - --id-prefix may < payments.csv   # ids may:1, may:2, ...")]
pub struct TransferArgs {
    /// The account to debit.
    #[arg(required_unless_present = "batch", allow_hyphen_values = true)]
    from: Option<String>,
    /// The account to credit.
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
    /// Place a hold (pending transfer) that expires after this long: 1ms to 366d, measured in block time. `post` moves
    /// the funds and `void` releases them.
    #[arg(long, value_name = "DURATION", conflicts_with = "batch", value_parser = timeout)]
    pending: Option<u64>,
    /// Require a different user to post the hold.
    // clap waives `requires` if the required argument conflicts with one that is present, so the conflict is repeated.
    #[arg(long, requires = "pending", conflicts_with = "batch")]
    four_eyes: bool,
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
    id_prefix: Option<String>,
    #[command(flatten)]
    reading: FileArgs,
}

impl TransferArgs {
    /// The payer and payee of a single transfer.
    pub fn parties(&self) -> Option<(&str, &str)> {
        Some((self.from.as_deref()?, self.to.as_deref()?))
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
        let message = "a hold has no value date because it moves no money until it is posted";
        return Err(
            Failure::usage("bad_date", message).hint("set the date when posting it: bankctl post ID --date DAY")
        );
    }
    let (from, to) = (account(&args.from.unwrap_or_default())?, account(&args.to.unwrap_or_default())?);
    let typed = args.amount.unwrap_or_default();
    let amount = context.node.amount(&typed, &from, Some(&to)).await?;
    money::check_asset(args.asset.asset.as_deref(), amount.asset)?;
    check_amount(&typed, amount.asset)?;
    let memo = args.memo.memo;
    let operation = match args.pending {
        Some(timeout_ms) => Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: args.four_eyes },
        None => Operation::Transfer { from, to, amount, memo },
    };
    submit::send(context, WriteArgs::new(args.id, args.meta, dry_run), args.date, operation).await
}

/// Parses a hold's timeout, in milliseconds.
fn timeout(text: &str) -> Result<u64, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| format!("expected a duration such as 30m, 12h or 7d, not {text:?}"))?;
    match u64::try_from(duration.as_millis()) {
        Ok(ms @ 1..=TIMEOUT_MS_MAX) => Ok(ms),
        Ok(0) => Err("a hold must last at least 1 ms".to_owned()),
        _ => Err("a hold can last at most 366 days".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::timeout;

    #[test]
    fn hold_timeout_is_1_ms_to_366_days() {
        assert_eq!(timeout("1ms"), Ok(1));
        assert_eq!(timeout("7d"), Ok(604_800_000));
        assert_eq!(timeout("366d"), Ok(31_622_400_000));
        for text in ["0s", "10us", "366d 1ms", "soon", "", "-5s", "5"] {
            assert!(timeout(text).is_err(), "{text}");
        }
    }
}
