//! Assets, overdrafts, closed accounts, refunds, authors and value dates.

use super::*;

fn eur() -> Asset {
    Asset::new("EUR", 2).unwrap()
}

fn usd() -> Asset {
    Asset::new("USD", 2).unwrap()
}

fn of(asset: Asset, units: u64) -> Money {
    Money { amount: Amount::new(units).unwrap(), asset }
}

/// `shop` and `alice` are in euros, `kim` in dollars.
fn two_currencies() -> Genesis {
    let holder = |name: &str, asset: &str, balance: &str, overdraft: &str| GenesisAccount {
        name: account(name),
        asset: Some(asset.to_owned()),
        balance: Number::Text(balance.to_owned()),
        overdraft: Number::Text(overdraft.to_owned()),
    };
    Genesis {
        assets: BTreeMap::from([("EUR".to_owned(), 2), ("USD".to_owned(), 2)]),
        accounts: vec![
            holder("alice", "EUR", "100.00", "0"),
            holder("shop", "EUR", "0", "20"),
            holder("kim", "USD", "50", "unlimited"),
        ],
        transfers: vec![GenesisTransfer {
            from: account("alice"),
            to: account("shop"),
            amount: Number::Text("2.5".into()),
        }],
        ..genesis()
    }
}

fn two_currency_state() -> State {
    State::new(&two_currencies().block().unwrap()).unwrap().0
}

fn pay(from: &str, to: &str, amount: Money) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount, memo: String::new() }
}

fn refund(of: &Request, amount: Option<Money>) -> Operation {
    let original =
        Original { metadata: Default::default(), id: of.id.clone(), date: of.date, operation: of.operation.clone() };
    Operation::Reverse { original: Box::new(original), amount, memo: "back".into() }
}

/// Runs each operation in its own block, and returns the outcomes.
fn each(state: &mut State, operations: Vec<Operation>) -> Vec<&'static str> {
    let first = state.tip().height * 100;
    let run = |(at, operation)| outcomes(&push(state, vec![request(&format!("{}", first + at), operation)]).1)[0];
    (1..).zip(operations).map(run).collect()
}

#[test]
fn money_moves_only_within_an_asset() {
    let mut state = two_currency_state();
    let world = |asset| Account::world(asset);
    assert_eq!((world(eur()).as_str(), world(Asset::NONE).as_str()), ("world:EUR", "world"));
    let balance = |state: &State, name: &str| state.balance(&account(name));
    assert_eq!(["alice", "shop", "kim"].map(|name| balance(&state, name)), [Some(9_750), Some(250), Some(5_000)]);
    assert_eq!((balance(&state, "world:EUR"), balance(&state, "world")), (Some(-10_000), None));
    let wrong = Asset::new("EUR", 3).unwrap();
    let outcomes = each(
        &mut state,
        vec![
            pay("alice", "kim", of(eur(), 1)),
            pay("alice", "kim", of(usd(), 1)),
            pay("alice", "shop", of(usd(), 1)),
            pay("alice", "shop", of(wrong, 1)),
            pay("alice", "shop", of(Asset::NONE, 1)),
            Operation::Credit { account: account("kim"), amount: of(eur(), 1), memo: String::new() },
            Operation::Open { account: account("new"), asset: wrong, overdraft: 0 },
            Operation::Open { account: account("new"), asset: Asset::NONE, overdraft: 0 },
            Operation::Open { account: account("world:GBP"), asset: eur(), overdraft: 0 },
            Operation::Open { account: account("world:EUR"), asset: eur(), overdraft: 0 },
            Operation::Asset(Asset::new("GBP", 2).unwrap()),
            Operation::Asset(eur()),
            Operation::Open { account: account("new"), asset: Asset::new("GBP", 2).unwrap(), overdraft: 0 },
            Operation::Credit {
                account: account("new"),
                amount: of(Asset::new("GBP", 2).unwrap(), 7),
                memo: String::new(),
            },
        ],
    );
    let mismatch = ["asset_mismatch"; 6];
    assert_eq!(outcomes[..6], mismatch);
    let rest = ["unknown_asset", "unknown_asset", "unknown_asset", "account_exists"];
    assert_eq!(outcomes[6..10], rest);
    assert_eq!(outcomes[10..], ["committed", "asset_exists", "committed", "committed"]);
    assert_eq!(balance(&state, "world:GBP"), Some(-7));
    assert_eq!(state.assets().iter().map(|asset| asset.to_string()).collect::<Vec<_>>(), ["EUR", "GBP", "USD"]);
}

