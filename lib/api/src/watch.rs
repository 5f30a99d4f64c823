//! The event stream of `bankctl watch`.

use serde::{Deserialize, Serialize};

use crate::NodeRole;

/// The events that a watcher subscribes to, in addition to role changes and relay connection events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interest {
    /// Nothing else.
    Node,
    /// Each new block.
    Blocks,
    /// Each new block and the balances that it changed.
    Balances,
    /// The messages that the node sends to its peers.
    Messages,
}

/// An event of a watch stream. Every stream starts with the current role and relay states.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchEvent {
    /// Role, leader or term changed.
    Role {
        /// The node's new role.
        role: NodeRole,
        /// The leader, if known.
        leader: Option<String>,
        /// The term.
        term: u64,
    },
    /// A block was committed.
    Block {
        /// Its height.
        height: u64,
        /// Its hash.
        hash: [u8; 32],
        /// Number of requests in the block.
        requests: u32,
    },
    /// A block changed this account.
    Balance {
        /// The account's name.
        account: String,
        /// The canonically encoded account state after the block.
        #[serde(with = "serde_bytes")]
        state: Vec<u8>,
        /// The block's height.
        height: u64,
    },
    /// A relay connected or disconnected.
    Relay {
        /// Its address.
        address: String,
        /// Whether the node is connected to it.
        connected: bool,
    },
    /// The node sent a message to a peer. Delivery is not guaranteed.
    Message {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
        /// Send time in Unix milliseconds.
        time_ms: u64,
        /// Machine-readable type, such as `vote`. Periodic messages that carry nothing new are a `heartbeat`.
        kind: String,
        /// Human-readable summary.
        says: String,
    },
}
