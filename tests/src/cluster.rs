//! A bank of real processes: a relay and its nodes, each in a folder of its own, to be killed, frozen and restarted.

mod plan;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use raftbank_api::{MemberPart, NodeRole, StatusReply};
use raftbank_client::{NodeClient, RelayClient};
use raftbank_ledger::{MemberChange, Operation, Request, RequestId};
use raftbank_wire::admission::Secret;
use raftbank_wire::client::NodeConnection;

pub use plan::Plan;

use crate::ask::TIMEOUT;
use crate::binaries::program;
use crate::ctl::Ctl;
use crate::members::{self, signer};
use crate::process::{end, free_address, signal_to, spawn, tail, told};

/// Longest wait for anything that must happen soon; far above what a busy machine needs.
pub const PATIENCE: Duration = Duration::from_secs(30);
/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The processes and their files. Dropping it ends the processes and removes the files.
#[derive(Debug)]
pub struct Cluster {
    plan: Plan,
    folder: tempfile::TempDir,
    relays: Vec<Relay>,
    nodes: Vec<Option<Child>>,
    frozen: BTreeSet<usize>,
    /// Nodes that are no members any more.
    gone: BTreeSet<usize>,
}

#[derive(Debug)]
struct Relay {
    listen: SocketAddr,
    child: Option<Child>,
}

impl Cluster {
    /// Starts everything; does not wait for a leader.
    ///
    /// # Errors
    /// Whatever is in the way.
    pub async fn start(plan: Plan) -> Result<Self> {
        let mut cluster = Self::make(plan)?;
        for relay in 0..cluster.relays.len() {
            cluster.start_relay_at(relay).await?;
        }
        for node in 0..cluster.plan.nodes {
            cluster.start_node(node)?;
        }
        Ok(cluster)
    }

    /// Writes all files and makes the data folders; starts nothing.
    ///
    /// # Errors
    /// Whatever is in the way.
    pub fn make(plan: Plan) -> Result<Self> {
        // Short, for a socket's path has 107 bytes.
        let folder = tempfile::Builder::new().prefix("rb").tempdir().context("a temporary folder")?;
        let relay = |_| free_address().map(|listen| Relay { listen, child: None });
        let relays = (0..plan.relays).map(relay).collect::<Result<_>>()?;
        let nodes = (0..plan.nodes).map(|_| None).collect();
        let cluster = Self { plan, folder, relays, nodes, frozen: BTreeSet::new(), gone: BTreeSet::new() };
        fs::write(cluster.file("genesis.toml"), cluster.plan.genesis())?;
        for relay in 0..cluster.relays.len() {
            fs::write(cluster.relay_file(relay, "toml"), cluster.relay_config(relay))?;
        }
        fs::write(cluster.file("relay.secret"), Secret::new([7; 32]).to_text())?;
        for node in 0..cluster.plan.nodes {
            cluster.equip(node)?;
            cluster.init(node)?;
        }
        Ok(cluster)
    }

    /// Writes a node's configuration and key.
    fn equip(&self, node: usize) -> Result<()> {
        fs::write(self.config(node), self.node_config(node))?;
        fs::write(self.key(node), signer(node as u64 + 1).secret())?;
        Ok(fs::set_permissions(self.key(node), Permissions::from_mode(0o600))?)
    }

    /// Adds a new member, and waits until it votes. Another node is asked for that. Returns its place.
    ///
    /// # Errors
    /// Whatever is in the way.
    pub async fn grow(&mut self, asked: usize) -> Result<usize> {
        let node = self.nodes.len();
        self.nodes.push(None);
        self.equip(node)?;
        self.let_in(node, asked).await?;
        self.start_node(node)?;
        self.votes(node).await?;
        Ok(node)
    }

    /// A node is no member any more: ends it, and expects nothing of it.
    ///
    /// # Errors
    /// The operating system's.
    pub fn retire(&mut self, node: usize) -> Result<()> {
        self.gone.insert(node);
        self.kill_node(node)
    }

