//! Runs `raftbank-httpd` in front of a cluster. The HTTP client is hand-written, so it shares no code with the gateway.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::binaries::daemon;
use crate::cluster::{Cluster, PATIENCE};
use crate::process::{Process, free_address, tail};
use crate::wait::poll;

/// Keeps new tokens off the chain, where they would add blocks to what a test counts.
const FILE_TOKENS: &str = "cluster_tokens = false\n";

/// A gateway process. Dropping it kills the process.
#[derive(Debug)]
pub struct Gateway {
    /// Where it listens.
    pub address: SocketAddr,
    /// Its tokens file.
    pub tokens: PathBuf,
    config: PathBuf,
    log: PathBuf,
    process: Process,
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// Names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The parsed body; null if it is not JSON.
    pub json: Value,
    /// The raw body.
    pub text: String,
}

impl Gateway {
    /// Starts a gateway for all nodes, and waits until it is ready.
    pub async fn start(cluster: &Cluster) -> Result<Self> {
        Self::start_at(cluster, &cluster.sockets()).await
    }

    /// Starts a gateway that reaches the nodes through these sockets.
    pub async fn start_at(cluster: &Cluster, nodes: &[PathBuf]) -> Result<Self> {
        Self::start_as(cluster, "", nodes, FILE_TOKENS).await
    }

    /// Starts a gateway as on the machine of this node: it has only that socket, and files of its own.
    pub async fn start_beside(cluster: &Cluster, node: usize, cluster_tokens: bool) -> Result<Self> {
        let settings = if cluster_tokens { "" } else { FILE_TOKENS };
        Self::start_as(cluster, &format!("{node}-"), &[cluster.socket(node)], settings).await
    }

    /// Starts a gateway for all nodes, with these lines under `[http]`. It logs to the cluster's file `httpd.log`.
    pub async fn start_with(cluster: &Cluster, settings: &str) -> Result<Self> {
        let tokens = if settings.contains("cluster_tokens") { "" } else { FILE_TOKENS };
        Self::start_as(cluster, "", &cluster.sockets(), &format!("{tokens}{settings}")).await
    }

    /// The names of its files start with `prefix`, and `settings` go under `[http]`.
    async fn start_as(cluster: &Cluster, prefix: &str, nodes: &[PathBuf], settings: &str) -> Result<Self> {
        let address = free_address()?;
        let [config, log, tokens] =
            ["httpd.toml", "httpd.log", "tokens.toml"].map(|name| cluster.file(&format!("{prefix}{name}")));
        let relay = cluster.relay_socket();
        let http = format!("[http]\nlisten = \"{address}\"\ntokens = {tokens:?}\n{settings}");
        fs::write(&config, format!("{http}[bank]\nnodes = {nodes:?}\nrelays = [{relay:?}]\n"))?;
        let process = Process::spawn_logged(&mut daemon("raftbank-httpd", &config)?, &log)?;
        let mut gateway = Self { address, tokens, config, log, process };
        gateway.wait_for("GET /readyz").await?;
        Ok(gateway)
    }

    /// Kills it, and starts it again. Its node need not be ready.
    pub async fn restart(&mut self) -> Result<()> {
        self.restart_with(&[]).await
    }

    /// Like [`Self::restart`], with these environment variables.
    pub async fn restart_with(&mut self, variables: &[(&str, &str)]) -> Result<()> {
        self.process.signal(libc::SIGKILL)?;
        poll("the gateway to exit", async || Ok(self.process.exit_status())).await?;
        let mut command = daemon("raftbank-httpd", &self.config)?;
        self.process = Process::spawn_logged(command.envs(variables.iter().copied()), &self.log)?;
        self.wait_for("GET /healthz").await
    }

    async fn wait_for(&mut self, request: &str) -> Result<()> {
        let ready = poll("the gateway to be ready", async || {
            ensure!(self.process.exit_status().is_none(), "the gateway exited");
            Ok(self.ask("", request, &[], None).is_ok_and(|response| response.status == 200).then_some(()))
        });
        ready.await.with_context(|| self.log())
    }

    /// The end of its log.
    pub fn log(&self) -> String {
        tail(&self.log)
    }

