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
#[command(next_help_heading = "Options of all commands")]
pub struct Options {
    /// The node's Unix socket. You can give several, each with a --socket of its own: if a node does not answer or finds no
    /// leader, the next is asked. If not given: those in BANKCTL_SOCKET, with a colon between them; else the node of this
    /// machine (/run/raftbank/raftbankd.sock), its instances, or the cluster in ./raftbank-dev.
    #[arg(long = "socket", global = true, value_name = "PATH")]
    pub sockets: Vec<PathBuf>,

    /// The relay's Unix socket, for `partition` and `link`; of several, the first that answers. If not given: those in
    /// BANKCTL_RELAY_SOCKET, else the one beside the node's.
    #[arg(long = "relay-socket", global = true, value_name = "PATH")]
    pub relay_sockets: Vec<PathBuf>,

    /// How results are printed.
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT", default_value = "table")]
    pub output: Format,

    /// Write CSV for a spreadsheet: with a UTF-8 byte order mark, and an apostrophe before ids, names and memos that would
    /// turn into numbers or dates.
    #[arg(long, global = true)]
    pub excel: bool,

    /// Who asks, if not you: only for root, for the user that the node runs as, and in a development cluster.
    #[arg(long, global = true, value_name = "NAME")]
    pub by: Option<String>,

    /// How long a command waits, such as 30s or 500ms. If not given: 5s, or more where the bank's timers are slow.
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

    /// Says who answered for itself alone, if it was not the first that was meant.
    pub async fn say_who(&self) {
        let socket = self.node.socket().await;
        if socket != self.first {
            note(&format!("answered by {}, in the place of {}", socket.display(), self.first.display()));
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
            "warning: this may lack the newest payments: the node is at block {height} and cannot catch up with a quorum"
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
            sign.set_message(format!("no answer yet; waiting for up to {left} s more"));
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
