//! Value dates that the leader chooses.
//!
//! On a ledger with a time zone, the leader writes the local day into each payment that has no date, just before it
//! executes it. It does the same while ledger time stands still in the future. The block records an ordinary dated
//! request, so no rule depends on the zone database or on a clock.
//!
//! A retry has no date either, and may come on another day or in another zone. It is therefore compared as if it had
//! the recorded date. The chain does not say who chose that date, so any day counts that it was somewhere on earth at
//! the block's time. If the block did not advance ledger time, every earlier day counts too.

use super::request::Request;
use crate::day::Day;

/// The UTC offsets of the westernmost and the easternmost zone, in seconds.
const OFFSET_S_MIN: i32 = -12 * 3_600;
const OFFSET_S_MAX: i32 = 14 * 3_600;
/// The bit of a [`LocalDate`] above the year.
const BY_CLOCK: u32 = 1 << 23;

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
        date.filter(is_local).map_or_else(Self::default, |date| Self::pack(date, 0))
    }

    /// Like [`LocalDate::of`], if the time of the block's parent is known too.
    #[inline]
    pub fn after(date: Option<Day>, time_ms: u64, parent_ms: u64) -> Self {
        match date {
            Some(date) if time_ms == parent_ms && date < Day::of(time_ms) => Self::pack(date, BY_CLOCK),
            _ => Self::of(date, time_ms),
        }
    }

    fn pack(date: Day, flag: u32) -> Self {
        let (year, month, day) = date.parts();
        let [_, bytes @ ..] = (flag | year << 9 | month << 5 | day).to_be_bytes();
        Self(bytes)
    }

    /// Whether a leader may have chosen the date even without a time zone, because ledger time was ahead of its clock.
    pub fn is_by_clock(self) -> bool {
        self.bits() & BY_CLOCK != 0
    }

    fn bits(self) -> u32 {
        let [high, middle, low] = self.0;
        u32::from_be_bytes([0, high, middle, low])
    }

    /// The date, if there is one.
    pub fn get(self) -> Option<Day> {
        let bits = self.bits() & !BY_CLOCK;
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
    fn earlier_date_is_kept_only_if_ledger_time_stood_still() {
        let date = Day::parse("2025-11-26");
        let kept = LocalDate::after(date, NOW_MS, NOW_MS);
        assert_eq!((kept.get(), kept.is_by_clock()), (date, true));
        assert_eq!(LocalDate::after(date, NOW_MS, NOW_MS - 1).get(), None);
        assert!(!LocalDate::after(Some(Day::of(NOW_MS)), NOW_MS, NOW_MS).is_by_clock());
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
