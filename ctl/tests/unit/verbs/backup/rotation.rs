use std::num::NonZeroUsize;
use std::time::Duration;

use bankctl::internals::verbs::backup::rotation::*;

#[test]
fn settings_that_would_fill_the_disk_or_keep_nothing_are_refused() {
    for (text, days) in [("30d", 30), (" 30 days\r", 30), ("2weeks", 14), ("24h", 1), ("Now", 0)] {
        assert_eq!(age(text), Ok(AGE_MIN * days), "{text}");
    }
    assert_eq!((age("never"), count("All")), (Ok(Duration::MAX), Ok(NonZeroUsize::MAX)));
    assert!(["1m", "30", "0", "", "-1d", "monthly"].into_iter().all(|text| age(text).is_err()));
    assert!(["0", "-1", "", "30d", "none"].into_iter().all(|text| count(text).is_err()));
}
