//! Canonical bytes, their limits, and their agreement with `docs/reference/formats.md`.
#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;

#[test]
fn names_and_bounds() {
    for text in ["a", "A-z.0_9:", &"x".repeat(64)] {
        assert!(Account::parse(text).is_ok());
        assert!(RequestId::parse(text).is_ok());
    }
    for text in ["", " ", "a b", "ä", "a/b", "a,b", "a\n", "a\0", &"x".repeat(65)] {
        assert!(Account::parse(text).is_err(), "{text:?}");
        assert!(RequestId::parse(text).is_err(), "{text:?}");
    }
    assert!(NodeName::parse("a:b").is_err());
    assert!(NodeName::parse(&"x".repeat(33)).is_err());
    let id = || RequestId::parse("x").unwrap();
    let memo = |length| Operation::Transfer {
        from: account("a"),
        to: account("b"),
        amount: amount(1),
        memo: "m".repeat(length),
    };
    assert!(Request::new(id(), memo(256)).is_ok());
    assert!(Request::new(id(), memo(257)).is_err());
    let put = |key: usize, value: usize| Operation::Put { key: vec![1; key], value: vec![2; value] };
    for (key, value, is_valid) in
        [(1, 0, true), (256, 65_536, true), (0, 1, false), (257, 1, false), (1, 65_537, false)]
    {
        assert_eq!(Request::new(id(), put(key, value)).is_ok(), is_valid, "key {key}, value {value}");
    }
}

