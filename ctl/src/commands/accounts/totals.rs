//! `totals` and `attest`: the sums of the balances under a prefix, read or recorded in the chain.

use clap::Args;
use raftbank_client::bodies::TotalsBody;
use raftbank_client::prefix;

use crate::args::{DateArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::progress;
use crate::output::totals::text;
use crate::submit::send;
use crate::typed::Moment;

/// `totals`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Positive and negative balances are summed separately, for each asset.

Examples:
  bankctl totals customer:
  bankctl totals customer: --at 2026-11-30     # by value date")]
pub struct TotalsArgs {
    /// The start of the accounts' names; "" for all accounts.
    #[arg(allow_hyphen_values = true)]
    prefix: String,
    /// Sum past balances: at the end of a day (2026-11-30), at a time ("2026-11-30 18:00"), at a relative time (-7d)
    /// or after a block height.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::typed::moment)]
    at: Option<Moment>,
}

pub async fn totals(context: &mut Context, args: TotalsArgs) -> Result<(), Failure> {
    let prefix = prefix(&args.prefix)?;
    let (context, at) = context.for_balances(args.at.as_ref()).await?;
    let read = match at {
        Some(at) => context.node.local_totals(&prefix, Some(at), 0, progress("accounts")).await?,
        None => context.with_spinner(context.node.totals(&prefix, None, |_, _| {})).await?,
    };
    let columns = ["asset", "accounts", "positive", "negative"];
    let title = read.date.map(|day| format!("by value date, at the end of {day}:\n")).unwrap_or_default();
    context.out.rows(&columns, TotalsBody::new(&prefix, &read), || title + &text(&prefix, &read.totals));
    Ok(())
}

/// `attest`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Every node sums the balances itself, so the receipt is the quorum's statement
of the totals. They describe the state before the attestation's block: a
balance proof at that height shows what was counted for an account.

Example:
  bankctl attest customer: --id owed-2026-11
  bankctl receipt owed-2026-11 > owed.txt")]
pub struct AttestArgs {
    /// The start of the accounts' names; "" for all accounts.
    #[arg(allow_hyphen_values = true)]
    prefix: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn attest(context: &mut Context, args: AttestArgs) -> Result<(), Failure> {
    send(context, args.write, DateArg::default(), raftbank_client::attest(prefix(&args.prefix)?)).await
}
