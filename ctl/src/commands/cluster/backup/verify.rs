//! `backup verify`: checks a backup without a server.

use std::path::Path;

use raftbank_backup::{Backup, Error, Survey};
use raftbank_client::{ApiError, NodeClient, signer, when};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::describe::bytes;
use crate::output::{note, progress};

pub async fn run(context: &Context, dir: &Path, keys: Option<&Path>, record: bool) -> Result<(), Failure> {
    let trusted = keys.map(files::keys).transpose()?;
    let checked = Backup::open(dir).and_then(|backup| {
        let height = backup.last().manifest.height;
        let mut progress = progress("blocks");
        let verified = backup.verify(trusted.as_ref(), move |block| progress(block.header.height, height))?;
        Ok((backup, verified))
    });
    if record {
        match record_outcome(&context.node, &checked).await {
            Ok(true) => {}
            Ok(false) => {
                let message = format!("{} is intact, but it is not a backup of this node's cluster", dir.display());
                return Err(Error::Refused { code: "other_cluster", message }.into());
            }
            Err(error) => {
                note(&format!("warning: doctor and the metrics will not know the outcome: {}", error.message))
            }
        }
    }
    let (backup, verified) = checked?;
    let last = backup.last();
    let increments = backup.increments();
    let manifest = &last.manifest;
    let size = backup.bytes();
    let count = raftbank_backup::backups(dir)?.len();
    let time_ms = verified.intact.map_or(0, |it| it.time_ms);
    let signed_height = verified.signed.map(|it| it.height);
    let signers: Vec<&str> = verified.signers.iter().map(|name| signer(name)).collect();
    let object = json!({
        "ok": true, "cluster": manifest.cluster.to_string(), "height": manifest.height, "head": manifest.head.to_string(),
        "time_ms": time_ms, "created_ms": manifest.created_ms, "requests": verified.requests,
        "increments": increments.len(), "bytes": size, "local": manifest.local, "signed_height": signed_height,
        "signers": signers, "trusted_keys": trusted.is_some(), "keys": last.keys_path().to_string_lossy(),
        "backup": backup.dir().to_string_lossy(), "backups": count,
    });
    context.out.result(object, || {
        let signed = signed_height
            .map_or_else(|| "no block".to_owned(), |height| format!("up to block {height}, by {}", signers.join(", ")));
        let among = if count > 1 { format!(", the newest of {count}") } else { String::new() };
        [
            format!("result      {}", context.out.green("ok")),
            format!("backup      {}{among}", backup.dir().display()),
            format!("cluster     {}", manifest.cluster),
            format!("last block  {}, made at {}", manifest.height, when::local(time_ms)),
            format!("signed      {signed}"),
            format!("requests    {}", verified.requests),
            format!(
                "increments  {} ({}), the last at {}",
                increments.len(),
                bytes(size),
                when::local(manifest.created_ms)
            ),
            format!("keys file   {}", last.keys_path().display()),
        ]
        .join("\n")
    });
    if manifest.local {
        note("warning: the last increment was taken with --local, so acknowledged payments may be missing");
    }
    if trusted.is_none() && !context.out.is_json() {
        note(
            "checked against the backup's own keys; to rule out forgery too, pass a keys file that you trust: --keys FILE",
        );
    }
    Ok(())
}

/// Records the outcome. Returns false for a backup of another cluster, which says nothing about this one's.
async fn record_outcome(node: &NodeClient, checked: &Result<(Backup, Survey), Error>) -> Result<bool, ApiError> {
    match checked {
        Ok((backup, _)) if backup.last().manifest.cluster.0 != node.status().await?.cluster_id => return Ok(false),
        // Before the first backup, an empty directory is no loss.
        Err(Error::Refused { .. }) if node.storage().await?.last_backup.is_none() => {}
        _ => node.record_verification(checked.is_ok()).await?,
    }
    Ok(true)
}
