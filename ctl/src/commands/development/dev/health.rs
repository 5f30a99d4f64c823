//! `bankctl dev health`: the health check of the container image, which has no other HTTP client.
//!
//! A linearizable read takes what a commit takes, a leader with a quorum, and adds nothing to the ledger under test.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_api::FailKind;
use raftbank_client::NodeClient;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{control, layout};
use crate::context::Context;
use crate::failure::Failure;

const RESPONSE_BYTES_MAX: u64 = 16 << 10;

/// Every failure has exit code 1, as Docker specifies.
pub async fn run(context: &Context, dir: &Path) -> Result<(), Failure> {
    let checked = timeout(context.timeout, check(dir, context.timeout)).await;
    checked
        .unwrap_or_else(|_| Err("no quorum confirmed a read in time".to_owned()))
        .map_err(|why| Failure::new(FailKind::Internal, "unhealthy", why))?;
    context.out.result(json!({ "ok": true }), || "healthy".to_owned());
    Ok(())
}

async fn check(dir: &Path, limit: Duration) -> Result<(), String> {
    // Otherwise `cluster.json` is stale, and another program may have the port.
    if !control::is_listening(dir).await {
        return Err(control::not_running(dir).message);
    }
    let sockets: Vec<PathBuf> = layout::nodes_of(dir).into_values().collect();
    if sockets.is_empty() {
        return Err(format!("{} has no readable cluster.json", dir.display()));
    }
    let nodes = NodeClient::of_any(sockets, limit);
    match layout::gateway_of(dir) {
        Some(address) => {
            check_gateway(&address, &nodes.status().await.map_err(|error| error.message)?.cluster_id).await
        }
        None => nodes.newest_height().await.map(drop).map_err(|error| error.message),
    }
}

/// Checks that the gateway at this address can read the ledger with this id.
pub async fn check_gateway(address: &str, cluster: &[u8; 32]) -> Result<(), String> {
    let response = readiness(address, cluster).await;
    let response = response.map_err(|error| format!("no gateway responds at {address}: {error}"))?;
    if response.split(' ').nth(1) == Some("200") {
        return Ok(());
    }
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    let problem: Value = serde_json::from_str(body).unwrap_or_default();
    Err(format!("the gateway at {address} is not ready: {}", problem["detail"].as_str().unwrap_or("see its log")))
}

/// The raw response of `/readyz`.
async fn readiness(address: &str, cluster: &[u8; 32]) -> io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(format!("GET /readyz?cluster={} HTTP/1.0\r\n\r\n", hex::encode(cluster)).as_bytes()).await?;
    let mut response = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut response).await?;
    Ok(response)
}
