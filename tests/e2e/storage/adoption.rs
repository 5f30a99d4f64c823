//! A join, a restore and `--refound` that take a member's files instead of executing its blocks again.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use raftbank_ledger::Engine;
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::damage::files::Files;
use raftbank_tests::load::{Load, LoadPlan};
use raftbank_tests::wait::until;
use raftbank_tests::{history, long};

use super::aging::{corrupt_oldest, wait_until_compressed};
use super::scrub::node_with_sealed_ranges;

const FAST: (&str, &str) = ("SCRUB_MIB_PER_S", "1000");
const OLDEST_RANGE: &str = "ranges/000000000000";

/// Copies a running member's files. Some may vanish meanwhile, as they do for rsync.
fn copy_files(cluster: &Cluster, node: usize, name: &str) -> PathBuf {
    let copy = cluster.file(name);
    let _ = fs::remove_dir_all(&copy);
    fs::create_dir(&copy).unwrap();
    let sources = ["ranges", "index"].map(|name| cluster.data(node).join(name));
    Command::new("cp").arg("-a").args(sources).arg(&copy).output().unwrap();
    copy
}

fn join_command(cluster: &Cluster, node: usize, file: &Path, copy: &Path) -> Command {
    let mut command = cluster.node_command(node).unwrap();
    command.args(["--init", "--join"]).arg(file).arg("--from").arg(copy);
    command
}

#[track_caller]
fn assert_says(output: &Output, exit_code: i32, text: &str) {
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(exit_code), "{output:?}");
    assert!(said.contains(text), "{output:?}");
}

fn findings(ctl: &Ctl) -> String {
    ctl.json(&["status"]).unwrap()["findings"].to_string()
}

fn wait_until_verified(cluster: &Cluster, node: usize) {
    eventually("the verification", || !findings(&cluster.ctl(node)).contains("storage.unverified"));
    assert!(!cluster.data(node).join("unverified").exists(), "{}", cluster.logs());
}

/// Retries the first deposit of [`node_with_sealed_ranges`].
fn assert_knows_the_oldest_id(ctl: &Ctl) {
    let again = ctl.json(&["deposit", "a0", "1", "--id", "c0", "--memo", &"m".repeat(100)]).unwrap();
    assert_eq!(again["duplicate"], true, "{again}");
}

/// Starts the only node after its identity has changed.
async fn start_new_cluster(cluster: &mut Cluster) {
    cluster.start_node(0).unwrap();
    cluster.leader_among(&[0]).await.unwrap();
    assert_knows_the_oldest_id(&cluster.ctl(0));
}

/// A statement, a history, a past balance and the receipt of the request `id`.
fn answers(ctl: &Ctl, id: &str) -> Vec<String> {
    let statement = ["statement", "a0", "--from", "2000-01-01", "--to", "2999-01-01"];
    let reads = [&statement[..], &["history", "a1", "--limit", "1000"], &["balance", "a2", "--at", "20"]];
    let mut answers = Vec::from(reads.map(|read| ctl.json(read).unwrap().to_string()));
    ctl.text(&["checkpoint"]).unwrap();
    let receipt = ctl.text(&["receipt", id]).unwrap();
    // The members collect the signatures of a checkpoint independently.
    answers.push(receipt.split_once('—').unwrap().0.to_owned());
    answers
}

