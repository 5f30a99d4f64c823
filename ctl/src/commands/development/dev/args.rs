//! The subcommands and flags of `bankctl dev`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use raftbank_client::money;
use raftbank_ledger::{Account, Asset, Engine, LEVEL_MAX};

use super::messages::Pair;
use super::options::{Accounts, GenesisOptions, Options};
use crate::args::{asset_definition, duration, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::DEV_DIR;
use crate::local::sockets::dev_dir_of;

/// Limit on `--accounts`.
const ACCOUNTS_MAX: usize = 1_000;
/// Limit on the length of `--token`.
const SECRET_BYTES_MAX: usize = 512;
/// The default of `--token`. Not `RAFTBANK_TOKEN`, in which applications keep real secrets.
const TOKEN_VARIABLE: &str = "BANKCTL_DEV_TOKEN";

/// The subcommands of `dev`.
#[derive(Clone, Debug, Subcommand)]
pub enum DevAction {
    /// Start relays, nodes and the web UI, and keep them running until Ctrl-C
    #[command(after_help = "\
Examples:
  bankctl dev up
  bankctl dev up --accounts alice:100,bob:100
  bankctl dev up --asset EUR --asset USD --accounts alice:12.50,kim:100:USD
  bankctl dev up --listen 127.0.0.1:8645 --token test
  bankctl dev up -n 5 --dir bank             # then: bankctl --socket bank/n1.sock status")]
    Up {
        #[command(flatten)]
        cluster: ClusterArgs,
        /// Do not restart processes that exit.
        #[arg(long)]
        no_restart: bool,
        /// Migrate a cluster of format 3 first. Its data is kept in DIR/format3.
        #[arg(long)]
        migrate: bool,
    },
    /// Write a cluster's files without starting it, and print the command for each terminal
    #[command(after_help = "\
Examples:
  bankctl dev init
  bankctl dev init --relays 1 --no-http --accounts alice:100,bob:100
  bankctl dev init --slow          # on a stopped cluster: keep its data, change its timers")]
    Init(ClusterArgs),
    /// Stop a running `dev up`, and keep its data
    #[command(after_help = "Example:\n  bankctl dev down")]
    Down {
        #[command(flatten)]
        dir: RunningDir,
    },
    /// Exit with 0 if the gateway reaches a leader that has a quorum, and otherwise with 1
    #[command(after_help = "Example:\n  bankctl dev health --timeout 3s")]
    Health {
        #[command(flatten)]
        dir: RunningDir,
    },
    /// Add a node and wait until it has caught up
    #[command(after_help = "Example:\n  bankctl dev add n4 --dir bank")]
    Add {
        /// The new node's name.
        node: String,
        /// Add a standby that replicates the ledger but does not vote.
        #[arg(long)]
        learner: bool,
        /// Start from this copy of one member's ranges/ and index/, instead of executing every block again.
        #[arg(long, value_name = "DIR")]
        from: Option<PathBuf>,
        #[command(flatten)]
        dir: RunningDir,
    },
    /// Kill a node with SIGKILL; it stays down until `dev start`
    #[command(after_help = "Example:\n  bankctl dev kill n2 && bankctl dev start n2")]
    Kill {
        /// The node, or `relay`, `relay2`, …, `http`.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
        #[command(flatten)]
        dir: RunningDir,
    },
    /// Start a node that is down
    #[command(after_help = "Example:\n  bankctl dev start n2 --dir bank")]
    Start {
        /// The node, or `relay`, `relay2`, …, `http`.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
        #[command(flatten)]
        dir: RunningDir,
    },
    /// Stream the messages between nodes
    #[command(after_help = "\
An index is a position in the log. Each term begins with a no-op record, so a block's index is above its height. A \
message that a partition or a cut link drops is marked. Under `link loss`, only the relay knows which ones are lost.

Examples:
  bankctl dev messages             # in another terminal: bankctl dev kill n1
  bankctl dev messages --between n1,n2 --for 10s")]
    Messages {
        /// Only messages between these two nodes.
        #[arg(long, value_name = "A,B", value_parser = pair)]
        between: Option<Pair>,
        /// Include heartbeats and messages identical to the previous one of their kind.
        #[arg(long)]
        all: bool,
        /// Exit after this long.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
        #[command(flatten)]
        dir: RunningDir,
    },
}

/// The flag of the commands that act on a running `dev up`.
#[derive(Clone, Debug, Args)]
pub struct RunningDir {
    /// The directory of the running `dev up`. Default: the cluster that --socket or BANKCTL_SOCKET selects, or else
    /// ./raftbank-dev.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl RunningDir {
    pub fn resolve(self, context: &Context) -> Result<PathBuf, Failure> {
        if let Some(dir) = self.dir {
            return Ok(dir);
        }
        let Some(selected) = context.sockets.first() else { return Ok(DEV_DIR.into()) };
        // The directory of a cluster that has never run has no sockets yet.
        if selected.extension().is_none_or(|extension| extension != "sock") {
            return Ok(selected.clone());
        }
        dev_dir_of(selected).ok_or_else(|| {
            let message =
                format!("{} is selected, but is not in a development cluster; add --dir DIR", selected.display());
            Failure::usage("no_dev_up", message)
        })
    }
}

/// The flags that `dev up` and `dev init` share.
#[derive(Clone, Debug, Args)]
pub struct ClusterArgs {
    /// Number of nodes, 1 to 7. Default for a new cluster: 3.
    #[arg(short, long, allow_hyphen_values = true, value_parser = number::<u8, 1, 7>)]
    nodes: Option<u8>,
    /// Number of relays, 1 to 3. Default for a new cluster: 2.
    #[arg(long, allow_hyphen_values = true, value_parser = number::<u8, 1, 3>)]
    relays: Option<u8>,
    /// The cluster's directory. If it already contains a cluster, that cluster is resumed.
    #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
    pub dir: PathBuf,
    /// An asset of a new ledger, such as EUR (2 decimals) or GOLD:0 (none). Can be repeated. Default: no assets,
    /// amounts in whole units.
    #[arg(long = "asset", value_name = "CODE[:DECIMALS]", value_parser = asset_definition)]
    assets: Vec<Asset>,
    /// Initial accounts and balances of a new ledger. The asset defaults to the first --asset.
    #[arg(long, value_name = "NAME:AMOUNT[:ASSET],…", value_parser = accounts)]
    accounts: Option<Accounts>,
    /// Time zone of a new ledger, such as Europe/Berlin. Default: none, which means days in UTC.
    #[arg(long, value_name = "ZONE", value_parser = raftbank_os::zone::checked_name)]
    time_zone: Option<String>,
    /// Consensus engine of a new cluster: raft (the default) or paxos.
    #[arg(long)]
    engine: Option<Engine>,
    /// Initial feature level of a new cluster. Default: the latest. Use 1 to try `upgrade finalize`.
    #[arg(long, allow_hyphen_values = true, value_parser = number::<u8, 1, { LEVEL_MAX as _ }>)]
    level: Option<u8>,
    /// The gateway's address; port 0 takes any free one. It has no TLS. Default: 127.0.0.1, on the previous port
    /// if that is free.
    #[arg(long, value_name = "ADDRESS:PORT", value_parser = address, overrides_with = "listen")]
    listen: Option<SocketAddr>,
    /// The secret of the gateway's token, which gets every right. Default: $BANKCTL_DEV_TOKEN, or else the
    /// previous token, or else a random one without the role force.
    #[arg(long, value_name = "SECRET", allow_hyphen_values = true, value_parser = secret)]
    token: Option<String>,
    /// Leave out the gateway (HTTP API and web UI).
    #[arg(long, conflicts_with_all = ["listen", "token"])]
    no_http: bool,
    /// Use timers that tolerate message delays of several seconds.
    #[arg(long)]
    slow: bool,
}

impl ClusterArgs {
    pub fn options(&self) -> Result<Options, Failure> {
        let Self { nodes, relays, assets, accounts, time_zone, engine, level, listen, token, no_http, slow, .. } =
            self.clone();
        let accounts = accounts.unwrap_or_default();
        let genesis = GenesisOptions { assets, accounts, time_zone, engine, level: level.map(u32::from) };
        let http = !no_http;
        let token = if token.is_none() && http { token_from_environment()? } else { token };
        Ok(Options { nodes, relays, genesis, http, listen, token, slow, ..Options::default() })
    }
}

/// The default of `--token`. If clap read the variable, it would conflict with `--no-http`.
fn token_from_environment() -> Result<Option<String>, Failure> {
    let parsed = std::env::var_os(TOKEN_VARIABLE).map(|value| secret(&value.to_string_lossy()));
    parsed.transpose().map_err(|why| Failure::usage("bad_argument", format!("{TOKEN_VARIABLE}: {why}")))
}

/// Parses `--token`. The secret must fit into an `Authorization` header and the web UI's cookie.
fn secret(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text.is_empty() || text.starts_with("--") {
        return Err("the secret is missing".to_owned());
    }
    if text.len() > SECRET_BYTES_MAX || !text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b';') {
        return Err(format!("a secret has up to {SECRET_BYTES_MAX} ASCII characters, without spaces or semicolons"));
    }
    Ok(text.to_owned())
}

