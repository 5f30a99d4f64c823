//! Tests of the ledger's rules and formats. This file has their fixtures: a small ledger, and helpers that act as its
//! leader.
#![cfg(test)]
#![allow(clippy::unwrap_used)]

mod amounts;
mod archive;
mod attestations;
mod blame;
mod blinding;
mod block_tree;
mod chain;
mod controls;
mod costs;
mod draws;
mod force;
mod format;
mod generator;
mod history;
mod hold_changes;
mod holds;
mod hostile;
mod levels;
mod limits;
mod lines;
mod member_list;
mod members;
mod merkle_tree;
mod mining;
mod model;
mod money;
mod movement_tree;
mod onboarding;
mod properties;
mod resolving;
mod rules;
mod several_payers;
mod state_tree;
mod transaction_format;
mod transactions;
mod wallet;
mod wallet_format;

use std::collections::BTreeMap;

use proptest::prelude::*;
use raftbank_ledger::*;

fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

fn amount(value: u64) -> Money {
    Amount::new(value).unwrap().into()
}

fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).unwrap(), operation).unwrap()
}

fn open(name: &str) -> Operation {
    Operation::Open { account: account(name), asset: Asset::NONE, overdraft: 0 }
}

fn credit(name: &str, value: u64) -> Operation {
    Operation::Credit { account: account(name), amount: amount(value), memo: String::new() }
}

fn debit(name: &str, value: u64) -> Operation {
    Operation::Debit { account: account(name), amount: amount(value), memo: String::new() }
}

fn transfer(from: &str, to: &str, value: u64) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount: amount(value), memo: "rent".into() }
}

fn put(key: &str, value: &str) -> Operation {
    Operation::Put { key: key.into(), value: value.into() }
}

/// The keys of the worked example in `formats.md`. The private keys are 32 bytes of 1, 2 and 3.
const KEYS: [&str; 3] = [
    "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c",
    "8139770ea87d175f56a35466c34c7ecccb8d8a91b4ee37a25df60f5b8fc9b394",
    "ed4928c628d1c2c6eae90338905995612959273a5c63f93636c14614ac8737d1",
];

fn member(name: &str, key: u8) -> (NodeName, MemberKey) {
    (NodeName::parse(name).unwrap(), MemberKey([key; 32]))
}

fn genesis() -> Genesis {
    Genesis {
        time_zone: None,
        name: "test".into(),
        salt: "pepper".into(),
        members: (["n1", "n2", "n3"].into_iter().zip(KEYS))
            .map(|(name, key)| (NodeName::parse(name).unwrap(), key.parse().unwrap()))
            .collect(),
        difficulty: 4,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1_000,
        assets: BTreeMap::new(),
        accounts: vec![GenesisAccount::new(account("alice"), 100), GenesisAccount::new(account("bob"), 0)],
        transfers: vec![GenesisTransfer { from: account("alice"), to: account("bob"), amount: 40.into() }],
    }
}

fn fresh() -> State {
    let (mut state, _) = State::new(&genesis().block().unwrap()).unwrap();
    state.set_secret(Seed([7; 16]));
    state
}

fn leg(from: &str, to: &str, value: u64) -> Leg {
    Leg { from: account(from), to: account(to), amount: amount(value), memo: "leg".into() }
}

fn pending(from: &str, to: &str, value: u64, timeout_ms: u64) -> Operation {
    let from = account(from);
    let to = account(to);
    let amount = amount(value);
    Operation::Pending { from, to, amount, timeout_ms, memo: "hold".into(), four_eyes: false }
}

/// A value of 0 posts the whole hold.
fn post(id: &str, value: u64) -> Operation {
    Operation::Post {
        pending: RequestId::parse(id).unwrap(),
        amount: Amount::new(value).ok().map(Money::from),
        memo: String::new(),
    }
}

fn void(id: &str) -> Operation {
    Operation::Void { pending: RequestId::parse(id).unwrap() }
}

/// The amount of an operation that moves or reserves money in a single transfer.
fn single_payment(operation: &Operation) -> Option<Money> {
    match operation {
        Operation::Transfer { amount, .. }
        | Operation::Pending { amount, .. }
        | Operation::Credit { amount, .. }
        | Operation::Debit { amount, .. } => Some(*amount),
        _ => None,
    }
}

/// Executes, mines and commits a batch as a leader would.
fn push(state: &mut State, batch: Vec<Request>) -> (Block, Vec<Decision>) {
    push_at(state, 2_000, batch)
}

/// [`push`] at a given time.
fn push_at(state: &mut State, time_ms: u64, batch: Vec<Request>) -> (Block, Vec<Decision>) {
    let executed = state.execute(batch, time_ms);
    let header = executed.seal(state, 3, NodeName::parse("n2").unwrap());
    let nonce = pow::mine(&header, 0, 1 << 20).unwrap();
    let block = executed.block(Header { nonce, ..header });
    let decisions = executed.decisions.clone();
    state.commit(executed, &block.header).unwrap();
    (block, decisions)
}

/// Replays the genesis block and these blocks.
fn replayed(blocks: &[Block]) -> Result<State, Violation> {
    let (mut replay, _) = Replay::new(&genesis().block().unwrap(), 7)?;
    for block in blocks {
        replay.push(block).map(drop)?;
    }
    replay.finish()
}

/// Compares tip, log tree, members, balances, values, holds and ids.
fn assert_same(one: &State, other: &State) {
    assert_eq!((one.tip(), one.log(), one.pendings()), (other.tip(), other.log(), other.pendings()));
    assert_eq!(one.members(), other.members());
    assert!(one.accounts().eq(other.accounts()));
    assert!(one.values().eq(other.values()));
    assert!(one.ids() == other.ids());
}

fn outcomes(decisions: &[Decision]) -> Vec<&'static str> {
    decisions
        .iter()
        .map(|decision| match decision {
            Decision::Included { outcome, .. } => outcome.code(),
            Decision::Duplicate { .. } => "duplicate",
            Decision::IdReused => "id_reused",
        })
        .collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn any_operation() -> impl Strategy<Value = Operation> {
    let name = || (0_u8..5).prop_map(|n| ["alice", "bob", "carol", "dave", "world"][usize::from(n)]);
    prop_oneof![
        name().prop_map(open),
        (name(), name(), 1_u64..80).prop_map(|(from, to, value)| transfer(from, to, value)),
        (name(), 1_u64..80).prop_map(|(name, value)| credit(name, value)),
        (name(), 1_u64..80).prop_map(|(name, value)| debit(name, value)),
        ("[a-c]", "[a-z]{0,5}").prop_map(|(key, value)| put(&key, &value)),
        prop::collection::vec((name(), name(), 1_u64..40), LEGS_MIN..5).prop_map(|legs| Operation::Linked {
            legs: legs.into_iter().map(|(from, to, value)| leg(from, to, value)).collect(),
        }),
        (name(), name(), 1_u64..80, 1_u64..50)
            .prop_map(|(from, to, value, timeout_ms)| pending(from, to, value, timeout_ms)),
        ("id[0-9]{1,2}", 0_u64..80).prop_map(|(id, value)| post(&id, value)),
        "id[0-9]{1,2}".prop_map(|id| void(&id)),
    ]
}
