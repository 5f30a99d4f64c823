//! Frames: a length (`u32`, big-endian), followed by that many bytes.
//!
//! The length is checked before anything is allocated, memory grows only as bytes arrive, and a partial frame must
//! complete within a deadline. A forged length or a slow sender therefore costs only its own connection.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use thiserror::Error;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};
use tokio::time::timeout;

pub use raftbank_api::{PEER_BYTES_MAX, REPLY_BYTES_MAX, REQUEST_BYTES_MAX};

/// The maximum size of a client handshake frame, excluding the length.
pub const HANDSHAKE_BYTES_MAX: u32 = 4_096;
/// The maximum size of a relay handshake frame, excluding the length. It lists all members and faults.
pub const ADMISSION_BYTES_MAX: u32 = 32 << 10;

/// The most memory allocated for a frame before its bytes arrive.
const FIRST_BYTES_MAX: usize = 64 << 10;
/// A large frame between members may take long on a slow link, as long as each piece of this size arrives in time.
const PIECE_BYTES: usize = 64 << 10;
const LENGTH_BYTES: usize = 4;
const TAG_BYTES: usize = 2;
/// The longest frame header: length, id and kind.
const HEAD_BYTES_MAX: usize = 13;

/// The reason why no frame was read. The connection is unusable afterwards.
#[derive(Debug, Error)]
pub enum FrameError {
    /// The peer closed the connection between frames.
    #[error("the connection was closed")]
    Closed,
    /// The peer closed the connection within a frame.
    #[error("the connection was closed in the middle of a frame")]
    Truncated,
    /// The length is above the limit.
    #[error("frame length of {bytes} bytes exceeds the limit of {max}")]
    TooLong {
        /// The declared length.
        bytes: u32,
        /// The limit.
        max: u32,
    },
    /// The frame is too short for what it must hold.
    #[error("frame length of {bytes} bytes is below the minimum of {min}")]
    TooShort {
        /// The declared length.
        bytes: u32,
        /// The minimum.
        min: u32,
    },
    /// The rest of a frame did not arrive in time.
    #[error("a partial frame was not completed within {0:.1?}")]
    Slow(Duration),
    /// Nothing arrived in time.
    #[error("no data received for {0:.1?}")]
    Idle(Duration),
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The timeouts of a reader.
#[derive(Clone, Copy, Debug)]
pub struct ReadTimeouts {
    /// For the first byte of a frame; `None` waits indefinitely.
    pub idle: Option<Duration>,
    /// For the rest of the frame. A tagged frame gets this long for each 64 KiB.
    pub frame: Duration,
}

/// Reads a frame of up to `max` bytes.
///
/// Not cancel safe: a cancelled read leaves the connection within a frame.
///
/// # Errors
/// See [`FrameError`].
pub async fn read_frame<R>(reader: &mut R, max: u32, timeouts: ReadTimeouts) -> Result<Vec<u8>, FrameError>
where
    R: AsyncRead + Unpin,
{
    let first = first_byte(reader, timeouts.idle).await?;
    within(timeouts.frame, async {
        let bytes = length(reader, first, 0, max).await?;
        let mut body = Vec::new();
        extend(reader, &mut body, bytes as usize, bytes as usize).await.map(|()| body)
    })
    .await
}

/// Reads a frame of up to `max` bytes that starts with a tag. Returns the tag separately, to avoid moving the body.
///
/// Not cancel safe.
///
/// # Errors
/// See [`FrameError`].
pub async fn read_tagged<R>(reader: &mut R, max: u32, timeouts: ReadTimeouts) -> Result<(u16, Vec<u8>), FrameError>
where
    R: AsyncRead + Unpin,
{
    let first = first_byte(reader, timeouts.idle).await?;
    let mut tag = [0; TAG_BYTES];
    let mut body = Vec::new();
    let head = async {
        let bytes = length(reader, first, 2, max).await? as usize - TAG_BYTES;
        fill(reader, &mut tag).await?;
        extend(reader, &mut body, PIECE_BYTES, bytes).await.map(|()| bytes)
    };
    let bytes = within(timeouts.frame, head).await?;
    while body.len() < bytes {
        within(timeouts.frame, extend(reader, &mut body, PIECE_BYTES, bytes)).await?;
    }
    Ok((u16::from_be_bytes(tag), body))
}

/// [`read_frame`] with a fast path that sets no timer if the whole frame is buffered.
///
/// # Errors
/// See [`FrameError`].
pub async fn next_frame<R>(reader: &mut BufReader<R>, max: u32, timeouts: ReadTimeouts) -> Result<Vec<u8>, FrameError>
where
    R: AsyncRead + Unpin,
{
    if let Some(frame) = buffered(reader.buffer(), max) {
        let body = frame.to_vec();
        let bytes = LENGTH_BYTES + frame.len();
        reader.consume(bytes);
        return Ok(body);
    }
    read_frame(reader, max, timeouts).await
}

/// [`read_tagged`] with the fast path of [`next_frame`].
///
/// # Errors
/// See [`FrameError`].
pub async fn next_tagged<R>(
    reader: &mut BufReader<R>,
    max: u32,
    timeouts: ReadTimeouts,
) -> Result<(u16, Vec<u8>), FrameError>
where
    R: AsyncRead + Unpin,
{
    if let Some((tag, body)) = buffered(reader.buffer(), max).and_then(|frame| frame.split_first_chunk()) {
        let tag = u16::from_be_bytes(*tag);
        let body = body.to_vec();
        let bytes = LENGTH_BYTES + TAG_BYTES + body.len();
        reader.consume(bytes);
        return Ok((tag, body));
    }
    read_tagged(reader, max, timeouts).await
}

/// Returns the body of the first frame, if it is complete and within the limit.
fn buffered(bytes: &[u8], max: u32) -> Option<&[u8]> {
    let (length, rest) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
    let length = u32::from_be_bytes(*length);
    if length > max { None } else { rest.get(..length as usize) }
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, FrameError>>) -> Result<T, FrameError> {
    timeout(limit, work).await.unwrap_or(Err(FrameError::Slow(limit)))
}

async fn first_byte<R: AsyncRead + Unpin>(reader: &mut R, idle: Option<Duration>) -> Result<u8, FrameError> {
    let mut first = [0];
    let read = match idle {
        None => reader.read(&mut first).await,
        Some(limit) => timeout(limit, reader.read(&mut first)).await.map_err(|_| FrameError::Idle(limit))?,
    };
    if read? == 0 { Err(FrameError::Closed) } else { Ok(first[0]) }
}

async fn length<R: AsyncRead + Unpin>(reader: &mut R, first: u8, min: u32, max: u32) -> Result<u32, FrameError> {
    let mut rest = [0; 3];
    fill(reader, &mut rest).await?;
    let bytes = u32::from_be_bytes([first, rest[0], rest[1], rest[2]]);
    if bytes > max {
        return Err(FrameError::TooLong { bytes, max });
    }
    if bytes < min {
        return Err(FrameError::TooShort { bytes, min });
    }
    Ok(bytes)
}

async fn fill<R: AsyncRead + Unpin>(reader: &mut R, bytes: &mut [u8]) -> Result<(), FrameError> {
    match reader.read_exact(bytes).await {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(FrameError::Truncated),
        Err(error) => Err(error.into()),
    }
}

/// Appends at least `more` bytes to a body that will have `bytes` in all, or else its rest.
async fn extend<R: AsyncRead + Unpin>(
    reader: &mut R,
    body: &mut Vec<u8>,
    more: usize,
    bytes: usize,
) -> Result<(), FrameError> {
    let goal = bytes.min(body.len() + more);
    while body.len() < goal {
        let left = bytes - body.len();
        if body.len() == body.capacity() {
            // Doubles: memory stays in proportion to what has arrived.
            body.reserve_exact(left.min(body.len().max(FIRST_BYTES_MAX)));
        }
        let room = left.min(body.capacity() - body.len()) as u64;
        if (&mut *reader).take(room).read_buf(body).await? == 0 {
            return Err(FrameError::Truncated);
        }
    }
    Ok(())
}

/// A frame that is ready to be written. It owns its body, which is never copied to add the header.
#[derive(Debug)]
pub struct Frame {
    head: [u8; HEAD_BYTES_MAX],
    head_bytes: u8,
    body: Vec<u8>,
    ticket: Option<Ticket>,
}

impl Frame {
    /// Creates a frame without a tag.
    ///
    /// # Panics
    /// If there are 4 GiB or more; callers check their own, much smaller limits.
    pub fn plain(body: Vec<u8>) -> Self {
        Self::with_head(&[], body)
    }

