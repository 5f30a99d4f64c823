//! A request's effect on one account, and its encoding in the rows of postings and of value dates.
//!
//! All numbers are varints: the distance from the previous position, the change, and the number of lines with three
//! flags. Then come the value date, the account's terms, and for several lines their money in and number of movements.

use raftbank_ledger::{AccountState, Balance, BookedLine, Day};
use raftbank_query::{Mention, Position};

use crate::varint;

const HAS_TERMS: u32 = 1;
const HAS_DATE: u32 = 2;
const IS_PERIOD_CLOSED: u32 = 4;
const FLAG_BITS: u32 = 3;

/// Calls `each` with the slots that the lines of one entry name, each once, and their mentions. `blank` has the
/// position, the dates and the outcome.
#[inline]
pub fn of_lines(lines: &[BookedLine], blank: Mention, mut each: impl FnMut(u32, &Mention)) {
    let blank = Mention { lines: 0, ..blank };
    let with_line = |mention: &Mention, change: Balance| Mention {
        change: mention.change + change,
        money_in: mention.money_in + change.max(0),
        lines: mention.lines + 1,
        movements: mention.movements + u32::from(change != 0),
        ..*mention
    };
    if let [line] = lines {
        return sides(line, |slot, change| each(slot, &with_line(&blank, change)));
    }
    let mut named: Vec<(u32, Mention)> = Vec::with_capacity(2 * lines.len());
    for line in lines {
        sides(line, |slot, change| match named.iter_mut().find(|(other, _)| *other == slot) {
            Some((_, mention)) => *mention = with_line(mention, change),
            None => named.push((slot, with_line(&blank, change))),
        });
    }
    for (slot, mention) in &named {
        each(*slot, mention);
    }
}

/// Calls `each` with the one or two slots of a line, and their changes.
#[inline]
fn sides(&BookedLine { from, to, moved, .. }: &BookedLine, mut each: impl FnMut(u32, Balance)) {
    if from == to {
        return each(from, 0);
    }
    each(from, -Balance::from(moved));
    each(to, moved.into());
}

/// Appends a mention, apart from its day, which the row knows. `terms` are the account's asset, overdraft and closure
/// after the block, if they may have changed.
#[inline]
pub fn put(out: &mut Vec<u8>, previous: Position, mention: &Mention, terms: Option<AccountState>) {
    varint::put(out, (mention.position.0 - previous.0).into());
    varint::put_signed(out, mention.change);
    let flag = |is_set: bool, bit: u32| if is_set { bit } else { 0 };
    let flags = flag(terms.is_some(), HAS_TERMS)
        | flag(mention.date.is_some(), HAS_DATE)
        | flag(mention.is_period_closed, IS_PERIOD_CLOSED);
    varint::put(out, (mention.lines << FLAG_BITS | flags).into());
    if let Some(date) = mention.date {
        varint::put(out, date.number().into());
    }
    if terms.is_some() {
        put_state(out, terms);
    }
    if mention.lines > 1 {
        varint::put_signed(out, mention.money_in);
        varint::put(out, mention.movements.into());
    }
}

/// Decodes the rest of a row whose key ends with `position`. Returns `None` if it is malformed.
#[inline]
pub fn read_all(
    mut input: &[u8],
    mut position: Position,
    day: Day,
    mut each: impl FnMut(Mention, Option<AccountState>),
) -> Option<()> {
    // Validating a date costs as much as the rest of a mention, and neighbours tend to share theirs.
    let mut last_date = day;
    while !input.is_empty() {
        position.0 = position.0.checked_add(varint::take(&mut input)?)?;
        let change = varint::take_signed(&mut input)?;
        let flags = varint::take::<u32>(&mut input)?;
        let mut date = None;
        if flags & HAS_DATE != 0 {
            let number = varint::take(&mut input)?;
            if number != last_date.number() {
                last_date = Day::of_number(number)?;
            }
            date = Some(last_date);
        }
        let terms = if flags & HAS_TERMS == 0 { None } else { take_state(&mut input)? };
        let lines = flags >> FLAG_BITS;
        let is_period_closed = flags & IS_PERIOD_CLOSED != 0;
        let (money_in, movements): (Balance, u32) = match lines {
            0 | 1 => (change.max(0), u32::from(change != 0)),
            _ => (varint::take_signed(&mut input)?, varint::take(&mut input)?),
        };
        each(Mention { position, day, date, change, money_in, lines, movements, is_period_closed }, terms);
    }
    Some(())
}

pub fn put_state(out: &mut Vec<u8>, state: Option<AccountState>) {
    let bytes = state.map(|state| state.encode()).unwrap_or_default();
    varint::put(out, bytes.len() as u128);
    out.extend_from_slice(&bytes);
}

pub fn take_state(input: &mut &[u8]) -> Option<Option<AccountState>> {
    match varint::take(input)? {
        0 => Some(None),
        length => AccountState::decode(input.split_off(..length)?).ok().map(Some),
    }
}
