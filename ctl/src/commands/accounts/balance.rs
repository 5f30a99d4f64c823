//! `balance`: shows a current or past balance, or prints a proof of it.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::bodies::{AccountBody, BalanceBody, BalanceProofBody, BalanceThenBody};
use raftbank_client::text::visible;
use raftbank_client::{AccountNow, Span, account, when};
use raftbank_ledger::Account;

use crate::commands::proofs::checkpoint;
use crate::context::{Context, suggest_local};
use crate::failure::Failure;
use crate::moment::{LocalArg, Moment, moment};
use crate::output::describe::terms;
use crate::output::progress;

/// `balance`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl balance alice
  bankctl balance alice --local                 # this node's state, possibly stale
  bankctl balance alice --at 2026-11-30         # at the end of that day
  bankctl balance alice --at block:12 --proof   # for `bankctl verify-receipt`
  bankctl balance mallory --proof               # proves that the account does not exist")]
pub struct BalanceArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    /// Read this node's possibly stale state, and show its height, without contacting a quorum.
    #[arg(long, conflicts_with = "proof")]
    local: bool,
    /// Show a past balance: at the end of a day (2026-11-30), at a time ("2026-11-30 18:00"), at a relative time (-7d)
    /// or after a block (block:120). A day selects by value date; the other forms select by commit.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = at)]
    at: Option<String>,
    /// Print a proof of the balance, or of the account's absence, that can be verified offline.
    #[arg(long)]
    proof: bool,
    /// Anchor the proof to this checkpoint (for example, one cosigned by a witness) instead of the node's latest.
    #[arg(long, value_name = "FILE", requires = "proof")]
    checkpoint: Option<PathBuf>,
}

/// Leaves a number unread, because `--proof` decides whether it can be a date.
fn at(text: &str) -> Result<String, String> {
    if when::height(text).is_none() {
        moment(text)?;
    }
    Ok(text.to_owned())
}

impl BalanceArgs {
    /// Whether the command reads the current balance, without a proof.
    pub fn is_current(&self) -> bool {
        self.at.is_none() && !self.proof
    }
}

pub async fn run(context: &mut Context, args: BalanceArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    if args.proof {
        // A proof takes no date, so here even `2027` is a height.
        let no_height = || {
            Failure::usage("bad_range", "a balance proof needs a block height: use --at block:HEIGHT")
                .hint("bankctl blocks --from WHEN lists blocks with their times")
        };
        let height = args.at.map(|at| when::height(&at).ok_or_else(no_height)).transpose()?;
        return proof(context, account, height, args.checkpoint.as_deref()).await;
    }
    let Some(at) = args.at else { return now(context, &account, args.local).await };
    let at = moment(&at).map_err(|why| Failure::usage("usage", format!("invalid value for --at: {why}")))?;
    past(context, &account, &at, LocalArg { local: args.local }).await
}

async fn now(context: &mut Context, account: &Account, local: bool) -> Result<(), Failure> {
    let details = context.with_spinner(context.node.account_details(account, local)).await.map_err(suggest_local)?;
    if local {
        context.say_who().await;
    }
    let body = BalanceBody::from(&details);
    let found = details.balance;
    // The text has a remark of its own.
    let mut out = context.out;
    out.stale = local;
    out.result(&body, || {
        let AccountNow { name, state, held, pending, height, local } = &found;
        let show = |units| state.asset.show(units);
        let available = if details.is_frozen { Some(0) } else { found.spending_limit() };
        let sign = if *pending > 0 { "+" } else { "" };
        let notes = [
            (*held > 0).then(|| format!("held {}", show(*held))),
            (*held > 0 || state.overdraft() > 0 || details.is_frozen)
                .then(|| format!("available {}", available.map_or("unlimited".to_owned(), show))),
            (*pending != 0).then(|| format!("in flight {sign}{}", show(*pending))),
            Some(terms(state)).filter(|text| !text.is_empty()),
            body.frozen.map(|_| "frozen".to_owned()),
            local.then(|| format!("(this node, at height {height})")),
        ];
        let pairs = body.metadata.iter().flatten().map(|(key, value)| format!("{}={value:?}", visible(key)));
        let notes: String = notes.into_iter().flatten().chain(pairs).map(|note| format!("  {note}")).collect();
        format!("{name}  {}{notes}", state.asset.tell(state.balance))
    });
    Ok(())
}

async fn past(context: &mut Context, account: &Account, at: &Moment, local: LocalArg) -> Result<(), Failure> {
    let (context, calendar) = context.for_report(Some(at), local).await?;
    let at = at.on(&calendar)?;
    let (state, height) = context.node.balance_then(account, at, progress("blocks")).await?;
    let (_, end) = calendar.in_words(Span { from: None, to: Some(at) }, 0, height);
    let body = BalanceThenBody { account: AccountBody::new(account, &state), height };
    context.out.result(body, || format!("{account}  {}  ({end})", state.asset.tell(state.balance)));
    Ok(())
}

async fn proof(
    context: &mut Context,
    account: Account,
    height: Option<u64>,
    file: Option<&Path>,
) -> Result<(), Failure> {
    let head = checkpoint::from_file(file, height.unwrap_or(0))?;
    let proof = context.node.balance_proof(account, height, head, progress("blocks")).await?;
    let body = BalanceProofBody::from(&proof);
    context.out.file(&body, &body.proof);
    Ok(())
}
