use raftbank_httpd::internals::link::Link;

#[test]
fn link_has_no_marks_of_emphasis() {
    assert_eq!(Link::of_proof("*a* _b_ ~c~ `d`\n").path, "/check#receipt=%2Aa%2A+%5Fb%5F+%7Ec%7E+%60d%60%0A");
}
