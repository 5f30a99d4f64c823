//! Paginated account listing.

use std::collections::{BTreeSet, BinaryHeap};

use serde::{Deserialize, Serialize};

/// Maximum number of rows in a page or stream message: about 1.2 MB with the longest names.
pub const ACCOUNT_ROWS_MAX: usize = 10_000;

/// Selects the accounts of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountQuery {
    /// Only names that sort after this one.
    pub after: String,
    /// Only names that contain this, in any case.
    pub contains: String,
    /// Only names that match one of these: a name, or a prefix followed by `*`. Empty means all.
    pub patterns: Vec<String>,
    /// Only accounts with such a balance.
    pub balances: BalanceRange,
    /// Maximum number of rows to return. Capped at [`ACCOUNT_ROWS_MAX`].
    pub limit: u32,
    /// Count all further matches of `contains` and `balances`, which takes a pass over the accounts.
    pub counts_rest: bool,
    /// Also sum the matching accounts of all pages.
    pub with_totals: bool,
}

/// Inclusive bounds on a balance in any asset, in units of the last of [`BalanceRange::DECIMALS`] decimals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceRange {
    /// The lowest balance.
    pub min: Option<i128>,
    /// The highest balance.
    pub max: Option<i128>,
}

impl BalanceRange {
    /// The most decimals that an asset can have.
    pub const DECIMALS: u8 = 18;

    /// Whether it includes a balance in the minor units of an asset with so many decimals.
    pub fn includes(self, balance: i128, decimals: u8) -> bool {
        let scaled = || balance.saturating_mul(10_i128.pow(Self::DECIMALS.saturating_sub(decimals).into()));
        self.min.is_none_or(|min| min <= scaled()) && self.max.is_none_or(|max| scaled() <= max)
    }
}

/// The response to an [`AccountQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountPageReply {
    /// The height at which the balances were read.
    pub height: u64,
    /// Names and encoded states, in name order. Includes `world` accounts that were never used.
    pub accounts: Vec<(String, Vec<u8>)>,
    /// How many more accounts match. It may be too low, but not 0, unless the query has `counts_rest`.
    pub more: u64,
    /// For each asset, an encoded account state whose balance is the sum over all accounts, matching or not.
    pub sums: Vec<Vec<u8>>,
    /// The totals that the query asks for, canonically encoded as in an attestation.
    pub totals: Option<Vec<u8>>,
}

impl AccountQuery {
    /// Picks the page out of `rows`, which may come in any order, in one pass. Also returns how many more match.
    pub fn select<'a, T>(&self, rows: impl Iterator<Item = (&'a str, T)>) -> (Vec<(&'a str, T)>, u64) {
        let limit = self.rows_max();
        let patterns = Patterns::new(&self.patterns);
        // The heap's top is the last name of the page so far, with its slot in `values`.
        let mut names = BinaryHeap::new();
        let mut values = Vec::new();
        let mut more = 0;
        let matches = |name: &str| name > self.after.as_str() && self.is_part_of(name) && patterns.allow(name);
        for (name, value) in rows.filter(|(name, _)| matches(name)) {
            if values.len() < limit {
                names.push((name, values.len()));
                values.push((name, value));
                continue;
            }
            more += 1;
            if let Some(mut last) = names.peek_mut().filter(|last| name < last.0) {
                values[last.1] = (name, value);
                last.0 = name;
            }
        }
        values.sort_unstable_by_key(|(name, _)| *name);
        (values, more)
    }

    /// The limit with its cap.
    pub fn rows_max(&self) -> usize {
        ACCOUNT_ROWS_MAX.min(self.limit as usize)
    }

    /// Whether a name has [`AccountQuery::contains`].
    pub fn is_part_of(&self, name: &str) -> bool {
        let part = self.contains.as_bytes();
        part.is_empty() || name.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part))
    }
}

/// [`AccountQuery::patterns`], indexed so that the cost of a page does not grow with their number.
#[derive(Debug, Default)]
pub struct Patterns<'a> {
    names: BTreeSet<&'a str>,
    prefixes: BTreeSet<&'a str>,
    prefix_lengths: BTreeSet<usize>,
}

impl<'a> Patterns<'a> {
    /// Indexes them.
    pub fn new(patterns: &'a [String]) -> Self {
        let mut all = Self::default();
        for pattern in patterns {
            if let Some(prefix) = pattern.strip_suffix('*') {
                all.prefixes.insert(prefix);
                all.prefix_lengths.insert(prefix.len());
            } else {
                all.names.insert(pattern);
            }
        }
        all
    }

    /// Whether a name matches one of them, or there are none.
    pub fn allow(&self, name: &str) -> bool {
        let has_prefix = |length: &usize| name.get(..*length).is_some_and(|prefix| self.prefixes.contains(prefix));
        (self.names.is_empty() && self.prefixes.is_empty())
            || self.names.contains(name)
            || self.prefix_lengths.range(..=name.len()).any(has_prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 7] = ["shop:b", "zoe", "Alice", "shop:a", "bob", "shop", "alice"];

    fn page(query: &AccountQuery) -> (Vec<&'static str>, u64) {
        let (rows, more) = query.select(NAMES.into_iter().map(|name| (name, name.to_uppercase())));
        assert!(rows.iter().all(|(name, value)| name.to_uppercase() == *value));
        (rows.into_iter().map(|(name, _)| name).collect(), more)
    }

    #[test]
    fn pages_of_any_size_cover_all_names_in_order() {
        let mut sorted = NAMES;
        sorted.sort_unstable();
        for limit in 1..=8 {
            let mut query = AccountQuery { limit, ..AccountQuery::default() };
            let mut seen = Vec::new();
            while seen.len() < NAMES.len() {
                let (names, more) = page(&query);
                query.after = names[names.len() - 1].to_owned();
                seen.extend(names);
                assert_eq!(more, (NAMES.len() - seen.len()) as u64);
            }
            assert_eq!(seen, sorted);
        }
        assert_eq!(page(&AccountQuery::default()), (vec![], 7));
    }

    #[test]
    fn search_ignores_case_and_patterns_do_not() {
        let all = AccountQuery { limit: 10, ..AccountQuery::default() };
        assert_eq!(page(&AccountQuery { contains: "ALI".into(), ..all.clone() }).0, ["Alice", "alice"]);
        let patterns = vec!["alice".into(), "shop:*".into()];
        assert_eq!(page(&AccountQuery { patterns, ..all.clone() }).0, ["alice", "shop:a", "shop:b"]);
        assert_eq!(page(&AccountQuery { patterns: vec!["*".into()], ..all }).0.len(), 7);
    }
}
