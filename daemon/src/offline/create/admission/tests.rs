use std::path::Path;

use raftbank_ledger::{MemberChange, Members, NodeName};
use raftbank_member::job::{Made, Source};
use raftbank_proofs::{Join, KeyKind, SignerKey};
use raftbank_service::Failure;
use raftbank_service::config::Settings;
use raftbank_store::SledStore;

use crate::config::genesis::GenesisBlock;
use crate::config::{Config, node_key};
use crate::data_dir::joined;
use crate::offline::create::{Caller, member};

fn init(config: &Config, genesis: &GenesisBlock, keys: &[SignerKey]) -> Result<Made, Failure> {
    member(config, Source::Genesis, Caller::Operator, &[], |area| super::found(config, genesis, keys, &area.new_dir()))
}

fn join(config: &Config, file: &Path, keys: &[SignerKey], copy: Option<&Path>) -> Result<Made, Failure> {
    member(config, Source::Invitation, Caller::Operator, &[], |area| {
        super::join(config, file, keys, copy, &area.new_dir())
    })
}

fn key(member: u8) -> SignerKey {
    SignerKey::new("raftbank", KeyKind::Node, &[member; 32]).expect("a name")
}

/// A cluster of n1, n2 and n3.
fn genesis() -> GenesisBlock {
    let name = |member: u8| NodeName::parse(&format!("n{member}")).expect("valid");
    let members: String = (1..=3).map(|member| node_key::line(&name(member), &key(member)) + "\n").collect();
    let text = format!("name = \"t\"\nsalt = \"s\"\ndifficulty = 1\ntime_ms = 1\n[members]\n{members}");
    GenesisBlock::parse(Path::new("genesis.toml"), &text).expect("valid")
}

fn config(dir: &Path, id: &str) -> Config {
    let key = dir.join("node.key");
    std::fs::write(&key, self::key(1).secret()).expect("written");
    let text = format!("[node]\nid = \"{id}\"\ndata_dir = {:?}\nkey = {key:?}\n", dir.join("data"));
    Config::parse(Path::new("node.toml"), &text, &[]).expect("valid")
}

#[test]
fn init_creates_the_directory_once() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let config = config(dir.path(), "n2");
    let genesis = genesis();
    init(&config, &genesis, &[key(2)]).expect("created");
    let meta = SledStore::meta(&config.node.data_dir).expect("readable");
    assert_eq!((meta.cluster_id, meta.node.as_str(), meta.number), (genesis.cluster_id, "n2", 2));
    let failure = init(&config, &genesis, &[key(2)]).expect_err("an existing directory is refused");
    assert_eq!(failure.exit_code(), 2);
    assert!(failure.to_string().contains("data"), "{failure}");
    let again = SledStore::meta(&config.node.data_dir).expect("readable");
    assert_eq!(again.incarnation, meta.incarnation, "nothing was changed");
}

#[test]
fn each_directory_gets_its_own_incarnation() {
    let a = tempfile::tempdir().expect("a directory");
    let b = tempfile::tempdir().expect("a directory");
    let number = |dir: &Path| {
        let config = config(dir, "n1");
        init(&config, &genesis(), &[key(1)]).expect("created");
        SledStore::meta(&config.node.data_dir).expect("readable").incarnation
    };
    assert_ne!(number(a.path()), number(b.path()));
}

#[test]
fn init_requires_a_member_with_its_key() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for (id, keys, word) in [("n4", &[key(4)][..], "n1, n2, n3"), ("n2", &[key(1), key(3)], "--key")] {
        let config = config(dir.path(), id);
        let failure = init(&config, &genesis(), keys).expect_err("not this one");
        assert_eq!(failure.exit_code(), 2);
        assert!(failure.to_string().contains(word), "{failure}");
        assert!(!config.node.data_dir.exists(), "nothing was created");
    }
    // A previous key is accepted while the cluster still knows the node by it.
    init(&config(dir.path(), "n2"), &genesis(), &[key(9), key(2)]).expect("created");
}

#[test]
fn joining_member_is_created_from_its_join_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let config = config(dir.path(), "n3");
    let genesis = genesis();
    let file = dir.path().join("n3.join");
    let founders = Members::founders(&genesis.members);
    let add_again = MemberChange::Add { name: config.node.id.clone(), key: node_key::public(&key(3)), votes: true };
    // A join file omits the earlier voters.
    let members = Members::decode(&founders.with(&add_again).expect("accepted").encode()).expect("valid");
    let issued = Join {
        level: 1,
        node: config.node.id.clone(),
        number: 4,
        relays: vec!["r:1".to_owned()],
        secret: "s".to_owned(),
        members,
        genesis: genesis.block.clone(),
    };
    let refused = |config: &Config, member: u8, word: &str| {
        let failure = join(config, &file, &[key(member)], None).expect_err("refused");
        assert_eq!(failure.exit_code(), 2, "{failure}");
        assert!(failure.to_string().contains(word), "{failure}");
        assert!(!config.node.data_dir.exists(), "nothing was created");
    };
    refused(&config, 3, "no such file");
    std::fs::write(&file, &issued.to_string()[1..]).expect("written");
    refused(&config, 3, "n3.join");
    let of_a_voter = Join { number: 3, members: founders, ..issued.clone() };
    std::fs::write(&file, of_a_voter.to_string()).expect("written");
    refused(&config, 3, "already a voter");
    std::fs::write(&file, issued.to_string()).expect("written");
    refused(&super::tests::config(dir.path(), "n2"), 2, "was issued for n3");
    refused(&config, 2, "--key");

    assert_eq!(joined(&config).expect("nothing is there"), None);
    assert!(join(&config, &file, &[key(3)], None).expect("created").text.ends_with(&genesis.cluster_id.to_string()));
    assert_eq!(SledStore::meta(&config.node.data_dir).expect("readable").number, 4);
    assert_eq!(joined(&config).expect("readable"), Some(issued));
    join(&config, &file, &[key(3)], None).expect_err("an existing directory is refused");
}
