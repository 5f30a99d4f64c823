//! Frozen accounts and the closed period. Both are values under reserved keys, so the state root, snapshots and `get`
//! cover them, and an account's leaf and balance proofs stay as they were released.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::day::Day;
use crate::names::Account;

/// Followed by an account's name, the key whose value is [`FROZEN`] while the account is frozen. Values are never
/// removed, so unfreezing leaves an empty one.
pub const FROZEN_PREFIX: &[u8] = b"raftbank/frozen/";
/// The value for a frozen account.
pub const FROZEN: &[u8] = b"1";
/// The key of the last closed day, as `YYYY-MM-DD`. Absent or empty if no day is closed.
pub const PERIOD_KEY: &[u8] = b"raftbank/period";

/// The key that says whether an account is frozen.
pub fn frozen_key(account: &Account) -> Vec<u8> {
    [FROZEN_PREFIX, account.as_str().as_bytes()].concat()
}

/// Reads the value under [`PERIOD_KEY`].
pub fn closed_through(value: &[u8]) -> Option<Day> {
    Day::parse(std::str::from_utf8(value).ok()?)
}

/// The frozen accounts and the closed period, decoded for execution.
#[derive(Clone, Debug, Default)]
pub(crate) struct Controls {
    pub frozen: BTreeSet<Account>,
    pub closed_through: Option<Day>,
}

/// A block's changes to the [`Controls`].
#[derive(Clone, Debug, Default)]
pub(crate) struct ControlChanges {
    pub frozen: BTreeMap<Account, bool>,
    pub closed_through: Option<Option<Day>>,
}

impl Controls {
    pub fn of(values: &BTreeMap<Vec<u8>, Vec<u8>>) -> Self {
        let rows = values.range::<[u8], _>((Bound::Included(FROZEN_PREFIX), Bound::Unbounded));
        let names = rows.map_while(|(key, value)| Some((key.strip_prefix(FROZEN_PREFIX)?, value)));
        let account = |name| Account::parse(std::str::from_utf8(name).ok()?).ok();
        Self {
            frozen: names.filter(|(_, value)| *value == FROZEN).filter_map(|(name, _)| account(name)).collect(),
            closed_through: values.get(PERIOD_KEY).and_then(|value| closed_through(value)),
        }
    }

    pub fn adopt(&mut self, changes: &ControlChanges) {
        for (account, is_frozen) in &changes.frozen {
            if *is_frozen {
                self.frozen.insert(account.clone())
            } else {
                self.frozen.remove(account)
            };
        }
        self.closed_through = changes.closed_through.unwrap_or(self.closed_through);
    }
}
