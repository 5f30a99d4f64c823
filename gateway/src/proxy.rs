//! Detects a reverse proxy, behind which every request comes from loopback and TLS ends before the gateway.
//!
//! Any client can forge the headers that are read here. So they never grant access; they only withdraw the trust in loopback
//! or decide on the attributes of the client's own cookie.

use axum::http::header::{CONNECTION, FORWARDED, HeaderMap, ORIGIN};
use axum::http::{HeaderName, HeaderValue, Version};
use tower_http::set_header::SetResponseHeaderLayer;

use crate::config::Http;

/// Headers that proxies add.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// Whether a request may have come through a proxy.
pub fn is_proxied(http: &Http, version: Version, headers: &HeaderMap) -> bool {
    // A bare `proxy_pass` of nginx adds no header, but it is the rare client that sends HTTP/1.0 with `Connection: close`.
    let is_bare_nginx = version == Version::HTTP_10 && headers.get(CONNECTION).is_some_and(|value| value == "close");
    http.behind_proxy || is_bare_nginx || PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// Whether the browser uses HTTPS. Behind a proxy that is assumed unless the proxy or the browser says otherwise.
pub fn is_https(http: &Http, version: Version, headers: &HeaderMap) -> bool {
    let text = |name: &str| {
        let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
        values.collect::<Vec<_>>().join(",").to_ascii_lowercase()
    };
    let origin = text(ORIGIN.as_str());
    let proto = text("x-forwarded-proto");
    let forwarded = text(FORWARDED.as_str());
    let schemes =
        (origin.split_once("://").map(|(scheme, _)| scheme).into_iter()).chain(proto.split(',').map(str::trim)).chain(
            forwarded.split([',', ';']).filter_map(|pair| Some(pair.trim().strip_prefix("proto=")?.trim_matches('"'))),
        );
    let schemes: Vec<&str> = schemes.collect();
    http.tls().is_some()
        || schemes.contains(&"https")
        || (is_proxied(http, version, headers) && !schemes.contains(&"http"))
}

/// Tells nginx to pass a stream on as it comes.
pub const UNBUFFERED: (&str, &str) = ("x-accel-buffering", "no");

/// Adds [`UNBUFFERED`] to every response.
pub fn unbuffered() -> SetResponseHeaderLayer<HeaderValue> {
    SetResponseHeaderLayer::overriding(HeaderName::from_static(UNBUFFERED.0), HeaderValue::from_static(UNBUFFERED.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_and_their_scheme_are_recognised() {
        let old = Version::HTTP_10;
        let new = Version::HTTP_11;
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
            let http = Http::default();
            let headers = lines.lines().map(header).collect();
            assert_eq!(
                (is_proxied(&http, version, &headers), is_https(&http, version, &headers)),
                (proxied, https),
                "{lines}"
            );
        }
        assert!(is_proxied(&Http { behind_proxy: true, ..Http::default() }, new, &HeaderMap::new()));
    }
}