    /// A frame that begins with a tag.
    ///
    /// # Panics
    /// As [`Frame::plain`].
    pub fn tagged(tag: u16, body: Vec<u8>) -> Self {
        Self::with_head(&tag.to_be_bytes(), body)
    }

    /// Creates a frame with a client envelope: id, kind and body.
    pub(crate) fn numbered(id: u64, kind: u8, body: Vec<u8>) -> Self {
        let mut head = [0; 9];
        head[..8].copy_from_slice(&id.to_be_bytes());
        head[8] = kind;
        Self::with_head(&head, body)
    }

    /// Lets the frame be withdrawn until it is written.
    pub(crate) fn with_ticket(mut self, ticket: Ticket) -> Self {
        self.ticket = Some(ticket);
        self
    }

    fn with_head(extra: &[u8], body: Vec<u8>) -> Self {
        let bytes = u32::try_from(extra.len() + body.len()).expect("a frame is checked against its limit before");
        let mut head = [0; HEAD_BYTES_MAX];
        head[..4].copy_from_slice(&bytes.to_be_bytes());
        head[4..4 + extra.len()].copy_from_slice(extra);
        Self { head, head_bytes: 4 + u8::try_from(extra.len()).unwrap_or(0), body, ticket: None }
    }

    /// The tag; 0 for a plain frame.
    pub fn tag(&self) -> u16 {
        u16::from_be_bytes([self.head[4], self.head[5]])
    }

