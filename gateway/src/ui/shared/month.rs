//! Calendar arithmetic for statements: months, and days by number.

use std::fmt;

use raftbank_client::api::When;
use raftbank_client::ledger::Day;
use raftbank_client::{Calendar, Span};

use super::field::{InField, Mistake};
use crate::problem::Problem;

/// A month of the calendar, from 1970 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Month {
    year: u32,
    month: u32,
}

impl Month {
    /// Parses a month such as `2026-11`.
    pub fn parse(text: &str) -> Option<Self> {
        Day::parse(&format!("{text}-01")).map(Self::of)
    }

    /// The month of a day.
    pub fn of(day: Day) -> Self {
        let (year, month, _) = day.parts();
        Self { year, month }
    }

    /// The previous month.
    pub fn before(self) -> Option<Self> {
        match self {
            Self { year: 1970, month: 1 } => None,
            Self { year, month: 1 } => Some(Self { year: year - 1, month: 12 }),
            Self { year, month } => Some(Self { year, month: month - 1 }),
        }
    }

    /// The next month.
    pub fn next(self) -> Self {
        match self {
            Self { year, month: 12 } => Self { year: year + 1, month: 1 },
            Self { year, month } => Self { year, month: month + 1 },
        }
    }

    /// Its first and last day.
    pub fn days(self) -> (Day, Day) {
        let day = |day| Day::new(self.year, self.month, day);
        // Only the month after December 9999 has no days.
        let end = Day::of(u64::MAX);
        (day(1).unwrap_or(end), (28..=31).rev().find_map(day).unwrap_or(end))
    }
}

/// Days since 1970-01-01.
pub fn ordinal(day: Day) -> u32 {
    let (year, month, day) = day.parts();
    // Years that begin in March end with their leap day.
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469
}

/// The day with this [`ordinal`].
pub fn day_at(ordinal: u32) -> Day {
    Day::of(u64::from(ordinal) * 86_400_000)
}

/// Reads a date field of a form, which may be empty.
///
/// # Errors
/// `bad_range`.
pub fn date_field(text: &str) -> Result<Option<Day>, Problem> {
    let wrong = || Problem::usage("bad_range", format!("invalid date {text:?}; expected YYYY-MM-DD"));
    Some(text.trim()).filter(|text| !text.is_empty()).map(|text| Day::parse(text).ok_or_else(wrong)).transpose()
}

/// Reads the date fields `from` and `to`, which may be empty.
pub fn date_range(from: &str, to: &str) -> Result<(Option<Day>, Option<Day>), Mistake> {
    match (date_field(from).in_field("from")?, date_field(to).in_field("to")?) {
        (Some(first), Some(last)) if first > last => {
            Err(Mistake::new("from", format!("the range starts on {first}, after its end on {last}")))
        }
        range => Ok(range),
    }
}

/// The days of a file, for its name.
pub fn days_in_name(first: Option<Day>, last: Option<Day>) -> String {
    match (first, last) {
        (None, None) => String::new(),
        (Some(first), None) => format!("from-{first}"),
        (None, Some(last)) => format!("to-{last}"),
        (Some(first), Some(last)) => format!("{first}-to-{last}"),
    }
}

/// The span of these value dates.
pub fn span(first: Option<Day>, last: Option<Day>) -> Span {
    let [from, to] = [first, last].map(|day| day.map(|day| When::Day(day.number())));
    Span { from, to }
}

/// The last day of a statement or journal of this span: one that has begun ends today at the latest.
pub fn true_end(calendar: &Calendar, span: Span) -> Option<Day> {
    if let Some(When::Day(number)) = calendar.bounds(span).1 { Day::of_number(number) } else { None }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}", self.year, self.month)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{Month, day_at, ordinal};

    #[test]
    fn days_and_their_ordinals_agree() {
        for number in (0..2_932_896).step_by(97) {
            assert_eq!(ordinal(day_at(number)), number);
        }
    }

    #[test]
    fn month_ends_where_the_next_one_begins() {
        let month = |text| Month::parse(text).unwrap();
        assert_eq!((month("2026-12").next(), month("2026-01").before()), (month("2027-01"), Some(month("2025-12"))));
        assert_eq!(month("1970-01").before(), None);
        for (text, from, to) in [("2028-02", 20_280_201, 20_280_229), ("2026-12", 20_261_201, 20_261_231)] {
            let (first, last) = month(text).days();
            assert_eq!((first.number(), last.number()), (from, to));
        }
        for text in ["", "2026", "2026-13", "1969-12", "2026-1", "2026-11-30"] {
            assert_eq!(Month::parse(text), None, "{text}");
        }
    }
}
