//! A bank of real node processes on loopback, with the relay in this process.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::time::Duration;

use raftbank_api::{NodeReply, NodeRequest, StatusReply, WriteOutcome, Written};
use raftbank_client::NodeClient;
use raftbank_ledger::{Account, Amount, MemberChange, NodeName, Operation, Request, RequestId};
use raftbank_relayd::config::{Config, Log, Relay};
use raftbank_relayd::hub::Hub;
use raftbank_relayd::{conn, secret};
use raftbank_wire::client::{ClientError, NodeConnection};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::shared::{LONG, signal, until};

/// The bank. Dropping it kills its nodes.
pub struct Bank {
    pub dir: TempDir,
    relay_address: SocketAddr,
    /// Dropped, it ends the relay.
    _relay: oneshot::Sender<()>,
    nodes: Vec<Option<Child>>,
}

impl Bank {
    /// A relay and as many initialized nodes, none of them running.
    pub fn new(nodes: usize) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let (relay_address, relay) = start_relay(dir.path());
        let bank = Self { dir, relay_address, _relay: relay, nodes: (0..nodes).map(|_| None).collect() };
        for number in 1..=nodes {
            bank.write_config(number, "genesis.toml");
            bank.run(number, &["--new-key"]);
        }
        bank.write_genesis("genesis.toml", "the salt of a test");
        (1..=nodes).for_each(|number| drop(bank.run(number, &["--init"])));
        bank
    }

    /// As [`Bank::new`], with all nodes running.
    pub fn running(nodes: usize) -> Self {
        let mut bank = Self::new(nodes);
        (1..=nodes).for_each(|number| bank.start(number));
        bank
    }

    pub fn write_genesis(&self, file: &str, salt: &str) {
        let members: String = (1..=self.nodes.len()).map(|number| self.run(number, &["--key"])).collect();
        let text = format!(
            "name = \"test\"\nsalt = \"{salt}\"\ndifficulty = 4\ntime_ms = 1700000000000\n[members]\n{members}\
             [[accounts]]\nname = \"alice\"\nbalance = 100\n[[accounts]]\nname = \"bob\"\n"
        );
        std::fs::write(self.dir.path().join(file), text).expect("written");
    }

    pub fn write_config(&self, number: usize, genesis: &str) {
        let dir = self.dir.path().display();
        let text = format!(
            "[node]\nid = \"n{number}\"\ndata_dir = \"{dir}/n{number}\"\ngenesis = \"{dir}/{genesis}\"\n\
             key = \"{dir}/n{number}.key\"\nsocket = \"{dir}/n{number}.sock\"\n\
             [relay]\naddresses = [\"{}\"]\nsecret = \"{dir}/relay.secret\"\n",
            self.relay_address
        );
        std::fs::write(self.config(number), text).expect("written");
    }

    /// Puts other words into a node's configuration, and returns what it was.
    pub fn reconfigure(&self, number: usize, from: &str, to: &str) -> String {
        let text = std::fs::read_to_string(self.config(number)).expect("readable");
        assert!(text.contains(from), "{from:?} is not in {text}");
        std::fs::write(self.config(number), text.replace(from, to)).expect("written");
        text
    }

    pub fn config(&self, number: usize) -> PathBuf {
        self.dir.path().join(format!("n{number}.toml"))
    }

    pub fn data_dir(&self, number: usize) -> PathBuf {
        self.dir.path().join(format!("n{number}"))
    }

    pub fn socket(&self, number: usize) -> PathBuf {
        self.dir.path().join(format!("n{number}.sock"))
    }

    /// Where a node's standard error goes.
    pub fn stderr(&self, number: usize) -> File {
        let path = self.dir.path().join(format!("n{number}.log"));
        File::options().create(true).append(true).open(path).expect("a log file")
    }

    pub fn log(&self, number: usize) -> String {
        std::fs::read_to_string(self.dir.path().join(format!("n{number}.log"))).unwrap_or_default()
    }

    /// Waits until a node has said this.
    pub async fn logged(&self, number: usize, text: &str) {
        until(text, async || self.log(number).contains(text).then_some(())).await;
    }

    pub fn start(&mut self, number: usize) {
        self.spawn(number, self.command(number));
    }

    /// Starts a node with these variables in its environment.
    pub fn start_with(&mut self, number: usize, variables: &[(&str, &str)]) {
        let mut command = self.command(number);
        command.envs(variables.iter().copied());
        self.spawn(number, command);
    }

    /// The program with a node's configuration.
    pub fn command(&self, number: usize) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftbankd"));
        command.arg("--config").arg(self.config(number));
        command
    }

    /// The same, below a shell that runs `script` with the program and its arguments as `"$@"`.
    pub fn command_within(&self, number: usize, script: &str) -> Command {
        let node = self.command(number);
        let mut command = Command::new("sh");
        command.args(["-ec", script, "sh"]).arg(node.get_program()).args(node.get_args());
        command
    }

    /// Runs a command as the node; its standard error goes to the end of a file.
    pub fn spawn(&mut self, number: usize, mut command: Command) {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(self.stderr(number));
        self.nodes[number - 1] = Some(command.spawn().expect("started"));
    }

    /// Runs the program for a node to its end.
    pub fn output(&self, number: usize, arguments: &[&str]) -> Output {
        self.command(number).args(arguments).stdin(Stdio::null()).output().expect("run")
    }

    /// The same, where nothing may go wrong. What it has printed.
    pub fn run(&self, number: usize, arguments: &[&str]) -> String {
        let output = self.output(number, arguments);
        assert!(output.status.success(), "{}", text(&output));
        String::from_utf8(output.stdout).expect("text")
    }

    fn node(&mut self, number: usize) -> &mut Child {
        self.nodes[number - 1].as_mut().expect("running")
    }

    /// The process of a running node.
    pub fn pid(&self, number: usize) -> u32 {
        self.nodes[number - 1].as_ref().expect("running").id()
    }

    /// `kill -9`.
    pub fn kill(&mut self, number: usize) {
        self.node(number).kill().expect("killed");
        self.node(number).wait().expect("reaped");
    }

    /// Sends a signal by name.
    pub fn signal(&self, number: usize, name: &str) {
        signal(self.pid(number), name);
    }

    /// Waits for a node to end by itself, and returns its exit code.
    pub async fn ended(&mut self, number: usize) -> i32 {
        let node = self.node(number);
        let status = until("the node's end", async || node.try_wait().expect("waited for")).await;
        status.code().expect("not killed")
    }

    /// Waits until a node serves or has ended. True if it serves.
    pub async fn serves_or_ends(&mut self, number: usize) -> bool {
        let socket = self.socket(number);
        let node = self.node(number);
        until("service or an end", async || {
            if node.try_wait().expect("waited for").is_some() {
                return Some(false);
            }
            NodeClient::new(&socket, LONG).status().await.ok()?.leader.map(|_| true)
        })
        .await
    }

    /// Stops a node cleanly.
    pub async fn stop(&mut self, number: usize) {
        self.signal(number, "TERM");
        assert_eq!(self.ended(number).await, 0, "{}", self.log(number));
    }

    /// A connection to a node, as soon as it listens.
    pub async fn client(&self, number: usize) -> NodeConnection {
        until("a node that listens", async || NodeConnection::connect(self.socket(number), LONG).await.ok()).await
    }

    pub async fn call(&self, number: usize, request: NodeRequest) -> NodeReply {
        self.client(number).await.call(&request, LONG).await.expect("an answer")
    }

    /// The way to a node, which is waited for.
    fn way(&self, number: usize) -> NodeClient {
        NodeClient::new(self.socket(number), LONG).patient()
    }

    /// Adds a member, at node 1, with the key that it has. The path of its join file.
    pub async fn let_in(&self, number: usize) -> String {
        let (name, line) = (format!("n{number}"), self.run(number, &["--key"]));
        let key = line.split('"').nth(1).expect("a key").parse().expect("a key");
        let change = MemberChange::Add { name: NodeName::parse(&name).expect("valid"), key, votes: true };
        let id = RequestId::parse(&format!("add-{name}")).expect("valid");
        let request = Request::new(id, Operation::Member(change)).expect("valid");
        let written = self.way(1).change_members(&request, false).await.expect("an answer");
        assert_eq!(written.outcome, WriteOutcome::Committed);
        let path = self.dir.path().join(format!("{name}.join"));
        std::fs::write(&path, self.way(1).invite(&name).await.expect("a join file")).expect("written");
        path.display().to_string()
    }

    pub async fn status(&self, number: usize) -> StatusReply {
        self.way(number).status().await.expect("a status")
    }

    /// The number of the node that leads and serves, asked at node `at`.
    pub async fn leader(&self, at: usize) -> usize {
        let leader = until("a leader", async || self.status(at).await.leader).await;
        leader.trim_start_matches('n').parse().expect("a node's name")
    }

    /// Waits until all nodes have the same head, and returns its height.
    pub async fn agreed(&self) -> u64 {
        until("one head", async || {
            let first = self.status(1).await;
            for number in 2..=self.nodes.len() {
                if self.status(number).await.head != first.head {
                    return None;
                }
            }
            Some(first.height)
        })
        .await
    }

    pub async fn write(&self, number: usize, id: &str, operation: Operation) -> NodeReply {
        write(&self.client(number).await, id, operation, LONG).await.expect("an answer")
    }

    /// A transfer of 1 from alice to bob, which goes through.
    pub async fn pay(&self, number: usize, id: &str) {
        let reply = self.write(number, id, transfer("alice", "bob", 1)).await;
        assert!(matches!(reply, NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. })), "{reply:?}");
    }

    pub async fn balance(&self, number: usize, name: &str) -> i128 {
        self.way(number).balance(name, false).await.expect("a balance").state.balance
    }

    /// Writes to the first node until it gives up, `most` times at most. What it acknowledged.
    pub async fn write_until_the_end(&self, prefix: &str, most: usize) -> Vec<String> {
        let client = self.client(1).await;
        let mut acknowledged = Vec::new();
        for number in 0..most {
            let id = format!("{prefix}-{number}");
            let operation = Operation::Put { key: id.clone().into_bytes(), value: vec![7; 60_000] };
            match write(&client, &id, operation, LONG).await {
                Ok(NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. })) => acknowledged.push(id),
                // Neither done nor refused: the node is ending.
                Ok(NodeReply::Failed(_)) | Err(_) => break,
                Ok(other) => panic!("neither written nor failed: {other:?}"),
            }
        }
        acknowledged
    }

    /// Every one of these ids is in the bank, and there is at least one.
    pub async fn all_are_there(&self, acknowledged: &[String]) {
        assert!(!acknowledged.is_empty(), "{}", self.log(1));
        let node = self.way(1);
        for id in acknowledged {
            node.get(id.as_str(), false).await.unwrap_or_else(|error| panic!("{id} is lost: {error}"));
        }
    }
}

