//! The rules of a cluster on one machine. It has a single relay, on a loopback address, which belongs to no member.

use raftbank_client::NodeClient;
use raftbank_ledger::NodeName;

use super::address::Placement;
use super::bundle::Bundle;
use super::relays::Cluster;
use super::relays::placement::is_one_machine;
use crate::failure::Failure;
use crate::local::host;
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
    let is_instance = NodePaths::of_socket(&node.socket().await, host::root()).instance.is_some();
    if !is_instance || !is_one_machine(Cluster::read(node).await?.listed()) {
        return Ok(());
    }
    let message = format!("this cluster runs on one machine, and its relay cannot be reached from {}", address.host);
    Err(Failure::usage("bad_relay", message).hint(format!(
        "add it here as {name}=127.0.0.1, or move the ledger to several machines from a backup (backup.md, Restore)"
    )))
}

/// Fails unless these bundles can be installed by one command.
pub fn check_together(bundles: &[Bundle]) -> Result<(), Failure> {
    let refuse = |message: String| Failure::usage("bad_argument", message);
    for (index, bundle) in bundles.iter().enumerate().skip(1) {
        let first = &bundles[0];
        let both = format!("the bundles of {} and {}", first.node, bundle.node);
        if bundle.secret != first.secret {
            return Err(refuse(format!("{both} belong to different clusters")));
        }
        if bundles[..index].iter().any(|other| other.node == bundle.node) {
            return Err(refuse(format!("a bundle of {} is given twice", bundle.node)));
        }
        if !first.shares_machine() || !bundle.shares_machine() {
            return Err(refuse(format!("{both} are for different machines")).hint(
                "install each on its own machine. For a cluster on one machine, give bankctl cluster new the address \
                 127.0.0.1 for every member",
            ));
        }
    }
    Ok(())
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
