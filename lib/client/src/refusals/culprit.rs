//! Which leg and which account a refusal is about.
//!
//! Except for a transaction, the chain records only a code. The rest is derived from the request, from what never changes about an account, and where
//! that leaves several candidates, from the state at the refusal. What cannot be established is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftbank_api::{WriteOutcome, Written};
use raftbank_ledger::{Account, Asset, Balance, Entry, Money, Operation, Outcome, Pending, movements};
use tokio::time::{Instant, timeout_at};

use super::rewind::Standing;
use crate::NodeClient;

/// The refusal itself is known already, so it waits no longer than this for its explanation.
const TIME_MAX: Duration = Duration::from_secs(2);
/// Most refusals of one batch for which blocks are read.
const REWINDS_MAX: usize = 8;

/// What a refusal is about, as far as that is certain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Culprit {
    /// The position among linked transfers, from 0. For their refund, the position in the original request.
    pub leg: Option<usize>,
    /// The account that lacks the money, is missing, is closed, and so on.
    pub account: Option<Account>,
    /// The step of a transaction, from 0.
    pub step: Option<usize>,
}

impl Culprit {
    /// What the entry of a transaction records.
    pub fn of_transaction(entry: &Entry) -> Self {
        let failure = entry.request.transaction().and_then(|transaction| transaction.failure.clone());
        failure.map_or_else(Self::default, |failure| Self {
            leg: None,
            account: failure.account,
            step: Some(failure.step.into()),
        })
    }

    /// A refusal's message with the leg or the step, counted from 0, and the account.
    pub fn describe(&self, message: &str) -> String {
        let leg = self.leg.map(|leg| format!("leg {leg}: "));
        let leg = leg.or(self.step.map(|step| format!("step {step}: "))).unwrap_or_default();
        let account = self.account.as_ref().map(|account| format!(": {account}")).unwrap_or_default();
        format!("{leg}{message}{account}")
    }
}

/// A write with its outcome.
#[derive(Clone, Copy, Debug)]
pub struct Decided<'a> {
    /// What was asked for.
    pub operation: &'a Operation,
    /// The hold that it posts.
    pub hold: Option<&'a Pending>,
    /// The ledger's answer.
    pub written: &'a Written,
}

/// A transfer that the ledger checks.
#[derive(Debug)]
struct Step {
    leg: Option<usize>,
    from: Account,
    to: Account,
    amount: Money,
}

impl Step {
    fn blames(&self, account: &Account) -> Culprit {
        Culprit { leg: self.leg, account: Some(account.clone()), step: None }
    }
}

impl NodeClient {
    /// What a refusal is about. Empty for a write that was committed.
    pub async fn culprit(&self, write: Decided<'_>) -> Culprit {
        self.culprits(&[write]).await.pop().unwrap_or_default()
    }

    /// The same for each write of a batch.
    pub async fn culprits(&self, writes: &[Decided<'_>]) -> Vec<Culprit> {
        let deadline = Instant::now() + TIME_MAX;
        let steps: Vec<Vec<Step>> = writes.iter().map(steps).collect();
        let (mut named, mut height) = (BTreeSet::new(), 0);
        for (write, steps) in writes.iter().zip(&steps) {
            if matches!(code(write), "unknown_account" | "asset_mismatch") {
                named.extend(steps.iter().flat_map(|step| [step.from.clone(), step.to.clone()]));
                height = height.max(write.written.height);
            }
        }
        let assets = timeout_at(deadline, self.assets_since(named, height)).await.ok().flatten().unwrap_or_default();
        let (mut culprits, mut rewinds) = (Vec::with_capacity(writes.len()), 0);
        for (write, steps) in writes.iter().zip(&steps) {
            if matches!(write.operation, Operation::Transaction(_)) && !code(write).is_empty() {
                let recorded = timeout_at(deadline, self.recorded(write.written)).await;
                culprits
                    .push(recorded.ok().and_then(Result::ok).as_ref().map(Culprit::of_transaction).unwrap_or_default());
                continue;
            }
            let mut culprit = evident(write, steps, &assets);
            if code(write) == "account_frozen" && culprit.account.is_none() {
                culprit = timeout_at(deadline, self.first_frozen(steps)).await.ok().flatten().unwrap_or(culprit);
            }
            let is_complete = culprit.account.is_some() && (culprit.leg.is_some() || steps.len() == 1);
            let needs_state = matches!(code(write), "insufficient_funds" | "account_closed") && !steps.is_empty();
            if needs_state && !is_complete && rewinds < REWINDS_MAX {
                rewinds += 1;
                let named = steps.iter().flat_map(|step| [step.from.clone(), step.to.clone()]).collect();
                if let Ok(Some(then)) = timeout_at(deadline, self.rewind(named, write.written)).await {
                    culprit = replay(code(write), steps, then).unwrap_or(culprit);
                }
            }
            culprits.push(culprit);
        }
        culprits
    }

    /// The same for a write that was not recorded.
    pub(crate) async fn culprit_of_dry_run(&self, entry: &Entry, written: &Written) -> Culprit {
        let operation = &entry.request.operation;
        if entry.outcome == Outcome::Committed || entry.request.transaction().is_some() {
            return Culprit::of_transaction(entry);
        }
        let hold = match operation.ended_hold() {
            Some(id) => self.held_by_id(vec![id.to_string()]).await.ok().and_then(|mut held| held.rows.pop()),
            None => None,
        };
        let hold = hold.as_ref().map(|(_, hold)| hold);
        if written.duplicate {
            return self.culprit(Decided { operation, hold, written }).await;
        }
        // Nothing has followed it, so the present state is the one that it met.
        let present = Written { height: written.height.saturating_sub(1), index: u32::MAX, ..written.clone() };
        self.culprit(Decided { operation, hold, written: &present }).await
    }

    /// A freeze is rare and lasts, so the payer that is frozen now is taken for the one that was.
    async fn first_frozen(&self, steps: &[Step]) -> Option<Culprit> {
        for step in steps {
            if self.is_frozen(&step.from, true).await.ok()? {
                return Some(step.blames(&step.from));
            }
        }
        None
    }

    /// The assets of these accounts, from a node that has reached `height`. `None` for an account that does not exist.
    async fn assets_since(&self, named: BTreeSet<Account>, height: u64) -> Option<BTreeMap<Account, Option<Asset>>> {
        if named.is_empty() || self.held_by_id(Vec::new()).await.ok()?.height < height {
            return None;
        }
        let (_, assets) = self.assets(&Vec::from_iter(&named)).await.ok()?;
        Some(named.into_iter().zip(assets).collect())
    }
}

fn code<'a>(write: &Decided<'a>) -> &'a str {
    match &write.written.outcome {
        WriteOutcome::Refused { code, .. } => code,
        WriteOutcome::Committed => "",
    }
}

