//! The ledger's calendar, which gives "today" one meaning for writes, reports and pages.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use raftbank_api::settings::CalendarReply;
use raftbank_api::{ApiError, FailKind, When};
use raftbank_ledger::Day;

use super::{Span, date, millis, today, utc, when_on};
use crate::input::names::usage_error;
use crate::transport::damaged;

/// A ledger's time zone and its current date: see [`NodeClient::calendar`](crate::NodeClient::calendar). The default is
/// that of a ledger without a zone, by this machine's clock.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Calendar {
    zone: Option<TimeZone>,
    today: Day,
}

impl Default for Calendar {
    fn default() -> Self {
        Self { zone: None, today: today() }
    }
}

impl Calendar {
    pub(crate) fn decode(reply: &CalendarReply) -> Result<Self, ApiError> {
        let find = |name: &str| {
            let message = || format!("this program does not know the ledger's time zone {name:?}; upgrade it");
            let unknown = || ApiError::new(FailKind::Refused, raftbank_api::settings::UNKNOWN_TIME_ZONE, message());
            raftbank_os::zone::find(name).ok_or_else(unknown)
        };
        let zone = reply.time_zone.as_deref().map(find).transpose()?;
        Ok(Self { zone, today: raftbank_query::wire::day(reply.today).map_err(damaged)? })
    }

    /// The IANA name of the ledger's time zone, if it has one.
    pub fn time_zone(&self) -> Option<&str> {
        self.zone.as_ref()?.iana_name()
    }

    /// The value date of a payment that is made now and states none.
    pub fn today(&self) -> Day {
        self.today
    }

    /// Like [`when`](super::when), with the ledger's `today` and `yesterday`.
    ///
    /// # Errors
    /// As that function.
    pub fn when(&self, text: &str) -> Result<When, String> {
        when_on(text, self.today)
    }

    /// Replaces a future day by today.
    pub fn until_now(&self, when: When) -> When {
        match when {
            When::Day(number) => When::Day(number.min(self.last_day().number())),
            when => when,
        }
    }

    /// Both ends of a span. A span of days that has begun ends today at the latest: what is dated later does not count
    /// yet. A span that starts after today is taken as given.
    pub fn bounds(&self, span: Span) -> (Option<When>, Option<When>) {
        let last_day = self.last_day().number();
        let to = match (span.from, span.to) {
            (Some(When::Day(from)), to) if from > last_day => to.or(span.from),
            (_, None) if span.is_of_days() => Some(When::Day(last_day)),
            (_, to) => to.map(|to| self.until_now(to)),
        };
        (span.from, to)
    }

    /// Whether this is a span of days that ends today, so that everything after it is dated ahead.
    pub fn ends_today(&self, span: Span) -> bool {
        let today = self.today.number()..=self.last_day().number();
        matches!(self.bounds(span).1, Some(When::Day(last)) if today.contains(&last))
    }

    /// Describes the start and the end of a span for display. `from` and `to` are the heights that they resolved to.
    pub fn in_words(&self, span: Span, from: u64, to: u64) -> (String, String) {
        let day = |number| Day::of_number(number).map(|day| day.to_string()).unwrap_or_default();
        let begin = match span.from {
            Some(When::Day(number)) => format!("before {}", day(number)),
            _ => format!("before block {from}"),
        };
        let end = match self.bounds(span).1 {
            Some(When::Day(number)) => format!("at the end of {}", day(number)),
            _ => format!("after block {to}"),
        };
        (begin, end)
    }

    /// Converts a day to its first or last millisecond, for queries that select blocks by their timestamps.
    ///
    /// # Errors
    /// `bad_range`: it is too far ahead.
    pub fn in_blocks(&self, when: When, first: bool) -> Result<When, ApiError> {
        let When::Day(number) = when else { return Ok(when) };
        let midnight = || {
            let date = date(Day::of_number(number)?)?;
            let date = if first { date } else { date.tomorrow().ok()? };
            millis(date.to_zoned(self.zone_or_utc()).ok()?.timestamp().max(Timestamp::UNIX_EPOCH))
        };
        let midnight = midnight().ok_or_else(|| usage_error("bad_range", "the date is out of range"))?;
        Ok(When::Time(if first { midnight } else { midnight.saturating_sub(1) }))
    }

