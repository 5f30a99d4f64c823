//! The handshake on a Unix socket.
//!
//! Each side starts with a frame that holds an 8-byte magic, the protocol version (`u16`, big-endian), a body and a
//! CRC-32 of all that. Magic and version precede the body, so that mismatched versions get a clear error.

use std::io;
use std::time::Duration;

use raftbank_api::Daemon;
use raftbank_codec::{decode, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::PROTOCOL_VERSION;
use crate::frame::{ADMISSION_BYTES_MAX, Frame, FrameError, HANDSHAKE_BYTES_MAX, ReadTimeouts, read_frame};

/// The patience that a node announces is this many of its longest election timeouts.
pub const PATIENCE_ELECTIONS: u64 = 3;
/// The code with which a client is refused if the two programs use different protocol versions.
pub const OTHER_VERSION: &str = "protocol";
/// Magic and version.
const PREFIX_BYTES: usize = 10;
/// Bytes of the checksum, at the end.
const CHECKSUM_BYTES: usize = 4;

/// A handshake message, or a file in the same encoding.
pub trait Greeting: Serialize + DeserializeOwned {
    /// Tells the protocols apart.
    const MAGIC: [u8; 8];
    /// The only version that is written and read.
    const VERSION: u16;
}

impl Greeting for ClientHello {
    const MAGIC: [u8; 8] = *b"rbnk-api";
    const VERSION: u16 = PROTOCOL_VERSION;
}

impl Greeting for ServerHello {
    const MAGIC: [u8; 8] = ClientHello::MAGIC;
    const VERSION: u16 = PROTOCOL_VERSION;
}

/// The first frame of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClientHello {
    /// The daemon that it expects.
    pub daemon: Daemon,
}

impl ClientHello {
    /// Checks that the client expects this daemon.
    pub fn for_daemon(self, daemon: Daemon) -> Result<Self, HelloError> {
        if self.daemon == daemon { Ok(self) } else { Err(HelloError::WrongSocket(daemon)) }
    }
}

/// The response to [`ClientHello`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ServerHello {
    /// The client is accepted.
    Welcome {
        software: String,
        /// A node's cluster identity.
        cluster: Option<[u8; 32]>,
        /// Whether a node knows a leader. A [notice](crate::leader_notice) reports each change.
        knows_leader: bool,
        in_flight_max: u32,
        /// The longest that a response may take with this daemon's timeouts. A client that waits less may miss it.
        patience_ms: u32,
    },
    /// The client is refused.
    Refuse { code: String, message: String },
}

/// Why a handshake failed.
#[derive(Debug, Error)]
pub enum HelloError {
    /// No complete frame arrived.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The peer speaks another protocol.
    #[error("the peer does not speak the raftbank protocol")]
    Foreign,
    /// The checksum does not match.
    #[error(
        "the handshake was corrupted in transit, or the peer runs a format 3 release and needs that release's programs"
    )]
    Damaged,
    /// The peer uses another protocol version.
    #[error(
        "the peer uses protocol version {theirs}, but this program uses version {ours}; run the same release on both"
    )]
    Version {
        /// The peer's version.
        theirs: u16,
        /// This program's version.
        ours: u16,
    },
    /// The client expects another daemon.
    #[error("{}", match .0 {
        Daemon::Node => "this is a node socket; use the relay's socket instead",
        Daemon::Relay => "this is a relay socket; use a node's socket instead",
    })]
    WrongSocket(Daemon),
    /// The body is malformed.
    #[error("malformed handshake: {0}")]
    Malformed(#[from] raftbank_codec::CodecError),
    /// The response could not be written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl HelloError {
    /// The stable error code.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Frame(FrameError::Slow(_) | FrameError::Idle(_)) => "handshake_timeout",
            Self::Frame(FrameError::TooLong { .. }) => "frame_too_long",
            Self::Version { .. } => OTHER_VERSION,
            Self::WrongSocket(_) => "wrong_socket",
            _ => "bad_handshake",
        }
    }
}

/// Reads the peer's handshake message within `limit`.
///
/// # Errors
/// See [`HelloError`].
pub async fn read<T: Greeting>(reader: &mut (impl AsyncRead + Unpin), limit: Duration) -> Result<T, HelloError> {
    let timeouts = ReadTimeouts { idle: Some(limit), frame: limit };
    parse(&read_frame(reader, HANDSHAKE_BYTES_MAX, timeouts).await?)
}

/// Writes a handshake message within `limit`.
///
/// # Errors
/// The write failed or timed out.
pub async fn write(
    writer: &mut (impl AsyncWrite + Unpin),
    greeting: &impl Greeting,
    limit: Duration,
) -> Result<(), HelloError> {
    let frame = Frame::plain(spell(greeting)).into_bytes();
    let write = async {
        writer.write_all(&frame).await?;
        writer.flush().await
    };
    timeout(limit, write).await.map_err(|_| FrameError::Slow(limit))??;
    Ok(())
}

