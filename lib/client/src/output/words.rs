//! Counts and durations in a sentence.

use std::borrow::Borrow;
use std::fmt::Display;

/// A number with a noun whose plural ends in `s`: `1 transfer`, `2 transfers`.
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// Names as in `n1, n2 and n3`.
pub fn listed(names: &[impl Borrow<str>]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => format!("{} and {}", first.join(", "), last.borrow()),
        _ => names.concat(),
    }
}

/// An exact duration, such as `7 days` or `1 hour 30 minutes`.
pub fn duration(ms: u64) -> String {
    let mut parts = Vec::new();
    let mut left_ms = ms;
    for (unit_ms, unit) in [(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1_000, "second")] {
        if left_ms >= unit_ms {
            parts.push(counted(left_ms / unit_ms, unit));
        }
        left_ms %= unit_ms;
    }
    if left_ms > 0 || parts.is_empty() {
        parts.push(format!("{left_ms} ms"));
    }
    parts.join(" ")
}

/// A rough age, such as `0.4 s ago` or `12 min ago`.
pub fn ago(ms: u64) -> String {
    match ms / 1_000 {
        0..10 => format!("{:.1} s ago", ms as f64 / 1_000.0),
        seconds @ 10..120 => format!("{seconds} s ago"),
        seconds @ 120..7_200 => format!("{} min ago", seconds / 60),
        seconds => format!("{} h ago", seconds / 3_600),
    }
}

#[cfg(test)]
mod tests {
    use super::{ago, counted, duration};

    #[test]
    fn numbers_agree_with_their_nouns() {
        assert_eq!([0, 1, 11].map(|count| counted(count, "row")), ["0 rows", "1 row", "11 rows"]);
        assert_eq!(
            [604_800_000, 31_622_400_000, 5_400_000, 1_001, 0].map(duration),
            ["7 days", "366 days", "1 hour 30 minutes", "1 second 1 ms", "0 ms"]
        );
        assert_eq!([420, 15_000, 600_000].map(ago), ["0.4 s ago", "15 s ago", "10 min ago"]);
    }
}
