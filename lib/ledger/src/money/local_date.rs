//! Value dates on a ledger that has a time zone.
//!
//! The leader writes the local day into each payment that has no date, just before it executes it. The block records an
//! ordinary dated request, so no rule depends on the zone database.
//!
//! A retry has no date either, and may come on another day or in another zone. It is therefore compared as if it had
//! the recorded date. The chain does not say who chose that date, so any day counts that it was somewhere on earth at
//! the block's time.

use super::request::Request;
use crate::day::Day;

/// The UTC offsets of the westernmost and the easternmost zone, in seconds.
const OFFSET_S_MIN: i32 = -12 * 3_600;
const OFFSET_S_MAX: i32 = 14 * 3_600;

impl Day {
    /// The date at a Unix time in milliseconds, in a zone that is `offset_s` seconds ahead of UTC.
    pub fn local(time_ms: u64, offset_s: i32) -> Self {
        let offset_ms = i64::from(offset_s.clamp(OFFSET_S_MIN, OFFSET_S_MAX)) * 1_000;
        Self::of(time_ms.saturating_add_signed(offset_ms))
    }
}

/// The value date of a recorded request, if a leader may have chosen it. Its three bytes fit into the padding of an
/// [`IdRecord`](crate::IdRecord).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LocalDate([u8; 3]);

impl LocalDate {
    /// That of a request with this value date, in a block of this time.
    #[inline]
    pub fn of(date: Option<Day>, time_ms: u64) -> Self {
        let is_local =
            |date: &Day| (Day::local(time_ms, OFFSET_S_MIN)..=Day::local(time_ms, OFFSET_S_MAX)).contains(date);
        let Some((year, month, day)) = date.filter(is_local).map(Day::parts) else { return Self::default() };
        let [_, bytes @ ..] = (year << 9 | month << 5 | day).to_be_bytes();
        Self(bytes)
    }

    /// The date, if there is one.
    pub fn get(self) -> Option<Day> {
        let [high, middle, low] = self.0;
        let bits = u32::from_be_bytes([0, high, middle, low]);
        Day::new(bits >> 9, bits >> 5 & 0xf, bits & 0x1f)
    }
}

impl Request {
    /// This request with `day` as its value date. `None` if it has one, or takes none.
    pub fn dated_by_default(&self, day: Day) -> Option<Self> {
        (self.date.is_none() && self.operation.moves_money()).then(|| Self { date: Some(day), ..self.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::{Day, LocalDate};
    use crate::IdRecord;

    /// 2026-12-31 11:00 UTC, when three dates are current.
    const NOW_MS: u64 = 1_798_714_800_000;

    #[test]
    fn only_a_date_that_is_current_somewhere_is_kept() {
        let kept = |text, time_ms| LocalDate::of(Day::parse(text), time_ms).get().map(|day| day.to_string());
        for text in ["2026-12-30", "2026-12-31", "2027-01-01"] {
            assert_eq!(kept(text, NOW_MS).as_deref(), Some(text));
        }
        assert_eq!([kept("2026-12-29", NOW_MS), kept("2027-01-02", NOW_MS), kept("", NOW_MS)], [None, None, None]);
        assert_eq!(kept("2026-12-30", NOW_MS + 3_600_000), None);
        assert_eq!(kept("9999-12-31", u64::MAX).as_deref(), Some("9999-12-31"));
    }

    #[test]
    fn any_offset_gives_a_date_that_is_kept() {
        for offset_s in [i32::MIN, -86_400, 0, 86_400, i32::MAX] {
            let day = Some(Day::local(NOW_MS, offset_s));
            assert_eq!(LocalDate::of(day, NOW_MS).get(), day);
        }
    }

    #[test]
    fn an_id_takes_no_more_memory_for_it() {
        assert_eq!(size_of::<IdRecord>(), 48);
    }
}
