//! Finds the default sockets: those of the installed daemons, or else those of `bankctl dev up` in the current
//! directory.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_client::NodeClient;
use raftbank_client::availability::stopped_nodes;
use serde_json::Value;

use super::files;
use super::paths::{DEV_DIR, NodePaths, instances};
use crate::failure::Failure;
use crate::local::host;

/// How long a node with an unreadable configuration has to say its name.
const NAME_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the node sockets to try: that of `raftbankd.service`, or else those of the instances, or else those in
/// `./raftbank-dev`. Returns the first if none exists. `root` is `/` and `here` the working directory, except in tests.
pub fn nodes(root: &Path, here: &Path) -> Vec<PathBuf> {
    let packaged = root.join("run/raftbank/raftbankd.sock");
    if is_there(&packaged) {
        return vec![packaged];
    }
    let of_dev = of_dev(&here.join(DEV_DIR));
    for sockets in [&instances(root), &of_dev] {
        let sockets: Vec<PathBuf> = sockets.iter().filter(|socket| is_there(socket)).cloned().collect();
        if !sockets.is_empty() {
            return sockets;
        }
    }
    // Without an installation, default to a stopped development cluster.
    let is_installed = root.join("etc/raftbank/raftbankd.toml").exists();
    match of_dev.into_iter().next() {
        Some(socket) if !is_installed => vec![socket],
        _ => vec![packaged],
    }
}

/// Replaces the directory of a development cluster by its nodes' sockets, those that exist first.
pub fn expand(named: Vec<PathBuf>) -> Vec<PathBuf> {
    let mut sockets = Vec::new();
    for path in named {
        let mut of_dev = of_dev(&path);
        of_dev.sort_by_key(|socket| !is_there(socket));
        sockets.extend(if of_dev.is_empty() { vec![path] } else { of_dev });
    }
    sockets
}

/// Returns the canonical directory of the development cluster that has this socket, if there is such a cluster.
pub fn dev_dir_of(socket: &Path) -> Option<PathBuf> {
    let dir = raftbank_os::file::parent_dir(socket).canonicalize().ok()?;
    if of_dev(&dir).is_empty() { None } else { Some(dir) }
}

/// Returns the installed sockets that [`nodes`] chooses, if a development cluster is running here too.
pub async fn hiding_dev(root: &Path, here: &Path) -> Option<Vec<PathBuf>> {
    let chosen = nodes(root, here);
    let of_dev = of_dev(&here.join(DEV_DIR));
    if of_dev.contains(&chosen[0]) {
        return None;
    }
    let count = of_dev.len();
    (stopped_nodes(of_dev).await.len() < count).then_some(chosen)
}

/// Returns the sockets of all nodes of the installation that [`nodes`] chooses, including those that are down.
pub fn all_nodes(root: &Path, here: &Path) -> Vec<PathBuf> {
    let mut chosen = nodes(root, here);
    let of_dev = of_dev(&here.join(DEV_DIR));
    if of_dev.contains(&chosen[0]) {
        return of_dev;
    }
    let others: Vec<_> = instances(root).into_iter().filter(|socket| !chosen.contains(socket)).collect();
    chosen.extend(others);
    chosen
}

/// Finds the socket of the node with this name. Its configuration knows the name also while the node is down.
pub async fn of_node(name: &str, candidates: Vec<PathBuf>) -> Result<PathBuf, Failure> {
    let mut names = Vec::new();
    for socket in candidates {
        let mut found = NodePaths::of_socket(&socket, host::root()).file().ok().map(|file| file.node.id.to_string());
        if found.is_none() {
            found = NodeClient::of_any_cluster(&socket, NAME_TIMEOUT).status().await.ok().map(|status| status.node);
        }
        if found.as_deref() == Some(name) {
            return Ok(socket);
        }
        names.extend(found);
    }
    let known = if names.is_empty() { "no node was found".to_owned() } else { format!("found {}", names.join(", ")) };
    let failure = Failure::usage("unknown_member", format!("{name} is not a node that bankctl can reach; {known}"));
    Err(failure.hint("run the command on that node's machine, or give its socket with --socket PATH"))
}

/// Returns the relay sockets beside a node's, as `bankctl dev up` lays them out, or else that of
/// `raftbank-relayd.service`.
pub fn relays(node: &Path, root: &Path) -> Vec<PathBuf> {
    let node_dir = node.parent().unwrap_or(Path::new(""));
    let names = ["relay.sock", "relay2.sock", "relay3.sock"];
    // A user of the packaged relay may not be able to read the nodes' directory, so a hidden socket does not count.
    let beside: Vec<PathBuf> =
        names.map(|name| node_dir.join(name)).into_iter().filter(|socket| socket.exists()).collect();
    if beside.is_empty() { vec![root.join("run/raftbank-relay/relayd.sock")] } else { beside }
}

/// Returns the node sockets in `cluster.json`.
fn of_dev(dir: &Path) -> Vec<PathBuf> {
    let cluster: Value = files::text(&dir.join("cluster.json"))
        .ok()
        .and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default();
    let nodes = cluster["nodes"].as_array().into_iter().flatten();
    nodes.filter_map(|node| node["socket"].as_str()).map(PathBuf::from).collect()
}

/// A hidden socket counts as present, so that connecting reports the permission error.
fn is_there(socket: &Path) -> bool {
    !std::fs::symlink_metadata(socket).is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::slice::from_ref;

    use super::{DEV_DIR, all_nodes, nodes, relays};

    #[test]
    fn installed_node_takes_precedence_over_a_development_cluster() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let root = dir.path().join("root");
        let here = dir.path().join("here");
        let run = root.join("run/raftbank");
        let dev = here.join(DEV_DIR);
        let make = |path: &Path| {
            fs::create_dir_all(path.parent().expect("a directory")).expect("created");
            fs::write(path, "").expect("written");
        };
        let packaged = run.join("raftbankd.sock");
        assert_eq!(nodes(&root, &here), from_ref(&packaged), "nothing is there");
        assert_eq!(relays(&packaged, &root), [root.join("run/raftbank-relay/relayd.sock")]);

        // The second node of a development cluster is down.
        let socket = |name: &str| dev.join(format!("{name}.sock"));
        let entry = |name: &str| format!("{{\"id\":\"{name}\",\"pid\":1,\"socket\":{:?}}}", socket(name));
        for name in ["n1", "n3", "relay", "relay2"] {
            make(&socket(name));
        }
        let entries = ["n1", "n2", "n3"].map(entry).join(",");
        fs::write(dev.join("cluster.json"), format!("{{\"relay\":{{}},\"nodes\":[{entries}]}}")).expect("written");
        assert_eq!(nodes(&root, &here), [socket("n1"), socket("n3")]);
        assert_eq!(all_nodes(&root, &here), ["n1", "n2", "n3"].map(socket));
        assert_eq!(relays(&socket("n1"), &root), [socket("relay"), socket("relay2")]);

        let instance = run.join("n7/raftbankd.sock");
        make(&instance);
        assert_eq!(nodes(&root, &here), from_ref(&instance));

        make(&packaged);
        assert_eq!(nodes(&root, &here), from_ref(&packaged));
        assert_eq!(all_nodes(&root, &here), [packaged, instance], "never a development cluster's");
    }
}