async fn member_copied_under_load_serves_like_its_donor(engine: Engine) {
    let plan = Plan { engine, ..Plan::stable(3) }.storage(&[("RANGE_BYTES", "32768"), ("FLUSH_REQUESTS", "128"), FAST]);
    let mut cluster = Cluster::start(plan).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let donor = (leader + 1) % 3;
    let load = Load::start(&LoadPlan { clients: 2, transactions: true, ..LoadPlan::new(&cluster, "load") });
    let ctl = cluster.ctl(donor);
    assert!(load.progress(200, PATIENCE).await);
    let new = cluster.add_machine().unwrap();
    let file = cluster.invite(new, leader).await.unwrap();
    // The error for a file that vanished during the copy says to repeat both commands.
    eventually("a complete copy", || {
        join_command(&cluster, new, &file, &copy_files(&cluster, donor, "copy")).status().unwrap().success()
    });
    assert!(cluster.data(new).join("unverified").exists());
    fs::remove_dir_all(cluster.file("copy")).unwrap();
    cluster.start_node(new).unwrap();
    cluster.wait_until_voter(new).await.unwrap();
    ctl.json(&["lead", "n4"]).unwrap();
    assert!(load.progress(20, PATIENCE).await);
    let history = load.finish().await.unwrap();
    let oldest = cluster.node(new).block(1).await.unwrap().entries.swap_remove(0).request;
    assert_eq!(cluster.leader().await.unwrap(), new);
    assert_eq!(cluster.node(new).write(&oldest).await.unwrap().height, 1);
    // This also fails if the retry has put the oldest request into a second block.
    history::check(&mut cluster, &history).await.unwrap();

    // The leader adds a block whenever a hold of the load expires, and answers from different heights differ.
    let [own, donors] = until("answers from a single height", async || {
        let height = cluster.converged().await.unwrap().height;
        // If a retry added any block, the height would never stay the same.
        assert_eq!(cluster.node(new).write(&oldest).await.unwrap().height, 1);
        let both = [new, donor].map(|node| answers(&cluster.ctl(node), oldest.id.as_str()));
        (cluster.converged().await.unwrap().height == height).then_some(both)
    })
    .await;
    assert_eq!(own, donors);
    wait_until_verified(&cluster, new);
    assert!(!cluster.log(new).contains("rebuilt"), "{}", cluster.logs());
    assert!(cluster.unexpected_exits().is_empty(), "{}", cluster.logs());
}

// The load needs a thread of its own, or it would pause while the test waits for the copy.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "slow, guards a guarantee"]
async fn member_copied_under_load_leads_with_raft() {
    member_copied_under_load_serves_like_its_donor(Engine::Raft).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "slow, guards a guarantee"]
async fn member_copied_under_load_leads_with_paxos() {
    member_copied_under_load_serves_like_its_donor(Engine::Paxos).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_shares_its_files_survives_damage_and_outdates_earlier_copies() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    wait_until_compressed(&cluster.data(0));
    cluster.stop_node(0).await.unwrap();
    let earlier = copy_files(&cluster, 0, "earlier");
    corrupt_oldest(&cluster.data(0).join("ranges"), "db.lz4");
    assert_says(&cluster.node_command(0).unwrap().arg("--refound").output().unwrap(), 0, "repaired records 0 to");
    assert_eq!(cluster.data(0).join(OLDEST_RANGE).join("conf").metadata().unwrap().nlink(), 2);
    let later = copy_files(&cluster, 0, "later");
    start_new_cluster(&mut cluster).await;
    assert_eq!(cluster.ctl(0).json(&["balance", "a0"]).unwrap()["balance"], "1000030");
    wait_until_verified(&cluster, 0);

    let new = cluster.add_machine().unwrap();
    let file = cluster.invite(new, 0).await.unwrap();
    let join = |copy: &Path| join_command(&cluster, new, &file, copy).output().unwrap();
    assert_says(&join(&earlier), 2, "copy a member of the new cluster");
    assert_says(&join(&cluster.data(0)), 2, "it is a node's data directory");
    let staging = cluster.data(new).join(".staging/new");
    fs::create_dir_all(staging.parent().unwrap()).unwrap();
    fs::rename(&later, &staging).unwrap();
    assert_says(&join(&staging), 2, "Move it elsewhere");
    fs::rename(&staging, &later).unwrap();
    assert_says(&join(&later), 0, "took the blocks up to 31");
}

