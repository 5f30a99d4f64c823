//! Sums of the balances under a prefix.

use raftbank_ledger::Total;

use crate::{ReportPrefix, TotalsAt};

bodies! {
    /// The accounts of one asset under a prefix.
    struct TotalBody {
        /// How many there are, including empty and closed ones.
        accounts: u64,
        /// The sum of the balances above zero.
        positive: String,
        /// The sum of the balances below zero.
        negative: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
    }

    /// The sums of the balances under a prefix.
    struct TotalsBody {
        /// The prefix.
        prefix: String,
        /// Height of the last block that counts.
        height: u64,
        /// One for each asset that has such an account, sorted by asset code.
        totals: Vec<TotalBody>,
        ;
        /// The value date of the balances, if one was asked for. A future date is replaced by today.
        date: String,
    }
}

impl From<&Total> for TotalBody {
    fn from(&Total { asset, accounts, positive, negative }: &Total) -> Self {
        Self { accounts, positive: asset.show(positive), negative: asset.show(negative), asset: super::code(asset) }
    }
}

impl TotalsBody {
    /// Builds the body of totals that were read, not attested.
    pub fn new(prefix: &ReportPrefix, TotalsAt { height, date, totals }: &TotalsAt) -> Self {
        let totals = totals.rows().iter().map(Into::into).collect();
        let date = date.map(|day| day.to_string());
        Self { prefix: prefix.to_string(), height: *height, totals, date }
    }
}
