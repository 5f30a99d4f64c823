//! Nodes whose history has been evicted from memory to sealed log ranges and the index.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use raftbank_ledger::RequestId;
use raftbank_store::{Expected, Reader, SledStore, StoreError};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::damage::files::{Files, scratch_dir};
use raftbank_tests::long;
use serde_json::Value;

/// Pays `count` times 1 from a2 to a3, under the ids `PREFIX-0`, `PREFIX-1`, …, in blocks of at most 50.
fn pay(ctl: &Ctl, prefix: &str, count: usize) {
    for first in (0..count).step_by(50) {
        let rows =
            (first..count.min(first + 50)).map(|number| format!("{prefix}-{number},a2,a3,1,{}\n", "m".repeat(200)));
        let file = ctl.file("rows.csv");
        fs::write(&file, format!("id,from,to,amount,memo\n{}", rows.collect::<String>())).unwrap();
        ctl.text(&["transfer", "--batch", file.to_str().unwrap()]).unwrap();
    }
}

fn entries(dir: &Path) -> usize {
    fs::read_dir(dir).map_or(0, Iterator::count)
}

/// Every kind of read of a0's history.
fn history_reads(ctl: &Ctl) -> Vec<Value> {
    let reads: [&[&str]; 7] = [
        &["history", "a0"],
        &["history", "a3", "--limit", "3"],
        &["statement", "a0", "--from", "2020-01-01", "--to", "2020-01-31"],
        &["show", "rent"],
        &["show", "room"],
        &["balance", "a0", "--at", "2"],
        &["find", "--account", "a1"],
    ];
    reads.iter().map(|read| ctl.json(read).unwrap()).collect()
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn evicted_requests_keep_their_meaning_across_restarts_and_a_rebuild() {
    let mut cluster = Cluster::start(Plan::stable(3).aging()).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let follower = (leader + 1) % 3;
    let ctl = cluster.ctl(follower);
    let rent = ["transfer", "a0", "a1", "100", "--id", "rent", "--date", "2020-01-15"];
    let first = ctl.json(&rent).unwrap();
    ctl.json(&["refund", "rent", "60", "--id", "back-1"]).unwrap();
    ctl.json(&["transfer", "a0", "a1", "30", "--pending", "1h", "--id", "room"]).unwrap();
    ctl.json(&["post", "room", "--amount", "20", "--id", "checkout"]).unwrap();
    pay(&ctl, "fill", 1_000);
    eventually("sealed ranges", || (0..3).all(|node| entries(&cluster.data(node).join("ranges")) >= 2));

    for node in [leader, follower] {
        let again = cluster.ctl(node).json(&rent).unwrap();
        assert_eq!((&again["duplicate"], &again["height"]), (&Value::Bool(true), &first["height"]), "{again}");
        assert_eq!(again["balances"].as_array().map(Vec::len), first["balances"].as_array().map(Vec::len), "{again}");
    }
    let refusal = |arguments: &[&str]| ctl.object(arguments).unwrap().1.to_string();
    assert!(refusal(&["transfer", "a0", "a1", "101", "--id", "rent"]).contains("id_reused"));
    assert!(refusal(&["void", "room", "--id", "late"]).contains("already_posted"));
    assert!(refusal(&["refund", "rent", "41", "--id", "too-much"]).contains("exceeds_original"));
    ctl.json(&["refund", "rent", "40", "--id", "back-2"]).unwrap();
    ctl.json(&["refund", "room", "20", "--id", "back-3"]).unwrap();
    pay(&ctl, "more", 200);
    assert_eq!(ctl.json(&["balance", "a0"]).unwrap()["balance"], "1000000");
    let before = history_reads(&ctl);
    assert_eq!(before[1]["left_out"], 1_199, "{}", before[1]);

    cluster.kill_all().unwrap();
    fs::remove_dir_all(cluster.data(follower).join("index")).unwrap();
    cluster.start_relay().await.unwrap();
    for node in 0..3 {
        cluster.start_node(node).unwrap();
    }
    cluster.leader().await.unwrap();
    // A new member catches up from the index; sealed log ranges are never opened for that.
    let new = cluster.add_member(leader).await.unwrap();
    cluster.wait_until_voter(new).await.unwrap();
    let heightless = |mut reads: Vec<Value>| {
        for read in &mut reads {
            _ = read.as_object_mut().unwrap().remove("to");
        }
        reads
    };
    for node in [leader, follower, new] {
        let ctl = cluster.ctl(node);
        assert_eq!(heightless(history_reads(&ctl)), heightless(before.clone()), "node {node}");
        assert_eq!(ctl.json(&["verify"]).unwrap()["ok"], true);
        let proof = ctl.save("proof.txt", &["balance", "a0", "--at", "2", "--proof"]).unwrap();
        assert!(!proof.is_empty());
    }
    assert_eq!(ctl.json(&rent).unwrap()["duplicate"], true);
}

/// Waits until there are sealed ranges, and all of them are compressed.
pub fn wait_until_compressed(data: &Path) {
    let ranges = data.join("ranges");
    let is_plain = |range: fs::DirEntry| range.path().join("db").exists();
    eventually("compressed ranges", || {
        entries(&ranges) >= 1 && !fs::read_dir(&ranges).unwrap().flatten().any(is_plain)
    });
}

/// Opens a directory and reads all of it. Returns how many of `ids` it knows.
fn known(dir: &Path, ids: &[RequestId]) -> Result<usize, StoreError> {
    let meta = SledStore::meta(dir)?;
    let (_store, reader, opened) = SledStore::open(dir, &Expected { cluster_id: meta.cluster_id, node: meta.node })?;
    let fetched = reader.fetch(ids.to_vec(), opened.state.archived().unwrap_or(0))?;
    let known = ids.iter().filter(|id| opened.state.request_with(&fetched, id).is_some()).count();
    // Before the scrub, because a lookup must be right even if the scrub has not run yet.
    assert_eq!(known, ids.len(), "ids were forgotten");
    reader.scrub(&mut |_| true)?;
    if let Some(damage) = reader.damage().into_iter().next() {
        return Err(StoreError::corrupt(damage.cause));
    }
    Ok(known)
}

#[tokio::test]
#[ignore = "slow"]
async fn corrupt_sealed_range_is_found_and_corrupt_index_is_rebuilt() {
    let mut cluster = Cluster::start(Plan::new(1).aging().storage(&[("SCRUB_MIB_PER_S", "1000")])).await.unwrap();
    cluster.leader().await.unwrap();
    pay(&cluster.ctl(0), "p", 600);
    wait_until_compressed(&cluster.data(0));
    cluster.stop_node(0).await.unwrap();
    let ids: Vec<_> = (0..600).map(|number| RequestId::parse(&format!("p-{number}")).unwrap()).collect();
    let intact = Files::read(&cluster.data(0)).unwrap();

    let kind_of = |name: &str| name.replace(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase(), "");
    let work = scratch_dir().unwrap();
    let mut kinds = BTreeSet::new();
    let is_new = |name: &&String| name.starts_with("ranges/") || name.starts_with("index/") || *name == "scrub";
    for (number, name) in intact.files.keys().filter(is_new).enumerate() {
        if !kinds.insert(kind_of(name)) && !long() {
            continue;
        }
        for damage in (0..3).filter(|damage| long() || *damage == 0 || *damage == 1 + number % 2) {
            let mut files = intact.clone();
            let dir = work.path().join("data");
            let bytes = files.files.get_mut(name).unwrap();
            let middle = bytes.len() / 2;
            match damage {
                0 if !bytes.is_empty() => bytes[middle] ^= 4,
                1 if !bytes.is_empty() => bytes.truncate(middle),
                _ => _ = files.files.remove(name),
            }
            files.write(&dir).unwrap();
            let result = known(&dir, &ids);
            let what = format!("{name}, damage {damage}");
            if name.starts_with("ranges/") {
                assert_eq!(result.map_err(|error| error.exit_code()), Err(6), "{what}");
                assert!(SledStore::open_copy(&dir).is_err(), "verify accepts {what}");
            } else if let Err(error) = result {
                assert_eq!(error.exit_code(), 7, "{what}: {error}");
                known(&dir, &ids).unwrap_or_else(|error| panic!("the next start after {what}: {error}"));
            }
            fs::remove_dir_all(&dir).unwrap();
        }
    }
    for kind in
        ["ranges//db.lz", "ranges//seal", "index/-/filter", "index/-/seal", "index/-/tree/tables/", "index/snapshot--"]
    {
        assert!(kinds.contains(kind), "{kind} is not among {kinds:?}");
    }
}

/// Flips a bit in the first data block of a file in the oldest directory below `parent`.
pub fn corrupt_oldest(parent: &Path, file: &str) {
    let oldest = fs::read_dir(parent).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()).min();
    let mut path = oldest.unwrap().join(file);
    if path.is_dir() {
        path = fs::read_dir(path).unwrap().next().unwrap().unwrap().path();
    }
    let mut bytes = fs::read(&path).unwrap();
    bytes[100] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[tokio::test]
async fn the_scrub_stops_a_node_and_a_restart_repairs_the_index() {
    let plan = Plan::new(1).aging().storage(&[("SCRUB_INTERVAL_S", "1"), ("SCRUB_MIB_PER_S", "1000")]);
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let first = ["transfer", "a0", "a1", "5", "--id", "first"];
    ctl.json(&first).unwrap();
    pay(&ctl, "p", 400);
    wait_until_compressed(&cluster.data(0));

    corrupt_oldest(&cluster.data(0).join("index"), "tree/tables");
    assert_eq!(cluster.exited(0).await.unwrap().code(), Some(7), "{}", cluster.logs());
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    assert_eq!(ctl.json(&first).unwrap()["duplicate"], true);
    assert_eq!(ctl.json(&["verify"]).unwrap()["ok"], true);
}
