//! The two text formats of `/metrics`, and the choice between them.

use std::fmt;

use axum::http::HeaderMap;
use axum::http::header::ACCEPT;
use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::registry::Registry;

/// An exposition format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Prometheus's own text format, which every tool reads.
    Prometheus,
    OpenMetrics,
}

impl Format {
    /// OpenMetrics only for a client that names it, and that does not prefer plain text.
    pub fn preferred(headers: &HeaderMap) -> Self {
        let open_metrics = weight(headers, "application/openmetrics-text");
        if open_metrics > 0.0 && open_metrics >= weight(headers, "text/plain") {
            Self::OpenMetrics
        } else {
            Self::Prometheus
        }
    }

    pub fn content_type(self) -> &'static str {
        match self {
            Self::Prometheus => prometheus_text::CONTENT_TYPE,
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }

    pub fn encode(self, [first, last]: [&Registry; 2]) -> Result<String, fmt::Error> {
        let mut out = String::new();
        match self {
            Self::Prometheus => {
                prometheus_text::encode(&mut out, first)?;
                prometheus_text::encode(&mut out, last)?;
                // `promtool` allows the label `quantile` only on a summary, which the library cannot declare.
                Ok(out.replacen("raftbank_node_sync_seconds gauge\n", "raftbank_node_sync_seconds summary\n", 1))
            }
            Self::OpenMetrics => {
                text::encode_registry(&mut out, first)?;
                text::encode(&mut out, last)?;
                Ok(out)
            }
        }
    }
}

/// The highest `q` that `Accept` gives to a media type, or 0 if it does not name the type (RFC 9110, section 12.5.1).
fn weight(headers: &HeaderMap, media_type: &str) -> f32 {
    let lines = headers.get_all(ACCEPT).iter().filter_map(|line| line.to_str().ok());
    let mut highest: f32 = 0.0;
    for range in lines.flat_map(|line| line.split(',')) {
        let mut parts = range.split(';').map(str::trim);
        if parts.next().is_some_and(|name| name.eq_ignore_ascii_case(media_type)) {
            highest = highest.max(parts.find_map(|part| part.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0));
        }
    }
    highest
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::{ACCEPT, Format, HeaderMap};

    #[test]
    fn open_metrics_is_sent_only_to_a_client_that_prefers_it() {
        let scraper = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
        for (accept, expected) in [
            ("*/*", Format::Prometheus),
            ("application/openmetrics-text; q=0", Format::Prometheus),
            ("application/openmetrics-text;q=0.5, text/plain", Format::Prometheus),
            ("Application/OpenMetrics-Text", Format::OpenMetrics),
            (scraper, Format::OpenMetrics),
        ] {
            let headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(accept))]);
            assert_eq!(Format::preferred(&headers), expected, "{accept}");
        }
    }
}
