use std::collections::BTreeMap;

use bankctl::internals::verbs::blocks::{COLUMNS, requests_text};
use raftbank_ledger::{
    Account, Amount, Block, Engine, Entry, Genesis, MemberKey, NodeName, Operation, Outcome, Refusal, Request,
    RequestId,
};

/// A block with these payments from alice to bob.
fn block(payments: &[(&str, &str, Outcome)]) -> Block {
    let members = BTreeMap::from([(NodeName::parse("n1").unwrap(), MemberKey([1; 32]))]);
    let (name, salt) = ("bank".to_owned(), "salt".to_owned());
    let (engine, accounts, transfers) = (Engine::Raft, Vec::new(), Vec::new());
    let assets = BTreeMap::new();
    let genesis = Genesis {
        time_zone: None,
        assets,
        name,
        salt,
        members,
        difficulty: 0,
        engine,
        level: 1,
        time_ms: 0,
        accounts,
        transfers,
    };
    let entry = |(id, memo, outcome): &(&str, &str, Outcome)| {
        let [from, to] = ["alice", "bob"].map(|name| Account::parse(name).unwrap());
        let transfer =
            Operation::Transfer { from, to, amount: Amount::new(5).unwrap().into(), memo: (*memo).to_owned() };
        Entry { request: Request::new(RequestId::parse(id).unwrap(), transfer).unwrap(), outcome: *outcome }
    };
    Block { entries: payments.iter().map(entry).collect(), ..genesis.block().unwrap() }
}

#[test]
fn each_request_has_a_line_that_fits_a_terminal() {
    let long = "é".repeat(128);
    let refused = Outcome::Refused(Refusal::InsufficientFunds);
    let found = requests_text(&block(&[("r1", "rent", Outcome::Committed), ("r2", &long, refused)]));
    assert_eq!(found[0], "          transfer  alice -> bob  5  \"rent\"  id r1");
    assert!(found[1].starts_with("          transfer  refused (insufficient_funds): alice -> bob  5  \"é"));
    assert!(found[1].ends_with('…') && found[1].chars().count() == COLUMNS, "{}", found[1]);
}

#[test]
fn large_block_shows_only_its_first_requests() {
    let lines = |count| requests_text(&block(&vec![("r", "", Outcome::Committed); count]));
    assert_eq!(lines(6).len(), 6, "a single extra request is shown, not counted");
    assert_eq!(lines(1_000).len(), 6);
    assert_eq!(lines(1_000)[5], "          and 995 more: bankctl block 0");
}
