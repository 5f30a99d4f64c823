//! The control socket, through which other `bankctl dev` commands and the gateway reach the running `dev up`.

use std::path::Path;
use std::time::Duration;

pub use raftbank_frontend::supervisor::send;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use super::supervisor::{ALREADY_RUNNING, Supervisor};
use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;

/// How long the supervisor spends on one control connection.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);

pub fn not_running(dir: &Path) -> Failure {
    let message = format!("`bankctl dev up` is not running in {}", dir.display());
    Failure::usage("no_dev_up", message).hint(format!(
        "bankctl dev up --dir {}; a process that you started by hand is controlled from its own terminal",
        dir.display()
    ))
}

/// Has the running `dev up` execute a `start` or `kill` command.
pub async fn command(dir: &Path, what: &str, limit: Duration) -> Result<(), Failure> {
    let response = timeout(limit, send(&dir.join(CONTROL_SOCKET), what)).await;
    match response {
        Ok(Ok(response)) if response == "ok" => Ok(()),
        Ok(Ok(response)) if !response.is_empty() => {
            Err(Failure::usage("dev", response.replace(ALREADY_RUNNING, "is already running")))
        }
        Ok(Err(_)) => Err(not_running(dir)),
        Ok(Ok(_)) | Err(_) => Err(Failure::internal(format!("`bankctl dev up` did not {what} in time"))),
    }
}

pub async fn serve(listener: UnixListener, supervisor: Supervisor) {
    while let Ok((stream, _)) = listener.accept().await {
        let supervisor = supervisor.clone();
        tokio::spawn(async move {
            let _ = timeout(CONTROL_TIMEOUT, respond(stream, &supervisor)).await;
        });
    }
}

async fn respond(stream: UnixStream, supervisor: &Supervisor) -> std::io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut request = String::new();
    BufReader::new(reader.take(256)).read_line(&mut request).await?;
    let done = match request.trim_end().split_once(' ') {
        Some(("start", name)) => supervisor.start_process(name).await,
        Some(("kill", name)) => supervisor.kill(name).await,
        _ => Ok(()),
    };
    let response = done.map_or_else(|problem| problem, |()| "ok".to_owned());
    writer.write_all(response.as_bytes()).await
}
