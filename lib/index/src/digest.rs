//! Digests of long rows of mentions, which let a statement's totals and chart skip nearly all decoding.
//!
//! A digest is the row again, with runs of similar mentions added up into one. Runs end at the lowest and the highest
//! balance, so a chart keeps its extremes. Every row of postings or of value dates starts with the length of its digest,
//! which is 0 until the flush adds one. The digest starts with the position of the row's last mention.

use raftbank_ledger::{Balance, Day};
use raftbank_query::{Mention, Position};

use crate::{mention, varint};

/// Shorter rows get no digest, so that the indexer spends nothing on ordinary accounts.
pub const ROW_BYTES_MIN: usize = 1_024;
/// The start of a row without a digest.
pub const NONE: u8 = 0;

/// The mentions of a row, added up.
#[derive(Clone, Copy)]
pub struct Digest<'a> {
    pub last: Position,
    pub runs: &'a [u8],
}

/// Splits the digest off a row. The outer `None` means that the row is malformed.
pub fn take<'a>(row: &mut &'a [u8]) -> Option<Option<Digest<'a>>> {
    let length: usize = varint::take(row)?;
    let mut runs = row.split_off(..length)?;
    Some(if length == 0 { None } else { Some(Digest { last: Position(varint::take(&mut runs)?), runs }) })
}

/// Returns `row` with a digest of `mentions`, its encoded tail, unless that would save little or hide a change of terms.
pub fn add(row: &[u8], mentions: &[u8], first: Position) -> Option<Vec<u8>> {
    let mut all = Vec::with_capacity(mentions.len() / 3);
    let mut has_terms = false;
    // The day is not encoded.
    mention::read_all(mentions, first, Day::of(0), |mention, terms| {
        has_terms |= terms.is_some();
        all.push(mention);
    })?;
    let mut digest = Vec::new();
    let mut previous = first;
    varint::put(&mut digest, all.last()?.position.0.into());
    let class = |mention: &Mention| (mention.date.is_some(), mention.is_period_closed);
    for run in all.chunk_by(|one, next| class(one) == class(next)).flat_map(split_at_extremes).filter_map(sum) {
        mention::put(&mut digest, previous, &run, None);
        previous = run.position;
    }
    (!has_terms && digest.len() <= mentions.len() / 4).then(|| {
        let mut digested = Vec::with_capacity(2 + digest.len() + row.len());
        varint::put(&mut digested, digest.len() as u128);
        digested.extend_from_slice(&digest);
        digested.extend_from_slice(&row[size_of_val(&NONE)..]);
        digested
    })
}

/// Splits after the movements that lead to the lowest and to the highest balance.
fn split_at_extremes(mentions: &[Mention]) -> [&[Mention]; 3] {
    let mut balance = 0;
    let mut low = (Balance::MAX, 0);
    let mut high = (Balance::MIN, 0);
    for (count, mention) in (1..).zip(mentions).filter(|(_, mention)| mention.movements > 0) {
        balance += mention.change;
        low = low.min((balance, count));
        high = high.max((balance, count));
    }
    let first = low.1.min(high.1);
    let second = low.1.max(high.1);
    [&mentions[..first], &mentions[first..second], &mentions[second..]]
}

fn sum(run: &[Mention]) -> Option<Mention> {
    run.iter().copied().reduce(|sum, next| Mention {
        change: sum.change + next.change,
        money_in: sum.money_in + next.money_in,
        lines: sum.lines + next.lines,
        movements: sum.movements + next.movements,
        ..sum
    })
}
