//! `accounts`: all balances, of now or of an earlier day; the trial balance.

use clap::Args;
use raftbank_api::When;
use raftbank_client::bodies::AccountsBody;
use raftbank_client::{TrialBalance, when};
use raftbank_ledger::{Account, AccountState};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{progress, table};

/// `accounts`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl accounts
  bankctl accounts --prefix seller:    # only these, with their total
  bankctl accounts --at 2026-11-30     # by value date, up to and including that day")]
pub struct AccountsArgs {
    /// Read this node's possibly stale state without contacting a quorum.
    #[arg(long, conflicts_with = "at")]
    local: bool,
    /// Show past balances: at the end of a day (2026-11-30), at a time ("2026-11-30 18:00"), at a relative time (-7d)
    /// or after a block height.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::typed::moment)]
    at: Option<When>,
    /// Only accounts whose names start with this.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    prefix: Option<String>,
}

pub async fn run(context: &mut Context, args: AccountsArgs) -> Result<(), Failure> {
    let context = if args.at.is_some() { context.caught_up(args.at).await? } else { context.clone() };
    let accounts = match args.at {
        Some(at) => context.node.accounts_at(None, when::until_now(at), progress("blocks")).await?,
        None => context.answer(context.node.accounts(args.local)).await?,
    };
    if args.local {
        context.say_who().await;
    }
    let mut balance = context.node.trial_balance(accounts).await?;
    if let Some(prefix) = &args.prefix {
        balance.rows.retain(|(name, _)| name.as_str().starts_with(prefix));
    }
    let columns = ["account", "balance", "asset", "overdraft", "closed"];
    context.out.rows(&columns, AccountsBody::from(&balance), || text(&balance));
    Ok(())
}

/// What not every account has, in words: an overdraft, or that it is closed.
pub fn terms(state: &AccountState) -> String {
    match state.overdraft() {
        _ if state.is_closed() => "closed".to_owned(),
        0 => String::new(),
        some => format!("overdraft {}", state.asset.show_overdraft(some)),
    }
}

/// By asset, each with the sum of its rows.
fn text(TrialBalance { rows, sums, .. }: &TrialBalance) -> String {
    let line = |(name, state): &(Account, AccountState)| {
        [name.to_string(), state.asset.show(state.balance), state.asset.to_string(), terms(state)]
    };
    let mut lines = Vec::new();
    for asset in sums.keys() {
        let rows = || rows.iter().filter(|(_, state)| state.asset == *asset);
        lines.extend(rows().map(line));
        lines.push([
            "sum".to_owned(),
            asset.show(rows().map(|(_, state)| state.balance).sum()),
            asset.to_string(),
            String::new(),
        ]);
    }
    table(["ACCOUNT", ">BALANCE", "", ""], lines)
}
