//! Warnings about dates that are probably not what the user expects.

use raftbank_client::Calendar;
use raftbank_client::ledger::Day;

const HOUR_MS: u64 = 3_600_000;

/// Warns of a block height that reads as a year, a month or a day of this century, such as `2026` or `202612`.
pub fn height_warning(text: &str) -> Option<String> {
    let text = text.trim();
    let number: u32 = text.parse().ok()?;
    let days_of = |year: u32, first_month: u32, last_month: u32| {
        if !(2000..2100).contains(&year) {
            return None;
        }
        let first = Day::new(year, first_month, 1)?;
        let last = (28..=31).rev().find_map(|day| Day::new(year, last_month, day))?;
        Some(format!("write its first or last day: {first} or {last}"))
    };
    let month = |year: u32, month: u32| days_of(year, month, month);
    let advice = match text.len() {
        4 => format!("year, {}", days_of(number, 1, 12)?),
        6 => {
            format!("month, {}", month(number / 100, number % 100).or_else(|| month(number % 10_000, number / 10_000))?)
        }
        8 => format!("day, write {}", Day::of_number(number).filter(|day| (2000..2100).contains(&day.parts().0))?),
        _ => return None,
    };
    Some(format!("{text} is read as a block height. If you mean the {advice}"))
}

/// Warns if the ledger's date is in the future. A node warns of that in its reply to a single write; batches and reports
/// have only the calendar and this machine's clock to go by.
pub fn future_date_warning(calendar: &Calendar, now_ms: u64) -> Option<String> {
    // Around midnight, a small difference between two clocks is enough to give two dates.
    let soon_ms = now_ms + HOUR_MS;
    let today = calendar.today();
    // If the local day is closed, the ledger uses the day in UTC.
    if today <= calendar.day_of(soon_ms).max(Day::of(soon_ms)) {
        return None;
    }
    Some(format!(
        "ledger time is ahead of the clock, so payments get a future date: without a value date, they are dated \
         {today}. Tell the operator (runbook.md, Ledger time is in the future)"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn height_that_reads_as_a_date_gets_that_date_suggested() {
        for (text, date) in
            [("2026", "2026-12-31"), ("202802", "2028-02-29"), ("092026", "2026-09-30"), ("20261231", "2026-12-31")]
        {
            assert!(height_warning(text).expect("a warning").ends_with(date), "{text}");
        }
        for text in ["12", "1999", "2100", "02026", "002026", "202613", "20261331", "2026-12-31", "-7d", ""] {
            assert_eq!(height_warning(text), None, "{text}");
        }
    }
}
