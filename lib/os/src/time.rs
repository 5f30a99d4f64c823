//! Unix times: the wall clock, and RFC 3339 in UTC.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The end of the year 9999, the last time that RFC 3339 can express.
pub const TIME_MS_MAX: u64 = 253_402_300_799_999;

/// The time since 1970, or zero if the clock is before that.
pub fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// [`now`] in milliseconds.
pub fn now_ms() -> u64 {
    millis(now())
}

/// A duration in whole milliseconds, saturating.
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Formats a time as in `2026-11-30T18:04:12Z`. A time after [`TIME_MS_MAX`] is shown as that.
pub fn utc_seconds(time_ms: u64) -> String {
    humantime::format_rfc3339_seconds(system_time(time_ms)).to_string()
}

/// Like [`utc_seconds`], as in `2026-11-30T18:04:12.345Z`.
pub fn utc_millis(time_ms: u64) -> String {
    humantime::format_rfc3339_millis(system_time(time_ms)).to_string()
}

/// The time of day in this machine's zone, as in `18:04:12`.
pub fn local_clock() -> String {
    jiff::Zoned::now().strftime("%H:%M:%S").to_string()
}

/// Parses an RFC 3339 time in UTC into the time since 1970.
pub fn parse_utc(text: &str) -> Option<Duration> {
    humantime::parse_rfc3339(text).ok()?.duration_since(UNIX_EPOCH).ok()
}

fn system_time(time_ms: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(time_ms.min(TIME_MS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_formatted_and_parsed() {
        let time_ms = 1_796_061_852_999;
        let text = "2026-11-30T18:04:12.999Z";
        assert_eq!(utc_millis(time_ms), text);
        assert_eq!(utc_seconds(time_ms), "2026-11-30T18:04:12Z");
        assert_eq!(parse_utc(text).map(millis), Some(time_ms));
        assert_eq!(parse_utc(&utc_seconds(0)), Some(Duration::ZERO));
        for text in ["", "2026-11-30", "2026-11-30T18:04:12+01:00", "1969-12-31T23:59:59Z"] {
            assert_eq!(parse_utc(text), None, "{text}");
        }
    }

    #[test]
    fn distant_times_saturate() {
        for time_ms in [TIME_MS_MAX, TIME_MS_MAX + 1, u64::MAX] {
            assert_eq!(utc_millis(time_ms), "9999-12-31T23:59:59.999Z");
            assert_eq!(utc_seconds(time_ms), "9999-12-31T23:59:59Z");
        }
        assert_eq!(millis(Duration::MAX), u64::MAX);
    }
}