#[test]
fn ledger_without_assets_cannot_add_one() {
    let mut state = fresh();
    assert_eq!(each(&mut state, vec![Operation::Asset(eur())]), ["no_assets"]);
}

#[test]
fn each_asset_has_one_world_from_its_first_block() {
    let mut state = fresh();
    let pay = |from: &str| Operation::Transfer {
        from: account(from),
        to: account("bob"),
        amount: amount(1),
        memo: String::new(),
    };
    assert_eq!(
        each(&mut state, vec![pay("world:"), pay("world"), open("world:")]),
        ["unknown_account", "committed", "unknown_asset"]
    );
    let mut state = two_currency_state();
    let gbp = Asset::new("GBP", 2).unwrap();
    let credit = || Operation::Credit { account: account("new"), amount: of(gbp, 7), memo: String::new() };
    let open = Operation::Open { account: account("new"), asset: gbp, overdraft: 0 };
    let batch = [credit(), Operation::Asset(gbp), open, credit()];
    let batch = (0..).zip(batch).map(|(at, item)| request(&format!("w{at}"), item)).collect();
    assert_eq!(outcomes(&push(&mut state, batch).1), ["unknown_account", "committed", "committed", "committed"]);
}

#[test]
fn overdraft_limit_is_enforced_and_can_be_lowered_below_the_debt() {
    let mut state = two_currency_state();
    let limit = |units| Operation::Overdraft { account: account("shop"), asset: eur(), overdraft: units };
    let spend = |units| pay("shop", "alice", of(eur(), units));
    let steps = vec![
        spend(2_251),
        spend(2_250),
        spend(1),
        limit(2_500),
        spend(500),
        limit(1_000),
        spend(1),
        pay("alice", "shop", of(eur(), 100)),
        spend(1),
        pay("alice", "shop", of(eur(), 1_401)),
        spend(1),
        limit(OVERDRAFT_UNLIMITED),
        spend(50_000),
        Operation::Overdraft { account: account("world:EUR"), asset: eur(), overdraft: 1 },
        Operation::Overdraft { account: account("kim"), asset: eur(), overdraft: 1 },
    ];
    let refused = "insufficient_funds";
    let done = "committed";
    assert_eq!(
        each(&mut state, steps),
        [
            refused,
            done,
            refused,
            done,
            done,
            done,
            refused,
            done,
            refused,
            done,
            done,
            done,
            done,
            "unknown_account",
            "asset_mismatch"
        ]
    );
    assert_eq!(state.balance(&account("shop")), Some(-51_000));
    // Raised, used and lowered in one block.
    let batch = [limit(60_000), spend(9_000), limit(0), spend(1)];
    let batch = (0..).zip(batch).map(|(at, item)| request(&format!("b{at}"), item)).collect();
    assert_eq!(outcomes(&push(&mut state, batch).1), [done, done, done, refused]);
}

#[test]
fn closed_account_takes_no_money_until_reopened() {
    let mut state = two_currency_state();
    let close = |name: &str| Operation::Close { account: account(name) };
    let open = |asset, overdraft| Operation::Open { account: account("shop"), asset, overdraft };
    let hold = |to: &str| Operation::Pending {
        from: account("alice"),
        to: account(to),
        amount: of(eur(), 100),
        timeout_ms: 1_000_000,
        memo: String::new(),
        four_eyes: false,
    };
    push(&mut state, vec![request("hold", hold("shop"))]);
    let steps = vec![
        close("shop"),
        close("nobody"),
        close("world:EUR"),
        pay("shop", "alice", of(eur(), 250)),
        close("shop"),
        close("shop"),
        pay("alice", "shop", of(eur(), 1)),
        post("hold", 0),
        open(usd(), 0),
        open(eur(), 5),
        open(eur(), 5),
        post("hold", 0),
    ];
    assert_eq!(
        each(&mut state, steps),
        [
            "not_empty",
            "unknown_account",
            "unknown_account",
            "committed",
            "committed",
            "account_closed",
            "account_closed",
            "account_closed",
            "asset_mismatch",
            "committed",
            "account_exists",
            "committed"
        ]
    );
    assert_eq!(state.account(&account("shop")).map(|state| (state.balance, state.overdraft())), Some((100, 5)));
    // An account with an open hold is not empty, even at balance 0.
    let held = [Operation::Overdraft { account: account("alice"), asset: eur(), overdraft: 200 }, hold("shop")];
    assert_eq!(each(&mut state, held.to_vec()), ["committed"; 2]);
    let all = state.balance(&account("alice")).unwrap();
    assert_eq!(
        each(&mut state, vec![pay("alice", "shop", of(eur(), all as u64)), close("alice")]),
        ["committed", "not_empty"]
    );
}

