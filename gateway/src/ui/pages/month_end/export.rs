//! The export of the journal for accounting programs.

use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use raftbank_client::journal::{AccountTypes, Audience};
use raftbank_client::ledger::Day;
use serde::Deserialize;

use crate::api::export::{Format, export_body};
use crate::problem::Problem;
use crate::ui::shared::document::{self, file_name};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::layout::page;
use crate::ui::shared::month::{date_range, days_in_name, span, true_end};
use crate::ui::shared::session::Visitor;

/// The form does not offer the last one, which is for auditors.
const FORMATS: [(&str, &str, Format); 4] = [
    ("csv", "CSV", Format::Csv),
    ("hledger", "hledger", Format::Hledger),
    ("beancount", "Beancount", Format::Beancount),
    ("chain", "Chain", Format::Chain),
];

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Export {
    format: String,
    from: String,
    to: String,
    /// Rules, separated by spaces or commas.
    account_type: String,
}

/// The section of the month-end page.
pub fn section(first: Option<Day>, last: Day) -> Markup {
    let from = first.map(|day| day.to_string()).unwrap_or_default();
    form(&Export { from, to: last.to_string(), ..Export::default() }, None)
}

fn form(Export { format, from, to, account_type }: &Export, mistake: Option<&Mistake>) -> Markup {
    let [formats @ .., _] = FORMATS.map(|(code, label, _)| (code.to_owned(), label.to_owned()));
    html! { section.card {
        h2 { "Export the journal" }
        form.inline action="/export" {
            (Field::new("from", "From", Kind::Date, from, mistake))
            (Field::new("to", "To", Kind::Date, to, mistake))
            (Field::new("format", "Format", Kind::Choice(formats.into()), format, mistake))
            (Field::new("account_type", "Account types", Kind::Name, account_type, mistake).placeholder("sales=income"))
            button { "Download" }
        }
        p.faint {
            "A range that passes today ends today. "
            "For a balance sheet and an income statement in hledger or Beancount, list prefixes with their types: "
            "asset, liability, equity, income or expense. Other accounts become liabilities. "
            "A journal starts with opening balances, so limit an income statement to the same dates."
        }
    } }
}

pub async fn download(visitor: Visitor, Params(export): Params<Export>) -> Result<Response, Problem> {
    visitor.caller.see_all()?;
    let read = || {
        let rules = export.account_type.split([' ', ',']).filter(|rule| !rule.is_empty());
        let format = FORMATS.into_iter().find(|(code, ..)| *code == export.format);
        let (.., format) = format.ok_or_else(|| Mistake::new("format", "choose a format"))?;
        Ok((format, date_range(&export.from, &export.to)?, AccountTypes::parse(rules).in_field("account_type")?))
    };
    let (format, (first, last), types) = match read() {
        Ok(read) => read,
        Err(mistake) => {
            let page = page(&visitor, "/month-end", "Month-end", &form(&export, Some(&mistake)));
            return Ok((mistake.problem.code(), page).into_response());
        }
    };
    let span = span(first, last);
    let name = file_name(&["journal", &days_in_name(first, true_end(&visitor.calendar, span))], format.extension());
    Ok(document::download(&name, export_body(visitor.caller, format, span, types, Audience::Spreadsheet).await?))
}
