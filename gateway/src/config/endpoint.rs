//! A witness's URL, as `witness.urls` has it.

use axum::http::Uri;
use tokio_rustls::rustls::pki_types::ServerName;

/// Where a witness takes submissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    pub(crate) is_https: bool,
    pub(crate) host: ServerName<'static>,
    pub(crate) port: u16,
    pub(crate) authority: String,
    pub(crate) path: String,
}

impl Endpoint {
    /// Reads a witness's submission prefix.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn parse(url: &str) -> Result<Self, String> {
        let uri: Uri = url.parse().map_err(|error| format!("the URL is invalid: {error}"))?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
            return Err("the URL must begin with https:// or http://".to_owned());
        };
        if authority.as_str().contains('@') || url.contains(['?', '#']) {
            return Err("the URL cannot have a user, a query or a fragment".to_owned());
        }
        let is_https = scheme == "https";
        let port = match authority.port_u16() {
            Some(port) if port > 0 => port,
            None if authority.as_str() == authority.host() => [80, 443][usize::from(is_https)],
            _ => return Err("the URL's port is invalid".to_owned()),
        };
        let host = ServerName::try_from(authority.host().trim_matches(['[', ']']).to_owned());
        let host = host.map_err(|_| "the URL's host is invalid".to_owned())?;
        let prefix = uri.path().trim_end_matches('/');
        let path = format!("{}/add-checkpoint", prefix.strip_suffix("/add-checkpoint").unwrap_or(prefix));
        Ok(Self { is_https, host, port, authority: authority.to_string(), path })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::Endpoint;

    #[test]
    fn prefix_names_the_host_port_and_path() {
        for (url, expected) in [
            ("https://w.example", "w.example 443 /add-checkpoint"),
            ("http://w.example/a/", "w.example 80 /a/add-checkpoint"),
            ("http://[::1]:7380/add-checkpoint", "::1 7380 /add-checkpoint"),
        ] {
            let Endpoint { host, port, path, .. } = Endpoint::parse(url).unwrap();
            assert_eq!(format!("{} {port} {path}", host.to_str()), expected);
        }
        for url in ["", "w.example", "ftp://w", "http://a:b@w", "http://w?a", "http://w#a", "http://w:99999", "http://"]
        {
            Endpoint::parse(url).unwrap_err();
        }
    }
}