#[test]
fn partial_refunds_never_exceed_the_original() {
    let mut state = two_currency_state();
    let paid = request("paid", pay("alice", "shop", of(eur(), 1_000))).dated(Day::new(1970, 11, 30)).unwrap();
    let refused = request("refused", pay("alice", "shop", of(eur(), 1_000_000)));
    push(&mut state, vec![paid.clone(), refused.clone()]);
    let back = |units| refund(&paid, Some(of(eur(), units)));
    let other = Request { operation: pay("alice", "shop", of(eur(), 2_000)), ..paid.clone() };
    let undated = Request { date: None, ..paid.clone() };
    let steps = vec![
        back(1_001),
        back(400),
        back(601),
        back(600),
        back(1),
        refund(&other, Some(of(eur(), 1))),
        refund(&undated, Some(of(eur(), 1))),
        refund(&refused, Some(of(eur(), 1))),
    ];
    let more = "exceeds_original";
    let unknown = "unknown_request";
    let done = "committed";
    assert_eq!(each(&mut state, steps), [more, done, more, done, more, unknown, unknown, unknown]);
    assert_eq!(state.balance(&account("alice")), Some(9_750));
    assert_eq!(state.returned(&paid.id).map(|returned| returned.amount), Some(1_000));
    // Refunds in the same block or in an uncommitted one count too.
    let next = request("next", pay("alice", "shop", of(eur(), 10)));
    let part = |id: &str| request(id, refund(&next, Some(of(eur(), 6))));
    let first = state.execute([next.clone(), part("a"), part("b")], 2_000);
    assert_eq!(outcomes(&first.decisions), [done, done, more]);
    let header = first.seal(&state, 3, NodeName::parse("n2").unwrap());
    let second = state.execute_behind((&header, &first), [part("c")], 2_000);
    assert_eq!(outcomes(&second.decisions), [more]);
}

#[test]
fn linked_transfer_is_refunded_atomically_in_reverse_order() {
    let mut state = two_currency_state();
    let leg = |from: &str, to: &str, units| Leg {
        from: account(from),
        to: account(to),
        amount: of(eur(), units),
        memo: String::new(),
    };
    push(&mut state, vec![request("open", Operation::Open { account: account("fees"), asset: eur(), overdraft: 0 })]);
    // `fees` refunds what it received from the shop in the same request.
    let linked = request("linked", Operation::Linked { legs: vec![leg("alice", "shop", 500), leg("shop", "fees", 5)] });
    push(&mut state, vec![linked.clone()]);
    let before: Vec<_> = ["alice", "shop", "fees"].map(|name| state.balance(&account(name)).unwrap()).to_vec();
    assert_eq!(before, [9_250, 745, 5]);
    let spent = [pay("fees", "alice", of(eur(), 1)), refund(&linked, None), pay("alice", "fees", of(eur(), 1))];
    assert_eq!(each(&mut state, spent.to_vec()), ["committed", "insufficient_funds", "committed"]);
    assert_eq!(each(&mut state, vec![refund(&linked, None), refund(&linked, None)]), ["committed", "exceeds_original"]);
    let after: Vec<_> = ["alice", "shop", "fees"].map(|name| state.balance(&account(name)).unwrap()).to_vec();
    assert_eq!(after, [9_750, 250, 0]);
    let part = Request::new(linked.id.clone(), refund(&linked, Some(of(eur(), 1))));
    assert!(part.is_err(), "a linked transfer is refunded whole");
}

