//! The checker accepts a true history of a small chain, and rejects every false one.

use std::collections::BTreeMap;

use raftbank_ledger::{
    Account, AccountState, Amount, Asset, Engine, Genesis, GenesisAccount, Header, NodeName, Operation, Request,
    RequestId, State, pow,
};
use raftbank_tests::history::*;
use raftbank_tests::members::founders;

fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

fn transfer(id: &str, from: &str, to: &str, amount: u64) -> Request {
    let amount = Amount::new(amount).unwrap().into();
    let operation = Operation::Transfer { from: account(from), to: account(to), amount, memo: String::new() };
    Request::new(RequestId::parse(id).unwrap(), operation).unwrap()
}

/// Block 1: x transfers 30 of a's 100 to b, and y is refused. Block 2: z transfers 10 back.
fn chain() -> Vec<Vec<u8>> {
    chain_of(vec![vec![transfer("x", "a", "b", 30), transfer("y", "a", "b", 1_000)], vec![transfer("z", "b", "a", 10)]])
}

fn chain_of(blocks: Vec<Vec<Request>>) -> Vec<Vec<u8>> {
    let open = |name| GenesisAccount::new(account(name), 100);
    let genesis = Genesis {
        time_zone: None,
        name: "test".to_owned(),
        salt: "salt".to_owned(),
        members: founders(1),
        difficulty: 1,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: vec![open("a"), open("b")],
        transfers: Vec::new(),
    };
    let genesis = genesis.block().unwrap();
    let (mut state, _) = State::new(&genesis).unwrap();
    let mut chain = vec![genesis.encode()];
    for requests in blocks {
        let executed = state.execute(requests, 5);
        let header = executed.seal(&state, 1, NodeName::parse("n1").unwrap());
        let header = Header { nonce: pow::mine(&header, 0, 1 << 20).unwrap(), ..header };
        let block = executed.block(header.clone());
        chain.push(block.encode());
        state.commit(executed, &header).unwrap();
    }
    chain
}

fn acknowledged(id: &str, times: (Moment, Moment), position: (u64, u32), outcome: &str) -> Attempt {
    let (height, index) = position;
    let fate = Fate::Acknowledged { height, index, outcome: outcome.to_owned(), duplicate: false };
    Attempt { id: id.to_owned(), sent: times.0, known: times.1, tries: 1, fate }
}

fn view(times: (Moment, Moment), linearizable: bool, height: u64, sight: Sight) -> View {
    View { node: 0, sent: times.0, known: times.1, linearizable, height: Some(height), sight }
}

fn with_balance(balance: i128) -> AccountState {
    AccountState::new(Asset::NONE, 0).with_balance(balance)
}

fn balance(account: &str, balance: i128) -> Sight {
    Sight::Account(account.to_owned(), Some(with_balance(balance)))
}

/// A valid history.
fn valid_history() -> History {
    let refused = "insufficient_funds";
    History {
        attempts: vec![
            acknowledged("x", (10, 20), (1, 0), "committed"),
            acknowledged("y", (12, 20), (1, 1), refused),
            acknowledged("z", (30, 40), (2, 0), "committed"),
        ],
        views: vec![
            view((25, 28), true, 1, balance("a", 70)),
            view((50, 60), true, 2, balance("a", 80)),
            view((50, 60), false, 0, balance("a", 100)),
        ],
    }
}

#[test]
fn valid_history_passes() {
    let (summary, model) = check_chain(&chain(), &valid_history()).unwrap();
    assert_eq!((summary.committed, summary.refused, summary.reads, summary.local_reads), (2, 1, 2, 1));
    let expected =
        [("a", 80), ("b", 120), ("world", -200)].map(|(name, balance)| (name.to_owned(), with_balance(balance)));
    assert_eq!(model.accounts_at(2), expected);
    assert_eq!(model.unbalanced(), None);
}

