use raftbank_httpd::internals::events::cursor::Cursor;

#[test]
fn both_forms_round_trip_and_malformed_hash_is_refused() {
    let hashed = format!("12-3-{}", "ab".repeat(32));
    for text in ["12-3", &hashed] {
        assert_eq!(text.parse::<Cursor>().unwrap().to_string(), text);
    }
    for text in ["", "12", "12-3-", &hashed[..40], &hashed[3..], &format!("{hashed}-1")] {
        assert_eq!(text.parse::<Cursor>().unwrap_err().code, "bad_cursor", "{text}");
    }
}
