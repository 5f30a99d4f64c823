//! A folder is told as it is, damaged or not.
#![allow(clippy::unwrap_used)]

use raftbank_store::{Meta, SledStore};
use tempfile::TempDir;

use super::*;
use crate::fixtures::{genesis, n1};

fn lines(dir: &Path) -> Vec<Value> {
    let mut out = Vec::new();
    write(&Salvage::open(dir).unwrap(), Some("why"), &mut out).unwrap();
    String::from_utf8(out).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn blocks_and_damage_are_told_though_no_node_would_start() {
    let base = TempDir::new().unwrap();
    let dir = base.path().join("data");
    let block = genesis();
    let meta = Meta { cluster_id: block.hash(), node: n1(), number: 1, incarnation: 1 };
    SledStore::create(&dir, &meta, &block).unwrap();
    let told = lines(&dir);
    assert_eq!((told[0]["height"].as_u64(), &told[0]["uncommitted"]), (Some(0), &Value::Null));
    assert_eq!(told[1], json!({ "stored": "tip", "height": 0, "stopped": "why", "damage": [] }));

    let db = raftbank_store::sled_for_tests(&dir).unwrap();
    db.remove("o").unwrap().unwrap();
    db.flush().unwrap();
    drop(db);
    assert!(SledStore::open_copy(&dir).is_err(), "no node starts from it");
    let told = lines(&dir);
    assert_eq!(told[0]["height"].as_u64(), Some(0));
    assert!(
        told.last().unwrap()["damage"][0].as_str().unwrap().contains("identifies the database's owner"),
        "{told:?}"
    );
}
