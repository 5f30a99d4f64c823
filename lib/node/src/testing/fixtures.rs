//! Names, keys and settings for test clusters. Members are identified by their position, counted from 0.

use std::collections::BTreeMap;

use raftbank_api::consensus::Standing;
use raftbank_api::{NodeRole, RelayConnection};
use raftbank_consensus::{NodeId, Timers};
use raftbank_ledger::{Block, Engine, Genesis, Hash, MemberKey, NodeName};
use raftbank_log::{MemoryDisk, Meta};
use raftbank_proofs::{KeyKind, SignerKey, node_key_name};

use crate::config::{
    BLOCKS_IN_FLIGHT_MAX, BYTES_IN_FLIGHT_MAX, FULL_BLOCK_REQUESTS, GROUP_COMMIT_REQUESTS_MIN, NONCES_INLINE,
    NodeConfig,
};
use crate::event::LinkChange;
use crate::message::Beacon;

/// The length of a tick.
pub const TICK_MS: u64 = 10;
/// The daemon's default timers: a heartbeat every 50 ms, and an election after 150 to 300 ms.
pub const TIMERS: Timers = Timers { heartbeat_ticks: 5, election_ticks_min: 15, election_ticks_max: 30 };

/// Returns a member's name.
pub fn name(id: u8) -> NodeName {
    NodeName::parse(&format!("n{}", id + 1)).expect("a name")
}

/// Returns the genesis block of a cluster with this many members.
pub fn genesis(members: u8, difficulty: u8, level: u32) -> Block {
    let genesis = Genesis {
        time_zone: None,
        name: "test".into(),
        salt: "salt".into(),
        members: (0..members).map(|id| (name(id), MemberKey(signer(id, &Hash::ZERO).verifier().public()))).collect(),
        difficulty,
        engine: Engine::Raft,
        level,
        time_ms: 1_000,
        assets: BTreeMap::new(),
        accounts: Vec::new(),
        transfers: Vec::new(),
    };
    genesis.block().expect("a genesis")
}

/// Returns a member's settings.
pub fn config(id: u8, cluster: &Hash, incarnation: u64) -> NodeConfig {
    NodeConfig {
        id: NodeId::at(id.into()),
        name: name(id),
        joined: None,
        seed: u64::from(id) + 7,
        secret: raftbank_ledger::Seed([id; 16]),
        tick_ms: TICK_MS,
        timers: TIMERS,
        batch_requests_max: 100,
        batch_bytes_max: 1 << 20,
        incarnation,
        nonces_inline: NONCES_INLINE,
        full_block_requests: FULL_BLOCK_REQUESTS,
        blocks_in_flight_max: BLOCKS_IN_FLIGHT_MAX,
        bytes_in_flight_max: BYTES_IN_FLIGHT_MAX,
        group_commit_requests_min: GROUP_COMMIT_REQUESTS_MIN,
        signers: vec![signer(id, cluster)],
        checkpoint_ms: 100,
        software: "test/0.2.0".into(),
        level_max: raftbank_ledger::LEVEL_MAX,
        utc_offset_s: offset_in_name,
    }
}

/// Returns a member's signing key.
pub fn signer(id: u8, cluster: &Hash) -> SignerKey {
    SignerKey::new(&node_key_name(cluster, &name(id)), KeyKind::Node, &[id + 1; 32]).expect("a name")
}

/// Returns the event of a node's only relay connecting or disconnecting.
pub fn linked(connected: bool) -> LinkChange {
    LinkChange::Relays(vec![RelayConnection { address: "relay".to_owned(), connected, refused: None }])
}

/// Returns a new data directory for a member.
pub fn new_disk(genesis: &Block, id: NodeId, name: &NodeName, incarnation: u64) -> MemoryDisk {
    let meta = Meta { cluster_id: genesis.hash(), node: name.clone(), number: id.0, incarnation };
    MemoryDisk::create(&meta, genesis).expect("a valid genesis block")
}

/// A zone database whose names state their offsets in seconds, such as `Fixed/-3600`.
pub fn offset_in_name(zone: &str, _time_ms: u64) -> Option<i32> {
    zone.strip_prefix("Fixed/")?.parse().ok()
}

/// The beacon of a healthy follower at this height.
pub fn beacon(height: u64) -> Beacon {
    Beacon {
        standing: Standing::new(NodeRole::Follower, 1, height, [0; 32]),
        log_end: None,
        software: String::new(),
        level_max: raftbank_ledger::LEVEL_MAX,
        members: 1,
        unheard: Vec::new(),
        is_out_of_space: false,
        is_short_of_space: false,
    }
}
