use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;

use super::{generate, line, load, public, restrict_mode};
use raftbank_ledger::NodeName;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("there").permissions().mode() & 0o7777
}

#[test]
fn new_key_is_private_and_keeps_previous_keys() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("node.key");
    let failure = load(&path).expect_err("there is none");
    assert_eq!(failure.exit_code(), 2, "{failure}");
    assert!(failure.to_string().contains("--new-key"), "{failure}");
    let keys: Vec<_> = (0..10).map(|_| public(&generate(&path).expect("created"))).collect();
    assert_eq!(mode(&path), 0o600);
    let known: Vec<_> = load(&path).expect("read").iter().map(public).collect();
    assert_eq!(known, keys[2..].iter().rev().copied().collect::<Vec<_>>());
    assert_eq!(fs::read_dir(dir.path()).expect("listed").count(), 1, "no temporary file is left");
}

#[test]
fn new_key_keeps_the_file_owner() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("node.key");
    generate(&path).expect("created");
    // Only root can change the owner, and then renew the key.
    let owner = if chown(&path, Some(4_242), None).is_ok() { 4_242 } else { fs::metadata(&path).expect("there").uid() };
    generate(&path).expect("created");
    assert_eq!((fs::metadata(&path).expect("there").uid(), mode(&path)), (owner, 0o600));
}

#[test]
fn wide_file_mode_is_restricted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("node.key");
    generate(&path).expect("created");
    for wide in [0o640, 0o604, 0o777, 0o660] {
        fs::set_permissions(&path, Permissions::from_mode(wide)).expect("widened");
        let warning = restrict_mode(&path).expect("it was too wide");
        assert!(warning.contains(&format!("{wide:04o}")), "{warning}");
        assert_eq!(mode(&path), 0o600);
    }
    fs::set_permissions(&path, Permissions::from_mode(0o400)).expect("narrowed");
    assert_eq!(restrict_mode(&path), None);
}

#[test]
fn corrupt_key_file_is_detected_without_leaking_the_secret() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("node.key");
    generate(&path).expect("created");
    let good = fs::read(&path).expect("read");
    // The format is PRIVATE+KEY+name+hash+base64, and base64 may contain `+`.
    let secret = String::from_utf8_lossy(&good).trim().splitn(5, '+').last().expect("base64").to_owned();
    assert!(secret.len() > 40, "{}", secret.len());
    let refused = |bytes: &[u8]| {
        fs::write(&path, bytes).expect("written");
        let failure = load(&path).expect_err("corrupt");
        let text = failure.to_string();
        assert!(text.contains("restore it from a backup"), "{text}");
        assert!(!text.contains(&secret[4..]), "{text}");
    };
    for bit in 0..good.len() * 8 {
        let mut bytes = good.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        refused(&bytes);
    }
    for length in 0..good.len() {
        refused(&good[..length]);
    }
    refused(&good.repeat(9));
    refused(&vec![b'x'; 1 << 20]);
}

#[test]
fn genesis_line_is_valid_toml() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let key = generate(&dir.path().join("node.key")).expect("created");
    for name in ["n1", "a.b-c_d"] {
        let line = line(&NodeName::parse(name).expect("a name"), &key);
        let table: toml::Table = toml::from_str(&line).expect("valid");
        assert_eq!(table[name].as_str(), Some(&*public(&key).to_string()), "{line}");
    }
}

#[test]
fn new_key_follows_a_link() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("elsewhere.key");
    let link = dir.path().join("node.key");
    generate(&file).expect("created");
    std::os::unix::fs::symlink(&file, &link).expect("linked");
    generate(&link).expect("renewed");
    assert!(link.is_symlink());
    assert_eq!(load(&file).expect("read").len(), 2);
}
