//! The requests of simulated clients: every verb, on few names, so that refusals and conflicts are common.

use raftbank_api::{Consistency, NodeRequest, StateQuery};
use raftbank_ledger::{
    Account, Amount, Asset, Author, Day, Engine, Genesis, GenesisAccount, Leg, Money, Number, OVERDRAFT_UNLIMITED,
    Operation, Original, Request, RequestId,
};

use crate::members::founders;
use crate::simulators::kernel::Rng;

/// Accounts `a0` to `a7`. The even ones hold euros and the odd ones gold.
pub(super) const ACCOUNTS: u64 = 8;
/// How many of them the genesis file opens.
const OPENED: u64 = 6;
/// How many of those start with money.
const FUNDED: u64 = 4;
/// Their balance, in the smallest unit.
const BALANCE: i128 = 1_000;
/// Keys `k0`, `k1`, …
const KEYS: u64 = 3;
/// The initial assets, with their decimals.
const ASSETS: [(&str, u8); 2] = [("EUR", 2), ("GOLD", 0)];
/// Assets that may be added later, and one that never can.
const OTHER_ASSETS: [(&str, u8); 3] = [("CHF", 2), ("CHF", 3), ("EUR", 3)];

/// The genesis file of a cluster of this size.
pub fn genesis(members: usize, difficulty: u8) -> Genesis {
    let open = |number| {
        let asset = asset_of(number);
        let balance = if number < FUNDED { BALANCE } else { 0 };
        let open = GenesisAccount::new(account(number), Number::Text(asset.show(balance)));
        GenesisAccount { asset: Some(asset.to_string()), ..open }
    };
    Genesis {
        time_zone: None,
        name: "sim".to_owned(),
        salt: "salt".to_owned(),
        members: founders(members),
        difficulty,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1_000,
        assets: ASSETS.map(|(code, decimals)| (code.to_owned(), decimals)).into(),
        accounts: (0..OPENED).map(open).collect(),
        transfers: Vec::new(),
    }
}

/// An account by its number.
pub fn account(number: u64) -> Account {
    Account::parse(&format!("a{number}")).expect("a valid name")
}

fn asset((code, decimals): (&str, u8)) -> Asset {
    Asset::new(code, decimals).expect("a valid code")
}

/// An account's usual asset.
pub(super) fn asset_of(number: u64) -> Asset {
    asset(ASSETS[number as usize % ASSETS.len()])
}

/// Mostly `usual`, and sometimes another asset.
fn usual_asset(rng: &mut Rng, usual: Asset) -> Asset {
    match rng.below(40) {
        0 => asset(rng.pick(&OTHER_ASSETS)),
        1 => asset(rng.pick(&ASSETS)),
        _ => usual,
    }
}

pub(super) fn any_account(rng: &mut Rng) -> Account {
    account(rng.below(ACCOUNTS))
}

/// Two accounts, mostly of one asset, and an amount of it.
pub(super) fn payment(rng: &mut Rng) -> (Account, Account, Money) {
    let from = rng.below(ACCOUNTS);
    let further = if rng.chance(900) { 2 * rng.range(1, ACCOUNTS / 2 - 1) } else { rng.below(ACCOUNTS) };
    (account(from), account((from + further) % ACCOUNTS), money(rng, from))
}

/// A small payment between two funded accounts of one asset, which is seldom refused.
pub(super) fn affordable(rng: &mut Rng) -> (Account, Account, Money) {
    let from = rng.below(FUNDED);
    let amount = Amount::new(rng.range(20, 100)).expect("above zero");
    (account(from), account((from + 2) % FUNDED), Money { amount, asset: asset_of(from) })
}

/// An amount for the account with this number.
pub(super) fn money(rng: &mut Rng, number: u64) -> Money {
    let amount = match rng.below(20) {
        0 => i64::MAX as u64,
        1..4 => rng.range(500, 3_000),
        _ => rng.range(1, 200),
    };
    Money { amount: Amount::new(amount).expect("above zero"), asset: usual_asset(rng, asset_of(number)) }
}

/// An account, its asset and its overdraft limit.
pub(super) fn terms(rng: &mut Rng) -> (Account, Asset, u64) {
    let number = rng.below(ACCOUNTS);
    (account(number), usual_asset(rng, asset_of(number)), rng.pick(&[0, 0, 0, 100, 1_000, OVERDRAFT_UNLIMITED]))
}

/// No author, a numeric uid, or one of two names.
pub fn author(rng: &mut Rng) -> Option<Author> {
    Author::parse(rng.pick(&["", "uid:7", "ann", "ann", "ben", "ben"])).ok()
}

/// Up to two weeks away from the simulated day, or a year later: some of those are too far ahead.
pub(super) fn any_day(rng: &mut Rng) -> Option<Day> {
    Day::new(rng.pick(&[2023, 2023, 2024]), 11, rng.range(1, 30) as u32)
}

