use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use bankctl::internals::verbs::witness::state::WitnessState;
use raftbank_ledger::Hash;
use raftbank_proofs::{Checkpoint, Head};

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("the file").permissions().mode() & 0o777
}

fn open(path: &Path) -> Result<WitnessState, bankctl::internals::failure::Failure> {
    WitnessState::open(path, None).map(|(_, state)| state)
}

#[test]
fn state_persists_and_tampering_is_detected() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("state");
    let (_, mut created) = WitnessState::open(&path, Some("witness.example/w1")).expect("a new one");
    assert_eq!(mode(&path), 0o600);
    assert_eq!(open(&path).expect("the same").newest, None);
    let mut checkpoint = Checkpoint::new(Head { cluster_id: Hash([1; 32]), size: 3, root: Hash([2; 32]) });
    checkpoint.sign(&created.key, 7);
    created.remember(checkpoint).expect("written");
    let again = open(&path).expect("the same");
    assert_eq!((again.key.secret(), &again.newest), (created.key.secret(), &created.newest));
    let text = fs::read(&path).expect("the file");
    for bit in 0..text.len() * 8 {
        let mut bad = text.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, &bad).expect("written");
        assert_eq!(open(&path).expect_err("altered").exit_code(), 6, "bit {bit}");
    }
    // A checkpoint without the witness's own signature is rejected.
    created
        .remember(Checkpoint::new(Head { cluster_id: Hash([1; 32]), size: 3, root: Hash([2; 32]) }))
        .expect("written");
    assert_eq!(open(&path).expect_err("not signed").code, "bad_state");
}

#[test]
fn state_file_is_private() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("state");
    open(&path).expect("a new one");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("widened");
    open(&path).expect("the same");
    assert_eq!(mode(&path), 0o600);
}

#[test]
fn witness_keeps_its_name() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("state");
    WitnessState::open(&path, Some("w1")).expect("a new one");
    WitnessState::open(&path, Some("w1")).expect("the same");
    assert_eq!(WitnessState::open(&path, Some("w2")).expect_err("another name").exit_code(), 2);
    assert_eq!(WitnessState::open(&dir.path().join("new"), Some("w 1")).expect_err("no name").exit_code(), 2);
}

#[test]
fn state_file_is_locked_against_a_second_witness() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("state");
    let first = WitnessState::open(&path, None).expect("free");
    assert_eq!(open(&path).expect_err("taken").code, "in_use");
    drop(first);
    open(&path).expect("free again");
}
