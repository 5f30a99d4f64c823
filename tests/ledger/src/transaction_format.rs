//! The bytes of transactions and metadata: golden values, limits, and one encoding for each value.

use raftbank_codec::hostile::assert_survives_damage;

use super::transactions::{finalized, hold, id, pay, post_step, refund, transaction};
use super::*;

fn tagged(request: Request) -> Request {
    request.with_metadata(Metadata::new([("b", ""), ("a", "x")]).unwrap()).unwrap()
}

fn error(bytes: &[u8]) -> String {
    Request::decode(bytes).unwrap_err().to_string()
}

#[test]
fn encoding_matches_the_specification() {
    let (mut state, _) = finalized();
    let rent = request("r", transfer("alice", "bob", 5));
    let back = tagged(request("x", transaction(vec![refund("r", None, 0)], &[&rent])));
    let again = Request { id: id("y"), metadata: Metadata::default(), ..back.clone() };
    let (block, _) = push(&mut state, vec![rent, back, again]);
    let steps = "01 0e 0172 ff 00000000000000000000 0000";
    let originals = "01 0172 02 00000000 05616c696365 03626f62 00 00 0000000000000005 0004 72656e74";
    let effects = "0001 00 00 03626f62 05616c696365 00 00 0000000000000005";
    let expected = [
        format!("8f 0178 00 00000000 02 0161 000178 0162 0000 {steps} {originals} {effects} ff"),
        format!("0f 0179 00 00000000 {steps} {originals} 0000 00 00"),
    ];
    let found = [1, 2].map(|index| hex(&block.entries[index].request.encode()));
    assert_eq!(found, expected.map(|text| text.replace(' ', "")));
    let close = request("x", Operation::ClosePeriod { through: Day::parse("2026-11-30").unwrap() });
    assert_eq!(hex(&close.encode()), "12 0178 00 00000000 0135290a".replace(' ', ""));
}

#[test]
fn corrupt_request_is_rejected_or_canonical() {
    let (mut state, _) = finalized();
    let steps = vec![hold("h", leg("alice", "bob", 5), 9), post_step("h", 4), pay("bob", "alice", 1)];
    let order = tagged(request("a", transaction(steps, &[])));
    let rent = tagged(request("b", transfer("alice", "bob", 5)));
    let refunds = vec![refund("a", Some(2), 1), refund("a", None, 0), refund("b", None, 2)];
    let reverse =
        Operation::Reverse { original: Box::new(Original::of(&rent)), amount: Some(amount(1)), memo: "".into() };
    let batch = vec![
        order.clone(),
        rent.clone(),
        request("c", transaction(refunds, &[&rent, &order])),
        request("d", transaction(vec![pay("alice", "nobody", 1), Step::Void { hold: id("h") }], &[])),
        request("e", reverse),
        tagged(request("f", Operation::Freeze { account: account("bob") })),
        request("g", Operation::ReopenPeriod { from: Day::of(0) }),
    ];
    for Entry { request, .. } in push(&mut state, batch).0.entries {
        assert_eq!(Request::decode(&request.encode()).unwrap(), request);
        assert_survives_damage(&request.encode(), |bytes| {
            let request = Request::decode(bytes).ok()?;
            // Whatever decodes must be safe to execute and to show.
            movements(&request.operation, None, |_| ());
            state.execute([Request { id: id("other"), ..request.clone() }], 0);
            Some(request.encode())
        });
    }
}

#[test]
fn originals_cannot_nest() {
    let rent = request("r", transfer("alice", "bob", 5));
    let inner = request("a", transaction(vec![pay("alice", "bob", 1), refund("r", None, 0)], &[&rent]));
    let nested = Original { operation: inner.operation.clone(), ..Original::of(&inner) };
    let outer = Operation::Transaction(Box::new(Transaction::new(vec![refund("a", None, 0)], vec![nested])));
    assert!(Request::new(id("b"), outer).unwrap_err().to_string().contains("only its steps"));
    // A refund that quotes a refund, and so on.
    let bytes = [&[14, 1, b'x', 0, 0, 0, 0, 0][..], &[1, b'x', 14, 0, 0, 0, 0].repeat(100_000)].concat();
    assert!(error(&bytes).contains("not a refundable payment"));
}

