//! The client of the control socket of `bankctl dev up`.
//!
//! A connection carries one request line (`hello`, `start NAME` or `kill NAME`). The response is `ok` or an error message.

use std::io;
use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

const RESPONSE_BYTES_MAX: u64 = 4_096;

/// Sends one request line and returns the response.
///
/// # Errors
/// `dev up` is not running.
pub async fn send(socket: &Path, request: &str) -> io::Result<String> {
    let mut stream = UnixStream::connect(socket).await?;
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    let mut response = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut response).await?;
    Ok(response.trim_end().to_owned())
}
