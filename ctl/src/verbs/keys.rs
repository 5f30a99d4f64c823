//! `keys`: the public keys of all members that vote, for whoever wants to check what the bank says.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::bodies::KeysBody;
use raftbank_client::{NodeClient, keys_of, voter_keys};
use raftbank_ledger::Genesis;
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, VotersProof};

use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid};
use crate::output::{json_line, note, progress_bar, to_object};

/// `keys`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Whoever holds this file decides by it whom to believe: get it on a way that you trust, and keep it.

Examples:
  bankctl keys > keys.txt
  bankctl keys --since keys.txt > new-keys.txt          # after members have changed; old receipts stay valid
  bankctl verify-receipt invoice-17.txt --keys keys.txt")]
pub struct KeysArgs {
    /// Go on from this keys file, or from the bank's genesis file: adds every change of the members since, each signed by a
    /// majority of those before. Whoever trusts the old file can trust the new one, wherever it comes from.
    #[arg(long, value_name = "FILE")]
    since: Option<PathBuf>,
    /// Write the keys file here instead of to standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub async fn run(context: &mut Context, args: KeysArgs) -> Result<(), Failure> {
    let keys = match &args.since {
        None => keys_of(&context.node.status().await?)?,
        Some(path) => follow(&context.node, known(path)?).await?,
    };
    let body = KeysBody::from(&keys);
    let Some(path) = args.out else {
        context.out.file(&body, &body.keys);
        return Ok(());
    };
    files::write(&path, &body.keys)?;
    if context.out.is_json() {
        json_line(to_object(&body));
    }
    note(&format!("the keys of {} members are in {}", body.members.len(), path.display()));
    Ok(())
}

/// Keys that are known already: of a keys file, or of the genesis file.
fn known(path: &Path) -> Result<Keys, Failure> {
    let bytes = files::raw(path, KEYS_BYTES_MAX)?;
    if bytes.is_empty() {
        let message = format!("{} is empty", path.display());
        let hint = "to bring a file up to date in its place, use --out: `> FILE` empties it first";
        return Err(Failure::usage("empty_file", message).hint(hint));
    }
    match toml::from_slice::<Genesis>(&bytes).ok().and_then(|genesis| Some((genesis.block().ok()?, genesis.members))) {
        Some((block, members)) => Ok(voter_keys(&block.hash(), members.iter().map(|(name, key)| (name, &key.0)))?),
        None => files::keys_in(path, &bytes),
    }
}

/// Adds all changes of the voters that the bank has seen since.
pub async fn follow(node: &NodeClient, mut keys: Keys) -> Result<Keys, Failure> {
    let now = keys_of(&node.status().await?)?;
    if keys.cluster_id() != now.cluster_id() {
        let message = format!(
            "the keys are of {}, and the node is of {}: another bank, or the same one that was founded anew",
            keys.origin(),
            now.origin()
        );
        return Err(
            not_valid("other_bank", message).hint("ask who runs the bank, on a way that you trust, for its keys file")
        );
    }
    if is_same(&keys, &now) {
        return Ok(keys);
    }
    let bar = progress_bar("blocks");
    let proofs = node.voters(|done, total| {
        bar.set_length(total);
        bar.set_position(done);
    });
    let proofs = proofs.await;
    bar.finish_and_clear();
    let mut changes = Vec::new();
    for proof in proofs? {
        changes.push(VotersProof::parse(&proof).map_err(|error| not_valid("malformed", error.to_string()))?);
    }
    // What was changed before these keys is none of their business.
    let old = keys.clone();
    let mut changes = changes.into_iter().skip_while(|change| old.clone().follow(change.clone()).is_err()).peekable();
    if changes.peek().is_none() {
        let message = "other members vote now, and none of the changes was signed by a majority of those in the file";
        let hint = "if a change was made just now, ask again in a moment; if not, get the keys file from who you trust";
        return Err(not_valid("not_signed", message.to_owned()).hint(hint));
    }
    changes.try_for_each(|change| keys.follow(change)).map_err(|error| not_valid("not_signed", error.to_string()))?;
    Ok(keys)
}

/// The same members vote, with the same keys.
fn is_same(one: &Keys, other: &Keys) -> bool {
    one.nodes().len() == other.nodes().len() && one.nodes().iter().all(|key| other.nodes().contains(key))
}
