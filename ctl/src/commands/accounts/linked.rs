//! `linked`: a payment file as one request.

use std::path::PathBuf;

use clap::Args;
use raftbank_api::{FailKind, WriteOutcome};
use raftbank_client::request;
use raftbank_ledger::{Day, Form, LEGS_MAX, LEGS_MIN, Leg, Money, Request, Step, Transaction};

use super::batch::forecast::Forecast;
use crate::args::{DateArg, IdArg, MemoArg, MetaArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;
use crate::payment_file::{self, Column, FileArgs, PaymentFile, Priced, Row, Schema, at_line};
use crate::{files, submit};

pub const SCHEMA: Schema = Schema {
    columns: &[Column::From, Column::To, Column::Amount, Column::Memo],
    bytes_max: 1 << 20,
    rows_max: LEGS_MAX,
    too_many: "transfers can be linked; if they need not be atomic, use bankctl transfer --batch",
};

/// `linked`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl linked wages.csv --id wages-may       # rows: from,to,amount[,memo]; 2 to 128
  bankctl linked wages.csv --dry-run            # preview the parsed rows
  bankctl linked payouts.csv --from shop        # rows: to,amount[,memo]
  printf 'alice,bob,40\\nbob,carol,15\\n' | bankctl linked -")]
pub struct LinkedArgs {
    /// A CSV file of `from,to,amount[,memo]` (`-`: standard input). A header may name the columns, in any order.
    file: PathBuf,
    /// Applies to rows that have no memo.
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    id: IdArg,
    #[command(flatten)]
    meta: MetaArg,
    #[command(flatten)]
    reading: FileArgs,
}

pub async fn run(context: &mut Context, args: LinkedArgs) -> Result<(), Failure> {
    let file = PaymentFile::read(files::open(&args.file)?, &SCHEMA, &args.reading, None)?;
    for line in file.notes() {
        note(&line);
    }
    let id = args.id.id.as_deref();
    if file.has_column(Column::Id) && id.is_none() && !args.reading.dry_run {
        let message = "linked does not use the column id, so without --id a second run would pay the file again \
                       (nothing was executed)";
        let hint = "give the whole file one id: --id ID; to pay each row under its own id: bankctl transfer --batch";
        return Err(Failure::usage("no_id", message).hint(hint));
    }
    if file.row_count() < LEGS_MIN {
        let count = file.row_count();
        let message = format!(
            "a linked request needs at least {LEGS_MIN} transfers, but the file has {count} (nothing was executed)"
        );
        return Err(
            Failure::usage("too_few_rows", message).hint("for a single transfer: bankctl transfer FROM TO AMOUNT")
        );
    }
    let mut priced = Priced::new(file, &context.node, id).await?;
    let mut rows: Vec<(Row, Money)> = priced.rows()?.collect::<Result<_, _>>()?;
    let date = value_date(&rows, args.date.date)?;
    if let Some(failure) = payment_file::far_date(date, &args.reading) {
        match id {
            // A retry gets its recorded outcome.
            Some(id) if context.node.find(id).await.is_ok() => {}
            _ => return Err(failure),
        }
    }
    for (row, _) in &mut rows {
        row.date = date;
        if row.memo.is_empty() {
            row.memo.clone_from(&args.memo.memo);
        }
    }
    let step = |(row, amount): &(Row, Money)| {
        Step::Transfer(Leg { from: row.from.clone(), to: row.to.clone(), amount: *amount, memo: row.memo.clone() })
    };
    let operation = Transaction::new(rows.iter().map(step).collect(), Vec::new()).into_operation(Form::Linked, None);
    let write = WriteArgs::new(args.id, args.meta, false);
    if args.reading.dry_run {
        let request = submit::build(&write, DateArg { date }, operation)?;
        return preview(context, &priced, &rows, &request).await;
    }
    submit::send(context, write, DateArg { date }, operation).await.map_err(|mut failure| {
        if let Some((row, _)) = failure.culprit.leg.and_then(|leg| rows.get(leg)) {
            failure.message = format!("line {}: {}", row.line, failure.message);
        }
        failure
    })
}

/// Prints the rows and totals, and warns unless the request would be paid now.
async fn preview(context: &Context, priced: &Priced, rows: &[(Row, Money)], whole: &Request) -> Result<(), Failure> {
    let dry_run = context.node.dry_run(whole).await;
    let is_recorded = dry_run.as_ref().is_ok_and(|run| run.written.duplicate);
    for (row, amount) in rows {
        payment_file::print_row(context.out, row, *amount, is_recorded);
    }
    payment_file::print_totals(context.out, priced);
    // A linked request reports only its first refusal, so each row is also dry-run alone.
    if !dry_run.as_ref().is_ok_and(|run| run.written.outcome == WriteOutcome::Committed) {
        let mut alone = Vec::new();
        for (row, amount) in rows {
            let Row { from, to, memo, date, .. } = row.clone();
            let transfer = Leg { from, to, amount: *amount, memo }.into();
            alone.push((row.clone(), request(submit::random_id(), date, transfer)?));
        }
        let predictions = Forecast::new(&context.node).await.of(&alone).await?;
        for ((row, _), prediction) in rows.iter().zip(predictions) {
            prediction.warn(row.line);
        }
    }
    let refused = |code: &str, cause: &str| format!("this would be refused now ({code}): {cause}");
    let warning = match dry_run {
        Ok(run) => match run.written.outcome {
            WriteOutcome::Refused { code, message } => refused(&code, &run.culprit.describe(&message)),
            WriteOutcome::Committed if is_recorded => {
                format!("{} is paid already, and would not be paid again", whole.id)
            }
            WriteOutcome::Committed => return Ok(()),
        },
        Err(error) if matches!(error.kind, FailKind::Refused | FailKind::Usage) => refused(&error.code, &error.message),
        // The preview is about the file, so it also works where the node cannot try the request.
        Err(error) => format!("its id and the balances were not checked: {}", error.message),
    };
    note(&format!("warning: {warning}"));
    Ok(())
}

/// One request has one value date: the rows that state one must agree with each other and with `--date`.
fn value_date(rows: &[(Row, Money)], mut date: Option<Day>) -> Result<Option<Day>, Failure> {
    for (row, _) in rows {
        if let Some((own, other)) = row.date.zip(date).filter(|(own, other)| own != other) {
            let message = format!("linked transfers share one value date, but this row has {own} instead of {other}");
            let hint = "give all rows the same date, or use bankctl transfer --batch";
            return Err(at_line(row.line, Failure::usage("bad_date", message).hint(hint)));
        }
        date = date.or(row.date);
    }
    Ok(date)
}
