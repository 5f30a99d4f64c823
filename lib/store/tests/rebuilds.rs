//! The index is derived data: whatever is wrong with it, a start recovers the same state and request ids.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use raftbank_consensus::Index;
use raftbank_store::{Meta, SledStore};
use std::{fs, path::Path};

const LAST: Index = 20;

#[test]
fn deleted_older_newer_or_foreign_index_is_rebuilt() {
    let chain = aged::chain(LAST + 12);
    let intact = aged::directory(SMALL, &chain, LAST);
    let foreign = aged::temporary();
    SledStore::create(foreign.path(), &Meta { incarnation: 43, ..common::meta() }, &common::genesis()).unwrap();
    aged::run(foreign.path(), SMALL, &chain, LAST, drop).unwrap();
    let mut fork = ModelLog::new();
    for _ in 0..10 {
        drop(fork.small_block(1));
    }
    for (case, other) in [
        ("deleted", None),
        ("older", Some(aged::directory(SMALL, &chain, 9))),
        ("newer", Some(aged::directory(SMALL, &chain, LAST + 12))),
        ("of another node", Some(foreign)),
        ("of another chain", Some(aged::directory(SMALL, &fork, 10))),
    ] {
        let dir = aged::copy_of(intact.path());
        fs::remove_dir_all(dir.path().join("index")).unwrap();
        other.inspect(|other| common::copy_tree(&other.path().join("index"), &dir.path().join("index")));
        let opened = aged::assert_recovers(dir.path(), &chain, LAST, case);
        assert_eq!(opened.applied, LAST - 1);
        assert_eq!(opened.notes.iter().any(|note| note.contains("the index was missing")), case == "deleted");
    }
}

#[test]
fn missing_or_corrupt_index_file_is_rebuilt() {
    let chain = aged::chain(LAST);
    let intact = aged::directory(SMALL, &chain, LAST);
    let files = common::snapshot(&intact.path().join("index"));
    let files: Vec<_> = files.into_iter().filter(|(_, bytes)| !bytes.is_empty()).collect();
    assert!(files.len() >= 6);
    for (number, (path, mut bytes)) in files.into_iter().enumerate().step_by(common::rounds(2, 1) as usize) {
        let dir = aged::copy_of(intact.path());
        let name = Path::new(&path).strip_prefix(intact.path()).unwrap();
        match number % 3 {
            0 => bytes.clear(),
            1 => bytes.truncate(bytes.len() / 2),
            _ => {
                for byte in &mut bytes {
                    *byte ^= 1;
                }
            }
        }
        fs::remove_file(dir.path().join(name)).unwrap();
        if !bytes.is_empty() {
            fs::write(dir.path().join(name), bytes).unwrap();
        }
        assert_eq!(aged::assert_recovers(dir.path(), &chain, LAST, &path).applied, LAST - 1);
    }
}
