//! Properties of all decoders and parsers: no input panics, every value round-trips, and every value has one encoding.
//! The golden bytes are in `format`.

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_codec::hostile::{assert_one_spelling, assert_survives_damage};

use super::*;

fn reencode_request(bytes: &[u8]) -> Option<Vec<u8>> {
    let request = Request::decode(bytes).ok()?;
    assert!(
        Request::new(request.id.clone(), request.operation.clone()).unwrap().dated(request.date).is_ok(),
        "decoded beyond the bounds"
    );
    Some(request.encode())
}

fn reencode_block(bytes: &[u8]) -> Option<Vec<u8>> {
    let block = Block::decode(bytes).ok()?;
    assert_eq!(header_hash_of(bytes), Ok(block.hash()));
    assert_eq!(block.entries.len(), block.header.request_count as usize);
    Some(block.encode())
}

fn name() -> impl Strategy<Value = Account> {
    "[a-zA-Z0-9._:-]{1,64}".prop_map(|text| account(&text))
}

fn id() -> impl Strategy<Value = RequestId> {
    "[a-zA-Z0-9._:-]{1,64}".prop_map(|text| RequestId::parse(&text).unwrap())
}

fn member_change() -> impl Strategy<Value = MemberChange> {
    let node = || "[a-zA-Z0-9._-]{1,32}".prop_map(|text| NodeName::parse(&text).unwrap());
    let key = || any::<[u8; 32]>().prop_map(MemberKey);
    prop_oneof![
        (node(), key(), any::<bool>()).prop_map(|(name, key, votes)| MemberChange::Add { name, key, votes }),
        any::<u16>().prop_map(|number| MemberChange::Promote { number }),
        node().prop_map(|name| MemberChange::Remove { name }),
        (node(), key()).prop_map(|(name, key)| MemberChange::Rekey { name, key }),
        "\\PC{0,90}".prop_map(|note| MemberChange::Signed { note }),
        (any::<u16>(), 1_u8..).prop_map(|(number, of)| MemberChange::Refound { number, identity: Hash([of; 32]) }),
    ]
}

fn asset() -> impl Strategy<Value = Asset> {
    prop_oneof![
        Just(Asset::NONE),
        ("[A-Z][A-Z0-9]{1,14}", 0_u8..=18).prop_map(|(code, decimals)| Asset::new(&code, decimals).unwrap())
    ]
}

fn day() -> impl Strategy<Value = Day> {
    (0..1_u64 << 48).prop_map(Day::of)
}

/// Any operation, including the longest.
fn operation() -> impl Strategy<Value = Operation> {
    let original = (id(), prop::option::of(day()), non_refund_operation(), 1..=Amount::MAX, "\\PC{0,40}");
    let refund = original.prop_filter_map("not refundable", |(id, date, operation, units, memo)| {
        let amount =
            single_payment(&operation).map(|whole| Money { amount: Amount::new(units).unwrap(), asset: whole.asset });
        let original = Box::new(Original {
            metadata: Default::default(),
            id,
            date: date.filter(|_| operation.moves_money()),
            operation,
        });
        Request::new(original.id.clone(), Operation::Reverse { original, amount, memo })
            .ok()
            .map(|request| request.operation)
    });
    prop_oneof![4 => non_refund_operation(), 1 => refund]
}

fn non_refund_operation() -> impl Strategy<Value = Operation> {
    let units = || prop_oneof![1..=Amount::MAX, 1..=3_u64, Just(Amount::MAX)];
    let money = || (units(), asset()).prop_map(|(units, asset)| Money { amount: Amount::new(units).unwrap(), asset });
    let memo = || prop_oneof![4 => "\\PC{0,40}", 1 => Just("m".repeat(MEMO_BYTES_MAX))];
    let key = prop_oneof![4 => vec(any::<u8>(), 1..20), 1 => Just(vec![1; KEY_BYTES_MAX])];
    prop_oneof![
        (name(), asset(), 0..=Amount::MAX, any::<bool>()).prop_map(|(account, asset, overdraft, opens)| match opens {
            true => Operation::Open { account, asset, overdraft },
            false => Operation::Overdraft { account, asset, overdraft },
        }),
        name().prop_map(|account| Operation::Close { account }),
        asset().prop_filter("a code", |asset| !asset.is_none()).prop_map(Operation::Asset),
        (name(), name(), money(), memo()).prop_map(|(from, to, amount, memo)| Operation::Transfer {
            from,
            to,
            amount,
            memo
        }),
        (name(), money(), memo()).prop_map(|(account, amount, memo)| Operation::Credit { account, amount, memo }),
        (name(), money(), memo()).prop_map(|(account, amount, memo)| Operation::Debit { account, amount, memo }),
        (key, vec(any::<u8>(), 0..60)).prop_map(|(key, value)| Operation::Put { key, value }),
        vec((name(), name(), money(), memo()), LEGS_MIN..5).prop_map(|legs| {
            let leg = |(from, to, amount, memo)| Leg { from, to, amount, memo };
            Operation::Linked { legs: legs.into_iter().map(leg).collect() }
        }),
        (name(), name(), money(), 1..=TIMEOUT_MS_MAX, memo()).prop_map(|(from, to, amount, timeout_ms, memo)| {
            Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes: timeout_ms % 2 == 0 }
        }),
        (id(), prop::option::of(money()), memo()).prop_map(|(pending, amount, memo)| Operation::Post {
            pending,
            amount,
            memo
        }),
        id().prop_map(|pending| Operation::Void { pending }),
        member_change().prop_map(Operation::Member),
    ]
}

