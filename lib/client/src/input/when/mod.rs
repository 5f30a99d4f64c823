//! Parses and formats points in time and periods.
//!
//! A date is a day of the ledger's [`Calendar`]. The free functions here take that to be UTC, as on a ledger without a
//! time zone. A time of day is in the zone that it names, or else in the local zone (`TZ`). A zone that cannot be
//! resolved is an error, never UTC.

mod calendar;
mod height;
mod typed;

use jiff::civil::Date;
use jiff::fmt::temporal::Pieces;
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp, Zoned};
use raftbank_api::{ApiError, When};
use raftbank_ledger::Day;
use raftbank_os::time::{TIME_MS_MAX, utc_millis};

pub use self::calendar::Calendar;
pub use self::height::height;

const EXPECTED: &str = "use a date (2026-11-30, yesterday), a time (18:00, \"2026-11-30 18:00 UTC\"), a relative time \
                        (-7d) or a height (block:120)";

/// Explains why a report at a time lacks a payment that was backdated to before it.
pub const BY_COMMIT: &str = "a time or a height selects by commit, and a day such as 2026-12-31 by value date";

const ZONES: &str = "use an IANA name, such as Europe/Berlin";
const OFFSET: &str = "add a UTC offset, such as +01:00";

/// A period, with both ends included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// The start; by default that of the chain.
    pub from: Option<When>,
    /// The end; by default now.
    pub to: Option<When>,
}

impl Span {
    /// [`Calendar::bounds`] in UTC.
    pub fn bounds(self) -> (Option<When>, Option<When>) {
        Calendar::default().bounds(self)
    }

    /// [`Calendar::ends_today`] in UTC.
    pub fn ends_today(self) -> bool {
        Calendar::default().ends_today(self)
    }

    /// Whether it selects by value date.
    pub fn is_of_days(self) -> bool {
        [self.from, self.to].iter().any(|when| matches!(when, Some(When::Day(_))))
    }

    /// [`Calendar::in_words`] in UTC.
    pub fn in_words(self, from: u64, to: u64) -> (String, String) {
        Calendar::default().in_words(self, from, to)
    }
}

/// Reads a height, a date, a time, or a span back from now.
///
/// # Errors
/// It is none of these, its time zone is unknown, or it is ambiguous: a number such as `2026`, or a time during a clock
/// change.
pub fn when(text: &str) -> Result<When, String> {
    when_on(text, today())
}

/// [`when`] on a ledger whose date is `today`.
fn when_on(text: &str, today: Day) -> Result<When, String> {
    let wrong = || format!("{text:?} is not a valid point in time; {EXPECTED}");
    if let Some(height) = height(text) {
        return match height::other_reading(text) {
            Some(other) => Err(format!("{text} is ambiguous; write block:{height} for the block, or {other}")),
            None => Ok(When::Height(height)),
        };
    }
    if let Some(day) = Day::parse(text) {
        return Ok(When::Day(day.number()));
    }
    if let Some(span) = text.strip_prefix('-').or_else(|| text.strip_suffix(" ago")) {
        let span = humantime::parse_duration(span).map_err(|_| wrong())?;
        let span = SignedDuration::try_from(span).map_err(|_| wrong())?;
        return Timestamp::now().checked_sub(span).ok().and_then(millis).map(When::Time).ok_or_else(wrong);
    }
    if Pieces::parse(text).is_ok() {
        return iso_time(text, wrong);
    }
    let today = When::Day(today.number());
    match text.trim().to_lowercase().as_str() {
        "today" => return Ok(today),
        "yesterday" => return before(today).ok_or_else(wrong),
        _ => {}
    }
    let iso = typed::to_iso(text, Timestamp::now(), &TimeZone::system()).ok_or_else(wrong)?;
    match Day::parse(&iso) {
        Some(day) => Ok(When::Day(day.number())),
        None => iso_time(&iso, wrong),
    }
}

