//! `dev`: a whole cluster on this machine, each daemon a process of its own, without root. It is started, watched, and its
//! nodes killed one by one.

mod files;
mod http;
mod listen;
mod supervisor;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use raftbank_client::{NodeClient, money};
use raftbank_ledger::{Account, Asset, Engine, LEVEL_MAX, NodeName};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

pub use self::files::RELAY;

use self::files::{Accounts, Layout};
use self::http::{HTTP, Http};
use self::listen::{Pair, Shown};
use self::supervisor::Supervisor;
use super::member;
use crate::args::{duration, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::command::binary;
use crate::local::place::{CONTROL_SOCKET, DEV_DIR};
use crate::output::{line, note};

/// How long a question on the control socket may take.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may hold up the others that are ready.
const OTHERS_WITHIN: Duration = Duration::from_secs(5);
/// Between two looks for a leader.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Most accounts that a bank can begin with.
const ACCOUNTS_MAX: usize = 1_000;

/// What to do with a development cluster.
#[derive(Clone, Debug, Subcommand)]
pub enum DevAction {
    /// Start relays, nodes and a page to look at, and keep them running until Ctrl-C
    #[command(after_help = "\
Examples:
  bankctl dev up
  bankctl dev up --accounts alice:100,bob:100
  bankctl dev up --asset EUR --asset USD --accounts alice:12.50,kim:100:USD
  bankctl dev up -n 5 --dir bank             # then: bankctl --socket bank/n1.sock status")]
    Up {
        /// How many nodes, 1 to 7; 3 if the folder is new.
        #[arg(short, long, allow_hyphen_values = true, value_parser = number::<u8, 1, 7>)]
        nodes: Option<u8>,
        /// How many relays, 1 to 3; 2 if the folder is new.
        #[arg(long, allow_hyphen_values = true, value_parser = number::<u8, 1, 3>)]
        relays: Option<u8>,
        /// Where everything is kept; `dev up` on it again resumes.
        #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
        dir: PathBuf,
        /// What a new bank counts, such as EUR, or GOLD:0 for one without decimals; can be given several times. Whole units
        /// if not given.
        #[arg(long = "asset", value_name = "CODE[:DECIMALS]", value_parser = asset)]
        assets: Vec<Asset>,
        /// Accounts that a new bank begins with, and what each has; behind that the asset, if it is not the first one.
        #[arg(long, value_name = "NAME:AMOUNT[:ASSET],…", value_parser = accounts)]
        accounts: Option<Accounts>,
        /// What the nodes of a new bank agree by, raft or paxos; raft if not given.
        #[arg(long)]
        engine: Option<Engine>,
        /// The feature level that a new cluster starts at; the newest if not given. Use 1 to try `upgrade finalize`.
        #[arg(long, allow_hyphen_values = true, value_parser = number::<u8, 1, { LEVEL_MAX as _ }>)]
        level: Option<u8>,
        /// Without the page, and without HTTP.
        #[arg(long)]
        no_http: bool,
        /// Leave a process down that dies.
        #[arg(long)]
        no_restart: bool,
        /// Timers for message delays of seconds.
        #[arg(long)]
        slow: bool,
    },
    /// Let a new node in, and return once it votes
    #[command(after_help = "Example:\n  bankctl dev add n4 --dir bank")]
    Add {
        /// Its name.
        node: String,
        /// The folder of the running `dev up`.
        #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
        dir: PathBuf,
    },
    /// Kill a node with kill -9; it stays down until `dev start`
    #[command(after_help = "Example:\n  bankctl dev kill n2 && bankctl dev start n2")]
    Kill {
        /// The node, or `relay`, `relay2`, …, `http`.
        node: String,
        /// The folder of the running `dev up`.
        #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
        dir: PathBuf,
    },
    /// Start a node that is down
    #[command(after_help = "Example:\n  bankctl dev start n2 --dir bank")]
    Start {
        /// The node, or `relay`, `relay2`, …, `http`.
        node: String,
        /// The folder of the running `dev up`.
        #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
        dir: PathBuf,
    },
    /// Print what the nodes say to each other, as they say it
    #[command(after_help = "\
Examples:
  bankctl dev messages             # and elsewhere: bankctl dev kill n1
  bankctl dev messages --between n1,n2 --for 10s")]
    Messages {
        /// Only what these two say to each other.
        #[arg(long, value_name = "A,B", value_parser = pair)]
        between: Option<Pair>,
        /// Also heartbeats, and what only repeats the last message of its kind.
        #[arg(long)]
        all: bool,
        /// End by itself after this time.
        #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
        for_: Option<Duration>,
        /// The folder of the running `dev up`.
        #[arg(long, value_name = "DIR", default_value = DEV_DIR)]
        dir: PathBuf,
    },
}

/// Reads what a bank begins with.
fn accounts(text: &str) -> Result<Accounts, String> {
    let mut accounts = Accounts::new();
    for word in text.split(',') {
        let missing = || format!("{word:?} is no account with an amount, such as alice:100 or alice:100:EUR");
        let (rest, last) = word.rsplit_once(':').ok_or_else(missing)?;
        let (name, balance, asset) = match rest.rsplit_once(':') {
            Some((name, balance)) if last.starts_with(|c: char| c.is_ascii_uppercase()) => (name, balance, Some(last)),
            _ => (rest, last, None),
        };
        let name = Account::parse(name).map_err(|error| error.to_string())?;
        // An account may begin with nothing.
        if balance != "0" {
            money::check(balance).map_err(|failure| failure.message)?;
        }
        if name.is_world() {
            return Err("the account world is there in every bank, and pays what the others begin with".to_owned());
        }
        if accounts.insert(name.clone(), (balance.to_owned(), asset.map(str::to_owned))).is_some() {
            return Err(format!("{name} is there twice"));
        }
    }
    match accounts.len() {
        0..=ACCOUNTS_MAX => Ok(accounts),
        _ => Err(format!("a bank begins with at most {ACCOUNTS_MAX} accounts here; bankctl open makes more")),
    }
}

/// Reads `EUR`, which has 2 decimals, or `GOLD:0`.
fn asset(text: &str) -> Result<Asset, String> {
    let (code, decimals) = text.split_once(':').unwrap_or((text, "2"));
    let decimals = decimals.parse().map_err(|_| format!("{decimals:?} is no number of decimals, such as 2"))?;
    Asset::new(code, decimals).map_err(|error| error.to_string())
}

/// Reads the names of two nodes.
fn pair(text: &str) -> Result<Pair, String> {
    match text.split_once(',') {
        Some((one, other)) if one != other && !other.contains(',') => Ok([one.to_owned(), other.to_owned()]),
        _ => Err("two nodes are expected, such as n1,n2".to_owned()),
    }
}

pub async fn run(context: &Context, action: DevAction) -> Result<(), Failure> {
    match action {
        DevAction::Up { nodes, relays, dir, assets, accounts, engine, level, no_http, no_restart, slow } => {
            let (accounts, http, restart) = (accounts.unwrap_or_default(), !no_http, !no_restart);
            let level = level.map(u32::from);
            up(&dir, Options { nodes, relays, assets, accounts, engine, level, http, restart, slow }).await
        }
        DevAction::Add { node, dir } => add(&dir, &node, context.timeout).await,
        DevAction::Kill { node, dir } => {
            order(&dir, &format!("kill {node}"), context.timeout).await?;
            note(&format!("{node} is down"));
            Ok(())
        }
        DevAction::Start { node, dir } => {
            order(&dir, &format!("start {node}"), context.timeout).await?;
            note(&format!("{node} is started"));
            Ok(())
        }
        DevAction::Messages { between, all, for_, dir } => tokio::select! {
            ended = listen::messages(context, &dir, Shown { between, all }) => ended,
            _ = tokio::signal::ctrl_c() => Ok(()),
            () = sleep(for_.unwrap_or(Duration::MAX)) => Ok(()),
        },
    }
}

/// How a development cluster is run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// How many nodes; 3 for a new folder, all for an old one.
    pub nodes: Option<u8>,
    /// How many relays; 2 for a new folder, as many as before for an old one.
    pub relays: Option<u8>,
    /// What a new bank begins with. An old one must have begun with the same, unless there are none here.
    pub assets: Vec<Asset>,
    pub accounts: Accounts,
    /// What a new bank agrees by; Raft if there is none here. An old one must agree by the same.
    pub engine: Option<Engine>,
    /// The feature level of a new cluster; the newest if there is none here. An old one must have started at the same.
    pub level: Option<u32>,
    /// With the gateway: HTTP and the page.
    pub http: bool,
    /// Restart a process that dies, as systemd would.
    pub restart: bool,
    /// Timers for message delays of seconds.
    pub slow: bool,
}

