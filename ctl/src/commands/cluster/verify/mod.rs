//! `verify`: re-executes every block from genesis and compares the results, on a running node, in a stopped node's data
//! directory, or offline from an export.

pub mod export;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::{FailKind, VerifiedReply};
use raftbank_client::signer;
use raftbank_client::words::counted;
use raftbank_ledger::Hash;
use raftbank_proofs::{Checkpoint, Head, Keys};
use serde_json::json;

use self::export::VerifyReport;
use crate::commands::proofs::consistency::with_history_check;
use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, not_valid, unproven};
use crate::local::raftbankd;
use crate::output::{Out, json_line, note, progress};

/// `verify`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A truncated chain is still a valid chain. To detect truncation, pass a checkpoint that you saved earlier.

Examples:
  bankctl verify
  bankctl verify --checkpoint monday.txt               # the chain must also contain this checkpoint
  bankctl verify --data-dir /var/lib/raftbank          # a stopped node; read-only
  bankctl export | bankctl verify --export -
  bankctl verify --export chain.jsonl --checkpoint monday.txt --keys keys.txt   # works offline")]
pub struct VerifyArgs {
    /// Verify a stopped node's data directory instead of a running node.
    #[arg(long, value_name = "DIR", conflicts_with = "export")]
    data_dir: Option<PathBuf>,
    /// Verify a full export offline instead of a running node (`-`: standard input).
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    /// A checkpoint that the chain must contain.
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// Keys file for verifying the checkpoint's signatures.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

/// A checkpoint that the chain must contain.
struct RequiredCheckpoint {
    checkpoint: Checkpoint,
    /// The names of the keys that signed it; `None` if the signatures were not verified.
    signers: Option<Vec<String>>,
}

pub async fn run(context: &mut Context, args: VerifyArgs) -> Result<(), Failure> {
    let paths = [&args.export, &args.checkpoint, &args.keys];
    files::one_stdin(paths.into_iter().filter_map(|path| path.as_deref()))?;
    if args.keys.is_some() && args.checkpoint.is_none() {
        return Err(Failure::usage(
            "bad_argument",
            "--keys verifies a checkpoint's signatures, so it requires --checkpoint",
        ));
    }
    let keys = args.keys.as_deref().map(files::keys).transpose()?;
    let against = args.checkpoint.as_deref().map(|path| against(path, keys.as_ref())).transpose()?;
    let head = against.as_ref().map(|against| &against.checkpoint.head);
    if let Some(dir) = &args.data_dir {
        let head = head.map(|head| format!("{}:{}", head.size, head.root));
        let mut arguments: Vec<&OsStr> = vec!["--verify".as_ref(), dir.as_ref()];
        arguments.extend(head.iter().flat_map(|head| [OsStr::new("--against"), head.as_ref()]));
        return raftbankd::run(context.out, &arguments, "not_verified");
    }
    let (report, hint) = match &args.export {
        Some(path) => {
            (export::run(path, head, keys.as_ref())?, "export the chain again from another node: bankctl export")
        }
        None if head.is_some() => (
            node(context, head).await?,
            "keep the checkpoint as evidence, and check the other nodes: bankctl --socket PATH verify \
             --checkpoint FILE",
        ),
        None => (
            node(context, None).await?,
            "check the other nodes first: bankctl --socket PATH verify. If only this one is corrupt, stop it, \
             keep its data directory as evidence, and rebuild it (runbook.md, Lost or corrupt disk)",
        ),
    };
    print(context.out, &report, against.as_ref(), hint)
}

/// Reads a checkpoint, and verifies its signatures if there are keys.
fn against(path: &Path, keys: Option<&Keys>) -> Result<RequiredCheckpoint, Failure> {
    let checkpoint = files::checkpoint(path)?;
    let signers = match keys {
        Some(keys) => {
            let names = checkpoint.check(keys).map_err(|error| unproven(path, &error))?;
            Some(names.into_iter().map(|name| signer(name).to_owned()).collect())
        }
        None => {
            note(&format!("the signatures on {} are not verified; pass --keys FILE to verify them", path.display()));
            None
        }
    };
    Ok(RequiredCheckpoint { checkpoint, signers })
}

/// Has a running node verify its chain.
async fn node(context: &mut Context, against: Option<&Head>) -> Result<VerifyReport, Failure> {
    if let Some(head) = against {
        check_same_cluster(context, head).await?;
    }
    let against = against.map(|head| (head.size, head.root));
    let VerifiedReply { ok, height, head, blocks, transactions, uncommitted, problem, is_repaired } =
        context.node.verify(against, progress("blocks")).await?;
    let problem = problem.or_else(|| (!ok).then(|| "the node reported a failure without a reason".to_owned()));
    Ok(VerifyReport {
        height,
        head: Hash(head),
        blocks,
        transactions,
        uncommitted,
        problem,
        is_repaired,
        ..VerifyReport::default()
    })
}

async fn check_same_cluster(context: &mut Context, head: &Head) -> Result<(), Failure> {
    let of_node = Hash(context.node.status().await?.cluster_id);
    if of_node == head.cluster_id {
        return Ok(());
    }
    let of = raftbank_proofs::origin(&head.cluster_id);
    let node = raftbank_proofs::origin(&of_node);
    let failure = not_valid("other_bank", format!("the checkpoint belongs to {of}, but this node to {node}"));
    // A restore or a refound changes the cluster's id. So the error also says whether the node's latest checkpoint
    // still contains the history of this one.
    let newer_checkpoint = None;
    let trusted_keys = None;
    Err(with_history_check(&context.node, head, newer_checkpoint, trusted_keys, failure).await)
}

/// Prints the report. A problem becomes a failure.
fn print(out: Out, report: &VerifyReport, against: Option<&RequiredCheckpoint>, hint: &str) -> Result<(), Failure> {
    let VerifyReport { height, head, blocks, transactions, uncommitted, .. } = report;
    let mut object = json!({
        "ok": report.problem.is_none(), "height": height, "head": head.to_string(), "blocks": blocks,
        "transactions": transactions, "uncommitted": uncommitted,
    });
    if let Some(cluster_id) = &report.cluster_id {
        object["cluster"] = json!(cluster_id.to_string());
    }
    if let Some(root) = &report.log_root {
        object["log_root"] = json!(root.to_string());
    }
    if let Some(RequiredCheckpoint { checkpoint, signers }) = against {
        object["checkpoint"] = json!({
            "size": checkpoint.head.size, "root": checkpoint.head.root.to_string(), "signers": signers,
        });
    }
    if let Some(problem) = &report.problem {
        if out.is_json() {
            object["error"] = json!({ "code": "corruption", "message": problem });
            json_line(object);
            return Err(Failure::printed(FailKind::Corruption));
        }
        // A running node rewrites a damaged log range from its index, so that damage needs no rebuild.
        let hint = if report.is_repaired { "check this node's disk (runbook.md, Damaged history)" } else { hint };
        return Err(not_valid("corruption", problem.as_str()).hint(hint));
    }
    out.result(object, || {
        let mut lines = vec![
            format!(
                "{}: {}, {}, height {height}",
                out.green("ok"),
                counted(blocks, "block"),
                counted(transactions, "request")
            ),
            format!("head {head}"),
        ];
        lines.extend(report.log_root.iter().map(|root| format!("log root {root}")));
        lines
            .extend(report.cluster_id.iter().map(|cluster_id| format!("bank {}", raftbank_proofs::origin(cluster_id))));
        if *uncommitted > 0 {
            lines.push(format!("not known to be committed yet: {uncommitted} of the newest records"));
        }
        if let Some(RequiredCheckpoint { checkpoint, signers }) = against {
            let signed = signers.as_ref().map_or("not verified".to_owned(), |names| names.join(", "));
            lines.push(format!(
                "contains the checkpoint of {}; signatures: {signed}",
                counted(checkpoint.head.size, "block")
            ));
        }
        lines.join("\n")
    });
    Ok(())
}
