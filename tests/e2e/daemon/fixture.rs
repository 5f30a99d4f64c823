//! A [`Cluster`] whose nodes the test starts itself, with shorthands that speak the wire protocol and panic on failure.

use std::ops::{Deref, DerefMut};
use std::process::{Command, Output};
use std::time::Duration;

use raftbank_api::{NodeReply, NodeRequest, StatusReply, Write, WriteOutcome, Written};
use raftbank_client::NodeClient;
use raftbank_ledger::{Account, Amount, Operation, Request, RequestId};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::wait::{POLL_TIMEOUT, until};
use raftbank_wire::client::{ClientError, NodeConnection};

pub struct Fixture(Cluster);

impl Deref for Fixture {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.0
    }
}

impl DerefMut for Fixture {
    fn deref_mut(&mut self) -> &mut Cluster {
        &mut self.0
    }
}

/// A ledger in which alice has 100 and bob has nothing.
pub fn plan(nodes: usize) -> Plan {
    Plan { level: 1, difficulty: 4, accounts: 0, named_accounts: &[("alice", 100), ("bob", 0)], ..Plan::new(nodes) }
}

impl Fixture {
    /// A running relay, and initialized nodes that are not running.
    pub async fn new(nodes: usize) -> Self {
        let mut cluster = Cluster::create(plan(nodes)).unwrap();
        cluster.start_relay().await.unwrap();
        Self(cluster)
    }

    pub async fn running(nodes: usize) -> Self {
        Self(Cluster::start(plan(nodes)).await.unwrap())
    }

    pub fn start(&mut self, node: usize) {
        self.start_node(node).unwrap();
    }

    pub fn start_with(&mut self, node: usize, variables: &[(&str, &str)]) {
        let mut command = self.command(node);
        command.envs(variables.iter().copied());
        self.spawn(node, command);
    }

    pub fn spawn(&mut self, node: usize, mut command: Command) {
        self.spawn_node(node, &mut command).unwrap();
    }

    pub fn command(&self, node: usize) -> Command {
        self.node_command(node).unwrap()
    }

    /// A shell that runs `script` with the node's command line as `"$@"`.
    pub fn command_within(&self, node: usize, script: &str) -> Command {
        let node = self.command(node);
        let mut command = Command::new("sh");
        command.args(["-ec", script, "sh"]).arg(node.get_program()).args(node.get_args());
        command
    }

    /// Runs `raftbankd` to completion.
    pub fn output(&self, node: usize, arguments: &[&str]) -> Output {
        self.command(node).args(arguments).output().unwrap()
    }

    /// Waits for a node to exit on its own.
    pub async fn exit_code(&mut self, node: usize) -> i32 {
        self.exited(node).await.unwrap().code().expect("no signal killed the node")
    }

    /// Stops a node and asserts a clean exit.
    pub async fn stop(&mut self, node: usize) {
        self.terminate(node).unwrap();
        assert_eq!(self.exit_code(node).await, 0, "{}", self.log(node));
    }

    pub async fn wait_for_log(&self, node: usize, text: &str) {
        until(text, async || self.log(node).contains(text).then_some(())).await;
    }

    /// Waits until a node serves, and returns true, or exits.
    pub async fn serves_or_exits(&mut self, node: usize) -> bool {
        until("the node to serve or exit", async || {
            if !self.unexpected_exits().is_empty() {
                return Some(false);
            }
            self.0.status(node).await?.leader.map(|_| true)
        })
        .await
    }

    /// Connects as soon as the node listens.
    pub async fn connect(&self, node: usize) -> NodeConnection {
        until("the node to listen", async || NodeConnection::connect(self.socket(node), POLL_TIMEOUT).await.ok()).await
    }

    pub async fn call(&self, node: usize, request: NodeRequest) -> NodeReply {
        self.connect(node).await.call(&request, POLL_TIMEOUT).await.unwrap()
    }

    /// A client that waits for the node to start.
    fn patient_client(&self, node: usize) -> NodeClient {
        NodeClient::new(self.socket(node), POLL_TIMEOUT).patient()
    }

    pub async fn wait_for_status(&self, node: usize) -> StatusReply {
        self.patient_client(node).status().await.unwrap()
    }

    pub async fn write(&self, node: usize, id: &str, operation: Operation) -> NodeReply {
        write(&self.connect(node).await, id, operation, POLL_TIMEOUT).await.unwrap()
    }

    /// Transfers 1 from alice to bob and asserts that it commits.
    pub async fn pay(&self, node: usize, id: &str) {
        let reply = self.write(node, id, transfer("alice", "bob", 1)).await;
        assert!(matches!(reply, NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. })), "{reply:?}");
    }

    pub async fn balance(&self, node: usize, name: &str) -> i128 {
        self.patient_client(node).balance(name, false).await.unwrap().state.balance
    }

    /// Writes up to `limit` large values to the first node, until it fails. Returns the acknowledged ids.
    pub async fn write_until_failure(&self, prefix: &str, limit: usize) -> Vec<String> {
        let client = self.connect(0).await;
        let mut acknowledged = Vec::new();
        for number in 0..limit {
            let id = format!("{prefix}-{number}");
            let operation = Operation::Put { key: id.clone().into_bytes(), value: vec![7; 60_000] };
            match write(&client, &id, operation, POLL_TIMEOUT).await {
                Ok(NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. })) => acknowledged.push(id),
                // Neither committed nor refused: the node is exiting.
                Ok(NodeReply::Failed(_)) | Err(_) => break,
                Ok(other) => panic!("neither written nor failed: {other:?}"),
            }
        }
        acknowledged
    }

    /// Asserts that the first node has all of these writes, and that there is at least one.
    pub async fn assert_none_lost(&self, acknowledged: &[String]) {
        assert!(!acknowledged.is_empty(), "{}", self.log(0));
        let client = self.patient_client(0);
        for id in acknowledged {
            client.get(id.as_str(), false).await.unwrap_or_else(|error| panic!("{id} is lost: {error}"));
        }
    }
}

/// Sends a write and waits at most `limit` for the response.
pub async fn write(
    client: &NodeConnection,
    id: &str,
    operation: Operation,
    limit: Duration,
) -> Result<NodeReply, ClientError> {
    let request = Request::new(RequestId::parse(id).unwrap(), operation).unwrap().encode();
    client.call(&NodeRequest::from(Write::one(request)).within(30_000), limit).await
}

pub fn transfer(from: &str, to: &str, amount: u64) -> Operation {
    let account = |name: &str| Account::parse(name).unwrap();
    let amount = Amount::new(amount).unwrap().into();
    Operation::Transfer { from: account(from), to: account(to), amount, memo: String::new() }
}

/// Asserts the exit code, that the output contains all `words`, and that nothing panicked. Returns the output.
pub fn assert_exit(output: &Output, exit_code: i32, words: &[&str]) -> String {
    let text = text(output);
    assert_eq!(output.status.code(), Some(exit_code), "{text}");
    for word in words {
        assert!(text.contains(word), "{word:?} is missing in {text:?}");
    }
    assert!(!text.contains("panicked"), "{text}");
    text
}

/// Standard output followed by standard error.
pub fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}