#[test]
fn every_false_history_is_rejected() {
    type Mutation = (&'static str, fn(&mut History));
    let mutations: [Mutation; 13] = [
        ("a wrong position", |h| h.attempts[0].fate = acknowledged("x", (0, 0), (1, 1), "committed").fate),
        ("another outcome", |h| h.attempts[1].fate = acknowledged("y", (0, 0), (1, 1), "committed").fate),
        ("not in the chain", |h| h.attempts.push(acknowledged("w", (50, 60), (2, 1), "committed"))),
        ("reported as not executed", |h| h.attempts[2].fate = Fate::NotExecuted),
        ("an unexpected response", |h| h.attempts[2].fate = Fate::Surprise("?".to_owned())),
        ("z completed before x began", |h| {
            h.attempts[2].sent = 1;
            h.attempts[2].known = 5;
        }),
        ("a stale read", |h| h.views[1] = view((50, 60), true, 1, balance("a", 70))),
        ("a read of a later write", |h| h.views[0] = view((21, 28), true, 2, balance("a", 80))),
        ("reads that go back", |h| {
            h.attempts.pop();
            h.views = vec![view((50, 60), true, 2, balance("a", 80)), view((61, 70), true, 1, balance("a", 70))];
        }),
        ("a balance that never was", |h| h.views[2] = view((50, 60), false, 0, balance("a", 99))),
        ("an overdraft that was never set", |h| {
            let state = with_balance(100).with_overdraft(1);
            h.views[2] = view((50, 60), false, 0, Sight::Account("a".to_owned(), Some(state)));
        }),
        ("a height that is not there", |h| h.views[2] = view((50, 60), false, 3, balance("a", 80))),
        ("an account is missing", |h| {
            let accounts = vec![("a".to_owned(), with_balance(80)), ("b".to_owned(), with_balance(120))];
            h.views[2] = view((50, 60), false, 2, Sight::Accounts(accounts));
        }),
    ];
    for (what, mutate) in mutations {
        let mut history = valid_history();
        mutate(&mut history);
        assert!(check_chain(&chain(), &history).is_err(), "{what} was accepted");
    }
}

#[test]
fn unknown_request_may_be_present_or_absent() {
    let mut history = valid_history();
    history.attempts[2].fate = Fate::Unknown;
    history.attempts.push(Attempt { id: "w".to_owned(), sent: 1, known: 2, tries: 3, fate: Fate::Unknown });
    let (summary, _) = check_chain(&chain(), &history).unwrap();
    assert_eq!((summary.unknown, summary.unknown_found), (2, 1));
}

#[test]
fn invalid_chain_is_rejected() {
    let good = chain();
    for at in 0..good.len() {
        let mut bad = good.clone();
        let middle = bad[at].len() / 2;
        bad[at][middle] ^= 1;
        assert!(check_chain(&bad, &History::default()).is_err(), "block {at}");
    }
    let mut shuffled = good;
    shuffled.swap(1, 2);
    assert!(check_chain(&shuffled, &History::default()).is_err());
}

#[test]
fn held_amounts_are_checked() {
    let from = account("a");
    let to = account("b");
    let amount = Amount::new(25).unwrap().into();
    let operation = Operation::Pending { from, to, amount, timeout_ms: 9, memo: String::new(), four_eyes: false };
    let pending = Request::new(RequestId::parse("p").unwrap(), operation).unwrap();
    let chain = chain_of(vec![vec![pending, transfer("x", "a", "b", 80), transfer("y", "a", "b", 75)]]);
    let funds = |balance, held| view((50, 60), true, 1, Sight::Funds("a".to_owned(), with_balance(balance), held));
    let check = |view| {
        let attempts = [("p", 0, "committed"), ("x", 1, "insufficient_funds"), ("y", 2, "committed")];
        let attempts = attempts.map(|(id, index, outcome)| acknowledged(id, (10, 20), (1, index), outcome)).to_vec();
        check_chain(&chain, &History { attempts, views: vec![view] })
    };
    assert!(check(funds(25, 25)).is_ok(), "{:?}", check(funds(25, 25)).err());
    assert!(check(funds(25, 0)).is_err());
    assert!(check(funds(50, 25)).is_err());
}
