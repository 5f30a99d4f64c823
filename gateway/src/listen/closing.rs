//! Closes a connection without losing the last response (RFC 9112, section 9.6).

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::limits::Connection;

/// How long a client may go on sending after the last response, and for how long it may be silent meanwhile.
const LINGER_MAX: Duration = Duration::from_secs(30);
const SILENCE_MAX: Duration = Duration::from_secs(2);
const DISCARD_BYTES: usize = 16 << 10;

/// Ends this side's output, and discards the client's until it closes too. Closing a socket with unread data resets the
/// connection, and a client that is still uploading would never see why it was refused.
pub async fn linger(stream: &mut TcpStream) {
    let discard = async {
        stream.shutdown().await?;
        let mut buffer = vec![0; DISCARD_BYTES];
        while let Ok(Ok(1..)) = timeout(SILENCE_MAX, stream.read(&mut buffer)).await {}
        io::Result::Ok(())
    };
    // An error means that the client is gone.
    _ = timeout(LINGER_MAX, discard).await;
}

/// A stream that reports each flush to its connection. hyper is done with a body as soon as it has buffered its end.
pub struct Flushing<'a, S>(pub S, pub &'a Connection);

impl<S: AsyncRead + Unpin> AsyncRead for Flushing<'_, S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Flushing<'_, S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.0).poll_flush(cx))?;
        self.1.flushed();
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