/// Reads a date with a time of day, in ISO 8601. `wrong` is the error for anything else.
fn iso_time(text: &str, wrong: impl Fn() -> String + Copy) -> Result<When, String> {
    let pieces = Pieces::parse(text).map_err(|_| wrong())?;
    let time = pieces.time().ok_or_else(wrong)?;
    let zone = pieces.to_time_zone().map_err(|_| format!("{text:?} names an unknown time zone; {ZONES}"))?;
    // jiff prefers the system's rules, even if they are outdated.
    let zone = zone.map(|zone| zone.iana_name().and_then(raftbank_os::zone::find).unwrap_or(zone));
    let moment = match (pieces.offset(), zone) {
        (Some(_), None) => text.parse().map_err(|_| wrong())?,
        (Some(_), Some(_)) => {
            let conflict =
                |_| format!("the UTC offset in {text:?} conflicts with its time zone; specify only one of them");
            text.parse::<Zoned>().map_err(conflict)?.timestamp()
        }
        (None, zone) => {
            let zone = zone.map_or_else(local_zone, Ok)?;
            let moment = zone.to_ambiguous_timestamp(pieces.date().to_datetime(time));
            match moment.offset() {
                AmbiguousOffset::Unambiguous { .. } => moment.unambiguous().map_err(|_| wrong())?,
                AmbiguousOffset::Gap { .. } => {
                    return Err(format!("{text:?} does not exist in its time zone: the clocks skip it; {OFFSET}"));
                }
                AmbiguousOffset::Fold { .. } => {
                    return Err(format!("{text:?} occurs twice in its time zone: the clocks go back; {OFFSET}"));
                }
            }
        }
    };
    millis(moment).map(When::Time).ok_or_else(wrong)
}

/// The zone in `TZ`, or else the system's. A system without one, such as a bare container, is in UTC.
///
/// # Errors
/// `TZ` names no zone that this system knows.
pub fn local_zone() -> Result<TimeZone, String> {
    TimeZone::try_system().or_else(|_| match std::env::var_os("TZ") {
        // These need no time zone database.
        Some(name) if !["UTC", "Etc/UTC", "GMT"].iter().any(|utc| name == *utc) => {
            Err(format!("TZ={} is an unknown time zone; {ZONES}", name.display()))
        }
        _ => Ok(TimeZone::UTC),
    })
}

fn millis(moment: Timestamp) -> Option<u64> {
    u64::try_from(moment.as_millisecond()).ok()
}

/// Reads a value date. One that is far ahead is taken for a typing error.
///
/// # Errors
/// It is not a date, or is more than a year ahead.
pub fn day(text: &str) -> Result<Day, String> {
    let day = Day::parse(text)
        .ok_or_else(|| format!("{text:?} is not a valid date; use YYYY-MM-DD, in 1970 or later, such as 2026-11-30"))?;
    let year_ahead = Timestamp::now().checked_add(SignedDuration::from_hours(366 * 24)).ok().and_then(millis);
    if year_ahead.is_some_and(|limit| day > Day::of(limit)) {
        return Err(format!("value date {day} is more than a year ahead; use an earlier date, such as today's"));
    }
    Ok(day)
}

/// [`Calendar::until_now`] in UTC.
pub fn until_now(when: When) -> When {
    Calendar::default().until_now(when)
}

/// Today in UTC, which is the default value date on a ledger without a time zone.
pub fn today() -> Day {
    Day::of(millis(Timestamp::now()).unwrap_or(0))
}

fn date(day: Day) -> Option<Date> {
    let (year, month, day) = day.parts();
    Date::new(i16::try_from(year).ok()?, i8::try_from(month).ok()?, i8::try_from(day).ok()?).ok()
}

/// The preceding height, millisecond or day; `None` for the first.
pub fn before(when: When) -> Option<When> {
    match when {
        When::Height(height) => height.checked_sub(1).map(When::Height),
        When::Time(time_ms) => time_ms.checked_sub(1).map(When::Time),
        When::Day(number) => {
            let day = date(Day::of_number(number)?)?.yesterday().ok()?;
            Day::parse(&day.to_string()).map(|day| When::Day(day.number()))
        }
    }
}

/// [`Calendar::in_blocks`] in UTC.
///
/// # Errors
/// `bad_range`: it is too far ahead.
pub fn in_blocks(when: When, first: bool) -> Result<When, ApiError> {
    Calendar::default().in_blocks(when, first)
}

/// Formats a time in UTC, for programs. A block header can hold any number.
pub fn utc(time_ms: u64) -> String {
    if time_ms > TIME_MS_MAX {
        return format!("{time_ms} ms after 1970");
    }
    utc_millis(time_ms)
}

/// Formats a time in the local zone.
pub fn local(time_ms: u64) -> String {
    let moment = i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    match moment {
        Some(moment) => moment.to_zoned(TimeZone::system()).strftime("%Y-%m-%d %H:%M:%S%:z").to_string(),
        None => format!("{time_ms} ms after 1970"),
    }
}

