//! Answers the requests on the control socket, inside `dev up`.

use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use super::control;
use super::supervisor::Supervisor;

/// How long the supervisor spends on one control connection.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);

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
    writer.write_all(control::reply_text(done).as_bytes()).await
}
