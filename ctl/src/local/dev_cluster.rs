//! Reads `cluster.json`, in which a running development cluster lists its processes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

/// The name of the first relay.
pub const RELAY: &str = "relay";

/// The contents of `cluster.json`.
pub fn cluster(dir: &Path) -> Option<Value> {
    serde_json::from_str(&fs::read_to_string(dir.join("cluster.json")).ok()?).ok()
}

/// The nodes of the cluster running in `dir`, with their sockets.
pub fn nodes_of(dir: &Path) -> BTreeMap<String, PathBuf> {
    let cluster = cluster(dir).unwrap_or_default();
    let nodes = cluster["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let node = |node: &Value| Some((node["id"].as_str()?.to_owned(), PathBuf::from(node["socket"].as_str()?)));
    nodes.iter().filter_map(node).collect()
}

/// The nodes and relays of the cluster running in `dir` that are down.
pub fn stopped_processes(dir: &Path) -> Vec<String> {
    let cluster = cluster(dir).unwrap_or_default();
    let all = ["relays", "nodes"].into_iter().filter_map(|list| cluster[list].as_array()).flatten();
    let sockets = all.filter(|process| process["pid"].is_null()).filter_map(|process| process["socket"].as_str());
    sockets.filter_map(|socket| Some(Path::new(socket).file_stem()?.to_str()?.to_owned())).collect()
}
