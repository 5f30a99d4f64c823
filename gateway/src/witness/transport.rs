//! Bounded HTTP or HTTPS requests to a witness, on one persistent connection. No redirect is followed, and no proxy used.

use std::error::Error;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use axum::body::{Body, to_bytes};
use axum::http::header::{CONTENT_TYPE, HOST, RETRY_AFTER, USER_AGENT};
use axum::http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use raftbank_wire::dial::Dialer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::pace::Usage;
use crate::config::Endpoint;

/// The maximum size of a response's headers, and of its body. Post-quantum cosignatures take over 3 KiB each.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Version-free, because a witness is an outsider.
const AGENT: &str = "raftbank-httpd";
/// The timeout for connecting to each address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A firewall may have silently dropped a connection that was idle for longer.
const IDLE_MAX: Duration = Duration::from_secs(90);

type AnyError = Box<dyn Error + Send + Sync>;

/// The HTTP client of one witness.
pub struct Transport {
    endpoint: Endpoint,
    tls: TlsConnector,
    dialer: Dialer,
    /// The connection of the last complete response, and when that arrived. A request takes it out, so that a timeout
    /// closes it.
    idle: Option<(Connection, Instant)>,
    /// The last connection has given no response, so its address may be dead even though it accepts.
    is_suspect: bool,
    usage: Usage,
}

struct Connection {
    sender: http1::SendRequest<Body>,
    /// Drives the connection until it is dropped. Its errors reach the response too.
    _driver: JoinSet<hyper::Result<()>>,
}

impl Transport {
    pub fn new(endpoint: &Endpoint, tls: &Arc<ClientConfig>) -> Self {
        let (host, port) = (endpoint.host.to_str(), endpoint.port);
        let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let (dialer, tls) = (Dialer::new(&address), TlsConnector::from(Arc::clone(tls)));
        Self { endpoint: endpoint.clone(), tls, dialer, idle: None, is_suspect: false, usage: Usage::default() }
    }

    /// Returns the response's status and text. The caller bounds the time.
    pub async fn post(&mut self, body: String) -> Result<(StatusCode, String), AnyError> {
        self.usage.requests += 1;
        if let Some((mut connection, _)) = self.idle.take().filter(|(_, since)| since.elapsed() < IDLE_MAX)
            && connection.sender.ready().await.is_ok()
        {
            match connection.sender.send_request(self.request(body.clone())?).await {
                Ok(response) => return self.read(response, connection).await,
                // The witness may just have closed it as idle. Repeating a submission is harmless.
                Err(_) => self.usage.requests += 1,
            }
        }
        let mut connection = self.connect().await?;
        let response = connection.sender.send_request(self.request(body)?).await?;
        self.read(response, connection).await
    }

    /// The usage since the last call.
    pub fn take_usage(&mut self) -> Usage {
        std::mem::take(&mut self.usage)
    }

    fn request(&self, body: String) -> axum::http::Result<Request<Body>> {
        let Endpoint { path, authority, .. } = &self.endpoint;
        let request = Request::post(path).header(HOST, authority).header(USER_AGENT, AGENT);
        request.header(CONTENT_TYPE, "text/plain; charset=utf-8").body(Body::from(body))
    }

    async fn connect(&mut self) -> Result<Connection, AnyError> {
        if std::mem::take(&mut self.is_suspect) {
            self.dialer.demote();
        }
        let stream = self.dialer.connect(CONNECT_TIMEOUT).await?;
        self.is_suspect = true;
        if self.endpoint.is_https {
            handshake(self.tls.connect(self.endpoint.host.clone(), stream).await?).await
        } else {
            handshake(stream).await
        }
    }

    async fn read(
        &mut self,
        response: Response<Incoming>,
        connection: Connection,
    ) -> Result<(StatusCode, String), AnyError> {
        let (head, body) = response.into_parts();
        let header = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok());
        self.usage.retry_after = header.and_then(|value| retry_after(value, SystemTime::now()));
        let body = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await?;
        (self.idle, self.is_suspect) = (Some((connection, Instant::now())), false);
        Ok((head.status, String::from_utf8_lossy(&body).into_owned()))
    }
}

async fn handshake(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<Connection, AnyError> {
    let (sender, connection) =
        http1::Builder::new().max_buf_size(RESPONSE_BYTES_MAX).handshake(TokioIo::new(stream)).await?;
    Ok(Connection { sender, _driver: JoinSet::from_iter([connection]) })
}

/// Reads seconds or a date (RFC 9110, section 10.2.3).
pub fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    let until_date = || httpdate::parse_http_date(value).ok()?.duration_since(now).ok();
    value.parse().ok().map(Duration::from_secs).or_else(until_date)
}

/// Trusts the certificate authorities in a PEM file, or none.
// See `Identity::load`.
#[allow(deprecated)]
pub fn client_config(authorities: Option<&Path>) -> Result<Arc<ClientConfig>, AnyError> {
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
