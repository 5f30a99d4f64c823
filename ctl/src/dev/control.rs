//! The control socket, through which other `bankctl dev` commands reach the running `dev up`.
//!
//! A connection carries one request line (`hello`, `start NAME` or `kill NAME`). The response is `ok` or an error message.

use std::path::Path;
use std::time::Duration;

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
    Failure::usage("no_dev_up", message).hint(format!("bankctl dev up --dir {}", dir.display()))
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

/// Sends one request line and returns the response.
pub async fn send(path: &Path, request: &str) -> std::io::Result<String> {
    let mut stream = UnixStream::connect(path).await?;
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    let mut response = String::new();
    stream.take(4_096).read_to_string(&mut response).await?;
    Ok(response.trim_end().to_owned())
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
