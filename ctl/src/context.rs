//! What every command needs: the way to the node and to the relay, and where results go.

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::{Duration, Instant};

use clap::Args;
use raftbank_client::api::When;
use raftbank_client::{ApiError, NodeClient, RelayClient};
use tokio::time::timeout;

use crate::args::{Format, duration};
use crate::local::sockets;
use crate::output::{Out, note, waiting};

/// How long a command waits if nobody says so, and the bank's timers are quick.
const TIMEOUT: Duration = Duration::from_secs(5);
/// After this time people see that an answer is still waited for.
pub const SOON: Duration = Duration::from_secs(1);

/// The flags of all commands.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct Options {
    /// The node's Unix socket. Repeat the flag to fail over when a node does not respond or has no leader. Default: the
    /// colon-separated list in BANKCTL_SOCKET, then the local node (/run/raftbank/raftbankd.sock), then local
    /// raftbankd@ instances, then the cluster in ./raftbank-dev.
    #[arg(long = "socket", global = true, value_name = "PATH")]
    pub sockets: Vec<PathBuf>,

    /// The relay's Unix socket, used by `partition` and `link`. If repeated, the first that responds is used. Default:
    /// BANKCTL_RELAY_SOCKET, then the socket next to the node's.
    #[arg(long = "relay-socket", global = true, value_name = "PATH")]
    pub relay_sockets: Vec<PathBuf>,

    /// Output format.
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT", default_value = "table")]
    pub output: Format,

    /// Format CSV for spreadsheets: add a UTF-8 byte order mark, and prefix an apostrophe to ids, names and memos that
    /// would otherwise be read as numbers or dates.
    #[arg(long, global = true)]
    pub excel: bool,

    /// Act on behalf of this user. Allowed only for root, for the node's own user, and in a development cluster.
    #[arg(long, global = true, value_name = "NAME")]
    pub by: Option<String>,

    /// Request timeout, such as 30s or 500ms. Default: 5s, or longer if the cluster is configured with slow timers.
    #[arg(long, global = true, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
}

/// What every command needs.
#[derive(Clone, Debug)]
pub struct Context {
    /// The way to the node.
    pub node: NodeClient,
    /// The way to the relay.
    pub relay: RelayClient,
    /// Where results go.
    pub out: Out,
    /// How long a command waits. For an answer of the bank that is `node.timeout()`.
    pub timeout: Duration,
    /// In whose name the user asks.
    pub by: Option<String>,
    /// The nodes that the user has named.
    pub sockets: Vec<PathBuf>,
    /// The node that is asked if all are well.
    first: PathBuf,
}

impl Context {
    /// As the flags say. Nothing is connected yet.
    pub fn new(options: Options) -> Self {
        let Options { sockets, relay_sockets, output, excel, by, timeout } = options;
        if excel {
            crate::csv::for_excel();
        }
        let named = |sockets: Vec<PathBuf>, name| if sockets.is_empty() { from_environment(name) } else { sockets };
        let (sockets, relay_sockets) = (named(sockets, "BANKCTL_SOCKET"), named(relay_sockets, "BANKCTL_RELAY_SOCKET"));
        let root = Path::new("/");
        let nodes = if sockets.is_empty() { sockets::nodes(root, Path::new("")) } else { sockets.clone() };
        let relays = if relay_sockets.is_empty() { sockets::relays(&nodes[0], root) } else { relay_sockets };
        let (first, limit) = (nodes[0].clone(), timeout.unwrap_or(TIMEOUT));
        let node = NodeClient::of_any(nodes, limit);
        let node = by.as_ref().map_or(node.clone(), |by| node.on_behalf_of(by));
        Self {
            node: if timeout.is_none() { node.paced() } else { node },
            relay: RelayClient::of_any(relays, limit),
            out: Out::new(output),
            timeout: limit,
            by,
            sockets,
            first,
        }
    }

    /// The context of one line of the shell. Its output format stays the shell's, which programs parse.
    pub fn overridden_by(&self, line: Options) -> Self {
        let mut context = self.clone();
        let Options { sockets, relay_sockets, by, timeout, output: _, excel: _ } = line.clone();
        if !sockets.is_empty() {
            let (by, timeout) = (self.by.clone(), Some(self.node.timeout()));
            context = Self { out: self.out, ..Self::new(Options { by, timeout, excel: false, ..line }) };
        } else if !relay_sockets.is_empty() {
            context.relay = RelayClient::of_any(relay_sockets, self.timeout);
        }
        if let Some(by) = by {
            (context.node, context.by) = (context.node.on_behalf_of(&by), Some(by));
        }
        if let Some(timeout) = timeout {
            (context.node, context.relay) = (context.node.within(timeout), context.relay.within(timeout));
            context.timeout = timeout;
        }
        context
    }

    /// Says who answered for itself alone, if it was not the first that was meant.
    pub async fn say_who(&self) {
        let socket = self.node.socket().await;
        if socket != self.first {
            note(&format!("served by {} instead of {}", socket.display(), self.first.display()));
        }
    }

    /// The context for a report that ends at `until`, or now, once the node has caught up with the quorum. If it cannot,
    /// see [`Context::stale`]. A report that ends at a block which the node has needs no quorum.
    pub async fn caught_up(&self, until: Option<When>) -> Result<Self, ApiError> {
        let is_final = matches!(until, Some(When::Height(height)) if height <= self.node.status().await?.height);
        if is_final || self.answer(self.node.catch_up()).await.is_ok() { Ok(self.clone()) } else { self.stale().await }
    }

    /// Warns that the node is behind, and returns a context whose JSON results say so.
    pub async fn stale(&self) -> Result<Self, ApiError> {
        let height = self.node.status().await?.height;
        note(&format!(
            "warning: recent payments may be missing: the node is at block {height} and cannot catch up with a \
             quorum"
        ));
        let mut context = self.clone();
        context.out.stale = true;
        Ok(context)
    }

    /// Waits for an answer of the bank. Soon people see on a terminal that it is still waited for, and for how long.
    pub async fn answer<T>(&self, answer: impl Future<Output = T>) -> T {
        let (begun, mut answer) = (Instant::now(), pin!(answer));
        if let Ok(answer) = timeout(SOON, &mut answer).await {
            return answer;
        }
        let sign = waiting();
        loop {
            let left = self.node.timeout().saturating_sub(begun.elapsed()).as_secs() + 1;
            sign.set_message(format!("no response yet; waiting up to {left} s more"));
            if let Ok(answer) = timeout(SOON, &mut answer).await {
                return answer;
            }
        }
    }
}

/// The sockets that a variable of the environment names, with a colon between them.
fn from_environment(name: &str) -> Vec<PathBuf> {
    let value = std::env::var_os(name).unwrap_or_default();
    std::env::split_paths(&value).filter(|path| !path.as_os_str().is_empty()).collect()
}
