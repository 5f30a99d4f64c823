//! Draws, holds that change, open steps and annotations, in cases whose answers can be read off.

use std::cell::Cell;

use raftbank_api::{FactsQuery, Posting};
use raftbank_ledger::{
    AccountState, Asset, Decision, Genesis, Leg, Metadata, Operation, Original, Outcome, Request, Step, Transaction,
};
use raftbank_query::{ACCOUNT_PAIRS_MAX, Position};

use super::chain::{IndexedChain, SMALL, genesis};
use super::counts::Counting;
use super::pages::{history_rows, newest_rows};
use super::{DAY, NOON, account, credit, id, money, open, request};
use crate::Limits;

fn steps(name: &str, steps: Vec<Step>) -> Request {
    request(name, Operation::Transaction(Box::new(Transaction::new(steps, Vec::new()))))
}

fn tagged(request: Request, key: &str, value: &str) -> Request {
    request.with_metadata(Metadata::new([(key, value)]).unwrap()).unwrap()
}

fn hold(name: &str, units: u64) -> Request {
    let from = account("alice");
    let to = account("shop");
    let memo = String::new();
    request(name, Operation::Pending { from, to, amount: money(units), timeout_ms: DAY, memo, four_eyes: false })
}

fn capture_part(name: &str, units: u64) -> Request {
    steps(name, vec![Step::PartialPost { hold: id("stay"), amount: money(units), memo: String::new() }])
}

fn adjust(name: &str, hold: &str, units: u64) -> Request {
    steps(name, vec![Step::Adjust { hold: id(hold), amount: Some(money(units)), timeout_ms: None }])
}

fn draw(name: &str, units: Option<u64>) -> Request {
    let from = vec![account("promo"), account("alice")];
    let to = account("shop");
    steps(name, vec![Step::Draw { from, to, amount: units.map(money), memo: String::new() }])
}

fn refund(name: &str, payment: &Request, units: u64, force: bool) -> Request {
    let step = Step::Refund {
        request: payment.id.clone(),
        step: None,
        amount: Some(money(units)),
        memo: String::new(),
        force,
    };
    request(name, Operation::Transaction(Box::new(Transaction::new(vec![step], vec![Original::of(payment)]))))
}

fn annotate(name: &str, target: &str, key: &str, value: &str) -> Request {
    tagged(request(name, Operation::Annotate { account: account(target) }), key, value)
}

/// `alice` has `units`, `promo` 10 and `shop` nothing.
fn funded(units: u64, limits: Limits) -> IndexedChain {
    let mut chain = IndexedChain::with(&Genesis { level: 3, ..genesis() }, limits);
    let opens = ["shop", "promo"].map(|name| request(name, open(name)));
    let credits = [request("cash", credit("alice", units)), request("gift", credit("promo", 10))];
    chain.push(NOON, [opens, credits].concat());
    chain
}

/// The requests in one block, in a block each, and in a segment each with restarts.
fn chains(requests: &[Request]) -> [IndexedChain; 3] {
    [(requests.len(), false), (1, false), (1, true)].map(|(per_block, restarts)| {
        let mut chain = funded(500, Limits::default());
        for batch in requests.chunks(per_block) {
            chain.push(NOON, batch.to_vec());
            if restarts {
                chain.indexer().flush().unwrap();
                chain.reopen();
                chain.indexer().state().unwrap();
            }
        }
        chain
    })
}

/// An account's history from request `first` on: id, kind, amount, and whatever else a row has.
fn history(chain: &IndexedChain, name: &str, first: &str) -> Vec<String> {
    let describe = |row: Posting| {
        let mut words = vec![row.id.to_string()];
        words.extend(row.kind.map(|kind| format!("{kind:?}")));
        words.extend(row.amount.map(|money| money.amount.get().to_string()));
        words.extend(row.is_forced.then(|| "forced".to_owned()));
        words.extend(row.metadata.iter().map(|(key, value)| format!("{key}={value}")));
        words.extend(row.returned.map(|(units, by)| format!("({units} back, {by})")));
        words.join(" ")
    };
    history_rows(&chain.view(), name).into_iter().skip_while(|row| row.id.as_str() != first).map(describe).collect()
}

