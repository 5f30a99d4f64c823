//! `consistency`: the proof that the chain of a newer checkpoint begins with all of an older one's.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::FailKind;
use raftbank_client::NodeClient;
use raftbank_proofs::{Checkpoint, ConsistencyProof, Head};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid, unproven};

/// `consistency`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Exits with code 6 if the node's chain does not extend OLD, which means that it was truncated or rewritten.

Examples:
  bankctl checkpoint > monday.txt
  bankctl consistency monday.txt > since-monday.txt             # up to the node's latest checkpoint
  bankctl consistency monday.txt friday.txt --keys keys.txt     # also verifies the signatures")]
pub struct ConsistencyArgs {
    /// The older checkpoint.
    old: PathBuf,
    /// The newer checkpoint. Default: the node's latest.
    new: Option<PathBuf>,
    /// Keys file of the members and witnesses that must have signed both checkpoints.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

pub async fn run(context: &mut Context, args: ConsistencyArgs) -> Result<(), Failure> {
    let paths = [Some(args.old.as_path()), args.new.as_deref(), args.keys.as_deref()];
    files::one_stdin(paths.into_iter().flatten())?;
    let keys = args.keys.as_deref().map(files::keys).transpose()?;
    let old = files::checkpoint(&args.old)?;
    if let Some(keys) = &keys {
        old.check(keys).map_err(|error| unproven(&args.old, &error))?;
    }
    let new = match &args.new {
        None => newest_after(&context.node, &old.head).await?,
        Some(path) => {
            let new = files::checkpoint(path)?;
            if new.head.size < old.head.size {
                let (old, new) = (old.head.size, new.head.size);
                let message = format!("the first checkpoint covers {old} blocks, but the second only {new}");
                return Err(Failure::usage("bad_range", message).hint("pass the older checkpoint first"));
            }
            new
        }
    };
    if let Some(keys) = &keys {
        let path = args.new.as_deref().unwrap_or(Path::new("the node's checkpoint"));
        new.check(keys).map_err(|error| unproven(path, &error))?;
    }
    let proof = extends(&context.node, &old.head, new).await?;
    let (Head { size, root, .. }, text) = (&proof.new.head, proof.to_string());
    let object = json!({ "old_size": old.head.size, "size": size, "root": root.to_string(), "proof": text });
    context.out.file(object, &text);
    Ok(())
}

/// The node's newest checkpoint, which must not be of fewer blocks than one that is known.
pub async fn newest_after(node: &NodeClient, known: &Head) -> Result<Checkpoint, Failure> {
    let waited = match node.newest_checkpoint(known.size).await {
        Ok(checkpoint) => return Ok(checkpoint),
        Err(error) => Failure::from(error),
    };
    if waited.kind != FailKind::NotExecuted || waited.code == "unreachable" {
        return Err(waited);
    }
    // This node may be behind, or wait for signatures. What a majority has cannot be behind what a majority signed.
    let Ok(height) = node.newest_height().await else { return Err(waited) };
    if height >= known.size.saturating_sub(1) {
        return Err(waited);
    }
    let newer = node.newest_checkpoint(0).await.ok();
    Err(rolled_back(known, height, newer.as_ref()))
}

fn rolled_back(known: &Head, height: u64, newest: Option<&Checkpoint>) -> Failure {
    let now = newest.map_or_else(String::new, |newest| format!("\nnow:   {}", told(&newest.head)));
    let message = format!(
        "the ledger was rolled back to {} blocks: its chain was truncated, or its disks were restored from older \
         copies\nknown: {}{now}",
        height.saturating_add(1),
        told(known)
    );
    not_valid("rolled_back", message).hint("keep both checkpoints as evidence")
}

/// Asks for the proof, and checks it.
pub async fn extends(node: &NodeClient, old: &Head, new: Checkpoint) -> Result<ConsistencyProof, Failure> {
    let proof = node.consistency_proof(old, new).await?;
    match proof.check(old, None) {
        Ok(_) => Ok(proof),
        Err(error) => {
            let message = format!(
                "the chain does not extend the older checkpoint: history was rewritten, or the checkpoints \
                 belong to different clusters ({error})\n\
                 older: {}\nnewer: {}",
                told(old),
                told(&proof.new.head)
            );
            Err(not_valid("rewritten", message).hint("keep both checkpoints as evidence"))
        }
    }
}

/// A head in a line.
fn told(head: &Head) -> String {
    format!("{} blocks, root {}, origin {}", head.size, head.root, raftbank_proofs::origin(&head.cluster_id))
}
