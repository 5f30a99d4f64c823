//! `import`: creates a node's data directory from an export.

use std::path::{Path, PathBuf};

use clap::Args;

use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::local::raftbankd;

/// `import`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Re-executes every block into a new data directory, never over an existing one. As after `bankctl restore`, the node \
becomes the only member of a cluster with a new identity. Import on one machine only, and add the others with \
`bankctl cluster add`. It needs no genesis file and none of the old keys.

Examples:
  bankctl import chain.jsonl --config /etc/raftbank/raftbankd.toml
  zcat chain.jsonl.gz | bankctl import - --config n1.toml")]
pub struct ImportArgs {
    /// A full export from `bankctl export`, or `-` for standard input.
    file: PathBuf,
    /// The node's configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Import on another of the export's voters than the first. Make sure that no other machine imports.
    #[arg(long)]
    force: bool,
}

pub fn run(context: &Context, args: ImportArgs) -> Result<(), Failure> {
    let file = if files::is_stdin(&args.file) { Path::new("/dev/stdin") } else { &args.file };
    let mut arguments = vec!["--config".as_ref(), args.config.as_os_str(), "--import".as_ref(), file.as_os_str()];
    if args.force {
        arguments.push("--force".as_ref());
    }
    raftbankd::run(context.out, &arguments, "not_imported")
}
