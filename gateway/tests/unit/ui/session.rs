use axum::http::header::{COOKIE, HeaderMap, HeaderValue};
use raftbank_httpd::internals::ui::session::{guard, local_path, secret};

#[test]
fn token_is_found_among_other_cookies() {
    let mut headers = HeaderMap::new();
    assert_eq!(secret(&headers), None);
    headers.append(COOKIE, HeaderValue::from_static("a=b; xraftbank=no; raftbank="));
    headers.append(COOKIE, HeaderValue::from_static("raftbank=raftbank_x;c"));
    assert_eq!(secret(&headers), Some("raftbank_x"));
    assert_ne!(guard("raftbank_x"), guard("raftbank_y"));
}

#[test]
fn login_redirects_only_to_local_paths() {
    for to in ["//evil.example", "https://evil.example", "/\\evil.example", "", "/a\nSet-Cookie: a", "/a b"] {
        assert_eq!(local_path(to), "/", "{to}");
    }
    assert_eq!(local_path("/account?name=a%20b"), "/account?name=a%20b");
}
