//! `holds`: lists holds.

use clap::Args;
use raftbank_client::bodies::{HoldBody, HoldsBody};
use raftbank_client::journal::csv::{cells, write_rows};
use raftbank_client::text::write_row;
use raftbank_client::words::counted;
use raftbank_client::{Held, account, when};
use raftbank_ledger::{Account, HoldPart, Pending};
use serde_json::{Value, json};

use crate::context::Context;
use crate::failure::Failure;
use crate::moment::LocalArg;
use crate::output::report::ReportOutput;
use crate::output::{Format, csv, describe, note, table, to_object};

/// The row limit of the table; the other formats list all holds.
const SHOWN_MAX: usize = 1_000;
const COLUMNS: [&str; 8] = ["id", "from", "to", "amount", "asset", "expires", "status", "not_by"];

/// `holds`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl holds\n  bankctl holds alice\n  bankctl holds --json")]
pub struct HoldsArgs {
    /// Only holds from or to this account.
    #[arg(allow_hyphen_values = true)]
    account: Option<String>,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: HoldsArgs) -> Result<(), Failure> {
    let account = args.account.as_deref().map(account).transpose()?;
    let context = context.caught_up(None, args.local).await?;
    if context.out.format == Format::Table {
        return print_table(&context, account.as_ref()).await;
    }
    let mut report = ReportOutput::new(context.out, "holds");
    let result = write_all(&mut report, &context, account.as_ref()).await;
    report.finish(result).await
}

/// Writes page after page, for programs.
async fn write_all(report: &mut ReportOutput, context: &Context, account: Option<&Account>) -> Result<(), Failure> {
    let format = context.out.format;
    let name = account.map(ToString::to_string);
    let mut page = context.node.held(name.clone(), None).await?;
    match format {
        Format::Csv => write_row(&mut report.text, &COLUMNS),
        // The height is that of the last page.
        Format::Json if page.next.is_some() => report.begin_list(json!({ "account": name }), "pending"),
        Format::Json => report.begin_list(HoldsBody::new(&page, account), "pending"),
        Format::Jsonl | Format::Table => {}
    }
    loop {
        for (id, pending) in page.rows.drain(..) {
            let hold = HoldBody::new(&id, &pending);
            match format {
                Format::Json => report.item(hold),
                Format::Csv => {
                    let rows: Vec<_> = by_payer(&hold, &pending).into_iter().map(to_object).collect();
                    let rows = rows.iter().filter_map(Value::as_object).map(|row| cells(row, csv::audience()));
                    write_rows(&mut report.text, &COLUMNS, &rows.collect::<Vec<_>>());
                }
                Format::Jsonl | Format::Table => {
                    let mut object = to_object(hold);
                    object["height"] = page.height.into();
                    report.json_line(object);
                }
            }
        }
        if page.next.is_none() || !report.advance((0, 0)).await {
            break;
        }
        page = context.node.held(name.clone(), page.next).await?;
    }
    if format == Format::Json {
        report.end_object(HoldsBody::new(&page, account));
    }
    Ok(())
}

/// A row for each account that a hold reserves from, so that a spreadsheet can add up the amounts by payer.
fn by_payer(hold: &HoldBody, pending: &Pending) -> Vec<HoldBody> {
    let row = |part: HoldPart| {
        let amount = pending.amount.with_units(part.amount)?.number();
        Some(HoldBody { from: part.account.to_string(), amount, sources: None, ..hold.clone() })
    };
    pending.parts().filter_map(row).collect()
}

async fn print_table(context: &Context, account: Option<&Account>) -> Result<(), Failure> {
    let mut rows = Vec::new();
    let mut after = None;
    let Held { height, time_ms, .. } = loop {
        let mut page = context.node.held(account.map(ToString::to_string), after).await?;
        rows.append(&mut page.rows);
        after = page.next.take();
        if after.is_none() || rows.len() > SHOWN_MAX {
            break page;
        }
    };
    let more = if rows.len() > SHOWN_MAX { "; truncated, use -o json to list all" } else { "" };
    rows.truncate(SHOWN_MAX);
    let cells = rows.iter().map(|(id, pending)| {
        let Pending { from, to, amount, expires_ms, status, not_by, posted, .. } = pending;
        let notes = [
            Some(status.code().to_owned()),
            from.are_several().then(|| describe::held_parts(pending)),
            (*posted > 0).then(|| format!("{} captured so far", amount.asset.tell((*posted).into()))),
            not_by.as_ref().map(|author| format!("needs approval by someone other than {author}")),
        ];
        let status = notes.into_iter().flatten().collect::<Vec<_>>().join(", ");
        [id.to_string(), from.to_string(), to.to_string(), amount.to_string(), when::local(*expires_ms), status]
    });
    context.out.tell(&table(["ID", "FROM", "TO", ">AMOUNT", "EXPIRES", "STATUS"], cells));
    note(&format!("{} at height {height}, {}{more}", counted(rows.len(), "open hold"), when::local(time_ms)));
    Ok(())
}
