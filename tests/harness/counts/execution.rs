//! Ledger-only workloads for callgrind: a leader's and a follower's execution of each block.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use clap::ValueEnum;
use raftbank_ledger::{Block, Engine, Genesis, LEVEL_MAX, NodeName, Request, Seed, State, pow};

use super::loads::{ACCOUNTS, Transfers, opening_requests};
use crate::members::founders;

/// A ledger-only workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Execution {
    /// Blocks of one transfer.
    #[value(name = "execute-1")]
    One,
    /// Blocks of 64.
    #[value(name = "execute-64")]
    Small,
    /// A block of 8,000.
    #[value(name = "execute-8000")]
    Batch,
    /// Blocks of one capture with a fee.
    #[value(name = "execute-capture")]
    Capture,
}

impl Execution {
    /// Every workload.
    pub const ALL: [Self; 4] = [Self::One, Self::Small, Self::Batch, Self::Capture];

    /// The transfers per block, and the number of blocks.
    fn size(self) -> (usize, usize) {
        match self {
            Self::One | Self::Capture => (1, 200),
            Self::Small => (64, 10),
            Self::Batch => (8_000, 1),
        }
    }

    /// The total number of transfers.
    pub fn transfers(self) -> usize {
        let (width, blocks) = self.size();
        width * blocks
    }

    /// Runs the workload.
    pub fn run(self) -> Result<()> {
        let (width, blocks) = self.size();
        let mut generator = Transfers::new(2);
        let holds = if self == Self::Capture { self.transfers() } else { 0 };
        let holds: Vec<Request> = (0..holds).map(|_| generator.hold()).collect::<Result<_>>()?;
        let mut leader = funded_state(&holds)?;
        let mut follower = funded_state(&holds)?;
        for _ in 0..blocks {
            let requests: Vec<Request> = (0..width).map(|_| generator.request()).collect::<Result<_>>()?;
            measured_execution(&mut leader, &mut follower, requests)?;
        }
        Ok(())
    }
}

/// A leader builds a block and a follower checks it. Callgrind counts only inside this function, and finds it by name.
#[inline(never)]
fn measured_execution(leader: &mut State, follower: &mut State, requests: Vec<Request>) -> Result<()> {
    let executed = leader.execute(requests, 2);
    let mut header = executed.seal(leader, 1, NodeName::parse("n1")?);
    header.nonce = pow::mine(&header, 0, 1).context("difficulty 0 takes any nonce")?;
    let block = executed.block(header);
    let bytes = block.encode();
    leader.commit(executed, &block.header)?;

    let block = Block::decode(&bytes)?;
    block.check_static(follower.difficulty(), follower.cluster_id())?;
    let executed = follower.check(&block)?;
    follower.commit(executed, &block.header)?;
    Ok(())
}

/// A ledger with all accounts and these holds.
fn funded_state(holds: &[Request]) -> Result<State> {
    let genesis = Genesis {
        time_zone: None,
        name: "counts".to_owned(),
        salt: "execution".to_owned(),
        members: founders(1),
        difficulty: 0,
        engine: Engine::Raft,
        level: LEVEL_MAX,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: Vec::new(),
        transfers: Vec::new(),
    };
    let (mut state, _) = State::new(&genesis.block()?)?;
    state.set_secret(Seed([7; 16]));
    let opening_requests: Vec<[Request; 2]> = (0..ACCOUNTS).map(opening_requests).collect::<Result<_>>()?;
    for part in [&opening_requests.concat(), holds].concat().chunks(10_000) {
        let executed = state.execute(part.to_vec(), 1);
        let header = executed.seal(&state, 1, NodeName::parse("n1")?);
        state.commit(executed, &header)?;
    }
    Ok(state)
}
