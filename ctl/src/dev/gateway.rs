//! The gateway of a development cluster: the HTTP API and web UI on loopback, with a token that has every role.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::layout::{self, HTTP, Layout};
use super::process;
use crate::failure::Failure;
use crate::local::command::find_own;
use crate::local::files::table;
use crate::output::note;

/// The token's name, recorded as the author of its requests.
const TOKEN: &str = "dev";
const ROLES: &str = "read,pay,cash,approve,audit,operate";
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The gateway's executable, address and credentials.
#[derive(Clone, Debug)]
pub struct Gateway {
    pub program: PathBuf,
    /// The token's secret.
    pub token: String,
    address: SocketAddr,
}

impl Gateway {
    /// Writes the configuration and creates the token if necessary. Returns `None` if the gateway is not installed; the
    /// cluster works without it.
    pub async fn prepare(layout: &Layout) -> Result<Option<Self>, Failure> {
        let Some(program) = find_own("raftbank-httpd") else {
            note("the web UI and HTTP API are disabled: cannot find raftbank-httpd next to bankctl or in PATH");
            return Ok(None);
        };
        let config = layout.config(HTTP);
        let previous_port = table(&config).ok().and_then(|table| {
            let listen = table.get("http")?.get("listen")?.as_str()?;
            listen.parse().ok().map(|address: SocketAddr| address.port())
        });
        // Reuse the previous port, so that open browser tabs keep working.
        let address = SocketAddr::from(([127, 0, 0, 1], layout::free_port(previous_port.unwrap_or(0))?));
        let (tokens, secret) = (layout.dir.join("http-tokens.toml"), layout.dir.join("http.token"));
        let sockets = |names: &[String]| names.iter().map(|name| layout.socket(name)).collect::<Vec<_>>();
        let settings = json!({
            "http": { "listen": address, "tokens": tokens },
            "bank": { "nodes": sockets(&layout.nodes), "relays": sockets(&layout.relays()) },
            "page": { "switchboard": true },
        });
        layout::write_toml(&config, &settings)?;
        if !tokens.exists() || !secret.exists() {
            let run = async |arguments: &[&str]| process::run(&program, layout, HTTP, arguments).await;
            let _ = run(&["token", "revoke", TOKEN]).await; // fails if the token does not exist yet
            layout::write_private(&secret, &run(&["token", "add", TOKEN, "--role", ROLES]).await?)?;
        }
        let token = std::fs::read_to_string(&secret)
            .map_err(|error| Failure::internal(format!("{}: {error}", secret.display())))?;
        Ok(Some(Self { program, token, address }))
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The gateway's entry in `cluster.json`.
    pub fn entry(&self, pid: Option<u32>) -> Value {
        json!({ "pid": pid, "url": self.url(), "token": self.token })
    }

    /// Waits until the gateway accepts connections.
    pub async fn wait_until_listening(&self) {
        while TcpStream::connect(self.address).await.is_err() {
            sleep(POLL_INTERVAL).await;
        }
    }
}
