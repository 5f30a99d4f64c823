//! The state that all commands share: the node and relay clients, and the output.

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::{Duration, Instant};

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use raftbank_api::Consistency;
use raftbank_client::api::{FailKind, When, codes};
use raftbank_client::{ApiError, Calendar, NodeClient, RelayClient};
use tokio::time::timeout;

use crate::args::duration;
use crate::failure::Failure;
use crate::local::paths::DEV_DIR;
use crate::local::{host, sockets};
use crate::moment::{LocalArg, Moment};
use crate::output::{Format, Out, note, waiting};

/// The default timeout. It is extended for a cluster with slow timers.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a command waits before it shows a spinner.
pub const SPINNER_DELAY: Duration = Duration::from_secs(1);

/// The global flags.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct Options {
    /// The node's Unix socket, or a development cluster's directory. Repeat the flag to fail over when a node does not
    /// respond or has no leader. Default: the colon-separated list in BANKCTL_SOCKET, then the local node
    /// (/run/raftbank/raftbankd.sock), then local raftbankd@ instances, then the cluster in ./raftbank-dev.
    #[arg(long = "socket", global = true, value_name = "PATH")]
    pub sockets: Vec<PathBuf>,

    /// The node to use, by its name: one of those sockets, or a node on this machine.
    #[arg(long = "node", global = true, value_name = "NAME")]
    pub node_name: Option<String>,

    /// The relay's Unix socket, used by `partition` and `link`. If repeated, the first that responds is used. Default:
    /// BANKCTL_RELAY_SOCKET, then the socket next to the node's, then the local relay, then any relay through the
    /// node, which takes changes only from root.
    #[arg(long = "relay-socket", global = true, value_name = "PATH")]
    pub relay_sockets: Vec<PathBuf>,

    /// Output format.
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT", default_value = "table")]
    pub output: Format,

    /// Short for --output json.
    #[arg(long, global = true)]
    pub json: bool,

    /// Format CSV for spreadsheets: add a UTF-8 byte order mark, and prefix an apostrophe to ids, names and memos that
    /// would otherwise be read as numbers or dates.
    #[arg(long, global = true)]
    pub excel: bool,

    /// Act on behalf of this user. Allowed only for root, for the node's own user, and in a development cluster.
    #[arg(long, global = true, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub by: Option<String>,

    /// Request timeout, such as 30s or 500ms. Default: 5s, or longer if the cluster is configured with slow timers.
    #[arg(long, global = true, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
}

impl Options {
    /// Whether a flag or the environment says which cluster is meant. `--node` does not: both may have an n1.
    pub fn names_cluster(&self) -> bool {
        !self.sockets.is_empty() || !from_environment("BANKCTL_SOCKET").is_empty()
    }

    /// Likewise for the relay.
    pub fn names_relay(&self) -> bool {
        !self.relay_sockets.is_empty() || !from_environment("BANKCTL_RELAY_SOCKET").is_empty()
    }

    /// Replaces `--node` by that node's socket. A line of the shell inherits the shell's sockets as candidates.
    pub async fn with_node_selected(mut self, inherited: &[PathBuf]) -> Result<Self, Failure> {
        let Some(name) = self.node_name.take() else { return Ok(self) };
        let lists = [self.sockets, inherited.to_vec(), from_environment("BANKCTL_SOCKET")];
        let listed = lists.into_iter().find(|sockets| !sockets.is_empty()).map(sockets::expand);
        let candidates = listed.unwrap_or_else(|| sockets::all_nodes(host::root(), Path::new("")));
        self.sockets = vec![sockets::of_node(&name, candidates).await?];
        Ok(self)
    }
}

