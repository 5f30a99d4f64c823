//! Times as people type them, or copy them from `date`, `journalctl` and logs, rewritten as ISO 8601.

use jiff::civil::{Date, Time};
use jiff::fmt::strtime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

/// Spellings of a date that cannot be misread. A weekday must be the right one.
const DATES: [&str; 6] = ["%Y-%m-%d", "%a %Y-%m-%d", "%d %b %Y", "%a, %d %b %Y", "%b %d %Y", "%a %b %d %Y"];
const CLOCKS: [&str; 7] = ["%H:%M", "%H:%M:%S", "%H:%M:%S%.f", "%I:%M%p", "%I:%M %p", "%I:%M:%S%p", "%I:%M:%S %p"];

/// A date, a time of day and a zone, in any order, of which one of the first two is enough. `today` and `yesterday` are
/// those of the zone, and a time without a date is today's. `None` if it is anything else.
pub fn to_iso(text: &str, now: Timestamp, local: &TimeZone) -> Option<String> {
    let mut date = Vec::new();
    let mut clock = Vec::new();
    let mut zone = None::<(String, TimeZone)>;
    for word in text.split_whitespace().flat_map(without_suffix) {
        match zone_of(word) {
            // Go prints both: `+0000 UTC`.
            Some(named) if zone.as_ref().is_none_or(|before| before.0 == named.0) => zone = Some(named),
            Some(_) => return None,
            None if word.contains(':') || ["am", "pm"].contains(&&*word.to_lowercase()) => clock.push(word),
            None => date.push(word),
        }
    }
    let today = now.to_zoned(zone.as_ref().map_or(local, |zone| &zone.1).clone()).date();
    let date = match &*date.join(" ").to_lowercase() {
        "" if clock.is_empty() => return None,
        "" | "today" => today,
        "yesterday" => today.checked_sub(1.day()).ok()?,
        text => DATES.iter().find_map(|format| Date::strptime(format, text).ok()).filter(|date| date.year() >= 1970)?,
    };
    if clock.is_empty() {
        // A date is the ledger's, so it cannot be moved into another zone.
        return zone.is_none_or(|zone| zone.0 == "+00:00").then(|| date.to_string());
    }
    let clock = CLOCKS.iter().find_map(|format| Time::strptime(format, clock.join(" ")).ok())?;
    Some(format!("{date}T{clock}{}", zone.map(|zone| zone.0).unwrap_or_default()))
}

/// Splits `2026-11-30T09:28` at the `T`, and `09:28Z` or `09:28+01:00` before the zone.
fn without_suffix(word: &str) -> Vec<&str> {
    if !word.starts_with(|c: char| c.is_ascii_digit()) {
        return vec![word];
    }
    let Some(colon) = word.find(':') else { return vec![word] };
    let (date, rest) = word[..colon].find('T').map_or(("", word), |at| (&word[..at], &word[at + 1..]));
    let (clock, zone) = rest.split_at(rest.find(['+', '-', 'Z', 'z', 'U', '[']).unwrap_or(rest.len()));
    [date, clock, zone].into_iter().filter(|part| !part.is_empty()).collect()
}

/// A zone and its ISO 8601 suffix. Abbreviations other than UTC and GMT are ambiguous.
fn zone_of(word: &str) -> Option<(String, TimeZone)> {
    let name = word.trim_matches(['[', ']']);
    if name.contains('/') {
        return Some((format!("[{name}]"), TimeZone::get(name).ok()?));
    }
    let word = if ["utc", "gmt", "z"].contains(&&*word.to_lowercase()) { "+00:00" } else { word };
    let word = if word.len() == 3 { format!("{word}00") } else { word.to_owned() };
    let offset = ["%z", "%:z"].iter().find_map(|format| strtime::parse(format, &word).ok()?.offset())?;
    let sign = if offset.is_negative() { '-' } else { '+' };
    let minutes = offset.seconds().abs() / 60;
    Some((format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60), TimeZone::fixed(offset)))
}

#[cfg(test)]
mod tests {
    use jiff::tz::{TimeZone, offset};

    /// At 00:30 on 26 December, one hour east of UTC.
    fn to_iso(text: &str) -> Option<String> {
        super::to_iso(text, "2026-12-25T23:30Z".parse().expect("a time"), &TimeZone::fixed(offset(1)))
    }

    #[test]
    fn typed_and_copied_times_are_understood() {
        for (text, iso) in [
            ("2026-12-26 09:28:00 UTC", "2026-12-26T09:28:00+00:00"),
            (" 2026-12-26T09:28 gmt ", "2026-12-26T09:28:00+00:00"),
            ("2026-12-26 09:28:00.25 +0000 UTC", "2026-12-26T09:28:00.25+00:00"),
            ("2026-12-26 9:28 -05:30", "2026-12-26T09:28:00-05:30"),
            ("2026-12-26 09:28 +01", "2026-12-26T09:28:00+01:00"),
            ("Sat 2026-12-26 09:28:00 UTC", "2026-12-26T09:28:00+00:00"),
            ("Sat Dec 26 09:28:00 UTC 2026", "2026-12-26T09:28:00+00:00"),
            ("Sat, 26 Dec 2026 09:28:00 +0100", "2026-12-26T09:28:00+01:00"),
            ("09:28", "2026-12-26T09:28:00"),
            ("9:28 PM", "2026-12-26T21:28:00"),
            ("09:28Z", "2026-12-25T09:28:00+00:00"),
            ("yesterday 23:50", "2026-12-25T23:50:00"),
            ("Yesterday", "2026-12-25"),
            ("today", "2026-12-26"),
            ("today UTC", "2026-12-25"),
        ] {
            assert_eq!(to_iso(text).as_deref(), Some(iso), "{text}");
        }
    }

    #[test]
    fn nothing_is_guessed() {
        for text in [
            "",
            "UTC",
            "25:00",
            "09:28 10:00",
            "09:28 CET",
            "09:28 +01:00 UTC",
            "01/02/2026 09:28",
            "26-12-25 09:28",
            "Dec 26 09:28",
            "Fri 2026-12-26 09:28",
            "yesterday +01:00",
            "13:00 pm",
        ] {
            assert_eq!(to_iso(text), None, "{text}");
        }
    }
}
