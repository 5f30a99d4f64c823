//! The command line of `raftbankd`.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};

use crate::verify::ExpectedCheckpoint;

/// The default of `--config`.
pub const CONFIG_PATH: &str = "/etc/raftbank/raftbankd.toml";

const EXAMPLES: &str = "\
Examples:
  raftbankd --config n1.toml --check-config     validate the configuration
  raftbankd --new-key                           create this machine's private key
  raftbankd --key                               print this machine's public key
  raftbankd --config n1.toml                    run the node
  raftbankd --verify /var/lib/raftbank/n1       verify a stopped node's ledger (read-only)
  RAFTBANKD_LOG__LEVEL=debug raftbankd --config n1.toml

To make a member, use `bankctl cluster new`, `cluster add` or `cluster recover`, and then `bankctl cluster install`.

Exit codes:
  0  success    1  internal error, or data directory in use
  2  usage or configuration error; data directory missing or owned by another node
  6  corruption detected    7  disk write or sync failed

Signals: SIGTERM and SIGINT shut down cleanly; SIGHUP reloads the log level and reopens the logs.";

/// Run one node of a raftbank cluster, a replicated and verifiable double-entry ledger.
#[derive(Clone, Debug, Parser)]
#[command(name = "raftbankd", version, after_help = EXAMPLES)]
pub struct Args {
    /// TOML configuration file. Environment variables override any key: RAFTBANKD_NODE__ID=n1 sets `id` in `[node]`.
    #[arg(long, value_name = "FILE", default_value = CONFIG_PATH)]
    pub config: PathBuf,

    /// Validate the configuration and the genesis file, print a summary, and exit.
    #[arg(long, groups = ["action", "printing"])]
    pub check_config: bool,

    /// Generate a private key in node.key, print its public key as --key does, and exit. Previous keys stay in the file,
    /// so the node keeps working until the new one is registered (`bankctl member rekey`).
    #[arg(long, group = "action")]
    pub new_key: bool,

    /// Print this machine's public key as a line for the genesis file, and exit.
    #[arg(long, group = "action")]
    pub key: bool,

    /// Create the data directory from the genesis file or a join file, and exit. Fails if it already contains data,
    /// or if this machine has used that file before.
    #[arg(long, group = "action")]
    pub init: bool,

    /// The join file printed by `bankctl member add`.
    #[arg(long, value_name = "FILE", group = "adopting", requires = "init", conflicts_with_all = actions_except("init"))]
    pub join: Option<PathBuf>,

    /// With --join or --restore: start from this copy of one member's ranges/ and index/, instead of executing every
    /// block again. The copy is checked first, and is never changed.
    #[arg(long, value_name = "DIR", requires = "adopting")]
    pub from: Option<PathBuf>,

    /// Replay every block in a stopped node's data directory and check the results against those recorded.
    #[arg(long, value_name = "DIR", groups = ["action", "printing"])]
    pub verify: Option<PathBuf>,

