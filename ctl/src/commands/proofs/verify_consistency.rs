//! `verify-consistency`: checks that a newer checkpoint extends an older one. Needs no server.

use std::path::PathBuf;

use clap::Args;
use raftbank_client::words::counted;
use raftbank_proofs::{ConsistencyProof, PROOF_BYTES_MAX};
use serde_json::json;

use super::consistency::explain_identity;
use super::verify_receipt::{Proven, keys_needed};
use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, unproven};

/// `verify-consistency`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  bankctl consistency monday.txt > since-monday.txt
  bankctl verify-consistency monday.txt since-monday.txt --keys keys.txt")]
pub struct VerifyConsistencyArgs {
    /// The older checkpoint.
    old: PathBuf,
    /// The output of `bankctl consistency`.
    proof: PathBuf,
    /// Keys file of the members and witnesses that must have signed both checkpoints.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

pub fn run(context: &Context, args: VerifyConsistencyArgs) -> Result<(), Failure> {
    let keys_file = keys_needed(args.keys.as_deref())?;
    files::one_stdin([args.old.as_path(), args.proof.as_path(), keys_file])?;
    let keys = files::keys(keys_file)?;
    let old = files::checkpoint(&args.old)?;
    let fail = |error| unproven(&args.proof, &error);
    let read = || ConsistencyProof::parse(&files::canonical(&args.proof, PROOF_BYTES_MAX)?).map_err(fail);
    let explained = |proof: &ConsistencyProof, failure| explain_identity(&old.head, proof, Some(&keys), failure);
    if let Err(error) = old.check(&keys) {
        let failure = unproven(&args.old, &error);
        return Err(match read() {
            Ok(proof) if keys.cluster_id() != old.head.cluster_id => explained(&proof, failure),
            _ => failure,
        });
    }
    let proof = read()?;
    let signers = proof.check(&old.head, Some(&keys)).map_err(|error| explained(&proof, fail(error)))?;
    let old = &old.head;
    let new = &proof.new.head;
    let sentence = format!(
        "the chain of {} begins with the {} of the older checkpoint",
        counted(new.size, "block"),
        counted(old.size, "block")
    );
    let fields = json!({ "kind": "consistency", "old_size": old.size, "old_root": old.root.to_string() });
    Proven::new(sentence, fields, new, &signers, &keys).print(context.out);
    Ok(())
}
