use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;

use super::{line, load, narrow, public, renew};
use raftbank_ledger::NodeName;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("there").permissions().mode() & 0o7777
}

#[test]
fn a_key_is_made_for_its_owner_only_and_the_one_before_stays() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let path = dir.path().join("node.key");
    let failure = load(&path).expect_err("there is none");
    assert!(failure.exit_code() == 2 && failure.to_string().contains("--new-key"), "{failure}");
    let keys: Vec<_> = (0..10).map(|_| public(&renew(&path).expect("made"))).collect();
    assert_eq!(mode(&path), 0o600);
    let known: Vec<_> = load(&path).expect("read").iter().map(public).collect();
    assert_eq!(known, keys[2..].iter().rev().copied().collect::<Vec<_>>());
    assert_eq!(fs::read_dir(dir.path()).expect("listed").count(), 1, "no temporary file is left");
}

#[test]
fn a_new_key_belongs_to_whom_the_one_before_did() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let path = dir.path().join("node.key");
    renew(&path).expect("made");
    // Only root can give it away, and only root can renew it then.
    let owner = if chown(&path, Some(4_242), None).is_ok() { 4_242 } else { fs::metadata(&path).expect("there").uid() };
    renew(&path).expect("made");
    assert_eq!((fs::metadata(&path).expect("there").uid(), mode(&path)), (owner, 0o600));
}

#[test]
fn what_others_may_do_with_it_is_taken_away() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let path = dir.path().join("node.key");
    renew(&path).expect("made");
    for wide in [0o640, 0o604, 0o777, 0o660] {
        fs::set_permissions(&path, Permissions::from_mode(wide)).expect("widened");
        let told = narrow(&path).expect("it was too wide");
        assert!(told.contains(&format!("{wide:04o}")), "{told}");
        assert_eq!(mode(&path), 0o600);
    }
    fs::set_permissions(&path, Permissions::from_mode(0o400)).expect("narrowed");
    assert_eq!(narrow(&path), None);
}

#[test]
fn every_altered_bit_and_every_cut_is_found_and_shows_nothing_of_the_secret() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let path = dir.path().join("node.key");
    renew(&path).expect("made");
    let good = fs::read(&path).expect("read");
    // PRIVATE+KEY+name+hash+base64, and `+` is a letter of base64.
    let secret = String::from_utf8_lossy(&good).trim().splitn(5, '+').last().expect("base64").to_owned();
    assert!(secret.len() > 40, "{}", secret.len());
    let refused = |bytes: &[u8]| {
        fs::write(&path, bytes).expect("written");
        let failure = load(&path).expect_err("damaged");
        let text = failure.to_string();
        assert!(text.contains("restore it from a backup") && !text.contains(&secret[4..]), "{text}");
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
fn a_line_for_the_genesis_file_is_one() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let key = renew(&dir.path().join("node.key")).expect("made");
    for name in ["n1", "a.b-c_d"] {
        let line = line(&NodeName::parse(name).expect("a name"), &key);
        let table: toml::Table = toml::from_str(&line).expect("valid");
        assert_eq!(table[name].as_str(), Some(&*public(&key).to_string()), "{line}");
    }
}
