//! Intact data directories, recorded once per run from a cluster of real processes. Each is named `STAGE/NODE`:
//!
//! - `old`: after a clean stop, a third of the way through the requests.
//! - `clean`: after a later clean stop.
//! - `killed`: after `kill -9` of all nodes under load, later still.
//! - `unsynced/n1`: `clean/n1` with further records that the store never synced, so a power cut may lose any of their
//!   bytes. `synced/n1` is the directory before those writes.
//! - `unsynced` of n2 and n3: `clean` with the vote for n1 that those records imply.
//! - `sealed/n1`: `clean/n1` with its log sealed and compressed.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use raftbank_consensus::{Entry, HardState, Index, NodeId, Record, Write};
use raftbank_ledger::{Account, Asset, Block, NodeName, Operation, Request, RequestId, State, pow};
use raftbank_store::{Batch, Expected, Limits, Reader, SledStore, Store};
use raftbank_wire::client::NodeConnection;

use super::contents::Contents;
use super::files::Files;
use super::watermark::Watermark;
use crate::cluster::{Cluster, PATIENCE, Plan, name};
use crate::history::{self, History};
use crate::load::{Fate, Load, LoadPlan, write};

/// Nodes of the cluster.
pub const NODES: usize = 3;
/// The template with a compressed range.
pub const SEALED: &str = "sealed/n1";
/// Stages that are saved for every node.
const STAGES: [&str; 3] = ["old", "clean", "killed"];
/// Deadline of one request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before the next attempt.
const PAUSE: Duration = Duration::from_millis(20);
/// Records of the unsynced tail.
const UNSYNCED: u64 = 12;

/// One intact data directory.
#[derive(Debug)]
pub struct Template {
    /// Its name, such as `clean/n1`.
    pub name: String,
    /// Its files.
    pub files: Files,
    /// Its watermark.
    pub watermark: Watermark,
    /// Its logical contents.
    pub contents: Contents,
}

/// All templates.
#[derive(Debug)]
pub struct Templates {
    /// By name.
    pub all: BTreeMap<String, Template>,
    /// Where they are kept.
    pub dir: PathBuf,
}

/// The plan of the cluster that these directories belong to.
pub fn plan() -> Plan {
    Plan { balance: 5_000, salt: "damage".to_owned(), ..Plan::shipped(NODES) }
}

impl Templates {
    /// Records the templates in `dir`, unless they exist.
    pub async fn make(dir: &Path) -> Result<()> {
        let done = dir.join("done");
        if done.is_file() {
            return Ok(());
        }
        fs::create_dir_all(dir)?;
        let mut cluster = Cluster::start(plan()).await?;
        let mut requests = 0;
        send_requests(&mut cluster, &mut requests, 100).await?;
        // Force a second term.
        let leader = cluster.leader().await?;
        cluster.kill_node(leader)?;
        cluster.start_node(leader)?;
        send_requests(&mut cluster, &mut requests, 60).await?;
        let chain = stop(&mut cluster).await?;
        save(&cluster, dir, "old", Some(&chain))?;
        restart(&mut cluster)?;
        send_requests(&mut cluster, &mut requests, 200).await?;
        let chain = stop(&mut cluster).await?;
        save(&cluster, dir, "clean", Some(&chain))?;
        restart(&mut cluster)?;
        send_requests(&mut cluster, &mut requests, 40).await?;
        let load = Load::start(&LoadPlan {
            amount_max: 4_000,
            timeout: TIMEOUT,
            reads: 0.0,
            ..LoadPlan::new(&cluster, "killed")
        });
        ensure!(load.progress(60, PATIENCE).await, "no progress\n{}", cluster.logs());
        cluster.kill_all()?;
        save(&cluster, dir, "killed", None)?;
        drop(load);
        unsynced(dir)?;
        sealed(dir)?;
        fs::write(done, "")?;
        Ok(())
    }

    /// Loads the templates and their contents.
    pub fn load(dir: &Path) -> Result<Self> {
        let mut names: Vec<String> =
            STAGES.iter().flat_map(|stage| (0..NODES).map(move |node| format!("{stage}/{}", name(node)))).collect();
        names.extend(["synced/n1", SEALED].map(str::to_owned));
        names.extend((0..NODES).map(|node| format!("unsynced/{}", name(node))));
        let mut all = BTreeMap::new();
        for template in names {
            let files = Files::read(&dir.join(&template))?;
            let watermark =
                files.files.get("mark").and_then(|bytes| Watermark::newest(bytes)).context("a watermark")?;
            let contents = Contents::of_files(&files).with_context(|| format!("template {template}"))?;
            all.insert(template.clone(), Template { name: template, files, watermark, contents });
        }
        Ok(Self { all, dir: dir.to_owned() })
    }

