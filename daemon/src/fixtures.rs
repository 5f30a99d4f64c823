//! Shared test fixtures: a one-node cluster and its chain.

use std::collections::BTreeMap;

use raftbank_ledger::{
    Account, Block, Delta, Engine, Genesis, GenesisAccount, MemberKey, NodeName, Operation, Request, RequestId, State,
};

pub fn account(name: &str) -> Account {
    Account::parse(name).expect("valid")
}

pub fn n1() -> NodeName {
    NodeName::parse("n1").expect("valid")
}

/// Block 0, with the account `alice` and without proof of work.
pub fn genesis() -> Block {
    let genesis = Genesis {
        time_zone: None,
        name: "t".to_owned(),
        salt: "s".to_owned(),
        members: [(n1(), MemberKey([1; 32]))].into(),
        difficulty: 0,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: vec![GenesisAccount::new(account("alice"), 0)],
        transfers: Vec::new(),
    };
    genesis.block().expect("valid")
}

/// Executes one operation as the next block of term 1.
pub fn next_block(state: &mut State, id: &str, operation: Operation, time_ms: u64) -> (Block, Delta) {
    next_block_of(state, vec![request(id, operation)], time_ms)
}

pub fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).expect("valid"), operation).expect("valid")
}

/// Executes requests as the next block of term 1.
pub fn next_block_of(state: &mut State, requests: Vec<Request>, time_ms: u64) -> (Block, Delta) {
    let executed = state.execute(requests, time_ms);
    let block = executed.block(executed.seal(state, 1, n1()));
    let delta = state.commit(executed, &block.header).expect("the state it was executed on");
    (block, delta)
}
