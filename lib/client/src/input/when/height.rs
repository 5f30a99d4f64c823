//! Block heights, and the bare numbers that could as well be a date or a time.

use raftbank_ledger::Day;

/// Reads `block:120` or `120`, where nothing but a height can be meant.
pub fn height(text: &str) -> Option<u64> {
    let digits = text.strip_prefix("block:").unwrap_or(text);
    // `parse` alone would accept a plus sign.
    digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// What to write instead of a bare number that reads as a year, a month or a day of this century, such as `2026` or
/// `202612`, or as a time of day, such as `0928`.
pub(super) fn other_reading(text: &str) -> Option<String> {
    let number: u32 = text.parse().ok()?;
    let days = |unit: &str, year: u32, first_month: u32, last_month: u32| {
        let first = Day::new(year, first_month, 1).filter(is_in_this_century)?;
        let last = (28..=31).rev().find_map(|day| Day::new(year, last_month, day))?;
        Some(format!("{first} or {last} for the {unit}'s first or last day"))
    };
    let month = |year: u32, month: u32| days("month", year, month, month);
    let date = match text.len() {
        4 => days("year", number, 1, 12),
        6 => month(number / 100, number % 100).or_else(|| month(number % 10_000, number / 10_000)),
        8 => Day::of_number(number).filter(is_in_this_century).map(|day| format!("{day} for the day")),
        _ => None,
    };
    date.or_else(|| clock(text))
}

fn is_in_this_century(day: &Day) -> bool {
    (2000..2100).contains(&day.parts().0)
}

/// Only a leading zero suggests a time. Six digits with two leading zeros count as a padded height.
fn clock(digits: &str) -> Option<String> {
    let is_padded = match digits.len() {
        4 => digits.starts_with('0'),
        6 => digits.starts_with('0') && !digits.starts_with("00"),
        _ => false,
    };
    if !is_padded {
        return None;
    }
    let parts: Vec<_> = (0..digits.len()).step_by(2).map(|at| &digits[at..at + 2]).collect();
    parts.iter().all(|part| *part < "60").then(|| format!("{} for the time of day", parts.join(":")))
}

#[cfg(test)]
mod tests {
    use raftbank_api::When;

    use crate::when::when;

    #[test]
    fn number_with_two_readings_is_refused_naming_both() {
        for (text, other) in [
            ("2026", "2026-12-31"),
            ("202802", "2028-02-29"),
            ("092026", "2026-09-30"),
            ("20261231", "2026-12-31"),
            ("0928", "09:28 "),
            ("092805", "09:28:05"),
        ] {
            let height: u64 = text.parse().expect("a number");
            let refusal = when(text).expect_err(text);
            assert!(refusal.contains(other) && refusal.contains(&format!("block:{height} ")), "{refusal}");
            assert_eq!(when(&format!("block:{text}")), Ok(When::Height(height)));
        }
    }

    #[test]
    fn other_numbers_are_heights() {
        for text in ["0", "12", "1430", "0999", "1999", "2100", "02026", "000120", "202613", "20261331"] {
            assert_eq!(when(text), Ok(When::Height(text.parse().expect("a number"))));
        }
        for text in ["block:", "block:+1", "block:-1", "block:2026-12-31", "block:block:1"] {
            assert!(when(text).is_err(), "{text}");
        }
    }
}
