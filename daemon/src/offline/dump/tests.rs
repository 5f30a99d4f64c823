//! A dump prints a data directory whether or not it is corrupt.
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
fn dumps_blocks_and_problems_of_a_directory_that_cannot_start() {
    let base = TempDir::new().unwrap();
    let dir = base.path().join("data");
    let block = genesis();
    let meta = Meta { cluster_id: block.hash(), node: n1(), number: 1, incarnation: 1 };
    SledStore::create(&dir, &meta, &block).unwrap();
    let dumped = lines(&dir);
    assert_eq!((dumped[0]["height"].as_u64(), &dumped[0]["uncommitted"]), (Some(0), &Value::Null));
    assert_eq!(dumped[1], json!({ "stored": "tip", "height": 0, "stopped": "why", "damage": [] }));

    let db = raftbank_store::sled_for_tests(&dir).unwrap();
    db.remove("o").unwrap().unwrap();
    db.flush().unwrap();
    drop(db);
    assert!(SledStore::open_copy(&dir).is_err(), "no node starts from it");
    let dumped = lines(&dir);
    assert_eq!(dumped[0]["height"].as_u64(), Some(0));
    assert!(
        dumped.last().unwrap()["damage"][0].as_str().unwrap().contains("identifies the database's owner"),
        "{dumped:?}"
    );
}
