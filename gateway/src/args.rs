//! The command line of `raftbank-httpd`.

use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueEnum};

use crate::rights::Role;

/// The default of `--config`.
pub const CONFIG_PATH: &str = "/etc/raftbank/httpd.toml";

const EXAMPLES: &str = "\
Examples:
  raftbank-httpd token add shop --role pay --account shop     create a token for one account
  raftbank-httpd token list                                   list tokens and their permissions
  raftbank-httpd --config httpd.toml --check-config           validate the configuration and exit
  raftbank-httpd --config httpd.toml                          run the gateway

Exit codes:
  0  clean shutdown    1  internal error or port in use    2  usage or configuration error
  7  disk full or failed
  `token` also has: 3  refused    4  no quorum or no node    5  outcome unknown

Signals: SIGTERM and SIGINT shut down cleanly; SIGHUP reloads the tokens, certificate, [witness] and [log].";

const SUBMISSION_KEY: &str = "\
Set witness.keys to the cluster's keys file first. The private key is stored in witness.submission_key; copy that file to
every gateway that submits. The key stays valid when members change, but not after a restore or --refound.

Example:
  raftbank-httpd submission-key > registration.txt     send this to each witness's operator";

const ROLES: &str = "\
A token can have several roles. Every role except `metrics` can also read the token's accounts.
  metrics  read /metrics and nothing else; every other role includes this right
  read     read balances, statements and events
  spend    for a customer or seller: pay from the accounts, and refund payments they received;
           capture, adjust and void the token's own holds, and void incoming holds
  pay      for your own services: pay from the accounts, and refund payments they received;
           capture, adjust and void their holds; set value dates; open and reopen accounts
  cash     deposit and withdraw money, through the `world` account
  approve  capture, lower or void four-eyes holds that another token created, including
           payouts and top-ups
  audit    read everything, regardless of --account
  operate  set overdrafts; freeze, close and annotate accounts; close and reopen periods;
           attest totals; use a development cluster's fault controls
  force    with pay or cash: force a transfer or refund, which may overdraw an account and
           ignores a freeze

Examples:
  raftbank-httpd token add shop --role pay --account shop --account 'shop:*' --up-to 500 --ids shop:
  raftbank-httpd token add ada --role spend --account customer:ada --up-to 500:EUR --up-to 80000:JPY --ids ada:
  raftbank-httpd token add kim --role spend --account promo:kim --account cash:kim --payee 'merchant:*' --ids kim:
  raftbank-httpd token add till-2 --role cash --up-to 1000 --expires 90d
  raftbank-httpd token add prometheus --role metrics";

/// HTTP gateway for a raftbank cluster: JSON API, Prometheus metrics and web UI.
#[derive(Clone, Debug, Parser)]
#[command(name = "raftbank-httpd", version, after_help = EXAMPLES)]
pub struct Args {
    /// Configuration file (TOML). Environment variables override its keys: RAFTBANK_HTTPD_HTTP__LISTEN=127.0.0.1:8080
    /// sets `listen` in `[http]`.
    #[arg(long, global = true, value_name = "FILE", default_value = CONFIG_PATH)]
    pub config: PathBuf,

    /// Validate the configuration, print a summary, and exit.
    #[arg(long)]
    pub check_config: bool,

    /// A subcommand to run instead of the server.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// A subcommand to run instead of the server.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Create, list, renew, revoke and import API tokens.
    #[command(subcommand)]
    Token(TokenCommand),
    /// Print the origin and the public key to register with witnesses. Creates the key if it does not exist.
    #[command(after_help = SUBMISSION_KEY)]
    SubmissionKey,
}

