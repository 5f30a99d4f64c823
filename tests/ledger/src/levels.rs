//! Feature levels, and how a build treats blocks that are newer than it.

use super::*;

fn raise(id: &str, level: u32) -> Request {
    Request::raise_level(RequestId::parse(id).unwrap(), level)
}

#[test]
fn released_verbs_keep_their_bytes_and_names() {
    let released = "open transfer credit debit put linked pending post void member overdraft close asset reverse";
    for (byte, name) in (1..).zip(released.split(' ')) {
        let verb = Verb::from_byte(byte).unwrap();
        assert_eq!((verb.name(), verb.byte(), verb.level(), Verb::named(name)), (name, byte, 1, Some(verb)));
    }
    assert!(Verb::ALL.iter().all(|verb| (LEVEL_MIN..=LEVEL_MAX).contains(&verb.level())));
}

#[test]
fn only_an_authorless_first_request_raises_the_level() {
    let mut state = fresh();
    let by_user = raise("a", 2).by(Some(Author::parse("kim").unwrap()));
    let mut blocks = Vec::new();
    for (batch, outcome, level) in [
        (vec![by_user], "reserved_key", 1),
        (vec![request("b", open("carol")), raise("c", 2)], "reserved_key", 1),
        (vec![request("d", put("raftbank/level", "02"))], "reserved_key", 1),
        (vec![raise("e", 1)], "reserved_key", 1),
        (vec![raise("f", 2)], "committed", 2),
        (vec![raise("g", 2)], "reserved_key", 2),
    ] {
        let (block, decisions) = push(&mut state, batch);
        assert_eq!((outcomes(&decisions).pop(), state.level()), (Some(outcome), level), "{block:?}");
        assert_eq!(level_raised_by(&block.encode()), (outcome == "committed").then_some(2));
        blocks.push(block);
        assert_eq!(replayed(&blocks).unwrap().level(), level);
    }
    assert_eq!(state.value(LEVEL_KEY), Some(&b"2"[..]));
}

#[test]
fn level_1_genesis_records_no_level() {
    let level_of = |level| State::new(&Genesis { level, ..genesis() }.block().unwrap()).unwrap().0;
    assert_eq!((level_of(1).level(), level_of(1).value(LEVEL_KEY)), (1, None));
    assert_eq!(level_of(2).level(), 2);
    assert_eq!(Genesis { level: 0, ..genesis() }.block(), Err(GenesisError::LevelZero));
    assert_eq!(Genesis { level: LEVEL_MAX + 1, ..genesis() }.block(), Err(GenesisError::LevelNewer(LEVEL_MAX + 1)));
}

#[test]
fn unknown_additions_are_reported_as_newer_not_corrupt() {
    let (block, _) = push(&mut fresh(), vec![raise("a", LEVEL_MAX + 1)]);
    assert!(fresh().check(&block).unwrap_err().is_newer());
    assert!(replayed(&[block]).unwrap_err().is_newer());

    let mut first = Genesis { level: 2, ..genesis() }.block().unwrap();
    first.entries[2].request.operation = raise("a", LEVEL_MAX + 1).operation;
    assert!(State::new(&first).unwrap_err().is_newer());

    let (block, _) = push(&mut fresh(), vec![request("a", open("carol"))]);
    let bytes = block.encode();
    let verb = block.header.encode().len() + 8;
    for (position, byte, is_newer) in
        [(3, 3, true), (3, 0, false), (verb, 200, true), (verb, 0, false), (bytes.len() - 1, 200, true)]
    {
        let mut bytes = bytes.clone();
        bytes[position] = byte;
        assert_eq!(Block::decode(&bytes).unwrap_err().is_newer(), is_newer, "{byte} at {position}");
    }
}
