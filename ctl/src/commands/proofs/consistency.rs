//! `consistency`: proves that a newer checkpoint extends an older one.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::{FailKind, codes};
use raftbank_client::NodeClient;
use raftbank_client::words::counted;
use raftbank_ledger::merkle;
use raftbank_proofs::{Checkpoint, ConsistencyProof, Head, Keys};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid, unproven};
use crate::moment::LocalArg;

/// `consistency`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Exits with code 6 if the node's chain does not extend OLD, which means that it was truncated or rewritten.
The command also fails after a restore or --refound, which change the cluster's identity, and then says whether OLD's \
blocks were kept.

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
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: ConsistencyArgs) -> Result<(), Failure> {
    let paths = [Some(args.old.as_path()), args.new.as_deref(), args.keys.as_deref()];
    files::one_stdin(paths.into_iter().flatten())?;
    let keys = args.keys.as_deref().map(files::keys).transpose()?;
    let old = files::checkpoint(&args.old)?;
    if let Some(Err(error)) = keys.as_ref().map(|keys| old.check(keys)) {
        let failure = unproven(&args.old, &error);
        let new = match args.new.as_deref().map(files::checkpoint).transpose() {
            Ok(new) if failure.code == codes::WRONG_KEYS => new,
            _ => return Err(failure),
        };
        return Err(with_history_check(&context.node, &old.head, new, keys.as_ref(), failure).await);
    }
    let context = if args.new.is_none() { context.caught_up(None, args.local).await? } else { context.clone() };
    let new = match &args.new {
        None => newest_after(&context.node, &old.head).await?,
        Some(path) => {
            let new = files::checkpoint(path)?;
            if new.head.size < old.head.size {
                let old = old.head.size;
                let new = new.head.size;
                let message = format!("the first checkpoint covers {old} blocks, but the second only {new}");
                return Err(Failure::usage("bad_range", message).hint("pass the older checkpoint first"));
            }
            new
        }
    };
    if let Some(Err(error)) = keys.as_ref().map(|keys| new.check(keys)) {
        let failure = unproven(args.new.as_deref().unwrap_or(Path::new("the node's checkpoint")), &error);
        return Err(with_history_check(&context.node, &old.head, Some(new), keys.as_ref(), failure).await);
    }
    let proof = extends(&context.node, &old.head, new).await?;
    let Head { size, root, .. } = &proof.new.head;
    let text = proof.to_string();
    let object = json!({ "old_size": old.head.size, "size": size, "root": root.to_string(), "proof": text });
    context.out.file(object, &text);
    Ok(())
}

/// Returns the node's latest checkpoint, which must cover at least as many blocks as `known`.
pub async fn newest_after(node: &NodeClient, known: &Head) -> Result<Checkpoint, Failure> {
    let timed_out = match node.newest_checkpoint(known.size).await {
        Ok(checkpoint) => return Ok(checkpoint),
        Err(error) => Failure::from(error),
    };
    if timed_out.kind != FailKind::NotExecuted || timed_out.code == codes::UNREACHABLE {
        return Err(timed_out);
    }
    // This node may be behind or waiting for signatures. But a quorum's height can never be below a signed checkpoint.
    let Ok(height) = node.newest_height().await else { return Err(timed_out) };
    if height >= known.size.saturating_sub(1) {
        return Err(timed_out);
    }
    let newer = node.newest_checkpoint(0).await.ok();
    let failure = rolled_back(known, height, newer.as_ref());
    Err(match newer {
        Some(newer) if newer.head.cluster_id != known.cluster_id => new_identity(known, &newer.head, false, failure),
        _ => failure,
    })
}

fn rolled_back(known: &Head, height: u64, newest: Option<&Checkpoint>) -> Failure {
    let now = newest.map_or_else(String::new, |newest| format!("\nnow:   {}", format_head(&newest.head)));
    let message = format!(
        "the ledger was rolled back to {} blocks: its chain was truncated, or its disks were restored from older \
         copies\nknown: {}{now}",
        height.saturating_add(1),
        format_head(known)
    );
    not_valid("rolled_back", message).hint("keep both checkpoints as evidence")
}