fn any_request() -> impl Strategy<Value = Request> {
    let author = prop::option::of("[a-zA-Z0-9._:-]{1,64}".prop_map(|text| Author::parse(&text).unwrap()));
    ("[a-zA-Z0-9._:-]{1,64}", author, prop::option::of(day()), operation()).prop_map(|(id, by, date, operation)| {
        let date = date.filter(|_| operation.moves_money());
        request(&id, operation).by(by).dated(date).unwrap()
    })
}

fn any_block() -> impl Strategy<Value = Block> {
    let entry = (any_request(), 0_u8..36)
        .prop_map(|(request, outcome)| Entry { request, outcome: Outcome::from_byte(outcome).unwrap() });
    let hashes = any::<[[u8; 32]; 4]>().prop_map(|hashes| hashes.map(Hash));
    (vec(entry, 0..3), any::<[u64; 4]>(), hashes, "[a-zA-Z0-9._-]{1,32}", any::<u8>()).prop_map(
        |(
            entries,
            [height, term, time_ms, nonce],
            [cluster_id, previous, transaction_root, state_root],
            name,
            bits,
        )| {
            let header = Header {
                version: HEADER_VERSION,
                blinding_hash: None,
                cluster_id,
                height,
                previous,
                term,
                proposer: NodeName::parse(&name).unwrap(),
                time_ms,
                request_count: entries.len() as u32,
                transaction_root,
                state_root,
                difficulty: bits,
                nonce,
            };
            Block { header, blinding: None, entries }
        },
    )
}

