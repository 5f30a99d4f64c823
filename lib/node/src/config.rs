//! The settings of a node, fixed at startup.

use raftbank_consensus::{NodeId, Timers};
use raftbank_ledger::{Members, NodeName, Seed};
use raftbank_proofs::SignerKey;

/// The default for [`NodeConfig::nonces_inline`]: enough for difficulties up to about 10 bits.
pub const NONCES_INLINE: u64 = 4_096;

/// The default for [`NodeConfig::full_block_requests`]: a few milliseconds of execution. Single requests from many
/// clients stay far below it, and so share one fsync.
pub const FULL_BLOCK_REQUESTS: usize = 1_024;

/// The default for [`NodeConfig::blocks_in_flight_max`]: twice what the leader spreads over a round trip.
pub const BLOCKS_IN_FLIGHT_MAX: usize = 32;

/// The default for [`NodeConfig::bytes_in_flight_max`]: what consensus sends to a follower without an acknowledgement.
pub const BYTES_IN_FLIGHT_MAX: usize = 4 << 20;

/// The default for [`NodeConfig::group_commit_requests_min`]: a lone client has nothing to share a block with.
pub const GROUP_COMMIT_REQUESTS_MIN: usize = 2;

/// The settings of a [`Node`](crate::Node).
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// This node's member number.
    pub id: NodeId,
    /// This node's member name.
    pub name: NodeName,
    /// The member list received on joining. The node uses it until its own chain has caught up with it.
    pub joined: Option<Members>,
    /// Random at each start, and public. It seeds the election timeouts, and identifies this process in request ids.
    pub seed: u64,
    /// Random at each start, and never disclosed: the seeds that blind this node's blocks derive from it, and so does
    /// the salt of its hash tables.
    pub secret: Seed,
    /// The length of one [`Event::Tick`](crate::Event::Tick).
    pub tick_ms: u64,
    /// Consensus timers, in ticks.
    pub timers: Timers,
    /// The most requests in one block.
    pub batch_requests_max: usize,
    /// The most bytes of requests in one block.
    pub batch_bytes_max: usize,
    /// The random number that identifies this data directory.
    pub incarnation: u64,
    /// How many nonces to try inline before resorting to [`Action::Mine`](crate::Action::Mine).
    pub nonces_inline: u64,
    /// With at least this many writes queued, the next block does not wait for more.
    pub full_block_requests: usize,
    /// The most uncommitted blocks of a leader, from feature level 3 on.
    pub blocks_in_flight_max: usize,
    /// A leader proposes no further block while its uncommitted ones have at least this many encoded bytes.
    pub bytes_in_flight_max: usize,
    /// A group commit window opens only if the clients just served and the queued requests add up to at least this.
    pub group_commit_requests_min: usize,
    /// This node's signing keys: the one in the member list and, during a rotation, earlier or later ones.
    pub signers: Vec<SignerKey>,
    /// The interval between checkpoints; 0 disables them.
    pub checkpoint_ms: u64,
    /// The program's name and version, for `status`.
    pub software: String,
    /// The highest feature level that this node supports: [`raftbank_ledger::LEVEL_MAX`], except where a simulation
    /// plays an older binary.
    pub level_max: u32,
    /// The zone database: how many seconds the zone with this name is ahead of UTC at a Unix time in milliseconds.
    pub utc_offset_s: fn(&str, u64) -> Option<i32>,
}
