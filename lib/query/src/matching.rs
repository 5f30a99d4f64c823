//! Decides whether an entry meets the criteria of a search, apart from its period.

use raftbank_api::{ACCOUNT_METADATA_KEY, SearchQuery};
use raftbank_ledger::{Account, Entry, EntryLine, HoldRef, LineKind, Money, Operation, Outcome, RequestId};

use crate::headline::shares;
use crate::words::{Hits, Words};
use crate::{Moved, headline_amounts, principal_lines};

/// The criteria of a search, and how much of an entry they may be tested against. A match on something that the
/// searcher may not read would confirm a guess about it.
pub struct Matcher<'a> {
    query: &'a SearchQuery,
    words: Words,
    sees: &'a (dyn Fn(&Account) -> bool + Sync),
    is_restricted: bool,
}

impl<'a> Matcher<'a> {
    /// A matcher for a searcher who may read everything.
    pub fn new(query: &'a SearchQuery) -> Self {
        let words = Words::new(&query.text);
        Self { query, words, sees: &|_| true, is_restricted: false }
    }

    /// Restricts it to a searcher who may read only some accounts. A line between other accounts is not tested.
    #[must_use]
    pub fn restricted(self, sees: &'a (dyn Fn(&Account) -> bool + Sync)) -> Self {
        Self { sees, is_restricted: true, ..self }
    }

    /// Whether a row matches.
    pub fn matches_row(&self, row: &Moved) -> bool {
        self.matches(&row.entry, |id| row.related_hold(id))
    }

    /// Whether an entry matches. For `holds`, see [`Entry::for_each_line`].
    pub fn matches<'e>(&self, entry: &'e Entry, holds: impl Fn(&RequestId) -> Option<HoldRef<'e>>) -> bool {
        let request = &entry.request;
        let query = self.query;
        let operation = &request.operation;
        let mut has_metadata = has_pairs(entry, &query.metadata, std::iter::empty);
        let mut has_account = query.account.is_none();
        let mut hits = self.words.hits();
        hits.text(request.id.as_str());
        let look_in_pair = |hits: &mut Hits<'_>, (key, value): (&str, &str)| {
            hits.text(value);
            hits.pair(key, value);
        };
        for pair in request.metadata.iter() {
            look_in_pair(&mut hits, pair);
        }
        if let Some(attestation) = request.attestation() {
            hits.text(attestation.prefix.as_str());
        }
        for account in operation.managed_accounts().chain(entry.refused_refund_parties().map(|(_, account)| account)) {
            if (self.sees)(account) {
                has_account = has_account || self.is_wanted(account);
                hits.text(account.as_str());
            }
        }
        if !self.is_restricted {
            // Also the steps that have no line.
            for id in operation.steps().filter_map(|step| step.related) {
                hits.text(id.as_str());
            }
        }
        let is_amount =
            |money: Money| query.amount.as_ref().is_none_or(|text| money.asset.amount(text) == Ok(money.amount));
        let mut has_amount = query.amount.is_none();
        let has_several = operation.has_steps() || operation.single_kind() == Some(LineKind::Refund);
        let needs_sums = has_several && (!has_amount || self.words.has_amount());
        let mut lines = Vec::new();
        let holds = |id: &RequestId| {
            holds(id).filter(|hold| hold.pending.from.iter().any(|from| self.inherits([from, &hold.pending.to])))
        };
        entry.for_each_line(holds, |line| {
            let accounts = line.accounts();
            if !accounts.into_iter().any(self.sees) {
                return;
            }
            let inherits = self.inherits(accounts);
            has_metadata = has_metadata || inherits && line_has_metadata(entry, &line, &query.metadata);
            has_account = has_account || accounts.into_iter().any(|account| self.is_wanted(account));
            has_amount = has_amount || is_amount(line.amount);
            hits.text(line.memo);
            hits.money(line.amount);
            for account in accounts {
                hits.text(account.as_str());
            }
            for id in line.hold.into_iter().chain(line.refunds) {
                hits.text(id.as_str());
            }
            for pair in inherited(entry, &line).filter(|_| inherits) {
                look_in_pair(&mut hits, pair);
            }
            lines.extend(needs_sums.then_some(line));
        });
        if lines.len() > 1 {
            let drawn = shares(&lines).filter(|lines| lines.len() > 1).flat_map(headline_amounts);
            for total in headline_amounts(&principal_lines(&lines)).into_iter().chain(drawn) {
                has_amount = has_amount || is_amount(total);
                hits.money(total);
            }
        }
        has_metadata && has_account && has_amount && hits.is_complete() && self.has_author(entry)
    }

    /// The work of testing one request, relative to a text of one word.
    pub(crate) fn cost(&self) -> u64 {
        1 + self.words.count() as u64 / 4
    }

    /// The criterion that needs no lookup.
    pub(crate) fn has_author(&self, entry: &Entry) -> bool {
        let by = entry.request.by.as_ref();
        self.query.author.as_ref().is_none_or(|author| by.is_some_and(|by| by.as_str() == author))
    }

    fn is_wanted(&self, account: &Account) -> bool {
        self.query.account.as_deref().is_none_or(|wanted| wanted == account.as_str())
    }

    /// Whether a line between these accounts is matched by what it inherits.
    fn inherits(&self, accounts: [&Account; 2]) -> bool {
        accounts.into_iter().any(self.sees) && accounts.into_iter().any(|account| self.is_wanted(account))
    }
}

