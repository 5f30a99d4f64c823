//! The survivor keeps its whole log, and becomes the only member.
#![allow(clippy::unwrap_used)]

use std::fs;

use raftbank_store::{Expected, Store};

use super::*;
use crate::offline::import::tests::{Fixture, chain, fixture};

/// Creates the data directory of member 1 with these blocks, of which the first is block 0.
fn create_member(fixture: &Fixture, blocks: &[Block]) -> Result<(), Failure> {
    staging::create(&fixture.config.node.data_dir, "importing", |staged| {
        let mut writer = ChainWriter::create(staged, &fixture.config, &fixture.genesis)?;
        for block in &blocks[1..] {
            writer.append(block)?;
        }
        writer.finish(1).map(drop)
    })
}

#[test]
fn survivor_keeps_its_chain_and_becomes_the_only_member() {
    let fixture = fixture();
    let (blocks, before) = chain(&fixture.genesis, 40);
    create_member(&fixture, &blocks).unwrap();
    let dir = &fixture.config.node.data_dir;
    let summary = refound(&fixture.config, &fixture.genesis, LeaderCheck::Skip, Caller::Operator).unwrap();
    let expected = Expected { cluster_id: fixture.genesis.cluster_id, node: fixture.config.node.id.clone() };
    let (store, _reader, opened) = SledStore::open(dir, &expected).unwrap();
    let state = opened.state;
    let genesis = fixture.genesis.cluster_id;
    assert_eq!((state.tip().height, state.cluster_id()), (41, genesis));
    assert!(state.accounts().eq(before.accounts()));
    let members: Vec<MemberNumber> = state.members().iter().map(|(number, _)| number).collect();
    assert_eq!((members, opened.meta.number), (vec![1], 1));
    let identity = state.members().identity(genesis);
    assert!(identity != genesis, "{summary}");
    assert!(summary.contains(&identity.to_string()), "{summary}");
    store.close().unwrap();

    let old = dir.with_file_name("data.before-refounding");
    let (store, _reader, opened) = SledStore::open(&old, &expected).unwrap();
    assert_eq!(opened.state.tip(), before.tip());
    store.close().unwrap();
    assert_eq!(
        refound(&fixture.config, &fixture.genesis, LeaderCheck::Skip, Caller::Operator).unwrap_err().exit_code(),
        2,
        "the old directory is kept"
    );
}

#[test]
fn second_recovery_keeps_the_old_data_of_both() {
    let fixture = fixture();
    create_member(&fixture, &chain(&fixture.genesis, 3).0).unwrap();
    for _ in 0..2 {
        let kept = refound(&fixture.config, &fixture.genesis, LeaderCheck::Skip, Caller::Recovery).unwrap();
        assert_eq!(Path::new(&kept), fixture.dir.path().join("data.before-refounding"));
    }
    let names = staging::names(fixture.dir.path()).unwrap();
    let earlier = names.iter().filter(|name| name.to_string_lossy().starts_with("data.before-refounding.old-"));
    assert_eq!(earlier.count(), 1);
}

#[test]
fn genesis_only_chain_has_nothing_to_recover() {
    let fixture = fixture();
    create_member(&fixture, &chain(&fixture.genesis, 0).0).unwrap();
    let failure = refound(&fixture.config, &fixture.genesis, LeaderCheck::Skip, Caller::Operator).unwrap_err();
    assert_eq!(failure.exit_code(), 2, "{failure}");
    assert!(failure.to_string().contains("nothing to recover"), "{failure}");
    assert_eq!(fs::read_dir(fixture.dir.path()).unwrap().count(), 1, "only the data directory");
}

#[test]
fn swap_that_stops_after_any_step_starts_no_node_and_can_be_finished() {
    let fixture = fixture();
    let config = &fixture.config;
    let dir = &config.node.data_dir;
    let kept = kept_dir(dir).unwrap();
    let (blocks, _) = chain(&fixture.genesis, 3);
    for steps in 1.. {
        create_member(&fixture, &blocks).unwrap();
        let old = SledStore::meta(dir).unwrap();
        let survivor = Survivor::of(read(config, &fixture.genesis, Caller::Operator).unwrap()).unwrap();
        let new = dir.join(swap::NEW);
        survivor.adopt(config, &fixture.genesis, &new).unwrap();
        let (_, identity) = fill(config, &fixture.genesis, &survivor, &new).unwrap();
        drop(survivor);
        for _ in 1..steps {
            swap::step(dir, &kept).unwrap();
        }
        if swap::step(dir, &kept).unwrap() == swap::Swap::Finished {
            assert!(!is_interrupted(dir), "{steps} steps");
            assert!(steps > 8, "{steps} steps");
            return;
        }

        assert!(is_interrupted(dir), "step {steps}");
        // This much also holds for releases that know nothing of the swap.
        assert!(!SledStore::is_vacant(dir).unwrap(), "step {steps}");
        assert!(SledStore::meta(dir).ok().is_none_or(|meta| meta != old), "step {steps}");
        let failure = create_member(&fixture, &blocks).unwrap_err();
        assert!(failure.to_string().contains("repeat `raftbankd --refound`"), "{failure}");

        let summary = resume(config, Caller::Operator).unwrap();
        assert!(summary.contains(&identity.to_string()), "{summary}");
        assert!(summary.contains("at block 4"), "{summary}");
        assert_eq!(SledStore::open_copy(&kept).unwrap().opened.meta, old);
        fs::remove_dir_all(dir).unwrap();
        fs::remove_dir_all(&kept).unwrap();
    }
}
