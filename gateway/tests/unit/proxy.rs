use axum::http::header::HeaderMap;
use axum::http::{HeaderName, HeaderValue, Version};
use raftbank_httpd::internals::config::Http;
use raftbank_httpd::internals::proxy::*;

#[test]
fn proxies_and_their_scheme_are_recognised() {
    let (old, new) = (Version::HTTP_10, Version::HTTP_11);
    for (version, lines, proxied, https) in [
        (new, "", false, false),
        (old, "", false, false),
        (new, "connection: close", false, false),
        (new, "origin: https://bank.example", false, true),
        (old, "connection: close", true, true),
        (old, "connection: close\norigin: http://bank.example", true, false),
        (new, "x-real-ip: 192.0.2.1\norigin: null", true, true),
        (new, "x-forwarded-proto: http", true, false),
        (new, "x-forwarded-proto: HTTPS, http", true, true),
        (new, "x-forwarded-proto: http\norigin: https://bank.example", true, true),
        (new, "forwarded: for=192.0.2.1;proto=\"http\"", true, false),
        (new, "forwarded: for=192.0.2.1; proto=https", true, true),
    ] {
        let header = |line: &'static str| {
            let (name, value) = line.split_once(": ").expect("a header");
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        let (http, headers) = (Http::default(), lines.lines().map(header).collect());
        assert_eq!(
            (is_proxied(&http, version, &headers), is_https(&http, version, &headers)),
            (proxied, https),
            "{lines}"
        );
    }
    assert!(is_proxied(&Http { behind_proxy: true, ..Http::default() }, new, &HeaderMap::new()));
}
