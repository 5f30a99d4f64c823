//! A valid export becomes a data directory with the same ledger, and an invalid one leaves nothing.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::PathBuf;

use raftbank_ledger::{Account, Amount, Block, NodeName, Operation, Request, RequestId, State, pow};
use raftbank_member::job::{Made, Source};
use raftbank_proofs::block_json;
use raftbank_service::config::Settings;
use raftbank_store::{Expected, SledStore};
use tempfile::TempDir;

use super::*;
use crate::config::node_key;
use crate::offline::create::{Caller, member};
use crate::verify;

pub(crate) fn import(config: &Config, export: &Path) -> Result<Made, Failure> {
    member(config, Source::Export, Caller::Operator, &[export], |area| take(config, export, &area.new_dir(), false))
}

const GENESIS: &str = "name = \"test\"\nsalt = \"salt\"\ndifficulty = 2\ntime_ms = 1000\n\
                       [members]\nn1 = \"0101010101010101010101010101010101010101010101010101010101010101\"\n\
                       n2 = \"0202020202020202020202020202020202020202020202020202020202020202\"\n\
                       [[accounts]]\nname = \"alice\"\nbalance = 100\n[[accounts]]\nname = \"bob\"\nbalance = 0\n";

pub(crate) struct Fixture {
    pub dir: TempDir,
    pub config: Config,
    pub genesis: GenesisBlock,
}

pub(crate) fn fixture() -> Fixture {
    let dir = TempDir::new().unwrap();
    let text = format!(
        "[node]\nid = \"n1\"\ndata_dir = {:?}\nkey = {:?}\ngenesis = \"g\"\nsocket = \"s\"\n[relay]\naddresses = [\"127.0.0.1:1\"]\n",
        dir.path().join("data"),
        dir.path().join("node.key")
    );
    let config = Config::parse(Path::new("n1.toml"), &text, &[]).unwrap();
    let genesis = GenesisBlock::parse(Path::new("genesis.toml"), GENESIS).unwrap();
    Fixture { dir, config, genesis }
}

/// A chain of `blocks` blocks after block 0, in two terms, and the state after it.
pub(crate) fn chain(genesis: &GenesisBlock, blocks: u64) -> (Vec<Block>, State) {
    let (mut state, _) = State::new(&genesis.block).unwrap();
    let mut chain = vec![genesis.block.clone()];
    for number in 0..blocks {
        let operation = Operation::Transfer {
            from: Account::parse("alice").unwrap(),
            to: Account::parse("bob").unwrap(),
            amount: Amount::new(1 + number % 3).unwrap().into(),
            memo: "m".repeat((number % 200) as usize),
        };
        let request = Request::new(RequestId::parse(&format!("r{number}")).unwrap(), operation).unwrap();
        let executed = state.execute(vec![request], 5_000_000_000_000 + number);
        let header = executed.seal(&state, 1 + number / 7, NodeName::parse("n1").unwrap());
        let nonce = pow::mine(&header, 0, 1 << 20).unwrap();
        let header = raftbank_ledger::Header { nonce, ..header };
        chain.push(executed.block(header.clone()));
        state.commit(executed, &header).unwrap();
    }
    (chain, state)
}

pub(crate) fn write_export(fixture: &Fixture, blocks: &[Block]) -> PathBuf {
    let path = fixture.dir.path().join("chain.jsonl");
    let lines: String = blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    fs::write(&path, lines).unwrap();
    path
}

#[test]
fn imported_node_has_the_same_ledger_under_a_new_identity() {
    let fixture = fixture();
    let (blocks, state) = chain(&fixture.genesis, 40);
    let export = write_export(&fixture, &blocks);
    let imported = import(&fixture.config, &export).unwrap();
    assert_eq!(imported.json["head"], state.tip().hash.to_string());
    assert_eq!(imported.json["log_root"], state.log().root().to_string());
    let recovery = imported.recovery.unwrap();
    assert_eq!((recovery.height, &recovery.previous_cluster), (40, &fixture.genesis.cluster_id.to_string()));
    assert_ne!(recovery.cluster, recovery.previous_cluster);
    let copy = SledStore::open_copy(&fixture.config.node.data_dir).unwrap();
    let report = verify::chain(&copy.reader, None, &mut |_, _| true).unwrap().unwrap();
    assert_eq!((report.problem, report.blocks), (None, 42));
    drop(copy);
    // It opens like any other data directory.
    let node = NodeName::parse("n1").unwrap();
    let expected = Expected { cluster_id: fixture.genesis.cluster_id, node };
    let (_store, _reader, opened) = SledStore::open(&fixture.config.node.data_dir, &expected).unwrap();
    assert!(opened.state.accounts().eq(state.accounts()));
    let members = opened.state.members();
    assert_eq!(members.identity(fixture.genesis.cluster_id).to_string(), recovery.cluster);
    let key = node_key::public(&node_key::load_newest(&fixture.config.node.key).unwrap());
    let all: Vec<_> = members.iter().map(|(number, member)| (number, member.key)).collect();
    assert_eq!(all, [(opened.meta.number, key)]);
}

#[test]
fn invalid_export_leaves_nothing() {
    let fixture = fixture();
    let (blocks, _) = chain(&fixture.genesis, 5);
    let mut gap = blocks.clone();
    gap.remove(3);
    let mut altered = blocks.clone();
    altered[2].header.time_ms += 1;
    for (wrong, code) in [(&gap[..], 6), (&altered[..], 6), (&blocks[1..], 2), (&[][..], 2)] {
        let export = write_export(&fixture, wrong);
        let failure = import(&fixture.config, &export).unwrap_err();
        assert_eq!(failure.exit_code(), code, "{failure}");
        let left: Vec<_> = fs::read_dir(fixture.dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left.len(), 1, "{left:?}");
    }
    let export = write_export(&fixture, &blocks);
    let text = fs::read_to_string(&export).unwrap();
    fs::write(&export, &text[..text.len() - 30]).unwrap();
    assert_eq!(import(&fixture.config, &export).unwrap_err().exit_code(), 6);
    fs::write(&export, &text).unwrap();
    import(&fixture.config, &export).unwrap();
    assert_eq!(import(&fixture.config, &export).unwrap_err().exit_code(), 2, "an existing directory is kept");
}
