//! Warns of a report's `at`, `from` or `to` if that is a block height which reads as a date, such as `2026`.
//!
//! Reports are streamed, and their types are released, so the warning is added to the finished response.

use axum::body::{Body, Bytes, HttpBody};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{HeaderValue, Uri};
use axum::response::Response;
use futures_util::TryStreamExt;
use raftbank_frontend::dates::height_warning;

/// The routes that take both dates and heights. Events, blocks and balance proofs go by height alone.
const REPORTS: [&str; 4] = ["/v1/accounts", "/v1/export", "/v1/search", "/v1/totals"];

/// The warning that a request's URL deserves.
pub fn of(uri: &Uri) -> Option<String> {
    let query = uri.query()?;
    let is_report = REPORTS.iter().any(|route| uri.path().starts_with(route));
    if !is_report || uri.path().split('/').nth(4) == Some("proof") {
        return None;
    }
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.filter(|(name, _)| ["at", "from", "to"].contains(name)).find_map(|(_, value)| height_warning(value))
}

/// Adds the warning as a header, and as the field `warnings` of a JSON report.
pub fn attach(mut response: Response, warning: &str) -> Response {
    let length = response.body().size_hint().exact();
    let headers = response.headers_mut();
    headers.insert("raftbank-warning", HeaderValue::from_str(warning).expect("it quotes only a number"));
    if headers.get(CONTENT_TYPE).is_none_or(|kind| kind != "application/json") {
        return response;
    }
    // Every report is an object with at least one field, so `start` replaces its opening brace.
    let start = format!(r#"{{"warnings":{},"#, serde_json::json!([warning]));
    match length {
        Some(length) => headers.insert(CONTENT_LENGTH, (length + start.len() as u64 - 1).into()),
        None => headers.remove(CONTENT_LENGTH),
    };
    let mut start = Some(start);
    let prepend = move |chunk: Bytes| match start.take_if(|_| !chunk.is_empty()) {
        Some(start) => Bytes::from([start.as_bytes(), &chunk[1..]].concat()),
        None => chunk,
    };
    response.map(|body| Body::from_stream(body.into_data_stream().map_ok(prepend)))
}

#[cfg(test)]
mod tests {
    use super::{Uri, of};

    #[test]
    fn only_a_route_that_takes_a_date_suggests_one() {
        assert!(of(&Uri::from_static("/v1/accounts/proof?at=2026")).is_some());
        assert_eq!(of(&Uri::from_static("/v1/accounts/ada/proof?at=2026")), None);
    }
}
