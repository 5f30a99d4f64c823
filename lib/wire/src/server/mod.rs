//! The Unix socket server of nodes and the relay.
//!
//! Each connection is a task with its own limits: timeouts for the handshake and for each frame, the frame size, the
//! requests in flight and the unread replies. A client that exceeds one gets an error, if possible, and is
//! disconnected. Other clients are not affected.

mod config;
mod connection;
mod listener;
mod responder;
mod socket;

use std::path::PathBuf;
use std::time::Duration;

use raftbank_api::Question;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;

pub use self::config::ServerConfig;
pub use self::listener::ACCEPT_ADVICE;
use self::listener::accept;
pub use self::responder::{Incoming, Responder};
pub use self::socket::{BindError, Bound, SOCKET_PATH_BYTES_MAX, bind, check_path};

/// A running server.
#[derive(Debug)]
pub struct Server {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
    path: PathBuf,
}

/// Serves the socket and forwards all requests to `requests`.
///
/// # Panics
/// Outside a tokio runtime.
pub fn spawn<Q: Question>(bound: Bound, config: ServerConfig, requests: mpsc::Sender<Incoming<Q>>) -> Server {
    let (stop, stopped) = watch::channel(false);
    let path = bound.path;
    let task = tokio::spawn(accept(bound.listener, config, requests, stopped));
    Server { stop, task, path }
}

impl Server {
    /// Stops accepting connections and requests, waits up to `grace` for responses in flight, and removes the socket.
    pub async fn shutdown(mut self, grace: Duration) {
        let _ = self.stop.send(true);
        if timeout(grace, &mut self.task).await.is_err() {
            // Dropping the task's set aborts its connections.
            self.task.abort();
            let _ = (&mut self.task).await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
        let _ = std::fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests;