/// Parses `--listen`.
fn address(text: &str) -> Result<SocketAddr, String> {
    let text = text.strip_prefix("localhost:").map_or_else(|| text.to_owned(), |port| format!("127.0.0.1:{port}"));
    let expected = "expected an IP address and a port, such as 127.0.0.1:8645, 0.0.0.0:8645 or [::1]:8645";
    text.parse().map_err(|_| expected.to_owned())
}

/// Parses `--accounts`.
fn accounts(text: &str) -> Result<Accounts, String> {
    let mut accounts = Accounts::new();
    for word in text.split(',') {
        let missing = || format!("expected an account and an amount, such as alice:100 or alice:100:EUR, not {word:?}");
        let (rest, last) = word.rsplit_once(':').ok_or_else(missing)?;
        let (name, balance, asset) = match rest.rsplit_once(':') {
            Some((name, balance)) if last.starts_with(|c: char| c.is_ascii_uppercase()) => (name, balance, Some(last)),
            _ => (rest, last, None),
        };
        let name = Account::parse(name).map_err(|error| error.to_string())?;
        // Zero is a valid initial balance, although not a valid amount.
        if balance != "0" {
            money::check(balance).map_err(|failure| failure.message)?;
        }
        if name.is_world() {
            return Err("the account world is built in; it funds the other accounts' initial balances".to_owned());
        }
        if accounts.insert(name.clone(), (balance.to_owned(), asset.map(str::to_owned))).is_some() {
            return Err(format!("{name} is listed twice"));
        }
    }
    match accounts.len() {
        0..=ACCOUNTS_MAX => Ok(accounts),
        _ => Err(format!("at most {ACCOUNTS_MAX} initial accounts are allowed; create more with bankctl open")),
    }
}

