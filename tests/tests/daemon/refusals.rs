//! What a node refuses to start on, with which exit code and in which words.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest};
use raftbank_ledger::{Request, RequestId};
use raftbank_tests::cluster::Plan;

use super::fixture::{Fixture, assert_exit, plan, transfer};

fn use_another_genesis(cluster: &Fixture, node: usize) {
    let other = Plan { salt: "another salt".to_owned(), ..plan(cluster.size()) };
    std::fs::write(cluster.file("other.toml"), other.genesis()).unwrap();
    cluster.reconfigure(node, "genesis.toml", "other.toml");
}

#[tokio::test]
async fn folders_that_are_missing_in_use_or_of_another_bank() {
    let mut cluster = Fixture::new(3).await;
    cluster.start(0);
    let client = cluster.connect(0).await;
    // 1, which is tried again: after a hang of the disk the process before may still hold the folder.
    assert_exit(&cluster.output(0, &[]), 1, &["in use"]);
    assert_exit(&cluster.output(0, &["--init"]), 2, &["n1"]);
    assert!(client.call(&NodeRequest::Status, Duration::from_secs(30)).await.is_ok(), "the running node is unharmed");

    // n2's configuration with n3's folder.
    cluster.reconfigure(1, "/n2.data", "/n3.data");
    assert_exit(&cluster.output(1, &[]), 2, &["n2", "n3"]);

    use_another_genesis(&cluster, 2);
    assert_exit(&cluster.output(2, &[]), 2, &["cluster"]);
}

#[tokio::test]
async fn configurations_that_are_wrong() {
    let cluster = Fixture::new(1).await;
    assert_exit(&cluster.output(0, &["--check-config"]), 0, &["cluster id", "proof-of-work", "n1"]);
    for (from, to, word) in [
        ("[node]", "[node]\ncolour = \"red\"", "colour"),
        ("id = \"n1\"", "id = \"n9\"", "n9"),
        ("genesis.toml", "missing.toml", "missing.toml"),
    ] {
        let good = cluster.reconfigure(0, from, to);
        for arguments in [&["--check-config"][..], &["--init"], &[]] {
            assert_exit(&cluster.output(0, arguments), 2, &[word]);
        }
        std::fs::write(cluster.config(0), good).expect("written");
    }
}

#[tokio::test]
async fn damage_stops_a_node_for_good() {
    let mut cluster = Fixture::running(1).await;
    cluster.pay(0, "d-1").await;
    cluster.stop(0).await;
    // The high-water mark is gone: nobody can tell what was promised.
    let mark = cluster.data(0).join("mark");
    let bytes = std::fs::read(&mark).expect("readable");
    std::fs::remove_file(&mark).expect("removed");
    assert_exit(&cluster.output(0, &[]), 6, &["mark"]);
    // Putting it back does not undo what was found.
    std::fs::write(&mark, bytes).expect("written");
    assert_exit(&cluster.output(0, &[]), 6, &["mark", "member add", "--verify"]);
}

#[tokio::test]
async fn a_node_of_another_genesis_is_told_so_and_harms_nobody() {
    let mut cluster = Fixture::new(3).await;
    use_another_genesis(&cluster, 2);
    std::fs::remove_dir_all(cluster.data(2)).expect("removed");
    assert_exit(&cluster.output(2, &["--init"]), 0, &[]);
    cluster.start(0);
    cluster.start(1);
    cluster.leader().await.unwrap();
    cluster.start(2);
    cluster.wait_for_log(2, "rejected this node").await;
    cluster.pay(0, "g-1").await;
    // The stranger says "not executed": its request never left it.
    let id = RequestId::parse("g-2").expect("valid");
    let request = Request::new(id, transfer("alice", "bob", 1)).expect("valid").encode();
    let reply = cluster.call(2, NodeRequest::Write { request, by: String::new(), timeout_ms: 300 }).await;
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
    let mut cluster = Fixture::new(3).await;
    cluster.start(0);
    cluster.connect(0).await;
    // Not stopped cleanly: who opens it has something to do.
    cluster.kill_node(0).unwrap();
    let meta = cluster.data(0).join("meta");
    let mut bytes = std::fs::read(&meta).expect("readable");
    let other = raftbank_store::FORMAT + 1;
    bytes[8..12].copy_from_slice(&other.to_be_bytes());
    let end = bytes.len() - 4;
    let crc = crc32fast::hash(&bytes[..end]).to_be_bytes();
    bytes[end..].copy_from_slice(&crc);
    std::fs::write(&meta, bytes).expect("written");

    let before = picture(&cluster.data(0));
    let (of, known) = (format!("has format {other}"), "written by a newer version".to_owned());
    let words = [&of[..], &known, "member add", "the directory was not modified"];
    let data = cluster.data(0).display().to_string();
    for (arguments, words) in [
        (&[][..], &words[..]),
        (&["--verify", &data], &words),
        (&["--dump", &data], &words),
        (&["--init"], &["already contains data"]),
    ] {
        assert_exit(&cluster.output(0, arguments), 2, words);
        assert!(picture(&cluster.data(0)) == before, "{arguments:?} changed the folder");
    }
}
