//! Takes a backup from a running node.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftbank_api::{ApiError, BackupEvent, FailKind, codes};
use raftbank_backup::{Error, Increment, Tip, Writer};
use raftbank_client::NodeClient;
use raftbank_ledger::{Hash, merkle};
use raftbank_os::time::now_ms;
use raftbank_proofs::{Checkpoint, Keys, VotersProof};
use serde_json::json;

use super::rotation::Rotation;
use crate::context::Context;
use crate::failure::Failure;
use crate::files::not_valid;
use crate::output::describe::bytes;
use crate::output::{note, progress, progress_bar};

const USE_LOCAL: &str = "check bankctl status; --local copies what this node has, which may lack recent payments";
/// The polling interval for the signature of a membership change.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub async fn run(context: &Context, dir: &Path, local: bool, rotation: &Rotation) -> Result<(), Failure> {
    super::destination::check(dir)?;
    let node = &context.node;
    let (height, checkpoint) = context.with_spinner(target(node, local)).await?;
    let reserve = super::destination::reserve_bytes(context, dir).await?;
    let mut writer = rotation.open(node, dir, Hash(node.status().await?.cluster_id), height, reserve).await?;
    writer.keep_free(reserve);
    let (increment, blocks) = match add(node, writer, height, checkpoint, local).await {
        Err(failure) if failure.code == codes::DISK => {
            // Pruning may make room for the next run.
            for old in rotation.prune(node, dir, height).await.unwrap_or_default() {
                note(&deleted(&old));
            }
            return Err(failure);
        }
        added => added?,
    };
    rotation.save_last_written(&increment);
    if local {
        note(&format!("warning: no quorum has confirmed this backup, so payments after block {height} may be missing"));
    } else if let Err(error) = node.record_backup(BackupEvent::Taken { height }).await {
        note(&format!("warning: the backup is complete, but doctor and the metrics will not know: {}", error.message));
    }
    let pruned = rotation.prune(node, dir, height).await.map_err(|mut failure| {
        failure.message = format!("backed up to block {height}, but could not prune: {}", failure.message);
        failure
    })?;
    report(context, &increment, blocks, local, rotation.is_given().then_some(&pruned[..]));
    Ok(())
}

/// Returns the backup's last increment, and the number of new blocks.
async fn add(
    node: &NodeClient,
    mut writer: Writer,
    height: u64,
    checkpoint: Option<Checkpoint>,
    local: bool,
) -> Result<(Increment, u64), Failure> {
    let previous = writer.previous().cloned();
    let first = previous.as_ref().map_or(0, |previous| previous.manifest.height + 1);
    if first > height + 1 {
        return Err(behind(height, first - 1, local));
    }
    copy(node, &mut writer, first, height).await?;
    let new_blocks = height + 1 - first;
    if new_blocks == 0
        && let Some(previous) = previous
    {
        // An increment without blocks is only worth adding if it brings the checkpoint that a local one lacked.
        let brings_checkpoint = !local && previous.manifest.local;
        if !brings_checkpoint {
            return Ok((previous, 0));
        }
    }
    // The verifier compares a checkpoint with the chain while it reads the increment's own blocks. It would report a
    // checkpoint that ends within an earlier increment as damage, so such a one is left out.
    let checkpoint = checkpoint.filter(|checkpoint| checkpoint.head.size >= first);
    let (keys, checkpoint) = signed(node, &writer, checkpoint, local).await?;
    let increment = writer.finish(&keys, checkpoint.as_ref(), local, now_ms())?;
    Ok((increment, new_blocks))
}

/// The height to back up to, and a checkpoint. Unless `local`, the checkpoint ends at that height and covers every
/// write that was acknowledged before this call. A checkpoint's size is its last height plus one.
async fn target(node: &NodeClient, local: bool) -> Result<(u64, Option<Checkpoint>), Failure> {
    if local {
        // A checkpoint of any size will do. It is read first, so that it cannot be ahead of the height.
        let checkpoint = node.newest_checkpoint(0).await.ok();
        let height = node.status().await?.height;
        return Ok((height, checkpoint.filter(|checkpoint| checkpoint.head.size <= height + 1)));
    }
    // Distinguishes a node that is down from one that lacks a quorum.
    node.status().await?;
    let without_quorum = |error: ApiError| match error.kind {
        FailKind::NotExecuted | FailKind::Unknown => {
            Failure::new(FailKind::NotExecuted, &error.code, format!("no backup was taken: {}", error.message))
                .hint(USE_LOCAL)
        }
        _ => error.into(),
    };
    let height = node.newest_height().await.map_err(without_quorum)?;
    let checkpoint = node.newest_checkpoint(height + 1).await.map_err(without_quorum)?;
    Ok((checkpoint.head.size - 1, Some(checkpoint)))
}

fn behind(height: u64, backed_up: u64, local: bool) -> Failure {
    let heights = format!("ends at block {height}, but the backup already has block {backed_up}");
    if local {
        Failure::new(FailKind::NotExecuted, "lagging", format!("this node's chain {heights}")).hint("use another node")
    } else {
        Error::Diverged(format!("the cluster was rolled back: its chain {heights}")).into()
    }
}