/// Refunds what is left of a payment, and returns the amount. A retry must be a duplicate.
fn refund_rest(chain: &mut IndexedChain, payment: &str) -> u64 {
    let name = format!("rest-{payment}");
    chain.push(NOON, vec![chain.remainder(payment, &name).unwrap().0]);
    let retry = chain.state().decide(&chain.remainder(payment, &name).unwrap().0);
    assert!(matches!(retry, Some(Decision::Duplicate { outcome: Outcome::Committed, .. })), "{retry:?}");
    let effects = &chain.blocks.last().unwrap().entries[0].request.transaction().unwrap().effects;
    effects.iter().map(|effect| effect.amount.amount.get()).sum()
}

#[test]
fn each_capture_has_its_own_amount_metadata_and_refunds() {
    let stay = tagged(hold("stay", 100), "room", "7");
    let first = tagged(capture_part("first", 60), "night", "1");
    let last =
        tagged(request("last", Operation::Post { pending: id("stay"), amount: None, memo: String::new() }), "bar", "x");
    let requests = [
        stay.clone(),
        first.clone(),
        refund("early", &first, 5, false),
        adjust("raise", "stay", 90),
        last.clone(),
        refund("late", &first, 1, true),
        refund("drinks", &last, 20, false),
        refund("goodwill", &stay, 2, false),
        hold("taxi", 30),
        adjust("lower", "taxi", 12),
        request("cancel", Operation::Void { pending: id("taxi") }),
    ];
    let expected = [
        "stay Hold 100 room=7",
        "first PartialCapture 60 night=1 room=7 (8 back, goodwill)",
        "early Refund 5 night=1 room=7",
        "raise Adjust 90 room=7",
        "last Capture 90 bar=x room=7 (20 back, drinks)",
        "late Refund 1 forced night=1 room=7",
        "drinks Refund 20 bar=x room=7",
        "goodwill Refund 2 room=7",
        "taxi Hold 30",
        "lower Adjust 12",
        "cancel Void 12",
    ];
    for mut chain in chains(&requests) {
        assert_eq!(history(&chain, "shop", "stay"), expected);
        assert_eq!(["last", "stay"].map(|payment| refund_rest(&mut chain, payment)), [70, 52]);
        assert_eq!(history(&chain, "alice", "first")[0], "first PartialCapture 60 night=1 room=7 (60 back, rest-stay)");
    }
}

#[test]
fn refund_of_a_hold_shows_on_the_captures_before_it() {
    let stay = hold("stay", 100);
    let first = capture_part("first", 30);
    let second = capture_part("second", 20);
    let third = capture_part("third", 40);
    let requests = [stay.clone(), first, second, refund("both", &stay, 35, false), third];
    for mut chain in chains(&requests) {
        let captures = ["first PartialCapture 30 (30 back, both)", "second PartialCapture 20 (5 back, both)"];
        let rest = ["both Refund 35", "third PartialCapture 40"];
        assert_eq!(history(&chain, "shop", "first"), [captures, rest].concat());
        assert_eq!(["third", "second"].map(|payment| refund_rest(&mut chain, payment)), [40, 15]);
    }
}

#[test]
fn open_hold_is_refundable_once_it_has_a_capture() {
    for mut chain in chains(&[hold("stay", 100), adjust("raise", "stay", 150)]) {
        assert_eq!(chain.remainder("stay", "r").unwrap_err(), "not_reversible");
        chain.push(NOON, vec![capture_part("first", 60), capture_part("second", 30)]);
        let hold = chain.remainder("first", "r").unwrap().1.holds.into_values().next().unwrap();
        assert_eq!((hold.is_open(), hold.amount, hold.posted), (true, money(60), 90));
        assert_eq!(["first", "stay"].map(|payment| refund_rest(&mut chain, payment)), [60, 30]);
    }
}

