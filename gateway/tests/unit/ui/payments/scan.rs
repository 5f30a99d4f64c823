use raftbank_httpd::internals::ui::payments::scan::rounded;

#[test]
fn rounded_cursor_advances_but_hides_its_request() {
    assert_eq!([(130, 7), (131, 0), (190, 99)].map(|cursor| rounded(cursor, (1_000, 0))), [(192, 0); 3]);
    assert_eq!([rounded((5, 1_001), (5, 8_000)), rounded((5, 1), (5, 2))], [(5, 1_024), (5, 1)]);
}
