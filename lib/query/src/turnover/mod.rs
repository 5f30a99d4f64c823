//! The turnover of a group of accounts: money in and out in a span of value dates.
//!
//! The accounts are taken in batches, and the index is read once for each batch, in key order. That spares a lookup for
//! each account in each segment. Only counterparts need the entries themselves.

mod counterparts;
mod exclusion;
mod groups;

use raftbank_api::{
    ACCOUNT_ROWS_MAX, ApiError, FailKind, NodeReply, Patterns, TURNOVER_ROWS_MAX, TurnoverGroup, TurnoverQuery,
    TurnoverReply, TurnoverSums, When,
};
use raftbank_ledger::{Account, Asset, Balance, Day};

use self::counterparts::Counterparts;
use self::exclusion::Exclusion;
use self::groups::{Flow, Groups};
use crate::balances::opening_balances;
use crate::sink::check_connected;
use crate::span::{Bounds, Span};
use crate::wire::asset_row;
use crate::{Directory, Error, Mention, ReportPrefix, Sink, Source};

/// The fewest accounts of a batch. Each batch costs a seek in every segment.
const BATCH_ACCOUNTS_MIN: usize = 128;

/// Serves one page. `known` supplies the accounts, and the height unless the query has one.
///
/// # Errors
/// See [`Error`].
pub fn turnover(
    source: &impl Source,
    known: &Directory<'_>,
    query: &TurnoverQuery,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let height = query.height.unwrap_or(known.snapshot.height);
    ApiError::unless_reached(known.snapshot.height, height).map_err(Error::Rejected)?;
    let span = Span { from: query.from.map(When::Day), to: Some(When::Day(query.to)) };
    let prefix = ReportPrefix::parse(&query.prefix)?;
    let limit = query.limit.clamp(1, TURNOVER_ROWS_MAX) as usize;
    // One more row shows whether another page follows.
    let bounds = span.bounds(source, height)?;
    let mut scan =
        Scan { source, sink, known, query, prefix, bounds, rows_max: limit + 1, excluded: Exclusion::default() };
    scan.excluded = scan.exclusion()?;
    let mut reply = TurnoverReply::default();
    reply.height = height;
    reply.rows = match query.group {
        TurnoverGroup::Account => scan.by_account()?,
        TurnoverGroup::Day => scan.by_period(Period::Day)?,
        TurnoverGroup::Month => scan.by_period(Period::Month)?,
        TurnoverGroup::Counterpart => scan.by_counterpart()?,
    };
    reply.has_more = reply.rows.len() > limit;
    reply.rows.truncate(limit);
    Ok(NodeReply::Turnover(reply))
}

#[derive(Clone, Copy)]
enum Period {
    Day,
    Month,
}

impl Period {
    /// The first day of the period that has this day.
    fn start(self, day: Day) -> Day {
        match self {
            Self::Day => day,
            Self::Month => Day::of_number(day.number() / 100 * 100 + 1).unwrap_or(day),
        }
    }

    fn key(self, start: Day) -> String {
        let day = start.to_string();
        match self {
            Self::Day => day,
            Self::Month => day[.."2026-11".len()].to_owned(),
        }
    }

    fn parse(self, key: &str) -> Option<Day> {
        match self {
            Self::Day => Day::parse(key),
            Self::Month => Day::parse(&format!("{key}-01")),
        }
    }
}

/// Accounts in name order.
struct Batch<'a> {
    accounts: Vec<&'a Account>,
    assets: Vec<Asset>,
}

struct Scan<'a, S, K> {
    source: &'a S,
    sink: &'a K,
    known: &'a Directory<'a>,
    query: &'a TurnoverQuery,
    prefix: ReportPrefix,
    bounds: Bounds,
    rows_max: usize,
    excluded: Exclusion,
}

