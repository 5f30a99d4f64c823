//! `accounts`: lists current or past balances (the trial balance).

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, BufWriter, Seek, Write};

use clap::Args;
use raftbank_client::bodies::{AccountBody, AccountsBody};
use raftbank_client::journal::csv::{cells, write_rows};
use raftbank_client::text::write_row;
use raftbank_client::{ScannedAccount, TrialBalance, balance_range, prefix};
use raftbank_ledger::{Account, AccountState, Asset, Balance};
use tempfile::SpooledTempFile;

use crate::context::{Context, suggest_local};
use crate::failure::Failure;
use crate::moment::{LocalArg, Moment};
use crate::output::describe::terms;
use crate::output::report::ReportOutput;
use crate::output::table::Table;
use crate::output::{Format, csv, progress, to_object};

/// The last is present only if a listed account is frozen, so that other importers see no change.
const COLUMNS: [&str; 6] = ["account", "balance", "asset", "overdraft", "closed", "frozen"];
/// A list beyond this size moves to a temporary file.
const SPOOL_BYTES_MAX: usize = 1 << 20;
/// The number of rows between checks of the output buffer.
const BATCH_ROWS: u64 = 4_096;

/// `accounts`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl accounts
  bankctl accounts --prefix seller:    # only these, with their total
  bankctl accounts --prefix cash: --max-balance 4.99
  bankctl accounts --at 2026-11-30     # by value date, up to and including that day")]
pub struct AccountsArgs {
    #[command(flatten)]
    local: LocalArg,
    /// Show past balances: at the end of a day (2026-11-30), at a time ("2026-11-30 18:00"), at a relative time (-7d)
    /// or after a block (block:120). A day selects by value date; the other forms select by commit.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = crate::moment::moment)]
    at: Option<Moment>,
    /// Only these accounts: `sales` covers `sales:eu`, and `sales*` also `salestax`.
    #[arg(long, value_name = "PREFIX", allow_hyphen_values = true)]
    prefix: Option<String>,
    /// Only accounts with at least this balance, such as -20 or 5.00, in whichever asset.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    min_balance: Option<String>,
    /// Only accounts with at most this balance.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    max_balance: Option<String>,
}

pub async fn run(context: &mut Context, args: AccountsArgs) -> Result<(), Failure> {
    let prefix = args.prefix.as_deref().map(prefix).transpose()?.unwrap_or_default();
    let balances = balance_range(args.min_balance.as_deref(), args.max_balance.as_deref())?;
    let LocalArg { local } = args.local;
    let (context, at) = context.for_balances(args.at.as_ref(), args.local).await?;
    let format = context.out.format;
    // A table has a section for each asset.
    let mut sections = BTreeMap::<Option<Asset>, Spool>::new();
    let mut add = |row: ScannedAccount| {
        let section = (format == Format::Table).then_some(row.state.asset);
        sections.entry(section).or_insert_with(Spool::new).push(&row);
    };
    let mut implicit = Vec::new();
    let visit = |row: ScannedAccount| {
        if !balances.includes(row.state.balance, row.state.asset.decimals()) {
            return;
        }
        if row.is_implicit {
            implicit.push(row);
        } else {
            add(row);
        }
    };
    let (height, sums) = match at {
        Some(at) => context.node.scan_accounts(&prefix, Some(at), progress("accounts"), visit).await?,
        None => context
            .with_spinner(context.node.scan_accounts(&prefix, None, |_, _| {}, visit))
            .await
            .map_err(suggest_local)?,
    };
    for account in implicit {
        add(account);
    }
    if local {
        context.say_who().await;
    }
    let mut report = ReportOutput::new(context.out, "accounts");
    let written = write(&mut report, format, sections, TrialBalance { height, rows: Vec::new(), sums }).await;
    let result = written.map_err(|error| {
        Failure::internal(format!("cannot buffer the accounts in a temporary file: {error}"))
            .hint("free up space, or set TMPDIR to another directory")
    });
    report.finish(result).await
}

