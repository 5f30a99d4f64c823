//! `witness`: cosigns a cluster's latest checkpoint, after verifying that it extends the last one that it cosigned. It
//! follows the rules of C2SP tlog-witness, but uses the node's socket as its transport.

mod state;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raftbank_api::{FailKind, codes};
use raftbank_os::time::now;
use raftbank_proofs::{Checkpoint, Keys};
use serde_json::json;

use self::state::WitnessState;
use super::consistency;
use super::keys::follow;
use super::verify_receipt::keys_needed;
use crate::args::duration;
use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid};
use crate::output::{json_line, line, note};

/// `witness`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A witness cosigns a checkpoint only if it extends everything that the witness signed before. It needs a node's socket, \
which also allows moving money, so an outside party should run a witness server instead (audit.md, Add witnesses).
If the ledger was rolled back or rewritten, it signs nothing, prints both checkpoints as evidence and exits with code 6.
The same happens after a restore or --refound; the message then says whether the cosigned blocks were kept.

Examples:
  bankctl witness --state witness.state --keys keys.txt --every 1m --out cosigned.txt
  bankctl witness --state witness.state --print-key >> keys.txt   # makes its signature mandatory")]
pub struct WitnessArgs {
    /// State file with the witness's private key and last cosigned checkpoint; created if missing. Keep it private, and
    /// never restore an older copy.
    #[arg(long, value_name = "FILE")]
    state: PathBuf,
    /// The cluster's keys file, used to verify each checkpoint.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// The witness's name in signatures, set when the state file is created. Default: a random name.
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Repeat at this interval until Ctrl-C. Default: run once.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    every: Option<Duration>,
    /// Write the cosigned checkpoint to this file instead of standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print the witness's public key as a line for a keys file, and exit.
    #[arg(long)]
    print_key: bool,
}

pub async fn run(context: &mut Context, args: WitnessArgs) -> Result<(), Failure> {
    if files::is_stdin(&args.state) {
        return Err(Failure::usage("bad_argument", "--state must be a file, not standard input"));
    }
    if args.print_key {
        let (_lock, state) = WitnessState::open(&args.state, args.name.as_deref())?;
        line(&state.key.verifier().to_string());
        return Ok(());
    }
    // Checked before a state file is created.
    files::check_distinct(args.out.as_deref(), "--state", Some(&args.state))?;
    files::check_distinct(args.out.as_deref(), "--keys", args.keys.as_deref())?;
    let mut keys = files::keys(keys_needed(args.keys.as_deref())?)?.without_witnesses();
    let (_lock, mut state) = WitnessState::open(&args.state, args.name.as_deref())?;
    let Some(every) = args.every else {
        let cosigned = cosign_latest(context, &mut state, &mut keys).await?;
        return publish(context, args.out.as_deref(), &cosigned);
    };
    let interrupted = tokio::signal::ctrl_c();
    tokio::pin!(interrupted);
    loop {
        // Cancel-safe: there is no await between signing a checkpoint and printing it.
        let result = tokio::select! {
            result = cosign_latest(context, &mut state, &mut keys) => result,
            _ = &mut interrupted => return Ok(()),
        };
        match result {
            Ok(cosigned) => publish(context, args.out.as_deref(), &cosigned)?,
            // An unavailable cluster is not misbehaving.
            Err(failure) if failure.kind == FailKind::NotExecuted => {
                note(&format!("not cosigned: {}", failure.message));
            }
            Err(failure) => return Err(failure),
        }
        tokio::select! {
            () = tokio::time::sleep(every) => {}
            _ = &mut interrupted => return Ok(()),
        }
    }
}

/// Fetches the latest checkpoint, and cosigns it if it extends the stored one.
async fn cosign_latest(
    context: &mut Context,
    state: &mut WitnessState,
    keys: &mut Keys,
) -> Result<Checkpoint, Failure> {
    if let Some(old) = state.newest.as_ref().filter(|old| old.head.cluster_id != keys.cluster_id()) {
        let cosigned = raftbank_proofs::origin(&old.head.cluster_id);
        let given = keys.origin();
        let message = format!("this witness has cosigned for {cosigned}, but the keys file belongs to {given}");
        let failure = Failure::usage("other_bank", message).hint("use a separate state file for each cluster");
        return Err(consistency::with_history_check(&context.node, &old.head, None, Some(keys), failure).await);
    }
    let node = &context.node;
    let latest = match &state.newest {
        Some(old) => consistency::newest_after(node, &old.head).await,
        None => node.newest_checkpoint(0).await.map_err(Failure::from),
    };
    let mut new = latest.map_err(|failure| with_evidence(failure, state, None))?;
    if new.check(keys).is_err() {
        // The voters may have changed.
        *keys = match (follow(node, keys.clone()).await, &state.newest) {
            (Err(failure), Some(old)) if failure.code == codes::OTHER_BANK => {
                let failure = consistency::with_history_check(node, &old.head, Some(new.clone()), None, failure).await;
                return Err(with_evidence(failure, state, Some(&new)));
            }
            (followed, _) => followed?,
        };
    }
    let signers = new.check(keys).map_err(|error| {
        let failure = not_valid("not_signed", format!("the node's checkpoint is not validly signed: {error}"));
        with_evidence(failure, state, Some(&new))
    })?;
    // Lines of unknown keys were not verified, and could leave no room for this witness's own.
    new.signatures.retain(|line| signers.contains(&line.name.as_str()));
    if let Some(old) = &state.newest {
        let extends = consistency::extends(node, &old.head, new.clone()).await;
        extends.map_err(|failure| with_evidence(failure, state, Some(&new)))?;
    }
    new.sign(&state.key, now().as_secs());
    // Stored before the signature is published.
    state.remember(new.clone())?;
    Ok(new)
}

/// Prints both checkpoints verbatim if the cluster contradicts itself.
fn with_evidence(failure: Failure, state: &WitnessState, new: Option<&Checkpoint>) -> Failure {
    if failure.kind == FailKind::Corruption {
        if let Some(old) = &state.newest {
            note(&format!("last checkpoint cosigned by this witness:\n\n{old}"));
        }
        if let Some(new) = new {
            note(&format!("checkpoint now presented by the cluster:\n\n{new}"));
        }
    }
    failure
}

fn publish(context: &Context, path: Option<&Path>, cosigned: &Checkpoint) -> Result<(), Failure> {
    let head = &cosigned.head;
    let text = cosigned.to_string();
    let object = json!({ "size": head.size, "height": head.size - 1, "root": head.root.to_string(), "note": text });
    match path {
        None => context.out.file(object, &text),
        Some(path) => {
            state::replace(path, text.as_bytes(), 0o644)?;
            if context.out.is_json() {
                json_line(object);
            }
        }
    }
    Ok(())
}
