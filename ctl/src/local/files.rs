//! Configuration and genesis files as far as a bystander needs them. Whether they are right is the daemons' to say
//! (`--check-config`); this only finds what they name.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;
use thiserror::Error;
use toml::{Table, Value};

/// A longer file is no configuration, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The salt of the sample that is installed.
const SAMPLE_SALT: &str = "replace me";
/// Where the packages have what a configuration need not name.
const GENESIS: &str = "/etc/raftbank/genesis.toml";
const KEY: &str = "/etc/raftbank/node.key";

/// Why a file says nothing.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Unseen {
    /// It is not there.
    #[error("{} does not exist", .0.display())]
    Missing(PathBuf),
    /// It is there, but not for this user.
    #[error("cannot read {}: permission denied", .0.display())]
    Denied(PathBuf),
    /// It cannot be read, or is not what it should be.
    #[error("{}: {what}", path.display())]
    Wrong {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        what: String,
    },
}

/// What a node's configuration names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeFile {
    /// `node.id`.
    pub id: Option<String>,
    /// `node.data_dir`.
    pub data_dir: Option<PathBuf>,
    /// `node.genesis`.
    pub genesis: PathBuf,
    /// `node.key`.
    pub key: PathBuf,
    /// `node.socket`.
    pub socket: Option<PathBuf>,
    /// `relay.addresses`.
    pub relays: Vec<String>,
    /// `log.dir`, if it is not empty.
    pub log_dir: Option<PathBuf>,
}

impl NodeFile {
    /// The node joined, or was restored or migrated, so its data directory has block 0.
    pub fn ignores_genesis_file(&self) -> bool {
        self.data_dir.as_ref().is_some_and(|dir| ["join", "block0"].iter().any(|name| dir.join(name).exists()))
    }

    /// The data directory was written by release 9810521.
    pub fn has_format3(&self) -> bool {
        let meta = self.data_dir.as_ref().and_then(|dir| std::fs::read(dir.join("meta")).ok());
        meta.is_some_and(|meta| meta.starts_with(b"RAFTBANK\0\0\0\x03"))
    }
}

/// What a genesis file says of the cluster; not what is in the bank.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GenesisFile {
    /// The members.
    pub members: Vec<String>,
    /// The salt is that of the sample, or missing.
    pub sample_salt: bool,
}

/// Reads a text file of a bounded length.
pub fn text(path: &Path) -> Result<String, Unseen> {
    let wrong = |what: String| Unseen::Wrong { path: path.to_owned(), what };
    // A pipe without a writer would hold up the opening for ever.
    let opened = OpenOptions::new().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path);
    let file = opened.map_err(|error| match error.kind() {
        ErrorKind::NotFound => Unseen::Missing(path.to_owned()),
        ErrorKind::PermissionDenied => Unseen::Denied(path.to_owned()),
        _ => wrong(error.to_string()),
    })?;
    if file.metadata().is_ok_and(|meta| !meta.is_file()) {
        return Err(wrong("not a regular file".to_owned()));
    }
    let mut text = String::new();
    file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text).map_err(|error| wrong(error.to_string()))?;
    if text.len() as u64 > FILE_BYTES_MAX {
        return Err(wrong(format!("larger than {FILE_BYTES_MAX} bytes")));
    }
    Ok(text)
}

/// Reads a TOML file.
pub fn table(path: &Path) -> Result<Table, Unseen> {
    text(path)?.parse().map_err(|error: toml::de::Error| {
        // Not the whole error: it quotes the line, which may be a salt.
        Unseen::Wrong { path: path.to_owned(), what: raftbank_codec::excerpt(error.message(), 600).into_owned() }
    })
}

/// Reads a node's configuration. Variables such as `RAFTBANKD_NODE__ID` take the place of what it says.
pub fn node(path: &Path, environment: &[(String, String)]) -> Result<NodeFile, Unseen> {
    let mut table = table(path)?;
    // `address` is the former name of `addresses`.
    if let Some(Value::Table(relay)) = table.get_mut("relay")
        && let Some(address) = relay.remove("address")
    {
        relay.insert("addresses".to_owned(), vec![address].into());
    }
    for (name, value) in environment {
        let name = name.to_lowercase();
        if let Some((section, key)) = name.strip_prefix("raftbankd_").and_then(|name| name.split_once("__"))
            && let Value::Table(section) = table.entry(section).or_insert_with(|| Table::new().into())
        {
            let key = if key == "address" { "addresses" } else { key };
            let value =
                if key == "addresses" { value.split(',').collect::<Vec<_>>().into() } else { value.clone().into() };
            section.insert(key.to_owned(), value);
        }
    }
    Ok(NodeFile {
        id: string(&table, "node", "id"),
        data_dir: string(&table, "node", "data_dir").map(PathBuf::from),
        genesis: string(&table, "node", "genesis").map_or(GENESIS.into(), PathBuf::from),
        key: string(&table, "node", "key").map_or(KEY.into(), PathBuf::from),
        socket: string(&table, "node", "socket").map(PathBuf::from),
        relays: table.get("relay").and_then(|relay| relay.get("addresses")).map(strings).unwrap_or_default(),
        log_dir: string(&table, "log", "dir").filter(|dir| !dir.is_empty()).map(PathBuf::from),
    })
}

/// The socket that a relay's configuration names.
pub fn socket_of_relay(path: &Path) -> Result<Option<PathBuf>, Unseen> {
    let socket = string(&table(path)?, "relay", "socket").map(PathBuf::from);
    // A relay that cannot use the path of release 9810521 falls back to the default.
    Ok(socket.filter(|socket| socket != Path::new("/run/raftbank/relayd.sock") || socket.exists()))
}

/// Reads a genesis file.
pub fn genesis(path: &Path) -> Result<GenesisFile, Unseen> {
    let table = table(path)?;
    let salt = table.get("salt").and_then(Value::as_str);
    let members = table.get("members").and_then(Value::as_table);
    Ok(GenesisFile {
        members: members.map(|members| members.keys().cloned().collect()).unwrap_or_default(),
        sample_salt: salt.is_none_or(|salt| salt.trim().to_lowercase().starts_with(SAMPLE_SALT)),
    })
}

/// Reads the variables of an environment file of systemd: `NAME=value` lines. One that cannot be read has none.
pub fn environment(path: &Path) -> Vec<(String, String)> {
    let Ok(text) = text(path) else { return Vec::new() };
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let pairs = lines.filter_map(|line| line.split_once('='));
    pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().trim_matches(['"', '\'']).to_owned())).collect()
}

fn string(table: &Table, section: &str, key: &str) -> Option<String> {
    Some(table.get(section)?.get(key)?.as_str()?.to_owned())
}

fn strings(value: &Value) -> Vec<String> {
    let items = value.as_array().map(Vec::as_slice).unwrap_or_default();
    items.iter().filter_map(|item| Some(item.as_str()?.to_owned())).collect()
}
