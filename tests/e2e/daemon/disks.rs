//! Full, read-only and failing disks, at startup and at run time. The node exits with 7 and names the cause, never
//! reports corruption, and has every acknowledged write once the disk is repaired.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_tests::wait::{PATIENCE, until};

use super::fixture::{Fixture, assert_exit};
use super::mount::{Disk, FileSystem, skipped};

/// Restarts while the disk is still faulty.
const STARTS: usize = 4;

/// A single node whose data directory will be on a new disk. `None` if this machine cannot mount one.
async fn cluster_on(kind: FileSystem, bytes: u64) -> Option<(Fixture, Disk)> {
    if skipped() {
        return None;
    }
    let cluster = Fixture::new(1).await;
    let mount = cluster.file("disk");
    let disk = Disk::create(kind, cluster.dir(), &mount, bytes);
    move_data(&cluster, &mount);
    Some((cluster, disk))
}

/// Points the node's data directory at this mount, as if it had never had another.
fn move_data(cluster: &Fixture, mount: &Path) {
    cluster.forget_memberships().unwrap();
    cluster.reconfigure(0, &format!("{:?}", cluster.data(0)), &format!("{:?}", mount.join("n1")));
}

fn init(cluster: &Fixture) {
    assert_exit(&cluster.output(0, &["--init"]), 0, &[]);
}

/// Asserts that the node exits with 7, and names the cause and the path.
async fn assert_exit_7(cluster: &mut Fixture, disk: &Disk, word: &str) {
    let code = cluster.exit_code(0).await;
    let log = cluster.log(0);
    let last = log.lines().rfind(|line| line.contains("exit_code")).unwrap_or_default().to_owned();
    assert_eq!(code, 7, "{log}");
    assert!(last.contains(word), "{last}");
    assert!(last.contains("disk/n1"), "{last}");
    assert!(!log.contains("panicked"), "{log}");
    assert!(!disk.mount.join("n1/corrupt").exists(), "{log}");
}

