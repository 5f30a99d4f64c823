use bankctl::internals::typed::restore_point;
use raftbank_api::When;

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
