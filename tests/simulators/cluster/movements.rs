//! From feature level 4 on, each account can prove all of its movements in a request, and nothing less.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{
    Account, Block, Entry, LEVEL_MOVEMENTS, Money, MovementLeaf, MovementTree, Operation, Pending, Step,
};

use super::effects::Effects;
use crate::rules::{Violation, violated};

type Payment<'a> = (&'a Account, &'a Account, Money);

/// Checks the committed chain, and returns the number of leaves that were proven.
pub fn check(blocks: &[Block], effects: &Effects) -> Result<u64, Violation> {
    let mut level = 0;
    let mut proven = 0;
    for block in blocks {
        if level >= LEVEL_MOVEMENTS {
            proven += check_block(block, effects)?;
        } else if block.movement_root().is_some() {
            violated!("block {} has a movement root at level {level}", block.header.height);
        }
        level = block.entries.iter().find_map(Entry::raised_level).unwrap_or(level);
    }
    Ok(proven)
}

fn check_block(block: &Block, effects: &Effects) -> Result<u64, Violation> {
    let entries = (0..).zip(&block.entries).filter(|(_, entry)| entry.has_movement_leaves());
    let entries: Vec<_> = entries.map(|(index, entry)| (index, entry, payments(block, index, effects))).collect();
    let holds: BTreeMap<_, _> = entries
        .iter()
        .filter_map(|(_, entry, paid)| {
            let id = entry.request.operation.ended_hold_of_single_verb()?;
            let (from, to, amount) = *paid.first()?;
            Some((id, Pending::new(from.clone(), to.clone(), amount, 0)))
        })
        .collect();
    let tree = MovementTree::of(block, |id| holds.get(id));
    let mut proven = 0;
    for (index, entry, paid) in &entries {
        let id = &entry.request.id;
        let hold = entry.request.operation.ended_hold_of_single_verb();
        for account in paid.iter().flat_map(|(from, to, _)| [*from, *to]).collect::<BTreeSet<_>>() {
            let leaf = MovementLeaf::of(*index, entry, hold.and_then(|id| holds.get(id)), Some(account));
            let Some((path, mut leaf)) = leaf.and_then(|leaf| Some((tree.path(&block.blinding?, &leaf)?, leaf))) else {
                violated!("{account} gets no receipt for {id}");
            };
            let own = paid.iter().copied().filter(|(from, to, _)| [*from, *to].contains(&account));
            let stated = leaf.movements.iter().map(|each| (&each.leg.from, &each.leg.to, each.leg.amount));
            if !stated.eq(own) || Some(path.root(&leaf)) != block.movement_root() {
                violated!("the receipt of {account} for {id} does not prove its part of {paid:?}: {leaf:?}");
            }
            leaf.movements.pop();
            if Some(path.root(&leaf)) == block.movement_root() {
                violated!("{account} can withhold a movement of {id}");
            }
            proven += 1;
        }
    }
    Ok(proven)
}

/// What a committed entry moved, reserved or released, without the ledger's interpreter.
fn payments<'a>(block: &'a Block, index: u32, effects: &'a Effects) -> Vec<Payment<'a>> {
    let mut all = match &block.entries[index as usize].request.operation {
        Operation::Linked { legs } => legs.iter().map(|leg| (0, (&leg.from, &leg.to, leg.amount))).collect::<Vec<_>>(),
        Operation::Transaction(transaction) => {
            let legs = (0..).zip(transaction.steps.iter().map(Step::terms));
            legs.filter_map(|(step, terms)| Some((step, terms?))).collect()
        }
        _ => Vec::new(),
    };
    let decided = effects.of((block.header.height, index));
    all.extend(decided.iter().map(|effect| (effect.step, (&effect.from, &effect.to, effect.amount))));
    all.sort_by_key(|(step, _)| *step);
    all.into_iter().map(|(_, payment)| payment).collect()
}
