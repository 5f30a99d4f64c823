//! A turnover as JSON and as CSV.

use raftbank_api::TurnoverGroup;

use crate::journal::Audience;
use crate::text::{cell, text_cell, write_row};
use crate::{TurnoverReport, TurnoverRow};

bodies! {
    /// The sums of one group in one asset. It has the field that is named after the report's `group`.
    #[non_exhaustive]
    struct TurnoverRowBody {
        /// Money in.
        #[serde(rename = "in")]
        money_in: String,
        /// Money out, as a positive number.
        #[serde(rename = "out")]
        money_out: String,
        ;
        /// The account.
        account: String,
        /// The value date, such as `2026-11-30`.
        day: String,
        /// The month of the value dates, such as `2026-11`.
        month: String,
        /// The account that paid the money in, and received the money out.
        counterpart: String,
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// For an account: its balance before the first day.
        opening: String,
        /// For an account: its balance at the end of the last day.
        closing: String,
    }

    /// Money in and out of the accounts under a prefix, by value date.
    #[non_exhaustive]
    struct TurnoverBody {
        /// The prefix.
        prefix: String,
        /// The first day, or `null` for the start of the ledger.
        from: Option<String>,
        /// The last day.
        to: String,
        /// `account`, `day`, `month` or `counterpart`.
        group: String,
        /// Height of the last block that counts.
        height: u64,
        /// Sorted by group and asset. A row whose figures are all zero is left out.
        rows: Vec<TurnoverRowBody>,
        /// Cursor for the next page, or `null` on the last.
        next: Option<String>,
        ;
        /// The account, if exactly one was asked for. `prefix` is then its name.
        account: String,
        /// How many accounts were summed, including those whose money has not moved. Only on the first page.
        accounts: u64,
    }
}

impl TurnoverRowBody {
    /// Builds the body of a row.
    pub fn new(group: TurnoverGroup, row: &TurnoverRow) -> Self {
        let key = |of: TurnoverGroup| (of == group).then(|| row.key.clone());
        let show = |units| row.asset.show(units);
        Self {
            money_in: show(row.money_in),
            money_out: show(row.money_out),
            account: key(TurnoverGroup::Account),
            day: key(TurnoverGroup::Day),
            month: key(TurnoverGroup::Month),
            counterpart: key(TurnoverGroup::Counterpart),
            asset: super::code(row.asset),
            opening: row.opening.map(show),
            closing: row.closing().map(show),
        }
    }
}

impl TurnoverBody {
    /// Builds the body of a page.
    pub fn new(report: &TurnoverReport, height: u64, rows: &[TurnoverRow], next: Option<String>) -> Self {
        Self {
            prefix: report.prefix.to_string(),
            from: report.from.map(|day| day.to_string()),
            to: report.to.to_string(),
            group: report.group.name().to_owned(),
            height,
            rows: rows.iter().map(|row| TurnoverRowBody::new(report.group, row)).collect(),
            account: None,
            accounts: None,
            next,
        }
    }
}

impl TurnoverReport {
    /// Appends the header of its CSV file.
    pub fn write_csv_header(&self, out: &mut String) {
        match self.group {
            TurnoverGroup::Account => write_row(out, &["account", "asset", "opening", "in", "out", "closing"]),
            group => write_row(out, &[group.name(), "asset", "in", "out"]),
        }
    }

    /// Appends one of its rows as CSV.
    pub fn write_csv_row(&self, out: &mut String, row: &TurnoverRow, audience: Audience) {
        let key = match audience {
            // A spreadsheet would take the month for its first day.
            Audience::Spreadsheet if self.group != TurnoverGroup::Day => text_cell(&row.key),
            _ => cell(&row.key),
        };
        let figures = [row.opening, Some(row.money_in), Some(row.money_out), row.closing()];
        let figures = figures.into_iter().flatten().map(|units| row.asset.show(units));
        write_row(out, &[key, row.asset.code().to_owned()].into_iter().chain(figures).collect::<Vec<_>>());
    }
}
