//! The cluster's relay list, as members exchange it and `bankctl` edits it.
//!
//! It is not on the chain, because consensus needs a relay: the list must be repairable without a quorum.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::RelayConnection;

/// The most relays in a list or a configuration. Members beyond that run none.
pub const LISTED_MAX: usize = 8;
/// The error code for an edit of a list that has changed since it was read.
pub const RELAYS_CHANGED: &str = "relays_changed";
/// The finding that a member may still depend on a relay that the cluster is leaving.
pub const MOVING: &str = "relay.moving";
/// The finding that a cluster from which this one was recovered is running again.
pub const SPLIT: &str = "cluster.split";
/// The most [`OldRelay`]s that a node remembers.
pub const OLD_RELAYS_MAX: usize = 2 * LISTED_MAX;
/// The extension of the file, beside a node's configuration, that names the `relay.addresses` which `bankctl` wrote.
pub const SEEDS_EXTENSION: &str = "seeds";

/// Versions from here on descend from a confirmed list. 0.5.0 gives an edit the Unix time in milliseconds, or the next
/// version if that is greater, so above every time it counts edits as this release does.
const CONFIRMED_MIN: u64 = 1 << 60;
/// The room for edits between two confirmed versions.
const CONFIRMED_STEP: u64 = 1 << 16;

/// Of two lists, the greater one wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RelayList {
    /// An edit adds one; see also [`RelayList::confirmed_version`]. While it is 0, nobody has set a list, and the cluster
    /// uses the relays in its members' configurations.
    pub version: u64,
    /// At most [`LISTED_MAX`].
    pub relays: Vec<ListedRelay>,
}

impl RelayList {
    /// Whether a quorum is known to have stored this list.
    pub fn is_confirmed(&self) -> bool {
        self.version == self.confirmed_version()
    }

    /// The version that this list gets once a quorum has stored it. Each edit since the last confirmation becomes a
    /// whole step: the list then outranks all that a minority has set meanwhile, and successive edits keep their order.
    pub fn confirmed_version(&self) -> u64 {
        let edits = if self.version < CONFIRMED_MIN { self.version } else { self.version % CONFIRMED_STEP };
        let basis = CONFIRMED_MIN.max(self.version - edits);
        basis.saturating_add(edits.saturating_mul(CONFIRMED_STEP))
    }
}

/// An entry of the list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ListedRelay {
    /// `host:port`.
    pub address: String,
    /// The member whose machine runs it, if known. The relay is retired with that member.
    pub member: Option<String>,
}

/// What a node tells its peers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayReport {
    /// The list on its disk.
    pub list: RelayList,
    /// The addresses that it has configured, or at which it has found a relay.
    pub routes: Vec<RelayRoute>,
    /// The relays from before a recovery, at most [`OLD_RELAYS_MAX`].
    pub old_relays: Vec<OldRelay>,
}

/// A relay of a cluster that a recovery has replaced. The members of the new cluster keep asking it whether that
/// cluster runs again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldRelay {
    /// `host:port`. The new cluster may have a relay there too.
    pub address: String,
    /// The id of the replaced cluster.
    pub cluster_id: [u8; 32],
}

/// An address as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayRoute {
    /// `host:port`.
    pub address: String,
    /// It is in the node's configuration.
    pub is_configured: bool,
    /// It leads to the node's own machine.
    pub is_local: bool,
    /// The node is connected to that relay.
    pub is_up: bool,
}

/// The response to `Relays` and `SetRelays`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelaysReply {
    /// At version 0, it has the relays of the members' configurations.
    pub list: RelayList,
    /// The listed addresses whose relay serves this node, by any route.
    pub up: Vec<String>,
    /// The members, this one included, that have not reported this list as stored.
    pub behind: Vec<String>,
}

/// A snapshot of a node's link to one relay.
#[derive(Clone, Debug, Default)]
pub struct LinkState {
    /// Its address, and whether it works.
    pub connection: RelayConnection,
    /// The other members that the relay forwards to.
    pub members: BTreeSet<u16>,
    /// Whether the address leads to this machine.
    pub is_local: bool,
}

impl LinkState {
    /// `host:port`.
    pub fn address(&self) -> &str {
        &self.connection.address
    }
}

/// The number of relays, each on its own machine, that outlasts every failure that the voters tolerate.
pub fn needed(voters: usize) -> usize {
    voters.div_ceil(2)
}

/// Accepts `host:port`, `1.2.3.4:port` or `[v6]:port`. Names are resolved at each attempt to connect.
///
/// # Errors
/// What is wrong, worded to follow the address.
pub fn check_address(address: &str) -> Result<(), String> {
    let Some((host, port)) = address.rsplit_once(':') else {
        return Err("has no port: use host:port, such as 127.0.0.1:7400".to_owned());
    };
    match port.parse::<u16>() {
        Ok(1..) if port.bytes().all(|byte| byte.is_ascii_digit()) => {}
        _ => return Err("has a port outside 1..=65535: use host:port, such as 127.0.0.1:7400".to_owned()),
    }
    let plain = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    match plain {
        Some(v6) if v6.parse::<std::net::Ipv6Addr>().is_ok() => Ok(()),
        Some(_) => Err("has no valid IPv6 address in its brackets".to_owned()),
        None if host.contains(':') => {
            Err("looks like an IPv6 address: enclose it in brackets, such as [::1]:7400".to_owned())
        }
        None if host.is_empty() => Err("has no host: use host:port, such as 127.0.0.1:7400".to_owned()),
        None if host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte)) => Ok(()),
        None => Err("is not a valid host name and port: use host:port, such as 127.0.0.1:7400".to_owned()),
    }
}

/// The host of `host:port`, without brackets.
pub fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

/// Whether `host:port` means something else on every machine.
pub fn is_loopback(address: &str) -> bool {
    host(address) == "localhost" || host(address).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// The command that sets this list, quoted for a shell.
pub fn command<'a>(addresses: impl IntoIterator<Item = &'a str>) -> String {
    let word = |address: &str| if address.starts_with('[') { format!(" '{address}'") } else { format!(" {address}") };
    format!("bankctl cluster relays{}", addresses.into_iter().map(word).collect::<String>())
}