/// Every n-th request of a client is usually a hold, so that captures and voids can find holds by number.
const HOLD_EVERY: u64 = 5;

/// A client's write with this number. `prefix` starts all ids of that client. If `old` is a payment, the write may
/// refund it.
pub fn write(rng: &mut Rng, prefix: &str, number: u64, old: Option<&Request>) -> Request {
    let memo = String::new();
    let operation = match rng.below(36) {
        _ if number % HOLD_EVERY == 2 && rng.chance(800) => {
            let (from, to, amount) = payment(rng);
            let timeout_ms = rng.pick(&[1, 100, 1_000, 5_000, 60_000]);
            let four_eyes = rng.chance(300);
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
        }
        0..2 => {
            let (account, asset, overdraft) = terms(rng);
            Operation::Open { account, asset, overdraft }
        }
        2 => {
            let (account, asset, overdraft) = terms(rng);
            Operation::Overdraft { account, asset, overdraft }
        }
        3 => Operation::Close { account: any_account(rng) },
        4 if rng.chance(100) => Operation::Asset(asset(rng.pick(&OTHER_ASSETS))),
        verb @ 4..8 => {
            let number = rng.below(ACCOUNTS);
            let account = account(number);
            let amount = money(rng, number);
            if verb < 6 {
                Operation::Credit { account, amount, memo }
            } else {
                Operation::Debit { account, amount, memo }
            }
        }
        8..10 => {
            let reserved = if number.is_multiple_of(2) { "raftbank/k0" } else { "raftbank/settings/k0" };
            let key = if rng.chance(950) { format!("k{}", rng.below(KEYS)) } else { reserved.to_owned() };
            let key = key.into_bytes();
            let value = vec![rng.below(256) as u8; rng.pick(&[0, 1, 40, 400])];
            Operation::Put { key, value }
        }
        10..13 => {
            let legs = rng.range(2, 5);
            let leg = |rng: &mut Rng| {
                let (from, to, amount) = payment(rng);
                Leg { from, to, amount, memo: String::new() }
            };
            Operation::Linked { legs: (0..legs).map(|_| leg(rng)).collect() }
        }
        13..20 => {
            let nearby = (number / HOLD_EVERY).saturating_sub(rng.below(3)) * HOLD_EVERY + 2;
            let pending = id(prefix, nearby);
            if rng.chance(500) {
                Operation::Void { pending }
            } else {
                let amount = if rng.chance(500) { None } else { Some(payment(rng).2) };
                Operation::Post { pending, amount, memo }
            }
        }
        verb => match old.filter(|_| verb < 24).and_then(|old| refund(rng, old)) {
            Some(refund) => refund,
            None => {
                let (from, to, amount) = payment(rng);
                Operation::Transfer { from, to, amount, memo }
            }
        },
    };
    let date = if operation.moves_money() && rng.chance(100) { any_day(rng) } else { None };
    let request = Request::new(id(prefix, number), operation).and_then(|request| request.dated(date));
    request.expect("within the bounds").by(author(rng))
}

/// A full or partial refund. `None` if `old` is not a payment.
fn refund(rng: &mut Rng, old: &Request) -> Option<Operation> {
    let amount = match &old.operation {
        Operation::Transfer { amount, .. }
        | Operation::Credit { amount, .. }
        | Operation::Debit { amount, .. }
        | Operation::Pending { amount, .. } => {
            let whole = amount.amount.get();
            let part = if rng.chance(500) { whole } else { rng.range(1, whole) };
            Some(Money { amount: Amount::new(part).expect("above zero"), ..*amount })
        }
        Operation::Linked { .. } => None,
        _ => return None,
    };
    // Sometimes misquote the original, which must be refused.
    let date = if old.operation.moves_money() && rng.chance(50) { any_day(rng) } else { old.date };
    let original = Original { date, ..Original::of(old) };
    Some(Operation::Reverse { original: Box::new(original), amount, memo: String::new() })
}

pub(super) fn id(prefix: &str, number: u64) -> RequestId {
    RequestId::parse(&format!("{prefix}{number}")).expect("a valid id")
}

/// A read.
pub fn read(rng: &mut Rng, local: bool, timeout_ms: u32) -> NodeRequest {
    let query = match rng.below(10) {
        // Stands for a listing of all accounts, which the daemon serves once the node has answered this.
        0..2 => StateQuery::Height,
        2..4 => StateQuery::Get(format!("k{}", rng.below(KEYS)).into_bytes()),
        _ => StateQuery::Account { account: any_account(rng).as_str().to_owned(), with_metadata: false },
    };
    NodeRequest::read(query, if local { Consistency::Local } else { Consistency::Linearizable }).within(timeout_ms)
}