/// In the order in which the ledger checks them.
fn steps(write: &Decided<'_>) -> Vec<Step> {
    if let Operation::Pending { from, to, amount, .. } = write.operation {
        return vec![Step { leg: None, from: from.clone(), to: to.clone(), amount: *amount }];
    }
    let mut steps = Vec::new();
    movements(write.operation, write.hold, |moved| {
        steps.push(Step { leg: None, from: moved.from.clone(), to: moved.to.clone(), amount: moved.amount });
    });
    let (count, is_refund) = (steps.len(), matches!(write.operation, Operation::Reverse { .. }));
    for (at, step) in steps.iter_mut().enumerate().filter(|_| count > 1) {
        step.leg = Some(if is_refund { count - 1 - at } else { at });
    }
    steps
}

/// What follows without knowing any balance. Accounts are never removed and keep their asset, so one that is missing now was
/// missing then.
fn evident(write: &Decided<'_>, steps: &[Step], assets: &BTreeMap<Account, Option<Asset>>) -> Culprit {
    let first = |is_wrong: &dyn Fn(&Step, &Account) -> bool| {
        let sides = steps.iter().flat_map(|step| [(step, &step.from), (step, &step.to)]);
        sides.into_iter().find(|(step, account)| is_wrong(step, account)).map(|(step, account)| step.blames(account))
    };
    let found = match (write.operation, code(write)) {
        (_, "") => None,
        (
            Operation::Open { account, .. }
            | Operation::Overdraft { account, .. }
            | Operation::Close { account }
            | Operation::Freeze { account }
            | Operation::Unfreeze { account },
            code,
        ) => (code != "unknown_asset").then(|| Culprit { leg: None, account: Some(account.clone()), step: None }),
        // The payer of a hold has money reserved, so it is open.
        (Operation::Post { .. }, "account_closed") => steps.first().map(|step| step.blames(&step.to)),
        (_, "same_account") => first(&|step, _| step.from == step.to),
        (_, "unknown_account") => first(&|_, account| assets.get(account) == Some(&None)),
        (_, "asset_mismatch") => {
            first(&|step, account| matches!(assets.get(account), Some(Some(asset)) if *asset != step.amount.asset))
        }
        (_, "insufficient_funds" | "account_frozen") => {
            agreed(steps.iter().filter(|step| !step.from.is_world()).map(|step| step.blames(&step.from)))
        }
        (_, "balance_overflow") => agreed(steps.iter().map(|step| step.blames(&step.to))),
        _ => None,
    };
    found.unwrap_or_default()
}

/// What all candidates have in common.
fn agreed(candidates: impl Iterator<Item = Culprit>) -> Option<Culprit> {
    candidates.reduce(|one, other| Culprit {
        leg: one.leg.filter(|leg| other.leg == Some(*leg)),
        account: one.account.filter(|account| other.account.as_ref() == Some(account)),
        step: None,
    })
}

/// Runs the transfers on the accounts as they were, up to the first that fails with this code.
fn replay(code: &str, steps: &[Step], mut then: BTreeMap<Account, Standing>) -> Option<Culprit> {
    for step in steps {
        if code == "account_closed" {
            for account in [&step.from, &step.to] {
                if then.get(account)?.is_closed {
                    return Some(step.blames(account));
                }
            }
            continue;
        }
        let units = Balance::from(step.amount);
        if !step.from.is_world() && then.get(&step.from)?.available? < units {
            return Some(step.blames(&step.from));
        }
        then.get_mut(&step.from)?.add(-units);
        then.get_mut(&step.to)?.add(units);
    }
    None
}
