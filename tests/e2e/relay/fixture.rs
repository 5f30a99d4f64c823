//! A relay process, the nodes' ends of their links, and an operator's connection.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc as threads;

use raftbank_api::{LinkCommand, PartitionCommand, PartitionReply, RelayReply, RelayRequest, RelayStatusReply};
use raftbank_channel::public;
use raftbank_tests::binaries::daemon;
use raftbank_tests::process::{Process, clock_variables};
use raftbank_tests::wait::{POLL_TIMEOUT, until};
use raftbank_wire::admission::{Answer, Hello, Roster, RosterEntry, Secret, ask};
use raftbank_wire::client::Connection;
use raftbank_wire::faults::Faults;
use raftbank_wire::link::{Introduction, LinkConfig, LinkEvent, LinkSender, spawn_link};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The cluster id of all legitimate nodes.
pub const CLUSTER: [u8; 32] = [0xc1; 32];

/// A running `raftbank-relayd`.
pub struct Relay {
    process: Process,
    pub address: SocketAddr,
    pub socket: PathBuf,
    pub config: PathBuf,
    lines: threads::Receiver<String>,
    dir: tempfile::TempDir,
}

/// Writes a relay's configuration, with `log` as its `[log]` section.
pub fn configure(dir: &Path, log: &str) -> PathBuf {
    let path = dir.join("relayd.toml");
    let socket = dir.join("relay.sock");
    let secret_file = dir.join("relay.secret");
    let data_dir = dir.join("relay");
    std::fs::write(&secret_file, secret().to_text()).unwrap();
    let text = format!(
        "[relay]\nlisten = \"127.0.0.1:0\"\nsecret = {secret_file:?}\ndata_dir = {data_dir:?}\nsocket = {socket:?}\n[log]\n{log}\n"
    );
    std::fs::write(&path, text).unwrap();
    path
}

/// The relay's command line, with an empty environment.
pub fn program(config: &Path) -> Command {
    let mut command = daemon("raftbank-relayd", config).unwrap();
    command.env_clear().envs(clock_variables());
    command
}

impl Relay {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    pub fn start_with(variables: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        configure(dir.path(), "");
        Self::start_in(dir, variables)
    }

    fn start_in(dir: tempfile::TempDir, variables: &[(&str, &str)]) -> Self {
        let config = dir.path().join("relayd.toml");
        let socket = dir.path().join("relay.sock");
        let mut process =
            Process::spawn(program(&config).envs(variables.iter().copied()).stderr(Stdio::piped())).unwrap();
        let stderr = BufReader::new(process.stderr.take().unwrap());
        let (sender, lines) = threads::channel();
        // Drains the pipe until the process exits, even if the receiver is gone.
        std::thread::spawn(move || {
            for line in stderr.lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
        });
        let line = lines.recv_timeout(POLL_TIMEOUT).unwrap();
        assert!(line.contains("starting; it forwards no messages"), "{line}");
        let address = line.split("address=").nth(1).unwrap().split(' ').next().unwrap().parse().unwrap();
        Self { process, address, socket, config, lines, dir }
    }

    /// Skips log lines until one contains `word`.
    pub async fn line(&self, word: &str) -> String {
        until(word, async || self.lines.try_iter().find(|line| line.contains(word))).await
    }

    /// The remaining log lines of a relay that has exited.
    pub fn rest(&self) -> Vec<String> {
        self.lines.iter().collect()
    }

    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    pub fn signal(&self, signal: libc::c_int) {
        self.process.signal(signal).unwrap();
    }

    pub async fn exited(&mut self) -> ExitStatus {
        self.process.exited().await.unwrap()
    }

    /// Kills the relay and starts another on the same files.
    pub fn restart(self) -> Self {
        drop(self.process);
        Self::start_in(self.dir, &[])
    }

    pub async fn operator(&self) -> Operator {
        Operator(Connection::connect(&self.socket, POLL_TIMEOUT).await.unwrap())
    }

    /// Connects as this member.
    pub async fn node(&self, number: u16) -> Node {
        let mut node = self.attempt(number, hello(number));
        assert_eq!(node.next().await, LinkEvent::Connected);
        node
    }

    /// A node that tries to connect, with the key of this number.
    pub fn attempt(&self, key: u16, hello: Hello) -> Node {
        let config = LinkConfig::new(self.address.to_string(), secret(), vec![private(u8::try_from(key).unwrap())]);
        let (sender, events) = mpsc::channel(256);
        Node { sender: spawn_link(config, Introduction::new(hello), 0, sender), events }
    }

