//! `receipt`: prints a proof of a request and its outcome that anyone can verify.

use std::path::PathBuf;

use clap::Args;
use raftbank_client::bodies::ReceiptBody;
use raftbank_client::{account, request_id};
use raftbank_proofs::entry_json;

use super::checkpoint;
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::note;

/// `receipt`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl receipt invoice-17 > invoice-17.txt
  bankctl verify-receipt invoice-17.txt --keys keys.txt    # works offline
  bankctl receipt order-7 --account cash:ada               # without the merchant's fee
  bankctl receipt invoice-17 --checkpoint cosigned.txt     # with a witness's signature
  bankctl receipt logo --request-out logo.json > logo.txt  # for a request too large to embed")]
pub struct ReceiptArgs {
    /// The request id.
    #[arg(allow_hyphen_values = true)]
    id: String,
    /// Prove all of this account's movements in the request, and disclose no others. A single transfer or hold is
    /// proven whole, with its author and metadata.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    account: Option<String>,
    /// Also write the request to this file, as one line of JSON.
    #[arg(long, value_name = "FILE")]
    request_out: Option<PathBuf>,
    /// Anchor the receipt to this checkpoint (for example, one cosigned by a witness) instead of the node's latest.
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
}

pub async fn run(context: &mut Context, args: ReceiptArgs) -> Result<(), Failure> {
    files::check_distinct(args.request_out.as_deref(), "--checkpoint", args.checkpoint.as_deref())?;
    let node = &context.node;
    let id = request_id(&args.id)?;
    let account = args.account.as_deref().map(account).transpose()?;
    let found = context.with_spinner(node.look_up(&id)).await?;
    let head = checkpoint::from_file(args.checkpoint.as_deref(), found.block.header.height)?;
    let receipt = node.receipt_for(&found, account.as_ref(), head).await?;
    if receipt.account().is_some() && args.request_out.is_some() {
        let message = "--request-out would disclose the movements that --account hides";
        return Err(Failure::usage("bad_argument", message).hint("leave out --request-out: this receipt is complete"));
    }
    let receipt = ReceiptBody::of(&found, &receipt);
    if let Some(path) = &args.request_out {
        files::write(path, &format!("{}\n", entry_json(&found.entry)))?;
    }
    context.out.file(&receipt, &receipt.receipt);
    if receipt.request_apart && args.request_out.is_none() {
        let id = &args.id;
        note(&format!(
            "the request is too large to embed, so the receipt contains only its hash; save the request as \
             well\n  next: bankctl receipt {id} --request-out {id}.json"
        ));
    }
    Ok(())
}
