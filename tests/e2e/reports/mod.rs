//! History, listings, statements and accounting exports.

mod accounting;
mod history_queries;
mod listing;
mod month_end;
mod pager;
mod presentation;
mod selection;
mod year_end;
