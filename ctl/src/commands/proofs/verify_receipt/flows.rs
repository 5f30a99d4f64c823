//! What the movements of one request add up to.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Asset, Balance, LineKind, MovementRecord};

/// A movement whose amount can be added to and subtracted from.
#[derive(Clone, Copy, Debug)]
pub struct Flow<'a> {
    pub kind: LineKind,
    pub from: &'a str,
    pub to: &'a str,
    pub asset: Asset,
    pub units: Balance,
}

impl<'a> From<&'a MovementRecord> for Flow<'a> {
    fn from(MovementRecord { kind, leg, .. }: &'a MovementRecord) -> Self {
        let asset = leg.amount.asset;
        let units = leg.amount.amount.get().into();
        Self { kind: *kind, from: leg.from.as_str(), to: leg.to.as_str(), asset, units }
    }
}

/// The movements of the wanted kinds.
pub fn of_kind(movements: &[MovementRecord], is_wanted: fn(LineKind) -> bool) -> Vec<Flow<'_>> {
    movements.iter().filter(|movement| is_wanted(movement.kind)).map(Flow::from).collect()
}

/// The holds that these movements create or adjust and do not end, with what is left of each payer's part.
pub fn still_held(movements: &[MovementRecord]) -> Vec<Flow<'_>> {
    let mut holds = BTreeMap::new();
    for movement in movements {
        let flow = Flow::from(movement);
        let id = (movement.hold.as_ref(), flow.from);
        match flow.kind {
            LineKind::Hold | LineKind::Adjust => _ = holds.insert(id, flow),
            LineKind::Capture | LineKind::Void => _ = holds.remove(&id),
            LineKind::PartialCapture => _ = holds.entry(id).and_modify(|held| held.units -= flow.units),
            _ => {}
        }
    }
    holds.into_values().filter(|held| held.units > 0).collect()
}

/// By how much these payments change each account's balance.
pub fn net_changes<'a>(payments: &[Flow<'a>]) -> BTreeMap<&'a str, (Asset, Balance)> {
    let mut changes = BTreeMap::<&str, (Asset, Balance)>::new();
    for each in payments {
        changes.entry(each.from).or_insert((each.asset, 0)).1 -= each.units;
        changes.entry(each.to).or_insert((each.asset, 0)).1 += each.units;
    }
    changes
}

/// The accounts that are the payer of one payment and the payee of another.
pub fn paying_and_paid<'a>(payments: &[Flow<'a>]) -> BTreeSet<&'a str> {
    let payers: BTreeSet<_> = payments.iter().map(|each| each.from).collect();
    payments.iter().map(|each| each.to).filter(|payee| payers.contains(payee)).collect()
}
