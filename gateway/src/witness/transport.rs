//! One bounded HTTP or HTTPS request to a witness. No redirect is followed, and no proxy used.

use std::error::Error;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::header::{CONTENT_TYPE, HOST, USER_AGENT};
use axum::http::{Request, StatusCode, Uri};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The maximum size of a response's headers, and of its body. Post-quantum cosignatures take over 3 KiB each.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Version-free, because a witness is an outsider.
const AGENT: &str = "raftbank-httpd";

type AnyError = Box<dyn Error + Send + Sync>;

/// Where a witness takes submissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    is_https: bool,
    host: ServerName<'static>,
    port: u16,
    authority: String,
    path: String,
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

    pub(super) fn is_https(&self) -> bool {
        self.is_https
    }

    /// Returns the response's status and text. The caller bounds the time.
    pub(super) async fn post(&self, tls: &Arc<ClientConfig>, body: String) -> Result<(StatusCode, String), AnyError> {
        let request = Request::post(&self.path).header(HOST, &self.authority).header(USER_AGENT, AGENT);
        let request = request.header(CONTENT_TYPE, "text/plain; charset=utf-8").body(Body::from(body))?;
        let stream = TcpStream::connect((&*self.host.to_str(), self.port)).await?;
        stream.set_nodelay(true)?;
        if self.is_https {
            exchange(TlsConnector::from(Arc::clone(tls)).connect(self.host.clone(), stream).await?, request).await
        } else {
            exchange(stream, request).await
        }
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<Body>,
) -> Result<(StatusCode, String), AnyError> {
    let (mut sender, connection) =
        http1::Builder::new().max_buf_size(RESPONSE_BYTES_MAX).handshake(TokioIo::new(stream)).await?;
    let response = async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await?;
        Ok::<_, AnyError>((head.status, String::from_utf8_lossy(&body).into_owned()))
    };
    // Not a task of its own, so that a timeout closes it. Its errors reach the response too.
    let drive = async {
        let _ = connection.await;
        std::future::pending().await
    };
    tokio::select! {
        response = response => response,
        never = drive => never,
    }
}

/// Trusts the certificate authorities in a PEM file, or none.
// See `Identity::load`.
#[allow(deprecated)]
pub(super) fn client_config(authorities: Option<&Path>) -> Result<Arc<ClientConfig>, AnyError> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = authorities {
        let pem = fs::read(path)?;
        let pem = pem.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&pem);
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>()?);
        if roots.is_empty() {
            return Err("it has no PEM certificate (BEGIN CERTIFICATE)".into());
        }
    }
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    Ok(Arc::new(config.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::Write;
    use std::process::Command;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::{Endpoint, client_config};
    use crate::tls::Identity;

    #[tokio::test]
    async fn https_needs_a_trusted_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let arguments = "req -x509 -newkey ed25519 -nodes -subj /CN=w -keyout key -out certificate \
                         -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        if Command::new("openssl").args(arguments.split(' ')).current_dir(&dir).output().is_err() {
            // Not `eprintln`, which the test harness would hide.
            return std::io::stderr().write_all(b"\nskipped: openssl is not installed\n").unwrap();
        }
        let (certificate, key) = (dir.path().join("certificate"), dir.path().join("key"));
        let acceptor = TlsAcceptor::from(Identity::load((&certificate, &key)).unwrap().config);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = Endpoint::parse(&format!("https://{}", listener.local_addr().unwrap())).unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(mut stream) = acceptor.accept(stream).await else { continue };
                while stream.read_u8().await.unwrap() != b'!' {}
                stream.write_all(b"HTTP/1.1 409 Conflict\r\ncontent-length: 2\r\n\r\n7\n").await.unwrap();
                stream.shutdown().await.unwrap();
            }
        });
        let post = async |authorities| endpoint.post(&client_config(authorities).unwrap(), "!".to_owned()).await;
        assert!(post(None).await.unwrap_err().to_string().contains("certificate"));
        let (status, text) = post(Some(&certificate)).await.unwrap();
        assert_eq!((status.as_u16(), &*text), (409, "7\n"));
        client_config(Some(&key)).unwrap_err();
    }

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