    /// The date at a Unix time in milliseconds.
    pub fn day_of(&self, time_ms: u64) -> Day {
        let offset_s = timestamp(time_ms).map_or(0, |time| self.zone_or_utc().to_offset(time).seconds());
        Day::local(time_ms, offset_s)
    }

    /// Formats a Unix time in milliseconds with its zone, as in `2026-11-30 18:04:12 PST`.
    pub fn time(&self, time_ms: u64) -> String {
        let show = |time: Timestamp| time.to_zoned(self.zone_or_utc()).strftime("%Y-%m-%d %H:%M:%S %Z").to_string();
        timestamp(time_ms).map_or_else(|| utc(time_ms), show)
    }

    /// Like [`local`](super::local), in the ledger's zone. Not promised.
    #[doc(hidden)]
    pub fn time_with_offset(&self, time_ms: u64) -> String {
        let show = |time: Timestamp| time.to_zoned(self.zone_or_utc()).strftime("%Y-%m-%d %H:%M:%S%:z").to_string();
        timestamp(time_ms).map_or_else(|| utc(time_ms), show)
    }

    fn zone_or_utc(&self) -> TimeZone {
        self.zone.clone().unwrap_or(TimeZone::UTC)
    }

    /// The last day that is not in the future. Without a zone, a caller east of UTC may date payments by its own day.
    fn last_day(&self) -> Day {
        if self.zone.is_some() {
            return self.today;
        }
        let now = Timestamp::now();
        let ahead_s = u64::try_from(TimeZone::system().to_offset(now).seconds()).unwrap_or(0);
        if ahead_s == 0 {
            return self.today;
        }
        self.today.max(Day::of(millis(now).unwrap_or(0) + ahead_s * 1_000))
    }
}

fn timestamp(time_ms: u64) -> Option<Timestamp> {
    Timestamp::from_millisecond(i64::try_from(time_ms).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use raftbank_api::When;
    use raftbank_api::settings::CalendarReply;

    use super::{Calendar, Span};

    /// New Year's Eve in Los Angeles.
    fn calendar() -> Calendar {
        let reply = CalendarReply { time_zone: Some("America/Los_Angeles".to_owned()), today: 20_261_231 };
        Calendar::decode(&reply).expect("a known zone")
    }

    #[test]
    fn today_and_yesterday_are_those_of_the_ledger() {
        let days = ["today", " Yesterday "].map(|text| calendar().when(text));
        assert_eq!(days, [Ok(When::Day(20_261_231)), Ok(When::Day(20_261_230))]);
    }

    #[test]
    fn a_span_of_days_ends_today_at_the_latest() {
        let [past, today, future] = [20_200_101, 20_261_231, 20_270_101].map(|day| Some(When::Day(day)));
        let end = |from, to| (calendar().bounds(Span { from, to }).1, calendar().ends_today(Span { from, to }));
        assert_eq!([end(None, past), end(Some(When::Height(1)), None)], [(past, false), (None, false)]);
        assert_eq!([end(None, future), end(past, None)], [(today, true); 2]);
    }

    #[test]
    fn a_span_that_starts_after_today_keeps_its_end() {
        let [first, last] = [99_990_101, 99_990_131].map(|day| Some(When::Day(day)));
        assert_eq!(calendar().bounds(Span { from: first, to: last }), (first, last));
        assert_eq!(Span { from: first, to: None }.bounds(), (first, first));
    }

    #[test]
    fn a_day_runs_from_local_midnight_even_when_the_clocks_change() {
        let calendar = calendar();
        let ends = [true, false].map(|first| match calendar.in_blocks(When::Day(20_260_308), first) {
            Ok(When::Time(time_ms)) => (calendar.time(time_ms), calendar.day_of(time_ms).number()),
            other => panic!("{other:?}"),
        });
        let expected = ["2026-03-08 00:00:00 PST", "2026-03-08 23:59:59 PDT"];
        assert_eq!(ends, expected.map(|time| (time.to_owned(), 20_260_308)));
        assert_eq!(Calendar::default().time(0), "1970-01-01 00:00:00 UTC");
        assert_eq!(calendar.time(u64::MAX), "18446744073709551615 ms after 1970");
    }
}