/// Whether a request meets every criterion of a search, apart from its period.
pub fn matches_search(row: &Moved, query: &SearchQuery) -> bool {
    Matcher::new(query).matches_row(row)
}

/// Whether a line has all pairs of [`SearchQuery::metadata`], each from its entry or else inherited.
pub fn line_has_metadata(entry: &Entry, line: &EntryLine<'_>, wanted: &[(String, String)]) -> bool {
    has_pairs(entry, wanted, || inherited(entry, line))
}

/// The inherited pairs of [`EntryLine::metadata`]: a request's own value replaces a capture's, and that a hold's.
fn inherited<'a>(entry: &Entry, line: &EntryLine<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let is_replaced = move |at: usize, key: &str| {
        entry.request.metadata.get(key).is_some() || line.inherited().take(at).any(|(nearer, _)| nearer == key)
    };
    line.inherited().enumerate().filter(move |(at, (key, _))| !is_replaced(*at, key)).map(|(_, pair)| pair)
}

fn has_pairs<'a, I: Iterator<Item = (&'a str, &'a str)>>(
    entry: &Entry,
    wanted: &[(String, String)],
    inherited: impl Fn() -> I,
) -> bool {
    wanted.iter().all(|(key, value)| {
        let is_match = |(found_key, found): (&str, &str)| match key.as_str() {
            "" => found.to_lowercase() == value.to_lowercase(),
            key => found_key == key && found == value,
        };
        match key.as_str() {
            ACCOUNT_METADATA_KEY => described_account(entry).is_some_and(|account| account.as_str() == value),
            _ => entry.request.metadata.iter().any(is_match) || inherited().any(is_match),
        }
    })
}

/// The account that an entry opens with metadata.
fn described_account(entry: &Entry) -> Option<&Account> {
    let Operation::Open { account, .. } = &entry.request.operation else { return None };
    (entry.outcome == Outcome::Committed && !entry.request.metadata.is_empty()).then_some(account)
}

/// The entry's own pairs for [`Source::with_metadata`](crate::Source::with_metadata).
pub fn indexed_pairs(entry: &Entry) -> impl Iterator<Item = (&str, &str)> {
    let pairs = entry.request.metadata.iter().flat_map(|(key, value)| [(key, value), ("", value)]);
    pairs.chain(described_account(entry).map(|account| (ACCOUNT_METADATA_KEY, account.as_str())))
}
