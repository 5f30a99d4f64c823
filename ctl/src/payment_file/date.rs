//! Value dates as spreadsheets write them: `2026-11-30`, `30.11.2026`, `11/30/26`, `30 Nov 2026`.

use raftbank_api::When;
use raftbank_client::{Calendar, when};
use raftbank_ledger::Day;
use raftbank_os::zone::utc_offset_s;

use super::amount::is_digits;
use super::options::{DateOrder, name};
use super::quoted;
use crate::failure::Failure;

pub const ORDERS: [DateOrder; 3] = [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd];

const UTC_SUFFIXES: [&str; 7] = ["Z", "+00:00", "+0000", "+00", "+0000 UTC", "UTC", "GMT"];

const MONTHS: &str = "january february march april may june july august september october november december";

/// Parses a date in a file that may have any of these orders.
pub fn read(text: &str, orders: &[DateOrder]) -> Result<Day, Failure> {
    choose(text, orders, is_possible)
}

/// The only reading that is possible.
fn choose(text: &str, orders: &[DateOrder], is_possible: fn(Day) -> bool) -> Result<Day, Failure> {
    let mut days: Vec<(DateOrder, Day)> =
        orders.iter().filter_map(|order| Some((*order, day(text, *order)?))).collect();
    // If every reading is impossible, the first one provides the error.
    if days.iter().any(|(_, day)| is_possible(*day)) {
        days.retain(|(_, day)| is_possible(*day));
    } else {
        days.truncate(1);
    }
    days.dedup_by_key(|(_, day)| *day);
    match days[..] {
        [] => Err(malformed(text, orders)),
        [(_, day)] => when::day(&day.to_string()).map_err(|why| Failure::usage("bad_date", why)),
        _ => {
            let readings: Vec<String> = days.iter().map(|(_, day)| day.to_string()).collect();
            let flags = days.iter().map(|(order, day)| format!("for {day}: --date-order {}", name(order)));
            let message = format!(
                "the date {} can be {}, and no other row shows the order of day and month",
                quoted(text),
                readings.join(" or ")
            );
            Err(Failure::usage("bad_date", message).hint(flags.collect::<Vec<_>>().join("; ")))
        }
    }
}

/// The cell is a day in this order, and one that the ledger accepts.
pub fn fits(text: &str, order: DateOrder) -> bool {
    day(text, order).is_some_and(is_possible)
}

/// The cell has a time, and says that it is in UTC.
pub fn is_in_utc(text: &str) -> bool {
    text.contains(':') && UTC_SUFFIXES.iter().any(|suffix| text.ends_with(suffix))
}

/// Refuses a time in UTC that falls on another day in the ledger's zone than the `day` that was read from it.
///
/// Converting it would be a guess: exports also write a plain date as midnight in UTC.
pub fn check_day(text: &str, day: Day, zone: &str) -> Result<(), Failure> {
    if !is_in_utc(text) {
        return Ok(());
    }
    let invalid = || Failure::usage("bad_date", format!("{} has a malformed time", quoted(text)));
    let time_ms = utc_time_ms(text, day).ok_or_else(invalid)?;
    let local = Day::local(time_ms, utc_offset_s(zone, time_ms).unwrap_or(0));
    if local == day {
        return Ok(());
    }
    let message = format!("{} is on {day} in UTC, but on {local} in the ledger's time zone {zone}", quoted(text));
    let hint = format!("write the day that you mean, such as {local}, or export the file with times in {zone}");
    Err(Failure::usage("bad_date", message).hint(hint))
}

/// The start of the minute in the cell. Seconds cannot change the day.
fn utc_time_ms(text: &str, day: Day) -> Option<u64> {
    let (hours, rest) = text[without_time(text)?.len() + 1..].split_once(':')?;
    let hours = hours.parse::<u64>().ok().filter(|hours| *hours < 24)?;
    let minutes = rest.get(..2)?.parse::<u64>().ok().filter(|minutes| *minutes < 60)?;
    let Ok(When::Time(midnight_ms)) = Calendar::default().in_blocks(When::Day(day.number()), true) else { return None };
    Some(midnight_ms + (hours * 60 + minutes) * 60_000)
}

