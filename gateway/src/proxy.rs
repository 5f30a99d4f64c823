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
    let (origin, proto, forwarded) = (text(ORIGIN.as_str()), text("x-forwarded-proto"), text(FORWARDED.as_str()));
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