    /// The template with this name. Panics if there is none.
    pub fn get(&self, name: &str) -> &Template {
        self.all.get(name).unwrap_or_else(|| panic!("template {name}"))
    }
}

/// Sends requests of every kind, including refused ones and values of the maximum size.
async fn send_requests(cluster: &mut Cluster, number: &mut u64, count: u64) -> Result<()> {
    cluster.leader().await?;
    let mut tasks = Vec::new();
    for (at, socket) in cluster.sockets().into_iter().enumerate() {
        let from = *number;
        let to = *number + count;
        tasks.push(tokio::spawn(async move {
            for number in (from..to).skip(at).step_by(NODES) {
                let request = Request::new(RequestId::parse(&format!("r-{number}"))?, operation(number)?)?;
                acknowledged(&socket, &request).await?;
            }
            anyhow::Ok(())
        }));
    }
    for task in tasks {
        task.await??;
    }
    *number += count;
    Ok(())
}

/// Retries until the node acknowledges. It may have just started, and may not know a leader yet.
async fn acknowledged(socket: &Path, request: &Request) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let fate = match NodeConnection::connect(socket, TIMEOUT).await {
            Ok(client) => write(&client, request, TIMEOUT).await,
            Err(_) => Fate::NotExecuted,
        };
        match fate {
            Fate::Acknowledged { .. } => return Ok(()),
            Fate::NotExecuted | Fate::Unknown if Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
            fate => bail!("{:?}: {fate:?}", request.id),
        }
    }
}

fn operation(number: u64) -> Result<Operation> {
    let account = |name: String| Account::parse(&name);
    let open = |name| account(name).map(|account| Operation::Open { account, asset: Asset::NONE, overdraft: 0 });
    let transfer = |from: String, to: String, amount| -> Result<Operation> {
        let memo = "m".repeat(number as usize % 90);
        let amount = raftbank_ledger::Amount::new(amount)?.into();
        Ok(Operation::Transfer { from: account(from)?, to: account(to)?, amount, memo })
    };
    let put = |key: u64, length: u64| {
        let value = (0..length).map(|at| (at * 31 + number * 7) as u8).collect();
        Operation::Put { key: format!("key-{key}").into_bytes(), value }
    };
    Ok(match number % 10 {
        0 => open(format!("x{number}"))?,
        // Refused: the account exists.
        1 => open("a0".to_owned())?,
        // Refused: insufficient funds.
        2 => transfer("a1".to_owned(), "a2".to_owned(), 1_000_000)?,
        // Every key is overwritten now and then.
        3 => put(number / 10 % 7, 20),
        4 => put(number / 10 % 5 + 100, 3_000),
        5 if number % 50 == 5 => put(200 + number / 50 % 2, 65_536),
        n => transfer(format!("a{}", n % 4), format!("a{}", (n + 1) % 4), 1 + number % 5)?,
    })
}

/// Waits for convergence and stops all nodes cleanly. Returns the chain as a client read it.
async fn stop(cluster: &mut Cluster) -> Result<Vec<Vec<u8>>> {
    history::check(cluster, &History::default()).await?;
    let chain = history::blocks(&cluster.node(0)).await?;
    for node in 0..NODES {
        let status = cluster.stop_node(node).await?;
        ensure!(status.success(), "{} exited with {status}\n{}", name(node), cluster.logs());
    }
    Ok(chain)
}

fn restart(cluster: &mut Cluster) -> Result<()> {
    (0..NODES).try_for_each(|node| cluster.start_node(node))
}

/// Saves every node's directory, after checking that it holds the chain that clients saw.
fn save(cluster: &Cluster, dir: &Path, stage: &str, chain: Option<&Vec<Vec<u8>>>) -> Result<()> {
    for node in 0..NODES {
        let to = dir.join(stage).join(name(node));
        let files = Files::read(&cluster.data(node))?;
        files.write(&to)?;
        let contents = Contents::of_files(&files)?;
        if let Some(chain) = chain {
            // Compare logs, because a follower may have stopped before it learned of the last commits.
            let log: Vec<&[u8]> = contents.records.iter().filter_map(|record| record.entry.as_deref()).collect();
            ensure!(log.len() == chain.len() && log.iter().zip(chain).all(|(a, b)| a == b), "{stage}: the chain");
        }
    }
    Ok(())
}

