//! Receipts, proofs and exports of a real cluster verify offline in two independent verifiers, and expose a rollback of
//! all its disks.

mod movements;
mod new_identity;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use raftbank_tests::binaries::workspace;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;

/// A cluster, and `bankctl` for its first node.
struct Fixture {
    cluster: Cluster,
    ctl: Ctl,
}

impl Fixture {
    async fn new() -> Self {
        let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
        cluster.converged().await.unwrap();
        Self { ctl: cluster.ctl(0), cluster }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.ctl.file(name)
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.ctl.run(arguments).unwrap()
    }

    /// The output of a command that must succeed.
    fn output_of(&self, arguments: &[&str]) -> String {
        self.ctl.text(arguments).unwrap()
    }

    /// Saves a command's output to a file.
    fn save(&self, name: &str, arguments: &[&str]) {
        self.ctl.save(name, arguments).unwrap();
    }

    /// Asserts that a command exits with 6 and that its message contains `word`.
    fn assert_detects(&self, arguments: &[&str], word: &str) {
        let output = self.run(arguments);
        let reported = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(6), "{arguments:?}: {output:?}");
        assert!(reported.contains(word), "{arguments:?} says {reported:?}, which has no {word:?}");
    }

    async fn stop(&mut self) {
        for node in 0..self.cluster.size() {
            assert_eq!(self.cluster.stop_node(node).await.unwrap().code(), Some(0));
        }
    }

    async fn start(&mut self) {
        for node in 0..self.cluster.size() {
            self.cluster.start_node(node).unwrap();
        }
        self.cluster.leader().await.unwrap();
    }
}

/// The Python verifier; `None`, with a printed reason, where there is no Python.
fn python(dir: &Path, arguments: &[&str]) -> Option<Output> {
    let verifier = workspace().join("verifier/verify.py");
    match raftbank_tests::python().arg(verifier).args(arguments).current_dir(dir).output() {
        Ok(output) => Some(output),
        Err(error) => {
            raftbank_os::skipped(format!("the verifier in Python ({error})"));
            None
        }
    }
}

/// Asserts that `bankctl` and the Python verifier both exit with `code`.
fn assert_both_exit(fixture: &Fixture, ours: &[&str], theirs: &[&str], code: i32) {
    let output = fixture.run(ours);
    assert_eq!(output.status.code(), Some(code), "{ours:?}: {output:?}");
    if let Some(output) = python(&fixture.file(""), theirs) {
        assert_eq!(output.status.code(), Some(code), "verify.py {theirs:?}: {output:?}");
    }
}

