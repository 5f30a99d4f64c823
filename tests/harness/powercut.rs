//! Power cuts: each node has its own disk, which loses whatever was not synced.
//!
//! The disk is an ext4 image on another ext4 file system, both on loop devices. The outer one is the platter, and the
//! kernel's cache of the image is the disk's volatile cache: only a flush, as in `fdatasync`, reaches the platter. That
//! matters because sled's `sync_file_range` writes without a flush, and a single file system without such a cache would
//! keep what sled overwrote in place. A cut shuts both down without flushing their journals (`EXT4_IOC_SHUTDOWN`),
//! kills the node, and remounts. It needs root.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use raftbank_ledger::Engine;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::cluster::{Cluster, PATIENCE, Plan, name};
use crate::history::{self, History};
use crate::load::{Load, LoadPlan};
use crate::process::preload;
use crate::volume::{Volume, own_mounts, tool};

/// A preloaded library that turns fsync into a no-op.
const NO_SYNC: &str = "int fsync(int file) { return 0; }\nint fdatasync(int file) { return 0; }\n";
/// Another, which stops for a while in the middle of writing zeros ahead of sled, and creates a file to say so.
const SLOW_ZEROS: &str = r#"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t write(int file, const void *bytes, size_t count) {
    if (count < 100000 || !(fcntl(file, F_GETFL) & O_APPEND)) return syscall(SYS_write, file, bytes, count);
    ssize_t half = syscall(SYS_write, file, bytes, count / 2);
    close(creat(getenv("WRITING_ZEROS"), 0600));
    usleep(100000);
    return half;
}
"#;
/// A start fills sled's segment, and the end of a range gets no zeros. This leaves a short stretch after each seal.
const RANGE_BYTES_WITH_ZEROS: &str = "700000";
const NODES: usize = 3;
/// Size of the file system that a node sees, and of the one that holds it. Both files are sparse.
const IMAGE_BYTES: u64 = 192 << 20;
const PLATTER_BYTES: u64 = 320 << 20;

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The consensus engine.
    pub engine: Engine,
    /// The number of cuts. They alternate between all nodes and one.
    pub cuts: u32,
    /// Determines nodes, timing and transfers.
    pub seed: u64,
    /// Disables fsync. Data must then be lost, or this test proves nothing.
    pub without_sync: bool,
    /// Cuts while a node is writing zeros ahead of sled.
    pub during_zeros: bool,
}

/// The results of a run.
#[derive(Clone, Debug, Default)]
pub struct PowerCutReport {
    /// Cuts of one node.
    pub single: u32,
    /// Cuts of all nodes.
    pub total: u32,
    /// Transfers that were acknowledged.
    pub acknowledged: u64,
    /// The first loss: an acknowledged transfer that is gone, or a node that reports corruption.
    pub lost: Option<String>,
}

/// Why this machine cannot simulate power cuts, if it cannot.
pub fn obstacle() -> Option<String> {
    let probe = || -> Result<Disk> {
        own_mounts()?;
        Disk::make("probe")
    };
    match probe().and_then(|mut disk| disk.cut().and_then(|()| disk.restore())) {
        Ok(()) => None,
        Err(error) => Some(format!("{error:#}")),
    }
}

