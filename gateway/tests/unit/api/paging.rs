use raftbank_httpd::internals::api::paging::limit;

#[test]
fn page_size_is_between_one_and_the_maximum() {
    assert_eq!((limit(None, 10, 20).unwrap(), limit(Some(20), 10, 20).unwrap()), (10, 20));
    assert!(limit(Some(0), 10, 20).is_err() && limit(Some(21), 10, 20).is_err());
}
