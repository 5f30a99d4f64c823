//! The exit code and message when a node refuses to start.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, Write};
use raftbank_ledger::{Request, RequestId};
use raftbank_tests::cluster::Plan;

use super::fixture::{Fixture, assert_exit, plan, transfer};

fn use_another_genesis(cluster: &Fixture, node: usize) {
    let other = Plan { salt: "another salt".to_owned(), ..plan(cluster.size()) };
    std::fs::write(cluster.file("other.toml"), other.genesis()).unwrap();
    cluster.reconfigure(node, "genesis.toml", "other.toml");
}

#[tokio::test]
async fn locked_or_foreign_data_directory_is_refused() {
    let mut cluster = Fixture::new(3).await;
    cluster.start(0);
    let client = cluster.connect(0).await;
    // Exit code 1 is retried: after a disk hang, the previous process may still hold the lock.
    assert_exit(&cluster.output(0, &[]), 1, &["in use"]);
    assert_exit(&cluster.output(0, &["--init"]), 2, &["n1"]);
    assert!(client.call(&NodeRequest::STATUS, Duration::from_secs(30)).await.is_ok(), "the running node is unharmed");

    // n2's configuration with n3's data directory.
    cluster.reconfigure(1, "/n2.data", "/n3.data");
    assert_exit(&cluster.output(1, &[]), 2, &["n2", "n3"]);

    use_another_genesis(&cluster, 2);
    assert_exit(&cluster.output(2, &[]), 2, &["cluster"]);
}

#[tokio::test]
async fn invalid_configuration_is_refused_in_every_mode() {
    let cluster = Fixture::new(1).await;
    assert_exit(&cluster.output(0, &["--check-config"]), 0, &["cluster id", "proof-of-work", "n1"]);
    for (from, to, word) in [
        ("[node]", "[node]\ncolour = \"red\"", "colour"),
        ("id = \"n1\"", "id = \"n9\"", "n9"),
        ("genesis.toml", "missing.toml", "missing.toml"),
    ] {
        let good = cluster.reconfigure(0, from, to);
        let init = cluster.command(0).arg("--init").env("RAFTBANKD_NODE__DATA_DIR", cluster.file("new")).output();
        for output in [cluster.output(0, &["--check-config"]), init.unwrap(), cluster.output(0, &[])] {
            assert_exit(&output, 2, &[word]);
        }
        std::fs::write(cluster.config(0), good).unwrap();
    }
}

#[tokio::test]
async fn corruption_stops_a_node_permanently() {
    let mut cluster = Fixture::running(1).await;
    cluster.pay(0, "d-1").await;
    cluster.stop(0).await;
    // Without the watermark, the node cannot tell what it has acknowledged.
    let watermark = cluster.data(0).join("mark");
    let bytes = std::fs::read(&watermark).unwrap();
    std::fs::remove_file(&watermark).unwrap();
    assert_exit(&cluster.output(0, &[]), 6, &["mark"]);
    // Restoring the file does not clear the corruption marker.
    std::fs::write(&watermark, bytes).unwrap();
    assert_exit(&cluster.output(0, &[]), 6, &["mark", "cluster add", "--verify"]);
}

#[tokio::test]
async fn node_with_another_genesis_is_rejected_without_harm() {
    let mut cluster = Fixture::new(3).await;
    use_another_genesis(&cluster, 2);
    std::fs::remove_dir_all(cluster.data(2)).unwrap();
    assert_exit(&cluster.output(2, &["--init"]), 0, &[]);
    cluster.start(0);
    cluster.start(1);
    cluster.leader().await.unwrap();
    cluster.start(2);
    cluster.wait_for_log(2, "rejected this node").await;
    cluster.pay(0, "g-1").await;
    // The rejected node reports "not executed", because the request never left it.
    let id = RequestId::parse("g-2").unwrap();
    let request = Request::new(id, transfer("alice", "bob", 1)).unwrap().encode();
    let reply = cluster.call(2, NodeRequest::from(Write::one(request)).within(300)).await;
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })), "{reply:?}");
}

/// Every file and directory with its modification time and content.
fn snapshot(dir: &Path) -> Vec<(PathBuf, SystemTime, Vec<u8>)> {
    let mut snapshot = Vec::new();
    let mut waiting = vec![dir.to_owned()];
    while let Some(path) = waiting.pop() {
        let metadata = std::fs::metadata(&path).unwrap();
        let mut bytes = Vec::new();
        if metadata.is_dir() {
            waiting.extend(std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            bytes = std::fs::read(&path).unwrap();
        }
        snapshot.push((path, metadata.modified().unwrap(), bytes));
    }
    snapshot.sort();
    snapshot
}

#[tokio::test]
async fn newer_data_format_is_refused_and_left_unmodified() {
    let mut cluster = Fixture::new(3).await;
    cluster.start(0);
    cluster.connect(0).await;
    // After an unclean stop, opening the directory would run recovery.
    cluster.kill_node(0).unwrap();
    let meta = cluster.data(0).join("meta");
    let mut bytes = std::fs::read(&meta).unwrap();
    let other = raftbank_store::FORMAT + 1;
    bytes[8..12].copy_from_slice(&other.to_be_bytes());
    let end = bytes.len() - 4;
    let crc = crc32fast::hash(&bytes[..end]).to_be_bytes();
    bytes[end..].copy_from_slice(&crc);
    std::fs::write(&meta, bytes).unwrap();

    let before = snapshot(&cluster.data(0));
    let of = format!("has format {other}");
    let known = "written by a newer version".to_owned();
    let words = [&of[..], &known, "cluster add", "the directory was not modified"];
    let data = cluster.data(0).display().to_string();
    for (arguments, words) in [
        (&[][..], &words[..]),
        (&["--verify", &data], &words),
        (&["--dump", &data], &words),
        (&["--init"], &["is not empty"]),
    ] {
        assert_exit(&cluster.output(0, arguments), 2, words);
        assert!(snapshot(&cluster.data(0)) == before, "{arguments:?} changed the data directory");
    }
}
