//! A member whose disk is really full does not count as working, although an idle cluster lets it run on.

use std::process::Command;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::terminal::Terminal;

use super::mount::{Disk, FileSystem, skipped};

/// Three voters that work. n1 leads, and n3 has a small disk of its own. `None` if this machine cannot mount one.
async fn cluster_with_small_disk(kind: FileSystem) -> Option<(Cluster, Disk)> {
    if skipped() {
        return None;
    }
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::stable(3) }).await.unwrap();
    cluster.converged().await.unwrap();
    assert!(cluster.stop_node(2).await.unwrap().success());
    let disk = Disk::create(kind, cluster.dir(), &cluster.file("disk"), 128 << 20);
    let data = disk.mount.join("n3");
    assert!(Command::new("mv").arg(cluster.data(2)).arg(&data).status().unwrap().success());
    cluster.reconfigure(2, &format!("{:?}", cluster.data(2)), &format!("{data:?}"));
    cluster.start_node(2).unwrap();
    let ctl = cluster.ctl(0);
    await_tolerance(&ctl, 1);
    ctl.text(&["lead", "n1"]).unwrap();
    await_tolerance(&ctl, 1);
    Some((cluster, disk))
}

fn await_tolerance(ctl: &Ctl, tolerance: u64) {
    eventually(&format!("a tolerance of {tolerance}"), || {
        ctl.json(&["status"]).unwrap()["fault_tolerance"] == tolerance
    });
}

#[tokio::test]
async fn nothing_relies_on_a_voter_with_a_full_disk_until_space_is_freed() {
    let Some((cluster, disk)) = cluster_with_small_disk(FileSystem::Tmpfs).await else { return };
    let gateway = Gateway::start_at(&cluster, &[cluster.socket(1)]).await.unwrap();
    let ctl = cluster.ctl(1);
    eventually("status to name the small disk", || {
        let (_, shown) = Terminal::start(&ctl.command(&["status"]).unwrap()).unwrap().finish().unwrap();
        shown.contains("n3 is short of disk space")
    });
    disk.fill("ballast");
    // At once, so that only the leader's probe can have found it.
    let (exit_code, refusal) = cluster.ctl(0).object(&["member", "remove", "n2", "--yes"]).unwrap();
    assert_eq!(exit_code, 3, "{refusal}");
    assert!(refusal.to_string().contains("n3 is out of disk space"), "{refusal}");
    assert_eq!(ctl.fails(3, &["lead", "n3"]).unwrap(), "member_behind");

    await_tolerance(&ctl, 0);
    let verdict = "n3 is out of disk space. One more failure would stop payments.";
    let status = ctl.text(&["status"]).unwrap();
    assert!(status.contains(verdict) && status.contains("follower, out of disk space"), "{status}");
    let (_, report) = ctl.object(&["doctor"]).unwrap();
    assert!(report.to_string().contains(verdict), "{report}");
    let listed = ctl.json(&["member"]).unwrap();
    assert_eq!(listed["members"][2]["working"], false);
    assert_eq!(listed["members"][2]["out_of_space"], true);
    let metrics = gateway.ask("", "GET /metrics", &[], None).unwrap().text;
    assert!(metrics.contains("member_out_of_space{node=\"n2\",member=\"n3\",part=\"voter\"} 1"), "{metrics}");
    assert!(metrics.contains("\nraftbank_fault_tolerance 0"), "{metrics}");

    disk.remove("ballast");
    await_tolerance(&ctl, 1);
    cluster.ctl(0).text(&["member", "remove", "n2"]).unwrap();
}

#[tokio::test]
async fn voter_with_a_full_disk_is_noticed_without_a_probe_and_can_be_removed() {
    let Some((cluster, disk)) = cluster_with_small_disk(FileSystem::Ext4).await else { return };
    let ctl = cluster.ctl(0);
    disk.fill("ballast");
    await_tolerance(&ctl, 0);
    ctl.text(&["member", "remove", "n3"]).unwrap();
    ctl.json(&["deposit", "a0", "1"]).unwrap();
}

#[tokio::test]
async fn voter_that_barely_counts_as_working_can_restart() {
    let Some((mut cluster, disk)) = cluster_with_small_disk(FileSystem::Tmpfs).await else { return };
    let ctl = cluster.ctl(0);
    ctl.json(&["deposit", "a0", "1"]).unwrap();
    cluster.converged().await.unwrap();
    let log_bytes = std::fs::metadata(disk.mount.join("n3/sled/db")).unwrap().len();
    let needed = log_bytes + raftbank_api::START_SPARE_BYTES;
    disk.fill("ballast");
    let ballast = std::fs::File::options().write(true).open(disk.mount.join("ballast")).unwrap();
    let full = ballast.metadata().unwrap().len();
    await_tolerance(&ctl, 0);
    ballast.set_len(full - needed - (256 << 10)).unwrap();
    await_tolerance(&ctl, 1);

    cluster.kill_node(2).unwrap();
    cluster.start_node(2).unwrap();
    cluster.responding(2).await.unwrap();
    cluster.ctl(2).json(&["deposit", "a0", "1"]).unwrap();
}
