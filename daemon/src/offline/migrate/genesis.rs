//! Converts the old block 0 into a new one.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftbank_ledger::{
    Engine, Genesis, GenesisAccount, GenesisTransfer, Hash, LEVEL_MIN, MemberKey, NodeName, Operation, Outcome,
};
use raftbank_service::Failure;

use super::names::Renames;
use super::survey::ChainSummary;
use crate::config::genesis::GenesisBlock;

/// A ledger with the old accounts and transfers, whose only member is this node.
///
/// It starts at the first feature level, whose rules are closest to those of format 3 and never change.
pub fn convert(
    old: &ChainSummary,
    renames: &Renames,
    node: &NodeName,
    key: MemberKey,
) -> Result<GenesisBlock, Failure> {
    let entries = &old.genesis.entries;
    let requests: Vec<_> = entries[1..].iter().map(|entry| renames.apply(entry.request.clone())).collect();
    let mut accounts = Vec::new();
    let mut balances = BTreeMap::new();
    let mut transfers = Vec::new();
    for request in &requests {
        match &request.operation {
            Operation::Open { account, .. } => accounts.push(account),
            Operation::Credit { account, amount, .. } => drop(balances.insert(account, amount.amount.get())),
            Operation::Transfer { from, to, amount, .. } => {
                transfers.push(GenesisTransfer {
                    from: from.clone(),
                    to: to.clone(),
                    amount: amount.amount.get().into(),
                });
            }
            _ => {}
        }
    }
    let balance = |name| balances.get(name).copied().unwrap_or(0);
    let genesis = Genesis {
        time_zone: None,
        name: old.parameters.name.clone(),
        salt: salt(old),
        members: BTreeMap::from([(node.clone(), key)]),
        difficulty: old.genesis.header.difficulty,
        engine: Engine::Raft,
        level: LEVEL_MIN,
        time_ms: old.genesis.header.time_ms,
        assets: BTreeMap::new(),
        accounts: accounts.into_iter().map(|name| GenesisAccount::new(name.clone(), balance(name))).collect(),
        transfers,
    };
    let invalid =
        |why: String| Failure::Corrupt(format!("block 0 of {} cannot be migrated: {why}", old.path.display()));
    let block = genesis.block().map_err(|error| invalid(error.to_string()))?;
    let is_committed = entries.iter().all(|entry| entry.outcome == Outcome::Committed);
    if !is_committed || !block.entries[2..].iter().map(|entry| &entry.request).eq(&requests) {
        return Err(invalid("it was not made from a genesis file".to_owned()));
    }
    GenesisBlock::of_block(block)
}

/// Binds the old chain into the new cluster id. The last part keeps the salt as hard to guess as the old one.
fn salt(old: &ChainSummary) -> String {
    let secret = Hash::of(&[b"raftbank/migration/1\n", old.parameters.salt.as_bytes()]);
    let parts = [&old.genesis.hash().0[..], &old.log_root.0, &secret.0[..18]].map(|part| STANDARD.encode(part));
    format!("format3:{}", parts.join(":"))
}
