//! A proxy for a node's Unix socket, which records the requests and can answer some of them.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use raftbank_api::{ApiError, Command, Consistency, LeaderRequest, NodeReply, NodeRequest, Query, Requests};

/// The id and the flag before the body of each request and reply.
const ENVELOPE_BYTES: usize = 9;
const LAST_REPLY: u8 = 1;

/// The proxy. Its threads end with their connections, or with the process.
#[derive(Clone, Debug)]
pub struct Tap {
    /// The socket for clients.
    pub socket: PathBuf,
    seen: Arc<Mutex<Vec<String>>>,
    failing: Arc<Mutex<Vec<(&'static str, ApiError)>>>,
    quorum_checks: Arc<AtomicUsize>,
    delayed: Arc<(Mutex<Option<Delay>>, Condvar)>,
}

/// Requests with this name wait, once the exempt ones have passed.
#[derive(Debug)]
struct Delay {
    name: &'static str,
    exempt: usize,
}

impl Tap {
    /// For [`Tap::fail`]: every request that needs a quorum's read index.
    pub const QUORUM_CHECKS: &str = "quorum checks";

    /// Listens beside a node's socket.
    pub fn start(node: &Path) -> io::Result<Self> {
        let tap = Self {
            socket: node.with_extension("tap"),
            seen: Arc::default(),
            failing: Arc::default(),
            quorum_checks: Arc::default(),
            delayed: Arc::default(),
        };
        let listener = UnixListener::bind(&tap.socket)?;
        let node = node.to_owned();
        let shared = tap.clone();
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let tap = shared.clone();
                let node = node.clone();
                thread::spawn(move || tap.serve(client, UnixStream::connect(node)?));
            }
        });
        Ok(tap)
    }

    /// The variant names of the requests since the last call, apart from a gateway's polling.
    pub fn take(&self) -> Vec<String> {
        let background = ["Watch", "Status", "Diagnose", "Settings"];
        lock(&self.seen).drain(..).filter(|name| !background.contains(&name.as_str())).collect()
    }

    /// The number of reads since the last call that a client makes to learn the committed height from a quorum.
    pub fn take_quorum_checks(&self) -> usize {
        self.quorum_checks.swap(0, Ordering::Relaxed)
    }

    /// From now on, answers the requests with these variant names itself.
    pub fn fail(&self, names: &[&'static str], error: &ApiError) {
        lock(&self.failing).extend(names.iter().map(|name| (*name, error.clone())));
    }

    /// From now on, holds back the requests with this name, and those behind them on their connections.
    pub fn delay(&self, name: &'static str) {
        self.delay_after(name, 0);
    }

    /// Like [`Tap::delay`], but lets the next `exempt` such requests pass.
    pub fn delay_after(&self, name: &'static str, exempt: usize) {
        *lock(&self.delayed.0) = Some(Delay { name, exempt });
    }

    /// Forwards all requests again.
    pub fn heal(&self) {
        lock(&self.failing).clear();
        *lock(&self.delayed.0) = None;
        self.delayed.1.notify_all();
    }

    fn serve(&self, client: UnixStream, node: UnixStream) -> io::Result<()> {
        let to_client = Arc::new(Mutex::new(client.try_clone()?));
        let from_node = node.try_clone()?;
        let replies = Arc::clone(&to_client);
        thread::spawn(move || {
            while read_frame(&from_node).and_then(|frame| write_frame(&lock(&replies), &frame)).is_ok() {}
            lock(&replies).shutdown(Shutdown::Both)
        });
        write_frame(&node, &read_frame(&client)?)?;
        while let Ok(frame) = read_frame(&client) {
            match self.inspect(&frame[ENVELOPE_BYTES..]) {
                None => write_frame(&node, &frame)?,
                Some(reply) => {
                    let body = raftbank_codec::encode(&reply);
                    write_frame(&lock(&to_client), &[&frame[..ENVELOPE_BYTES - 1], &[LAST_REPLY], &body].concat())?;
                }
            }
        }
        node.shutdown(Shutdown::Both)
    }

    fn inspect(&self, body: &[u8]) -> Option<NodeReply> {
        let request: NodeRequest = raftbank_codec::decode(body, body.len() as u64).ok()?;
        let name = name_of(&request.command);
        lock(&self.seen).push(name.clone());
        let needs_quorum = match &request.command {
            Command::Read(_, consistency) | Command::Write(raftbank_api::Write { dry_run: Some(consistency), .. }) => {
                *consistency == Consistency::Linearizable
            }
            command => matches!(command, Command::Leader(LeaderRequest::ReadIndex { .. })),
        };
        if needs_quorum {
            self.quorum_checks.fetch_add(1, Ordering::Relaxed);
        }
        let (delayed, changed) = &*self.delayed;
        drop(changed.wait_while(lock(delayed), |delayed| match delayed {
            Some(delay) if delay.name == name && delay.exempt > 0 => {
                delay.exempt -= 1;
                false
            }
            delay => delay.as_ref().is_some_and(|delay| delay.name == name),
        }));
        let fails = |failing: &str| failing == name || (failing == Self::QUORUM_CHECKS && needs_quorum);
        lock(&self.failing).iter().find(|(failing, _)| fails(failing)).map(|(_, error)| error.clone().into())
    }
}

/// The name of a request's innermost variant. A write is `Write`, `Batch` or `DryRun`.
fn name_of(command: &Command) -> String {
    let text = match command {
        Command::Write(raftbank_api::Write { dry_run: Some(_), .. }) => "DryRun".to_owned(),
        Command::Write(raftbank_api::Write { requests: Requests::Many(_), .. }) => "Batch".to_owned(),
        Command::Write(_) => "Write".to_owned(),
        Command::Read(Query::Index(raftbank_api::IndexQuery::Block { with_entries: false, .. }), _) => {
            "BlockPrefix".to_owned()
        }
        Command::Read(Query::State(query), _) => format!("{query:?}"),
        Command::Read(Query::Index(query), _) => format!("{query:?}"),
        Command::Read(Query::Listing(query), _) => format!("{query:?}"),
        Command::Read(query, _) => format!("{query:?}"),
        Command::Leader(request) => format!("{request:?}"),
        Command::Node(query) => format!("{query:?}"),
        Command::Daemon(request) => format!("{request:?}"),
    };
    text.chars().take_while(char::is_ascii_alphabetic).collect()
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn read_frame(mut stream: &UnixStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).map(|()| frame)
}

fn write_frame(mut stream: &UnixStream, frame: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())
}