#[test]
fn malformed_transaction_errors_name_the_cause() {
    let split = request("s", transaction(vec![pay("alice", "bob", 2), pay("bob", "alice", 1)], &[]));
    let opened = request("o", open("carol"));
    for (operation, words) in [
        (transaction(vec![], &[]), "1 to 128"),
        (transaction(vec![pay("alice", "bob", 1); STEPS_MAX + 1], &[]), "1 to 128"),
        (transaction(vec![hold("h", leg("alice", "bob", 1), 0)], &[]), "timeout"),
        (transaction(vec![pay("alice", "bob", 1)], &[&split]), "refunded by a step"),
        (transaction(vec![refund("s", Some(2), 0)], &[&split]), "no step 2"),
        (transaction(vec![refund("s", Some(255), 0)], &[]), "no payment has a step 255"),
        (transaction(vec![refund("s", None, 1)], &[&split]), "must name its step"),
        (transaction(vec![refund("o", None, 0)], &[&opened]), "moved no money"),
    ] {
        let error = Request::new(id("x"), operation).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn largest_valid_transaction_decodes_with_its_author_and_result() {
    let [payer, payee] = ["p", "q"].map(|letter| letter.repeat(64));
    let long = |number: usize| format!("{number:064}");
    let (mut state, _) = finalized();
    let payment = |number| request(&long(number), transaction(vec![pay(&payer, &payee, 1); 32], &[]));
    let payments: Vec<_> = (0..40).map(payment).collect();
    let setup = [("a", open(&payer)), ("b", open(&payee)), ("c", credit(&payer, 10_000))];
    push(&mut state, setup.map(|(id, operation)| request(id, operation)).into_iter().chain(payments.clone()).collect());
    let refunding = |count: usize, padding: usize| {
        let steps = (0..count).map(|number| refund(&long(number), None, 0)).collect();
        let request = Request::new(id(&long(99)), transaction(steps, &Vec::from_iter(&payments[..count])))?;
        let value = |pair: usize| "v".repeat(padding.saturating_sub(pair * 512).min(512));
        request.with_metadata(Metadata::new((0..16).map(|pair| (long(pair), value(pair))))?)
    };
    let count = (1..40).take_while(|count| refunding(*count, 0).is_ok()).last().unwrap();
    assert!(refunding(count + 1, 0).unwrap_err().to_string().contains("at most 196608"));
    let padding = (1..=8_192).collect::<Vec<_>>().partition_point(|padding| refunding(count, *padding).is_ok());
    let largest = refunding(count, padding).unwrap().by(Author::parse(&payer).ok()).dated(Some(Day::of(0))).unwrap();
    let (block, decisions) = push(&mut state, vec![largest.clone()]);
    let recorded = &block.entries[0].request;
    assert_eq!((outcomes(&decisions), recorded.transaction().unwrap().effects.len()), (vec!["committed"], 32 * count));
    let room = largest.encode().len() + largest.transaction().unwrap().result_bytes_max();
    assert!(recorded.encode().len() <= room);
    assert!(room <= TRANSACTION_BYTES_MAX);
    assert_eq!(Block::decode(&block.encode()).unwrap(), block);
}

#[test]
fn metadata_is_bounded_sorted_and_bound_to_the_id() {
    let pairs = |count: usize| Metadata::new((0..count).map(|key| (format!("{key:064}"), "é".repeat(256))));
    assert!(pairs(METADATA_PAIRS_MAX).is_ok());
    assert!(pairs(METADATA_PAIRS_MAX + 1).is_err());
    for key in ["", "a=b", "a:b", "a\n", "\u{85}", &"k".repeat(65)] {
        assert!(Metadata::new([(key, "v")]).is_err(), "{key:?}");
    }
    assert!(Metadata::new([("k", "v".repeat(513))]).is_err());
    assert!(Metadata::new([("k", "1"), ("k", "2")]).is_err());
    assert!(request("x", put("k", "v")).with_metadata(pairs(1).unwrap()).is_err());

    let void = |metadata: &[u8]| [&[0x89, 1, b'x', 0, 0, 0, 0, 0], metadata, &[1, b'h']].concat();
    assert_eq!(Request::decode(&void(b"\x02\x01a\0\x01x\x01b\0\0")).unwrap(), tagged(request("x", super::void("h"))));
    for metadata in [&b"\0"[..], b"\x02\x01b\0\0\x01a\0\0", b"\x02\x01a\0\0\x01a\0\0"] {
        assert!(error(&void(metadata)).contains("metadata"), "{metadata:?}");
    }

    let plain = request("x", transfer("alice", "bob", 1));
    let (_, decisions) = push(&mut finalized().0, vec![tagged(plain.clone()), tagged(plain.clone()), plain]);
    assert_eq!(outcomes(&decisions), ["committed", "duplicate", "id_reused"]);
}