fn is_possible(day: Day) -> bool {
    day <= when::today() || when::day(&day.to_string()).is_ok()
}

/// The day in this order. A leading four-digit year or a month's name means the same in every order.
fn day(text: &str, order: DateOrder) -> Option<Day> {
    let text = without_time(text)?;
    if text.len() == 8 && is_digits(text) {
        return Day::of_number(text.parse().ok()?).filter(|day| day.parts().0 < 2100);
    }
    let mut parts = text.split(['-', '/', '.', ',', ' ']).filter(|part| !part.is_empty());
    let a = parts.next()?;
    let b = parts.next()?;
    let c = parts.next()?;
    let (year, month, day) = match order {
        _ if parts.next().is_some() => return None,
        _ if a.len() == 4 && is_digits(a) => (a, b, c),
        _ if !is_digits(a) => (c, a, b),
        DateOrder::Ymd if c.len() < 4 && is_digits(b) => (a, b, c),
        _ if !is_digits(b) => (c, b, a),
        DateOrder::Dmy => (c, b, a),
        DateOrder::Mdy => (c, a, b),
        DateOrder::Ymd => return None,
    };
    let number = |text: &str, digits_max| {
        if is_digits(text) && text.len() <= digits_max { text.parse::<u32>().ok() } else { None }
    };
    let year = match (year.len(), number(year, 4)?) {
        // The pivot of POSIX strptime.
        (2, year @ 69..) => 1900 + year,
        (2, year) => 2000 + year,
        (_, year) => year,
    };
    Day::new(year, number(month, 2).or_else(|| month_named(month))?, number(day, 2)?)
}

fn month_named(text: &str) -> Option<u32> {
    let text = text.to_ascii_lowercase();
    (1..).zip(MONTHS.split(' ')).find(|(_, name)| text.len() >= 3 && name.starts_with(&text)).map(|(number, _)| number)
}

/// Drops a time of day. Returns `None` for an offset from UTC, because the local day may differ from the ledger's.
fn without_time(text: &str) -> Option<&str> {
    let Some((before, _)) = text.split_once(':') else { return Some(text) };
    let (date, time) = text.split_at(before.rfind([' ', 'T'])?);
    let time = UTC_SUFFIXES.iter().chain(&["AM", "PM"]).find_map(|suffix| time.strip_suffix(suffix)).unwrap_or(time);
    time[1..].trim_end().split([':', '.']).all(is_digits).then_some(date)
}

fn malformed(text: &str, orders: &[DateOrder]) -> Failure {
    let why = match orders {
        _ if without_time(text).is_none() => "has a time zone or a malformed time".to_owned(),
        _ if text.len() == 5 && is_digits(text) => "is a spreadsheet's serial number, not a date".to_owned(),
        [order] if ORDERS.iter().any(|other| day(text, *other).is_some()) => {
            format!("is not a valid date in the order {}", name(order))
        }
        _ => "is not a valid date in 1970 or later".to_owned(),
    };
    Failure::usage("bad_date", format!("{} {why}; write it like 2026-11-30", quoted(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_that_the_ledger_would_refuse_is_not_a_reading() {
        let in_2024 = |text| choose(text, &ORDERS, |day| day.parts().0 <= 2025).ok().map(|day| day.to_string());
        assert_eq!(in_2024("24.12.26").as_deref(), Some("2024-12-26"));
        assert_eq!(in_2024("26.12.24").as_deref(), Some("2024-12-26"));
        assert_eq!(in_2024("24.12.23"), None, "both readings are possible");
    }

    #[test]
    fn day_too_far_ahead_fits_no_order() {
        let year = when::today().parts().0;
        assert!(fits(&format!("24.12.{year}"), DateOrder::Dmy));
        assert!(!fits(&format!("24.12.{}", year + 3), DateOrder::Dmy));
    }
}