/// The state that all commands share.
#[derive(Clone, Debug)]
pub struct Context {
    /// The client of the node.
    pub node: NodeClient,
    /// The client of the relay.
    pub relay: RelayClient,
    /// Whether the user specified the relay's socket.
    pub is_relay_named: bool,
    /// The destination and format of results.
    pub out: Out,
    /// The command's timeout. Requests to the node use `node.timeout()`, which may be longer.
    pub timeout: Duration,
    /// Whether the user left the timeout to `bankctl`, which extends it for a slow cluster.
    pub has_default_timeout: bool,
    /// The user on whose behalf requests are sent.
    pub by: Option<String>,
    /// The node sockets that the user specified.
    pub sockets: Vec<PathBuf>,
    /// The user has named a development cluster as a whole, and not each of `sockets`.
    pub is_directory_named: bool,
    /// The sockets of `node`, the preferred one first.
    pub node_sockets: Vec<PathBuf>,
}

impl Context {
    /// Builds the context from the flags, without connecting.
    pub fn new(options: Options) -> Self {
        let Options { sockets, relay_sockets, output, excel, by, timeout, .. } = options;
        if excel {
            crate::output::csv::for_excel();
        }
        let named = |sockets: Vec<PathBuf>, name| if sockets.is_empty() { from_environment(name) } else { sockets };
        let sockets = named(sockets, "BANKCTL_SOCKET");
        let relay_sockets = named(relay_sockets, "BANKCTL_RELAY_SOCKET");
        let is_directory_named = sockets.iter().any(|path| path.is_dir());
        let sockets = sockets::expand(sockets);
        let root = host::root();
        let nodes = if sockets.is_empty() { sockets::nodes(root, Path::new("")) } else { sockets.clone() };
        let is_relay_named = !relay_sockets.is_empty();
        let relays = if is_relay_named { relay_sockets } else { sockets::relays(&nodes[0], root) };
        let limit = timeout.unwrap_or(TIMEOUT);
        let mut node = NodeClient::of_any(nodes.clone(), limit);
        if let Some(by) = &by {
            node = node.on_behalf_of(by);
        }
        Self {
            node: if timeout.is_none() { node.paced() } else { node },
            relay: RelayClient::of_any(relays, limit),
            is_relay_named,
            out: Out::new(output),
            timeout: limit,
            has_default_timeout: timeout.is_none(),
            by,
            sockets,
            is_directory_named,
            node_sockets: nodes,
        }
    }

    /// The context of one line of the shell. Its output format stays the shell's, which programs parse.
    pub fn overridden_by(&self, line: Options) -> Self {
        let mut context = self.clone();
        let Options { sockets, relay_sockets, by, timeout, .. } = line.clone();
        if !sockets.is_empty() {
            let by = self.by.clone();
            let timeout = Some(self.node.timeout());
            context = Self { out: self.out, ..Self::new(Options { by, timeout, excel: false, ..line }) };
        } else if !relay_sockets.is_empty() {
            context.relay = RelayClient::of_any(relay_sockets, self.timeout);
            context.is_relay_named = true;
        }
        if let Some(by) = by {
            context.node = context.node.on_behalf_of(&by);
            context.by = Some(by);
        }
        if let Some(timeout) = timeout {
            context.node = context.node.within(timeout);
            context.relay = context.relay.within(timeout);
            context.timeout = timeout;
            context.has_default_timeout = false;
        }
        context
    }

    /// Whether no socket was selected, and neither an installed node nor a development cluster has one.
    pub fn has_found_no_cluster(&self) -> bool {
        let is_missing = |path: &Path| path.try_exists().is_ok_and(|exists| !exists);
        self.sockets.is_empty()
            && !self.is_relay_named
            && is_missing(&self.node_sockets[0])
            && is_missing(Path::new(DEV_DIR))
    }

    /// Prints a note if a local read was served by another node than the preferred one.
    pub async fn say_who(&self) {
        self.say_served_by(&self.node.socket().await);
    }

    /// Prints a note unless this is the preferred node's socket.
    pub fn say_served_by(&self, socket: &Path) {
        let preferred = &self.node_sockets[0];
        if socket != preferred {
            note(&format!("served by {} instead of {}", socket.display(), preferred.display()));
        }
    }