/// Requests and verifies the proof that `new` extends `old`.
pub async fn extends(node: &NodeClient, old: &Head, new: Checkpoint) -> Result<ConsistencyProof, Failure> {
    let proof = node.consistency_proof(old, new).await?;
    match proof.check(old, None) {
        Ok(_) => Ok(proof),
        Err(error) => {
            let message = format!(
                "the chain does not extend the older checkpoint: history was rewritten ({error})\nolder: {}\nnewer: {}",
                format_head(old),
                format_head(&proof.new.head)
            );
            let failure = not_valid("rewritten", message).hint("keep both checkpoints as evidence");
            Err(explain_identity(old, &proof, None, failure))
        }
    }
}

/// [`explain_identity`] with a proof from the node, up to `new` or else its latest checkpoint. The failure stays as it
/// is if the node does not answer.
pub async fn with_history_check(
    node: &NodeClient,
    old: &Head,
    new: Option<Checkpoint>,
    keys: Option<&Keys>,
    failure: Failure,
) -> Failure {
    let new = match new {
        Some(new) => Some(new),
        None => node.newest_checkpoint(0).await.ok(),
    };
    let proof = match new.filter(|new| new.head.cluster_id != old.cluster_id) {
        // A shorter chain has no proof, and cannot contain the older one.
        Some(new) if new.head.size < old.size => Some(ConsistencyProof { old_size: old.size, hashes: Vec::new(), new }),
        Some(new) => node.consistency_proof(old, new).await.ok(),
        None => None,
    };
    match proof {
        Some(proof) => explain_identity(old, &proof, keys, failure),
        None => failure,
    }
}

/// If a check failed because the two checkpoints have different identities, says whether the history was kept. The
/// failure's code stays. Keys cover one identity only: they must be for one of the two, and have signed if it is the
/// newer. The older one's signatures are the caller's to check.
pub fn explain_identity(old: &Head, proof: &ConsistencyProof, keys: Option<&Keys>, failure: Failure) -> Failure {
    let new = &proof.new.head;
    let keys_fit = keys.is_none_or(|keys| keys.cluster_id() == old.cluster_id || proof.new.check(keys).is_ok());
    if new.cluster_id == old.cluster_id || !keys_fit {
        return failure;
    }
    let extends = proof.old_size == old.size
        && merkle::check_consistency((old.size, old.root), (new.size, new.root), &proof.hashes).is_ok();
    new_identity(old, new, extends, failure)
}

fn new_identity(old: &Head, new: &Head, extends: bool, failure: Failure) -> Failure {
    let size = old.size;
    let found = if extends {
        format!(
            "Its chain begins with all {size} blocks of the older checkpoint, unchanged, but the former members have \
             not signed for the new identity"
        )
    } else if new.size < size {
        format!("Its chain has only {} of {size} blocks: it is another cluster, or blocks were lost", new.size)
    } else {
        format!(
            "The proof does not show that its chain begins with the {size} blocks of the older checkpoint: it is \
             another cluster, or blocks were lost or changed"
        )
    };
    let message = format!(
        "the newer checkpoint has another identity, as after a restore or --refound. {found}\nolder: {}\nnewer: {}",
        format_head(old),
        format_head(new)
    );
    let next = [
        "keep both checkpoints, and ask the operator for an explanation and the new keys file",
        "start over with a checkpoint of the new identity; a witness needs a new state file",
    ];
    Failure { message, next: next.map(str::to_owned).into(), ..failure }
}

fn format_head(head: &Head) -> String {
    format!("{}, root {}, origin {}", counted(head.size, "block"), head.root, raftbank_proofs::origin(&head.cluster_id))
}
