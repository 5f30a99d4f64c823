//! The survivor keeps its whole log, and becomes the only member.
#![allow(clippy::unwrap_used)]

use std::fs;

use raftbank_member::job::{Job, Made, Source, Stage, Task, TaskKind};
use raftbank_store::{Expected, SledStore, Store};

use super::*;
use crate::offline::create::member;
use crate::offline::import::tests::{Fixture, chain, fixture};

/// Creates the data directory of member 1 with these blocks, of which the first is block 0.
fn create_member(fixture: &Fixture, blocks: &[Block]) -> Result<(), Failure> {
    let mut writer = ChainWriter::create(&fixture.config.node.data_dir, &fixture.config, &fixture.genesis)?;
    for block in &blocks[1..] {
        writer.append(block)?;
    }
    writer.finish(1).map(drop)
}

fn refound(Fixture { config, genesis, .. }: &Fixture, caller: Caller) -> Result<Made, Failure> {
    member(config, Source::OwnData, caller, &[], |area| take(config, genesis, None, caller, area))
}

#[test]
fn survivor_keeps_its_chain_and_becomes_the_only_member() {
    let fixture = fixture();
    let (blocks, before) = chain(&fixture.genesis, 40);
    create_member(&fixture, &blocks).unwrap();
    let dir = &fixture.config.node.data_dir;
    let summary = refound(&fixture, Caller::Operator).unwrap().text;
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
    assert_eq!(refound(&fixture, Caller::Operator).unwrap_err().exit_code(), 2, "the old directory is kept");
}

#[test]
fn job_of_bankctl_makes_one_identity_however_often_it_runs_and_keeps_all_old_data() {
    let fixture = fixture();
    let node = &fixture.config.node;
    create_member(&fixture, &chain(&fixture.genesis, 3).0).unwrap();
    let mut kept = Vec::new();
    for _ in 0..2 {
        let task = Task { command: String::new(), replaces: true, kind: TaskKind::Recover(().into()) };
        Job { source: Source::OwnData, stage: Stage::Building, task: Some(task) }.write(&node.data_dir).unwrap();
        let [made, again] = [(); 2].map(|()| refound(&fixture, Caller::Bankctl).unwrap());
        assert_eq!((&made.recovery, &made.old_data), (&again.recovery, &again.old_data));
        assert_eq!(raftbank_member::history::last_recovery(node).unwrap(), made.recovery);
        kept.extend(made.old_data);
    }
    let heights: Vec<_> = kept.iter().map(|dir| SledStore::open_copy(dir).unwrap().opened.state.tip().height).collect();
    assert_eq!(heights, [3, 4]);
}

#[test]
fn genesis_only_chain_has_nothing_to_recover() {
    let fixture = fixture();
    create_member(&fixture, &chain(&fixture.genesis, 0).0).unwrap();
    let failure = refound(&fixture, Caller::Operator).unwrap_err();
    assert_eq!(failure.exit_code(), 2, "{failure}");
    assert!(failure.to_string().contains("nothing to recover"), "{failure}");
    assert_eq!(fs::read_dir(fixture.dir.path()).unwrap().count(), 1, "only the data directory");
}
