//! What a node refuses to start on, with which exit code and in which words.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest};
use raftbank_ledger::{Request, RequestId};

use crate::common::{Bank, ended_with, transfer};

#[tokio::test]
async fn folders_that_are_missing_in_use_or_of_another_bank() {
    let mut bank = Bank::new(3);
    bank.start(1);
    let client = bank.client(1).await;
    // 1, which is tried again: after a hang of the disk the process before may still hold the folder.
    ended_with(&bank.output(1, &[]), 1, &["in use"]);
    ended_with(&bank.output(1, &["--init"]), 2, &["n1"]);
    assert!(client.call(&NodeRequest::Status, Duration::from_secs(30)).await.is_ok(), "the running node is unharmed");

    // n2's configuration with n3's folder.
    bank.reconfigure(2, "/n2\"", "/n3\"");
    ended_with(&bank.output(2, &[]), 2, &["n2", "n3"]);

    bank.write_genesis("other.toml", "another salt");
    bank.write_config(3, "other.toml");
    ended_with(&bank.output(3, &[]), 2, &["cluster"]);
}

#[tokio::test]
async fn configurations_that_are_wrong() {
    let bank = Bank::new(1);
    ended_with(&bank.output(1, &["--check-config"]), 0, &["cluster id", "proof-of-work", "n1"]);
    for (from, to, word) in [
        ("[node]", "[node]\ncolour = \"red\"", "colour"),
        ("id = \"n1\"", "id = \"n9\"", "n9"),
        ("genesis.toml", "missing.toml", "missing.toml"),
    ] {
        let good = bank.reconfigure(1, from, to);
        for arguments in [&["--check-config"][..], &["--init"], &[]] {
            ended_with(&bank.output(1, arguments), 2, &[word]);
        }
        std::fs::write(bank.config(1), good).expect("written");
    }
}

#[tokio::test]
async fn damage_stops_a_node_for_good() {
    let mut bank = Bank::running(1);
    bank.pay(1, "d-1").await;
    bank.stop(1).await;
    // The high-water mark is gone: nobody can tell what was promised.
    let mark = bank.data_dir(1).join("mark");
    let bytes = std::fs::read(&mark).expect("readable");
    std::fs::remove_file(&mark).expect("removed");
    ended_with(&bank.output(1, &[]), 6, &["mark"]);
    // Putting it back does not undo what was found.
    std::fs::write(&mark, bytes).expect("written");
    ended_with(&bank.output(1, &[]), 6, &["mark", "member add", "--verify"]);
}

#[tokio::test]
async fn a_node_of_another_genesis_is_told_so_and_harms_nobody() {
    let mut bank = Bank::new(3);
    bank.write_genesis("other.toml", "another salt");
    bank.write_config(3, "other.toml");
    std::fs::remove_dir_all(bank.data_dir(3)).expect("removed");
    ended_with(&bank.output(3, &["--init"]), 0, &[]);
    bank.start(1);
    bank.start(2);
    bank.leader(1).await;
    bank.start(3);
    bank.logged(3, "rejected this node").await;
    bank.pay(1, "g-1").await;
    // The stranger says "not executed": its request never left it.
    let id = RequestId::parse("g-2").expect("valid");
    let request = Request::new(id, transfer("alice", "bob", 1)).expect("valid").encode();
    let reply = bank.call(3, NodeRequest::Write { request, by: String::new(), timeout_ms: 300 }).await;
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })), "{reply:?}");
}

/// All files and folders with their times and bytes.
fn picture(dir: &Path) -> Vec<(PathBuf, SystemTime, Vec<u8>)> {
    let mut picture = Vec::new();
    let mut waiting = vec![dir.to_owned()];
    while let Some(path) = waiting.pop() {
        let about = std::fs::metadata(&path).expect("there");
        let mut bytes = Vec::new();
        if about.is_dir() {
            waiting.extend(std::fs::read_dir(&path).expect("readable").map(|entry| entry.expect("readable").path()));
        } else {
            bytes = std::fs::read(&path).expect("readable");
        }
        picture.push((path, about.modified().expect("a time"), bytes));
    }
    picture.sort();
    picture
}

#[tokio::test]
async fn a_folder_of_another_format_is_refused_and_not_touched() {
    let mut bank = Bank::new(3);
    bank.start(1);
    bank.client(1).await;
    // Not stopped cleanly: who opens it has something to do.
    bank.kill(1);
    let meta = bank.data_dir(1).join("meta");
    let mut bytes = std::fs::read(&meta).expect("readable");
    let other = raftbank_store::FORMAT + 1;
    bytes[8..12].copy_from_slice(&other.to_be_bytes());
    let end = bytes.len() - 4;
    let crc = crc32fast::hash(&bytes[..end]).to_be_bytes();
    bytes[end..].copy_from_slice(&crc);
    std::fs::write(&meta, bytes).expect("written");

    let before = picture(&bank.data_dir(1));
    let (of, known) = (format!("has format {other}"), "written by a newer version".to_owned());
    let words = [&of[..], &known, "member add", "the directory was not modified"];
    let data = bank.data_dir(1).display().to_string();
    for (arguments, words) in [
        (&[][..], &words[..]),
        (&["--verify", &data], &words),
        (&["--dump", &data], &words),
        (&["--init"], &["already contains data"]),
    ] {
        ended_with(&bank.output(1, arguments), 2, words);
        assert!(picture(&bank.data_dir(1)) == before, "{arguments:?} changed the folder");
    }
}
