//! The event stream of `bankctl watch`.

use serde::{Deserialize, Serialize};

use crate::NodeRole;

/// What a watcher is told beside changes of role, and relays that come and go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interest {
    /// Nothing else.
    Node,
    /// Each new block.
    Blocks,
    /// Each new block, and each balance that it has changed.
    Balances,
    /// What the node says to the others.
    Messages,
}

/// What a watcher is told. At the start of a stream come the present role and the relays.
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
        /// Requests in it.
        requests: u32,
    },
    /// A block changed this account.
    Balance {
        /// Its name.
        account: String,
        /// The ledger's canonical bytes of its state after the block.
        #[serde(with = "serde_bytes")]
        state: Vec<u8>,
        /// The block's height.
        height: u64,
    },
    /// A relay can be reached, or not any more.
    Relay {
        /// Its address.
        address: String,
        /// The node is connected to it.
        connected: bool,
    },
    /// The node has said something to another one. It may get lost on its way.
    Message {
        /// The node.
        from: String,
        /// The other one.
        to: String,
        /// When, in Unix milliseconds.
        time_ms: u64,
        /// For programs, such as `vote`. What comes again and again with nothing new in it is a `heartbeat`.
        kind: String,
        /// In words.
        says: String,
    },
}