#[test]
fn captured_amount_of_a_hold_is_refundable() {
    let mut state = fresh();
    let hold = request("hold", pending("alice", "bob", 50, 1_000_000));
    push(&mut state, vec![hold.clone()]);
    let back = |units| refund(&hold, Some(amount(units)));
    let steps = vec![back(1), post("hold", 30), back(31), back(30), back(1)];
    let more = "exceeds_original";
    assert_eq!(each(&mut state, steps), [more, "committed", more, "committed", more]);
    let nested = Request::new(RequestId::parse("x").unwrap(), refund(&request("r", back(1)), Some(amount(1))));
    assert!(nested.is_err(), "a refund cannot be refunded");
}

#[test]
fn four_eyes_hold_needs_two_authors() {
    let mut state = fresh();
    let by = |request: Request, name: &str| request.by(Some(Author::parse(name).unwrap()));
    let hold = |four_eyes| match pending("alice", "bob", 5, 1_000_000) {
        Operation::Pending { from, to, amount, timeout_ms, memo, .. } => {
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
        }
        _ => unreachable!(),
    };
    let batch = vec![
        by(request("strict", hold(true)), "kim"),
        by(request("free", hold(false)), "kim"),
        by(request("1", post("strict", 0)), "kim"),
        by(request("2", post("free", 0)), "kim"),
        request("nobody", post("strict", 0)),
        request("anonymous", hold(true)),
        by(request("3", post("strict", 0)), "lee"),
        // The author does not affect duplicate detection.
        by(request("1", post("strict", 0)), "lee"),
    ];
    let (block, decisions) = push(&mut state, batch);
    let done = "committed";
    let same = "same_author";
    assert_eq!(outcomes(&decisions), [done, done, same, done, same, same, done, "duplicate"]);
    assert_eq!(block.entries[6].request.by.as_ref().map(Author::as_str), Some("lee"));
}

#[test]
fn bare_uid_does_not_count_for_four_eyes() {
    let mut state = fresh();
    let by = |id: &str, operation, name: &str| request(id, operation).by(Some(Author::parse(name).unwrap()));
    let Operation::Pending { from, to, amount, timeout_ms, memo, .. } = pending("alice", "bob", 5, 1_000_000) else {
        unreachable!()
    };
    let hold = Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: true };
    let batch = vec![
        by("n", hold.clone(), "uid:5"),
        by("h", hold, "kim"),
        by("1", post("h", 0), "uid:5"),
        by("2", post("h", 0), "lee"),
    ];
    assert_eq!(outcomes(&push(&mut state, batch).1), ["same_author", "committed", "same_author", "committed"]);
}

#[test]
fn value_date_is_at_most_a_year_ahead() {
    let mut state = fresh();
    let pay = |id: &str, day| request(id, transfer("alice", "bob", 1)).dated(Day::parse(day)).unwrap();
    // The block times are in 1970.
    let batch = vec![pay("1", "1971-01-02"), pay("2", "1971-01-03"), pay("3", "9999-12-31")];
    assert_eq!(outcomes(&push(&mut state, batch).1), ["committed", "date_ahead", "date_ahead"]);
}

#[test]
fn only_operations_that_move_money_have_a_value_date() {
    let day = Day::new(2026, 11, 30);
    let dated = |operation| request("x", operation).dated(day);
    assert!(dated(transfer("a", "b", 1)).is_ok());
    assert!(dated(post("p", 1)).is_ok());
    assert!(dated(open("a")).is_err());
    assert!(dated(pending("a", "b", 1, 1)).is_err());
    assert!(dated(void("p")).is_err());
    let one = dated(transfer("a", "b", 1)).unwrap();
    let other = request("x", transfer("a", "b", 1));
    assert_ne!(one.digest(), other.digest(), "the digest covers the date");
}

