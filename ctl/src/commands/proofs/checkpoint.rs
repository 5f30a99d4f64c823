//! `checkpoint`: prints the latest checkpoint signed by a quorum.

use std::path::Path;

use clap::Args;
use raftbank_client::bodies::CheckpointBody;
use raftbank_client::words::counted;
use raftbank_proofs::Checkpoint;

use crate::args::height;
use crate::context::{Context, suggest_local};
use crate::failure::Failure;
use crate::files;
use crate::moment::LocalArg;

/// `checkpoint`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A checkpoint is a signed commitment to the chain's length and contents. Save one periodically to prove later that history \
was not rewritten.

Examples:
  bankctl checkpoint > monday.txt
  bankctl checkpoint --min-height 12 --timeout 30s   # wait until block 12 is covered
  bankctl verify --checkpoint monday.txt")]
pub struct CheckpointArgs {
    /// Wait for a checkpoint that covers this block height.
    #[arg(long, value_name = "HEIGHT", allow_hyphen_values = true, value_parser = height)]
    min_height: Option<u64>,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: CheckpointArgs) -> Result<(), Failure> {
    let size_min = args.min_height.map_or(0, |height| height.saturating_add(1));
    let (context, checkpoint) = if args.local.local {
        let context = context.stale().await?;
        let checkpoint = context.with_spinner(context.node.newest_checkpoint(size_min)).await?;
        (context, checkpoint)
    } else {
        (context.clone(), context.with_spinner(context.node.current_checkpoint(size_min)).await.map_err(suggest_local)?)
    };
    let body = CheckpointBody::from(&checkpoint);
    context.out.file(&body, &body.note);
    Ok(())
}

/// Reads the `--checkpoint` file, such as one cosigned by a witness, and checks that it covers `height`.
pub fn from_file(path: Option<&Path>, height: u64) -> Result<Option<Checkpoint>, Failure> {
    let Some(path) = path else { return Ok(None) };
    let checkpoint = files::checkpoint(path)?;
    if checkpoint.head.size > height {
        return Ok(Some(checkpoint));
    }
    let size = checkpoint.head.size;
    let path = path.display();
    let message =
        format!("{path} covers only {}, but the proof is for the block at height {height}", counted(size, "block"));
    Err(Failure::usage("bad_range", message).hint("use a newer checkpoint"))
}
