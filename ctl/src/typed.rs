//! Checks for ambiguous amounts and points in time on the command line.

use std::io::{IsTerminal, stderr, stdin, stdout};

use raftbank_api::When;
use raftbank_client::{Calendar, money, when};
use raftbank_frontend::dates::height_warning;
use raftbank_ledger::Asset;

use crate::failure::Failure;
use crate::output::note;

/// Refuses an amount such as `3.000` on a terminal. A script may mean it as it stands, so there it is a warning.
pub fn check_amount(text: &str, asset: Asset) -> Result<(), Failure> {
    let Some(warning) = money::doubt(text, asset) else { return Ok(()) };
    if stdin().is_terminal() && (stderr().is_terminal() || stdout().is_terminal()) {
        return Err(Failure::usage("bad_amount", format!("{warning} (nothing was executed)")));
    }
    note(&format!("warning: {warning}. The point is read as a decimal point"));
    Ok(())
}

/// A point in time for a report. Only the ledger knows which day `today` is.
#[derive(Clone, Debug)]
pub struct Moment {
    text: String,
    /// Its meaning on a ledger without a time zone.
    pub in_utc: When,
}

impl Moment {
    /// Its meaning on a ledger with this calendar.
    pub fn on(&self, calendar: &Calendar) -> When {
        match self.in_utc {
            When::Day(_) => calendar.when(&self.text).unwrap_or(self.in_utc),
            When::Time(time_ms) => {
                self.warn_of_other_zone(time_ms, calendar);
                self.in_utc
            }
            When::Height(_) => self.in_utc,
        }
    }

    /// A time without a zone is this machine's, whereas dates and the web UI's times are the ledger's.
    fn warn_of_other_zone(&self, time_ms: u64, calendar: &Calendar) {
        let Some(zone) = calendar.time_zone() else { return };
        // This does not parse if the time is relative, or names another zone.
        let in_zone = format!("{} {zone}", self.text);
        if when::when(&in_zone).is_ok_and(|there| there != self.in_utc) {
            note(&format!(
                "warning: {:?} is read in this machine's zone, and so is {} in the ledger's; for the ledger's clock, \
                 write {in_zone:?}",
                self.text,
                calendar.time(time_ms)
            ));
        }
    }
}

/// Reads a [`Moment`]. A script may pad its heights with zeros, so `0928` is only warned about, like `2026`.
pub fn moment(text: &str) -> Result<Moment, String> {
    for warning in clock_without_colon(text).into_iter().chain(height_warning(text)) {
        note(&format!("warning: {warning}"));
    }
    Ok(Moment { text: text.to_owned(), in_utc: when::when(text)? })
}

/// Reads a [`Moment`] for a report that goes by value date, and so must not suggest a time or a height.
pub fn day(text: &str) -> Result<Moment, String> {
    let in_utc = when::when(text).map_err(|_| "expected a date such as 2026-11-30, today or yesterday")?;
    Ok(Moment { text: text.to_owned(), in_utc })
}

/// Reads the point to restore to, where a misreading would drop or keep the wrong payments.
pub fn restore_point(text: &str) -> Result<When, String> {
    if let Some(warning) = clock_without_colon(text) {
        return Err(format!("{warning}, and for a height leave out the leading zero"));
    }
    if let Some(warning) = height_warning(text) {
        note(&format!("warning: {warning}"));
    }
    let point = when::when(text)?;
    // Shortly after midnight, `23:50` means yesterday. A script that gives a date has always been allowed a future one.
    let has_year = text.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= 4);
    match (point, when::when("-0s")?) {
        (When::Time(time_ms), When::Time(now_ms)) if time_ms > now_ms && !has_year => {
            Err(format!("{} is in the future; add a date, or `yesterday`", when::local(time_ms)))
        }
        _ => Ok(point),
    }
}

/// Returns a warning for a height that looks like a time of day, such as `0928` or `092805`. Six digits with two
/// leading zeros count as a padded height.
fn clock_without_colon(text: &str) -> Option<String> {
    let is_padded = match text.len() {
        4 => text.starts_with('0'),
        6 => text.starts_with('0') && !text.starts_with("00"),
        _ => false,
    };
    if !is_padded {
        return None;
    }
    let height: u64 = text.parse().ok()?;
    let parts: Vec<_> = (0..text.len()).step_by(2).map(|at| &text[at..at + 2]).collect();
    let is_clock = parts.iter().all(|part| *part < "60");
    is_clock.then(|| format!("{text} is read as block height {height}; for a time of day write {}", parts.join(":")))
}

#[cfg(test)]
mod tests {
    use raftbank_api::When;

    use super::restore_point;

    #[test]
    fn ambiguous_restore_point_is_rejected() {
        for (text, advice) in [("0928", "write 09:28,"), ("0005", "write 00:05,"), ("092805", "write 09:28:05,")] {
            assert!(restore_point(text).expect_err(text).contains(advice), "{text}");
        }
        for text in ["0", "928", "1430", "0999", "000120"] {
            assert_eq!(restore_point(text), Ok(When::Height(text.parse().expect("a number"))));
        }
        // In the last second of a day, no time of day is safely ahead.
        while restore_point("23:59:59 UTC").is_ok() {
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        assert!(restore_point("23:59:59.999 UTC").expect_err("later today").contains("in the future"));
        for text in ["00:00 UTC", "yesterday 23:59 UTC", "2999-01-01 09:28:00 UTC", "-1h"] {
            assert!(matches!(restore_point(text), Ok(When::Time(_))), "{text}");
        }
    }
}