/// Parses two distinct node names.
fn pair(text: &str) -> Result<Pair, String> {
    match text.split_once(',') {
        Some((one, other)) if one != other && !other.contains(',') => Ok([one.to_owned(), other.to_owned()]),
        _ => Err("expected two different nodes, such as n1,n2".to_owned()),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{accounts, address, pair, secret};
    use crate::args::asset_definition as asset;

    #[test]
    fn initial_accounts_are_parsed() {
        let found = accounts("alice:100,a:b:0").unwrap();
        let found: Vec<_> = found.iter().map(|(name, (balance, _))| (name.as_str(), balance.as_str())).collect();
        assert_eq!(found, [("a:b", "0"), ("alice", "100")]);
        let found = accounts("a:b:1.50:EUR").unwrap();
        assert_eq!(found.into_values().next(), Some(("1.50".to_owned(), Some("EUR".to_owned()))));
        assert_eq!(["EUR", "GOLD:0"].map(|text| asset(text).unwrap().decimals()), [2, 0]);
        assert!(asset("EUR:x").is_err());
        assert!(asset("eur").is_err());
        for (text, why) in [
            ("", "an account and an amount"),
            ("alice", "an account and an amount"),
            ("alice:1,", "an account and an amount"),
            ("al ice:1", "an account name"),
            ("alice:-1", "must be positive"),
            ("alice:1,5", "alice:1"),
            ("alice:1,alice:2", "alice is listed twice"),
            ("world:1", "built in"),
            (&(0..1_001).map(|at| format!("a{at}:1")).collect::<Vec<_>>().join(","), "at most 1000"),
        ] {
            let message = accounts(text).unwrap_err();
            assert!(message.contains(why), "{text:.40}: {message}");
        }
    }

    #[test]
    fn simple_secrets_and_addresses_are_accepted() {
        for text in ["x", "dev", "p@ss:w0rd!", "-a_b", "c2VjcmV0+/==", "test\r\n"] {
            assert_eq!(secret(text).unwrap(), text.trim());
        }
        for text in ["", " ", "--slow", "a b", "a;b", "a\nb", "é", &"x".repeat(513)] {
            assert!(secret(text).is_err(), "{text}");
        }
        assert_eq!(address("localhost:80").unwrap(), address("127.0.0.1:80").unwrap());
        for text in ["8645", ":8645", "127.0.0.1", "127.0.0.1:65536", "http://127.0.0.1:80"] {
            assert!(address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn pair_needs_two_distinct_nodes() {
        assert_eq!(pair("n1,n2").unwrap(), ["n1", "n2"]);
        for text in ["", "n1", "n1,n1", "n1,n2,n3"] {
            assert!(pair(text).is_err(), "{text}");
        }
    }
}
