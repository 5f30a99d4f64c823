//! Reads the paths and names in configuration and genesis files. Validation is left to the daemons (`--check-config`).

use std::fs::OpenOptions;
use std::io::ErrorKind;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use raftbank_os::file::read_text_from;
use rustix::fs::OFlags;
use thiserror::Error;
use toml::{Table, Value};

/// The largest file that is read.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The salt in the packaged sample.
const SAMPLE_SALT: &str = "replace me";
/// The packaged defaults.
const GENESIS: &str = "/etc/raftbank/genesis.toml";
const SOCKET: &str = "/run/raftbank/raftbankd.sock";
const KEY: &str = "/etc/raftbank/node.key";

/// The reason why a file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FileError {
    /// It does not exist.
    #[error("{} does not exist", .0.display())]
    Missing(PathBuf),
    /// This user may not read it.
    #[error("cannot read {}: permission denied", .0.display())]
    Denied(PathBuf),
    /// It is unreadable or invalid.
    #[error("{}: {what}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The problem.
        what: String,
    },
}

/// The relevant keys of a node's configuration.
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

    /// Whether the data directory has format 3.
    pub fn has_format3(&self) -> bool {
        let meta = self.data_dir.as_ref().and_then(|dir| std::fs::read(dir.join("meta")).ok());
        meta.is_some_and(|meta| meta.starts_with(b"RAFTBANK\0\0\0\x03"))
    }
}

/// The membership in a genesis file, without its accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GenesisFile {
    /// The members.
    pub members: Vec<String>,
    /// The salt is that of the sample, or missing.
    pub sample_salt: bool,
}

/// Reads a text file of a bounded length.
pub fn text(path: &Path) -> Result<String, FileError> {
    let invalid = |what: String| FileError::Invalid { path: path.to_owned(), what };
    // Opening a pipe without a writer would block forever.
    let opened = OpenOptions::new().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path);
    let file = opened.map_err(|error| match error.kind() {
        ErrorKind::NotFound => FileError::Missing(path.to_owned()),
        ErrorKind::PermissionDenied => FileError::Denied(path.to_owned()),
        _ => invalid(error.to_string()),
    })?;
    if file.metadata().is_ok_and(|meta| !meta.is_file()) {
        return Err(invalid("not a regular file".to_owned()));
    }
    let text = read_text_from(&mut &file, FILE_BYTES_MAX).map_err(|error| invalid(error.to_string()))?;
    text.ok_or_else(|| invalid(format!("larger than {FILE_BYTES_MAX} bytes")))
}

/// Reads a TOML file.
pub fn table(path: &Path) -> Result<Table, FileError> {
    text(path)?.parse().map_err(|error: toml::de::Error| {
        // Only the message: the whole error quotes the line, which may be the salt.
        FileError::Invalid { path: path.to_owned(), what: raftbank_codec::excerpt(error.message(), 600).into_owned() }
    })
}

/// Reads a node's configuration, overridden by variables such as `RAFTBANKD_NODE__ID`.
pub fn node(path: &Path, environment: &[(String, String)]) -> Result<NodeFile, FileError> {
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

/// Returns the socket in a relay's configuration.
pub fn socket_of_relay(path: &Path) -> Result<Option<PathBuf>, FileError> {
    let socket = string(&table(path)?, "relay", "socket").map(PathBuf::from);
    // A relay that cannot use the socket path of format 3's sample configuration falls back to the default.
    Ok(socket.filter(|socket| socket != Path::new("/run/raftbank/relayd.sock") || socket.exists()))
}

/// Returns `bank.nodes` of a gateway's configuration.
pub fn gateway_nodes(path: &Path) -> Result<Vec<PathBuf>, FileError> {
    let listed = table(path)?.get("bank").and_then(|bank| bank.get("nodes")).map(strings);
    Ok(listed.unwrap_or_else(|| vec![SOCKET.to_owned()]).into_iter().map(PathBuf::from).collect())
}

/// Reads a genesis file.
pub fn genesis(path: &Path) -> Result<GenesisFile, FileError> {
    let table = table(path)?;
    let salt = table.get("salt").and_then(Value::as_str);
    let members = table.get("members").and_then(Value::as_table);
    Ok(GenesisFile {
        members: members.map(|members| members.keys().cloned().collect()).unwrap_or_default(),
        sample_salt: salt.is_none_or(|salt| salt.trim().to_lowercase().starts_with(SAMPLE_SALT)),
    })
}

/// Reads the `NAME=value` lines of a systemd environment file. An unreadable file counts as empty.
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
