use axum::http::Uri;
use raftbank_httpd::internals::api::height_warning::of;

#[test]
fn only_a_route_that_takes_a_date_suggests_one() {
    assert!(of(&Uri::from_static("/v1/accounts/proof?at=2026")).is_some());
    assert_eq!(of(&Uri::from_static("/v1/accounts/ada/proof?at=2026")), None);
}
