//! The server's configuration.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::user_names::UserNames;

/// A server's limits and identity. [`ServerConfig::new`] sets the defaults.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// Name and version, announced to clients.
    pub software: String,
    /// A node's cluster identity, which clients compare when they fail over.
    pub cluster: Option<[u8; 32]>,
    /// Whether a node knows a leader. Clients with several sockets prefer one that does.
    pub knows_leader: Option<watch::Receiver<bool>>,
    /// Maximum number of concurrent connections.
    pub connections_max: usize,
    /// Additional connections reserved for root and for the daemon's own user.
    pub reserved: usize,
    /// Maximum number of requests in flight per connection. At the limit, reading pauses until one completes.
    pub in_flight_max: usize,
    /// The longest expected response time, announced to clients that have no timeout of their own. Zero: no hint.
    pub patience: Duration,
    /// Timeout for the handshake.
    pub handshake: Duration,
    /// Timeout for the rest of a frame after its first byte.
    pub frame: Duration,
    /// Timeout for a write that makes no progress.
    pub stall: Duration,
    /// Resolves the user names of writers; `None` if the daemon does not record them.
    pub user_names: Option<Arc<UserNames>>,
}

impl ServerConfig {
    /// Creates a configuration with the default limits.
    pub fn new(software: impl Into<String>) -> Self {
        Self {
            software: software.into(),
            cluster: None,
            knows_leader: None,
            connections_max: 512,
            reserved: 32,
            in_flight_max: 1_024,
            patience: Duration::ZERO,
            handshake: Duration::from_secs(2),
            frame: Duration::from_secs(5),
            stall: Duration::from_secs(10),
            user_names: None,
        }
    }
}
