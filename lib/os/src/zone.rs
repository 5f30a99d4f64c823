//! Time zones by their IANA names.
//!
//! The rules come from the system's database, which its updates keep current, or else from the copy in this program. A
//! container may have none.

use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};

/// Looks up a zone.
pub fn find(name: &str) -> Option<TimeZone> {
    TimeZone::get(name).or_else(|_| TimeZoneDatabase::bundled().get(name)).ok().filter(|zone| !zone.is_unknown())
}

/// The proper spelling of a name that every node of this version knows, whatever its system has.
///
/// # Errors
/// It is no such name.
pub fn checked_name(name: &str) -> Result<String, String> {
    let zone = TimeZoneDatabase::bundled().get(name).ok();
    // Abbreviations such as EST are in the database too, but ignore daylight saving time.
    let found = zone.as_ref().and_then(TimeZone::iana_name).filter(|found| found.contains('/') || *found == "UTC");
    found.map(str::to_owned).ok_or_else(|| {
        let start = String::from_iter(name.chars().take(64));
        format!("{start:?} is not a time zone; use an IANA name such as America/Los_Angeles, or UTC")
    })
}

/// How many seconds a zone is ahead of UTC at a Unix time in milliseconds. `None` if the zone is unknown.
pub fn utc_offset_s(name: &str, time_ms: u64) -> Option<i32> {
    let time = i64::try_from(time_ms).ok().and_then(|time_ms| Timestamp::from_millisecond(time_ms).ok());
    Some(find(name)?.to_offset(time.unwrap_or(Timestamp::MAX)).seconds())
}

#[cfg(test)]
mod tests {
    use super::{checked_name, utc_offset_s};

    #[test]
    fn offset_follows_daylight_saving_time() {
        let hours = |time_ms| utc_offset_s("America/Los_Angeles", time_ms).map(|offset_s| offset_s / 3_600);
        assert_eq!([hours(1_767_225_600_000), hours(1_751_328_000_000)], [Some(-8), Some(-7)]);
        assert!(hours(u64::MAX).is_some());
        assert_eq!(utc_offset_s("Mars/Olympus", 0), None);
    }

    #[test]
    fn only_names_of_places_and_utc_are_accepted() {
        assert_eq!(checked_name("europe/berlin").as_deref(), Ok("Europe/Berlin"));
        assert_eq!(checked_name("utc").as_deref(), Ok("UTC"));
        for name in ["", "Berlin", "EST", "+01:00", "Etc/Unknown", "../etc/passwd", "localtime"] {
            assert!(checked_name(name).is_err(), "{name}");
        }
    }
}