/// Sends a hello and reads the response, each within `limit`.
///
/// # Errors
/// See [`HelloError`].
pub async fn greet<A: Greeting>(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    hello: &impl Greeting,
    limit: Duration,
) -> Result<A, HelloError> {
    write(stream, hello, limit).await?;
    read(stream, limit).await
}

/// Decodes the output of [`spell`].
///
/// # Errors
/// The bytes are foreign or corrupt.
pub fn parse<T: Greeting>(bytes: &[u8]) -> Result<T, HelloError> {
    if !bytes.starts_with(&T::MAGIC) {
        return Err(HelloError::Foreign);
    }
    let (bytes, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(HelloError::Damaged)?;
    if *checksum != crc32fast::hash(bytes).to_le_bytes() {
        return Err(HelloError::Damaged);
    }
    let (prefix, body) = bytes.split_first_chunk::<PREFIX_BYTES>().ok_or(HelloError::Damaged)?;
    let theirs = u16::from_be_bytes([prefix[8], prefix[9]]);
    if theirs != T::VERSION {
        return Err(HelloError::Version { theirs, ours: T::VERSION });
    }
    Ok(decode(body, u64::from(ADMISSION_BYTES_MAX))?)
}

/// Encodes a message: magic, version, body and checksum.
pub fn spell<T: Greeting>(greeting: &T) -> Vec<u8> {
    let mut bytes = [&T::MAGIC[..], &T::VERSION.to_be_bytes(), &encode(greeting)].concat();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::time::Duration;

    use tokio::io::AsyncWriteExt;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    fn hello() -> ClientHello {
        ClientHello { daemon: Daemon::Relay }
    }

    fn checked(bytes: impl AsRef<[u8]>) -> Vec<u8> {
        let bytes = bytes.as_ref();
        [bytes, &crc32fast::hash(bytes).to_le_bytes()].concat()
    }

    #[test]
    fn golden_bytes() {
        assert_eq!(spell(&hello()), checked(b"rbnk-api\x00\x02\x01\0\0\0"));
        assert_eq!(
            spell(&ServerHello::Welcome {
                software: "s".into(),
                cluster: None,
                knows_leader: true,
                in_flight_max: 5,
                patience_ms: 6
            }),
            checked(b"rbnk-api\x00\x02\0\0\0\0\x01\0\0\0\0\0\0\0s\0\x01\x05\0\0\0\x06\0\0\0")
        );
        assert_eq!(
            spell(&ServerHello::Refuse { code: "c".into(), message: "m".into() }),
            checked(b"rbnk-api\x00\x02\x01\0\0\0\x01\0\0\0\0\0\0\0c\x01\0\0\0\0\0\0\0m")
        );
    }

    #[tokio::test]
    async fn handshake_exchanges_both_hellos() {
        let (mut client, mut server) = tokio::io::duplex(64);
        let answer = ServerHello::Welcome {
            software: "s".into(),
            cluster: None,
            knows_leader: true,
            in_flight_max: 5,
            patience_ms: 6,
        };
        let sent = answer.clone();
        let task = tokio::spawn(async move {
            let hello: ClientHello = read(&mut server, LIMIT).await.unwrap();
            write(&mut server, &sent, LIMIT).await.unwrap();
            hello
        });
        assert_eq!(greet::<ServerHello>(&mut client, &hello(), LIMIT).await.unwrap(), answer);
        assert_eq!(task.await.unwrap(), hello());
    }

    #[tokio::test]
    async fn foreign_and_malformed_hellos_get_distinct_errors() {
        let attempt = async |bytes: Vec<u8>| {
            let (mut client, mut server) = tokio::io::duplex(8_192);
            client.write_all(&bytes).await.unwrap();
            read::<ClientHello>(&mut server, LIMIT).await.unwrap_err()
        };
        let framed = |bytes: Vec<u8>| Frame::plain(bytes).into_bytes();
        let hello_frame = |version: u16, body: &[u8]| {
            framed(checked([&ClientHello::MAGIC[..], &version.to_be_bytes(), body].concat()))
        };
        let error = attempt(hello_frame(7, &encode(&hello()))).await;
        assert!(matches!(error, HelloError::Version { theirs: 7, ours: PROTOCOL_VERSION }), "{error}");
        let error = attempt(framed(b"short".to_vec())).await;
        assert!(matches!(error, HelloError::Foreign), "{error}");
        assert!(matches!(attempt(hello_frame(PROTOCOL_VERSION, b"n1")).await, HelloError::Malformed(_)));
        let error = attempt(b"GET / HTTP/1.1\r\n\r\n".to_vec()).await;
        assert!(matches!(error, HelloError::Frame(FrameError::TooLong { .. })), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn silent_peer_times_out() {
        let (_client, mut server) = tokio::io::duplex(64);
        assert_eq!(read::<ClientHello>(&mut server, LIMIT).await.unwrap_err().code(), "handshake_timeout");
        // The peer neither reads nor responds.
        let (mut client, _server) = tokio::io::duplex(16);
        assert_eq!(greet::<ServerHello>(&mut client, &hello(), LIMIT).await.unwrap_err().code(), "handshake_timeout");
    }
}
