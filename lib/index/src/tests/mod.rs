//! Tests of the index, and of the queries on top of it. All run on real segments in a temporary directory.
#![allow(clippy::unwrap_used)]

mod accounts;
mod audit;
mod blinding;
mod chain;
mod counts;
mod crashes;
mod damage;
mod golden;
mod group_filter;
mod hand_over;
mod model;
mod pages;
mod proofs;
mod random;
mod refusals;
mod replayed;
mod reports;
mod search;
mod segments;
mod start;
mod turnover;
mod wallet;
mod worker;

use raftbank_ledger::{Account, Amount, Asset, Money, Operation, Request, RequestId};

const DAY: u64 = 86_400_000;
/// Noon of 30 November 2026 in UTC.
const NOON: u64 = 1_796_040_000_000;

/// How many cases to run, by default and with `RAFTBANK_LONG=1`.
fn cases(default: u64, long: u64) -> u64 {
    if raftbank_codec::hostile::is_long() { long } else { default }
}

fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

fn id(text: &str) -> RequestId {
    RequestId::parse(text).unwrap()
}

pub fn request(name: &str, operation: Operation) -> Request {
    Request::new(id(name), operation).unwrap()
}

fn money(amount: u64) -> Money {
    Amount::new(amount).unwrap().into()
}

fn open(name: &str) -> Operation {
    Operation::Open { account: account(name), asset: Asset::NONE, overdraft: 0 }
}

pub fn credit(name: &str, amount: u64) -> Operation {
    Operation::Credit { account: account(name), amount: money(amount), memo: String::new() }
}
