//! The control socket, through which other `bankctl dev` commands and the gateway reach the running `dev up`.

use std::io;
use std::path::Path;
use std::time::Duration;

use raftbank_client::supervisor::send;
use tokio::time::timeout;

use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;

// The two ends of the socket may be of different releases, so these words must not change.
const DONE: &str = "ok";
const ALREADY_RUNNING: &str = "runs already";

/// What `dev up` answers to a request.
#[derive(Debug)]
pub enum Reply {
    Done,
    /// The process that was to be started is running, with the message for the user.
    AlreadyRunning(String),
    /// Any other failure, with the message for the user.
    Failed(String),
    /// `dev up` closed the connection without an answer, as it does when a request takes too long.
    Empty,
}

impl Reply {
    fn parse(text: String) -> Self {
        if text == DONE {
            Self::Done
        } else if text.is_empty() {
            Self::Empty
        } else if text.contains(ALREADY_RUNNING) {
            Self::AlreadyRunning(text.replace(ALREADY_RUNNING, "is already running"))
        } else {
            Self::Failed(text)
        }
    }
}

/// The text that `dev up` sends for the result of a request.
pub fn reply_text(result: Result<(), String>) -> String {
    match result {
        Ok(()) => DONE.to_owned(),
        Err(problem) => problem,
    }
}

/// The problem that the other end reads as [`Reply::AlreadyRunning`].
pub fn already_running(name: &str, pid: u32) -> String {
    format!("{name} {ALREADY_RUNNING} (pid {pid})")
}

/// Sends one request to the `dev up` that runs in `dir`.
pub async fn ask(dir: &Path, request: &str) -> io::Result<Reply> {
    send(&dir.join(CONTROL_SOCKET), request).await.map(Reply::parse)
}

/// Whether a `dev up` answers on the control socket in `dir`.
pub async fn is_listening(dir: &Path) -> bool {
    ask(dir, "hello").await.is_ok()
}

pub fn not_running(dir: &Path) -> Failure {
    let message = format!("`bankctl dev up` is not running in {}", dir.display());
    Failure::usage("no_dev_up", message).hint(format!(
        "bankctl dev up --dir {}; a process that you started by hand is controlled from its own terminal",
        dir.display()
    ))
}

/// Has the running `dev up` execute a `start` or `kill` command.
pub async fn command(dir: &Path, what: &str, limit: Duration) -> Result<(), Failure> {
    match timeout(limit, ask(dir, what)).await {
        Ok(Ok(Reply::Done)) => Ok(()),
        Ok(Ok(Reply::AlreadyRunning(message) | Reply::Failed(message))) => Err(Failure::usage("dev", message)),
        Ok(Err(_)) => Err(not_running(dir)),
        Ok(Ok(Reply::Empty)) | Err(_) => Err(Failure::internal(format!("`bankctl dev up` did not {what} in time"))),
    }
}