/// Any user operation over a few accounts in two currencies. The ranges are small, so operations often interact.
fn any_step() -> impl Strategy<Value = (u8, u8, u8, u64)> {
    (0_u8..10, 0_u8..5, 0_u8..5, 1_u64..3_000)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn any_sequence_keeps_the_books_balanced(steps in prop::collection::vec((any_step(), 0_u8..3), 1..120)) {
        let genesis = two_currencies().block().unwrap();
        let mut state = two_currency_state();
        let mut verifier = Verifier::new(&genesis.encode()).unwrap();
        let (mut replay, _) = Replay::new(&genesis, 5).unwrap();
        let mut sent: Vec<Request> = Vec::new();
        let mut limits = BTreeMap::from([("shop", 2_000_i128)]);
        let mut refunded = BTreeMap::<String, i128>::new();
        for (number, ((verb, one, other, units), author)) in steps.into_iter().enumerate() {
            let name = |at: u8| ["alice", "shop", "kim", "bob", "fees"][usize::from(at)];
            let from = name(one);
            let to = name(other);
            let asset = state.account(&account(from)).map_or(if units % 2 == 0 { eur() } else { usd() }, |state| state.asset);
            let old = sent.get(units as usize % sent.len().max(1)).cloned();
            let operation = match (verb, old) {
                (0, _) => Operation::Open { account: account(from), asset, overdraft: units % 100 },
                (1, _) => Operation::Overdraft { account: account(from), asset, overdraft: units },
                (2, _) => Operation::Close { account: account(from) },
                (3, _) => Operation::Credit { account: account(from), amount: of(asset, units), memo: String::new() },
                (4, _) => Operation::Pending {
                    from: account(from), to: account(to), amount: of(asset, units), timeout_ms: units, memo: String::new(),
                    four_eyes: units % 3 == 0,
                },
                (5, Some(old)) => Operation::Post { pending: old.id, amount: Some(of(asset, units)).filter(|_| units % 2 == 0), memo: String::new() },
                (6, Some(old)) => Operation::Void { pending: old.id },
                (7 | 8, Some(old)) if single_payment(&old.operation).is_some() => {
                    let whole = single_payment(&old.operation).unwrap();
                    refund(&old, Some(of(whole.asset, units)))
                }
                _ => pay(from, to, of(asset, units)),
            };
            let author = Author::parse(["kim", "lee", "max"][usize::from(author)]).unwrap();
            let item = request(&format!("r{number}"), operation).by(Some(author));
            sent.push(item.clone());
            let before: BTreeMap<Account, (Balance, Balance)> =
                state.accounts().map(|(name, now)| (name.clone(), (now.balance, state.pendings().held(name)))).collect();
            let (block, decisions) = push_at(&mut state, 2_000 + 10 * number as u64, vec![item.clone()]);
            verifier.push(&block.encode()).unwrap();
            replay.push(&block).unwrap();
            verifier.check_sums().unwrap();
            let done = matches!(decisions[0], Decision::Included { outcome: Outcome::Committed, .. });
            match &item.operation {
                Operation::Reverse { original, amount: Some(amount), .. } if done => {
                    let sum = refunded.entry(original.id.to_string()).or_default();
                    *sum += Balance::from(*amount);
                    prop_assert!(*sum <= single_payment(&original.operation).unwrap().into(), "refunds exceed the original");
                }
                Operation::Open { account, overdraft, .. } | Operation::Overdraft { account, overdraft, .. } if done => {
                    limits.insert(name((0..5).find(|at| name(*at) == account.as_str()).unwrap()), (*overdraft).into());
                }
                _ => {}
            }
            for (name, now) in state.accounts().filter(|(name, _)| !name.is_world()) {
                let held = state.pendings().held(name);
                let limit = limits.get(name.as_str()).copied();
                let limit = limit.unwrap_or(if name.as_str() == "kim" { BALANCE_MAX } else { 0 });
                // Beyond a lowered limit nothing more can be spent or held, but existing holds can still be posted.
                let (was, was_held) = before.get(name).copied().unwrap_or_default();
                let posted = done && matches!(item.operation, Operation::Post { .. });
                let no_worse = now.balance - held >= was - was_held && (now.balance >= was || posted);
                prop_assert!(now.balance - held >= -limit || no_worse, "{name} was taken below its limit");
                prop_assert!(!now.is_closed() || now.balance == 0);
            }
        }
        assert_same(verifier.state(), &state);
        assert_same(&replay.finish().unwrap(), &state);
    }
}

#[test]
fn world_can_pay_in_a_genesis_file() {
    let from_world = |to| Genesis {
        transfers: vec![GenesisTransfer { from: account("world"), to: account(to), amount: 7.into() }],
        ..genesis()
    };
    let (state, _) = State::new(&from_world("bob").block().unwrap()).unwrap();
    assert_eq!([state.balance(&account("bob")), state.balance(&account("world"))], [Some(7), Some(-107)]);
    assert!(from_world("nobody").block().unwrap_err().to_string().contains("the payee is not an account"));
}