    /// The nodes that are members.
    pub fn members(&self) -> Vec<usize> {
        (0..self.size()).filter(|node| !self.gone.contains(node)).collect()
    }

    /// Makes the data folder of a node that has none.
    ///
    /// # Errors
    /// Whatever is in the way.
    pub fn init(&self, node: usize) -> Result<()> {
        self.init_with(node, &[])
    }

    fn init_with(&self, node: usize, more: &[&OsStr]) -> Result<()> {
        let mut command = Command::new(program("raftbankd")?);
        let output = command.arg("--config").arg(self.config(node)).arg("--init").args(more).output()?;
        ensure!(output.status.success(), "raftbankd --init: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Lets a member in again that has lost its data folder, and makes a new one. Another node is asked for that.
    ///
    /// # Errors
    /// Whatever is in the way.
    pub async fn let_in(&self, node: usize, asked: usize) -> Result<()> {
        let (name, key) = (members::name(node as u64 + 1), members::public(node as u64 + 1));
        let id = RequestId::parse(&format!("add-{name}"))?;
        let change = Operation::Member(MemberChange::Add { name: name.clone(), key, votes: true });
        let way = self.node(asked);
        let deadline = Instant::now() + PATIENCE;
        let request = Request::new(id, change)?;
        // As long as it was heard lately, the others take it for one that runs.
        while let Err(error) = way.change_members(&request, false).await {
            ensure!(error.code == "member_running" && Instant::now() < deadline, "{error}");
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let file = self.file(&format!("{name}.join"));
        fs::write(&file, way.invite(name.as_str()).await?)?;
        self.init_with(node, &["--join".as_ref(), file.as_ref()])
    }

    /// Waits until a node has a vote, as it sees itself.
    ///
    /// # Errors
    /// It does not get one in time.
    pub async fn votes(&self, node: usize) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let status = self.status(node).await;
            let own = status.iter().flat_map(|status| &status.members).find(|member| member.id == name(node));
            if own.is_some_and(|own| own.part == MemberPart::Voter) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "it gets no vote: {status:?}\n{}", self.logs());
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// How many nodes the bank has had.
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// A file of the cluster's folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A node's configuration.
    pub fn config(&self, node: usize) -> PathBuf {
        self.file(&format!("{}.toml", name(node)))
    }

    /// A node's private key.
    pub fn key(&self, node: usize) -> PathBuf {
        self.file(&format!("{}.key", name(node)))
    }

    /// A node's data folder.
    pub fn data(&self, node: usize) -> PathBuf {
        let folder =
            self.plan.data.as_ref().map_or_else(|| self.folder.path().to_owned(), |base| base.join(name(node)));
        folder.join(format!("{}.data", name(node)))
    }

    /// A node's socket.
    pub fn socket(&self, node: usize) -> PathBuf {
        self.file(&format!("{}.sock", name(node)))
    }

    /// The sockets of all nodes.
    pub fn sockets(&self) -> Vec<PathBuf> {
        (0..self.size()).map(|node| self.socket(node)).collect()
    }

    /// The first relay's socket.
    pub fn relay_socket(&self) -> PathBuf {
        self.relay_file(0, "sock")
    }

    /// A file of a relay.
    fn relay_file(&self, relay: usize, ending: &str) -> PathBuf {
        self.file(&format!("{}.{ending}", relay_name(relay)))
    }

    /// Where the first relay listens.
    pub fn listen(&self) -> SocketAddr {
        self.relays[0].listen
    }

    /// The process id of a node that runs.
    pub fn pid(&self, node: usize) -> Option<u32> {
        self.nodes[node].as_ref().map(Child::id)
    }

    /// The process id of the first relay, if it runs.
    pub fn relay_pid(&self) -> Option<u32> {
        self.relays[0].child.as_ref().map(Child::id)
    }

    /// Starts the first relay, and waits until its socket answers.
    ///
    /// # Errors
    /// It ends, or does not answer.
    pub async fn start_relay(&mut self) -> Result<()> {
        self.start_relay_at(0).await
    }

    /// Starts a relay, and waits until its socket answers.
    ///
    /// # Errors
    /// It ends, or does not answer.
    pub async fn start_relay_at(&mut self, relay: usize) -> Result<()> {
        ensure!(self.relays[relay].child.is_none(), "the relay runs already");
        let mut command = Command::new(program("raftbank-relayd")?);
        command.arg("--config").arg(self.relay_file(relay, "toml"));
        self.relays[relay].child = Some(spawn(command, &self.relay_file(relay, "log"))?);
        let deadline = Instant::now() + PATIENCE;
        while RelayClient::new(self.relay_file(relay, "sock"), TIMEOUT).connect().await.is_err() {
            if let Some(status) = self.relays[relay].child.as_mut().map(Child::try_wait).transpose()?.flatten() {
                bail!("the relay ended with {status}:\n{}", self.logs());
            }
            ensure!(Instant::now() < deadline, "the relay does not answer:\n{}", self.logs());
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    /// Starts a node that is down; does not wait for it.
    ///
    /// # Errors
    /// The process cannot be made.
    pub fn start_node(&mut self, node: usize) -> Result<()> {
        self.start_node_with(node, &[])
    }

    /// Starts a node that is down, with further arguments.
    ///
    /// # Errors
    /// The process cannot be made.
    pub fn start_node_with(&mut self, node: usize, arguments: &[&str]) -> Result<()> {
        ensure!(self.nodes[node].is_none(), "{} runs already", name(node));
        let mut command = match self.plan.wrapper.split_first() {
            None => Command::new(program("raftbankd")?),
            Some((wrapper, arguments)) => {
                let mut command = Command::new(wrapper);
                command.args(arguments.iter().map(|argument| argument.replace("NODE", &name(node))));
                command.arg(program("raftbankd")?);
                command
            }
        };
        command.current_dir(self.folder.path()).arg("--config").arg(self.config(node)).args(arguments);
        command.envs(self.plan.environment.iter().map(|(key, value)| (key, value)));
        self.nodes[node] = Some(spawn(command, &self.file(&format!("{}.log", name(node))))?);
        Ok(())
    }

    /// `kill -9`, and waits until the process is gone. Nothing happens to a node that is down.
    ///
    /// # Errors
    /// The operating system's.
    pub fn kill_node(&mut self, node: usize) -> Result<()> {
        self.frozen.remove(&node);
        end(&mut self.nodes[node])
    }

    /// `kill -9` of the first relay.
    ///
    /// # Errors
    /// The operating system's.
    pub fn kill_relay(&mut self) -> Result<()> {
        self.kill_relay_at(0)
    }

    /// `kill -9` of a relay.
    ///
    /// # Errors
    /// The operating system's.
    pub fn kill_relay_at(&mut self, relay: usize) -> Result<()> {
        end(&mut self.relays[relay].child)
    }

    /// `kill -9` of all processes at the same moment.
    ///
    /// # Errors
    /// The operating system's.
    pub fn kill_all(&mut self) -> Result<()> {
        for child in self.nodes.iter_mut().chain(self.relays.iter_mut().map(|relay| &mut relay.child)).flatten() {
            child.kill().context("kill -9")?;
        }
        for node in 0..self.size() {
            self.kill_node(node)?;
        }
        (0..self.relays.len()).try_for_each(|relay| self.kill_relay_at(relay))
    }

    /// SIGTERM; waits for the end.
    ///
    /// # Errors
    /// It does not end in time.
    pub async fn stop_node(&mut self, node: usize) -> Result<ExitStatus> {
        self.signal(node, libc::SIGTERM)?;
        self.ended(node).await
    }

    /// SIGTERM; does not wait.
    ///
    /// # Errors
    /// The node does not run.
    pub fn terminate(&self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGTERM)
    }

    /// How a node ended, if it did since it was last asked. It is down then.
    ///
    /// # Errors
    /// The operating system's.
    pub fn end_of(&mut self, node: usize) -> Result<Option<ExitStatus>> {
        let status = self.nodes[node].as_mut().map(Child::try_wait).transpose()?.flatten();
        if status.is_some() {
            self.nodes[node] = None;
            self.frozen.remove(&node);
        }
        Ok(status)
    }

    /// The first relay runs.
    pub fn has_relay(&self) -> bool {
        self.relays[0].child.is_some()
    }

    /// Waits until a node ends by itself.
    ///
    /// # Errors
    /// It does not end in time.
    pub async fn ended(&mut self, node: usize) -> Result<ExitStatus> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let child = self.nodes[node].as_mut().with_context(|| format!("{} does not run", name(node)))?;
            if let Some(status) = child.try_wait()? {
                self.nodes[node] = None;
                return Ok(status);
            }
            ensure!(Instant::now() < deadline, "{} does not end:\n{}", name(node), self.logs());
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// SIGSTOP.
    ///
    /// # Errors
    /// The node does not run.
    pub fn freeze(&mut self, node: usize) -> Result<()> {
        self.frozen.insert(node);
        self.signal(node, libc::SIGSTOP)
    }

    /// SIGCONT.
    ///
    /// # Errors
    /// The node does not run.
    pub fn thaw(&mut self, node: usize) -> Result<()> {
        self.frozen.remove(&node);
        self.signal(node, libc::SIGCONT)
    }

    fn signal(&self, node: usize, signal: libc::c_int) -> Result<()> {
        let child = self.nodes[node].as_ref().with_context(|| format!("{} does not run", name(node)))?;
        signal_to(child.id(), signal).with_context(|| format!("signal {signal} to {}", name(node)))
    }

    /// Processes that ended though nobody here ended them: with how they ended.
    pub fn casualties(&mut self) -> Vec<String> {
        let mut found = Vec::new();
        for (node, child) in self.nodes.iter_mut().enumerate() {
            if let Some(Ok(Some(status))) = child.as_mut().map(Child::try_wait) {
                found.push(format!("{} ended: {}", name(node), told(status)));
            }
        }
        for (relay, Relay { child, .. }) in self.relays.iter_mut().enumerate() {
            if let Some(Ok(Some(status))) = child.as_mut().map(Child::try_wait) {
                found.push(format!("{} ended: {}", relay_name(relay), told(status)));
            }
        }
        found
    }

    /// `bankctl` for a node, in the cluster's folder.
    pub fn ctl(&self, node: usize) -> Ctl {
        Ctl::new(&self.socket(node), &self.relay_socket(), self.folder.path())
    }

    /// A fresh connection to a node, for who wants to know what became of a single try.
    ///
    /// # Errors
    /// It cannot be had.
    pub async fn client(&self, node: usize) -> Result<NodeConnection> {
        Ok(NodeConnection::connect(self.socket(node), Duration::from_secs(5)).await?)
    }

    /// The way to a node.
    pub fn node(&self, node: usize) -> NodeClient {
        NodeClient::new(self.socket(node), TIMEOUT)
    }

    /// The way to the first relay.
    pub fn relay(&self) -> RelayClient {
        RelayClient::new(self.relay_socket(), TIMEOUT)
    }

    /// A node's status, if it answers.
    pub async fn status(&self, node: usize) -> Option<StatusReply> {
        self.node(node).within(Duration::from_secs(2)).status().await.ok()
    }

    /// Waits for a node of `among` that leads, and is seen to lead by a majority of all nodes. Every running node of
    /// `among` has answered by then: a majority can elect a leader before the slowest node has opened its socket.
    ///
    /// # Errors
    /// There is none in time; the logs are in the error.
    pub async fn leader_among(&mut self, among: &[usize]) -> Result<usize> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let mut seen: Vec<StatusReply> = Vec::new();
            let mut asked = 0;
            for &node in among {
                if self.nodes[node].is_some() && !self.frozen.contains(&node) {
                    asked += 1;
                    seen.extend(self.status(node).await);
                }
            }
            for status in seen.iter().filter(|status| status.role == NodeRole::Leader) {
                let follows = |other: &&StatusReply| {
                    other.term == status.term && other.leader.as_deref() == Some(status.node.as_str())
                };
                if seen.len() == asked
                    && 2 * seen.iter().filter(follows).count() > self.members().len()
                    && let Some(node) = (0..self.size()).find(|&node| name(node) == status.node)
                {
                    return Ok(node);
                }
            }
            let casualties = self.casualties();
            ensure!(
                Instant::now() < deadline && casualties.is_empty(),
                "no leader among {among:?}; {casualties:?}\n{}",
                self.logs()
            );
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Waits for a leader.
    ///
    /// # Errors
    /// There is none in time.
    pub async fn leader(&mut self) -> Result<usize> {
        self.leader_among(&self.members()).await
    }

    /// Waits until all nodes have the same head, applied everything they hold, and stay so for a moment.
    ///
    /// # Errors
    /// They do not in time.
    pub async fn converged(&mut self) -> Result<StatusReply> {
        let deadline = Instant::now() + PATIENCE;
        let mut before = None;
        loop {
            let mut all = Vec::new();
            for node in self.members() {
                all.extend(self.status(node).await);
            }
            let same = all.len() == self.members().len()
                && all.iter().all(|status| {
                    status.head == all[0].head && status.applied_index == all[0].last_index && status.leader.is_some()
                });
            if same && before == Some(all[0].head) {
                return Ok(all.swap_remove(0));
            }
            before = same.then(|| all[0].head);
            let casualties = self.casualties();
            if Instant::now() > deadline || !casualties.is_empty() {
                let seen: Vec<String> = all
                    .iter()
                    .map(|status| format!("{} {:?} height {}", status.node, status.role, status.height))
                    .collect();
                bail!("the nodes do not agree: {seen:?} {casualties:?}\n{}", self.logs());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The end of each log.
    pub fn logs(&self) -> String {
        let mut text = String::new();
        for log in (0..self.relays.len()).map(relay_name).chain((0..self.size()).map(name)) {
            let _ = write!(text, "--- {log}\n{}\n", tail(&self.file(&format!("{log}.log"))).unwrap_or_default());
        }
        text
    }

    /// The whole log of a node.
    pub fn log(&self, node: usize) -> String {
        fs::read_to_string(self.file(&format!("{}.log", name(node)))).unwrap_or_default()
    }

    fn relay_config(&self, relay: usize) -> String {
        let (secret, data) = (self.file("relay.secret"), self.file(&relay_name(relay)));
        let (socket, listen) = (self.relay_file(relay, "sock"), self.relays[relay].listen);
        format!("[relay]\nlisten = \"{listen}\"\nsecret = {secret:?}\ndata_dir = {data:?}\nsocket = {socket:?}\n")
    }

    fn node_config(&self, node: usize) -> String {
        let (data, genesis, key) = (self.data(node), self.file("genesis.toml"), self.key(node));
        let relays: Vec<String> = self.relays.iter().map(|relay| relay.listen.to_string()).collect();
        let mut text = format!(
            "[node]\nid = \"{}\"\ndata_dir = {data:?}\ngenesis = {genesis:?}\nkey = {key:?}\nsocket = {:?}\n\n\
             [relay]\naddresses = {relays:?}\nsecret = {:?}\n",
            name(node),
            self.socket(node),
            self.file("relay.secret")
        );
        if let Some([heartbeat, min, max]) = self.plan.timers {
            let _ = write!(
                text,
                "\n[timers]\nheartbeat_ms = {heartbeat}\nelection_min_ms = {min}\nelection_max_ms = {max}\n"
            );
        }
        text
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.logs());
        }
        let _ = self.kill_all();
    }
}

/// `n1` for node 0.
pub fn name(node: usize) -> String {
    format!("n{}", node + 1)
}

fn relay_name(relay: usize) -> String {
    if relay == 0 { "relay".to_owned() } else { format!("relay{}", relay + 1) }
}
