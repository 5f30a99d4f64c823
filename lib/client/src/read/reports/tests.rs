//! Postings follow the blocks, refusals included, and add up to the balances.

use std::collections::BTreeMap;

use proptest::prelude::*;
use raftbank_api::{FailKind, Posting};
use raftbank_ledger::{
    Account, Amount, Asset, Block, Engine, Genesis, GenesisAccount, Leg, MemberKey, Money, NodeName, Operation,
    Original, Outcome, Pending, RelatedHold, Request, RequestId, State, accounts_named,
};
use raftbank_query::{add_up, post};

use super::statement::differs;
use crate::Moved;
use crate::bodies::PostingBody;

pub(super) fn account(name: &str) -> Account {
    Account::parse(name).expect("an account")
}

/// Block 0 with 100 for `a`, and a block with a few requests.
pub(super) fn blocks() -> Vec<Block> {
    let genesis = Genesis {
        time_zone: None,
        name: "test".into(),
        salt: "salt".into(),
        members: [(NodeName::parse("n1").expect("a name"), MemberKey([1; 32]))].into(),
        difficulty: 0,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: vec![GenesisAccount::new(account("a"), 100)],
        transfers: Vec::new(),
    };
    let first = genesis.block().expect("block 0");
    let (state, _) = State::new(&first).expect("a state");
    let transfer = |from: &str, to: &str, value: u64| Operation::Transfer {
        from: account(from),
        to: account(to),
        amount: amount(value),
        memo: "m".to_owned(),
    };
    let operations = [
        Operation::Open { account: account("b"), asset: Asset::NONE, overdraft: 0 },
        transfer("a", "b", 30),
        transfer("b", "a", 31),
        Operation::Debit { account: account("a"), amount: amount(5), memo: String::new() },
        Operation::Credit { account: account("b"), amount: amount(1), memo: String::new() },
        Operation::Put { key: b"a".to_vec(), value: Vec::new() },
    ];
    let requests = operations.into_iter().enumerate().map(|(number, operation)| {
        Request::new(RequestId::parse(&format!("r{number}")).expect("an id"), operation).expect("a request")
    });
    let executed = state.execute(requests, 2);
    let header = executed.seal(&state, 1, NodeName::parse("n1").expect("a name"));
    vec![first, executed.block(header)]
}

/// The open holds, with their memos.
type Holds = BTreeMap<RequestId, (Pending, String)>;

/// A block's requests that name an account.
fn moved(account: &Account, block: &Block, held: &mut Holds) -> Vec<Moved> {
    let mut found = Vec::new();
    for (index, entry) in (0..).zip(&block.entries) {
        let committed = entry.outcome == Outcome::Committed;
        let hold = match &entry.request.operation {
            Operation::Pending { from, to, amount, memo, .. } if committed => {
                let pending = Pending::new(from.clone(), to.clone(), *amount, 0);
                held.insert(entry.request.id.clone(), (pending, memo.clone()));
                None
            }
            Operation::Post { pending, .. } | Operation::Void { pending } => held.get(pending).cloned(),
            _ => None,
        };
        let mut is_named = false;
        let pending = hold.as_ref().map(|(pending, _)| pending);
        accounts_named(&entry.request.operation, pending, |other| is_named |= other == account);
        if is_named {
            let height = block.header.height;
            let time_ms = block.header.time_ms;
            let ended = entry.request.operation.ended_hold().cloned().zip(hold);
            let related = ended.map(|(id, (pending, memo))| RelatedHold { memo, ..RelatedHold::new(id, pending) });
            found.push(Moved { height, index, time_ms, entry: entry.clone(), related: Vec::from_iter(related) });
        }
    }
    found
}

fn postings(name: &str, opening: i128, blocks: &[Block]) -> Vec<Posting> {
    let mut found = Vec::new();
    let mut held = Holds::new();
    let account = account(name);
    for moved in blocks.iter().flat_map(|block| moved(&account, block, &mut held)) {
        post(&account, &moved, |posting| found.push(posting));
    }
    add_up(opening, &mut found);
    found
}