#[tokio::test]
#[ignore = "slow"]
async fn refound_repairs_a_missing_newest_range() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    wait_until_compressed(&cluster.data(0));
    cluster.stop_node(0).await.unwrap();
    let newest = fs::read_dir(cluster.data(0).join("ranges")).unwrap().map(|entry| entry.unwrap().path()).max();
    fs::remove_dir_all(newest.unwrap()).unwrap();
    assert_says(&cluster.node_command(0).unwrap().arg("--refound").output().unwrap(), 0, "repaired records");
    start_new_cluster(&mut cluster).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn restore_from_a_copy_gives_what_the_backup_alone_gives() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    let ctl = cluster.ctl(0);
    let backup = cluster.file("backup").display().to_string();
    ctl.json(&["backup", &backup]).unwrap();
    for _ in 0..3 {
        drop(ctl.json(&["put", "later", &"x".repeat(4_000)]).unwrap());
    }
    wait_until_compressed(&cluster.data(0));
    cluster.stop_node(0).await.unwrap();
    let copy = copy_files(&cluster, 0, "copy").display().to_string();
    for height in ["1", "20", "30"] {
        let drill = ["restore", &backup, "--dry-run", "--to", height];
        let mut report = ctl.json(&[&drill[..], &["--from", &copy]].concat()).unwrap();
        assert_eq!(report["copy"].take()["used_height"] == 0, height == "1");
        assert_eq!(report, ctl.json(&drill).unwrap());
    }
    fs::remove_dir_all(cluster.data(0)).unwrap();
    let config = cluster.config(0).display().to_string();
    let restored = ctl.text(&["restore", &backup, "--config", &config, "--to", "20", "--from", &copy]).unwrap();
    assert!(restored.contains("took the blocks up to"), "{restored}");
    assert!(restored.contains("but the copy continues"), "{restored}");
    let diverged = copy_files(&cluster, 0, "diverged").display().to_string();
    let refused = ctl.run(&["restore", &backup, "--dry-run", "--from", &diverged]).unwrap();
    assert_says(&refused, 2, "its block 21 is not the backup's");
    start_new_cluster(&mut cluster).await;
    assert_eq!(ctl.json(&["balance", "a0"]).unwrap()["balance"], "1000020");
    wait_until_verified(&cluster, 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn killed_join_can_be_repeated_and_its_verification_repairs_a_wrong_range() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    wait_until_compressed(&cluster.data(0));
    let copy = copy_files(&cluster, 0, "copy");
    // Another range's records, under valid checksums.
    let oldest = copy.join(OLDEST_RANGE);
    let newest = fs::read_dir(copy.join("ranges")).unwrap().map(|entry| entry.unwrap().path()).max().unwrap();
    let [own, other] = [&oldest, &newest].map(|range| fs::read_to_string(range.join("seal")).unwrap());
    let lines: Vec<_> = own.split_inclusive('\n').take(2).chain(other.split_inclusive('\n').skip(2)).collect();
    let seal = lines[..lines.len() - 1].concat();
    fs::remove_dir_all(&oldest).unwrap();
    Files::read(&newest).unwrap().write(&oldest).unwrap();
    fs::write(oldest.join("seal"), format!("{seal}{:08x}\n", crc32fast::hash(seal.as_bytes()))).unwrap();

    let before = Files::read(&copy).unwrap();
    let new = cluster.add_machine().unwrap();
    let file = cluster.invite(new, 0).await.unwrap();
    let is_done = || cluster.data(new).join("meta").exists() && !cluster.data(new).join(".staging/job").exists();
    for ms in (0..).step_by(if long() { 2 } else { 25 }).take_while(|_| !is_done()) {
        let mut child = join_command(&cluster, new, &file, &copy).stderr(Stdio::piped()).spawn().unwrap();
        std::thread::sleep(Duration::from_millis(ms));
        child.kill().unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.code().is_none_or(|code| code == 0), "{output:?}");
    }
    cluster.start_node(new).unwrap();
    cluster.wait_until_voter(new).await.unwrap();
    wait_until_verified(&cluster, new);
    eventually("the repair", || findings(&cluster.ctl(new)).contains("storage.repaired"));
    assert_eq!(before.difference(&copy).unwrap(), None);
}
