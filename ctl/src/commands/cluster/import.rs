//! `import`: creates a node's data directory from an export.

use std::path::{Path, PathBuf};

use clap::Args;

use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::raftbankd;
use crate::output::note;

/// `import`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Every block is re-executed during the import. Block 0 must match the genesis file, and the data directory must not exist.
A single-node cluster can start from the result directly. In a larger cluster, import the same export on every member: \
peers that were not imported reject an imported node.

Examples:
  bankctl import chain.jsonl --config /etc/raftbank/raftbankd.toml
  zcat chain.jsonl.gz | bankctl import - --config n1.toml")]
pub struct ImportArgs {
    /// A full export from `bankctl export`, or `-` for standard input.
    file: PathBuf,
    /// The node's configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

pub fn run(context: &Context, args: ImportArgs) -> Result<(), Failure> {
    let file = if files::is_stdin(&args.file) { Path::new("/dev/stdin") } else { &args.file };
    let arguments = ["--config".as_ref(), args.config.as_os_str(), "--import".as_ref(), file.as_os_str()];
    raftbankd::run(context.out, &arguments, "not_imported")?;
    if !context.out.is_json() {
        note("a single-node cluster can start now; in a larger cluster, import the same export on every member first");
    }
    Ok(())
}