    /// Runs `raftbank-httpd token` and returns what it prints.
    pub fn token(&self, arguments: &[&str]) -> Result<String> {
        let output = self.try_token(arguments)?;
        ensure!(output.status.success(), "token {arguments:?}: {output:?}");
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }

    /// Runs `raftbank-httpd token`, which may fail.
    pub fn try_token(&self, arguments: &[&str]) -> Result<Output> {
        Ok(self.token_command(arguments)?.output()?)
    }

    /// The command `raftbank-httpd token`.
    pub fn token_command(&self, arguments: &[&str]) -> Result<Command> {
        let mut command = daemon("raftbank-httpd", &self.config)?;
        command.arg("token").args(arguments);
        Ok(command)
    }

    /// Sends SIGHUP.
    pub fn reload(&self) -> Result<()> {
        self.process.signal(libc::SIGHUP)
    }

    /// Opens a connection with a read timeout.
    pub fn connect(&self) -> Result<TcpStream> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        Ok(stream)
    }

    /// Sends a request on a new connection. `what` is the method and path. An empty `token` sends no authorization.
    pub fn ask(&self, token: &str, what: &str, headers: &[(&str, &str)], body: Option<&Value>) -> Result<Answer> {
        let mut stream = self.connect()?;
        let body = body.map(Value::to_string).unwrap_or_default();
        let mut head =
            format!("{what} HTTP/1.1\r\nhost: bank\r\nconnection: close\r\ncontent-length: {}\r\n", body.len());
        if !token.is_empty() {
            head += &format!("authorization: Bearer {token}\r\n");
        }
        for (name, value) in headers {
            head += &format!("{name}: {value}\r\n");
        }
        stream.write_all(format!("{head}\r\n{body}").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Answer::parse(&response).with_context(|| format!("{what}: {response:?}"))
    }

    /// Posts a write with this idempotency key.
    pub fn write(&self, token: &str, path: &str, id: &str, body: &Value) -> Result<Answer> {
        self.ask(token, &format!("POST {path}"), &[("idempotency-key", id)], Some(body))
    }

    /// Opens the event stream, after the event `last` or else from height `from`.
    pub fn listen(&self, token: &str, from: u64, last: Option<&str>) -> Result<Listener> {
        let mut stream = self.connect()?;
        let last = last.map(|id| format!("last-event-id: {id}\r\n")).unwrap_or_default();
        write!(stream, "GET /v1/events?from={from} HTTP/1.0\r\nauthorization: Bearer {token}\r\n{last}\r\n")?;
        let mut lines = BufReader::new(stream);
        let mut first = String::new();
        lines.read_line(&mut first)?;
        ensure!(first.contains(" 200 "), "{first}");
        Ok(Listener { lines, id: String::new() })
    }
}

impl Answer {
    fn parse(response: &str) -> Option<Self> {
        let (head, text) = response.split_once("\r\n\r\n")?;
        let mut lines = head.lines();
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let headers = lines.filter_map(|line| line.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
        let json = serde_json::from_str(text).unwrap_or_default();
        Some(Self { status, headers, json, text: text.to_owned() })
    }

    /// The code of a problem document.
    pub fn code(&self) -> &str {
        self.json["code"].as_str().unwrap_or_default()
    }
}

/// An open event stream.
#[derive(Debug)]
pub struct Listener {
    lines: BufReader<TcpStream>,
    /// The id of the last event.
    pub id: String,
}

impl Listener {
    /// The next ledger event, or `None` if the gateway has closed the stream.
    pub fn next_event(&mut self) -> Result<Option<Value>> {
        // The read timeout is not enough, because heartbeats reset it.
        let deadline = Instant::now() + PATIENCE;
        let mut is_named = false;
        loop {
            ensure!(Instant::now() < deadline, "no event after {:?}", self.id);
            let mut line = String::new();
            if self.lines.read_line(&mut line)? == 0 {
                return Ok(None);
            }
            match line.trim_end().split_once(": ") {
                Some(("id", id)) => id.clone_into(&mut self.id),
                Some(("event", _)) => is_named = true,
                Some(("data", _)) if is_named => is_named = false,
                Some(("data", data)) => return Ok(Some(serde_json::from_str(data)?)),
                _ => {}
            }
        }
    }
}
