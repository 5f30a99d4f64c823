//! The directory of a development cluster: configuration files, sockets, data, logs and `cluster.json`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftbank_api::relay_list::LISTED_MAX;
use raftbank_client::words::counted;
use raftbank_ledger::NodeName;
use raftbank_member::data_dir::contents;
use raftbank_member::job::Job;
use raftbank_os::write::{Owner, PRIVATE_MODE};
use raftbank_wire::admission::Secret;
use serde_json::{Value, json};

use super::config_file;
use super::options::Options;
use super::port::Port;
use crate::failure::Failure;
use crate::local;
use crate::local::dev_cluster::cluster;
pub use crate::local::dev_cluster::{RELAY, nodes_of};

/// The gateway's process name, and the prefix of its files.
pub const HTTP: &str = "http";
/// Linux's limit on a Unix socket path, excluding the terminating NUL.
const SOCKET_PATH_MAX: usize = 107;

/// The paths and ports of a cluster.
#[derive(Clone, Debug)]
pub struct Layout {
    /// Absolute path.
    pub dir: PathBuf,
    /// Node ids: the genesis members, then those added later.
    pub nodes: Vec<String>,
    /// The relays' TCP ports on loopback.
    ports: Vec<Port>,
}

impl Layout {
    /// Creates the directory if necessary and discovers its members. A new cluster has no genesis file yet.
    pub fn prepare(dir: &Path, nodes: Option<u8>, relays: Option<u8>) -> Result<Self, Failure> {
        let io_failure = |error: std::io::Error| Failure::internal(format!("{}: {error}", dir.display()));
        fs::create_dir_all(dir.join("logs")).map_err(io_failure)?;
        let dir = dir.canonicalize().map_err(io_failure)?;
        if dir.to_str().is_none() {
            return Err(Failure::usage("bad_path", format!("{} is not valid UTF-8; use another --dir", dir.display())));
        }
        let genesis = dir.join("genesis.toml");
        let nodes = if genesis.exists() {
            let mut found = members(&genesis)?;
            if nodes.is_some_and(|wanted| usize::from(wanted) != found.len()) {
                let message = format!(
                    "{} contains a cluster that was created with {}",
                    dir.display(),
                    counted(found.len(), "node")
                );
                return Err(Failure::usage("other_cluster", message).hint("omit -n, or use another --dir"));
            }
            // The members of a migrated cluster have joined it, but are in its genesis file too.
            let added: Vec<String> = added(&dir).into_iter().filter(|node| !found.contains(node)).collect();
            found.extend(added);
            found
        } else {
            (1..=nodes.unwrap_or(3)).map(|number| format!("n{number}")).collect()
        };
        let relays = relays.map(usize::from).or_else(|| relays_of(&dir)).unwrap_or(2);
        let ports = (0..relays).map(|_| Port::on_loopback(0)).collect::<Result<_, _>>()?;
        let layout = Self { dir, nodes, ports };
        for name in layout.relays().iter().chain(&layout.nodes) {
            let socket = layout.socket(name);
            let length = socket.as_os_str().len();
            if length > SOCKET_PATH_MAX {
                let socket = socket.display();
                let message =
                    format!("{socket} is too long for a Unix socket ({length} bytes; the limit is {SOCKET_PATH_MAX})");
                return Err(Failure::usage("path_too_long", message).hint("use a shorter --dir, such as /tmp/bank"));
            }
        }
        Ok(layout)
    }

    /// Moves a relay that happens to have the port that the gateway wants.
    pub fn make_way_for(&mut self, gateway_port: u16) -> Result<(), Failure> {
        if let Some(port) = self.ports.iter_mut().find(|port| port.address.port() == gateway_port) {
            *port = Port::on_loopback(0)?;
        }
        Ok(())
    }

    /// The relays' names: `relay`, `relay2`, …
    pub fn relays(&self) -> Vec<String> {
        (1..=self.ports.len())
            .map(|number| if number == 1 { RELAY.to_owned() } else { format!("{RELAY}{number}") })
            .collect()
    }

    /// The Unix socket of a node or a relay.
    pub fn socket(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.sock"))
    }

    pub fn data_dir(&self, node: &str) -> PathBuf {
        self.dir.join(node)
    }

    /// Whether the node's data directory is missing or empty, or `raftbankd` was killed while making it.
    pub fn lacks_data(&self, node: &str) -> bool {
        let dir = self.data_dir(node);
        let is_unfinished = matches!(Job::read(&dir), Ok(Some(job)) if job.blocks(&dir));
        is_unfinished || contents(&dir).is_ok_and(|found| found.is_empty())
    }

    /// The configuration of a node, a relay or the gateway.
    pub fn config(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.toml"))
    }

    /// The file that receives a process's standard output and error.
    pub fn log(&self, name: &str) -> PathBuf {
        self.dir.join("logs").join(format!("{name}.log"))
    }