/// `token`.
#[derive(Clone, Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token and print its secret. The secret is shown only once; only its SHA-256 hash is stored.
    #[command(after_help = ROLES)]
    Add(AddArgs),
    /// Rotate a token's secret and print the new one. The old secret stays valid until you pass `--end-old`, which
    /// you must do before the next rotation.
    Renew {
        /// Name of the token.
        name: String,
        /// Revoke the old secret to finish a rotation. Does not create a new one.
        #[arg(long)]
        end_old: bool,
        /// When the new secret expires, as in `token add`. Default: when the old one does.
        #[arg(long, value_name = "WHEN", conflicts_with = "end_old")]
        expires: Option<String>,
    },
    /// List the tokens, without their secrets. Exits with 2 if an entry is invalid.
    List {
        /// List the tokens that this machine knows, which needs no quorum.
        #[arg(long)]
        local: bool,
    },
    /// Revoke a token, and end its event streams and web sessions. A revocation is final, and takes effect at every
    /// connected gateway within a second. Without a quorum, it takes effect only on this machine, and the command
    /// fails.
    Revoke {
        /// Name of the token.
        name: String,
        /// Only remove it from this machine's tokens file. Gateways with a copy of that file still accept it.
        #[arg(long)]
        local: bool,
    },
    /// Move the tokens of this machine's file to the cluster, keeping their secrets, and have this gateway use cluster
    /// tokens.
    Import,
}

/// `token add`.
#[derive(Clone, Debug, clap::Args)]
pub struct AddArgs {
    /// Name of the token, recorded in the ledger as the author of its requests: 1–64 characters of a-z A-Z 0-9 . _ : -
    pub name: String,
    /// Roles to grant, separated by commas.
    #[arg(long = "role", value_enum, required = true, value_delimiter = ',', value_name = "ROLE")]
    pub roles: Vec<Role>,
    /// Restrict the token to this account (repeatable). `shop:*` matches every name that starts with `shop:`. The
    /// token sees only the steps of a request that touch its accounts. Default: all accounts. Required with
    /// `--role spend`.
    #[arg(long = "account", value_name = "NAME")]
    pub accounts: Vec<String>,
    /// Let the token pay, refund or hold money only for this account (repeatable), with prefixes as in `--account`.
    /// Its own accounts are not implied; `world` allows withdrawals. Default: any payee.
    #[arg(long = "payee", value_name = "NAME")]
    pub payees: Vec<String>,
    /// Maximum amount per request (repeatable): `500:EUR` for one asset, or `500` for every asset without a limit of
    /// its own. An asset that no limit applies to is refused. The steps of a request are summed. A larger payment,
    /// unless it is a refund, can still be submitted as a four-eyes hold.
    #[arg(long, value_name = "AMOUNT[:ASSET]")]
    pub up_to: Vec<String>,
    /// Reserve request ids with this prefix: the token must use it, and no other token can. Required with
    /// `--role spend`.
    #[arg(long, value_name = "PREFIX")]
    pub ids: Option<String>,
    /// Let the token expire: after a duration (90d, 12h, 30min, 6months), at a time (2027-03-31T18:00Z), or at the end
    /// of a UTC day (2027-03-31). Default: never.
    #[arg(long, value_name = "WHEN")]
    pub expires: Option<String>,
    /// Accept input that would otherwise be rejected as a likely mistake.
    #[arg(long, value_enum, value_name = "FORM")]
    pub allow: Option<Allow>,
    /// Keep the token in this machine's tokens file, so that only this gateway accepts it. Needs no quorum.
    #[arg(long)]
    pub local: bool,
    /// For `bankctl dev up --token`: a file with the secret. Hidden, because a fast hash protects only random secrets.
    #[arg(long, hide = true, value_name = "FILE")]
    pub dev_secret_file: Option<PathBuf>,
}

/// The values of `token add --allow`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Allow {
    /// Prefixes that do not end at a separator, such as `cust:1*`, which also matches `cust:10`.
    PartialPrefixes,
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::Args;

    #[test]
    fn command_line_is_consistent() {
        Args::command().debug_assert();
        let help = Args::command().render_long_help().to_string();
        assert!(help.contains("Examples:"), "{help}");
        assert!(help.contains("--check-config"), "{help}");
        assert_eq!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x"]).expect_err("no role").exit_code(), 2);
        assert!(Args::try_parse_from(["raftbank-httpd", "token", "add", "x", "--role", "pay,cash"]).is_ok());
    }
}