/// Cuts the power repeatedly under load, and checks the history after every cut. Stops at the first loss, which is
/// reported and not an error. It must run on one thread, because the disks are mounted in a namespace of that thread.
pub async fn run(options: Options) -> Result<PowerCutReport> {
    own_mounts()?;
    let mut rng = ChaCha8Rng::seed_from_u64(options.seed);
    let base = tempfile::Builder::new().prefix("rbcut").tempdir()?;
    let mut disks = Vec::new();
    for node in 0..NODES {
        disks.push(Disk::in_dir(base.path(), &name(node))?);
    }
    let mut plan = Plan { engine: options.engine, ..Plan::shipped(NODES).aging() };
    plan.data = Some(base.path().to_owned());
    let writing_zeros = base.path().join("writing-zeros");
    if options.without_sync {
        plan.environment.push(preloaded(base.path(), NO_SYNC)?);
    } else if options.during_zeros {
        plan = plan.storage(&[("RANGE_BYTES", RANGE_BYTES_WITH_ZEROS), ("FLUSH_REQUESTS", "1000")]);
        plan.environment.push(preloaded(base.path(), SLOW_ZEROS)?);
        plan.environment.push(("WRITING_ZEROS".to_owned(), writing_zeros.display().to_string()));
    }
    let mut cluster = Cluster::create(plan)?;
    for disk in &disks {
        // The creation of the data directories is not under test.
        disk.sync()?;
    }
    cluster.start_relay().await?;
    for node in 0..NODES {
        cluster.start_node(node)?;
    }
    let mut report = PowerCutReport::default();
    let mut recorded = History::default();
    for cut in 0..options.cuts {
        let begun = Instant::now();
        cluster.leader().await?;
        let load = Load::start(&LoadPlan {
            clients: 16,
            seed: options.seed.wrapping_add(u64::from(cut)),
            amount_max: 10_000,
            ..LoadPlan::new(&cluster, format!("cut-{cut}"))
        });
        let goal = rng.random_range(50..200);
        ensure!(load.progress(goal, PATIENCE).await, "no progress before cut {cut}\n{}", cluster.logs());
        if options.during_zeros {
            // It may be left from the last round.
            let _ = std::fs::remove_file(&writing_zeros);
            while !writing_zeros.exists() {
                ensure!(load.progress(1, PATIENCE).await, "no progress before cut {cut}\n{}", cluster.logs());
                ensure!(begun.elapsed() < 10 * PATIENCE, "no node writes zeros");
            }
        }
        tokio::time::sleep(Duration::from_micros(rng.random_range(0..20_000))).await;
        let victims: Vec<usize> = if cut % 2 == 0 { (0..NODES).collect() } else { vec![rng.random_range(0..NODES)] };
        *(if victims.len() == NODES { &mut report.total } else { &mut report.single }) += 1;
        for &node in &victims {
            disks[node].cut()?;
        }
        for &node in &victims {
            cluster.kill_node(node)?;
        }
        for &node in &victims {
            disks[node].restore()?;
            cluster.start_node(node)?;
        }
        let served = load.progress(20, PATIENCE).await;
        recorded.extend(load.finish().await?);
        let exits = cluster.unexpected_exits();
        // A node that detects corruption exits at once, with 6.
        let corrupt = exits.iter().any(|exit| exit.ends_with("exit status: 6"));
        ensure!(
            corrupt || served && exits.is_empty(),
            "no service after cut {cut} of {victims:?}; {exits:?}\n{}",
            cluster.logs()
        );
        let wrong = if corrupt {
            Some(format!("{exits:?}\n{}", cluster.logs()))
        } else {
            history::check(&mut cluster, &recorded).await.err().map(|error| format!("{error:#}"))
        };
        report.acknowledged = recorded.acknowledged();
        if let Some(wrong) = wrong {
            report.lost = Some(format!("after cut {cut} of {victims:?}: {wrong}"));
            return Ok(report);
        }
    }
    Ok(report)
}

/// Compiles a library with the compiler that Rust links with, and returns the variable that preloads it.
fn preloaded(dir: &Path, code: &str) -> Result<(String, String)> {
    let source = dir.join("preloaded.c");
    let library = dir.join("preloaded.so");
    std::fs::write(&source, code)?;
    tool(Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source))?;
    Ok(("LD_PRELOAD".to_owned(), preload(library.display())))
}

/// A node's disk: a platter that holds the image of the file system that the node sees.
#[derive(Debug)]
struct Disk {
    // In this order: the inner one is unmounted first.
    inner: Volume,
    platter: Volume,
    /// Dropped last.
    _dir: Option<tempfile::TempDir>,
}

impl Disk {
    fn make(name: &str) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut disk = Self::in_dir(dir.path(), name)?;
        disk._dir = Some(dir);
        Ok(disk)
    }

    fn in_dir(dir: &Path, name: &str) -> Result<Self> {
        let platter =
            Volume::make(dir.join(format!("{name}.platter")), dir.join(format!("{name}.mount")), PLATTER_BYTES)?;
        let inner = Volume::make(platter.mount.join("image"), dir.join(name), IMAGE_BYTES)?;
        let disk = Self { inner, platter, _dir: None };
        disk.sync()?;
        Ok(disk)
    }

    /// Makes everything so far durable.
    fn sync(&self) -> Result<()> {
        tool(Command::new("sync").arg("-f").arg(&self.inner.mount))?;
        tool(Command::new("sync").arg("-f").arg(&self.platter.mount))
    }

    /// After this, nothing reaches the platter, and every unsynced write fails.
    fn cut(&mut self) -> Result<()> {
        self.platter.cut()?;
        self.inner.cut()
    }

    /// Remounts as a reboot would, replaying the journals on the platter.
    fn restore(&mut self) -> Result<()> {
        self.inner.unmount()?;
        self.platter.unmount()?;
        self.platter.mount()?;
        self.inner.mount()
    }
}
