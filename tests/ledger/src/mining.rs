//! The search for a nonce.

use raftbank_ledger::pow::{meets, mine};

use super::*;

#[test]
fn mine_finds_the_first_valid_nonce_within_the_count() {
    let genesis = Genesis { difficulty: 0, ..genesis() };
    let mut header = genesis.block().expect("a block").header;
    let hard = Header { difficulty: 4, ..header.clone() };
    let good = |nonce| meets(&Header { nonce, ..hard.clone() }.hash(), 4);
    assert_eq!((mine(&header, 5, 1), mine(&header, 5, 0)), (Some(5), None), "any nonce meets difficulty 0");
    header.difficulty = 4;
    for start in [0, 7, 1_000, u64::MAX - 20] {
        let wanted =
            (0..300).find(|step| good(u64::wrapping_add(start, *step))).expect("one nonce in sixteen is valid");
        let nonce = start.wrapping_add(wanted);
        assert_eq!(mine(&header, start, 300), Some(nonce));
        assert_eq!((mine(&header, start, wanted + 1), mine(&header, start, wanted)), (Some(nonce), None));
    }
}
