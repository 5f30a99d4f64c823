//! Numbers that were given as a block height but meant as a date or a time.

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::Day;

/// Unix times from 2001 to 2099. The first one, 10^9, is more likely meant as "no limit".
const UNIX_SECONDS: std::ops::Range<u64> = 1_000_000_001..4_102_444_800;

/// Refuses a height beyond `head` that reads as a date or a Unix time. Other large numbers are left to the caller: at the
/// end of a range they mean "up to the head".
///
/// # Errors
/// `bad_range`.
pub fn check_height(height: u64, head: u64) -> Result<(), ApiError> {
    let Some(advice) = mistaken_height(height, head) else { return Ok(()) };
    let message = format!("{height} is read as a block height, and the chain ends at block {head}; {advice}");
    Err(ApiError::new(FailKind::Usage, "bad_range", message))
}

/// Advice on the right syntax, if a height beyond `head` reads as a date or a Unix time.
pub fn mistaken_height(height: u64, head: u64) -> Option<String> {
    // A client that follows the chain requests the next block.
    if height <= head.saturating_add(1) {
        return None;
    }
    // Short forms match many numbers, so one near the head is more likely the end of a page.
    let short = || short_date(height).filter(|_| height / 2 > head);
    let advice = |(meaning, text)| format!("if you mean {meaning}, write {text}");
    let date = |text| ("a date", text);
    let time = |text| ("a time", text);
    let found = day(height).map(|day| date(day.to_string()));
    found
        .or_else(|| unix_time(height).or_else(|| compact_time(height)).map(time))
        .or_else(|| short().map(date))
        .or_else(|| has_no_such_day(height).then(|| date("it as YYYY-MM-DD; this month has no such day".to_owned())))
        .map(advice)
}

/// `YYYYMMDD`.
fn day(number: u64) -> Option<Day> {
    Day::of_number(u32::try_from(number).ok()?).filter(|day| day.parts().0 < 2200)
}

/// A typo such as `20261131`.
fn has_no_such_day(number: u64) -> bool {
    (29..=31).contains(&(number % 100)) && day(number / 100 * 100 + 1).is_some()
}

/// In seconds, milliseconds, microseconds or nanoseconds.
fn unix_time(number: u64) -> Option<String> {
    let is_time = |seconds: &u64| UNIX_SECONDS.contains(seconds) && number != u64::from(i32::MAX.unsigned_abs());
    let seconds = [1, 1_000, 1_000_000, 1_000_000_000].map(|unit| number / unit).into_iter().find(is_time)?;
    let hour = seconds / 3_600 % 24;
    let minute = seconds / 60 % 60;
    let second = seconds % 60;
    Some(format!("{}T{hour:02}:{minute:02}:{second:02}Z", Day::of(seconds * 1_000)))
}

/// `YYYYMMDDhhmm` or `YYYYMMDDhhmmss`.
fn compact_time(number: u64) -> Option<String> {
    [number, number.saturating_mul(100)].into_iter().find_map(|number| {
        let date = day(number / 1_000_000)?;
        let hour = number / 10_000 % 100;
        let minute = number / 100 % 100;
        let second = number % 100;
        (hour < 24 && minute < 60 && second < 60).then(|| format!("{date}T{hour:02}:{minute:02}:{second:02}"))
    })
}

/// `DDMMYYYY`, `MMDDYYYY`, `YYYYMM` or `YYMMDD`, in this century.
fn short_date(number: u64) -> Option<String> {
    let number = u32::try_from(number).ok()?;
    let new = |year, month, day| (2000..2100).contains(&year).then(|| Day::new(year, month, day)).flatten();
    let first = number / 1_000_000;
    let second = number / 10_000 % 100;
    let year = number % 10_000;
    let found = (new(year, second, first).or_else(|| new(year, first, second)))
        .or_else(|| new(number / 100, number % 100, 1))
        .or_else(|| new(2000 + number / 10_000, number / 100 % 100, number % 100).filter(|_| number >= 100_000));
    found.map(|day| format!("it as YYYY-MM-DD, such as {day}"))
}

#[cfg(test)]
mod tests {
    use super::mistaken_height;

    #[test]
    fn dates_and_unix_times_beyond_the_head_are_recognised() {
        for (height, meant) in [
            (20_261_031, "write 2026-10-31"),
            (1_796_061_600, "write 2026-11-30T18:00:00Z"),
            (1_796_061_600_123, "write 2026-11-30T18:00:00Z"),
            (1_796_061_600_123_456, "write 2026-11-30T18:00:00Z"),
            (1_796_061_600_123_456_789, "write 2026-11-30T18:00:00Z"),
            (202_610_310_928, "write 2026-10-31T09:28:00"),
            (20_261_031_092_805, "write 2026-10-31T09:28:05"),
            (31_102_026, "such as 2026-10-31"),
            (10_312_026, "such as 2026-10-31"),
            (1_112_026, "such as 2026-11-01"),
            (20_261_131, "no such day"),
            (202_610, "such as 2026-10-01"),
            (261_031, "such as 2026-10-31"),
        ] {
            let advice = mistaken_height(height, 50).unwrap_or_default();
            assert!(advice.ends_with(meant), "{height}: {advice}");
            assert_eq!([mistaken_height(height, height), mistaken_height(height, height - 1)], [None, None]);
        }
    }

    #[test]
    fn number_of_any_size_can_be_examined() {
        assert_eq!(mistaken_height(744_744_311, 50), None);
        let heights = std::iter::successors(Some(52_u64), |height| height.checked_add(height / 997 + 1));
        assert!(heights.filter_map(|height| mistaken_height(height, 50)).all(|advice| advice.starts_with("if you")));
    }

    #[test]
    fn numbers_that_mean_no_limit_or_the_end_of_a_page_stay_heights() {
        let powers = (2..20).flat_map(|power| [10_u64.pow(power), 10_u64.pow(power) - 1]);
        let limits = [31, 32, 53, 63].map(|bits| (1 << bits) - 1);
        for height in powers.chain(limits).chain([u64::MAX, 2_026, 20_261_032]) {
            assert_eq!(mistaken_height(height, 50), None, "{height}");
        }
        assert_eq!(mistaken_height(261_031, 260_500), None);
    }
}