#[tokio::test]
async fn receipts_verify_offline() {
    let mut fixture = Fixture::new().await;
    fixture.output_of(&["transfer", "a0", "a1", "5", "--id", "paid", "--memo", "Mieze kostet 5 €"]);
    let refused = fixture.run(&["transfer", "a0", "nobody", "5", "--id", "refused"]);
    assert_eq!(refused.status.code(), Some(3));
    fixture.output_of(&["put", "long", &"x".repeat(60_000), "--id", "long"]);
    fixture.save("keys.txt", &["keys"]);
    for id in ["paid", "refused"] {
        fixture.save(&format!("{id}.txt"), &["receipt", id]);
    }
    fixture.save("long.txt", &["receipt", "long", "--request-out", "long.json"]);
    fixture.save("a1.txt", &["balance", "a1", "--proof"]);
    fixture.save("then.txt", &["balance", "a1", "--at", "0", "--proof"]);
    fixture.save("nobody.txt", &["balance", "nobody", "--proof"]);
    fixture.save("head.txt", &["checkpoint"]);
    fixture.stop().await;
    fixture.cluster.kill_relay().unwrap();

    for name in ["paid.txt", "refused.txt"] {
        assert!(fs::metadata(fixture.file(name)).unwrap().len() <= 4_096);
        assert_both_exit(
            &fixture,
            &["verify-receipt", name, "--keys", "keys.txt"],
            &["receipt", name, "--keys", "keys.txt"],
            0,
        );
    }
    assert!(fs::metadata(fixture.file("long.txt")).unwrap().len() <= 4_096);
    let ours = ["verify-receipt", "long.txt", "--keys", "keys.txt"];
    let theirs = ["receipt", "long.txt", "--keys", "keys.txt"];
    assert_both_exit(&fixture, &ours, &theirs, 2);
    let apart = ["--request", "long.json"];
    assert_both_exit(&fixture, &[&ours[..], &apart].concat(), &[&theirs[..], &apart].concat(), 0);
    for name in ["a1.txt", "then.txt", "nobody.txt"] {
        assert_both_exit(
            &fixture,
            &["verify-receipt", name, "--keys", "keys.txt"],
            &["balance", name, "--keys", "keys.txt"],
            0,
        );
    }
    assert_both_exit(
        &fixture,
        &["verify-receipt", "head.txt", "--keys", "keys.txt"],
        &["checkpoint", "head.txt", "--keys", "keys.txt"],
        0,
    );

    // Any altered byte is detected. The vector tests flip every bit of such files.
    let good = fs::read(fixture.file("paid.txt")).unwrap();
    // Except the header's version: a higher one exits with 2.
    let version = good.windows(7).position(|window| window == b"\nblock ").unwrap() + 12;
    for at in (0..good.len()).step_by(good.len() / 4).filter(|at| *at != version) {
        let mut bad = good.clone();
        bad[at] ^= 1;
        fs::write(fixture.file("bad.txt"), &bad).unwrap();
        assert_both_exit(
            &fixture,
            &["verify-receipt", "bad.txt", "--keys", "keys.txt"],
            &["receipt", "bad.txt", "--keys", "keys.txt"],
            6,
        );
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn export_verifies_offline_and_a_checkpoint_exposes_truncation() {
    let mut fixture = Fixture::new().await;
    for number in 0..5 {
        fixture.output_of(&["transfer", "a0", "a1", "5", "--id", &format!("pay-{number}")]);
    }
    fixture.run(&["transfer", "a0", "a1", "99999999", "--id", "too-much"]);
    let history = fixture.ctl.json(&["history", "a0"]).unwrap();
    let postings = history["postings"].as_array().unwrap();
    let ids: Vec<&str> = postings.iter().filter_map(|posting| posting["id"].as_str()).collect();
    assert_eq!(ids, ["genesis:3", "genesis:7", "pay-0", "pay-1", "pay-2", "pay-3", "pay-4", "too-much"]);

    fixture.save("keys.txt", &["keys"]);
    fixture.save("head.txt", &["checkpoint", "--min-height", "6"]);
    fixture.save("chain.jsonl", &["export"]);
    let with_checkpoint = ["--checkpoint", "head.txt", "--keys", "keys.txt"];
    let ours = ["verify", "--export", "chain.jsonl"];
    let theirs = ["export", "chain.jsonl"];
    assert_both_exit(&fixture, &[&ours[..], &with_checkpoint].concat(), &[&theirs[..], &with_checkpoint].concat(), 0);
    let text = fs::read_to_string(fixture.file("chain.jsonl")).unwrap();
    fs::write(fixture.file("cut.jsonl"), &text[..=text.trim_end().rfind('\n').unwrap()]).unwrap();
    let ours = ["verify", "--export", "cut.jsonl"];
    let theirs = ["export", "cut.jsonl"];
    assert_both_exit(&fixture, &ours, &theirs, 0);
    assert_both_exit(&fixture, &[&ours[..], &with_checkpoint].concat(), &[&theirs[..], &with_checkpoint].concat(), 6);
    fixture.stop().await;
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn rollback_of_all_disks_is_detected() {
    let mut fixture = Fixture::new().await;
    let pay = |fixture: &Fixture, name: &str, count: u32| {
        for number in 0..count {
            fixture.output_of(&["transfer", "a0", "a1", "1", "--id", &format!("{name}-{number}")]);
        }
    };
    pay(&fixture, "first", 3);
    fixture.save("keys.txt", &["keys"]);
    fixture.stop().await;
    // Whole data directories, including watermarks and keys, so no node can detect the rollback.
    let images: Vec<PathBuf> = (0..3).map(|node| fixture.file(&format!("image-{node}"))).collect();
    for (node, image) in images.iter().enumerate() {
        copy(&fixture.cluster.data(node), image);
    }
    fixture.start().await;
    pay(&fixture, "lost", 4);
    fixture.save("monday.txt", &["checkpoint", "--min-height", "7"]);
    let witness = ["witness", "--state", "witness.state", "--keys", "keys.txt"];
    let cosigned = fixture.output_of(&witness);
    assert_eq!(cosigned.lines().filter(|line| line.starts_with('\u{2014}')).count(), 3, "{cosigned}");
    let key = fixture.output_of(&["witness", "--state", "witness.state", "--print-key"]);
    fs::write(fixture.file("both.txt"), fs::read_to_string(fixture.file("keys.txt")).unwrap() + &key).unwrap();
    fs::write(fixture.file("cosigned.txt"), &cosigned).unwrap();
    assert_both_exit(
        &fixture,
        &["verify-receipt", "cosigned.txt", "--keys", "both.txt"],
        &["checkpoint", "cosigned.txt", "--keys", "both.txt"],
        0,
    );
    assert_both_exit(
        &fixture,
        &["verify-receipt", "monday.txt", "--keys", "both.txt"],
        &["checkpoint", "monday.txt", "--keys", "both.txt"],
        6,
    );
    // A proof against a cosigned checkpoint satisfies a keys file that requires the witness.
    fixture.save("first.txt", &["receipt", "first-1", "--checkpoint", "cosigned.txt"]);
    fixture.save("a1.txt", &["balance", "a1", "--at", "2", "--proof", "--checkpoint", "cosigned.txt"]);
    for (kind, name) in [("receipt", "first.txt"), ("balance", "a1.txt")] {
        assert_both_exit(
            &fixture,
            &["verify-receipt", name, "--keys", "both.txt"],
            &[kind, name, "--keys", "both.txt"],
            0,
        );
    }
    fixture.output_of(&["verify", "--checkpoint", "monday.txt", "--keys", "keys.txt"]);

    fixture.stop().await;
    for (node, image) in images.iter().enumerate() {
        fs::remove_dir_all(fixture.cluster.data(node)).unwrap();
        copy(image, &fixture.cluster.data(node));
    }
    fixture.start().await;
    // The cluster serves as if nothing had happened, and its chain is self-consistent.
    fixture.output_of(&["verify"]);
    fixture.assert_detects(&["verify", "--checkpoint", "monday.txt"], "checkpoint");
    // It waits for the node to catch up until its timeout.
    fixture.assert_detects(&[&witness[..], &["--timeout", "2s"]].concat(), "its disks were restored from older copies");

    pay(&fixture, "other", 9);
    fixture.output_of(&["checkpoint", "--min-height", "12"]);
    fixture.assert_detects(&["verify", "--checkpoint", "monday.txt"], "rewritten");
    let evidence = fixture.run(&witness);
    let reported = String::from_utf8(evidence.stderr).unwrap();
    assert_eq!((evidence.status.code(), evidence.stdout.len()), (Some(6), 0), "{reported}");
    assert!(reported.contains(cosigned.trim_end()), "both checkpoints are the evidence: {reported}");
    assert!(reported.contains("rewritten"), "both checkpoints are the evidence: {reported}");
    fixture.save("chain.jsonl", &["export"]);
    fixture.assert_detects(
        &["verify", "--export", "chain.jsonl", "--checkpoint", "monday.txt", "--keys", "keys.txt"],
        "rewritten",
    );
    fixture.assert_detects(&["consistency", "monday.txt", "--keys", "keys.txt"], "");
    let state = fs::read_to_string(fixture.file("witness.state")).unwrap();
    assert!(state.contains("\n8\n"), "it still remembers what it has cosigned: {state}");

    // The same check works on a stopped node's data directory.
    fixture.stop().await;
    let data = fixture.cluster.data(1);
    let output = fixture.run(&["verify", "--data-dir", data.to_str().unwrap(), "--checkpoint", "monday.txt"]);
    assert_eq!(output.status.code(), Some(6), "{output:?}");
}

#[tokio::test]
async fn diff_explains_a_corrupt_node_against_a_healthy_one() {
    let mut fixture = Fixture::new().await;
    for number in 0..4 {
        fixture.output_of(&["transfer", "a0", "a1", "1", "--id", &format!("pay-{number}")]);
    }
    fixture.cluster.converged().await.unwrap();
    assert_eq!(fixture.cluster.stop_node(2).await.unwrap().code(), Some(0));
    let damaged = fixture.cluster.data(2);
    {
        let db = raftbank_store::sled_for_tests(&damaged).unwrap();
        assert!(db.remove("h").unwrap().is_some());
        db.flush().unwrap();
    }
    fixture.cluster.start_node(2).unwrap();
    assert_eq!(fixture.cluster.exited(2).await.unwrap().code(), Some(6));
    let healthy = fixture.cluster.socket(0);
    let healthy = healthy.to_str().unwrap();
    let damaged = damaged.to_str().unwrap();
    let output = fixture.run(&["diff", healthy, damaged]);
    let reported = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(6), "{reported}");
    assert!(reported.contains("damage: "), "{reported}");
    assert!(reported.contains("term and vote are missing"), "{reported}");
    assert!(reported.contains("the same 5 blocks"), "{reported}");
    assert!(reported.contains("it stopped: "), "{reported}");
    let other = fixture.cluster.socket(1);
    assert!(fixture.output_of(&["diff", healthy, other.to_str().unwrap()]).contains("the same 5 blocks"));
}
