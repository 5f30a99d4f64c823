//! `totals` and `attest`: the sums of the balances under a prefix, read or recorded in the chain.

use clap::Args;
use raftbank_api::When;
use raftbank_client::bodies::TotalsBody;
use raftbank_client::when::BY_COMMIT;
use raftbank_client::{ReportPrefix, TotalsAt, prefix};

use crate::args::{DateArg, WriteArgs};
use crate::context::{Context, suggest_local};
use crate::failure::Failure;
use crate::moment::{LocalArg, Moment};
use crate::output::progress;
use crate::output::totals::text;
use crate::submit::send;

/// `totals`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Positive and negative balances are summed separately, for each asset.

Examples:
  bankctl totals customer:
  bankctl totals customer: --at 2026-11-30     # by value date")]
pub struct TotalsArgs {
    /// Selects the accounts: `sales` covers `sales:eu`, `sales*` also `salestax`, and '*' all accounts.
    #[arg(allow_hyphen_values = true)]
    prefix: String,
    /// Sum past balances: at the end of a day (2026-11-30), at a time ("2026-11-30 18:00"), at a relative time (-7d)
    /// or after a block (block:120). A day selects by value date; the other forms select by commit.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::moment::moment)]
    at: Option<Moment>,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn totals(context: &mut Context, args: TotalsArgs) -> Result<(), Failure> {
    let prefix = prefix(&args.prefix)?;
    let (context, at) = context.for_balances(args.at.as_ref(), args.local).await?;
    let read = if at.is_some() || args.local.local {
        context.node.totals(&prefix, at, progress("accounts")).await?
    } else {
        context.with_spinner(context.node.totals(&prefix, None, |_, _| {})).await.map_err(suggest_local)?
    };
    let columns = ["asset", "accounts", "positive", "negative"];
    context.out.rows(&columns, TotalsBody::new(&prefix, &read), || totals_text(&prefix, at, &read));
    Ok(())
}

fn totals_text(prefix: &ReportPrefix, at: Option<When>, TotalsAt { height, date, totals }: &TotalsAt) -> String {
    let title = match (at, date) {
        (_, Some(day)) => format!("by value date, at the end of {day}:\n"),
        (Some(When::Time(_)), None) => format!("by commit, through block {height}:\n"),
        _ => String::new(),
    };
    if !totals.rows().is_empty() {
        return title + &text(prefix.start(), totals);
    }
    let names = prefix.patterns().join(" or ");
    if at.is_some() && date.is_none() {
        format!("no account matched {names} at block {height}; {BY_COMMIT}")
    } else {
        format!("{title}no account matches {names}")
    }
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
    /// Selects the accounts: `customer:`, `sales*`, or '*' for all. Plain `sales` is refused if the ledger has a name
    /// such as `salestax`, which an attestation cannot leave out.
    #[arg(allow_hyphen_values = true)]
    prefix: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn attest(context: &mut Context, args: AttestArgs) -> Result<(), Failure> {
    let operation = raftbank_client::attest(&args.prefix)?;
    context.with_spinner(context.node.check_attestation(args.write.id.id.as_deref(), &args.prefix)).await?;
    send(context, args.write, DateArg::default(), operation).await
}
