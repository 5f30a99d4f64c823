//! The survivor keeps all that its folder has, and is alone then.
#![allow(clippy::unwrap_used)]

use std::fs;

use raftbank_ledger::MemberNumber;

use super::*;
use crate::offline::import::import;
use crate::offline::import::tests::{chain, place, write_export};

#[test]
fn a_survivor_goes_on_alone_with_all_that_it_has() {
    let place = place();
    let (blocks, before) = chain(&place.bank, 40);
    import(&place.config, &place.bank, &write_export(&place, &blocks)).unwrap();
    let dir = &place.config.node.data_dir;
    let told = refound(&place.config, &place.bank).unwrap();
    let expected = Expected { cluster_id: place.bank.cluster_id, node: place.config.node.id.clone() };
    let (store, _reader, opened) = SledStore::open(dir, &expected).unwrap();
    let (state, genesis) = (opened.state, place.bank.cluster_id);
    assert_eq!((state.tip().height, state.cluster_id()), (41, genesis));
    assert!(state.accounts().eq(before.accounts()));
    let members: Vec<MemberNumber> = state.members().iter().map(|(number, _)| number).collect();
    assert_eq!((members, opened.meta.number), (vec![1], 1));
    let identity = state.members().identity(genesis);
    assert!(identity != genesis && told.contains(&identity.to_string()), "{told}");
    store.close().unwrap();

    let old = dir.with_file_name("data.before-refounding");
    let (store, _reader, opened) = SledStore::open(&old, &expected).unwrap();
    assert_eq!(opened.state.tip(), before.tip());
    store.close().unwrap();
    assert_eq!(refound(&place.config, &place.bank).unwrap_err().exit_code(), 2, "the old folder is not written over");
}

#[test]
fn a_new_bank_has_nothing_to_save() {
    let place = place();
    import(&place.config, &place.bank, &write_export(&place, &chain(&place.bank, 0).0)).unwrap();
    let failure = refound(&place.config, &place.bank).unwrap_err();
    assert!(failure.exit_code() == 2 && failure.to_string().contains("nothing to recover"), "{failure}");
    assert_eq!(fs::read_dir(place.dir.path()).unwrap().count(), 2, "the export and the folder");
}