impl<S: Source, K: Sink> Scan<'_, S, K> {
    fn exclusion(&self) -> Result<Exclusion, Error> {
        let mut exclusion = Exclusion::new(&self.query.excluded)?;
        let accounts = exclusion.accounts.clone();
        if !accounts.is_empty() {
            let batch = Batch { accounts: accounts.iter().collect(), assets: Vec::new() };
            self.payments(&batch, false, |_, mention| exclusion.add_payment(mention.position))?;
        }
        Ok(exclusion.finish())
    }

    fn by_account(&self) -> Result<Vec<TurnoverSums>, Error> {
        let after = self.query.after.as_ref().map_or("", |(account, _)| account);
        let mut rows = Vec::new();
        self.for_each_batch(after, self.rows_max, |batch| {
            let mut flows = vec![Flow::default(); batch.accounts.len()];
            self.payments(batch, self.excluded.allows_sums(), |at, mention| {
                flows[at].add(&self.excluded.reduce(self.source, batch.accounts[at], mention)?);
                Ok(())
            })?;
            let openings = opening_balances(self.source, &batch.accounts, self.bounds)?;
            for (at, (account, opening)) in batch.accounts.iter().zip(openings).enumerate() {
                if opening != 0 || flows[at] != Flow::default() {
                    rows.push(row(account.to_string(), batch.assets[at], Some(opening), flows[at]));
                }
                if rows.len() == self.rows_max {
                    break;
                }
            }
            Ok(self.rows_max - rows.len())
        })?;
        Ok(rows)
    }

    fn by_period(&self, period: Period) -> Result<Vec<TurnoverSums>, Error> {
        let mut groups = self.groups(|key| period.parse(key))?;
        self.for_each_batch("", ACCOUNT_ROWS_MAX, |batch| {
            self.payments(batch, self.excluded.allows_sums(), |at, mention| {
                let mention = self.excluded.reduce(self.source, batch.accounts[at], mention)?;
                if mention.movements > 0
                    && let Some(flow) = groups.flow(&period.start(mention.day), batch.assets[at])
                {
                    flow.add(&mention);
                }
                Ok(())
            })?;
            Ok(ACCOUNT_ROWS_MAX)
        })?;
        Ok(groups.into_rows().map(|(start, asset, flow)| row(period.key(start), asset, None, flow)).collect())
    }

    fn by_counterpart(&self) -> Result<Vec<TurnoverSums>, Error> {
        let mut groups = self.groups(|key| Account::parse(key).ok())?;
        self.for_each_batch("", ACCOUNT_ROWS_MAX, |batch| {
            let mut counterparts =
                Counterparts::new(self.source, self.sink, &batch.accounts, &self.excluded, &mut groups);
            self.payments(batch, false, |at, mention| counterparts.push(mention.position, at))?;
            counterparts.flush().map(|()| ACCOUNT_ROWS_MAX)
        })?;
        Ok(groups.into_rows().map(|(account, asset, flow)| row(account.to_string(), asset, None, flow)).collect())
    }

    /// The groups of this page. `parse` reads the key of the cursor.
    fn groups<G: Clone + Ord>(&self, parse: impl Fn(&str) -> Option<G>) -> Result<Groups<G>, Error> {
        let invalid = || Error::failed(FailKind::Usage, "bad_cursor", "the cursor does not belong to this report");
        let read = |(key, code): &(String, String)| parse(key).map(|key| (key, code.clone())).ok_or_else(invalid);
        Ok(Groups::new(self.query.after.as_ref().map(read).transpose()?, self.rows_max))
    }

    /// Calls `each` with the report's accounts after a name, at first with `wanted` of them. It returns how many more
    /// it wants.
    fn for_each_batch(
        &self,
        after: &str,
        mut wanted: usize,
        mut each: impl FnMut(&Batch<'_>) -> Result<usize, Error>,
    ) -> Result<(), Error> {
        let of_prefix = self.known.select(&self.prefix.patterns(), after);
        let of_patterns = self.known.select(&self.query.patterns, after);
        let selection = if of_prefix.count() < of_patterns.count() { of_prefix } else { of_patterns };
        let total = selection.count();
        let patterns = Patterns::new(&self.query.patterns);
        let mut rows = selection.rows().filter(|(account, _)| {
            self.prefix.matches(account)
                && patterns.allow(account.as_str())
                && !self.excluded.accounts.contains(*account)
        });
        let mut done = 0;
        while wanted > 0 {
            let (accounts, assets): (Vec<_>, _) =
                rows.by_ref().take(wanted.max(BATCH_ACCOUNTS_MIN)).map(|(name, state)| (name, state.asset)).unzip();
            if accounts.is_empty() {
                break;
            }
            self.sink.send(&NodeReply::Progress { done, total });
            done += accounts.len() as u64;
            wanted = each(&Batch { accounts, assets })?;
        }
        Ok(())
    }

    /// Visits the requests that moved money on the span's days. [`Mention::day`] is their value date.
    fn payments(
        &self,
        batch: &Batch<'_>,
        may_sum: bool,
        mut each: impl FnMut(usize, &Mention) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut visit = |at, mentions: &[Mention], are_dated: bool| {
            for mention in mentions.iter().filter(|each| each.movements > 0 && each.date.is_some() == are_dated) {
                each(at, mention)?;
            }
            check_connected(self.sink)
        };
        let Bounds { start, end, head, .. } = self.bounds;
        if start < end {
            let booked = start..=end - 1;
            self.source.mentions_of_all(&batch.accounts, booked, may_sum, &mut |at, all| visit(at, all, false))?;
        }
        let days = self.query.from.unwrap_or(0)..=self.query.to;
        self.source.dated_mentions_of_all(&batch.accounts, days, 0..=head, may_sum, &mut |at, all| visit(at, all, true))
    }
}

fn row(key: String, asset: Asset, opening: Option<Balance>, flow: Flow) -> TurnoverSums {
    TurnoverSums { key, asset: asset_row(asset), opening, money_in: flow.money_in, money_out: flow.money_out }
}
