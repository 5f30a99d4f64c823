//! Days, for the value dates of payments.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::bytes::{DecodeError, Reader};

const DAY_MS: u64 = 86_400_000;

/// A date in the years 1970 to 9999, stored as a decimal number such as 20261130.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u32")]
pub struct Day(u32);

impl TryFrom<u32> for Day {
    type Error = &'static str;

    fn try_from(number: u32) -> Result<Self, Self::Error> {
        Self::of_number(number).ok_or("not a date")
    }
}

impl Day {
    /// Returns the date, or `None` if it does not exist or is out of range.
    pub fn new(year: u32, month: u32, day: u32) -> Option<Self> {
        let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        let length = match month {
            4 | 6 | 9 | 11 => 30,
            2 => 28 + u32::from(leap),
            1..=12 => 31,
            _ => return None,
        };
        ((1970..=9999).contains(&year) && (1..=length).contains(&day)).then(|| Self(year * 10_000 + month * 100 + day))
    }

    /// Reads `2026-11-30`.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '-').zip([4, 2, 2]).map(|(part, length)| {
            let plain = part.len() == length && part.bytes().all(|byte| byte.is_ascii_digit());
            part.parse().ok().filter(|_| plain)
        });
        Self::new(parts.next()??, parts.next()??, parts.next()??)
    }

    /// Returns the UTC date of a Unix time in milliseconds, saturating at the end of 9999.
    pub fn of(time_ms: u64) -> Self {
        // Howard Hinnant's `civil_from_days`: eras of 400 years, and years that begin in March.
        let days = (time_ms / DAY_MS).min(2_932_896) + 719_468;
        let era = days / 146_097;
        let day = days % 146_097;
        let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
        let day = day - (365 * year + year / 4 - year / 100);
        let month = (5 * day + 2) / 153;
        let day = day - (153 * month + 2) / 5 + 1;
        let (month, next) = if month < 10 { (month + 3, 0) } else { (month - 9, 1) };
        Self(((era * 400 + year + next) * 10_000 + month * 100 + day) as u32)
    }

    /// Year, month and day.
    pub fn parts(self) -> (u32, u32, u32) {
        (self.0 / 10_000, self.0 / 100 % 100, self.0 % 100)
    }

    /// The date as a decimal number, such as 20261130.
    pub fn number(self) -> u32 {
        self.0
    }

    /// The inverse of [`Day::number`].
    pub fn of_number(number: u32) -> Option<Self> {
        Self::new(number / 10_000, number / 100 % 100, number % 100)
    }

    /// The previous day; `None` for 1970-01-01.
    pub fn previous(self) -> Option<Self> {
        let (year, month, day) = self.parts();
        let (year, month) = match (month, day) {
            (1, 1) => (year.checked_sub(1)?, 12),
            (_, 1) => (year, month - 1),
            _ => return Self::new(year, month, day - 1),
        };
        (28..=31).rev().find_map(|day| Self::new(year, month, day))
    }

    /// Canonical bytes: the number, and 0 for no day.
    #[inline]
    pub(crate) fn put(day: Option<Self>, out: &mut Vec<u8>) {
        out.extend_from_slice(&day.map_or(0, |day| day.0).to_be_bytes());
    }

    #[inline]
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Option<Self>, DecodeError> {
        match reader.u32("date")? {
            0 => Ok(None),
            number => match Self::of_number(number) {
                None => {
                    Err(DecodeError::field("date", format!("{number} is not a date between 19700101 and 99991231")))
                }
                day => Ok(day),
            },
        }
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, month, day) = self.parts();
        write!(f, "{year:04}-{month:02}-{day:02}")
    }
}

#[cfg(test)]
mod tests {
    use super::{DAY_MS, Day};

    #[test]
    fn consecutive_days_follow_the_calendar() {
        let mut expected = (1970, 1, 1);
        for number in 0..=2_932_896 {
            let day = Day::of(number * DAY_MS + 7);
            assert_eq!(day.parts(), expected);
            let (year, month, date) = expected;
            let next = [(year, month, date + 1), (year, month + 1, 1), (year + 1, 1, 1)];
            let next = next.into_iter().find(|(year, month, date)| Day::new(*year, *month, *date).is_some());
            assert_eq!(next.is_none(), number == 2_932_896, "the last day is {day}");
            expected = next.unwrap_or(expected);
        }
        assert_eq!(Day::of(u64::MAX).to_string(), "9999-12-31");
    }

    #[test]
    fn out_of_range_parts_do_not_overflow() {
        for year in [10_000, 429_496, 429_497, u32::MAX] {
            assert_eq!(Day::new(year, 12, 31), None, "{year}");
        }
        assert_eq!(Day::new(2026, 1, u32::MAX), None);
        assert_eq!(Day::new(2026, u32::MAX, 1), None);
        for number in [4_294_961_231, 4_294_960_199, u32::MAX] {
            assert_eq!(Day::of_number(number), None, "{number}");
        }
    }

    #[test]
    fn only_the_canonical_spelling_parses() {
        assert_eq!(Day::parse("2028-02-29").map(|day| day.to_string()).as_deref(), Some("2028-02-29"));
        for text in ["2026-02-29", "2026-2-1", "26-02-01", "2026-13-01", "2026-00-10", "1969-12-31", "2026-01-01-", "x"]
        {
            assert_eq!(Day::parse(text), None, "{text}");
        }
    }
}