#[test]
fn every_request_that_names_the_account_has_a_posting() {
    let blocks = blocks();
    let of_a = postings("a", 0, &blocks);
    let seen: Vec<(&str, i128, i128, Option<String>)> = of_a
        .iter()
        .map(|posting| {
            let with = posting.counterpart.as_ref().map(ToString::to_string);
            (posting.id.as_str(), posting.change, posting.balance, with)
        })
        .collect();
    let with = |name: &str| Some(name.to_owned());
    assert_eq!(
        seen,
        [
            ("genesis:2", 0, 0, None),
            ("genesis:3", 100, 100, with("world")),
            ("r1", -30, 70, with("b")),
            ("r2", 0, 70, with("b")),
            ("r3", -5, 65, with("world")),
        ]
    );
    assert_eq!((of_a[3].outcome.code(), of_a[3].memo.as_str()), ("insufficient_funds", "m"));
    // The other side of the same requests, from the second block on.
    let of_b: Vec<i128> = postings("b", 0, &blocks[1..]).iter().map(|posting| posting.change).collect();
    assert_eq!(of_b, [0, 30, 0, 1]);
    let of_world: i128 = postings("world", 0, &blocks).iter().map(|posting| posting.change).sum();
    assert_eq!(of_world, -96);
}

#[test]
fn balance_mismatch_is_corruption() {
    let error = differs(&account("a"), Asset::new("EUR", 2).expect("an asset"), 66, 65, 1);
    assert_eq!((error.kind, error.code.as_str()), (FailKind::Corruption, "balance_differs"));
    assert!(error.message.contains("0.66 EUR"), "{}", error.message);
    assert!(error.message.contains("0.65"), "{}", error.message);
}

pub(super) fn amount(value: u64) -> Money {
    Amount::new(value).expect("an amount").into()
}

fn leg(from: &str, to: &str, value: u64, memo: &str) -> Leg {
    Leg { from: account(from), to: account(to), amount: amount(value), memo: memo.to_owned() }
}

/// Executes and commits a block.
pub(super) fn push(state: &mut State, time_ms: u64, operations: Vec<(String, Operation)>) -> Block {
    let request = |(id, operation): (String, Operation)| {
        Request::new(RequestId::parse(&id).expect("an id"), operation).expect("a request")
    };
    let executed = state.execute(operations.into_iter().map(request), time_ms);
    let header = executed.seal(state, 1, NodeName::parse("n1").expect("a name"));
    let block = executed.block(header);
    state.commit(executed, &block.header).expect("its own block");
    block
}

#[test]
fn each_movement_has_its_memo_and_counterpart() {
    let (mut state, _) = State::new(&blocks()[0]).expect("a state");
    let hold = || RequestId::parse("p").expect("an id");
    let from = account("a");
    let to = account("b");
    let held = amount(40);
    let operations = [
        ("o", Operation::Open { account: account("b"), asset: Asset::NONE, overdraft: 0 }),
        ("p", Operation::Pending { from, to, amount: held, timeout_ms: 9, memo: "room".to_owned(), four_eyes: false }),
        ("l", Operation::Linked { legs: vec![leg("world", "a", 10, "wages"), leg("a", "b", 1, "fee")] }),
        ("r", Operation::Linked { legs: vec![leg("a", "b", 1, "fine"), leg("a", "b", 999, "too much")] }),
        ("q", Operation::Post { pending: hold(), amount: Some(amount(15)), memo: String::new() }),
        ("v", Operation::Void { pending: hold() }),
        ("c", Operation::Credit { account: account("a"), amount: amount(2), memo: "cash".to_owned() }),
    ];
    let block = push(&mut state, 2, operations.map(|(id, operation)| (id.to_owned(), operation)).into());
    let rows = |name: &str, opening: i128| -> Vec<String> {
        let postings = postings(name, opening, std::slice::from_ref(&block));
        let row = |Posting { id, verb, counterpart, change, balance, outcome, holds, memo, .. }: &Posting| {
            let with = counterpart.as_ref().map_or("", Account::as_str);
            let holds = holds.map(|amount| format!("|holds {amount}")).unwrap_or_default();
            format!("{id}|{verb}|{with}|{change}|{balance}|{}|{memo}{holds}", outcome.code())
        };
        postings.iter().map(row).collect()
    };
    assert_eq!(
        rows("a", 100),
        [
            "p|pending|b|0|100|committed|room|holds 40",
            "l|linked|world|10|110|committed|wages",
            "l|linked|b|-1|109|committed|fee",
            "r|linked|b|0|109|insufficient_funds|fine",
            "r|linked|b|0|109|insufficient_funds|too much",
            "q|post|b|-15|94|committed|room",
            "v|void|b|0|94|already_posted|room",
            "c|credit|world|2|96|committed|cash",
        ]
    );
    let of_b = postings("b", 0, std::slice::from_ref(&block));
    assert_eq!(of_b.iter().map(|posting| posting.change).collect::<Vec<_>>(), [0, 0, 1, 0, 0, 15, 0]);
    let fee = PostingBody::new(&of_b[2], Asset::NONE);
    assert_eq!((fee.leg, fee.memo.as_str(), fee.counterpart.as_deref()), (Some(1), "fee", Some("a")));
    assert_eq!(PostingBody::new(&of_b[5], Asset::NONE).pending.as_deref(), Some("p"));
}

