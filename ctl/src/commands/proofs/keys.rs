//! `keys`: prints the voters' public keys, which are needed to verify proofs.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::bodies::KeysBody;
use raftbank_client::words::counted;
use raftbank_client::{NodeClient, keys_of, voter_keys};
use raftbank_ledger::Genesis;
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, VotersProof};

use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid};
use crate::output::{note, progress, to_object};

/// `keys`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The keys file is the root of trust for every proof. Obtain it over a trusted channel and keep it.

Examples:
  bankctl keys --history > keys.txt
  bankctl keys --since keys.txt > new-keys.txt          # after a membership change
  bankctl verify-receipt invoice-17.txt --keys keys.txt")]
pub struct KeysArgs {
    /// Include the former voters and every change, so that the file also verifies old proofs. By default, the file
    /// lists only the current voters.
    #[arg(long, conflicts_with = "since")]
    history: bool,
    /// Extend this keys file, or the cluster's genesis file, with every later membership change, each signed by a
    /// quorum of the previous members. If you trust the old file you can trust the result, whichever node served it.
    #[arg(long, value_name = "FILE")]
    since: Option<PathBuf>,
    /// Write the keys file here instead of to standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub async fn run(context: &mut Context, args: KeysArgs) -> Result<(), Failure> {
    let trusted = args.since.as_deref().map(|path| trusted_keys(path, args.out.as_deref())).transpose()?;
    let context = context.caught_up_if_possible().await?;
    let keys = match trusted {
        None if args.history => context.node.key_history(progress("blocks")).await?,
        None => keys_of(&context.node.status().await?)?,
        Some(trusted) => follow(&context.node, trusted).await?,
    };
    let body = KeysBody::from(&keys);
    if body.keys.len() > KEYS_BYTES_MAX {
        let message = format!("with its membership changes, the keys file would exceed {KEYS_BYTES_MAX} bytes");
        return Err(Failure::usage("file_too_large", message)
            .hint("keep the old file for old proofs, and get a new one with bankctl keys"));
    }
    let Some(path) = args.out else {
        context.out.file(&body, &body.keys);
        return Ok(());
    };
    files::write(&path, &body.keys)?;
    if context.out.is_json() {
        context.out.json(to_object(&body));
    }
    note(&format!("wrote the keys of {} to {}", counted(body.members.len(), "member"), path.display()));
    Ok(())
}

/// Reads trusted keys from a keys file, or from the genesis file, which `out` must not overwrite.
fn trusted_keys(path: &Path, out: Option<&Path>) -> Result<Keys, Failure> {
    let bytes = files::raw(path, KEYS_BYTES_MAX)?;
    if bytes.is_empty() {
        let message = format!("{} is empty", path.display());
        let hint = "to update a file in place, use --out; `> FILE` truncates it before it is read";
        return Err(Failure::usage("empty_file", message).hint(hint));
    }
    match toml::from_slice::<Genesis>(&bytes).ok().and_then(|genesis| Some((genesis.block().ok()?, genesis.members))) {
        Some((block, members)) => {
            files::check_distinct(out, "the genesis", Some(path))?;
            Ok(voter_keys(&block.hash(), members.iter().map(|(name, key)| (name, &key.0)))?)
        }
        None => files::keys_in(path, &bytes),
    }
}

/// Extends `keys` with all later changes of the voters.
pub async fn follow(node: &NodeClient, mut keys: Keys) -> Result<Keys, Failure> {
    let current = keys_of(&node.status().await?)?;
    if keys.cluster_id() != current.cluster_id() {
        let message = format!(
            "the keys belong to {}, but the node to {}: it is a different cluster, or a new one after a \
             restore or --refound",
            keys.origin(),
            current.origin()
        );
        return Err(not_valid("other_bank", message)
            .hint("get the current keys file from the cluster's operator over a trusted channel"));
    }
    if same_voters(&keys, &current) {
        return Ok(keys);
    }
    let mut changes = Vec::new();
    for proof in node.voters(progress("blocks")).await? {
        changes.push(VotersProof::parse(&proof).map_err(|error| not_valid("malformed", error.to_string()))?);
    }
    // Skip the changes that precede these keys.
    let old = keys.clone();
    let mut changes = changes.into_iter().skip_while(|change| old.clone().follow(change.clone()).is_err()).peekable();
    if changes.peek().is_none() {
        let message = "the voters have changed, but no change is signed by a quorum of the members in the keys file";
        let hint = "if the membership has just changed, retry in a moment; otherwise get a new keys file from a source you \
         trust";
        return Err(not_valid("not_signed", message.to_owned()).hint(hint));
    }
    for change in changes {
        keys.follow(change).map_err(|error| not_valid("not_signed", error.to_string()))?;
    }
    Ok(keys)
}

/// Whether both have the same voters with the same keys.
fn same_voters(one: &Keys, other: &Keys) -> bool {
    one.nodes().len() == other.nodes().len() && one.nodes().iter().all(|key| other.nodes().contains(key))
}
