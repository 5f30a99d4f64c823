//! Bounded HTTP or HTTPS requests to a witness, on one persistent connection. No redirect is followed, and no proxy used.

use std::error::Error;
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
pub(super) struct Transport {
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
        let host = endpoint.host.to_str();
        let port = endpoint.port;
        let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let dialer = Dialer::new(&address);
        let tls = TlsConnector::from(Arc::clone(tls));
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
        self.idle = Some((connection, Instant::now()));
        self.is_suspect = false;
        Ok((head.status, String::from_utf8_lossy(&body).into_owned()))
    }
}

async fn handshake(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<Connection, AnyError> {
    let (sender, connection) =
        http1::Builder::new().max_buf_size(RESPONSE_BYTES_MAX).handshake(TokioIo::new(stream)).await?;
    Ok(Connection { sender, _driver: JoinSet::from_iter([connection]) })
}

/// Reads seconds or a date (RFC 9110, section 10.2.3).
fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    let until_date = || httpdate::parse_http_date(value).ok()?.duration_since(now).ok();
    value.parse().ok().map(Duration::from_secs).or_else(until_date)
}

/// Trusts the certificate authorities in a PEM file, or none.
// See `Identity::load`.
#[allow(deprecated)]
pub(super) fn client_config(authorities: Option<&Path>) -> Result<Arc<ClientConfig>, AnyError> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = authorities {
        let pem = raftbank_os::file::read_short(path, crate::tls::PEM_BYTES_MAX)?;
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

    use super::{Endpoint, SystemTime, Transport, client_config, retry_after};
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
        let certificate = dir.path().join("certificate");
        let key = dir.path().join("key");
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
        let post = async |authorities| {
            Transport::new(&endpoint, &client_config(authorities).unwrap()).post("!".to_owned()).await
        };
        assert!(post(None).await.unwrap_err().to_string().contains("certificate"));
        let (status, text) = post(Some(&certificate)).await.unwrap();
        assert_eq!((status.as_u16(), &*text), (409, "7\n"));
        client_config(Some(&key)).unwrap_err();
    }

    #[tokio::test]
    async fn connection_is_reused_until_the_witness_closes_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = Endpoint::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        tokio::spawn(async move {
            for number in 0..2 {
                let (mut stream, _) = listener.accept().await.unwrap();
                for _ in 0..2 {
                    while stream.read_u8().await.unwrap() != b'!' {}
                    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{number}");
                    stream.write_all(response.as_bytes()).await.unwrap();
                }
            }
        });
        let mut transport = Transport::new(&endpoint, &client_config(None).unwrap());
        for connection in ["0", "0", "1", "1"] {
            assert_eq!(transport.post("!".to_owned()).await.unwrap().1, connection);
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |value| retry_after(value, SystemTime::UNIX_EPOCH).map(|wait| wait.as_secs());
        assert_eq!(["60", "Thu, 01 Jan 1970 00:02:00 GMT", "-1", ""].map(seconds), [Some(60), Some(120), None, None]);
    }
}