#[test]
fn golden_bytes() {
    let bytes = |id: &str, operation| hex(&request(id, operation).encode());
    assert_eq!(bytes("r1", open("alice")), "01027231000000000005616c69636500000000000000000000");
    let paid = "02027232000000000005616c69636503626f6200000000000000000102000472656e74";
    assert_eq!(bytes("r2", transfer("alice", "bob", 258)), paid);
    assert_eq!(bytes("r3", credit("bob", 1)), "03027233000000000003626f62000000000000000000010000");
    assert_eq!(bytes("r4", debit("bob", 1)), "04027234000000000003626f62000000000000000000010000");
    // With a memo, and a post with one.
    let account = account("bob");
    let amount = amount(1);
    let memo = "rent".to_owned();
    let paid_in = Operation::Credit { account, amount, memo: memo.clone() };
    assert_eq!(bytes("r3", paid_in), "03027233000000000003626f6200000000000000000001000472656e74");
    let posted = Operation::Post { pending: RequestId::parse("p").unwrap(), amount: None, memo };
    assert_eq!(bytes("r8", posted), "080272380000000000017000000000000000000000000472656e74");
    assert_eq!(bytes("r5", put("k", "vv")), "05027235000000000000016b000000027676");
    let entry = Entry { request: request("r1", open("alice")), outcome: Outcome::Refused(Refusal::AccountExists) };
    assert_eq!(hex(&entry.encode()), "0000001901027231000000000005616c6963650000000000000000000003");
    assert_eq!(hex(&Hash::of(&[]).0), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
    let digest = request("r2", transfer("alice", "bob", 5)).digest();
    assert_eq!(digest.to_string(), DIGEST);
    assert_eq!(request("other", transfer("alice", "bob", 5)).digest(), digest, "the id is not part of it");

    let block = genesis().block().unwrap();
    assert_eq!(hex(&block.encode()), GENESIS_BLOCK.concat());
    assert_eq!(block.hash().to_string(), GENESIS_HASH);
    let mut state = fresh();
    let (block, _) = push(&mut state, vec![request("r2", transfer("alice", "bob", 5))]);
    assert_eq!(hex(&block.header.encode()), HEADER.concat());
    assert_eq!(hex(&block.entries[0].encode()), ENTRY);
    assert_eq!(hex(&block.encode()), HEADER.concat() + "00000028" + ENTRY);
    assert_eq!(block.hash().to_string(), BLOCK_HASH);
    assert_eq!(header_hash_of(&block.encode()), Ok(block.hash()));
    assert!(header_hash_of(&block.encode()[..171]).is_err());
}

/// Computed by the independent implementation in `docs/reference/formats.md`.
const GENESIS_BLOCK: [&str; 18] = [
    "00000001",
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0000000000000000",
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0000000000000000",
    "0767656e65736973",
    "00000000000003e8",
    "00000006",
    "f5375198981ffb2ce89f93446e4efec05b6f435fc35d7f8e87a812dd26b59e6c",
    "37978c43ffacbac3578df0c0fdfa13abfe30ee3025370d86a9cccb17307a6a4c",
    "04",
    "0000000000000000",
    "000000400000003b050967656e657369733a30000000000000107261667462616e6b2f67656e65736973000000150474\
     657374067065707065720400000000000003e800",
    "000000d0000000cb050967656e657369733a31000000000000107261667462616e6b2f6d656d62657273000000a50000\
     000000000001000400000000000000000000000000000000000000000000000000000000000000000000000000000000\
     030001026e318a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c010002026e328139770e\
     a87d175f56a35466c34c7ecccb8d8a91b4ee37a25df60f5b8fc9b394010003026e33ed4928c628d1c2c6eae903389059\
     95612959273a5c63f93636c14614ac8737d10100",
    "0000002500000020010967656e657369733a32000000000005616c6963650000000000000000000000",
    "000000230000001e010967656e657369733a33000000000003626f620000000000000000000000",
    "0000002700000022030967656e657369733a34000000000005616c69636500000000000000000064000000",
    "0000002b00000026020967656e657369733a35000000000005616c69636503626f6200000000000000000028000000",
];
const GENESIS_HASH: &str = "7e635521529793d56ede90f533bb045c8911923ff62a09bd8f40f90ecf1ac5f0";
const HEADER: [&str; 12] = [
    "00000001",
    GENESIS_HASH,
    "0000000000000001",
    GENESIS_HASH,
    "0000000000000003",
    "026e32",
    "00000000000007d0",
    "00000001",
    "861ba5b4cecf68f8e1db0e9deb74af8537c41f4624f1d9ce8577f758e747657d",
    "3ae3a0ebcdd397ef8046459a1c18be3dbd041254468b8edce0d4c96711301c32",
    "04",
    "000000000000000a",
];
const ENTRY: &str = "0000002302027232000000000005616c69636503626f6200000000000000000005000472656e7400";
const BLOCK_HASH: &str = "0cd74da6b6a99508f9b4f2d71ef161271fe1c64d9b41f3dbc991e1a0ef1b8e1e";
const DIGEST: &str = "c14304a85abd849dfbd87340a719e2f6ae334d187172793a4a7a69fbc0a0ccfe";

/// Requests and account states in a ledger with assets, from the same implementation.
const WITH_ASSETS: [&str; 9] = [
    "01016f036b696d000000000473686f70034555520200000000000007d0",
    "020174036b696d0135290a05616c6963650473686f70034555520200000000000004e2000472656e74",
    "0b016f00000000000473686f7003455552027fffffffffffffff",
    "0c016300000000000473686f70",
    "0d016100000000000347425002",
    "0e017600000000000174020135290a05616c6963650473686f70034555520200000000000004e2000472656e7400000000000000fa0000",
    "070178000000000001610162000000000000000000010004686f6c64000000000000012c01",
    "ffffffffffffffffffffffffffffff06034555520200000000000007d0",
    "000000000000000000000000000000000345555202ffffffffffffffff",
];

#[test]
fn golden_bytes_with_assets() {
    let eur = Asset::new("EUR", 2).unwrap();
    let shop = account("shop");
    let of = |units| Money { amount: Amount::new(units).unwrap(), asset: eur };
    let by_kim = |request: Request| request.by(Some(Author::parse("kim").unwrap()));
    let paid = Operation::Transfer { from: account("alice"), to: shop.clone(), amount: of(1_250), memo: "rent".into() };
    let date = Day::new(2026, 11, 30);
    let original = Box::new(Original {
        metadata: Default::default(),
        id: RequestId::parse("t").unwrap(),
        date,
        operation: paid.clone(),
    });
    let Operation::Pending { from, to, amount, timeout_ms, memo, .. } = pending("a", "b", 1, 300) else {
        unreachable!()
    };
    let requests = [
        by_kim(request("o", Operation::Open { account: shop.clone(), asset: eur, overdraft: 2_000 })),
        by_kim(request("t", paid).dated(date).unwrap()),
        request("o", Operation::Overdraft { account: shop.clone(), asset: eur, overdraft: OVERDRAFT_UNLIMITED }),
        request("c", Operation::Close { account: shop }),
        request("a", Operation::Asset(Asset::new("GBP", 2).unwrap())),
        request("v", Operation::Reverse { original, amount: Some(of(250)), memo: String::new() }),
        request("x", Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: true }),
    ];
    let account = AccountState::new(eur, 2_000);
    let states = [account.with_balance(-250), account.closed()].map(|state| hex(&state.encode()));
    let bytes: Vec<String> = requests.iter().map(|request| hex(&request.encode())).chain(states).collect();
    assert_eq!(bytes, WITH_ASSETS);
}

#[test]
fn format_reference_contains_the_golden_bytes() {
    let text = include_str!("../../../docs/reference/formats.md");
    let missing: Vec<&str> = HEADER
        .into_iter()
        .chain(GENESIS_BLOCK.into_iter().skip(8).take(2))
        .chain([ENTRY, BLOCK_HASH, DIGEST])
        .filter(|golden| !text.contains(golden))
        .collect();
    let together: String = text.split_whitespace().collect();
    assert!(WITH_ASSETS.iter().all(|golden| together.contains(golden)));
    assert_eq!(missing, [""; 0]);
    for outcome in Refusal::all().map(Outcome::Refused) {
        assert!(text.contains(&format!("| {} | {} |", outcome.byte(), outcome.code())), "{}", outcome.code());
    }
    for domain in ["block", "request", "account", "value", "pending", "returned"] {
        assert!(text.contains(&format!("\"raftbank/{domain}/1\\n\"")), "{domain}");
    }
}

