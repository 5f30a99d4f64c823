//! The command line of `raftbank-httpd`.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::rights::Role;

/// Where the configuration is looked for when `--config` is not given.
pub const CONFIG_PATH: &str = "/etc/raftbank/httpd.toml";

const EXAMPLES: &str = "\
Examples:
  raftbank-httpd token add shop --role pay --account shop     a token for a program that pays from one account
  raftbank-httpd token list                                   who has a token, and what it allows
  raftbank-httpd --config httpd.toml --check-config           say what is wrong with the configuration, change nothing
  raftbank-httpd --config httpd.toml                          serve

Exit codes:
  0  stopped as asked    1  internal error; port in use    2  wrong usage or configuration    7  a full or failed disk

Signals: SIGTERM and SIGINT stop; SIGHUP reads tokens, certificate and [log] again.";

const ROLES: &str = "\
Roles, of which a token can have several. All but `metrics` also read the token's accounts (without --account: all).
  metrics  read /metrics and nothing else; every other role includes it
  read     balances, statements and events
  pay      pay from the accounts, refund what they were paid, and open or reopen accounts
  cash     pay money in and out of the bank, through the account `world`
  approve  post or void what somebody else has held for four eyes, payouts and top-ups included
  audit    read everything, whatever accounts the token is limited to
  operate  open accounts with an overdraft; the switchboard of a development cluster

Examples:
  raftbank-httpd token add shop --role pay --account shop --account 'shop:*' --up-to 500 --ids shop:
  raftbank-httpd token add till-2 --role cash --up-to 1000
  raftbank-httpd token add prometheus --role metrics";

/// HTTP, metrics and a page to look at, in front of the nodes of a raftbank.
#[derive(Clone, Debug, Parser)]
#[command(name = "raftbank-httpd", version, after_help = EXAMPLES)]
pub struct Args {
    /// The configuration, in TOML. Each key can be overridden: RAFTBANK_HTTPD_HTTP__LISTEN=127.0.0.1:8080 sets `listen` of
    /// `[http]`.
    #[arg(long, global = true, value_name = "FILE", default_value = CONFIG_PATH)]
    pub config: PathBuf,

    /// Validate the configuration, print what it says, and exit.
    #[arg(long)]
    pub check_config: bool,

    /// What to do in place of serving.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// What to do in place of serving.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Make, list and revoke the tokens that programs and people identify themselves with.
    #[command(subcommand)]
    Token(TokenCommand),
}

/// `token`.
#[derive(Clone, Debug, Subcommand)]
pub enum TokenCommand {
    /// Make a token and print it, once: only its SHA-256 is kept.
    #[command(after_help = ROLES)]
    Add(AddArgs),
    /// Give a token a new secret and print it. The old one works until you say `--end-old`.
    Renew {
        /// Its name.
        name: String,
        /// Nobody uses the old secret any more: end it. No new one is made.
        #[arg(long)]
        end_old: bool,
    },
    /// List the tokens, without their secrets.
    List,
    /// Take a token back. Within half a second nobody is served for it any more, and its open streams end.
    Revoke {
        /// Its name.
        name: String,
    },
}

/// `token add`.
#[derive(Clone, Debug, clap::Args)]
pub struct AddArgs {
    /// Who gets it. The bank keeps this name with each request as its author: 1–64 of a-z A-Z 0-9 . _ : -
    pub name: String,
    /// What it may do; several with commas between them.
    #[arg(long = "role", value_enum, required = true, value_delimiter = ',', value_name = "ROLE")]
    pub roles: Vec<Role>,
    /// Only for this account; may be given several times. `shop:*` are all that begin with `shop:`. If not given: all.
    #[arg(long = "account", value_name = "NAME")]
    pub accounts: Vec<String>,
    /// The most that one request may move, in whatever asset; linked transfers are added up. A larger single payment can
    /// still be held for four eyes.
    #[arg(long, value_name = "AMOUNT")]
    pub up_to: Option<String>,
    /// Its requests have ids that begin so, and nobody else's do: then nobody can take an id that it will need.
    #[arg(long, value_name = "PREFIX")]
    pub ids: Option<String>,
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::Args;

    #[test]
    fn the_command_line_is_consistent() {
        Args::command().debug_assert();
        let help = Args::command().render_long_help().to_string();
        assert!(help.contains("Examples:") && help.contains("--check-config"), "{help}");
        assert_eq!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x"]).expect_err("no role").exit_code(), 2);
        assert!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x", "--role", "pay,cash"]).is_ok());
    }
}
