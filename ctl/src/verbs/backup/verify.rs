//! `backup verify`: checks a backup without a server.

use std::path::Path;

use raftbank_backup::{Backup, Error};
use raftbank_client::{signer, when};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::{note, progress};
use crate::verbs::doctor::bytes;

pub fn run(context: &Context, dir: &Path, keys: Option<&Path>) -> Result<(), Failure> {
    let trusted = keys.map(files::keys).transpose()?;
    let backup = Backup::open(dir)?;
    let (last, increments) = (backup.last(), backup.increments());
    let (manifest, mut progress) = (&last.manifest, progress("blocks"));
    let verified = backup.verify(trusted.as_ref(), move |block, _| {
        progress(block.header.height, manifest.height);
        Ok::<_, Error>(())
    })?;
    let size: u64 = increments.iter().map(|increment| increment.manifest.bytes()).sum();
    let signers: Vec<&str> = verified.signers.iter().map(|name| signer(name)).collect();
    let object = json!({
        "ok": true, "cluster": manifest.cluster.to_string(), "height": manifest.height, "head": manifest.head.to_string(),
        "time_ms": verified.time_ms, "created_ms": manifest.created_ms, "requests": verified.requests,
        "increments": increments.len(), "bytes": size, "local": manifest.local, "signed_height": verified.signed_height,
        "signers": signers, "trusted_keys": trusted.is_some(), "keys": last.keys_path().to_string_lossy(),
    });
    context.out.result(object, || {
        let signed = verified
            .signed_height
            .map_or_else(|| "no block".to_owned(), |height| format!("up to block {height}, by {}", signers.join(", ")));
        [
            format!("result      {}", context.out.green("ok")),
            format!("cluster     {}", manifest.cluster),
            format!("last block  {}, made at {}", manifest.height, when::local(verified.time_ms)),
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