    /// Connects n1, n2 and n3, and waits until each knows its peers.
    pub async fn three(&self) -> [Node; 3] {
        let mut nodes = [self.node(1).await, self.node(2).await, self.node(3).await];
        for (number, node) in (1..).zip(&mut nodes) {
            let mut named = Vec::new();
            for _ in 0..2 {
                let LinkEvent::PeerUp(peer) = node.next().await else { panic!("no peer") };
                named.push(peer);
            }
            named.sort_unstable();
            assert!(named.into_iter().eq((1..4).filter(|peer| *peer != number)));
        }
        nodes
    }

    /// Completes the handshake and returns the raw stream.
    pub async fn raw(&self, number: u16) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let key = private(u8::try_from(number).unwrap());
        let (response, _) = ask(&mut stream, (&secret(), &key), &hello(number), POLL_TIMEOUT).await.unwrap();
        assert!(matches!(response, Answer::Welcome { .. }), "{response:?}");
        stream
    }
}

/// The secret that relays and nodes share.
pub fn secret() -> Secret {
    Secret::new([5; 32])
}

/// A member's private key.
pub fn private(number: u8) -> [u8; 32] {
    [number; 32]
}

/// The members with these numbers.
pub fn roster(version: u64, numbers: &[u16]) -> Roster {
    let index = |number: &u16| {
        let key = public(&private(u8::try_from(*number).unwrap()));
        RosterEntry { number: *number, name: format!("n{number}"), key, votes: true }
    };
    Roster { version, members: numbers.iter().map(index).collect() }
}

pub fn hello(number: u16) -> Hello {
    Hello {
        fenced: None,
        cluster_id: CLUSTER,
        number,
        node: format!("n{number}"),
        incarnation: 7,
        software: "test/1".to_owned(),
        roster: roster(1, &[1, 2, 3]),
        faults: Faults::default(),
    }
}

/// A node's end of a link.
pub struct Node {
    pub sender: LinkSender,
    pub events: mpsc::Receiver<(usize, LinkEvent)>,
}

impl Node {
    pub async fn next(&mut self) -> LinkEvent {
        timeout(POLL_TIMEOUT, self.events.recv()).await.expect("an event in time").expect("the link is open").1
    }

    /// The next message and its sender's zero-based index. Skips peer and fault events.
    pub async fn message(&mut self) -> (u16, Vec<u8>) {
        loop {
            match self.next().await {
                LinkEvent::Frame { from, payload } => return (from - 1, payload),
                LinkEvent::PeerUp(_) | LinkEvent::PeerDown(_) | LinkEvent::Faults(_) => {}
                other => panic!("{other:?}"),
            }
        }
    }

    /// Sends to the node with this zero-based index.
    pub fn send(&self, to: u16, text: &str) {
        assert!(self.sender.send(to + 1, text.as_bytes().to_vec()));
    }

    /// Asserts the sender and text of the next message.
    pub async fn assert_receives(&mut self, from: u16, text: &str) {
        let (source, payload) = self.message().await;
        assert_eq!((source, String::from_utf8(payload).unwrap().as_str()), (from, text));
    }
}

/// Each node sends `text` to both others, and receives theirs.
pub async fn exchange(nodes: &mut [Node; 3], text: &str) {
    for (index, node) in (0..).zip(&*nodes) {
        for to in (0..3).filter(|to| *to != index) {
            node.send(to, text);
        }
    }
    for node in nodes.iter_mut() {
        for _ in 0..2 {
            assert_eq!(node.message().await.1, text.as_bytes());
        }
    }
}

/// A connection to the relay's Unix socket.
pub struct Operator(Connection<RelayRequest>);

impl Operator {
    pub async fn ask(&self, request: RelayRequest) -> RelayReply {
        self.0.call(&request, POLL_TIMEOUT).await.unwrap()
    }

    pub async fn status(&self) -> RelayStatusReply {
        match self.ask(RelayRequest::Status).await {
            RelayReply::Status(status) => status,
            other => panic!("{other:?}"),
        }
    }

    pub async fn link(&self, command: LinkCommand) {
        let reply = self.ask(RelayRequest::Link(command)).await;
        assert!(matches!(reply, RelayReply::Link(_)), "{reply:?}");
    }

    pub async fn partition(&self, groups: &str, for_ms: Option<u64>) -> RelayReply {
        self.ask(RelayRequest::Partition(PartitionCommand::Set { groups: groups.to_owned(), for_ms })).await
    }

    pub async fn heal(&self) {
        let reply = self.ask(RelayRequest::Partition(PartitionCommand::Heal)).await;
        assert!(
            matches!(reply, RelayReply::Partition(PartitionReply { ref groups, .. }) if groups.len() == 1),
            "{reply:?}"
        );
    }

    /// Waits until the status is as wanted.
    pub async fn until(&self, wanted: impl Fn(&RelayStatusReply) -> bool) -> RelayStatusReply {
        until("the wanted status", async || Some(self.status().await).filter(&wanted)).await
    }
}