    /// Writes the configurations of relays and nodes, and the secret that they share.
    pub fn write_configs(&self, options: &Options) -> Result<(), Failure> {
        let secret = self.dir.join("relay.secret");
        if !secret.exists() {
            write_private(&secret, &Secret::new(rand::random()).to_text())?;
        }
        for (name, port) in self.relays().iter().zip(&self.ports) {
            let relay = json!({
                "listen": port.address, "socket": self.socket(name), "secret": secret,
                "data_dir": self.data_dir(name),
            });
            config_file::update(&self.config(name), &json!({ "relay": relay }))?;
        }
        // Sized for message delays of up to 5 s each way, so a round trip of up to 10 s.
        let timers = if options.slow {
            json!({ "tick_ms": 50, "heartbeat_ms": 2_000, "election_min_ms": 10_000, "election_max_ms": 20_000 })
        } else {
            json!({})
        };
        for id in &self.nodes {
            self.write_node_config(id, &timers, options.is_manual)?;
        }
        Ok(())
    }

    fn write_node_config(&self, id: &str, timers: &Value, is_manual: bool) -> Result<(), Failure> {
        let addresses: Vec<String> = self.ports.iter().map(|port| port.address.to_string()).collect();
        let relay = json!({ "addresses": addresses, "secret": self.dir.join("relay.secret") });
        let mut config = json!({ "node": self.node_section(id), "relay": relay, "timers": timers });
        if is_manual {
            config["log"] = json!({ "blocks": true, "dir": self.dir.join("logs").join(id) });
        }
        config_file::update(&self.config(id), &config)
    }

    fn node_section(&self, id: &str) -> Value {
        json!({
            "id": id, "data_dir": self.data_dir(id), "genesis": self.dir.join("genesis.toml"),
            "socket": self.socket(id), "key": self.dir.join(format!("{id}.key")),
        })
    }

    /// Writes a new node's configuration, with the relays and timers of the first node.
    pub fn add_node_config(&self, id: &str) -> Result<(), Failure> {
        let first =
            local::files::table(&self.config(&self.nodes[0])).map_err(|error| Failure::internal(error.to_string()))?;
        let timers = first.get("timers").map_or(json!({}), |timers| json!(timers));
        let config = json!({ "node": self.node_section(id), "relay": first.get("relay"), "timers": timers });
        config_file::update(&self.config(id), &config)
    }

    /// Writes `cluster.json`, privately because it contains the gateway token. A process that is down has a null pid.
    /// `http` is the gateway's entry.
    pub fn write_cluster_file(&self, pids: &BTreeMap<String, Option<u32>>, http: Option<Value>) -> Result<(), Failure> {
        let pid = |name: &str| pids.get(name).copied().flatten();
        let relays = self.relays();
        let node =
            |id: &String| json!({ "id": id, "pid": pid(id), "socket": self.socket(id), "data_dir": self.data_dir(id) });
        let is_known = |name: &String| relays.contains(name) || self.nodes.contains(name) || name == HTTP;
        let added = pids.keys().filter(|name| !is_known(name));
        let nodes: Vec<Value> = self.nodes.iter().chain(added).map(node).collect();
        let relay = |(name, port): (&String, &Port)| {
            let socket = self.socket(name);
            json!({ "pid": pid(name), "socket": socket, "address": port.address })
        };
        let relays: Vec<Value> = relays.iter().zip(&self.ports).map(relay).collect();
        let mut cluster = json!({ "relay": relays[0], "relays": relays, "nodes": nodes });
        if let Some(http) = http {
            cluster["http"] = http;
        }
        write_private(&self.dir.join("cluster.json"), &format!("{cluster:#}\n"))
    }
}

/// Atomic, because other `bankctl` processes read these files while the cluster runs.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    replace(path, text, None)
}

/// Like [`write()`], for a file that only its owner may read.
pub fn write_private(path: &Path, text: &str) -> Result<(), Failure> {
    replace(path, text, Some(PRIVATE_MODE))
}

fn replace(path: &Path, text: &str, mode: Option<u32>) -> Result<(), Failure> {
    raftbank_os::write::replace(path, text.as_bytes(), mode, Owner::Writer)
        .map_err(|error| Failure::internal(format!("{}: {error}", path.display())))
}

/// The members added after genesis, recognized by the join file in their data directory.
fn added(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let names = entries.filter(|entry| entry.path().join("join").exists());
    let mut names: Vec<String> = names.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort_unstable();
    names
}

/// The host and port of the gateway of the cluster running in `dir`, if it has one.
pub fn gateway_of(dir: &Path) -> Option<String> {
    cluster(dir)?["http"]["url"].as_str()?.strip_prefix("http://").map(str::to_owned)
}

/// The number of relays in the previous run.
fn relays_of(dir: &Path) -> Option<usize> {
    cluster(dir)?["relays"].as_array().map(Vec::len).filter(|count| (1..=LISTED_MAX).contains(count))
}

fn members(genesis: &Path) -> Result<Vec<String>, Failure> {
    let invalid = |what: String| Failure::usage("bad_genesis", what);
    let members = match old_members(genesis) {
        Some(members) => members,
        None => local::files::genesis(genesis).map_err(|error| invalid(error.to_string()))?.members,
    };
    if members.is_empty() {
        return Err(invalid(format!("{} lists no members", genesis.display())));
    }
    // The names become file names, so they must be validated.
    match members.iter().find_map(|name| NodeName::parse(name).err()) {
        Some(error) => Err(invalid(format!("{}: {error}", genesis.display()))),
        None => Ok(members),
    }
}