/// `dev up`, until Ctrl-C.
async fn up(dir: &Path, options: Options) -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate()).map_err(|error| Failure::internal(error.to_string()))?;
    let cluster = Cluster::start(dir, options).await?;
    let layout = cluster.layout();
    note(&format!("cluster of {} nodes in {}; Ctrl-C stops it", layout.nodes.len(), layout.dir.display()));
    // Found without a flag by whoever is in the same folder.
    let socket = match std::env::current_dir().is_ok_and(|here| layout.dir == here.join(DEV_DIR)) {
        true => String::new(),
        false => format!("--socket {} ", layout.socket(&layout.nodes[0]).display()),
    };
    let leaders = tokio::spawn(listen::tell_leaders(layout.dir.clone()));
    {
        let served = cluster.serving();
        tokio::pin!(served);
        let mut waiting = true;
        loop {
            tokio::select! {
                () = &mut served, if waiting => {
                    waiting = false;
                    line("ready");
                    note(&format!("try: bankctl {socket}status"));
                    if let Some(http) = cluster.http() {
                        note(&format!("see: {}\n     log in with {}", http.url(), http.token));
                    }
                }
                _ = tokio::signal::ctrl_c() => break,
                _ = terminate.recv() => break,
            }
        }
    }
    leaders.abort();
    note("stopping");
    cluster.stop().await;
    Ok(())
}