#[test]
fn request_decode_errors_name_the_cause() {
    let transfer = request("r2", transfer("alice", "bob", 258)).encode();
    let change = |position: usize, byte: u8| {
        let mut changed = transfer.clone();
        changed[position] = byte;
        Request::decode(&changed).unwrap_err().to_string()
    };
    assert_eq!(Request::decode(&[]).unwrap_err().to_string(), "unexpected end of data while reading verb");
    assert!(change(0, 0).contains("verb"));
    assert!(change(0, 127).contains("verb"));
    assert!(change(1, 0).contains("id"));
    assert!(change(2, b' ').contains("id: a request id must not contain ' '"), "{}", change(2, b' '));
    assert!(change(4, 1).contains("author: an author name must not contain"), "{}", change(4, 1));
    assert!(change(8, 1).contains("date: 1 is not a date"), "{}", change(8, 1));
    assert!(change(10, 0xff).contains("from: not UTF-8"), "{}", change(10, 0xff));
    assert!(change(20, 2).contains("asset: \"\" is not a valid asset code"), "{}", change(20, 2));
    assert!(change(21, 0x80).contains("amount"));
    assert!(change(21, 0x80).contains("too large"));
    assert!(change(29, 0xff).contains("memo: 65284 bytes; at most 256"), "{}", change(29, 0xff));
    assert!(change(31, 0xff).contains("memo: not UTF-8"));
    let mut zero = transfer.clone();
    zero[21..29].fill(0);
    assert!(Request::decode(&zero).unwrap_err().to_string().contains("must be positive"));
    let longer = [transfer, vec![0]].concat();
    assert_eq!(Request::decode(&longer).unwrap_err(), DecodeError::Trailing(1));
    // An id of 65 bytes, an empty key, a value that claims 4 GiB.
    let long_id = [&[1, 65][..], &[b'x'; 65], &[1, b'a']].concat();
    assert!(Request::decode(&long_id).unwrap_err().to_string().contains("65 characters; at most 64"));
    let empty_key = [&[5, 1, b'p'][..], &[0; 5], &[0, 0], &[0, 0, 0, 0]].concat();
    assert!(Request::decode(&empty_key).unwrap_err().to_string().contains("key: 0 bytes; 1 to 256"));
    let huge = [&[5, 1, b'p'][..], &[0; 5], &[0, 1, b'k'], &[0xff; 4]].concat();
    assert!(Request::decode(&huge).unwrap_err().to_string().contains("value: 4294967295 bytes; at most 65536"));
}

#[test]
fn block_limits_are_checked_before_decoding() {
    let block = genesis().block().unwrap();
    let mut bytes = block.encode();
    let count = 100..104; // after version, cluster id, height, previous, term, proposer of 7 and time
    for (value, why) in
        [(u32::MAX, "at most 16384"), (16_384, "unexpected end of data"), (5, "trailing bytes"), (0, "trailing bytes")]
    {
        bytes[count.clone()].copy_from_slice(&value.to_be_bytes());
        let error = Block::decode(&bytes).unwrap_err().to_string();
        assert!(error.contains(why), "{value}: {error}");
    }
    let error = Block::decode(&vec![0; BLOCK_BYTES_MAX + 1]).unwrap_err().to_string();
    assert!(error.contains("at most 4194304"), "{error}");
    let mut bytes = block.encode();
    bytes[3] = 3;
    assert!(Block::decode(&bytes).unwrap_err().to_string().contains("does not support block version 3"));
}

#[test]
fn hashes_are_lower_case_hexadecimal() {
    let hash: Hash = BLOCK_HASH.parse().unwrap();
    assert_eq!(hash.to_string(), BLOCK_HASH);
    assert_eq!((hash.leading_zero_bits(), Hash::ZERO.leading_zero_bits()), (4, 256));
    for text in ["", "01", &BLOCK_HASH[1..], &BLOCK_HASH.replace('0', "g"), &"ä".repeat(32)] {
        assert_eq!(text.parse::<Hash>(), Err(HashError), "{text:?}");
    }
}

proptest! {
    #[test]
    fn block_decoder_survives_arbitrary_bytes(bytes in prop::collection::vec(any::<u8>(), 0..400), cut in 0_usize..1_000) {
        // Random bytes never get past the version, so also append them to a valid prefix.
        let real = genesis().block().unwrap().encode();
        let spliced = [&real[..cut.min(real.len())], &bytes].concat();
        for bytes in [bytes, spliced] {
            if let Ok(block) = Block::decode(&bytes) {
                prop_assert_eq!(block.encode(), bytes);
            }
        }
    }

    #[test]
    fn request_encoding_is_canonical(operation in any_operation(), noise in prop::collection::vec(any::<u8>(), 0..60)) {
        let request = request("some-id", operation);
        prop_assert_eq!(&Request::decode(&request.encode()).unwrap(), &request);
        for bytes in [noise.clone(), [request.encode(), noise].concat()] {
            if let Ok(decoded) = Request::decode(&bytes) {
                prop_assert_eq!(decoded.encode(), bytes);
            }
        }
    }
}