    /// A checkpoint that `--verify` must find in the chain, given as log tree size and root hash.
    #[arg(long, value_name = "SIZE:ROOT", requires = "verify", conflicts_with_all = actions_except("verify"),
        value_parser = against)]
    pub against: Option<ExpectedCheckpoint>,

    /// Create the data directory from a complete export, as the only member of a cluster with a new identity, and exit.
    /// `bankctl import` runs this.
    #[arg(long, value_name = "FILE", groups = ["action", "printing", "forceable"])]
    pub import: Option<PathBuf>,

    /// Create the data directory from a backup, as the only member of a cluster with a new identity, and exit.
    /// `bankctl restore` runs this.
    #[arg(long, value_name = "DIR", groups = ["action", "printing", "adopting"])]
    pub restore: Option<PathBuf>,

    /// Restore only up to this block.
    #[arg(long, value_name = "HEIGHT", requires = "restore", conflicts_with_all = actions_except("restore"))]
    pub to_height: Option<u64>,

    /// Restore only the blocks made up to this Unix time in milliseconds.
    #[arg(long, value_name = "TIME", requires = "restore", conflicts_with_all = actions_except("restore"),
        conflicts_with = "to_height")]
    pub to_time_ms: Option<u64>,

    /// Restore only if this keys file vouches for the backup.
    #[arg(long, value_name = "FILE", requires = "restore", conflicts_with_all = actions_except("restore"))]
    pub keys: Option<PathBuf>,

    /// Only re-execute the backup in a temporary directory, and report. Reads no configuration.
    #[arg(long, requires = "restore", conflicts_with_all = actions_except("restore"))]
    pub dry_run: bool,

    /// Create the data directory from a stopped node's directory or an export of format 3, and exit. The result is a
    /// cluster of one, which the other members join. Read the procedure first (migration.md).
    #[arg(long, value_name = "OLD", groups = ["action", "printing"])]
    pub migrate: Option<PathBuf>,

    /// With `--migrate`: only verify the old chain's hashes and print where it ends. Needs no configuration.
    #[arg(long, requires = "migrate", conflicts_with_all = actions_except("migrate"))]
    pub inspect: bool,

    /// With `--migrate`: a checkpoint file that the old chain must contain.
    #[arg(long, value_name = "FILE", requires = "migrate", conflicts_with_all = actions_except("migrate"))]
    pub checkpoint: Option<PathBuf>,

    /// After permanent quorum loss, force a new cluster with a new identity and this stopped node as its only member, and
    /// exit. Refuses while the old cluster has a leader. On a packaged node, use `bankctl cluster recover` instead.
    #[arg(long, groups = ["action", "forceable"])]
    pub refound: bool,

    /// With `--refound`: proceed although the old cluster still has a leader, this member was removed, a relay serves
    /// another cluster, or the relays' secret or addresses are missing. Both ledgers can then accept payments.
    /// With `--import`: import on another of the export's voters than the first.
    #[arg(long, requires = "forceable", conflicts_with_all = actions_except("refound").filter(|it| *it != "import"))]
    pub force: bool,

    /// Internal: does the job that `bankctl cluster` has recorded, and writes its result into that record.
    #[arg(long, hide = true)]
    pub job: bool,

    /// Internal: prints a failure as JSON on standard output.
    #[arg(long, hide = true)]
    pub json_failure: bool,

    /// Internal: prints what `bankctl cluster recover` must know about this stopped member.
    #[arg(long, hide = true, group = "action")]
    pub survivor_report: bool,

    /// Rewrite this stopped node's damaged or missing sealed log ranges from its index, and exit. A running node does so
    /// by itself.
    #[arg(long, group = "action")]
    pub repair: bool,

    /// Print the contents of a stopped node's data directory as JSON lines, without modifying it.
    #[arg(long, value_name = "DIR", group = "action")]
    pub dump: Option<PathBuf>,

    /// Output format of the actions that report a result, such as `--verify`.
    #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "table", requires = "printing")]
    pub output: Output,
}

/// Returns the flags that an option of one action conflicts with. `requires` is not enough: clap waives it if another
/// action is present.
fn actions_except(own: &'static str) -> impl Iterator<Item = &'static str> {
    ["check_config", "new_key", "key", "init", "verify", "import", "restore", "migrate", "refound", "repair", "dump"]
        .into_iter()
        .chain(["survivor_report"])
        .filter(move |action| *action != own)
}

/// Reads `SIZE:ROOT`.
fn against(text: &str) -> Result<ExpectedCheckpoint, String> {
    let parts = text.split_once(':').and_then(|(size, root)| Some((size.parse().ok()?, root.parse().ok()?)));
    let (size, root) = parts.ok_or("expected SIZE:ROOT, a tree size and a root hash of 64 hexadecimal digits")?;
    Ok(ExpectedCheckpoint { size, root })
}

/// How a result is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable text.
    #[default]
    Table,
    /// One JSON object.
    Json,
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::{Args, Output};

    #[test]
    fn command_line_is_consistent() {
        Args::command().debug_assert();
    }

    #[test]
    fn help_has_examples() {
        let help = Args::command().render_long_help().to_string();
        assert!(help.contains("Examples:"), "{help}");
        assert!(help.contains("--join"), "{help}");
    }

    #[test]
    fn actions_exclude_each_other() {
        let args = Args::try_parse_from(["raftbankd", "--init", "--join", "f"]).expect("the one pair");
        assert!(args.init);
        assert!(args.join.is_some());
        for other in [&["--check-config"][..], &["--verify", "d"], &["--import", "f"], &["--dump", "d"], &["--key"]] {
            let line = ["raftbankd", "--init"].into_iter().chain(other.iter().copied());
            assert!(Args::try_parse_from(line).is_err(), "{other:?}");
        }
        assert!(Args::try_parse_from(["raftbankd", "--join", "f"]).is_err());
        for action in ["--init", "--refound", "--check-config"] {
            assert!(Args::try_parse_from(["raftbankd", action, "--from", "d"]).is_err(), "{action}");
        }
        let error = Args::try_parse_from(["raftbankd", "--bogus"]).expect_err("unknown flag");
        assert_eq!(error.exit_code(), 2);
    }

    #[test]
    fn output_requires_an_action_with_a_result() {
        assert!(Args::try_parse_from(["raftbankd", "-o", "json"]).is_err());
        assert!(Args::try_parse_from(["raftbankd", "--init", "-o", "json"]).is_err());
        assert!(Args::try_parse_from(["raftbankd", "--import", "f", "--verify", "d"]).is_err());
        let args = Args::try_parse_from(["raftbankd", "--import", "f", "-o", "json"]).expect("valid");
        assert_eq!(args.output, Output::Json);
        let args = Args::try_parse_from(["raftbankd", "--verify", "d", "-o", "json"]).expect("valid");
        assert_eq!(args.output, Output::Json);
    }
}
