//! Accepting connections, within the connection limit.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use raftbank_api::Question;
use tokio::net::UnixListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::config::ServerConfig;
use super::connection::{is_owner, refuse, serve};
use super::responder::Incoming;

/// Maximum number of excess connections that are being sent a refusal. Any others are closed silently.
const REFUSALS_MAX: usize = 8;
/// Pause after a failed `accept` when no client can be sent a refusal.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Advice for a failed `accept`, which almost always means that the process is out of file descriptors.
pub const ACCEPT_ADVICE: &str =
    "if too many files are open, close connections or raise the limit with LimitNOFILE= in the unit or `ulimit -n`";

/// The accept loop. It owns the tasks of all connections.
pub(super) async fn accept<Q: Question>(
    listener: UnixListener,
    config: ServerConfig,
    requests: mpsc::Sender<Incoming<Q>>,
    mut stopped: watch::Receiver<bool>,
) {
    let config = Arc::new(config);
    let mut connections = JoinSet::new();
    let unread = Arc::<AtomicUsize>::default();
    // A spare descriptor. When the process runs out, it is released so that a client can be sent the error.
    let mut spare = None;
    loop {
        spare = spare.or_else(|| File::open("/dev/null").ok());
        let stream = tokio::select! {
            _ = stopped.changed() => break,
            Some(_) = connections.join_next(), if !connections.is_empty() => continue,
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!("cannot accept a client connection: {error}; {ACCEPT_ADVICE}");
                    let had_spare = spare.take().is_some();
                    match timeout(Duration::ZERO, listener.accept()).await {
                        Ok(Ok((stream, _))) if had_spare => {
                            let message = format!("the daemon cannot accept this connection: {error}; {ACCEPT_ADVICE}");
                            connections.spawn(refuse(stream, Arc::clone(&config), "cannot_accept", message));
                        }
                        _ => sleep(ACCEPT_PAUSE).await,
                    }
                    continue;
                }
            },
        };
        // Operators can still connect when other clients have reached the limit.
        let reserved = if is_owner(&stream) { config.reserved } else { 0 };
        let open = connections.len();
        if open < config.connections_max + reserved {
            connections.spawn(serve(
                stream,
                Arc::clone(&config),
                Arc::clone(&unread),
                requests.clone(),
                stopped.clone(),
            ));
        } else if open < config.connections_max + REFUSALS_MAX {
            let max = config.connections_max;
            let message = format!("the limit of {max} connections is reached; close some or retry later");
            connections.spawn(refuse(stream, Arc::clone(&config), "too_many_connections", message));
        }
    }
    drop(listener);
    drop(requests);
    while connections.join_next().await.is_some() {}
}
