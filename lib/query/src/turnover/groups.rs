//! Sums by group and asset, of which only one page is kept.

use std::collections::BTreeMap;

use raftbank_ledger::{Asset, Balance};

use crate::Mention;

/// Money in and money out, both positive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    pub money_in: Balance,
    pub money_out: Balance,
}

impl Flow {
    #[inline]
    pub fn add(&mut self, mention: &Mention) {
        self.money_in += mention.money_in;
        self.money_out += mention.money_in - mention.change;
    }
}

/// The first groups after a cursor, in whatever order their payments come. Once it is full its last group only moves
/// forward, so a group that was dropped never returns with a partial sum.
pub struct Groups<G> {
    /// A group and an asset code.
    after: Option<(G, String)>,
    rows_max: usize,
    rows: BTreeMap<(G, Asset), Flow>,
}

impl<G: Clone + Ord> Groups<G> {
    pub fn new(after: Option<(G, String)>, rows_max: usize) -> Self {
        Self { after, rows_max, rows: BTreeMap::new() }
    }

    /// The sums of a group, unless it belongs to another page.
    pub fn flow(&mut self, group: &G, asset: Asset) -> Option<&mut Flow> {
        if self.after.as_ref().is_some_and(|(after, code)| (group, asset.code()) <= (after, code.as_str())) {
            return None;
        }
        let key = (group.clone(), asset);
        if self.rows.len() == self.rows_max && !self.rows.contains_key(&key) {
            self.rows.last_entry().filter(|last| key < *last.key())?.remove();
        }
        Some(self.rows.entry(key).or_default())
    }

    pub fn into_rows(self) -> impl Iterator<Item = (G, Asset, Flow)> {
        self.rows.into_iter().map(|((group, asset), flow)| (group, asset, flow))
    }
}