/// `dev add`: does what an operator does for a new machine, and waits until it votes.
async fn add(dir: &Path, node: &str, limit: Duration) -> Result<(), Failure> {
    let name = NodeName::parse(node).map_err(|error| Failure::usage("bad_name", error.to_string()))?;
    if node == HTTP {
        let message = format!("{node} is the name of another process here: give the new node another one");
        return Err(Failure::usage("bad_name", message));
    }
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    ask_control(&dir.join(CONTROL_SOCKET), "hello").await.map_err(|_| no_dev_up(&dir))?;
    let (daemon, layout) = (binary("raftbankd")?, Layout::prepare(&dir, None, None)?);
    let sockets: Vec<PathBuf> = layout.nodes.iter().map(|node| layout.socket(node)).collect();
    let bank = NodeClient::of_any(sockets, limit);
    if !layout.data_dir(node).exists() {
        layout.add_node_config(node)?;
        let key = match supervisor::run(&daemon, &layout, node, &["--key"]).await {
            Ok(key) => key,
            Err(_) => supervisor::run(&daemon, &layout, node, &["--new-key"]).await?,
        };
        let key = member::key(&key)?;
        member::add(&bank, &name, key, true, false).await?;
        let file = dir.join(format!("{node}.join"));
        files::write_private(&file, &bank.invite(node).await?)?;
        supervisor::run(&daemon, &layout, node, &["--init", "--join", &file.display().to_string()]).await?;
        let _ = std::fs::remove_file(file); // its data folder has a copy
    } else if bank.status().await?.members.iter().all(|member| member.id != node) {
        let message = format!("{node} was a member, and has left: give the new one another name");
        return Err(Failure::usage("has_left", message));
    }
    let answer = ask_control(&dir.join(CONTROL_SOCKET), &format!("start {node}")).await.unwrap_or_default();
    if answer != "ok" && !answer.contains("runs already") {
        return Err(Failure::usage("dev", answer));
    }
    note(&format!("{node} is catching up"));
    while !member::votes(&bank.status().await?, &name) {
        sleep(LOOK_EVERY).await;
    }
    note(&format!("{node} votes"));
    Ok(())
}

fn no_dev_up(dir: &Path) -> Failure {
    let message = format!("no `bankctl dev up` runs on {}", dir.display());
    Failure::usage("no_dev_up", message).hint(format!("bankctl dev up --dir {}", dir.display()))
}

/// `dev start` and `dev kill`: the running `dev up` does it.
async fn order(dir: &Path, what: &str, limit: Duration) -> Result<(), Failure> {
    let answer = timeout(limit, ask_control(&dir.join(CONTROL_SOCKET), what)).await;
    match answer {
        Ok(Ok(answer)) if answer == "ok" => Ok(()),
        Ok(Ok(answer)) if !answer.is_empty() => Err(Failure::usage("dev", answer)),
        Ok(Err(_)) => Err(no_dev_up(dir)),
        Ok(Ok(_)) | Err(_) => Err(Failure::internal(format!("`bankctl dev up` did not manage in time to {what}"))),
    }
}