    /// The context for a report that ends at `until`, or now, once the node has caught up with the quorum. A report
    /// that ends at a block which the node has needs no quorum, and neither does one with `--local`.
    pub async fn caught_up(&self, until: Option<When>, LocalArg { local }: LocalArg) -> Result<Self, Failure> {
        if local {
            return Ok(self.stale().await?);
        }
        let is_final = matches!(until, Some(When::Height(height)) if height <= self.node.status().await?.height);
        let node = if is_final {
            self.node.check_serving().await.map(|()| self.node.local())
        } else {
            self.with_spinner(self.node.catch_up()).await
        };
        Ok(Self { node: node.map_err(suggest_local)?, ..self.clone() })
    }

    /// The context for reads about the members, which an operator needs most when there is no quorum. It marks their
    /// results as stale if the node could not catch up.
    pub async fn caught_up_if_possible(&self) -> Result<Self, ApiError> {
        match self.with_spinner(self.node.try_catch_up()).await {
            Consistency::Local => self.stale().await,
            confirmed => Ok(Self { node: self.node.reading(confirmed), ..self.clone() }),
        }
    }

    /// [`Context::caught_up`] for a report that ends at this moment, and the ledger's calendar.
    pub async fn for_report(&self, until: Option<&Moment>, local: LocalArg) -> Result<(Self, Calendar), Failure> {
        let context = self.caught_up(until.map(|until| until.in_utc), local).await?;
        let calendar = context.node.calendar().await?;
        Ok((context, calendar))
    }

    /// [`Context::for_report`] for past balances, with their point in the chain. Current ones catch up by
    /// themselves.
    pub async fn for_balances(&self, at: Option<&Moment>, local: LocalArg) -> Result<(Self, Option<When>), Failure> {
        let Some(at) = at else { return Ok((if local.local { self.stale().await? } else { self.clone() }, None)) };
        let (context, calendar) = self.for_report(Some(at), local).await?;
        Ok((context, Some(calendar.until_now(at.on(&calendar)?))))
    }

    /// Says that no quorum vouches for what follows, and returns a context whose reads are local, and whose JSON
    /// results say so too.
    pub async fn stale(&self) -> Result<Self, ApiError> {
        let status = self.node.status().await?;
        let cause = match self.node.check_serving().await {
            Err(error) if [codes::FORKED, codes::FENCED].contains(&error.code.as_str()) => {
                format!("{} is {}, so its blocks may not be the ledger's", status.node, error.code)
            }
            _ => format!("{} is at block {}", status.node, status.height),
        };
        note(&format!("possibly stale, and recent payments may be missing: {cause}"));
        let mut context = Self { node: self.node.local(), ..self.clone() };
        context.out.stale = true;
        Ok(context)
    }

    /// Awaits a response from the node. If it is slow, a terminal shows a spinner with the time left.
    pub async fn with_spinner<T>(&self, answer: impl Future<Output = T>) -> T {
        let started = Instant::now();
        let mut answer = pin!(answer);
        if let Ok(answer) = timeout(SPINNER_DELAY, &mut answer).await {
            return answer;
        }
        let spinner = waiting();
        loop {
            let left = self.node.timeout().saturating_sub(started.elapsed()).as_secs() + 1;
            spinner.set_message(format!("no response yet; waiting up to {left} s more"));
            if let Ok(answer) = timeout(SPINNER_DELAY, &mut answer).await {
                return answer;
            }
        }
    }
}

/// The failure of a read that has the option `--local`.
pub fn suggest_local(error: ApiError) -> Failure {
    let could_answer = error.kind == FailKind::NotExecuted && error.code != codes::UNREACHABLE;
    let failure = Failure::from(error);
    if could_answer { failure.then("use --local to read this node's possibly stale state") } else { failure }
}

/// Returns the colon-separated socket paths in an environment variable.
fn from_environment(name: &str) -> Vec<PathBuf> {
    let value = std::env::var_os(name).unwrap_or_default();
    std::env::split_paths(&value).filter(|path| !path.as_os_str().is_empty()).collect()
}
