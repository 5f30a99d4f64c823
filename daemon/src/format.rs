//! Number formatting for messages.

use std::time::Duration;

use raftbank_api::catch_up::time_left;

/// As in `1,200 of 5,000 blocks, about 4 min left`.
pub(crate) fn progress(done: u64, total: Option<u64>, unit: &str, elapsed: Duration) -> String {
    let Some(total) = total.filter(|total| *total >= done) else { return format!("{} {unit}", grouped(done)) };
    let counts = format!("{} of {} {unit}", grouped(done), grouped(total));
    if done == 0 || done == total {
        return counts;
    }
    let left_ms = elapsed.as_millis() * u128::from(total - done) / u128::from(done);
    format!("{counts}, {}", time_left(left_ms.try_into().unwrap_or(u64::MAX)))
}

/// Formats a number with thousands separators, as in `1,204`.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::grouped;

    #[test]
    fn progress_has_the_time_left_once_it_is_known() {
        let shown =
            [0, 1_000, 6_000].map(|done| super::progress(done, Some(5_000), "MiB", super::Duration::from_secs(60)));
        assert_eq!(shown, ["0 of 5,000 MiB", "1,000 of 5,000 MiB, about 4 min left", "6,000 MiB"]);
    }

    #[test]
    fn groups_thousands() {
        let shown = [0, 12, 999, 1_000, 123_456, 1_234_567].map(grouped);
        assert_eq!(shown, ["0", "12", "999", "1,000", "123,456", "1,234,567"]);
    }
}
