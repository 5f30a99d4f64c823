//! The folder of a development cluster: configurations, sockets, data, logs, and `cluster.json`.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use raftbank_ledger::{Account, Asset, Engine, LEVEL_MIN, NodeName};
use raftbank_wire::admission::Secret;
use raftbank_wire::paths::RELAYS_MAX;
use serde_json::{Value, json};

use super::http::{HTTP, Http};
use crate::failure::Failure;
use crate::local;

/// The name of the first relay.
pub const RELAY: &str = "relay";
/// Longest path of a Unix socket on Linux, without the closing zero.
const SOCKET_PATH_MAX: usize = 107;

/// Accounts that a bank begins with: what each has, and the code of its asset if it is not the first one.
pub type Accounts = BTreeMap<Account, (String, Option<String>)>;

/// Where everything of a cluster is.
#[derive(Clone, Debug)]
pub struct Layout {
    /// The folder, absolute.
    pub dir: PathBuf,
    /// The nodes' ids: the first members in the order of the genesis file, then those that were added.
    pub nodes: Vec<String>,
    /// The relays' TCP ports on loopback.
    ports: Vec<u16>,
}

impl Layout {
    /// Makes the folder if need be, and reads who is in the bank. A new bank has no genesis file yet.
    pub fn prepare(dir: &Path, nodes: Option<u8>, relays: Option<u8>) -> Result<Self, Failure> {
        let trouble = |error: std::io::Error| Failure::internal(format!("{}: {error}", dir.display()));
        fs::create_dir_all(dir.join("logs")).map_err(trouble)?;
        let dir = dir.canonicalize().map_err(trouble)?;
        if dir.to_str().is_none() {
            return Err(Failure::usage("bad_path", format!("{} is not UTF-8; give another --dir", dir.display())));
        }
        let genesis = dir.join("genesis.toml");
        let nodes = if genesis.exists() {
            let mut found = members(&genesis)?;
            if nodes.is_some_and(|wanted| usize::from(wanted) != found.len()) {
                let message = format!("{} holds a cluster that began with {} nodes", dir.display(), found.len());
                return Err(Failure::usage("other_cluster", message).hint("leave out -n, or give another --dir"));
            }
            found.extend(added(&dir));
            found
        } else {
            (1..=nodes.unwrap_or(3)).map(|number| format!("n{number}")).collect()
        };
        let relays = relays.map(usize::from).or_else(|| relays_of(&dir)).unwrap_or(2);
        let ports = (0..relays).map(|_| free_port(0)).collect::<Result<_, _>>()?;
        let layout = Self { dir, nodes, ports };
        for name in layout.relays().iter().chain(&layout.nodes) {
            let socket = layout.socket(name);
            let length = socket.as_os_str().len();
            if length > SOCKET_PATH_MAX {
                let socket = socket.display();
                let message =
                    format!("{socket} is too long for a Unix socket ({length} of at most {SOCKET_PATH_MAX} bytes)");
                return Err(Failure::usage("path_too_long", message).hint("give a shorter --dir, such as /tmp/bank"));
            }
        }
        Ok(layout)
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

    /// A node's data folder.
    pub fn data_dir(&self, node: &str) -> PathBuf {
        self.dir.join(node)
    }

    /// The configuration of a node, a relay or the gateway.
    pub fn config(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.toml"))
    }

    /// What a process prints goes here.
    pub fn log(&self, name: &str) -> PathBuf {
        self.dir.join("logs").join(format!("{name}.log"))
    }

    /// Writes the configurations of relays and nodes, and the secret that they share.
    pub fn write_configs(&self, slow: bool) -> Result<(), Failure> {
        let secret = self.dir.join("relay.secret");
        if !secret.exists() {
            write_private(&secret, &Secret::new(rand::random()).to_text())?;
        }
        for (name, port) in self.relays().iter().zip(&self.ports) {
            let relay = json!({
                "listen": format!("127.0.0.1:{port}"), "socket": self.socket(name), "secret": secret,
                "data_dir": self.data_dir(name),
            });
            write_toml(&self.config(name), &json!({ "relay": relay }))?;
        }
        // A message may take 5 s each way: an answer takes up to 10 s, a heartbeat comes each 2 s.
        let timers = match slow {
            true => {
                json!({ "tick_ms": 50, "heartbeat_ms": 2_000, "election_min_ms": 10_000, "election_max_ms": 20_000 })
            }
            false => json!({}),
        };
        self.nodes.iter().try_for_each(|id| self.write_node_config(id, &timers))
    }

    fn write_node_config(&self, id: &str, timers: &Value) -> Result<(), Failure> {
        let addresses: Vec<String> = self.ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let node = json!({
            "id": id, "data_dir": self.data_dir(id), "genesis": self.dir.join("genesis.toml"), "socket": self.socket(id),
            "key": self.dir.join(format!("{id}.key")),
        });
        let relay = json!({ "addresses": addresses, "secret": self.dir.join("relay.secret") });
        write_toml(&self.config(id), &json!({ "node": node, "relay": relay, "timers": timers }))
    }

    /// Writes the configuration of a new node: that of the first one with other names.
    pub fn add_node_config(&self, id: &str) -> Result<(), Failure> {
        let first =
            local::files::table(&self.config(&self.nodes[0])).map_err(|error| Failure::internal(error.to_string()))?;
        let strings = |value: Option<&toml::Value>| serde_json::to_value(value).unwrap_or_default();
        let mut config = strings(Some(&toml::Value::Table(first)));
        config["node"]["id"] = json!(id);
        config["node"]["data_dir"] = json!(self.data_dir(id));
        config["node"]["socket"] = json!(self.socket(id));
        config["node"]["key"] = json!(self.dir.join(format!("{id}.key")));
        write_toml(&self.config(id), &config)
    }

    /// A bank that is there already must have begun with this engine and level, these assets and these accounts, as far as they are
    /// given.
    pub fn check_genesis(
        &self,
        engine: Option<Engine>,
        level: Option<u32>,
        assets: &[Asset],
        accounts: &Accounts,
    ) -> Result<(), Failure> {
        let genesis = self.dir.join("genesis.toml");
        if !genesis.exists() {
            return Ok(());
        }
        let wrong = |what: String| Failure::usage("bad_genesis", what);
        let other = |what: &str, flag: &str| {
            let message = format!("{} holds a bank {what}", self.dir.display());
            Err(Failure::usage("other_cluster", message).hint(format!("leave out {flag}, or give another --dir")))
        };
        let table = local::files::table(&genesis).map_err(|unseen| wrong(unseen.to_string()))?;
        let found = table.get("engine").and_then(toml::Value::as_str).unwrap_or("raft");
        if engine.is_some_and(|engine| engine.to_string() != found) {
            return other(&format!("that agrees by {found}"), "--engine");
        }
        let found = table.get("level").and_then(toml::Value::as_integer).unwrap_or(LEVEL_MIN.into());
        if level.is_some_and(|level| i64::from(level) != found) {
            return other(&format!("that started at feature level {found}"), "--level");
        }
        let found: BTreeMap<String, toml::Value> =
            table.get("assets").and_then(|assets| assets.clone().try_into().ok()).unwrap_or_default();
        let same = assets
            .iter()
            .all(|asset| found.get(asset.code()).and_then(toml::Value::as_integer) == Some(asset.decimals().into()));
        if !assets.is_empty() && (!same || found.len() != assets.len()) {
            return other("that began with other assets", "--asset");
        }
        if accounts.is_empty() {
            return Ok(());
        }
        let rows = table.get("accounts").and_then(toml::Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let first = assets.first().map(|asset| asset.code());
        let text = |row: &toml::Value, key: &str| row.get(key).and_then(toml::Value::as_str).map(str::to_owned);
        let found = rows.iter().map(|row| (text(row, "name"), text(row, "balance"), text(row, "asset")));
        let wanted = accounts.iter().map(|(name, (balance, asset))| {
            let asset = asset.clone().or(first.map(str::to_owned));
            (Some(name.to_string()), Some(balance.clone()), asset)
        });
        if found.eq(wanted) { Ok(()) } else { other("that began with other accounts", "--accounts") }
    }

    /// Writes the genesis file of a new bank, with a line for each member.
    pub fn write_genesis(
        &self,
        members: &[String],
        engine: Engine,
        level: u32,
        assets: &[Asset],
        accounts: &Accounts,
    ) -> Result<(), Failure> {
        let time_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64);
        let salt = format!("{:032x}", rand::random::<u128>());
        let parameters = format!(
            "name = \"raftbank-dev\"\nsalt = \"{salt}\"\nengine = \"{engine}\"\ndifficulty = 8\ntime_ms = {time_ms}\n"
        );
        // Without the key, so that binaries of level 1 read the file.
        let level = if level > LEVEL_MIN { format!("level = {level}\n") } else { String::new() };
        let counted: String = assets.iter().map(|asset| format!("{asset} = {}\n", asset.decimals())).collect();
        let counted = if assets.is_empty() { counted } else { format!("\n[assets]\n{counted}") };
        let account = |(name, (balance, asset)): (&Account, &(String, Option<String>))| {
            let asset = asset.as_deref().or(assets.first().map(Asset::code));
            let asset = asset.map(|code| format!("asset = \"{code}\"\n")).unwrap_or_default();
            format!("\n[[accounts]]\nname = \"{name}\"\nbalance = \"{balance}\"\n{asset}")
        };
        let accounts: String = accounts.iter().map(account).collect();
        let text = format!("{parameters}{level}\n[members]\n{}\n{counted}{accounts}", members.join("\n"));
        write(&self.dir.join("genesis.toml"), &text)
    }

    /// Writes `cluster.json`, for its owner only: it holds the gateway's token. The process id of what is down is null.
    pub fn write_cluster_file(&self, pids: &BTreeMap<String, Option<u32>>, http: Option<&Http>) -> Result<(), Failure> {
        let pid = |name: &str| pids.get(name).copied().flatten();
        let relays = self.relays();
        let node =
            |id: &String| json!({ "id": id, "pid": pid(id), "socket": self.socket(id), "data_dir": self.data_dir(id) });
        let is_known = |name: &String| relays.contains(name) || self.nodes.contains(name) || name == HTTP;
        let added = pids.keys().filter(|name| !is_known(name));
        let nodes: Vec<Value> = self.nodes.iter().chain(added).map(node).collect();
        let relay = |(name, port): (&String, &u16)| json!({ "pid": pid(name), "socket": self.socket(name), "address": format!("127.0.0.1:{port}") });
        let relays: Vec<Value> = relays.iter().zip(&self.ports).map(relay).collect();
        let mut cluster = json!({ "relay": relays[0], "relays": relays, "nodes": nodes });
        if let Some(http) = http {
            cluster["http"] = http.entry(pid(HTTP));
        }
        write_private(&self.dir.join("cluster.json"), &format!("{cluster:#}\n"))
    }
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    write_as(path, text, 0o666)
}

/// For its owner only.
pub fn write_private(path: &Path, text: &str) -> Result<(), Failure> {
    write_as(path, text, 0o600)
}

/// A reader finds the old file or the new one, never half of one.
fn write_as(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    let aside = path.with_extension("new");
    let _ = fs::remove_file(&aside); // what an interrupted one has left, maybe with another mode
    let mut options = fs::OpenOptions::new();
    let file = options.write(true).create_new(true).mode(mode).open(&aside);
    file.and_then(|mut file| file.write_all(text.as_bytes()))
        .and_then(|()| fs::rename(&aside, path))
        .map_err(|error| Failure::internal(format!("{}: {error}", path.display())))
}

/// Writes a configuration.
pub fn write_toml(path: &Path, value: &Value) -> Result<(), Failure> {
    let text = toml::to_string(value).map_err(|error| Failure::internal(format!("{}: {error}", path.display())))?;
    write(path, &text)
}

/// This port of loopback if it is free, else another one.
pub fn free_port(wanted: u16) -> Result<u16, Failure> {
    TcpListener::bind(("127.0.0.1", wanted))
        .or_else(|_| TcpListener::bind("127.0.0.1:0"))
        .and_then(|listener| listener.local_addr())
        .map(|address| address.port())
        .map_err(|error| Failure::internal(format!("no free port on loopback: {error}")))
}

/// The members that were added to the cluster in this folder.
fn added(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let names = entries.filter(|entry| entry.path().join("join").exists());
    let mut names: Vec<String> = names.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort_unstable();
    names
}

/// What `cluster.json` says.
fn cluster(dir: &Path) -> Option<Value> {
    serde_json::from_str(&fs::read_to_string(dir.join("cluster.json")).ok()?).ok()
}

/// The nodes of the running cluster in this folder, with their sockets.
pub fn nodes_of(dir: &Path) -> BTreeMap<String, PathBuf> {
    let cluster = cluster(dir).unwrap_or_default();
    let nodes = cluster["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let node = |node: &Value| Some((node["id"].as_str()?.to_owned(), PathBuf::from(node["socket"].as_str()?)));
    nodes.iter().filter_map(node).collect()
}

/// How many relays the cluster in this folder had last.
fn relays_of(dir: &Path) -> Option<usize> {
    cluster(dir)?["relays"].as_array().map(Vec::len).filter(|count| (1..=RELAYS_MAX).contains(count))
}

fn members(genesis: &Path) -> Result<Vec<String>, Failure> {
    let wrong = |what: String| Failure::usage("bad_genesis", what);
    let members = local::files::genesis(genesis).map_err(|unseen| wrong(unseen.to_string()))?.members;
    // They become names of files.
    match members.iter().find_map(|name| NodeName::parse(name).err()) {
        Some(error) => Err(wrong(format!("{}: {error}", genesis.display()))),
        None => Ok(members),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_ledger::{Account, Engine};

    use super::{Accounts, Layout};

    #[test]
    fn a_folder_is_resumed_with_its_own_members() {
        let dir = tempfile::tempdir().unwrap();
        let first = Layout::prepare(dir.path(), Some(5), None).unwrap();
        assert_eq!(first.nodes, ["n1", "n2", "n3", "n4", "n5"]);
        assert_eq!(first.relays(), ["relay", "relay2"]);
        let line = |node: &String| format!("{node} = \"{}\"", "0".repeat(64));
        let accounts = |balance: u64| Accounts::from([(Account::parse("alice").unwrap(), (balance.to_string(), None))]);
        let members: Vec<String> = first.nodes.iter().map(line).collect();
        let check = |engine, accounts: &Accounts| first.check_genesis(engine, None, &[], accounts);
        check(None, &accounts(100)).unwrap();
        first.write_genesis(&members, Engine::Paxos, 1, &[], &accounts(100)).unwrap();
        assert!(first.check_genesis(None, Some(2), &[], &accounts(100)).unwrap_err().message.contains("level 1"));
        check(Some(Engine::Paxos), &accounts(100)).unwrap();
        check(None, &Accounts::new()).unwrap();
        assert!(check(None, &accounts(99)).unwrap_err().message.contains("other accounts"));
        assert!(check(Some(Engine::Raft), &Accounts::new()).unwrap_err().message.contains("by paxos"));
        std::fs::create_dir(dir.path().join("n6")).unwrap();
        std::fs::write(dir.path().join("n6/join"), "").unwrap();
        let salt = std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap();
        let again = Layout::prepare(dir.path(), None, Some(1)).unwrap();
        assert_eq!(again.nodes, ["n1", "n2", "n3", "n4", "n5", "n6"]);
        assert_eq!(std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap(), salt);
        assert!(Layout::prepare(dir.path(), Some(3), None).unwrap_err().message.contains("5 nodes"));
    }

    #[test]
    fn a_path_too_long_for_a_socket_is_refused_with_a_sentence() {
        let dir = tempfile::tempdir().unwrap();
        let failure = Layout::prepare(&dir.path().join("x".repeat(100)), None, None).unwrap_err();
        assert_eq!((failure.exit_code(), failure.code.as_str()), (2, "path_too_long"));
    }
}
