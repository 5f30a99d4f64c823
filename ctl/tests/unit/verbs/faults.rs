mod route;

use bankctl::internals::verbs::faults::{delay, loss};

#[test]
fn parses_delay_ranges() {
    for (text, wanted) in [
        ("1s..5s", (1_000, 5_000)),
        ("1..5s", (1_000, 5_000)),
        ("10ms..200ms", (10, 200)),
        ("10..200", (10, 200)),
        ("0..1s", (0, 1_000)),
        ("50ms", (50, 50)),
        ("500us..1.5ms", (1, 2)),
        ("0", (0, 0)),
    ] {
        assert_eq!(delay(text).ok(), Some(wanted), "{text}");
    }
    for text in ["", "..", "5s..1s", "a..b", "-1..2", "1s...2s", "99999999999"] {
        assert!(delay(text).is_err(), "{text}");
    }
}

#[test]
fn parses_loss_percentages() {
    assert_eq!(loss("10").ok(), Some(10.0));
    assert_eq!(loss("0.5%").ok(), Some(0.5));
    for text in ["", "-1", "101", "NaN", "inf", "ten"] {
        assert!(loss(text).is_err(), "{text}");
    }
}
