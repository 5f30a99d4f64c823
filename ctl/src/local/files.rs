//! Reads the paths and names in configuration and genesis files. Validation is left to the daemons (`--check-config`).

use std::fs::OpenOptions;
use std::io::ErrorKind;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

pub use raftbank_member::config::NodeFile;
use raftbank_os::file::read_text_from;
use raftbank_service::config::Settings;
use rustix::fs::OFlags;
use thiserror::Error;
use toml::{Table, Value};

/// The largest file that is read.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The salt in the packaged sample.
const SAMPLE_SALT: &str = "replace me";
/// The packaged default.
const SOCKET: &str = "/run/raftbank/raftbankd.sock";

/// The reason why a file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FileError {
    /// It does not exist.
    #[error("{} does not exist", .0.display())]
    Missing(PathBuf),
    /// This user may not read it.
    #[error("cannot read {}: permission denied", .0.display())]
    Denied(PathBuf),
    /// It is unreadable or invalid. The message names it.
    #[error("{0}")]
    Invalid(String),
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
    let invalid = |what: String| FileError::Invalid(format!("{}: {what}", path.display()));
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
        FileError::Invalid(format!("{}: {}", path.display(), raftbank_codec::excerpt(error.message(), 600)))
    })
}

/// Reads a node's configuration as `raftbankd` does, overridden by variables such as `RAFTBANKD_NODE__ID`.
pub fn node(path: &Path, environment: &[(String, String)]) -> Result<NodeFile, FileError> {
    parse_node(path, &text(path)?, environment)
}

/// As [`node`], for this content of the file.
pub fn parse_node(path: &Path, text: &str, environment: &[(String, String)]) -> Result<NodeFile, FileError> {
    let variables: Vec<_> = environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    NodeFile::parse(path, text, &variables).map_err(|failure| FileError::Invalid(failure.to_string()))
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
