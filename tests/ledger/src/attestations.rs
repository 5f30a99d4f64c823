//! Attested totals.

use super::*;

fn attest(prefix: &str) -> Operation {
    Operation::Attest(Box::new(Attestation::new(Prefix::parse(prefix).unwrap())))
}

fn batch(name: &str, operations: Vec<Operation>) -> Vec<Request> {
    (0..).zip(operations).map(|(number, operation)| request(&format!("{name}{number}"), operation)).collect()
}

fn overdrawable(name: &str) -> Operation {
    Operation::Open { account: account(name), asset: Asset::NONE, overdraft: OVERDRAFT_UNLIMITED }
}

/// At height 2, `c:1` has 70, `c:2` owes 5, and `c:3` is closed.
fn customers() -> (State, Vec<Block>) {
    let mut state = fresh();
    let raised = push(&mut state, vec![Request::raise_level(RequestId::parse("up").unwrap(), 3)]).0;
    let close = Operation::Close { account: account("c:3") };
    let operations =
        vec![open("c:1"), overdrawable("c:2"), open("c:3"), open("c"), credit("c:1", 70), debit("c:2", 5), close];
    let opened = push(&mut state, batch("open", operations)).0;
    (state, vec![raised, opened])
}

fn recorded(block: &Block) -> (u64, Vec<(u64, Balance, Balance)>) {
    let attestation = block.entries.iter().find_map(|entry| entry.request.attestation()).unwrap();
    let rows = attestation.totals.rows().iter().map(|total| (total.accounts, total.positive, total.negative));
    (attestation.as_of, rows.collect())
}

#[test]
fn attestation_describes_the_state_before_its_block_and_replays() {
    let (mut state, mut blocks) = customers();
    let follower = state.clone();
    let (block, _) = push(&mut state, batch("a", vec![credit("c:1", 1), open("c:4"), attest("c:"), credit("c:2", 9)]));
    assert_eq!(recorded(&block), (2, vec![(3, 70, -5)]));
    follower.check(&follower.read_block(&block.encode()).unwrap()).unwrap();
    blocks.push(block);
    assert_same(&state, &replayed(&blocks).unwrap());

    let again = state.execute([request("a2", attest("c:")), request("a2", attest("c"))], 2_000);
    assert_eq!(outcomes(&again.decisions), ["duplicate", "id_reused"]);
    assert_eq!(recorded(&push(&mut state, batch("none", vec![attest("nobody")])).0), (3, vec![]));
    let (_, all) = recorded(&push(&mut state, batch("all", vec![attest("")])).0);
    assert_eq!(all, [(8, 175, -175)]);
}

#[test]
fn client_supplied_result_is_replaced() {
    let (mut state, _) = customers();
    let totals = Totals::new(vec![Total { asset: Asset::NONE, accounts: 1, positive: 1, negative: 0 }]).unwrap();
    let forged = Attestation { prefix: Prefix::parse("c:").unwrap(), as_of: 9, totals };
    let forged = request("a", Operation::Attest(Box::new(forged)));
    assert_eq!(forged.digest(), request("a", attest("c:")).digest());
    assert_eq!(recorded(&push(&mut state, vec![forged]).0), (2, vec![(3, 70, -5)]));
}

#[test]
fn uncommitted_blocks_are_counted_once_with_their_latest_balances() {
    let (mut leader, _) = customers();
    let follower = leader.clone();
    let first = push(&mut leader, batch("a", vec![open("c:4"), credit("c:4", 3), credit("c:2", 6)])).0;
    let mut ahead = leader.clone();
    let second = push(&mut leader, batch("b", vec![transfer("c:1", "c:4", 20), debit("c:2", 8)])).0;
    let third = push(&mut leader, batch("c", vec![attest("c:")])).0;
    assert_eq!(recorded(&third), (4, vec![(4, 73, -7)]));

    let one = follower.check(&first).unwrap();
    let two = follower.check_after(&[(&first.header, &one)], &second).unwrap();
    follower.check_after(&[(&first.header, &one), (&second.header, &two)], &third).unwrap();
    ahead.set_secret(Seed([7; 16]));
    let behind = ahead.execute_behind((&second.header, &two), batch("c", vec![attest("c:")]), 2_000);
    assert_eq!(behind.entries(), third.entries);
}