/// The members in a genesis file of format 3, which lists them without keys.
pub fn old_members(genesis: &Path) -> Option<Vec<String>> {
    local::files::table(genesis).ok()?.remove("members")?.try_into().ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::ErrorKind;
    use std::net::TcpListener;

    use raftbank_ledger::{Account, Engine};
    use raftbank_member::job::{Job, Made, Source, Stage};
    use tokio::net::TcpSocket;

    use super::{Layout, Port};
    use crate::commands::development::dev::options::{Accounts, GenesisOptions};

    #[test]
    fn a_ledger_is_unfinished_only_while_a_job_replaces_it() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::prepare(dir.path(), None, None).unwrap();
        let data = layout.data_dir("n1");
        let lacks_data_at = |stage| {
            Job { source: Source::Genesis, stage, task: None }.write(&data).unwrap();
            layout.lacks_data("n1")
        };
        assert!(lacks_data_at(Stage::Building));
        std::fs::write(data.join("meta"), "").unwrap();
        assert!(!lacks_data_at(Stage::Building));
        assert!(lacks_data_at(Stage::Swapping(Made::default())));
    }

    #[test]
    fn existing_directory_is_resumed_with_its_members() {
        let dir = tempfile::tempdir().unwrap();
        let first = Layout::prepare(dir.path(), Some(5), None).unwrap();
        assert_eq!(first.nodes, ["n1", "n2", "n3", "n4", "n5"]);
        assert_eq!(first.relays(), ["relay", "relay2"]);
        let line = |node: &String| format!("{node} = \"{}\"", node[1..].repeat(64));
        let accounts = |balance: u64| Accounts::from([(Account::parse("alice").unwrap(), (balance.to_string(), None))]);
        let members: Vec<String> = first.nodes.iter().map(line).collect();
        let options = |engine, level, accounts: &Accounts| GenesisOptions {
            engine,
            level,
            accounts: accounts.clone(),
            ..Default::default()
        };
        let check = |engine, accounts: &Accounts| first.check_genesis(&options(engine, None, accounts));
        check(None, &accounts(100)).unwrap();
        let cents = Accounts::from([(Account::parse("alice").unwrap(), ("1.50".to_owned(), None))]);
        assert_eq!(
            first.write_genesis(&members, &options(Some(Engine::Paxos), Some(1), &cents)).unwrap_err().code,
            "bad_genesis"
        );
        assert!(!dir.path().join("genesis.toml").exists());
        first.write_genesis(&members, &options(Some(Engine::Paxos), Some(1), &accounts(100))).unwrap();
        assert!(first.check_genesis(&options(None, Some(2), &accounts(100))).unwrap_err().message.contains("level 1"));
        check(Some(Engine::Paxos), &accounts(100)).unwrap();
        check(None, &Accounts::new()).unwrap();
        assert!(check(None, &accounts(99)).unwrap_err().message.contains("different accounts"));
        assert!(check(Some(Engine::Raft), &Accounts::new()).unwrap_err().message.contains("uses paxos"));
        std::fs::create_dir(dir.path().join("n6")).unwrap();
        std::fs::write(dir.path().join("n6/join"), "").unwrap();
        let salt = std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap();
        let again = Layout::prepare(dir.path(), None, Some(1)).unwrap();
        assert_eq!(again.nodes, ["n1", "n2", "n3", "n4", "n5", "n6"]);
        assert_eq!(std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap(), salt);
        assert!(Layout::prepare(dir.path(), Some(3), None).unwrap_err().message.contains("5 nodes"));
    }

    #[test]
    fn relay_port_is_reserved_while_the_relay_is_down() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::prepare(dir.path(), None, None).unwrap();
        let address = layout.ports[0].address;
        drop(TcpListener::bind(address).expect("the relay can listen"));
        let stranger = TcpSocket::new_v4().unwrap();
        assert_eq!(stranger.bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);
    }

    #[test]
    fn relay_makes_way_for_the_gateway() {
        let dir = tempfile::tempdir().unwrap();
        let mut layout = Layout::prepare(dir.path(), None, None).unwrap();
        let wanted = layout.ports[1].address;
        layout.make_way_for(wanted.port()).unwrap();
        let gateway = Port::reserve(wanted).unwrap();
        let addresses = [layout.ports[0].address, layout.ports[1].address, gateway.address];
        let listeners = addresses.map(TcpListener::bind);
        assert!(listeners.iter().all(Result::is_ok), "{listeners:?}");
    }

    #[test]
    fn socket_path_that_is_too_long_is_a_usage_error() {
        let dir = tempfile::tempdir().unwrap();
        let failure = Layout::prepare(&dir.path().join("x".repeat(100)), None, None).unwrap_err();
        assert_eq!((failure.exit_code(), failure.code.as_str()), (2, "path_too_long"));
    }
}
