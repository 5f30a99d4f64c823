use raftbank_httpd::internals::tokens::expiry::Expiry;

#[test]
fn expiry_is_a_duration_a_time_or_the_last_valid_day() {
    let read = |text| Expiry::from_argument(text).map(|expiry| expiry.to_string());
    assert_eq!(read("2999-03-31").unwrap(), "2999-04-01T00:00:00Z");
    assert_eq!(read("2999-03-31T18:00+02:00").unwrap(), "2999-03-31T16:00:00Z");
    assert_eq!(Expiry::from_argument("90d").unwrap().remaining().unwrap().as_secs().div_ceil(7_200) / 12, 90);
    for text in ["", "90", "0s", "-1d", "soon", "2020-01-01", "9999-12-31", "99999999999y", "2999-02-30"] {
        assert!(read(text).is_err(), "{text}");
    }
}