    /// The bytes after the header.
    pub(crate) fn body(&self) -> &[u8] {
        &self.body
    }

    /// The size on the wire, including the length.
    pub fn wire_bytes(&self) -> usize {
        usize::from(self.head_bytes) + self.body.len()
    }

    /// The bytes on the wire, concatenated.
    pub fn into_bytes(self) -> Vec<u8> {
        [&self.head[..usize::from(self.head_bytes)], &self.body].concat()
    }

    /// Header and body, for a vectored write.
    pub(crate) fn slices(&self) -> [IoSlice<'_>; 2] {
        [IoSlice::new(&self.head[..usize::from(self.head_bytes)]), IoSlice::new(&self.body)]
    }

    /// Marks the frame as written. Returns false if it was withdrawn and must be skipped.
    pub(crate) fn mark_written(&self) -> bool {
        self.ticket.as_ref().is_none_or(Ticket::mark_written)
    }
}

/// Tracks whether a frame was written, and lets it be withdrawn before that.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ticket(Arc<AtomicU8>);

const WAITING: u8 = 0;
const WRITTEN: u8 = 1;
const WITHDRAWN: u8 = 2;

impl Ticket {
    fn mark_written(&self) -> bool {
        self.0.compare_exchange(WAITING, WRITTEN, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Returns true if no byte of the frame was written, and guarantees that none will be.
    pub fn withdraw(&self) -> bool {
        self.0.compare_exchange(WAITING, WITHDRAWN, Ordering::AcqRel, Ordering::Acquire) != Err(WRITTEN)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::pin::Pin;
    use std::task::{Context, Poll};
    use std::time::Duration;

    use tokio::io::{AsyncRead, AsyncWriteExt, ReadBuf};

    use super::{FIRST_BYTES_MAX, Frame, FrameError, ReadTimeouts, Ticket, read_frame, read_tagged};

    const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: Some(Duration::from_secs(60)), frame: Duration::from_secs(60) };

    fn bytes(frame: &Frame) -> Vec<u8> {
        frame.slices().iter().flat_map(|slice| slice.to_vec()).collect()
    }

    #[test]
    fn slices_and_bytes_agree() {
        let frame = Frame::tagged(9, b"ab".to_vec());
        assert_eq!(bytes(&frame), frame.into_bytes());
    }

    #[test]
    fn golden_bytes() {
        assert_eq!(bytes(&Frame::plain(b"ab".to_vec())), [0, 0, 0, 2, b'a', b'b']);
        assert_eq!(bytes(&Frame::tagged(9, b"ab".to_vec())), [0, 0, 0, 4, 0, 9, b'a', b'b']);
        assert_eq!(
            bytes(&Frame::numbered(0x0102, 1, b"ab".to_vec())),
            [0, 0, 0, 11, 0, 0, 0, 0, 0, 0, 1, 2, 1, b'a', b'b']
        );
        assert_eq!(Frame::tagged(9, b"ab".to_vec()).wire_bytes(), 8);
        assert_eq!(Frame::tagged(9, Vec::new()).tag(), 9);
    }

    #[tokio::test]
    async fn frames_round_trip() {
        let (mut near, mut far) = tokio::io::duplex(1 << 10);
        let large: Vec<u8> = (0..1_000_000_u32).map(|n| n as u8).collect();
        let sent = large.clone();
        let writer = tokio::spawn(async move {
            for frame in [Frame::plain(Vec::new()), Frame::tagged(7, sent), Frame::plain(b"end".to_vec())] {
                far.write_all(&bytes(&frame)).await.unwrap();
            }
        });
        assert_eq!(read_frame(&mut near, 100, TIMEOUTS).await.unwrap(), b"");
        assert_eq!(read_tagged(&mut near, 1 << 20, TIMEOUTS).await.unwrap(), (7, large));
        assert_eq!(read_frame(&mut near, 100, TIMEOUTS).await.unwrap(), b"end");
        assert!(matches!(read_frame(&mut near, 100, TIMEOUTS).await, Err(FrameError::Closed)));
        writer.await.unwrap();
    }

    #[tokio::test]
    async fn bad_lengths_are_refused_at_once() {
        for (sent, max) in [(u32::MAX, 8 << 20), (101, 100)] {
            let (mut near, mut far) = tokio::io::duplex(64);
            far.write_all(&sent.to_be_bytes()).await.unwrap();
            let error = read_frame(&mut near, max, TIMEOUTS).await.unwrap_err();
            assert!(matches!(error, FrameError::TooLong { bytes, .. } if bytes == sent), "{error}");
        }
        let (mut near, mut far) = tokio::io::duplex(64);
        far.write_all(&[0; 4]).await.unwrap();
        assert!(matches!(read_tagged(&mut near, 9, TIMEOUTS).await, Err(FrameError::TooShort { .. })));
    }

    #[tokio::test]
    async fn truncated_frame_is_an_error() {
        let whole = bytes(&Frame::tagged(1, b"abc".to_vec()));
        for cut in 1..whole.len() {
            let mut part = &whole[..cut];
            assert!(matches!(read_tagged(&mut part, 100, TIMEOUTS).await, Err(FrameError::Truncated)), "{cut}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_and_slow_senders_time_out() {
        let timeouts = ReadTimeouts { idle: Some(Duration::from_secs(3)), frame: Duration::from_secs(2) };
        let (mut near, mut far) = tokio::io::duplex(64);
        assert!(matches!(read_frame(&mut near, 100, timeouts).await, Err(FrameError::Idle(_))));
        // One byte a second: each arrives in time, the frame does not.
        tokio::spawn(async move {
            for byte in [0, 0, 0, 50, 1, 2, 3, 4] {
                far.write_all(&[byte]).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        assert!(matches!(read_frame(&mut near, 100, timeouts).await, Err(FrameError::Slow(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn large_frame_crosses_a_slow_link_but_not_a_dead_one() {
        let timeouts = ReadTimeouts { idle: None, frame: Duration::from_secs(10) };
        let (mut near, mut far) = tokio::io::duplex(1 << 20);
        let bytes = Frame::tagged(7, vec![1; 4 << 20]).into_bytes();
        tokio::spawn(async move {
            // 1 Mbit/s, until the middle of the second frame.
            for piece in bytes.chunks(125_000).chain(bytes.chunks(125_000).take(5)) {
                far.write_all(piece).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            tokio::time::sleep(Duration::from_secs(11)).await;
        });
        assert_eq!(read_tagged(&mut near, 5 << 20, timeouts).await.unwrap(), (7, vec![1; 4 << 20]));
        assert!(matches!(read_tagged(&mut near, 5 << 20, timeouts).await, Err(FrameError::Slow(_))));
    }

    /// Yields its bytes, then EOF. Records the largest buffer that it was offered.
    struct ShortReader {
        bytes: Vec<u8>,
        offered_max: usize,
    }

    impl AsyncRead for ShortReader {
        fn poll_read(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buffer: &mut ReadBuf<'_>,
        ) -> Poll<std::io::Result<()>> {
            self.offered_max = self.offered_max.max(buffer.remaining());
            let count = buffer.remaining().min(self.bytes.len());
            buffer.put_slice(&self.bytes[..count]);
            self.bytes.drain(..count);
            Poll::Ready(Ok(()))
        }
    }

    #[tokio::test]
    async fn memory_grows_only_with_received_bytes() {
        for (arrived, memory_max) in [(100, FIRST_BYTES_MAX), (1 << 20, 1 << 20)] {
            let mut bytes = (8_u32 << 20).to_be_bytes().to_vec();
            bytes.resize(4 + arrived, 1);
            let mut reader = ShortReader { bytes, offered_max: 0 };
            assert!(matches!(read_frame(&mut reader, 8 << 20, TIMEOUTS).await, Err(FrameError::Truncated)));
            assert!(reader.offered_max <= memory_max, "{} for {arrived}", reader.offered_max);
        }
    }

    #[test]
    fn frame_is_written_or_withdrawn_but_never_both() {
        let ticket = Ticket::default();
        let frame = Frame::plain(Vec::new()).with_ticket(ticket.clone());
        assert!(frame.mark_written());
        assert!(!ticket.withdraw());
        let ticket = Ticket::default();
        let frame = Frame::plain(Vec::new()).with_ticket(ticket.clone());
        assert!(ticket.withdraw());
        assert!(ticket.withdraw());
        assert!(!frame.mark_written());
    }
}
