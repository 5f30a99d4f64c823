//! The command line of `raftbank-relayd`.

use std::path::PathBuf;

use clap::Parser;

/// The default of `--config`.
pub const CONFIG_PATH: &str = "/etc/raftbank/relayd.toml";

const EXAMPLES: &str = "\
Examples:
  raftbank-relayd --config relayd.toml --check-config     validate the configuration and exit
  raftbank-relayd --config relayd.toml                    run the relay
  raftbank-relayd --new-secret > relay.secret             generate the cluster's shared secret
  bankctl partition set n1,n2/n3 --for 30s                isolate n3 for 30 seconds
  bankctl link delay 1s..5s                               delay each message by a random time

Exit codes:
  0  clean shutdown    1  internal error or port in use
  2  usage or configuration error, or socket in use

Signals: SIGTERM and SIGINT stop the relay; SIGHUP reloads [log] and reopens the log files.";

/// The raftbank relay: routes messages between nodes and can inject network faults.
#[derive(Clone, Debug, Parser)]
#[command(name = "raftbank-relayd", version, after_help = EXAMPLES)]
pub struct Args {
    /// The TOML configuration file. Environment variables override any key: RAFTBANK_RELAYD_LOG__LEVEL=debug sets
    /// `level` in `[log]`.
    #[arg(long, value_name = "FILE", default_value = CONFIG_PATH)]
    pub config: PathBuf,

    /// Print a new secret for relay.secret and exit. All relays and nodes of a cluster must share it.
    #[arg(long, conflicts_with = "check_config")]
    pub new_secret: bool,

    /// Validate the configuration, print a summary and exit.
    #[arg(long)]
    pub check_config: bool,
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::Args;

    #[test]
    fn the_command_line_is_consistent() {
        Args::command().debug_assert();
        let help = Args::command().render_long_help().to_string();
        assert!(help.contains("Examples:"), "{help}");
        assert!(help.contains("--check-config"), "{help}");
        let error = Args::try_parse_from(["raftbank-relayd", "--bogus"]).expect_err("unknown flag");
        assert_eq!(error.exit_code(), 2);
    }
}
