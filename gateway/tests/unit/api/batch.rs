use std::borrow::Cow;

use raftbank_httpd::internals::api::batch::*;
use raftbank_httpd::internals::api::input::Whole;

#[test]
fn names_are_borrowed_from_the_body_unless_they_have_escapes() {
    let body = Whole(br#"{"transfers":[{"id":"a\u003ab","from":"x","to":"\u0079","amount":1}]}"#.to_vec());
    let Batch { transfers } = body.json().unwrap();
    assert!(matches!(transfers[0].from, Cow::Borrowed("x")));
    assert_eq!((&*transfers[0].id, &*transfers[0].to), ("a:b", "y"));
}