/// A valid verb and id, followed by noise.
fn nearly_a_request() -> impl Strategy<Value = Vec<u8>> {
    (
        prop_oneof![0_u8..23, 0x80_u8..0x97],
        vec(prop_oneof![2 => Just(0_u8), 1 => 0_u8..4, 2 => any::<u8>(), 2 => Just(b'a')], 0..60),
    )
        .prop_map(|(verb, rest)| [&[verb, 1, b'x', 0, 0, 0, 0, 0], &rest[..]].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(32)))]

    #[test]
    fn request_round_trips_and_corruption_is_detected(request in any_request()) {
        prop_assert_eq!(&Request::decode(&request.encode()).unwrap(), &request);
        assert_survives_damage(&request.encode(), reencode_request);
    }

    #[test]
    fn block_round_trips_and_corruption_is_detected(block in any_block()) {
        prop_assert_eq!(&Block::decode(&block.encode()).unwrap(), &block);
        assert_survives_damage(&block.encode(), reencode_block);
        for entry in &block.entries {
            assert_survives_damage(&entry.encode(), |bytes| Entry::decode(bytes).ok().map(|entry| entry.encode()));
        }
    }

    #[test]
    fn follower_rejects_any_corruption_of_a_mined_block(requests in vec(any_operation(), 1..4)) {
        let mut state = fresh();
        let before = fresh();
        let batch = requests.into_iter().enumerate().map(|(at, what)| request(&format!("r{at}"), what)).collect();
        let (block, _) = push(&mut state, batch);
        let bytes = block.encode();
        prop_assert!(before.check(&block).is_ok());
        for damaged in raftbank_codec::hostile::damaged(&bytes) {
            let Ok(other) = Block::decode(&damaged) else { continue };
            let is_valid = other.check_static(before.difficulty(), before.cluster_id()).is_ok();
            if is_valid && before.check(&other).is_ok() {
                // The leader chooses nonce, time, term and proposer, so other values may be valid too. The hash binds
                // them.
                let chosen = Header {
                    nonce: other.header.nonce,
                    time_ms: other.header.time_ms,
                    term: other.header.term,
                    proposer: other.header.proposer.clone(),
                    ..block.header.clone()
                };
                prop_assert_eq!(&other.header, &chosen);
                prop_assert_eq!(&other.entries, &block.entries);
                prop_assert_ne!(other.hash(), block.hash());
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(2_000)))]

    #[test]
    fn near_valid_request_is_rejected_or_canonical(bytes in nearly_a_request()) {
        assert_one_spelling(&bytes, reencode_request);
        let entry = [&(bytes.len() as u32).to_be_bytes(), &bytes[..], &[3]].concat();
        assert_one_spelling(&entry, |bytes| Entry::decode(bytes).ok().map(|entry| entry.encode()));
    }

    #[test]
    fn names_are_accepted_verbatim_or_rejected(text in "\\PC{0,70}|[a-z._:-]{0,70}|[ -~]{0,8}") {
        let plain = |others: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || others.contains(byte as char));
        let is_valid = plain("._:-") && (1..=64).contains(&text.len());
        let node = plain("._-") && (1..=32).contains(&text.len());
        prop_assert_eq!(Account::parse(&text).ok().map(String::from), is_valid.then(|| text.clone()));
        prop_assert_eq!(RequestId::parse(&text).ok().map(String::from), is_valid.then(|| text.clone()));
        prop_assert_eq!(NodeName::parse(&text).ok().map(String::from), node.then(|| text.clone()));
        prop_assert_eq!(Account::try_from(text.clone()), Account::parse(&text));
        if let Err(error) = Account::parse(&text) {
            prop_assert!(!error.to_string().chars().any(char::is_control), "{error}");
        }
    }

    #[test]
    fn amount_parses_to_its_digits_or_fails(text in "[0-9]{0,22}|-?[0-9]{0,4}[.,]?[0-9]{0,4}|\\PC{0,45}|[0-9]{40,80}") {
        match Asset::NONE.amount(&text) {
            Ok(amount) => {
                prop_assert!(text.bytes().all(|byte| byte.is_ascii_digit()));
                prop_assert!((1..=Amount::MAX).contains(&amount.get()));
                prop_assert_eq!(Money::from(amount).to_string(), text.trim_start_matches('0'));
            }
            Err(error) => {
                let number = text.parse::<u128>().ok().filter(|_| !text.starts_with('+'));
                prop_assert!(!number.is_some_and(|number| (1..=u128::from(Amount::MAX)).contains(&number)), "{error}");
                prop_assert!(error.to_string().len() < 400, "long input is not repeated: {}", error);
            }
        }
    }

    #[test]
    fn hash_parses_in_either_case(text in "[0-9a-f]{60,66}|[0-9a-fA-F]{64}|\\PC{0,64}") {
        if let Ok(hash) = text.parse::<Hash>() {
            prop_assert_eq!(hash.to_string(), text.to_ascii_lowercase());
        }
    }

    #[test]
    fn genesis_is_rejected_or_round_trips_through_its_block(genesis in any_genesis()) {
        let text = toml::to_string(&genesis).unwrap();
        prop_assert_eq!(&toml::from_str::<Genesis>(&text).unwrap(), &genesis);
        match genesis.block() {
            Ok(block) => {
                prop_assert_eq!(&Block::decode(&block.encode()).unwrap(), &block);
                let info = Genesis::from_block(&block).unwrap();
                prop_assert_eq!((&info.name, &info.salt), (&genesis.name, &genesis.salt));
                prop_assert_eq!((&info.members, info.time_ms), (&genesis.members, genesis.time_ms));
                let (state, _) = State::new(&block).unwrap();
                prop_assert_eq!(state.accounts().map(|(_, state)| state.balance).sum::<Balance>(), 0);
            }
            Err(error) => prop_assert!(!error.to_string().chars().any(char::is_control), "{error:?}"),
        }
    }
}

fn any_genesis() -> impl Strategy<Value = Genesis> {
    let text = || prop_oneof![6 => "[a-z ]{1,9}", 1 => "\\PC{0,140}", 1 => "[a-z\n]{0,3}"];
    let member =
        (prop_oneof![5 => "n[1-9]", 1 => "[a-zA-Z0-9._-]{1,32}"], 0_u8..20).prop_map(|(text, key)| member(&text, key));
    let any_account = || "[a-d]|world".prop_map(|text| account(&text));
    let money = || prop_oneof![4 => 0..1_000_u64, 1 => any::<u64>()];
    let holder = (any_account(), money()).prop_map(|(name, balance)| GenesisAccount::new(name, balance));
    let any_transfer = (any_account(), any_account(), money()).prop_map(|(from, to, amount)| GenesisTransfer {
        from,
        to,
        amount: amount.into(),
    });
    (
        text(),
        text(),
        vec(member, 0..9).prop_map(|members| members.into_iter().collect()),
        0_u8..26,
        0_u64..1 << 62,
        vec(holder, 0..4),
        vec(any_transfer, 0..3),
    )
        .prop_map(|(name, salt, members, difficulty, time_ms, accounts, transfers)| Genesis {
            time_zone: None,
            assets: BTreeMap::new(),
            name,
            salt,
            members,
            difficulty,
            engine: Engine::Raft,
            level: 1,
            time_ms,
            accounts,
            transfers,
        })
}
