//! Leaders with several blocks in flight.
//!
//! Every run draws its own bounds for the pipeline, and checks its [`invariants`]. Random faults seldom find one full,
//! so every third seed is directed at it:
//!
//! - Links take 6 to 28 ms and a sync at most 2 ms, so the pipeline fills.
//! - [`contests`] fill it with requests that depend on each other.
//! - With two or more blocks in flight, [`strikes`] crash, pause or cut off the leader, or make it hand over or change
//!   the members. Or the clocks jump, and one follower receives a pipeline whose later block it must reject.
//! - Two runs in five start below level 3 and finalize under load. The level record is usually struck in flight.
//! - In the end the leader of an idle cluster loses its blocks. Their requests must be answered without further
//!   traffic.

mod contests;
mod invariants;
mod strikes;

use raftbank_ledger::{Engine, LEVEL_MAX, LEVEL_MIN};
use raftbank_node::{BLOCKS_IN_FLIGHT_MAX, BYTES_IN_FLIGHT_MAX};

pub(super) use self::contests::{CONTESTANT, Contests};
pub(super) use self::strikes::{Strike, Strikes};
use super::archive::SEEDS_WITHOUT_ARCHIVE;
use crate::simulators::kernel::{LinkQuality, Rng};

/// The first feature level at which a leader may have several blocks in flight.
const LEVEL_PIPELINED: u32 = 3;

/// Separates these choices from all others of a seed.
const SETUP: u64 = 0x7069_7065_0000_0000;

/// The bounds of a seed's pipelines.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The most uncommitted blocks of a leader.
    pub blocks: usize,
    /// With this many bytes in flight, no block follows.
    pub bytes: usize,
}

impl Bounds {
    /// The bounds that ship.
    pub const DEFAULT: Self = Self { blocks: BLOCKS_IN_FLIGHT_MAX, bytes: BYTES_IN_FLIGHT_MAX };
}

/// The conditions of a seed that is directed at the pipeline.
#[derive(Clone, Copy, Debug)]
pub(super) struct Directed {
    /// The feature level of block 0. Below the newest, the operator finalizes under load.
    pub level: u32,
    /// The least delay of a message.
    delay_us: u64,
    /// The most that is added to it. Messages that are closer than this overtake each other.
    jitter_us: u64,
    /// Whether the strikes are nearly the only faults.
    pub is_calm: bool,
}

impl Directed {
    /// Slows down these links.
    pub fn slow(&self, links: LinkQuality) -> LinkQuality {
        LinkQuality { delay_us: (self.delay_us, self.delay_us + self.jitter_us), ..links }
    }
}

/// Draws a seed's bounds, and its conditions if it is directed.
pub(super) fn draw(engine: Engine, seed: u64) -> (Bounds, Option<Directed>) {
    let mut rng = Rng::new(seed ^ SETUP ^ (u64::from(engine == Engine::Paxos) << 32));
    let is_directed = seed % 3 == 2 && !SEEDS_WITHOUT_ARCHIVE.contains(&seed);
    let bounds = Bounds {
        blocks: rng.pick(&[if is_directed { 4 } else { 1 }, 2, 3, 8, BLOCKS_IN_FLIGHT_MAX]),
        bytes: rng.pick(&[700, 2_000, BYTES_IN_FLIGHT_MAX, BYTES_IN_FLIGHT_MAX]),
    };
    let directed = is_directed.then(|| Directed {
        level: rng.pick(&[LEVEL_MIN, LEVEL_PIPELINED - 1, LEVEL_PIPELINED, LEVEL_MAX, LEVEL_MAX]),
        delay_us: rng.pick(&[6_000, 12_000, 20_000]),
        jitter_us: rng.pick(&[0, 300, 8_000]),
        is_calm: rng.chance(600),
    });
    (bounds, directed)
}
