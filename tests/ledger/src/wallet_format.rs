//! The bytes of the steps, limits and state values of level 3: golden values, one encoding for each value, and the
//! level that they need.

use raftbank_codec::hostile::assert_survives_damage;

use super::transactions::{finalized, hold, id, pay, refund, transaction};
use super::wallet::{Chain, adjust, draw, forced, limited, open_step, post_part};
use super::*;

fn of_steps(steps: impl IntoIterator<Item = Step>) -> Request {
    request("x", transaction(steps.into_iter().collect(), &[]))
}

fn annotation() -> Request {
    let request = request("x", Operation::Annotate { account: account("a") });
    request.with_metadata(Metadata::new([("k", "v")]).unwrap()).unwrap()
}

/// Every new step, with its bytes.
fn steps() -> [(Step, &'static str); 8] {
    [
        (forced(pay("a", "b", 1)), "40 0161 0162 0000 0000000000000001 0003 6c6567"),
        (forced(refund("r", None, 2)), "41 0172 ff 0000 0000000000000002 0000"),
        (draw(&["a", "b"], "c", 3), "42 02 0161 0162 0163 0000 0000000000000003 0000"),
        (draw(&["a"], "c", 0), "42 01 0161 0163 0000 0000000000000000 0000"),
        (post_part("h", 4), "43 0168 0000 0000000000000004 0000"),
        (adjust("h", 5, 0), "44 0168 0000 0000000000000005 0000000000000000"),
        (adjust("h", 0, 258), "44 0168 0000 0000000000000000 0000000000000102"),
        (open_step("a", 6), "01 0161 0000 0000000000000006"),
    ]
}

#[track_caller]
fn assert_bytes(bytes: &[u8], expected: &str) {
    assert_eq!(hex(bytes), expected.replace(' ', ""));
}

#[test]
fn requests_match_the_specification() {
    let of_step = |(step, bytes)| (of_steps([step]), format!("0f 0178 00 00000000 01 {bytes} 00 0000 ff"));
    let limit =
        [("USD", 2), ("EUR", 1)].map(|(code, value)| Money { asset: Asset::new(code, 2).unwrap(), ..amount(value) });
    let capture = request("x", post("h", 0));
    let capture_bytes = "08 0178 00 00000000 0168 0000 0000000000000000 0000";
    let others = [
        (annotation(), "95 0178 00 00000000 01 016b 000176 0161".to_owned()),
        (limited(capture.clone(), 0), format!("{capture_bytes} 00")),
        (
            capture.with_limit(AmountLimit::new(limit.into()).unwrap()).unwrap(),
            format!("{capture_bytes} 02 03455552 02 0000000000000001 03555344 02 0000000000000002"),
        ),
        (
            limited(of_steps([Step::Void { hold: id("h") }]), 7),
            "0f 0178 00 00000000 01 09 0168 00 0000 ff 01 0000 0000000000000007".to_owned(),
        ),
    ];
    for (request, bytes) in steps().map(of_step).into_iter().chain(others) {
        assert_bytes(&request.encode(), &bytes);
        assert_eq!(Request::decode(&request.encode()).unwrap(), request);
    }
    let refusals = [Refusal::FourEyesHold, Refusal::ExceedsLimit].map(Outcome::Refused);
    assert_eq!(
        refusals.map(|refusal| (refusal.byte(), refusal.code())),
        [(34, "four_eyes_hold"), (35, "exceeds_limit")]
    );
}

#[test]
fn state_values_match_the_specification() {
    let mut chain = Chain::new();
    let steps = [hold("h", leg("bob", "shop", 9), 99), post_part("h", 2), draw(&["shop", "alice", "bob"], "world", 5)];
    chain.named("d", steps);
    chain.named("r", [refund("d", Some(2), 4)]);

    let hold = Pending { expires_ms: 258, ..chain.state.pendings().get(&id("h")).unwrap().clone() };
    let amounts = "0000 0000000000000007 0000000000000002";
    assert_bytes(&hold.encode(), &format!("00 0000000000000102 03626f62 0473686f70 {amounts} 00 00 0000000000000002"));
    assert_eq!(Pending::decode(&hold.encode()).unwrap(), hold);
    assert_survives_damage(&hold.encode(), |bytes| Some(Pending::decode(bytes).ok()?.encode()));

    let total = chain.state.returned(&id("d")).unwrap();
    let drawn = "ffffffffffffffff 0002 0200 0000 0000000000000002 0201 0000 0000000000000003";
    let parts = "0000000000000000 0000000000000000 0000000000000004";
    assert_bytes(&total.encode(), &format!("{drawn} 0000000000000000 0172 {parts}"));
    assert_eq!(Returned::decode(&total.encode()).as_ref(), Ok(total));
    assert_survives_damage(&total.encode(), |bytes| Some(Returned::decode(bytes).ok()?.encode()));
}

#[test]
fn offsets_and_covered_captures_match_the_specification() {
    let mut chain = Chain::new();
    chain.named("c", [hold("h", leg("bob", "shop", 9), 99), post_part("h", 2), post_part("h", 5)]);
    chain.named("r", [refund("h", None, 3)]);
    chain.named("s", [refund("c", Some(2), 1)]);
    let offset = "ffffffffffffffff 0001 0200 0000 0000000000000002";
    for (name, bytes) in [
        ("c", format!("{offset} 0000000000000000 0173 0000000000000000 0000000000000000 0000000000000001")),
        ("h", "0000000000000004 0173 0000000000000003 0000000000000007 0000000000000003 0172".to_owned()),
    ] {
        let total = chain.state.returned(&id(name)).unwrap();
        assert_bytes(&total.encode(), &bytes);
        assert_eq!(Returned::decode(&total.encode()).as_ref(), Ok(total));
        assert_survives_damage(&total.encode(), |bytes| Some(Returned::decode(bytes).ok()?.encode()));
    }
}

#[test]
fn unknown_step_is_from_a_newer_version() {
    let mut bytes = of_steps([post_part("h", 4)]).encode();
    let at = bytes.iter().position(|byte| *byte == 0x43).unwrap();
    for (byte, is_newer) in [(0x46, true), (Verb::Freeze.byte(), true), (0, false)] {
        bytes[at] = byte;
        assert_eq!(Request::decode(&bytes).unwrap_err().is_newer(), is_newer, "{byte}");
    }
}

#[test]
fn corrupt_wallet_request_is_rejected_or_canonical() {
    let mut chain = Chain::new();
    let steps = [
        open_step("new", 1),
        hold("h", leg("alice", "shop", 9), 99),
        adjust("h", 12, 50),
        post_part("h", 2),
        draw(&["bob", "alice"], "shop", 45),
        forced(pay("new", "shop", 3)),
    ];
    chain.named("a", steps);
    chain.send(limited(chain.transaction("b", [refund("a", Some(4), 7), forced(refund("a", Some(3), 0))]), 9));
    assert_eq!(chain.last().outcome, Outcome::Committed);
    chain.send(limited(request("c", post("h", 0)), 9));
    chain.send(annotation());
    for Entry { request, .. } in chain.blocks[2..].iter().flat_map(|block| &block.entries) {
        assert_eq!(Request::decode(&request.encode()).as_ref(), Ok(request));
        assert_survives_damage(&request.encode(), |bytes| {
            let request = Request::decode(bytes).ok()?;
            // Whatever decodes must be safe to execute and to show.
            accounts_named(&request.operation, None, |_| ());
            chain.state.execute([Request { id: id("other"), ..request.clone() }], chain.time_ms);
            Some(request.encode())
        });
    }
}

#[test]
fn malformed_wallet_step_errors_name_the_cause() {
    let names = ["1", "2", "3", "4", "5", "6", "7", "8", "9"];
    for (step, words) in [
        (draw(&[], "c", 1), "1 to 8"),
        (draw(&names, "c", 1), "1 to 8"),
        (draw(&["a", "b", "a"], "c", 1), "a is listed twice"),
        (draw(&["a", "c"], "c", 1), "c is also the payee"),
        (draw(&["world", "a"], "c", 1), "only be the last source"),
        (draw(&["a", "world:EUR"], "c", 0), "no balance to sweep"),
        (adjust("h", 0, 0), "an amount, an expiry or both"),
        (adjust("h", 0, TIMEOUT_MS_MAX + 1), "366 days"),
        (open_step("a", u64::MAX), "overdraft"),
    ] {
        let unchecked = Request { operation: transaction(vec![step], &[]), ..request("x", open("a")) };
        let errors = [Request::decode(&unchecked.encode()), Request::new(id("x"), unchecked.operation)];
        for error in errors.map(|result| result.unwrap_err().to_string()) {
            assert!(error.contains(words), "{error}");
        }
    }
    assert_eq!(draw(&names[..SOURCES_MAX], "c", 1).check(), Ok(()));
    assert!(AmountLimit::new(vec![amount(1), amount(2)]).is_err());
    let error = request("x", transfer("a", "b", 1)).with_limit(AmountLimit::default()).unwrap_err();
    assert!(error.to_string().contains("transfer requests cannot have a limit"), "{error}");
}

#[test]
fn level_2_chain_rejects_level_3_requests() {
    let old = || pay("alice", "bob", 1);
    let quoted = Request { id: id("d"), ..of_steps([draw(&["alice"], "bob", 1)]) };
    let others = [
        annotation(),
        limited(request("x", post("h", 0)), 0),
        limited(of_steps([old()]), 1),
        request("x", transaction(vec![refund("d", None, 0)], &[&quoted])),
    ];
    let (level_2, first) = finalized();
    for new in steps().map(|(step, _)| of_steps([old(), step])).into_iter().chain(others) {
        let refused = Violation::Level { verb: new.verb(), level: 2 };
        // Not even in the block that raises the level.
        for batch in [vec![new.clone()], vec![Request::raise_level(id("wallets"), WALLET_LEVEL), new.clone()]] {
            let (block, _) = push(&mut level_2.clone(), batch);
            assert_eq!(level_2.check(&block).unwrap_err(), refused);
            assert_eq!(replayed(&[first.clone(), block]).unwrap_err(), refused);
        }
        let level_3 = Chain::new().state;
        assert!(level_3.check(&push(&mut level_3.clone(), vec![new]).0).is_ok());
    }
}