#[test]
fn draw_has_a_posting_for_each_source_that_it_used_or_could_not_use() {
    let usage = draw("usage", Some(30));
    let requests = [
        usage.clone(),
        refund("back", &usage, 23, false),
        draw("declined", Some(9_999)),
        draw("sweep", None),
        draw("again", None),
    ];
    for mut chain in chains(&requests) {
        let promo = ["usage Draw 10 (3 back, back)", "back Refund 3", "declined Draw", "sweep Draw 3", "again Draw"];
        assert_eq!(history(&chain, "promo", "usage"), promo);
        let alice =
            ["usage Draw 20 (20 back, back)", "back Refund 20", "declined Draw 9999", "sweep Draw 500", "again Draw"];
        assert_eq!(history(&chain, "alice", "usage"), alice);
        assert_eq!(history(&chain, "shop", "usage")[..2], [promo[0], alice[0]]);
        assert_eq!(newest_rows(&chain.view(), "shop", 4)[0].id.as_str(), "declined");
        assert_eq!(chain.remainder("again", "r").unwrap_err(), "not_reversible");
        assert_eq!(["usage", "sweep"].map(|payment| refund_rest(&mut chain, payment)), [7, 503]);
    }
}

#[test]
fn step_reopens_an_account_with_new_terms_and_metadata() {
    let open_step = |overdraft| Step::Open { account: account("ada"), asset: Asset::NONE, overdraft };
    let leg = Leg { from: account("ada"), to: account("shop"), amount: money(4), memo: String::new() };
    let requests = [
        tagged(steps("onboard", vec![open_step(0)]), "kyc", "pending"),
        annotate("gold", "ada", "tier", "gold"),
        request("close", Operation::Close { account: account("ada") }),
        annotate("left", "ada", "kyc", ""),
        tagged(steps("return", vec![open_step(9), Step::Transfer(leg)]), "kyc", "passed"),
        annotate("other", "Ada", "kyc", "failed"),
    ];
    let chains = chains(&requests);
    for chain in &chains {
        let view = chain.view();
        let state = view.account_state(&account("ada"), Position::end_of(chain.head())).unwrap();
        assert_eq!(state, Some(AccountState::new(Asset::NONE, 9).with_balance(-4)));
        assert_eq!(history(chain, "ada", "return"), ["return Open kyc=passed", "return Transfer 4 kyc=passed"]);
        assert_eq!(view.account_metadata(&account("ada"), chain.head()).unwrap(), requests[4].metadata);
    }
    let at = |height| {
        let metadata = chains[2].view().account_metadata(&account("ada"), height).unwrap();
        metadata.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
    };
    let expected = ["", "kyc=pending", "kyc=pending tier=gold", "kyc=pending tier=gold", "tier=gold", "kyc=passed"];
    assert_eq!([1, 2, 3, 4, 5, 6].map(at), expected);
}

#[test]
fn metadata_of_an_account_stays_bounded_and_needs_no_entry() {
    let mut chain = funded(1, SMALL);
    for block in 0..10 {
        let annotation =
            |index| annotate(&format!("{block}-{index}"), "shop", &format!("k{index}"), &format!("{block}"));
        chain.push(NOON, (0..50).map(annotation).collect());
    }
    let view = chain.view();
    let metadata = view.account_metadata(&account("shop"), chain.head()).unwrap();
    assert_eq!((metadata.iter().count(), metadata.get("k0"), view.chunks.loads()), (ACCOUNT_PAIRS_MAX, Some("9"), 0));
}

#[test]
fn hold_with_thousands_of_steps_costs_no_more_to_read() {
    let mut chain = funded(9_000, Limits { flush_requests: 3_000, merge_segments: 2 });
    let stay = tagged(hold("stay", 10), "room", "7");
    chain.push(NOON, vec![stay.clone()]);
    let reads = [10, 1_000].map(|count| {
        let night = |number| {
            let capture = tagged(capture_part(&format!("c{count}-{number}"), 2), "night", &format!("{number}"));
            [capture, adjust(&format!("a{count}-{number}"), "stay", 10)]
        };
        let nights: Vec<_> = (0..count).flat_map(night).collect();
        let refunds =
            vec![refund(&format!("r{count}"), &nights[0], 1, false), refund(&format!("s{count}"), &stay, 1, false)];
        chain.push(NOON, nights);
        chain.push(NOON, refunds);
        let source = Counting(chain.view(), Cell::new(0));
        assert_eq!(newest_rows(&source, "shop", 8).len(), 8);
        let query = FactsQuery { payments: vec![("stay".to_owned(), None)], ..FactsQuery::default() };
        raftbank_query::Gathering::begin(query, chain.state()).unwrap().finish(&source).unwrap();
        source.1.get()
    });
    assert_eq!(reads[0], reads[1]);
}
