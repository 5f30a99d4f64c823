//! `backup verify`: checks a backup without a server.

use std::path::Path;

use raftbank_api::BackupEvent;
use raftbank_backup::{Backup, Error, Survey};
use raftbank_client::{ApiError, NodeClient, signer, when};
use raftbank_proofs::Keys;
use serde_json::{Value, json};

use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::describe::bytes;
use crate::output::{Out, note, progress};

/// The outcome of a verification. A failure is recorded too, before it is reported.
type Checked = Result<(Backup, Survey), Error>;

pub async fn run(context: &Context, dir: &Path, keys: Option<&Path>, record: bool) -> Result<(), Failure> {
    let trusted = keys.map(files::keys).transpose()?;
    let checked = check(dir, trusted.as_ref());
    if record {
        record_outcome(&context.node, dir, &checked).await?;
    }
    let (backup, survey) = checked?;
    let backup_count = raftbank_backup::backups(dir)?.len();
    let report = Report { backup, survey, backup_count, has_trusted_keys: trusted.is_some() };
    context.out.result(report.json(), || report.text(context.out));
    if report.backup.last().manifest.local {
        note("warning: the last increment was taken with --local, so acknowledged payments may be missing");
    }
    if trusted.is_none() && !context.out.is_json() {
        note(
            "checked against the backup's own keys; to rule out forgery too, pass a keys file that you trust: --keys FILE",
        );
    }
    Ok(())
}

/// Verifies the newest backup in `dir`, and shows the progress.
fn check(dir: &Path, trusted: Option<&Keys>) -> Checked {
    let backup = Backup::open(dir)?;
    let height = backup.last().manifest.height;
    let mut progress = progress("blocks");
    let survey = backup.verify(trusted, move |block| progress(block.header.height, height))?;
    Ok((backup, survey))
}

/// Tells the node the outcome. Fails only for a backup of another cluster; a node that cannot be told causes a warning.
async fn record_outcome(node: &NodeClient, dir: &Path, checked: &Checked) -> Result<(), Failure> {
    match record_if_own_cluster(node, checked).await {
        Ok(true) => Ok(()),
        Ok(false) => {
            let message = format!("{} is intact, but it is not a backup of this node's cluster", dir.display());
            Err(Error::Refused { code: "other_cluster", message }.into())
        }
        Err(error) => {
            note(&format!("warning: doctor and the metrics will not know the outcome: {}", error.message));
            Ok(())
        }
    }
}

/// Returns false for a backup of another cluster, which says nothing about this one's.
async fn record_if_own_cluster(node: &NodeClient, checked: &Checked) -> Result<bool, ApiError> {
    match checked {
        Ok((backup, _)) if backup.last().manifest.cluster.0 != node.status().await?.cluster_id => return Ok(false),
        // Before the first backup, an empty directory is no loss.
        Err(Error::Refused { .. }) if node.storage().await?.last_backup.is_none() => {}
        _ => node.record_backup(BackupEvent::Verified { passed: checked.is_ok() }).await?,
    }
    Ok(true)
}

/// What is printed about an intact backup.
struct Report {
    backup: Backup,
    survey: Survey,
    /// The number of backups in the directory, of which this is the newest.
    backup_count: usize,
    has_trusted_keys: bool,
}

impl Report {
    fn last_block_time_ms(&self) -> u64 {
        self.survey.intact.map_or(0, |last| last.time_ms)
    }

    fn signers(&self) -> Vec<&str> {
        self.survey.signers.iter().map(|name| signer(name)).collect()
    }

    fn json(&self) -> Value {
        let Self { backup, survey, .. } = self;
        let manifest = &backup.last().manifest;
        json!({
            "ok": true,
            "cluster": manifest.cluster.to_string(),
            "height": manifest.height,
            "head": manifest.head.to_string(),
            "time_ms": self.last_block_time_ms(),
            "created_ms": manifest.created_ms,
            "requests": survey.requests,
            "increments": backup.increments().len(),
            "bytes": backup.bytes(),
            "local": manifest.local,
            "signed_height": survey.signed.map(|signed| signed.height),
            "signers": self.signers(),
            "trusted_keys": self.has_trusted_keys,
            "keys": backup.last().keys_path().to_string_lossy(),
            "backup": backup.dir().to_string_lossy(),
            "backups": self.backup_count,
        })
    }

    fn text(&self, out: Out) -> String {
        let Self { backup, survey, backup_count, .. } = self;
        let manifest = &backup.last().manifest;
        let signed = match survey.signed {
            Some(signed) => format!("up to block {}, by {}", signed.height, self.signers().join(", ")),
            None => "no block".to_owned(),
        };
        let among = if *backup_count > 1 { format!(", the newest of {backup_count}") } else { String::new() };
        let increments = backup.increments().len();
        let size = bytes(backup.bytes());
        [
            format!("result      {}", out.green("ok")),
            format!("backup      {}{among}", backup.dir().display()),
            format!("cluster     {}", manifest.cluster),
            format!("last block  {}, made at {}", manifest.height, when::local(self.last_block_time_ms())),
            format!("signed      {signed}"),
            format!("requests    {}", survey.requests),
            format!("increments  {increments} ({size}), the last at {}", when::local(manifest.created_ms)),
            format!("keys file   {}", backup.last().keys_path().display()),
        ]
        .join("\n")
    }
}