async fn full(kind: FileSystem) {
    let Some((mut cluster, disk)) = cluster_on(kind, 136 << 20).await else { return };
    init(&cluster);
    // Removing this file later makes room for the copy of the log that startup works on.
    disk.ballast("ballast", 88 << 20);
    cluster.start(0);
    let mut acknowledged = cluster.write_until_failure("a", 2_000).await;
    assert_exit_7(&mut cluster, &disk, "the disk is full").await;

    disk.fill("rest");
    for round in 0..STARTS {
        cluster.start(0);
        // A few writes may still fit; none of them may be lost.
        if kind == FileSystem::Ext4 && cluster.serves_or_exits(0).await {
            acknowledged.extend(cluster.write_until_failure(&format!("b{round}"), 2_000).await);
        }
        assert_exit_7(&mut cluster, &disk, "the disk is full").await;
    }

    disk.remove("rest");
    disk.remove("ballast");
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
    cluster.pay(0, "after").await;
    cluster.stop(0).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn full_tmpfs_exits_with_7_until_space_is_freed() {
    full(FileSystem::Tmpfs).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn full_ext4_exits_with_7_until_space_is_freed() {
    full(FileSystem::Ext4).await;
}

/// The same without root, through a file size limit of 48 MiB. With SIGXFSZ ignored, the write fails instead.
#[tokio::test]
#[ignore = "slow"]
async fn file_size_limit_exits_with_7() {
    let mut cluster = Fixture::new(1).await;
    cluster.spawn(0, cluster.command_within(0, "trap '' XFSZ; ulimit -f 98304; exec \"$@\""));
    let acknowledged = cluster.write_until_failure("p", 2_000).await;
    assert_eq!(cluster.exit_code(0).await, 7, "{}", cluster.log(0));
    assert!(!cluster.log(0).contains("panicked"), "{}", cluster.log(0));
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
}

#[tokio::test]
async fn read_only_file_system_exits_with_7() {
    let Some((mut cluster, disk)) = cluster_on(FileSystem::Ext4, 64 << 20).await else { return };
    init(&cluster);
    cluster.start(0);
    let mut acknowledged = cluster.write_until_failure("a", 20).await;
    assert_eq!(acknowledged.len(), 20);
    // This is what the kernel does after an I/O error.
    disk.remount("abort");
    acknowledged.extend(cluster.write_until_failure("b", 20).await);
    assert_eq!(cluster.exit_code(0).await, 7, "{}", cluster.log(0));
    for _ in 0..STARTS {
        cluster.start(0);
        assert_exit_7(&mut cluster, &disk, "read-only").await;
    }
    disk.repair().await;
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
    cluster.stop(0).await;

    // Remounted by an operator before startup.
    disk.remount("ro");
    cluster.start(0);
    assert_exit_7(&mut cluster, &disk, "read-only").await;
    disk.remount("rw");
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
}

#[tokio::test]
async fn failing_device_exits_with_7() {
    if skipped() {
        return;
    }
    let mut cluster = Fixture::new(1).await;
    // The image's backing file system fills up, so writes to the device itself fail.
    let backing = Disk::create(FileSystem::Tmpfs, cluster.dir(), &cluster.file("below"), 24 << 20);
    let disk = Disk::create(FileSystem::Ext4, &backing.mount, &cluster.file("disk"), 200 << 20);
    move_data(&cluster, &disk.mount);
    init(&cluster);
    cluster.start(0);
    let acknowledged = cluster.write_until_failure("a", 2_000).await;
    assert_eq!(cluster.exit_code(0).await, 7, "{}", cluster.log(0));
    assert!(!disk.mount.join("n1/corrupt").exists(), "{}", cluster.log(0));
    backing.remount("size=400m");
    disk.repair().await;
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
}

#[tokio::test]
async fn init_fails_on_a_full_or_read_only_disk_and_can_be_retried() {
    for kind in [FileSystem::Tmpfs, FileSystem::Ext4] {
        let Some((mut cluster, disk)) = cluster_on(kind, 24 << 20).await else { return };
        disk.remount("ro");
        assert_exit(&cluster.output(0, &["--init"]), 7, &["read-only", "disk"]);
        disk.remount("rw");
        disk.fill("rest");
        assert_exit(&cluster.output(0, &["--init"]), 7, &["the disk is full"]);
        // With a little more space each time, initialization fails at a later step.
        for kib in [4, 8, 16, 32, 64, 128] {
            disk.remove("rest");
            disk.ballast("space", kib << 10);
            disk.fill("rest");
            disk.remove("space");
            let output = cluster.output(0, &["--init"]);
            if output.status.success() {
                break;
            }
            assert_exit(&output, 7, &[]);
        }
        disk.remove("rest");
        let data = disk.mount.join("n1");
        if !data.join("meta").exists() || data.join("creating").exists() {
            init(&cluster);
        }
        cluster.start(0);
        cluster.pay(0, "first").await;
        assert_eq!(cluster.balance(0, "bob").await, 1);
        cluster.stop(0).await;
    }
}

#[tokio::test]
async fn inode_exhaustion_is_not_reported_as_a_full_disk() {
    let Some((mut cluster, disk)) = cluster_on(FileSystem::Tmpfs, 64 << 20).await else { return };
    disk.remount("nr_inodes=5");
    let printed = assert_exit(&cluster.output(0, &["--init"]), 7, &["no inodes left", "df -i"]);
    assert!(!printed.contains("is full"), "{printed}");
    disk.remount("nr_inodes=500");
    init(&cluster);
    cluster.start(0);
    cluster.pay(0, "first").await;
    cluster.stop(0).await;
}

/// Each start gets one more inode or descriptor than the one before, and so fails at a later step.
#[tokio::test]
#[ignore = "slow"]
async fn rebuild_without_inodes_or_descriptors_exits_with_7_and_names_the_limit() {
    let Some((mut cluster, disk)) = cluster_on(FileSystem::Tmpfs, 256 << 20).await else { return };
    cluster.reconfigure(0, "[relay]", "[storage]\nflush_requests = 8\nrange_bytes = 100000\n[relay]");
    init(&cluster);
    cluster.start(0);
    let acknowledged = cluster.write_until_failure("a", 3).await;
    cluster.stop(0).await;
    let index = disk.mount.join("n1/index");
    fs::remove_dir_all(&index).unwrap();
    let stats = rustix::fs::statvfs(&disk.mount).expect("a file system");
    for free in 0..20 {
        disk.remount(&format!("nr_inodes={}", stats.f_files - stats.f_ffree + free));
        cluster.start(0);
        assert_exit_7(&mut cluster, &disk, "no inodes left").await;
        let _ = fs::remove_dir_all(&index);
    }
    disk.remount("nr_inodes=1000");
    for limit in 6..10 {
        cluster.spawn(0, cluster.command_within(0, &format!("ulimit -n {limit}; exec \"$@\"")));
        assert_exit_7(&mut cluster, &disk, "LimitNOFILE").await;
    }
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
    cluster.stop(0).await;
}

/// A write to sled's file fails on a background thread while the node waits for it.
#[tokio::test]
async fn failed_background_write_exits_with_7_promptly() {
    let traces = |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
    if !traces(Command::new("strace").args(["-qq", "-o", "/dev/null", "true"])) {
        return raftbank_os::skipped("strace may not trace here");
    }
    let mut cluster = Fixture::new(1).await;
    let mut acknowledged = Vec::new();
    for round in 0..5 {
        cluster.start(0);
        acknowledged.extend(cluster.write_until_failure(&format!("a{round}"), 5).await);
        let pid = cluster.pid(0).unwrap().to_string();
        let mut tracer = Command::new("strace")
            .args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=pwrite64", "-e"])
            .arg("inject=pwrite64:error=EIO:delay_enter=50000:when=1")
            .arg("-P")
            .arg(cluster.data(0).join("sled/db"))
            .args(["-p", &pid])
            .spawn()
            .expect("strace runs");
        until("a tracer of all threads", async || is_traced(&pid).then_some(())).await;
        let started = Instant::now();
        if round % 2 == 1 {
            // An idle node writes its state in one batch, and sled wakes no waiter if that write fails.
            let wait = Duration::from_secs(5);
            until("the node to exit or stay idle", async || {
                (is_zombie(&pid) || started.elapsed() > wait).then_some(())
            })
            .await;
        }
        let responded =
            if is_zombie(&pid) { Vec::new() } else { cluster.write_until_failure(&format!("b{round}"), 5).await };
        assert_eq!(cluster.exit_code(0).await, 7, "{}", cluster.log(0));
        let took = started.elapsed();
        tracer.wait().expect("strace exits with the node");
        assert!(responded.is_empty(), "acknowledged after a write had failed: {responded:?}");
        let log = cluster.log(0);
        let last = log.lines().rfind(|line| line.contains("exit_code")).unwrap_or_default();
        assert!(last.contains("Input/output error"), "{last}");
        assert!(last.contains("the disk failed"), "{last}");
        // Well before the minute after which the node gives up on a sync.
        assert!(took < PATIENCE, "{took:?}\n{log}");
    }
    cluster.start(0);
    cluster.assert_none_lost(&acknowledged).await;
    cluster.stop(0).await;
}

/// Whether the process has exited but has not been reaped.
fn is_zombie(pid: &str) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.is_empty())
}

