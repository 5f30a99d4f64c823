//! `debug bundle`: an archive with what a bug report needs, and nothing confidential.
//!
//! It never includes keys, the salt, balances, memos or the values of environment variables. Accounts, ids and amounts
//! in messages are marked as [`Private`] at their source, and removed here. `MANIFEST.txt` gives the reason for each
//! missing part.
//!
//! [`Private`]: raftbank_ledger::Private

mod parts;

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use flate2::Compression;
use flate2::write::GzEncoder;
use raftbank_ledger::without_private;
use raftbank_os::time::{now, now_ms, utc_seconds};
use serde_json::json;

use self::parts::{BundleFile, PART_BYTES_MAX};
use super::doctor::{ConfigArgs, HostView};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;

/// The subcommands of `debug`.
#[derive(Clone, Debug, Subcommand)]
pub enum DebugAction {
    /// Collect versions, doctor findings, status, redacted configuration and logs into an archive
    #[command(after_help = "\
Example:
  bankctl debug bundle                          # needs root, or groups raftbank and systemd-journal
  tar -xzf raftbank-debug-….tar.gz              # review it before you share it

The bundle contains no private keys, salt, accounts, balances, amounts or memos.")]
    Bundle(BundleArgs),
}

/// `debug bundle`.
#[derive(Clone, Debug, Args)]
pub struct BundleArgs {
    /// Output file. Default: raftbank-debug-TIME.tar.gz.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    config: ConfigArgs,
}

pub async fn run(context: &mut Context, action: DebugAction) -> Result<(), Failure> {
    let DebugAction::Bundle(args) = action;
    bundle(context, args).await
}

async fn bundle(context: &mut Context, args: BundleArgs) -> Result<(), Failure> {
    let path = args.out.unwrap_or_else(default_name);
    // Created first, to fail early. `create_new` neither overwrites a file nor follows a link.
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path).map_err(|error| {
        let failure = Failure::usage("unwritable", format!("cannot create {}: {error}", path.display()));
        failure.hint("choose another path with --out FILE")
    })?;
    let view = HostView::gather(context, &args.config, context.timeout / 4).await;
    let mut parts = parts::gather(view, context.timeout / 2).await;
    for BundleFile { text, .. } in &mut parts {
        match text {
            Ok(text) => *text = truncate_part(without_private(text)),
            Err(why) => *why = without_private(why),
        }
    }
    parts.insert(0, BundleFile::new("MANIFEST.txt", Ok(manifest(&parts))));
    if let Err(error) = pack(file, &path, &parts) {
        // Leave no partial bundle.
        let _ = std::fs::remove_file(&path);
        return Err(Failure::internal(format!("cannot write {}: {error}", path.display())));
    }
    let rows: Vec<_> = parts
        .iter()
        .map(|BundleFile { name, text }| {
            json!({
                "name": name, "bytes": text.as_ref().map_or(0, String::len),
                "missing": text.as_ref().err(),
            })
        })
        .collect();
    let object = json!({ "file": path, "parts": rows });
    context.out.result(object, || format!("{}\n{}", path.display(), summary(&parts)));
    note(
        "review the bundle before sharing it: it names the cluster, hosts, members, users and directories, but \
         contains no private keys, salt, accounts or memos",
    );
    Ok(())
}

fn default_name() -> PathBuf {
    let time = utc_seconds(now_ms());
    PathBuf::from(format!("raftbank-debug-{}.tar.gz", time.replace([':', '-'], "")))
}

fn truncate_part(mut text: String) -> String {
    if text.len() > PART_BYTES_MAX {
        let end = (0..=PART_BYTES_MAX).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
        text.truncate(end);
        text.push_str("\n(truncated)\n");
    }
    text
}

fn summary(parts: &[BundleFile]) -> String {
    let width = parts.iter().map(|part| part.name.len()).max().unwrap_or(0);
    let line = |BundleFile { name, text }: &BundleFile| match text {
        Ok(text) => format!("  {name:<width$}  {} bytes", text.len()),
        Err(why) => format!("  {name:<width$}  missing: {}", why.replace('\n', " ")),
    };
    parts.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn manifest(parts: &[BundleFile]) -> String {
    format!(
        "Diagnostics collected by bankctl {} at {}.\n\
         Deliberately omitted: private keys, the salt, accounts, balances, amounts, memos, environment variable\n\
         values, and debug and trace log lines. Accounts, ids and amounts in messages are replaced with ‹›.\n\
         The cluster's name is included.\n\n{}\n",
        env!("CARGO_PKG_VERSION"),
        utc_seconds(now_ms()),
        summary(parts)
    )
}

/// Writes the archive. All files are in one directory, and private to their owner.
fn pack(file: File, path: &Path, parts: &[BundleFile]) -> io::Result<()> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let top_dir = name.strip_suffix(".tar.gz").filter(|name| !name.is_empty()).unwrap_or("raftbank-debug");
    let mtime = now().as_secs();
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for BundleFile { name, text } in parts {
        let Ok(text) = text else { continue };
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(mtime);
        archive.append_data(&mut header, format!("{top_dir}/{name}"), text.as_bytes())?;
    }
    let mut file = archive.into_inner()?.finish()?;
    file.flush()?;
    file.sync_all()
}