/// Writes the blocks from `first` to `last`, apart from those that an interrupted run has left.
async fn copy(node: &NodeClient, writer: &mut Writer, first: u64, last: u64) -> Result<(), Failure> {
    let bar = progress_bar("blocks");
    bar.set_length(last + 1 - first);
    let is_on_chain = async |tip: Option<Tip>| match tip {
        Some(tip) => node.local().block(tip.height).await.map(|block| block.hash() == tip.hash),
        None => Ok(true),
    };
    writer.resume(Some(last), |height| bar.set_position(height + 1 - first))?;
    if !is_on_chain(writer.tip()).await? {
        // The interrupted run may have copied another chain, so start again without its blocks.
        writer.resume(None, |_| ())?;
        if !is_on_chain(writer.tip()).await? {
            let why = format!("the chain was rewritten: block {} differs from the one in the backup", first - 1);
            return Err(Error::Diverged(why).into());
        }
    }
    let next = writer.tip().map_or(0, |tip| tip.height + 1);
    if next > first {
        bar.suspend(|| note(&format!("resuming an interrupted backup after block {}", next - 1)));
    }
    if next > last {
        return Ok(());
    }
    let interrupted = |error: ApiError| match error.kind {
        FailKind::Corruption | FailKind::Usage => Failure::from(error),
        _ => Failure::from(error).hint("earlier backups are intact; run this again to resume"),
    };
    let mut blocks = node.local().blocks(next, Some(last.into())).await.map_err(interrupted)?;
    while let Some(block) = blocks.next().await.map_err(interrupted)? {
        writer.push(&block)?;
        bar.set_position(block.header.height + 1 - first);
    }
    if writer.tip().map(|tip| tip.height) != Some(last) {
        let message = format!("the node's chain ends before block {last}");
        return Err(Failure::new(FailKind::NotExecuted, "lagging", message).hint("run this again to resume"));
    }
    Ok(())
}

/// Returns the keys file for the increment, and the checkpoint once its signatures are verified. A checkpoint that ends
/// at the last block is also compared with the blocks. Only a `local` one can end earlier, and that comparison is
/// then left to `backup verify`.
async fn signed(
    node: &NodeClient,
    writer: &Writer,
    checkpoint: Option<Checkpoint>,
    local: bool,
) -> Result<(Keys, Option<Checkpoint>), Failure> {
    let mut keys = match writer.previous() {
        _ if writer.members_changed() => all_keys(node, writer).await?,
        Some(previous) => previous.keys()?,
        None => writer.first_keys()?,
    };
    let Some(checkpoint) = checkpoint else { return Ok((keys, None)) };
    // New voters sign checkpoints a moment before the old voters' approval of them is on the chain.
    let deadline = Instant::now() + node.timeout();
    while let Err(error) = checkpoint.check(&keys).map(drop) {
        if local {
            return Ok((keys, None));
        }
        if Instant::now() > deadline {
            let message = format!("no backup was taken: the last membership change is not signed yet ({error})");
            return Err(Failure::new(FailKind::NotExecuted, "not_signed", message).hint(USE_LOCAL));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        keys = all_keys(node, writer).await?;
    }
    // The blocks are a hash chain, so the last one stands for all.
    let head = &checkpoint.head;
    let tip = writer.tip().expect("the blocks are written");
    if head.size == tip.height + 1 {
        let proof = node.local().inclusion(tip.height, head.size).await?;
        if merkle::root_by_inclusion(merkle::leaf_hash(&tip.hash.0), tip.height, head.size, &proof) != Ok(head.root) {
            return Err(Error::Diverged("the node's blocks are not those that the quorum has signed".to_owned()).into());
        }
    }
    Ok((keys, Some(checkpoint)))
}

/// Returns every set of voters under the cluster's current identity, so that all its receipts can be verified.
/// A refound or a restore gives the cluster a new id; changes of the voters under an earlier id are skipped.
async fn all_keys(node: &NodeClient, writer: &Writer) -> Result<Keys, Failure> {
    let mut keys = writer.first_keys()?;
    for proof in node.local().voters(progress("blocks")).await? {
        let followed = VotersProof::parse(&proof).and_then(|proof| {
            if proof.log.checkpoint.head.cluster_id == keys.cluster_id() { keys.follow(proof) } else { Ok(()) }
        });
        followed.map_err(|error| not_valid(error.code(), format!("a change of the voters is not proven: {error}")))?;
    }
    Ok(keys)
}

pub fn deleted(backup: &Path) -> String {
    format!("deleted the old backup in {}", backup.display())
}

fn report(context: &Context, increment: &Increment, blocks: u64, local: bool, pruned: Option<&[PathBuf]>) {
    let manifest = &increment.manifest;
    let written = if blocks > 0 { manifest.bytes() } else { 0 };
    let mut object = json!({
        "cluster": manifest.cluster.to_string(), "height": manifest.height, "head": manifest.head.to_string(),
        "local": local, "new_blocks": blocks, "new_bytes": written, "increment": increment.dir.to_string_lossy(),
        "keys": increment.keys_path().to_string_lossy(),
    });
    if let Some(pruned) = pruned {
        object["backup"] = json!(increment.dir.parent().map(Path::to_string_lossy));
        object["pruned"] = pruned.iter().map(|dir| dir.to_string_lossy()).collect();
    }
    context.out.result(object, || {
        let added = match blocks {
            0 => "no new blocks".to_owned(),
            1 => format!("1 new block ({}) in {}", bytes(written), increment.dir.display()),
            _ => format!("{blocks} new blocks ({}) in {}", bytes(written), increment.dir.display()),
        };
        let confirmed = if local { "local" } else { "signed by a quorum" };
        let pruned: String = pruned.into_iter().flatten().map(|old| format!("\n{}", deleted(old))).collect();
        format!("backed up to block {}, {confirmed}: {added}{pruned}", manifest.height)
    });
}
