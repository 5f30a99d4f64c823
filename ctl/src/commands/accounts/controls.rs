//! `freeze`, `unfreeze` and `period`: block payments from an account or into a closed period.

use clap::{Args, Subcommand};
use raftbank_client::bodies::PeriodBody;
use raftbank_client::{account, when};
use raftbank_ledger::{Day, Operation};

use crate::args::{DateArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::submit::send;

/// `freeze` and `unfreeze`.
#[derive(Clone, Debug, Args)]
pub struct FreezeArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn freeze(context: &mut Context, args: FreezeArgs) -> Result<(), Failure> {
    send(context, args.write, DateArg::default(), Operation::Freeze { account: account(&args.account)? }).await
}

pub async fn unfreeze(context: &mut Context, args: FreezeArgs) -> Result<(), Failure> {
    send(context, args.write, DateArg::default(), Operation::Unfreeze { account: account(&args.account)? }).await
}

/// `period`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
No payment can have a value date in the closed period, so its reports do not change.

Examples:
  bankctl period
  bankctl period close 2026-11-30
  bankctl period reopen 2026-11-01 --meta reason=audit")]
pub struct PeriodArgs {
    #[command(subcommand)]
    action: Option<PeriodAction>,
}

#[derive(Clone, Debug, Subcommand)]
enum PeriodAction {
    /// Close a past day and all days before it
    Close(DayArgs),
    /// Reopen a day and all days after it
    Reopen(DayArgs),
}

#[derive(Clone, Debug, Args)]
struct DayArgs {
    /// The day, such as 2026-11-30.
    #[arg(allow_hyphen_values = true, value_parser = when::day)]
    day: Day,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn period(context: &mut Context, args: PeriodArgs) -> Result<(), Failure> {
    let (write, operation) = match args.action {
        Some(PeriodAction::Close(DayArgs { day, write })) => (write, Operation::ClosePeriod { through: day }),
        Some(PeriodAction::Reopen(DayArgs { day, write })) => (write, Operation::ReopenPeriod { from: day }),
        None => {
            let day = context.with_spinner(context.node.closed_through(false)).await?;
            context.out.result(PeriodBody { closed_through: day.map(|day| day.to_string()) }, || {
                day.map_or("no period is closed".to_owned(), |day| format!("closed through {day}"))
            });
            return Ok(());
        }
    };
    send(context, write, DateArg::default(), operation).await
}
