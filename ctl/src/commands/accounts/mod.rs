//! Accounts and transfers: the commands that open accounts, move money and show balances.

pub mod balance;
pub mod batch;
pub mod controls;
pub mod draw;
pub mod get;
pub mod linked;
pub mod list;
pub mod refund;
pub mod time_zone;
pub mod totals;
pub mod transaction;
pub mod transfer;
pub mod writes;