/// Whether every thread of the process is being traced.
fn is_traced(pid: &str) -> bool {
    let is_traced = |task: std::io::Result<fs::DirEntry>| {
        let status = task.and_then(|task| fs::read_to_string(task.path().join("status"))).unwrap_or_default();
        !status.lines().any(|line| line == "TracerPid:\t0")
    };
    fs::read_dir(format!("/proc/{pid}/task")).is_ok_and(|mut tasks| tasks.all(is_traced))
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn backups_leave_room_to_restart_and_are_pruned_without_a_node() {
    let Some((mut cluster, disk)) = cluster_on(FileSystem::Tmpfs, 200 << 20).await else { return };
    init(&cluster);
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let rotate = ["backup", "disk/backups", "--rotate", "now"];
    for _ in 0..3 {
        ctl.json(&rotate).unwrap();
    }
    fs::write(disk.mount.join("ballast"), vec![1; 100 << 20]).unwrap();
    cluster.pay(0, "later").await;
    let (exit_code, refused) = ctl.object(&rotate).unwrap();
    assert_eq!(exit_code, 1, "{refused}");
    assert!(refused.to_string().contains("so that the node can restart"), "{refused}");
    ctl.json(&["backup", "on-another-disk"]).unwrap();
    assert!(ctl.json(&["status"]).unwrap()["findings"].to_string().contains("disk.space"));

    cluster.kill_node(0).unwrap();
    fs::write(disk.mount.join("rest"), vec![1; 100 << 20]).unwrap_err();
    let pruned = ctl.json(&["backup", "prune", "disk/backups", "--keep", "1"]).unwrap();
    assert_eq!(pruned["kept"], 1, "{pruned}");
    assert_eq!(pruned["pruned"].as_array().unwrap().len(), 2, "{pruned}");
    ctl.json(&["backup", "verify", "disk/backups"]).unwrap();
}
