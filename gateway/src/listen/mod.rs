//! Accepts connections, with or without TLS, within the connection limits and timeouts.

mod closing;
mod repoll;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use futures_util::FutureExt;
use hyper::Request;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_linger, set_tcp_user_timeout};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use self::closing::Flushing;
use crate::app::App;
use crate::limits::{Busy, Connection};
use crate::router::Routes;

/// The timeout of a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time from the end of a response to the next request's headers, and so the idle timeout.
const HEADER_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size of a request's headers, in bytes.
const HEAD_BYTES_MAX: usize = 32 << 10;
/// How long a client may accept nothing, in milliseconds. Slow readers take data in bursts: `curl --limit-rate 10k`
/// reads a megabyte and then pauses for 100 s.
const UNREAD_MS_MAX: u32 = 120_000;
/// The time for an evicted connection to release its file descriptor.
const EVICTION_PAUSE: Duration = Duration::from_millis(1);
/// The delay after a failed `accept`.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The TLS configuration of new connections, which a reload can change. `None` without TLS.
pub type Tls = watch::Receiver<Option<Arc<ServerConfig>>>;

/// Accepts and serves connections until it is dropped. Open connections close once `app.stopping` is set and their
/// current response is sent.
pub async fn serve(app: Arc<App>, listener: TcpListener, tls: Tls, routes: Routes) {
    let routes = Arc::new(routes);
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                let is_out_of_files = matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::NFILE));
                if is_out_of_files && app.limits.connections.make_room() {
                    sleep(EVICTION_PAUSE).await;
                    continue;
                }
                tracing::warn!("cannot accept a connection: {error}");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(place) = app.limits.connections.admit(peer.ip()) else {
            tracing::warn!(peer = %peer.ip(), "connection rejected: too many busy connections");
            continue;
        };
        let routes = Arc::clone(&routes);
        let tls = tls.borrow().clone();
        let stopping = app.stopping.subscribe();
        tokio::spawn(async move { serve_connection(stream, peer, &place, tls, &routes, stopping).await });
    }
}

/// Why a connection that has not failed ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    /// After a response, or at the client's wish.
    Regular,
    /// It was idle, and another one needs its place.
    Evicted,
}

async fn serve_connection(
    mut stream: TcpStream,
    peer: SocketAddr,
    place: &Arc<Connection>,
    tls: Option<Arc<ServerConfig>>,
    routes: &Routes,
    stopping: watch::Receiver<bool>,
) {
    // Responses are written whole or in large chunks, so there is nothing to coalesce.
    let _ = stream.set_nodelay(true);
    // The kernel drops a client that has stopped reading. One that reads slowly is kept.
    let _ = set_tcp_user_timeout(&stream, UNREAD_MS_MAX);
    // Some clients take an orderly close for the end of a body, whatever its framing says. None overlooks a reset, so
    // that is the default: it also holds if this process is killed.
    let _ = set_socket_linger(&stream, Some(Duration::ZERO));
    let ended = match tls {
        None => serve_http(&mut stream, peer, place, routes, stopping).await,
        Some(config) => {
            let handshake = tokio::select! {
                handshake = timeout(HANDSHAKE_TIMEOUT, TlsAcceptor::from(config).accept(&mut stream)) => handshake,
                () = place.evicted() => return,
            };
            match handshake {
                Ok(Ok(stream)) => serve_http(stream, peer, place, routes, stopping).await,
                Ok(Err(error)) => {
                    tracing::debug!(%peer, "TLS handshake failed: {error}");
                    Ok(End::Regular)
                }
                Err(_) => {
                    tracing::debug!(%peer, "TLS handshake timed out after {HANDSHAKE_TIMEOUT:?}");
                    Ok(End::Regular)
                }
            }
        }
    };
    if let Err(error) = &ended {
        tracing::debug!(%peer, "connection closed: {error}");
    }
    // To hyper, the failure of a response body is the user's error.
    if ended.as_ref().is_err_and(hyper::Error::is_user) {
        return;
    }
    let _ = set_socket_linger(&stream, None);
    if ended.is_ok_and(|end| end == End::Evicted) {
        return tracing::debug!(%peer, "idle connection closed to make room");
    }
    place.flushed();
    tokio::select! {
        () = closing::linger(&mut stream) => {}
        () = place.evicted() => {}
    }
}

/// Serves the requests of one connection, in sequence.
async fn serve_http(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    peer: SocketAddr,
    place: &Arc<Connection>,
    routes: &Routes,
    mut stopping: watch::Receiver<bool>,
) -> hyper::Result<End> {
    let service = service_fn(move |request: Request<Incoming>| {
        let busy = place.begin();
        let response = routes.respond(request.map(Body::new), peer.ip());
        response.map(|response| Ok::<_, Infallible>(response.map(|body| Sending { body, _busy: busy })))
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(Flushing(stream, place)), service);
    let mut connection = pin!(connection);
    let shutdown = async { _ = stopping.wait_for(|stopping| *stopping).await };
    tokio::select! {
        ended = repoll::run(connection.as_mut()) => return ended.map(|()| End::Regular),
        () = shutdown => {}
        // A request may have begun since it was chosen.
        () = place.evicted() => if !place.is_busy() {
            return Ok(End::Evicted);
        },
    }
    connection.as_mut().graceful_shutdown();
    connection.await.map(|()| End::Regular)
}

/// The body of a response. Its connection is busy until the body has been sent.
struct Sending {
    body: Body,
    _busy: Busy,
}

impl HttpBody for Sending {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
