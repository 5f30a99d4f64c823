//! The cluster's relay list, as members exchange it and `bankctl` edits it.
//!
//! It is not on the chain, because consensus needs a relay: the list must be repairable without a quorum.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The most relays in a list or a configuration. Seven voters need four, and more while members are replaced.
pub const LISTED_MAX: usize = 8;
/// The most relays in a file that 0.4.0 must be able to read: a configuration, a bundle or a join file.
pub const PORTABLE_MAX: usize = 3;
/// The error code for an edit of a list that has changed since it was read.
pub const RELAYS_CHANGED: &str = "relays_changed";

/// Of two lists, the greater one wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RelayList {
    /// The time of the change in Unix milliseconds, and above the previous version. While it is 0, nobody has set a
    /// list, and the cluster uses the relays in its members' configurations.
    pub version: u64,
    /// At most [`LISTED_MAX`].
    pub relays: Vec<ListedRelay>,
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

/// The number of relays, each on its own machine, that outlasts every failure that the voters tolerate.
pub fn needed(voters: usize) -> usize {
    voters.div_ceil(2)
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
