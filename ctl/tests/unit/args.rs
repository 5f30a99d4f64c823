use bankctl::internals::args::hold_timeout;

#[test]
fn hold_timeout_is_1_ms_to_366_days() {
    assert_eq!(hold_timeout("1ms"), Ok(1));
    assert_eq!(hold_timeout("7d"), Ok(604_800_000));
    assert_eq!(hold_timeout("366d"), Ok(31_622_400_000));
    for text in ["0s", "10us", "366d 1ms", "soon", "", "-5s", "5"] {
        assert!(hold_timeout(text).is_err(), "{text}");
    }
}
