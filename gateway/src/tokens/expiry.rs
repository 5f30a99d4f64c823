//! When a token expires.

use std::fmt;
use std::time::Duration;

use raftbank_client::api::When;
use raftbank_client::when;
use raftbank_os::time::{TIME_MS_MAX, millis, now, parse_utc, utc_seconds};
use serde::{Deserialize, Serialize};

/// The first moment at which a secret no longer works, as a Unix time. Stored as RFC 3339 in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Expiry(Duration);

/// The year 10000, which RFC 3339 cannot express.
const END: Duration = Duration::from_millis(TIME_MS_MAX + 1);

impl Expiry {
    /// Long past.
    pub(super) const EPOCH: Self = Self(Duration::ZERO);

    /// Reads `--expires`: a duration from now, a time, or the last valid day in UTC.
    ///
    /// # Errors
    /// It is none of these, or it is not in the future.
    pub fn from_argument(text: &str) -> Result<Self, String> {
        let expected = || {
            format!(
                "{text:?} is not a duration (90d, 12h), a date (2027-03-31) or a time (2027-03-31T18:00Z) before the year 10000"
            )
        };
        let count = text.strip_suffix(['m', 'M']).and_then(|count| count.parse::<u64>().ok());
        // `6m` is minutes and `30M` is months, but people write either for the other.
        if let Some(count) = count.filter(|count| *count <= 12 || text.ends_with('M')) {
            return Err(format!("{text} could be minutes or months; write {count}min or {count}months"));
        }
        let since_epoch = match (humantime::parse_duration(text), when::when(text)) {
            (Ok(duration), _) => now().saturating_add(duration),
            (_, Ok(When::Time(ms))) => Duration::from_millis(ms),
            (_, Ok(day @ When::Day(_))) => match when::in_blocks(day, false) {
                Ok(When::Time(last_ms)) => Duration::from_millis(last_ms + 1),
                _ => return Err(expected()),
            },
            _ => return Err(expected()),
        };
        // Rounded up to the whole seconds that the file keeps.
        let seconds = since_epoch.as_secs().saturating_add(u64::from(since_epoch.subsec_nanos() > 0));
        if seconds >= END.as_secs() {
            return Err(expected());
        }
        if since_epoch <= now() {
            return Err(format!("{text:?} is not in the future"));
        }
        Ok(Self(Duration::from_secs(seconds)))
    }

    /// The time until then; `None` once it has passed.
    pub fn remaining(self) -> Option<Duration> {
        self.0.checked_sub(now())
    }

    /// Whether it has passed.
    pub fn has_passed(self) -> bool {
        self.remaining().is_none()
    }
}

impl fmt::Display for Expiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&utc_seconds(millis(self.0)))
    }
}

impl TryFrom<String> for Expiry {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let time = parse_utc(&text);
        time.map(Self)
            .ok_or_else(|| format!("invalid expiry {text:?}; write it in UTC, as in \"2027-03-31T18:00:00Z\""))
    }
}

impl From<Expiry> for String {
    fn from(expiry: Expiry) -> Self {
        expiry.to_string()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::Expiry;

    #[test]
    fn expiry_is_a_duration_a_time_or_the_last_valid_day() {
        let read = |text| Expiry::from_argument(text).map(|expiry| expiry.to_string());
        assert_eq!(read("2999-03-31").unwrap(), "2999-04-01T00:00:00Z");
        assert_eq!(read("2999-03-31T18:00+02:00").unwrap(), "2999-03-31T16:00:00Z");
        assert_eq!(Expiry::from_argument("90d").unwrap().remaining().unwrap().as_secs().div_ceil(7_200) / 12, 90);
        assert!(["30m", "6min", "6months"].map(read).iter().all(Result::is_ok));
        for text in
            ["", "90", "0s", "6m", "30M", "-1d", "soon", "2020-01-01", "9999-12-31", "99999999999y", "2999-02-30"]
        {
            assert!(read(text).is_err(), "{text}");
        }
    }
}