impl Drop for Bank {
    fn drop(&mut self) {
        for child in self.nodes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Sends a request and waits for its answer for at most `limit`.
pub async fn write(
    client: &NodeConnection,
    id: &str,
    operation: Operation,
    limit: Duration,
) -> Result<NodeReply, ClientError> {
    let request = Request::new(RequestId::parse(id).expect("valid"), operation).expect("valid").encode();
    client.call(&NodeRequest::Write { request, by: String::new(), timeout_ms: 30_000 }, limit).await
}

/// The relay on a thread of its own, so that a test may block.
fn start_relay(dir: &Path) -> (SocketAddr, oneshot::Sender<()>) {
    let (stop, stopped) = oneshot::channel::<()>();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.set_nonblocking(true).expect("non-blocking");
    let listen = listener.local_addr().expect("bound");
    let (path, secret) = (dir.join("relay.secret"), secret::make().expect("random numbers"));
    std::fs::write(&path, secret.to_text()).expect("written");
    let (data_dir, socket) = (dir.join("relay"), dir.join("relay.sock"));
    let relay = Relay { listen, secret: path, data_dir, socket, members: Vec::new(), cluster: String::new() };
    std::fs::create_dir(&relay.data_dir).expect("made");
    let config = Config { relay, log: Log::default() };
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async move {
            let hub = Hub::new(&config, None).expect("a hub");
            let listener = TcpListener::from_std(listener).expect("registered");
            tokio::select! {
                () = conn::accept(Arc::clone(&hub), listener, secret) => {}
                () = hub.run_timer() => {}
                _ = stopped => {}
            }
        });
    });
    (listen, stop)
}

pub fn transfer(from: &str, to: &str, amount: u64) -> Operation {
    let account = |name: &str| Account::parse(name).expect("valid");
    let amount = Amount::new(amount).expect("valid").into();
    Operation::Transfer { from: account(from), to: account(to), amount, memo: String::new() }
}

/// The program has ended with this code and said these words; all that it printed.
pub fn ended_with(output: &Output, exit_code: i32, words: &[&str]) -> String {
    let text = text(output);
    assert_eq!(output.status.code(), Some(exit_code), "{text}");
    for word in words {
        assert!(text.contains(word), "{word:?} is missing in {text:?}");
    }
    assert!(!text.contains("panicked"), "{text}");
    text
}

/// All that a program printed.
pub fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}
