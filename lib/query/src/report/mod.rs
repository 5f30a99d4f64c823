//! Serves one page of a report. See [`raftbank_api::ReportQuery`] for the protocol.
//!
//! Every field of a request is untrusted, its cursor included. A cursor only says where a walk over the span starts,
//! so no value makes a page read outside the span or beyond its height.

mod accounts;
mod budget;
mod chart;
mod history;
mod payments;
mod postings;
mod refunded;
mod statement;
mod unmoved;
mod walk;

use raftbank_api::{ApiError, NodeReply, ReportPart, ReportQuery, ReportReply, ReportRows};
use raftbank_ledger::Account;

pub use self::history::history_page;
use crate::span::Span;
use crate::{Error, Sink, Source};

/// The contents of a page, and the page that follows it.
type Page = (ReportRows, Option<ReportPart>);

pub fn page(source: &impl Source, query: &ReportQuery, sink: &impl Sink) -> Result<NodeReply, Error> {
    let height = query.height.unwrap_or(source.head());
    ApiError::unless_reached(source.head(), height).map_err(Error::Rejected)?;
    let bounds = Span { from: query.from, to: query.to }.bounds(source, height)?;
    let (rows, next) = match &query.part {
        ReportPart::Statement { account, filter, start, with_chart } => {
            let account = Account::parse(account)?;
            statement::figures(&postings::Scope::new(source, &account, bounds, *filter)?, *start, *with_chart, sink)?
        }
        ReportPart::Postings(page) => {
            let account = Account::parse(&page.account)?;
            postings::page(&postings::Scope::new(source, &account, bounds, page.filter)?, page, sink)?
        }
        ReportPart::Payments(page) => payments::page(source, bounds, page, sink)?,
        ReportPart::OtherRequests(page) => payments::other_requests(source, bounds, page, sink)?,
        ReportPart::Accounts { after } => {
            accounts::page(source, bounds, after.as_deref().map(Account::parse).transpose()?.as_ref(), sink)?
        }
    };
    Ok(NodeReply::Report(Box::new(ReportReply { height, rows, next })))
}
