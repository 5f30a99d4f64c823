//! The rules of money: accounts, requests and their outcomes. [`ledger`] executes requests.

pub mod account_state;
pub mod accounts;
pub mod amount;
pub mod asset;
pub mod controls;
pub mod effects;
pub mod hold_lists;
pub mod holds;
pub mod ids;
pub mod ledger;
pub mod lines;
pub mod local_date;
pub mod movement;
pub mod outcome;
pub mod payers;
pub mod refunds;
pub mod registry;
pub mod remainder;
pub mod request;
pub mod rules;
pub mod totals;
pub mod verb;