/// Formats the local time of day, to the millisecond.
pub fn clock(time_ms: u64) -> String {
    let moment = i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    moment.map_or_else(String::new, |moment| moment.to_zoned(TimeZone::system()).strftime("%H:%M:%S%.3f").to_string())
}

#[cfg(test)]
mod tests {
    use raftbank_api::When;

    use super::{TIME_MS_MAX, before, local, utc, when};

    #[test]
    fn parses_heights_dates_times_and_relative_times() {
        assert_eq!(when("120"), Ok(When::Height(120)));
        assert_eq!(when("2026-11-30"), Ok(When::Day(20_261_130)));
        assert_eq!(when("2026-11-30T18:00:00Z"), Ok(When::Time(1_796_061_600_000)));
        assert_eq!(when("2026-11-30 18:00:00+01:00"), Ok(When::Time(1_796_058_000_000)));
        assert_eq!(when("2026-11-30 18:00:00 UTC"), Ok(When::Time(1_796_061_600_000)));
        assert!(matches!(when("2026-11-30 18:00"), Ok(When::Time(_))));
        assert!(matches!((when("yesterday"), when("09:28 UTC")), (Ok(When::Day(_)), Ok(When::Time(_)))));
        assert!(matches!(when("2 hours ago"), Ok(When::Time(_))));
        assert!(matches!((when("-7d"), when("-1h 30m")), (Ok(When::Time(_)), Ok(When::Time(_)))));
        for text in ["", "-", "-5", "now", "2026-02-30", "2026-11-30 25:00", "99999999999999999999", "-999999999999d"] {
            assert!(when(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_named_zone_is_honoured_or_refused() {
        assert_eq!(when("2026-12-25T12:00[+05:30]"), when("2026-12-25T06:30Z"));
        let refusal = |text: &str| when(text).expect_err(text);
        assert!(refusal("2026-12-25T12:00[Europe/Berln]").contains("unknown time zone"));
        assert!(refusal("2026-12-25T12:00+01:00[Europe/Berln]").contains("unknown time zone"));
        for text in ["2026-12-25[+01:00]", "2026-12-25 12:00 CET", "2026-12-25T12:00 01:00"] {
            assert!(refusal(text).contains("is not a valid point in time"), "{text}");
        }
        for (text, in_utc) in [
            ("2026-12-25T12:00[Europe/Berlin]", "2026-12-25T11:00Z"),
            ("2026-07-01 12:00[Europe/Berlin]", "2026-07-01T10:00Z"),
            ("2026-07-01 12:00 Europe/Berlin", "2026-07-01T10:00Z"),
            ("2026-10-25T02:30+01:00[Europe/Berlin]", "2026-10-25T01:30Z"),
            ("2026-12-25T12:00Z[Europe/Berlin]", "2026-12-25T12:00Z"),
        ] {
            assert_eq!(when(text), Ok(when(in_utc).expect("a time")), "{text}");
        }
        assert!(refusal("2026-12-25T12:00+02:00[Europe/Berlin]").contains("offset"));
        assert!(refusal("2026-03-29T02:30[Europe/Berlin]").contains("does not exist"));
        assert!(refusal("2026-10-25T02:30[Europe/Berlin]").contains("occurs twice"));
    }

    #[test]
    fn before_returns_the_preceding_day_height_or_millisecond() {
        assert_eq!(before(When::Day(20_260_301)), Some(When::Day(20_260_228)));
        assert_eq!((before(When::Height(7)), before(When::Time(7))), (Some(When::Height(6)), Some(When::Time(6))));
        assert_eq!((before(When::Day(19_700_101)), before(When::Height(0))), (None, None));
    }

    #[test]
    fn local_time_parses_back() {
        let time_ms = 1_796_061_600_000;
        assert_eq!(when(&local(time_ms)), Ok(When::Time(time_ms)));
        assert_eq!(local(u64::MAX), "18446744073709551615 ms after 1970");
    }

    #[test]
    fn utc_formats_any_number() {
        assert_eq!(utc(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(utc(TIME_MS_MAX), "9999-12-31T23:59:59.999Z");
        assert_eq!(utc(TIME_MS_MAX + 1), "253402300800000 ms after 1970");
        assert_eq!(utc(u64::MAX), "18446744073709551615 ms after 1970");
    }
}
