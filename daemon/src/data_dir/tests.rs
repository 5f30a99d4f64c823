use std::path::Path;

use raftbank_ledger::{Members, NodeName};
use raftbank_proofs::{Join, KeyKind, SignerKey};
use raftbank_service::config::Settings;
use raftbank_store::SledStore;

use super::{init, join, joined};
use crate::config::Config;
use crate::config::genesis::Bank;
use crate::config::node_key;

fn key(member: u8) -> SignerKey {
    SignerKey::new("raftbank", KeyKind::Node, &[member; 32]).expect("a name")
}

/// A bank of n1, n2 and n3.
fn bank() -> Bank {
    let name = |member: u8| NodeName::parse(&format!("n{member}")).expect("valid");
    let members: String = (1..=3).map(|member| node_key::line(&name(member), &key(member)) + "\n").collect();
    let text = format!("name = \"t\"\nsalt = \"s\"\ndifficulty = 1\ntime_ms = 1\n[members]\n{members}");
    Bank::parse(Path::new("genesis.toml"), &text).expect("valid")
}

fn config(dir: &Path, id: &str) -> Config {
    let text = format!("[node]\nid = \"{id}\"\ndata_dir = \"{}\"\n", dir.join("data").display());
    Config::parse(Path::new("node.toml"), &text, &[]).expect("valid")
}

#[test]
fn init_makes_a_folder_once() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let (config, bank) = (config(dir.path(), "n2"), bank());
    init(&config, &bank, &[key(2)]).expect("made");
    let meta = SledStore::meta(&config.node.data_dir).expect("readable");
    assert_eq!((meta.cluster_id, meta.node.as_str(), meta.number), (bank.cluster_id, "n2", 2));
    let failure = init(&config, &bank, &[key(2)]).expect_err("an existing folder is refused");
    assert_eq!(failure.exit_code(), 2);
    assert!(failure.to_string().contains("data"), "{failure}");
    let again = SledStore::meta(&config.node.data_dir).expect("readable");
    assert_eq!(again.incarnation, meta.incarnation, "nothing was changed");
}

#[test]
fn each_folder_is_born_with_its_own_number() {
    let (a, b) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let number = |dir: &Path| {
        let config = config(dir, "n1");
        init(&config, &bank(), &[key(1)]).expect("made");
        SledStore::meta(&config.node.data_dir).expect("readable").incarnation
    };
    assert_ne!(number(a.path()), number(b.path()));
}

#[test]
fn only_members_with_their_keys_have_folders() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    for (id, keys, word) in [("n4", &[key(4)][..], "n1, n2, n3"), ("n2", &[key(1), key(3)], "--key")] {
        let config = config(dir.path(), id);
        let failure = init(&config, &bank(), keys).expect_err("not this one");
        assert_eq!(failure.exit_code(), 2);
        assert!(failure.to_string().contains(word), "{failure}");
        assert!(!config.node.data_dir.exists(), "nothing was made");
    }
    // The key before counts for as long as the others know no other.
    init(&config(dir.path(), "n2"), &bank(), &[key(9), key(2)]).expect("made");
}

#[test]
fn a_member_that_is_added_starts_from_its_join_file() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let (config, bank, file) = (config(dir.path(), "n3"), bank(), dir.path().join("n3.join"));
    let told = Join {
        level: 1,
        node: config.node.id.clone(),
        number: 3,
        relays: vec!["r:1".to_owned()],
        secret: "s".to_owned(),
        members: Members::founders(&bank.members),
        genesis: bank.block.clone(),
    };
    let refused = |config: &Config, member: u8, word: &str| {
        let failure = join(config, &file, &[key(member)]).expect_err("refused");
        assert!(failure.exit_code() == 2 && failure.to_string().contains(word), "{failure}");
        assert!(!config.node.data_dir.exists(), "nothing was made");
    };
    refused(&config, 3, "no such file");
    std::fs::write(&file, &told.to_string()[1..]).expect("written");
    refused(&config, 3, "n3.join");
    std::fs::write(&file, told.to_string()).expect("written");
    refused(&super::tests::config(dir.path(), "n2"), 2, "was issued for n3");
    refused(&config, 2, "--key");

    assert_eq!(joined(&config).expect("nothing is there"), None);
    assert_eq!(join(&config, &file, &[key(3)]).expect("made").cluster_id, bank.cluster_id);
    assert_eq!(SledStore::meta(&config.node.data_dir).expect("readable").number, 3);
    assert_eq!(joined(&config).expect("readable"), Some(told));
}