#[test]
fn follower_rejects_wrong_totals_wrong_height_and_a_second_attestation() {
    let (follower, _) = customers();
    let (block, _) = push(&mut follower.clone(), batch("a", vec![attest("c:")]));
    let forgeries: [fn(&mut Attestation); 3] = [
        |attestation| attestation.as_of += 1,
        |attestation| attestation.totals = Totals::default(),
        |attestation| attestation.totals.add(AccountState::new(Asset::NONE, 0)),
    ];
    for forge in forgeries {
        let mut forged = block.clone();
        let Operation::Attest(attestation) = &mut forged.entries[0].request.operation else { panic!() };
        forge(attestation);
        assert_eq!(follower.check(&forged).unwrap_err(), Violation::Totals { index: 0, id: "a0".into() });
    }
    let (twice, _) = push(&mut follower.clone(), batch("a", vec![attest("c:"), attest("c:")]));
    assert_eq!(follower.check(&twice).unwrap_err(), Violation::Attestations);
}

#[test]
fn attest_needs_level_3() {
    let (block, _) = push(&mut fresh(), batch("a", vec![attest("")]));
    assert_eq!(fresh().check(&block).unwrap_err(), Violation::Level { verb: "attest", level: 1 });
}

#[test]
fn sums_exceed_64_bits() {
    let (mut state, _) = customers();
    for name in ["big:1", "big:2", "big:3"] {
        let debtor = format!("{name}:debt");
        push(&mut state, batch(name, vec![open(name), overdrawable(&debtor), transfer(&debtor, name, Amount::MAX)]));
    }
    let (block, _) = push(&mut state, batch("a", vec![attest("big:")]));
    assert_eq!(recorded(&block).1, [(6, 3 * BALANCE_MAX, -3 * BALANCE_MAX)]);
    assert_eq!(Block::decode(&block.encode()).unwrap(), block);
}

#[test]
fn prefix_of_any_length_is_matched_in_full() {
    let (mut state, _) = customers();
    let long = "0123456789abcdef".repeat(4);
    let names = (1..=64).flat_map(|length| [long[..length].to_owned(), format!("{}-", &long[..length - 1])]);
    push(&mut state, batch("o", names.map(|name| open(&name)).collect()));
    for length in 1..=64 {
        let totals = state.account_snapshot().totals(&Prefix::parse(&long[..length]).unwrap());
        assert_eq!(totals.rows()[0].accounts, 2 * (64 - length as u64) + 1, "{length}");
    }
}

#[test]
fn totals_are_by_asset_and_have_one_encoding() {
    let [chf, eur, eurc] = ["CHF", "EUR", "EURC"].map(|code| Asset::new(code, 2).unwrap());
    let mut totals = Totals::default();
    for (asset, balance) in [(eurc, 1), (chf, -2), (eur, 3), (chf, 4)] {
        totals.add(AccountState::new(asset, 0).with_balance(balance));
    }
    let row = |asset, accounts, positive, negative| Total { asset, accounts, positive, negative };
    assert_eq!(totals.rows(), [row(chf, 2, 4, -2), row(eur, 1, 3, 0), row(eurc, 1, 1, 0)]);
    assert_eq!(Totals::decode(&totals.encode()), Ok(totals));
    for wrong in [
        vec![row(eur, 1, 0, 0), row(chf, 1, 0, 0)],
        vec![row(eur, 1, 0, 0), row(eur, 1, 0, 0)],
        vec![row(eur, 0, 0, 0)],
        vec![row(eur, 1, -1, 0)],
        vec![row(eur, 1, 0, 1)],
        vec![row(eur, 1, 0, Balance::MIN)],
    ] {
        assert!(Totals::new(wrong.clone()).is_err(), "{wrong:?}");
    }
}
