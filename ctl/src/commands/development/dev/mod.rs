//! `bankctl dev`: runs a whole cluster on this machine without root, one process per daemon.

mod add;
mod args;
mod cluster;
mod config_file;
mod control;
mod control_server;
mod down;
mod events;
mod gateway;
mod genesis;
mod health;
mod init;
mod layout;
mod messages;
mod migrate;
mod options;
mod port;
mod process;
mod supervisor;

use std::path::Path;
use std::time::Duration;

use raftbank_client::words::counted;
use tokio::time::sleep;

use crate::local::host;

pub use self::args::DevAction;
pub use self::cluster::Cluster;
pub use self::layout::RELAY;
pub use self::options::{GenesisOptions, Options};

use self::add::NewNode;
use self::messages::MessageFilter;
use crate::caveats;
use crate::context::Context;
use crate::failure::Failure;
use crate::interrupt::StopSignals;
use crate::local::sockets;
use crate::output::{line, note};

pub async fn run(context: &Context, action: DevAction) -> Result<(), Failure> {
    match action {
        DevAction::Up { cluster, no_restart, migrate } => {
            up(&cluster.dir, Options { restart: !no_restart, migrate, ..cluster.options()? }).await
        }
        DevAction::Init(cluster) => init::run(context, &cluster.dir, cluster.options()?).await,
        DevAction::Down { dir } => down::run(&dir.resolve(context)?).await,
        DevAction::Health { dir } => health::run(context, &dir.resolve(context)?).await,
        DevAction::Add { node, learner, from, dir } => {
            let from = from.as_deref().map(|from| (from, context.out));
            let new = NewNode { node: &node, votes: !learner, from };
            add::run(&dir.resolve(context)?, new, context.by.as_deref(), context.timeout).await
        }
        DevAction::Kill { node, dir } => {
            control::command(&dir.resolve(context)?, &format!("kill {node}"), context.timeout).await?;
            note(&format!("{node} is down"));
            Ok(())
        }
        DevAction::Start { node, dir } => {
            control::command(&dir.resolve(context)?, &format!("start {node}"), context.timeout).await?;
            note(&format!("{node} started"));
            Ok(())
        }
        DevAction::Messages { between, all, for_, dir } => {
            let dir = dir.resolve(context)?;
            tokio::select! {
                ended = messages::run(context, &dir, MessageFilter { between, all }) => ended,
                _ = tokio::signal::ctrl_c() => Ok(()),
                () = sleep(for_.unwrap_or(Duration::MAX)) => Ok(()),
            }
        }
    }
}

/// `dev up`, until Ctrl-C or until its terminal is closed.
async fn up(dir: &Path, options: Options) -> Result<(), Failure> {
    let mut stop = StopSignals::listen()?;
    let has_own_token = options.token.is_some();
    let genesis = options.genesis.clone();
    let cluster = Cluster::start(dir, options).await?;
    caveats::warn_about_ledger(&genesis.assets, genesis.time_zone.as_deref());
    let layout = cluster.layout();
    note(&format!(
        "running a cluster of {} in {}; press Ctrl-C to stop it",
        counted(layout.nodes.len(), "node"),
        layout.dir.display()
    ));
    let socket = socket_flag(layout);
    let leaders = tokio::spawn(events::report_leaders(layout.dir.clone()));
    let result = tokio::select! {
        biased;
        () = stop.received() => Ok(()),
        ready = announce_when_ready(&cluster, &socket, has_own_token) => match ready {
            Ok(()) => {
                stop.received().await;
                Ok(())
            }
            Err(failure) => Err(failure),
        },
    };
    leaders.abort();
    note("stopping");
    cluster.stop().await;
    result
}

/// Waits until the nodes and the gateway serve the ledger, and then tells the user how to reach them.
async fn announce_when_ready(cluster: &Cluster, socket_flag: &str, has_own_token: bool) -> Result<(), Failure> {
    let node = cluster.wait_until_ready().await;
    cluster.wait_for_gateway(&node.cluster_id).await?;
    note(&format!("consensus engine: {}", node.consensus.engine));
    line("ready");
    note(&format!("try: bankctl {socket_flag}status"));
    if let Some(http) = cluster.http() {
        let token = if has_own_token { "your token" } else { http.token.as_str() };
        note(&format!("see: {}\n     log in with {token}", http.url()));
    }
    Ok(())
}

/// The flag that points `bankctl` at this cluster, with a space after it. It is empty if `bankctl` finds the cluster.
fn socket_flag(layout: &layout::Layout) -> String {
    let found = sockets::nodes(host::root(), Path::new(""));
    if found[0].parent() == Some(&layout.dir) { String::new() } else { format!("--socket {} ", quoted(&layout.dir)) }
}

/// Quotes a path for a POSIX shell, if it needs that.
fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