async fn write(
    report: &mut ReportOutput,
    format: Format,
    mut sections: BTreeMap<Option<Asset>, Spool>,
    totals: TrialBalance,
) -> io::Result<()> {
    let body = AccountsBody::from(&totals);
    let mut table = Table::new(["ACCOUNT", ">BALANCE", "", ""]);
    let total = sections.values().map(|spool| spool.rows).sum();
    let mut done = 0;
    let columns = &COLUMNS[..COLUMNS.len() - usize::from(!sections.values().any(|spool| spool.has_frozen))];
    match format {
        Format::Table => {
            for asset in totals.sums.keys() {
                _ = sections.entry(Some(*asset)).or_insert_with(Spool::new);
            }
        }
        Format::Csv => write_row(&mut report.text, columns),
        Format::Json | Format::Jsonl => report.begin_list(&body, "accounts"),
    }
    for (asset, spool) in sections {
        let mut sum: Balance = 0;
        for row in spool.into_rows()? {
            let (name, state, is_frozen) = row?;
            let account = || AccountBody { frozen: is_frozen.then_some(true), ..AccountBody::new(&name, &state) };
            match format {
                Format::Table => {
                    let notes =
                        format!("{}  {}", terms(&state), if is_frozen { "frozen" } else { "" }).trim().to_owned();
                    let cells = [name.to_string(), state.asset.show(state.balance), state.asset.to_string(), notes];
                    table.row(&mut report.text, cells);
                    sum += state.balance;
                }
                Format::Csv => {
                    let row = to_object(account());
                    let row = Vec::from_iter(row.as_object().map(|row| cells(row, csv::audience())));
                    write_rows(&mut report.text, columns, &row);
                }
                Format::Json | Format::Jsonl => report.item(account()),
            }
            done += 1;
            if done % BATCH_ROWS == 0 && !report.advance((done, total)).await {
                return Ok(());
            }
        }
        if let Some(asset) = asset {
            table.row(&mut report.text, ["sum".to_owned(), asset.show(sum), asset.to_string(), String::new()]);
        }
    }
    match format {
        Format::Table => table.flush(&mut report.text),
        Format::Csv => {}
        Format::Json | Format::Jsonl => report.end_object(&body),
    }
    Ok(())
}

/// Accounts that wait to be printed. The node sends a list at its own pace, which a pager would not keep up with.
struct Spool {
    /// A line for each account, or the first error.
    file: io::Result<BufWriter<SpooledTempFile>>,
    rows: u64,
    has_frozen: bool,
}

impl Spool {
    fn new() -> Self {
        Self {
            file: Ok(BufWriter::new(SpooledTempFile::new_in(SPOOL_BYTES_MAX, raftbank_os::file::scratch_dir()))),
            rows: 0,
            has_frozen: false,
        }
    }

    fn push(&mut self, ScannedAccount { account, state, is_frozen, .. }: &ScannedAccount) {
        self.rows += 1;
        self.has_frozen |= is_frozen;
        if let Ok(file) = &mut self.file
            && let Err(error) = writeln!(file, "{account} {is_frozen} {}", hex::encode(state.encode()))
        {
            self.file = Err(error);
        }
    }

    fn into_rows(self) -> io::Result<impl Iterator<Item = io::Result<(Account, AccountState, bool)>>> {
        let mut file = self.file?.into_inner()?;
        file.rewind()?;
        let parse = |line: &str| {
            let (name, rest) = line.split_once(' ')?;
            let (is_frozen, state) = rest.split_once(' ')?;
            let state = AccountState::decode(&hex::decode(state).ok()?).ok()?;
            Some((Account::parse(name).ok()?, state, is_frozen.parse().ok()?))
        };
        Ok(BufReader::new(file).lines().map(move |line| parse(&line?).ok_or_else(|| io::ErrorKind::InvalidData.into())))
    }
}