/// Any request between a few accounts; ids of holds are those of earlier requests.
fn operation() -> impl Strategy<Value = Operation> {
    let name = || prop::sample::select(vec!["a", "b", "world"]);
    let moved = || (name(), name(), 1_u64..60);
    let hold = || (0_u64..30).prop_map(|number| RequestId::parse(&format!("r{number}")).expect("an id"));
    prop_oneof![
        moved().prop_map(|(from, to, value)| {
            Operation::Transfer { from: account(from), to: account(to), amount: amount(value), memo: String::new() }
        }),
        prop::collection::vec(moved(), 2..5).prop_map(|legs| {
            Operation::Linked { legs: legs.into_iter().map(|(from, to, value)| leg(from, to, value, "")).collect() }
        }),
        (moved(), 1_u64..5).prop_map(|((from, to, value), timeout_ms)| {
            let from = account(from);
            let to = account(to);
            let amount = amount(value);
            Operation::Pending { from, to, amount, timeout_ms, memo: String::new(), four_eyes: false }
        }),
        (hold(), 0_u64..60).prop_map(|(pending, value)| {
            Operation::Post { pending, amount: Amount::new(value).ok().map(Money::from), memo: String::new() }
        }),
        hold().prop_map(|pending| Operation::Void { pending }),
        Just(Operation::Open { account: account("b"), asset: Asset::NONE, overdraft: 0 }),
    ]
}

proptest! {
    #[test]
    fn postings_lead_from_one_balance_to_the_other(
        batches in prop::collection::vec(prop::collection::vec(operation(), 1..8), 1..8),
    ) {
        let (mut state, _) = State::new(&blocks()[0]).expect("a state");
        let mut ids = 0..;
        let mut made = vec![blocks().remove(0)];
        for (time_ms, batch) in (2..).zip(batches) {
            let named = batch.into_iter().map(|operation| (format!("r{}", ids.next().expect("no end")), operation));
            made.push(push(&mut state, time_ms, named.collect()));
        }
        for name in ["a", "b", "world"] {
            let last = postings(name, 0, &made).last().map_or(0, |posting| posting.balance);
            prop_assert_eq!(last, state.balance(&account(name)).unwrap_or(0));
        }
    }
}

#[test]
fn refund_names_its_payment() {
    let (mut state, _) = State::new(&blocks()[0]).expect("a state");
    let pay = Operation::Debit { account: account("a"), amount: amount(9), memo: "cup".to_owned() };
    let original = Original {
        metadata: Default::default(),
        id: RequestId::parse("p").expect("an id"),
        date: None,
        operation: pay.clone(),
    };
    let memo = String::new();
    let back = Operation::Reverse { original: Box::new(original), amount: Some(amount(4)), memo };
    let block = push(&mut state, 2, vec![("p".to_owned(), pay), ("r".to_owned(), back)]);
    let found = postings("a", 100, &[block]);
    assert_eq!(found.iter().map(|posting| (posting.change, posting.balance)).collect::<Vec<_>>(), [(-9, 91), (4, 95)]);
    let back = PostingBody::new(&found[1], Asset::NONE);
    assert_eq!((back.reverses.as_deref(), back.memo.as_str()), (Some("p"), "cup"), "the memo is inherited");
}
