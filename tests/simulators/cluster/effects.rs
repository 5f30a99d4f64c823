//! Every answer to a write says what moved, and a retry's says the same.
//!
//! The expected effects of single verbs are derived here, from the committed entries alone. Those that a transaction
//! records are checked by the model of [`crate::history`].

use std::collections::BTreeMap;

use raftbank_api::{ExecutedReply, HeldRow};
use raftbank_ledger::{Account, Amount, Effect, Entry, Leg, Money, Operation, Outcome, Pending, RequestId, Step};

use crate::rules::{Violation, violated};

/// The effects of the committed chain.
#[derive(Debug, Default)]
pub struct Effects {
    /// By height and index.
    entries: BTreeMap<(u64, u32), (Entry, Vec<Effect>)>,
    /// What capturing or voiding each hold would move.
    held: BTreeMap<RequestId, Effect>,
}

fn effect(from: &Account, to: &Account, amount: Money) -> Effect {
    Effect { step: 0, part: 0, from: from.clone(), to: to.clone(), amount }
}

impl Effects {
    /// Adds the next committed entry.
    pub fn record(&mut self, position: (u64, u32), entry: &Entry) {
        let effects = match &entry.request.operation {
            _ if entry.outcome != Outcome::Committed => Vec::new(),
            Operation::Pending { from, to, amount, .. } => {
                self.held.insert(entry.request.id.clone(), effect(from, to, *amount));
                Vec::new()
            }
            Operation::Post { pending, amount: Some(amount), .. } => {
                Vec::from_iter(self.held.get(pending).map(|hold| Effect { amount: *amount, ..hold.clone() }))
            }
            Operation::Post { pending, .. } | Operation::Void { pending } => {
                Vec::from_iter(self.held.get(pending).cloned())
            }
            Operation::Reverse { original, amount, .. } => refund(&original.operation, *amount),
            Operation::Transaction(transaction) => {
                for step in &transaction.steps {
                    _ = self.follow_hold(step);
                }
                transaction.effects.clone()
            }
            _ => Vec::new(),
        };
        self.entries.insert(position, (entry.clone(), effects));
    }

    /// The effects of the entry at this height and index.
    pub fn of(&self, position: (u64, u32)) -> &[Effect] {
        self.entries.get(&position).map_or(&[], |(_, effects)| effects)
    }

    fn follow_hold(&mut self, step: &Step) -> Option<()> {
        match step {
            Step::Hold { id, from, to, amount, .. } => _ = self.held.insert(id.clone(), effect(&from[0], to, *amount)),
            Step::Adjust { hold, amount: Some(amount), .. } => self.held.get_mut(hold)?.amount = *amount,
            Step::PartialPost { hold, amount, .. } => {
                let held = &mut self.held.get_mut(hold)?.amount.amount;
                *held = Amount::new(held.get().checked_sub(amount.amount.get())?).ok()?;
            }
            _ => {}
        }
        Some(())
    }

    /// Checks an answer as a client would read it, and returns the number of its effects.
    pub fn check(&self, reply: &ExecutedReply) -> Result<usize, Violation> {
        let ExecutedReply { written, balances, is_partial, .. } = reply;
        let Some((recorded, expected)) = self.entries.get(&(written.height, written.index)) else {
            violated!("{written:?} is reported, and the committed chain has no such entry");
        };
        let id = &recorded.request.id;
        if *is_partial && !written.duplicate {
            violated!("the first answer to {id} lacks its entry");
        }
        // The daemon reads the entry of a partial answer from the index, which is not simulated.
        let entry = if *is_partial { Ok(recorded.clone()) } else { Entry::decode(&reply.entry) };
        let hold = |row: &HeldRow| RequestId::parse(&row.id).ok().zip(Pending::decode(&row.pending).ok());
        let told = match entry {
            Ok(entry) => entry.effects(&reply.holds.iter().filter_map(hold).collect()),
            Err(_) => (!recorded.request.operation.has_effects()).then(Vec::new),
        };
        if told.as_ref() != Some(expected) {
            violated!("{id} is answered with the effects {told:?}, and the committed chain has {expected:?}");
        }
        let mut accounts = expected.iter().flat_map(|effect| [&effect.from, &effect.to]);
        if let Some(account) = accounts.find(|name| balances.iter().all(|row| row.account != name.as_str())) {
            violated!("the answer to {id} lacks the balance of {account}: {written:?}");
        }
        Ok(expected.len())
    }
}

fn refund(paid: &Operation, amount: Option<Money>) -> Vec<Effect> {
    match (paid, amount) {
        (Operation::Linked { legs }, _) => {
            let back = |(part, leg): (u8, &Leg)| Effect { part, ..effect(&leg.to, &leg.from, leg.amount) };
            (0..=u8::MAX).zip(legs).rev().map(back).collect()
        }
        (Operation::Transfer { from, to, .. } | Operation::Pending { from, to, .. }, Some(amount)) => {
            vec![effect(to, from, amount)]
        }
        (Operation::Credit { account, .. }, Some(amount)) => {
            vec![effect(account, &Account::world(amount.asset), amount)]
        }
        (Operation::Debit { account, .. }, Some(amount)) => {
            vec![effect(&Account::world(amount.asset), account, amount)]
        }
        _ => Vec::new(),
    }
}
