//! A recorded cluster, unpacked into a temporary directory and run by today's programs.
//!
//! The configuration files are the recorded ones. The environment overrides only the relay's port and the tick.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::daemon;
use raftbank_tests::cluster::{PATIENCE, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::process::{Process, tail};
use raftbank_tests::wait::poll_blocking;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::fixtures::{json_lines, text};

/// The members at the end of the recording. n2 was stopped by `kill -9` and lacks the last blocks.
pub const NODES: [&str; 3] = ["n1", "n2", "n4"];

/// Dropping it kills the processes and removes the files.
pub struct Restored {
    /// Declared before `dir`, so that they are killed before it is removed.
    processes: Vec<(String, Process)>,
    dir: TempDir,
    relay: Option<SocketAddr>,
    gateway: Option<SocketAddr>,
}

impl Restored {
    /// Unpacks a fixture's archive beside a copy of its proofs. Starts nothing.
    pub fn unpack(fixture: &Path) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("rb").tempdir()?;
        for entry in fs::read_dir(fixture)? {
            let entry = entry?;
            fs::write(dir.path().join(entry.file_name()), fs::read(entry.path())?)?;
        }
        succeed(Command::new("tar").args(["--no-same-owner", "-xzf", "cluster.tar.gz"]).current_dir(&dir))?;
        Ok(Self { dir, processes: Vec::new(), relay: None, gateway: None })
    }

    /// Starts the relay and all nodes, and waits until each has applied the recorded chain and knows a leader.
    pub fn start(&mut self) -> Result<()> {
        self.start_relay()?;
        for node in &NODES {
            self.start_node(node)?;
        }
        let height = self.recorded_height()?;
        for node in NODES {
            self.wait_for(&format!("{node} to reach height {height}"), |cluster| {
                let status = cluster.ctl(node).json(&["status"]).ok()?;
                (status["height"] == height && status["leader"].is_string()).then_some(())
            })?;
            self.ctl(node).json(&["checkpoint", "--min-height", &height.to_string()])?;
        }
        Ok(())
    }

    pub fn start_relay(&mut self) -> Result<SocketAddr> {
        self.spawn("raftbank-relayd", "relay")?;
        let address = self.listening("relay")?;
        Ok(*self.relay.insert(address))
    }

    /// Does not wait for the node.
    pub fn start_node(&mut self, node: &str) -> Result<()> {
        ensure!(self.relay.is_some(), "the recorded relay address is stale: start the relay first");
        self.spawn("raftbankd", node)
    }

    pub fn start_gateway(&mut self) -> Result<()> {
        self.spawn("raftbank-httpd", "http")?;
        self.gateway = Some(self.listening("http")?);
        self.wait_for("the gateway to be ready", |cluster| {
            cluster.get("/readyz").ok().filter(|response| response["status"] == 200).map(drop)
        })
    }

    /// The height of the last block in the recorded export.
    pub fn recorded_height(&self) -> Result<u64> {
        let blocks = json_lines(&self.file("export.jsonl"))?;
        blocks.last().and_then(|block| block["height"].as_u64()).context("the last block's height")
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn ctl(&self, node: &str) -> Ctl {
        Ctl::new(&self.file(&format!("{node}.sock")), &self.file("relay.sock"), self.dir.path())
    }

    /// A daemon with the recorded configuration `NAME.toml`.
    pub fn daemon(&self, program: &str, name: &str) -> Result<Command> {
        let mut command = daemon(program, format!("{name}.toml").as_ref())?;
        command.current_dir(&self.dir).env("RAFTBANKD_TIMERS__TICK_MS", Plan::new(NODES.len()).tick_ms.to_string());
        command.envs(self.relay.map(|relay| ("RAFTBANKD_RELAY__ADDRESSES", relay.to_string())));
        Ok(command)
    }

    /// Sends an HTTP request with one of the recorded tokens. Returns the status line, the headers and the unread body.
    pub fn send(&self, request: &str, token: &str, headers: &str, body: &str) -> Result<(Vec<String>, impl BufRead)> {
        let secrets: Value = serde_json::from_slice(&fs::read(self.file("secrets.json"))?)?;
        let mut stream = TcpStream::connect(self.gateway.context("the gateway is not running")?)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        // HTTP/1.0, so that no body is chunked.
        let secret = text(&secrets[token])?;
        let length = body.len();
        let head = format!("{request} HTTP/1.0\r\nauthorization: Bearer {secret}\r\ncontent-length: {length}\r\n");
        stream.write_all(format!("{head}{headers}\r\n{body}").as_bytes())?;
        let mut reader = BufReader::new(stream);
        let head = reader.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        Ok((head.collect::<Result<_, _>>()?, reader))
    }

    /// The response to an HTTP request, in the form in which responses are recorded.
    pub fn ask(&self, request: &str, token: &str, headers: &str, body: &str) -> Result<Value> {
        let (head, reader) = self.send(request, token, headers, body)?;
        let status: u16 = head.first().and_then(|line| line.split(' ').nth(1)).context("a status line")?.parse()?;
        let content_type = head.iter().find_map(|line| line.strip_prefix("content-type: "));
        let body = std::io::read_to_string(reader)?;
        let body = serde_json::from_str(&body).unwrap_or(Value::String(body));
        Ok(json!({"status": status, "content_type": content_type, "body": body}))
    }

    pub fn get(&self, path: &str) -> Result<Value> {
        self.ask(&format!("GET {path}"), "admin", "", "")
    }

    /// Polls until `probe` returns a value. Fails at once, with the logs, if a process has exited.
    pub fn wait_for<T>(&mut self, what: &str, probe: impl Fn(&Self) -> Option<T>) -> Result<T> {
        let found = poll_blocking(what, || {
            let found = probe(self);
            let all_run = self.processes.iter_mut().all(|(_, process)| process.exit_status().is_none());
            ensure!(found.is_some() || all_run, "a process exited while waiting for {what}");
            Ok(found)
        });
        let log = |(name, _): &(String, Process)| format!("--- {name}\n{}", tail(&self.file(&format!("{name}.log"))));
        found.with_context(|| self.processes.iter().map(log).collect::<String>())
    }

    fn spawn(&mut self, program: &str, name: &str) -> Result<()> {
        let log = self.file(&format!("{name}.log"));
        // `listening` must not find the port of an earlier run.
        fs::write(&log, "")?;
        let process = Process::spawn_logged(&mut self.daemon(program, name)?, &log)?;
        self.processes.push((name.to_owned(), process));
        Ok(())
    }

    /// The configurations ask for port 0, and the log names the port that was taken.
    fn listening(&mut self, name: &str) -> Result<SocketAddr> {
        self.wait_for(&format!("{name} to listen"), |cluster| {
            let log = cluster.log(name);
            let mut ports = log.split("127.0.0.1:").skip(1).filter_map(|rest| {
                rest.split_once(|next: char| !next.is_ascii_digit()).and_then(|(port, _)| port.parse().ok())
            });
            ports.find(|port| *port != 0).map(|port| SocketAddr::from(([127, 0, 0, 1], port)))
        })
    }

    fn log(&self, name: &str) -> String {
        fs::read_to_string(self.file(&format!("{name}.log"))).unwrap_or_default()
    }
}

/// Runs a command that must exit with 0.
pub fn succeed(command: &mut Command) -> Result<Output> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(output)
}
