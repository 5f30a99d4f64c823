//! Power cuts: each node has its own disk, which loses whatever was not synced.
//!
//! The disk is an ext4 image on another ext4 file system, both on loop devices. The outer one is the platter, and the
//! kernel's cache of the image is the disk's volatile cache: only a flush, as in `fdatasync`, reaches the platter. That
//! matters because sled's `sync_file_range` writes without a flush, and a single file system without such a cache would
//! keep what sled overwrote in place. A cut shuts both down without flushing their journals (`EXT4_IOC_SHUTDOWN`),
//! kills the node, and remounts. It needs root.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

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
    if options.without_sync {
        let (source, library) = (base.path().join("no-sync.c"), base.path().join("no-sync.so"));
        std::fs::write(&source, NO_SYNC)?;
        // The compiler that Rust links with.
        tool(Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source))?;
        plan.environment.push(("LD_PRELOAD".to_owned(), preload(library.display())));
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
    let (mut report, mut recorded) = (PowerCutReport::default(), History::default());
    for cut in 0..options.cuts {
        cluster.leader().await?;
        let load = Load::start(&LoadPlan {
            clients: 16,
            seed: options.seed.wrapping_add(u64::from(cut)),
            amount_max: 10_000,
            ..LoadPlan::new(&cluster, format!("cut-{cut}"))
        });
        let goal = rng.random_range(50..200);
        ensure!(load.progress(goal, PATIENCE).await, "no progress before cut {cut}\n{}", cluster.logs());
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
