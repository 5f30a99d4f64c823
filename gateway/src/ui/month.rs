//! A month of a statement.

use std::fmt;

use raftbank_client::api::When;
use raftbank_client::ledger::Day;
use raftbank_client::{Span, when};

/// A month of the calendar, from 1970 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Month {
    year: u32,
    month: u32,
}

impl Month {
    /// Reads one such as `2026-11`.
    pub fn parse(text: &str) -> Option<Self> {
        let (year, month, _) = Day::parse(&format!("{text}-01"))?.parts();
        Some(Self { year, month })
    }

    /// The present one, in UTC.
    pub fn now() -> Self {
        let (year, month, _) = when::today().parts();
        Self { year, month }
    }

    /// The one before.
    pub fn before(self) -> Option<Self> {
        match self {
            Self { year: 1970, month: 1 } => None,
            Self { year, month: 1 } => Some(Self { year: year - 1, month: 12 }),
            Self { year, month } => Some(Self { year, month: month - 1 }),
        }
    }

    /// The one behind.
    pub fn next(self) -> Self {
        match self {
            Self { year, month: 12 } => Self { year: year + 1, month: 1 },
            Self { year, month } => Self { year, month: month + 1 },
        }
    }

    /// From its first day to its last one.
    pub fn span(self) -> Span {
        let first = |month: Self| Day::parse(&format!("{month}-01")).map(|day| When::Day(day.number()));
        Span { from: first(self), to: first(self.next()).and_then(when::before) }
    }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}", self.year, self.month)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_client::api::When;

    use super::Month;

    #[test]
    fn a_month_ends_where_the_next_one_begins() {
        let month = |text| Month::parse(text).unwrap();
        assert_eq!((month("2026-12").next(), month("2026-01").before()), (month("2027-01"), Some(month("2025-12"))));
        assert_eq!(month("1970-01").before(), None);
        for (text, from, to) in [("2028-02", 20_280_201, 20_280_229), ("2026-12", 20_261_201, 20_261_231)] {
            let span = month(text).span();
            assert_eq!((span.from, span.to), (Some(When::Day(from)), Some(When::Day(to))));
        }
        for text in ["", "2026", "2026-13", "1969-12", "2026-1", "2026-11-30"] {
            assert_eq!(Month::parse(text), None, "{text}");
        }
    }
}
