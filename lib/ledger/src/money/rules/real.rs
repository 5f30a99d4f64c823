//! The rules of amounts and totals. Those types call them, so they take only primitives.

/// A payment moves at least one minor unit.
#[inline]
pub fn is_payable(units: u64) -> bool {
    units > 0
}

/// A balance counts towards either the positive or the negative total, so that debts never offset deposits.
#[inline]
pub fn split_by_sign(balance: i128) -> (i128, i128) {
    (balance.max(0), balance.min(0))
}