async fn ask_control(path: &Path, question: &str) -> std::io::Result<String> {
    let mut stream = UnixStream::connect(path).await?;
    stream.write_all(format!("{question}\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.take(4_096).read_to_string(&mut answer).await?;
    Ok(answer.trim_end().to_owned())
}

/// A running development cluster.
#[derive(Debug)]
pub struct Cluster {
    supervisor: Supervisor,
    control: tokio::task::JoinHandle<()>,
}

impl Cluster {
    /// Writes what is missing in the folder, and starts all processes.
    pub async fn start(dir: &Path, options: Options) -> Result<Self, Failure> {
        let (daemon, relay) = (binary("raftbankd")?, binary("raftbank-relayd")?);
        let layout = Layout::prepare(dir, options.nodes, options.relays)?;
        let control = layout.dir.join(CONTROL_SOCKET);
        if ask_control(&control, "hello").await.is_ok() {
            let message = format!("another `bankctl dev up` runs on {}", layout.dir.display());
            return Err(Failure::usage("in_use", message).hint("stop it first, or give another --dir"));
        }
        layout.check_genesis(options.engine, options.level, &options.assets, &options.accounts)?;
        supervisor::end_leftovers(&layout).await;
        layout.write_configs(options.slow)?;
        supervisor::init(
            &daemon,
            &layout,
            options.engine.unwrap_or_default(),
            options.level.unwrap_or(LEVEL_MAX),
            &options.assets,
            &options.accounts,
        )
        .await?;
        let http = if options.http { Http::prepare(&layout).await? } else { None };
        let _ = std::fs::remove_file(&control); // left behind by a killed one
        let listener = UnixListener::bind(&control)
            .map_err(|error| Failure::internal(format!("{}: {error}", control.display())))?;
        let supervisor = Supervisor::start(layout, daemon, relay, http, options.restart)?;
        let control = tokio::spawn(serve_control(listener, supervisor.clone()));
        Ok(Self { supervisor, control })
    }

    /// Where everything is.
    pub fn layout(&self) -> &Layout {
        self.supervisor.layout()
    }

    /// How the gateway is reached, while it runs.
    pub fn http(&self) -> Option<&Http> {
        self.supervisor.http().filter(|_| self.pid(HTTP).is_some())
    }

    /// The process id of a node or a relay, while it runs.
    pub fn pid(&self, name: &str) -> Option<u32> {
        self.supervisor.pid(name)
    }

    /// Returns once a linearizable read is answered: a leader serves. What is still starting then gets a moment more, so that
    /// each can be asked.
    pub async fn serving(&self) {
        let nodes = &self.layout().nodes;
        let client = |node: &String| NodeClient::new(self.layout().socket(node), Duration::from_secs(1));
        'leader: loop {
            for node in nodes {
                if client(node).accounts(false).await.is_ok() {
                    break 'leader;
                }
            }
            sleep(LOOK_EVERY).await;
        }
        let all = async {
            for node in nodes {
                while self.pid(node).is_some() && client(node).connect().await.is_err() {
                    sleep(LOOK_EVERY).await;
                }
            }
            if let Some(http) = self.http() {
                http.listens().await;
            }
        };
        let _ = timeout(OTHERS_WITHIN, all).await; // one that needs longer holds up nobody
    }

    /// Stops every process.
    pub async fn stop(self) {
        self.control.abort();
        self.supervisor.stop().await;
        let _ = std::fs::remove_file(self.supervisor.layout().dir.join(CONTROL_SOCKET));
    }
}

async fn serve_control(listener: UnixListener, supervisor: Supervisor) {
    while let Ok((stream, _)) = listener.accept().await {
        let supervisor = supervisor.clone();
        tokio::spawn(async move {
            let _ = timeout(CONTROL_TIMEOUT, answer_control(stream, &supervisor)).await;
        });
    }
}

async fn answer_control(stream: UnixStream, supervisor: &Supervisor) -> std::io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut question = String::new();
    BufReader::new(reader.take(256)).read_line(&mut question).await?;
    let done = match question.trim_end().split_once(' ') {
        Some(("start", name)) => supervisor.start_again(name).await,
        Some(("kill", name)) => supervisor.kill(name).await,
        _ => Ok(()),
    };
    let answer = done.map_or_else(|problem| problem, |()| "ok".to_owned());
    writer.write_all(answer.as_bytes()).await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{accounts, asset, pair};

    #[test]
    fn a_bank_begins_with_the_accounts_that_are_named() {
        let found = accounts("alice:100,a:b:0").unwrap();
        let found: Vec<_> = found.iter().map(|(name, (balance, _))| (name.as_str(), balance.as_str())).collect();
        assert_eq!(found, [("a:b", "0"), ("alice", "100")]);
        let found = accounts("a:b:1.50:EUR").unwrap();
        assert_eq!(found.into_values().next(), Some(("1.50".to_owned(), Some("EUR".to_owned()))));
        assert_eq!(["EUR", "GOLD:0"].map(|text| asset(text).unwrap().decimals()), [2, 0]);
        assert!(asset("EUR:x").is_err() && asset("eur").is_err());
        for (text, why) in [
            ("", "no account with an amount"),
            ("alice", "no account with an amount"),
            ("alice:1,", "no account with an amount"),
            ("al ice:1", "an account name"),
            ("alice:-1", "negative"),
            ("alice:1,5", "alice:1"),
            ("alice:1,alice:2", "alice is there twice"),
            ("world:1", "in every bank"),
            (&(0..1_001).map(|at| format!("a{at}:1")).collect::<Vec<_>>().join(","), "at most 1000"),
        ] {
            let message = accounts(text).unwrap_err();
            assert!(message.contains(why), "{text:.40}: {message}");
        }
    }

    #[test]
    fn a_pair_is_two_nodes() {
        assert_eq!(pair("n1,n2").unwrap(), ["n1", "n2"]);
        for text in ["", "n1", "n1,n1", "n1,n2,n3"] {
            assert!(pair(text).is_err(), "{text}");
        }
    }
}
