//! The rules of a cluster on one machine. It has a single relay, on a loopback address, which belongs to no member.

use std::path::Path;

use raftbank_client::NodeClient;
use raftbank_ledger::NodeName;

use super::address::Placement;
use super::relays::Cluster;
use super::relays::placement::is_one_machine;
use crate::failure::Failure;
use crate::local::paths::NodePaths;

/// An instance of such a name would take the directory of the relay or the gateway, or the key or the socket of
/// `raftbankd.service`.
const RESERVED_NAMES: [&str; 4] = ["relay", "httpd", "node", "raftbankd.sock"];

/// Refuses a new member that could not be installed.
pub async fn check_arrival(node: &NodeClient, member: &Placement) -> Result<(), Failure> {
    let Placement { name, address } = member;
    if address.is_loopback() {
        return check_name(name);
    }
    // The node of `raftbankd.service` can move its relay instead.
    let is_instance = NodePaths::of_socket(&node.socket().await, Path::new("/")).instance.is_some();
    if !is_instance || !is_one_machine(Cluster::read(node).await?.listed()) {
        return Ok(());
    }
    let message = format!("this cluster runs on one machine, and its relay cannot be reached from {}", address.host);
    Err(Failure::usage("bad_relay", message).hint(format!(
        "add it here as {name}=127.0.0.1, or move the ledger to several machines from a backup (backup.md, Restore)"
    )))
}

/// Fails unless an instance of `raftbankd@.service` can have this name.
pub fn check_name(name: &NodeName) -> Result<(), Failure> {
    if !RESERVED_NAMES.contains(&name.as_str()) {
        return Ok(());
    }
    let message = format!("on one machine, a member cannot be called {name}: the package has files of that name");
    Err(Failure::usage("bad_argument", message))
}

/// The step that installs these bundles.
pub fn install_step(bundles: &str) -> String {
    format!("run as root on the cluster's machine: bankctl cluster install {bundles}")
}

/// The step for a member that is replaced. While it runs, `bankctl` and the gateway may pick its socket.
pub fn retire_step(name: &NodeName) -> String {
    format!("once {name} is removed, stop its unit, as in: systemctl disable --now raftbankd@{name}")
}
