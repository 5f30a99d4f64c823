//! Runs the real programs on corrupted directories: `raftbankd`, `bankctl verify`, and a whole cluster.

use std::fs;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use raftbank_api::StatusReply;
use raftbank_client::NodeClient;
use raftbank_ledger::Hash;
use raftbank_store::Meta;
use raftbank_wire::admission::Secret;

use super::kinds::Damage;
use super::templates::{Template, Templates, plan};
use super::verdict::{ADVICE, Classified, Verdict};
use crate::binaries::{daemon, program};
use crate::cluster::{Cluster, PATIENCE, name};
use crate::history;
use crate::load::{Load, LoadPlan};
use crate::members::signer;
use crate::process::{Process, free_address};
use crate::wait::poll_blocking;

/// Runs `bankctl verify --data-dir` and then `raftbankd`. Returns how they disagree with the in-process verdict, if
/// they do.
pub fn start(templates: &Templates, damage: &Damage, classified: &Classified, work: &Path) -> Result<Option<String>> {
    if work.exists() {
        fs::remove_dir_all(work)?;
    }
    let dir = work.join("data");
    damage.files.write(&dir)?;
    let verified = verify(&dir, work)?;
    if let Some(path) = damage.files.difference(&dir)? {
        return Ok(Some(format!("bankctl verify --data-dir changed {path}")));
    }
    let stderr = String::from_utf8_lossy(&verified.stderr).into_owned();
    let fits = match (classified.0, verified.status.code()) {
        (Verdict::NoEffect | Verdict::TailCut | Verdict::Behind | Verdict::Older, Some(0)) => true,
        (Verdict::Refused, Some(6)) => stderr.contains(ADVICE),
        // `verify` has no configuration to compare the directory's owner with.
        (Verdict::NotOurs | Verdict::FoundInUse, Some(0 | 6)) | (Verdict::Failure, _) => true,
        _ => false,
    };
    if !fits {
        return Ok(Some(format!("bankctl verify --data-dir exited with {}: {stderr}", verified.status)));
    }
    let template = templates.get(&damage.template);
    let config = configure(template, work)?;
    let ran = run(template, &config, work);
    let log = fs::read_to_string(work.join("log")).unwrap_or_default();
    let wrong = match (classified.0, ran) {
        (_, Err(error)) => Some(format!("{error:#}")),
        _ if log.contains("panicked") => Some("a panic was printed".to_owned()),
        (
            Verdict::NoEffect | Verdict::TailCut | Verdict::Behind | Verdict::FoundInUse,
            Ok(StartResult::Served(status)),
        ) => {
            let tip = template.contents.state.tip();
            let whole = status.height == tip.height && Hash(status.head) == tip.hash;
            (!matches!(classified.0, Verdict::TailCut | Verdict::Behind) && !whole)
                .then(|| format!("it serves {status:?}"))
        }
        (Verdict::Older, Ok(StartResult::Served(_))) | (Verdict::Failure, _) => None,
        (Verdict::Refused | Verdict::FoundInUse, Ok(StartResult::Code(6))) if log.contains(ADVICE) => {
            // The corruption marker persists.
            match run(template, &config, work)? {
                StartResult::Code(6) => None,
                other => Some(format!("the second start: {other:?}")),
            }
        }
        (Verdict::NotOurs, Ok(StartResult::Code(2))) => None,
        (_, Ok(ended)) => Some(format!("raftbankd: {ended:?}")),
    };
    fs::remove_dir_all(work)?;
    Ok(wrong.map(|wrong| format!("{wrong}\n{log}")))
}

/// The result of starting `raftbankd`.
#[derive(Debug)]
enum StartResult {
    /// It exited with this code.
    Code(i32),
    /// It served a status, and then stopped cleanly.
    Served(Box<StatusReply>),
}

/// Runs `bankctl verify --data-dir`.
pub fn verify(dir: &Path, work: &Path) -> Result<Output> {
    program("raftbankd")?;
    Command::new(program("bankctl")?)
        .args(["verify", "--data-dir"])
        .arg(dir)
        .env("TMPDIR", work)
        .stdin(Stdio::null())
        .output()
        .context("bankctl verify")
}

/// Configures an isolated node: nothing listens at its relay's address.
fn configure(template: &Template, work: &Path) -> Result<std::path::PathBuf> {
    let Meta { node, number, .. } = &template.contents.meta;
    fs::write(work.join("genesis.toml"), plan().genesis())?;
    fs::write(work.join("node.key"), signer((*number).into()).secret())?;
    fs::write(work.join("relay.secret"), Secret::new([7; 32]).to_text())?;
    let config = work.join("node.toml");
    let show = |name: &str| work.join(name).display().to_string();
    let text = format!(
        "[node]\nid = \"{node}\"\ndata_dir = \"{}\"\ngenesis = \"{}\"\nkey = \"{}\"\nsocket = \"{}\"\n\n[relay]\n\
         addresses = [\"{}\"]\nsecret = \"{}\"\n",
        show("data"),
        show("genesis.toml"),
        show("node.key"),
        show("sock"),
        free_address()?,
        show("relay.secret")
    );
    fs::write(&config, text)?;
    Ok(config)
}

