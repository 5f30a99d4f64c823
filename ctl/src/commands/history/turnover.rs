//! `turnover`: money in and out of the accounts under a prefix, in a span of days.

use std::collections::BTreeMap;

use clap::Args;
use raftbank_api::{TURNOVER_ROWS_MAX, TurnoverGroup};
use raftbank_client::bodies::{TurnoverBody, TurnoverRowBody};
use raftbank_client::words::{counted, listed};
use raftbank_client::{NodeClient, TurnoverReport, TurnoverRow, account, count_accounts, prefix};
use raftbank_ledger::{Asset, Balance};

use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, Moment, SpanArg, day};
use crate::output::report::ReportOutput;
use crate::output::table::Table;
use crate::output::{Format, csv, progress};

/// `turnover`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Payments count on their value date. A payment between two of the selected accounts counts as money out and as money \
in. Rows whose figures are all zero are left out.

Examples:
  bankctl turnover sales: --from 2026-11-01 --to 2026-11-30
  bankctl turnover --account shop --group month
  bankctl turnover sales --exclude retained    # without the closing entries
  bankctl -o csv turnover --account customer:ada --group counterpart")]
pub struct TurnoverArgs {
    /// Selects the accounts: `sales` covers `sales:eu`, `sales*` also `salestax`, and '*' all accounts.
    #[arg(allow_hyphen_values = true, required_unless_present = "account")]
    prefix: Option<String>,
    /// Exactly this account, in place of a prefix.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true, conflicts_with = "prefix")]
    account: Option<String>,
    /// Leave out the movements to and from this account, such as closing entries. Repeat the flag for several.
    #[arg(long, value_name = "ACCOUNT", allow_hyphen_values = true)]
    exclude: Vec<String>,
    /// The first day, such as 2026-11-01. Default: the start of the ledger.
    #[arg(long, value_name = "DAY", allow_hyphen_values = true, value_parser = day)]
    from: Option<Moment>,
    /// The last day, inclusive. Default: today, or the first day if that is later.
    #[arg(long, value_name = "DAY", allow_hyphen_values = true, value_parser = day)]
    to: Option<Moment>,
    /// One row for each account, day, month or counterpart. Only accounts have an opening and a closing balance.
    #[arg(long, value_name = "GROUP", default_value = "account", value_parser = group)]
    group: TurnoverGroup,
    #[command(flatten)]
    local: LocalArg,
}

fn group(name: &str) -> Result<TurnoverGroup, &'static str> {
    name.parse().map_err(|_| "expected account, day, month or counterpart")
}

pub async fn run(context: &mut Context, args: TurnoverArgs) -> Result<(), Failure> {
    let only = args.account.as_deref().map(account).transpose()?;
    let prefix = prefix(args.account.as_deref().or(args.prefix.as_deref()).unwrap_or_default())?;
    let (context, calendar) = context.for_report(None, args.local).await?;
    let span = SpanArg { from: args.from, to: args.to }.on(&calendar)?;
    let mut report = TurnoverReport::new(prefix, span, args.group, &calendar)?;
    if let Some(only) = &only {
        // An account that does not exist is an error, and not an empty report.
        context.node.account_details(only, true).await?;
        report.patterns = vec![only.to_string()];
    }
    for name in &args.exclude {
        let excluded = account(name)?;
        context.node.account_details(&excluded, true).await?;
        report.excluded.push(excluded);
    }
    let mut output = ReportOutput::new(context.out, "rows");
    let result = write(&mut output, context.out.format, &context.node, &report, args.account).await;
    output.finish(result).await
}

async fn write(
    output: &mut ReportOutput,
    format: Format,
    node: &NodeClient,
    report: &TurnoverReport,
    only: Option<String>,
) -> Result<(), Failure> {
    let read = async |after: Option<&str>| {
        node.turnover(report, after, TURNOVER_ROWS_MAX as usize, progress("accounts")).await
    };
    let mut page = read(None).await?;
    let count = count_accounts(node, report, page.height).await?;
    let mut frame = TurnoverBody::new(report, page.height, &[], None);
    frame.account = only;
    frame.accounts = Some(count);
    let mut table = TurnoverTable::new(report.group);
    match format {
        Format::Table => {
            let from = report.from.map_or("the start".to_owned(), |day| day.to_string());
            let whose = match &frame.account {
                Some(account) => format!("account {account}"),
                None => format!("{} ({})", report.prefix.patterns().join(" and "), counted(count, "account")),
            };
            let names: Vec<_> = report.excluded.iter().map(ToString::to_string).collect();
            let without = if names.is_empty() { String::new() } else { format!(", leaving out {}", listed(&names)) };
            output.text += &format!("{whose}, by value date, from {from} through {}{without}:\n", report.to);
        }
        Format::Csv => report.write_csv_header(&mut output.text),
        Format::Json | Format::Jsonl => output.begin_list(&frame, "rows"),
    }
    loop {
        for row in &page.rows {
            match format {
                Format::Table => table.row(&mut output.text, row),
                Format::Csv => report.write_csv_row(&mut output.text, row, csv::audience()),
                Format::Json | Format::Jsonl => output.item(TurnoverRowBody::new(report.group, row)),
            }
        }
        let Some(next) = page.next else { break };
        if !output.advance((0, 0)).await {
            return Ok(());
        }
        page = read(Some(&next)).await?;
    }
    match format {
        Format::Table => table.finish(&mut output.text),
        Format::Csv => {}
        Format::Json | Format::Jsonl => output.end_object(&frame),
    }
    Ok(())
}

/// Opening balance, money in, money out and closing balance.
type Figures = [Option<Balance>; 4];

/// The rows as text, with a sum for each asset.
struct TurnoverTable {
    table: Table<6>,
    sums: BTreeMap<Asset, Figures>,
}

impl TurnoverTable {
    fn new(group: TurnoverGroup) -> Self {
        let name = group.name().to_uppercase();
        let header = match group {
            TurnoverGroup::Account => [&name, ">OPENING", ">IN", ">OUT", ">CLOSING", ""],
            _ => [&name, ">IN", ">OUT", "", "", ""],
        };
        Self { table: Table::new(header), sums: BTreeMap::new() }
    }

    fn row(&mut self, out: &mut String, row: &TurnoverRow) {
        let figures = [row.opening, Some(row.money_in), Some(row.money_out), row.closing()];
        for (sum, units) in self.sums.entry(row.asset).or_default().iter_mut().zip(figures) {
            *sum = units.map(|units| units + sum.unwrap_or(0));
        }
        self.table.row(out, cells(&row.key, row.asset, figures));
    }

    fn finish(mut self, out: &mut String) {
        if self.sums.is_empty() {
            return out.push_str("nothing to report for this prefix and these days\n");
        }
        for (asset, figures) in self.sums {
            self.table.row(out, cells("sum", asset, figures));
        }
        self.table.flush(out);
    }
}

fn cells(key: &str, asset: Asset, figures: Figures) -> [String; 6] {
    let figures = figures.into_iter().flatten().map(|units| asset.show(units));
    let mut cells = [key.to_owned()].into_iter().chain(figures).chain([asset.to_string()]);
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}
