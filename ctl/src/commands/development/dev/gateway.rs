//! The gateway of a development cluster: the HTTP API and web UI without TLS, and a token for all accounts.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::layout::{self, HTTP, Layout};
use super::options::Options;
use super::port::Port;
use super::{config_file, health, process};
use crate::failure::Failure;
use crate::local::command::{binary, find_own};
use crate::local::files::table;
use crate::local::paths::CONTROL_SOCKET;
use crate::output::note;

const PROGRAM: &str = "raftbank-httpd";
const TOKENS_FILE: &str = "http-tokens.toml";
/// The token's name, recorded as the author of its requests.
const TOKEN: &str = "dev";
/// A token with a chosen secret also has `force`.
const ROLES: &str = "read,pay,cash,approve,audit,operate";

/// The gateway's executable, address and credentials.
#[derive(Clone, Debug)]
pub struct Gateway {
    pub program: PathBuf,
    /// The token's secret.
    pub token: String,
    port: Port,
}

impl Gateway {
    /// Writes the configuration and creates the token if necessary. Returns `None` if the gateway is not installed and
    /// neither an address nor a secret was chosen; the cluster works without it.
    pub async fn prepare(layout: &Layout, port: Port, options: &Options) -> Result<Option<Self>, Failure> {
        let secret = options.token.as_deref();
        if options.listen.is_none() && secret.is_none() && find_own(PROGRAM).is_none() {
            note("the web UI and HTTP API are disabled: cannot find raftbank-httpd next to bankctl or in PATH");
            return Ok(None);
        }
        let program = binary(PROGRAM)?;
        let listen = port.address;
        let sockets = |names: &[String]| names.iter().map(|name| layout.socket(name)).collect::<Vec<_>>();
        let mut settings = json!({
            "http": { "listen": listen, "tokens": layout.dir.join(TOKENS_FILE) },
            "bank": { "nodes": sockets(&layout.nodes), "relays": sockets(&layout.relays()) },
            "page": { "switchboard": true },
        });
        if !options.is_manual {
            settings["page"]["dev_socket"] = json!(layout.dir.join(CONTROL_SOCKET));
        }
        if !listen.ip().is_loopback() {
            settings["http"]["insecure_plaintext"] = json!(true);
            note(&format!(
                "warning: other machines can reach {listen}, and it has no TLS. This cluster is for development and \
                 tests, not for production."
            ));
        }
        config_file::update(&layout.config(HTTP), &settings)?;
        let token = prepare_token(&program, layout, secret).await?;
        Ok(Some(Self { program, token, port }))
    }

    pub fn url(&self) -> String {
        format!("http://{}", reachable(self.port.address))
    }

    /// The gateway's entry in `cluster.json`.
    pub fn entry(&self, pid: Option<u32>) -> Value {
        json!({ "pid": pid, "url": self.url(), "token": self.token })
    }

    /// Checks that it serves the ledger with this id.
    pub async fn check(&self, cluster: &[u8; 32]) -> Result<(), String> {
        health::check_gateway(&reachable(self.port.address).to_string(), cluster).await
    }
}

/// Reserves the address that the user chose, or else the default.
pub fn reserve_port(layout: &mut Layout, listen: Option<SocketAddr>) -> Result<Port, Failure> {
    let Some(address) = listen else { return default_port(layout) };
    layout.make_way_for(address.port())?;
    Port::reserve(address).map_err(|error| {
        let (code, hint) = match error.kind() {
            ErrorKind::AddrInUse => ("in_use", "stop the program that uses the port, or choose another with --listen"),
            _ => ("bad_argument", "give --listen an address of this machine, and a port above 1023"),
        };
        Failure::usage(code, format!("cannot listen on {address}: {error}")).hint(hint)
    })
}

/// The previous port, so that open browser tabs keep working. Always loopback: only `--listen` exposes a cluster.
fn default_port(layout: &Layout) -> Result<Port, Failure> {
    let previous_port = table(&layout.config(HTTP)).ok().and_then(|table| {
        let listen = table.get("http")?.get("listen")?.as_str()?;
        listen.parse().ok().map(|address: SocketAddr| address.port())
    });
    Port::on_loopback(previous_port.unwrap_or(0))
}

/// Replaces a wildcard address, which browsers refuse, with loopback.
fn reachable(listen: SocketAddr) -> SocketAddr {
    match listen.ip() {
        ip if !ip.is_unspecified() => listen,
        IpAddr::V4(_) => (Ipv4Addr::LOCALHOST, listen.port()).into(),
        IpAddr::V6(_) => (Ipv6Addr::LOCALHOST, listen.port()).into(),
    }
}

/// Returns the token's secret: the `chosen` one, or else the previous one, or else a new one. Other tokens stay.
/// This one is kept in the tokens file, because no node runs yet.
async fn prepare_token(program: &Path, layout: &Layout, chosen: Option<&str>) -> Result<String, Failure> {
    let [file, staged] = ["http.token", "http.token.new"].map(|name| layout.dir.join(name));
    let io_failure = |error: io::Error| Failure::internal(format!("{}: {error}", file.display()));
    if chosen.is_some() || !file.exists() || !layout.dir.join(TOKENS_FILE).exists() {
        // Removed first and written last, so that a kill never leaves it with a secret that does not work.
        if file.exists() {
            fs::remove_file(&file).map_err(io_failure)?;
        }
        let run = async |arguments: &[&str]| process::run(program, layout, HTTP, arguments).await;
        let _ = run(&["token", "revoke", TOKEN, "--local"]).await; // fails if the token does not exist yet
        if let Some(secret) = chosen {
            layout::write_private(&staged, secret)?;
            let path = staged.display().to_string();
            run(&["token", "add", TOKEN, "--role", ROLES, "--role", "force", "--dev-secret-file", &path]).await?;
            fs::rename(&staged, &file).map_err(io_failure)?;
        } else {
            layout::write_private(&file, &run(&["token", "add", TOKEN, "--role", ROLES, "--local"]).await?)?;
        }
    }
    fs::read_to_string(&file).map_err(io_failure)
}
