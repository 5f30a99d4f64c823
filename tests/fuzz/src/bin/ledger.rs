//! The ledger's canonical encodings of requests, entries, blocks and state values: input is refused or round-trips.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftbank_codec::hostile::assert_one_spelling;
use raftbank_ledger::{AccountState, Assets, Block, Entry, Members, Pending, Request, Returned, State, header_hash_of};

fuzz_target!(|bytes: &[u8]| {
    assert_one_spelling(bytes, |bytes| Some(Request::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(Entry::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(Members::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(AccountState::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(Assets::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(Pending::decode(bytes).ok()?.encode()));
    assert_one_spelling(bytes, |bytes| Some(Returned::decode(bytes).ok()?.encode()));
    let Ok(block) = Block::decode(bytes) else { return };
    assert_eq!(block.encode(), bytes);
    assert_eq!(header_hash_of(bytes), Ok(block.hash()));
    // A valid genesis block's hash is the cluster id.
    if let Ok((state, _)) = State::new(&block) {
        assert_eq!(state.cluster_id(), block.hash());
    }
});