/// Creates [`SEALED`].
fn sealed(dir: &Path) -> Result<()> {
    let work = tempfile::tempdir()?;
    let data = work.path().join("data");
    Files::read(&dir.join("clean/n1"))?.write(&data)?;
    let meta = SledStore::meta(&data)?;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node };
    let (store, reader, _) =
        SledStore::open_watched(&data, &expected, Limits { range_bytes: 1, ..Limits::default() }, drop)?;
    ensure!(reader.compress_next(&mut |_| true)?, "no range was compressed");
    store.close()?;
    drop(reader);
    Files::read(&data)?.write(&dir.join(SEALED))
}

/// Creates `unsynced/n1` and `synced/n1`.
fn unsynced(dir: &Path) -> Result<()> {
    let work = tempfile::tempdir()?;
    let data = work.path().join("data");
    Files::read(&dir.join("clean/n1"))?.write(&data)?;
    let meta = SledStore::meta(&data)?;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let (mut store, reader, opened) = SledStore::open(&data, &expected)?;
    // The state at the log's end.
    let mut state = opened.state;
    for record in &opened.durable.tail {
        if let Some(entry) = &record.entry {
            let block = Block::decode(entry)?;
            let executed = state.check(&block)?;
            state.commit(executed, &block.header)?;
        }
    }
    // Above every member's term, because those that stopped later may have held another election.
    let terms =
        (0..NODES).map(|node| Ok(Contents::of_files(&Files::read(&dir.join("clean").join(name(node)))?)?.hard.term));
    let term = terms.collect::<Result<Vec<_>>>()?.into_iter().max().unwrap_or(0) + 1;
    let from = opened.durable.last_index + 1;
    // The term is synced, as it is before its leader appends anything.
    store.write(&Batch { writes: vec![Write::Hard(HardState { term, vote: Some(NodeId(1)) })], ..Batch::default() })?;
    store.sync()?;
    Files::read(&data)?.write(&dir.join("synced/n1"))?;
    for index in from..from + UNSYNCED {
        let record = if index == from {
            Record { index, term, entry: None, members: None }
        } else {
            block(&mut state, &meta.node, index, term)?
        };
        store
            .write(&Batch { writes: vec![Write::Splice { from: index, records: vec![record] }], ..Batch::default() })?;
    }
    ensure!(reader.records(from, usize::MAX)?.len() as u64 == UNSYNCED, "the unsynced records");
    // sled flushes its buffers on drop. Nothing is synced, and the watermark does not move.
    drop((store, reader));
    let files = Files::read(&data)?;
    files.write(&dir.join("unsynced/n1"))?;
    let contents = Contents::of_files(&files)?;
    ensure!(contents.last_index == from + UNSYNCED - 1, "the unsynced records are not in the file");
    (1..NODES).try_for_each(|node| voter(dir, &name(node), term))
}

/// Copies `clean` of another node, and adds its vote for n1 in this term.
fn voter(dir: &Path, node: &str, term: u64) -> Result<()> {
    let data = dir.join("unsynced").join(node);
    Files::read(&dir.join("clean").join(node))?.write(&data)?;
    let meta = SledStore::meta(&data)?;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node };
    let (mut store, reader, _) = SledStore::open(&data, &expected)?;
    store.write(&Batch { writes: vec![Write::Hard(HardState { term, vote: Some(NodeId(1)) })], ..Batch::default() })?;
    drop(reader);
    Ok(store.close()?)
}

/// Builds and mines the next block.
fn block(state: &mut State, proposer: &NodeName, index: Index, term: u64) -> Result<Record> {
    let request = Request::new(RequestId::parse(&format!("u-{index}"))?, operation(index * 5)?)?;
    state.set_secret(raftbank_ledger::Seed([1; 16]));
    let executed = state.execute(vec![request], state.tip().time_ms + 1);
    let mut header = executed.seal(state, term, proposer.clone());
    header.nonce = pow::mine(&header, 0, u64::MAX).context("a nonce")?;
    let block = executed.block(header);
    state.commit(executed, &block.header)?;
    Ok(Record { index, term, entry: Some(Entry::from(block.encode())), members: None })
}