fn run(template: &Template, config: &Path, work: &Path) -> Result<StartResult> {
    let mut node = Process::spawn_logged(&mut daemon("raftbankd", config)?, &work.join("log"))?;
    let socket = work.join("sock");
    let exit = poll_blocking(&format!("{} to start", template.name), || {
        let exit = node.exit_status();
        Ok((exit.is_some() || UnixStream::connect(&socket).is_ok()).then_some(exit))
    })?;
    if let Some(exit) = exit {
        return exit.code().map(StartResult::Code).with_context(|| exit.to_string());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let status = runtime.block_on(NodeClient::new(socket, PATIENCE).status())?;
    node.signal(libc::SIGTERM)?;
    let exit = runtime.block_on(node.exited())?;
    ensure!(exit.success(), "the node served, and then exited with {exit}");
    Ok(StartResult::Served(Box::new(status)))
}

/// Starts the corrupted node in a cluster whose other two nodes come from the same template stage. If it refuses to
/// start, its directory is moved aside and it rejoins. In the end all nodes must agree, have every committed block, and
/// serve. Returns whether the node had to rejoin, or `None` if this corruption has no predictable outcome.
pub async fn in_a_cluster(templates: &Templates, damage: &Damage, classified: &Classified) -> Result<Option<bool>> {
    let mut cluster = Cluster::create(plan())?;
    let template = templates.get(&damage.template);
    let (stage, victim) = damage.template.split_once('/').context("a template's name")?;
    let victim = (0..cluster.size()).find(|&node| name(node) == victim).context("a node")?;
    let mut committed: &Template = template;
    for node in 0..cluster.size() {
        let other = templates.get(&format!("{stage}/{}", name(node)));
        let files = if node == victim { &damage.files } else { &other.files };
        fs::remove_dir_all(cluster.data(node))?;
        files.write(&cluster.data(node))?;
        if other.contents.applied > committed.contents.applied {
            committed = other;
        }
    }
    cluster.start_relay().await?;
    for node in (0..cluster.size()).filter(|&node| node != victim) {
        cluster.start_node(node)?;
    }
    let others: Vec<usize> = (0..cluster.size()).filter(|&node| node != victim).collect();
    cluster.leader_among(&others).await?;
    cluster.start_node(victim)?;
    let refuses = match classified.0 {
        Verdict::Refused => Some(6),
        Verdict::NotOurs => Some(2),
        Verdict::NoEffect | Verdict::TailCut | Verdict::Behind | Verdict::Older => None,
        // It may start, and then exit whenever it reads the corruption.
        Verdict::FoundInUse | Verdict::Failure => return Ok(None),
    };
    if let Some(code) = refuses {
        let status = cluster.exited(victim).await?;
        ensure!(status.code() == Some(code), "{} exited with {}\n{}", name(victim), status, cluster.logs());
        fs::rename(cluster.data(victim), cluster.file("evidence"))?;
        cluster.admit(victim, others[0]).await?;
        cluster.start_node(victim)?;
    }
    let load = Load::start(&LoadPlan {
        clients: 3,
        seed: damage.number,
        amount_max: 4_000,
        timeout: Duration::from_secs(5),
        ..LoadPlan::new(&cluster, "after")
    });
    let served = load.progress(20, PATIENCE).await;
    let recorded = load.finish().await?;
    ensure!(served, "the cluster does not serve\n{}", cluster.logs());
    history::check(&mut cluster, &recorded).await?;
    let chain = history::blocks(&cluster.node(victim)).await?;
    let applied = committed.contents.records.iter().filter(|record| record.index <= committed.contents.applied);
    let before: Vec<&[u8]> = applied.filter_map(|record| record.entry.as_deref()).collect();
    let kept = chain.len() >= before.len() && chain.iter().zip(&before).all(|(now, before)| now == before);
    ensure!(kept, "blocks that were committed before the damage are gone\n{}", cluster.logs());
    cluster.wait_until_voter(victim).await?;
    let status = cluster.node(victim).status().await.context("a status")?;
    let same_incarnation = status.incarnation == template.contents.meta.incarnation;
    ensure!(same_incarnation == refuses.is_none(), "the incarnation: {status:?}");
    if refuses.is_some() {
        // It counts as a voter: with another node down, the quorum needs it.
        cluster.kill_node(others[0])?;
        let rest: Vec<usize> = (0..cluster.size()).filter(|&node| node != others[0]).collect();
        cluster.leader_among(&rest).await.context("without another node")?;
    }
    Ok(Some(refuses.is_some()))
}
