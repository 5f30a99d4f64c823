//! The arguments that say which state of the ledger a command reads: a point in time, a span, or one node's own.

use clap::Args;
use raftbank_api::When;
use raftbank_client::{Calendar, Span, when};

use crate::failure::Failure;

/// The `--local` flag of a read.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct LocalArg {
    /// Read this node's possibly stale state without contacting a quorum.
    #[arg(long)]
    pub local: bool,
}

/// The `--from` and `--to` flags of a report.
#[derive(Clone, Debug, Args)]
#[allow(clippy::doc_markdown)]
pub struct SpanArg {
    /// Start of the range: a date (2026-11-01), a time ("2026-11-01 18:00"), a relative time (-7d) or a height
    /// (block:120). A date selects by value date; the other forms select by commit.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = moment)]
    pub from: Option<Moment>,
    /// End of the range, inclusive. Default: now.
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, value_parser = moment)]
    pub to: Option<Moment>,
}

impl SpanArg {
    /// The span on a ledger with this calendar.
    pub fn on(&self, calendar: &Calendar) -> Result<Span, Failure> {
        let on = |end: Option<&Moment>| end.map(|end| end.on(calendar)).transpose();
        Ok(Span { from: on(self.from.as_ref())?, to: on(self.to.as_ref())? })
    }
}

/// A point in time for a report. Only the ledger knows which day `today` is.
#[derive(Clone, Debug)]
pub struct Moment {
    text: String,
    /// Its meaning on a ledger without a time zone.
    pub in_utc: When,
}

impl Moment {
    /// Its meaning on a ledger with this calendar. Refuses a time of day that this machine's zone and the ledger's
    /// read differently.
    pub fn on(&self, calendar: &Calendar) -> Result<When, Failure> {
        match (self.in_utc, calendar.time_zone()) {
            (When::Day(_), _) => Ok(calendar.when(&self.text).unwrap_or(self.in_utc)),
            (When::Time(time_ms), Some(zone)) => {
                // This does not parse if the time is relative, or names another zone.
                let in_zone = format!("{} {zone}", self.text);
                if when::when(&in_zone).is_ok_and(|there| there != self.in_utc) {
                    let message = format!(
                        "{:?} has no time zone, and this machine's differs from the ledger's; write {in_zone:?} for \
                         the ledger's clock, or {:?} for this machine's",
                        self.text,
                        when::local(time_ms)
                    );
                    return Err(Failure::usage("bad_range", message));
                }
                Ok(self.in_utc)
            }
            _ => Ok(self.in_utc),
        }
    }
}

/// Reads a [`Moment`].
pub fn moment(text: &str) -> Result<Moment, String> {
    Ok(Moment { text: text.to_owned(), in_utc: when::when(text)? })
}

/// Reads a [`Moment`] for a report that goes by value date, and so must not suggest a time or a height.
pub fn day(text: &str) -> Result<Moment, String> {
    moment(text).map_err(|_| "expected a date such as 2026-11-30, today or yesterday".to_owned())
}

/// Reads the point to restore to, where a misreading would drop or keep the wrong payments.
pub fn restore_point(text: &str) -> Result<When, String> {
    let point = when::when(text)?;
    // Shortly after midnight, `23:50` means yesterday. A time with a date may be in the future.
    let has_year = text.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= 4);
    match (point, when::when("-0s")?) {
        (When::Time(time_ms), When::Time(now_ms)) if time_ms > now_ms && !has_year => {
            Err(format!("{} is in the future; add a date, or `yesterday`", when::local(time_ms)))
        }
        _ => Ok(point),
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::When;

    use super::restore_point;

    #[test]
    fn ambiguous_restore_point_is_rejected() {
        for text in ["0928", "2027", "20261231"] {
            assert!(restore_point(text).expect_err(text).contains("block:"), "{text}");
        }
        assert_eq!(restore_point("block:2027"), Ok(When::Height(2027)));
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
