//! The handshake by which a relay admits a node (Noise XNpsk0).
//!
//! The secret that relays and nodes share protects every message. The node then proves that it has the private key of
//! the member that it claims to be. A peer without the secret gets no response, so it cannot even identify the service.
//!
//! | sender | message |
//! | --- | --- |
//! | node | its version |
//! | relay | its version |
//! | node | [`Hello`], encrypted with its key |
//! | relay | [`Answer`] |
//!
//! Each message is one frame. The frames that the relay forwards afterwards are encrypted end to end: see
//! `raftbank-channel`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use raftbank_api::fencing::FenceCause;
use raftbank_api::relay_problem::{RelayProblem, RelayRefusal};
use raftbank_codec::{decode, encode};
use serde::{Deserialize, Serialize};
use snow::{Builder, HandshakeState};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::PROTOCOL_VERSION;
use crate::faults::Faults;
use crate::frame::{ADMISSION_BYTES_MAX, Frame, FrameError, ReadTimeouts, read_frame};
use crate::hello::Greeting;
use crate::seal::Seal;

/// It has no version, because a peer of another version must be able to decrypt ours in order to report it.
const PROLOGUE: &[u8] = b"raftbank relay";
const PATTERN: &str = "Noise_XNpsk0_25519_AESGCM_SHA256";

/// The secret shared by relays and nodes. Its debug output is redacted.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret([u8; 32]);

/// The error for an invalid secret. It does not quote the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("a relay secret must be 64 hexadecimal digits; generate one with `raftbank-relayd --new-secret`")]
pub struct SecretError;

/// The advice for a missing secret file.
pub const NO_SECRET: &str = "no such file. Copy it from another machine in the cluster or, for the first relay, create it with \
 `(umask 077; raftbank-relayd --new-secret > FILE)`";

impl Secret {
    /// The limit for its file, which leaves ample room for white space.
    pub const FILE_BYTES_MAX: u64 = 1 << 16;

    /// From 32 random bytes.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The contents of a secret file, which only its owner may read.
    pub fn to_text(&self) -> String {
        self.0.iter().map(|byte| format!("{byte:02x}")).collect::<String>() + "\n"
    }
}

impl FromStr for Secret {
    type Err = SecretError;

    fn from_str(text: &str) -> Result<Self, SecretError> {
        let text = text.trim_start_matches('\u{feff}').trim();
        let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
        let (pairs, rest) = text.as_bytes().as_chunks::<2>();
        let bytes: Option<Vec<u8>> = pairs.iter().map(|[high, low]| Some(digit(*high)? << 4 | digit(*low)?)).collect();
        bytes.filter(|_| rest.is_empty()).and_then(|bytes| bytes.try_into().ok()).map(Self).ok_or(SecretError)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// A node's identity and its view of the membership.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hello {
    /// The cluster id: the hash of block 0, unless the cluster was refounded.
    pub cluster_id: [u8; 32],
    /// The node's number.
    pub number: u16,
    /// Its name.
    pub node: String,
    /// The random id of its data directory.
    pub incarnation: u64,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
    /// Set by a fenced node, which only wants the members to hear of it.
    pub fenced: Option<FenceCause>,
    /// Its member list.
    pub roster: Roster,
    /// The injected faults that it knows of.
    pub faults: Faults,
}

impl Hello {
    /// Whether the sender only wants to learn who else is running: an inquiry, or the probe of a stopped member. Their
    /// lists have version 0, which no relay adopts.
    pub fn is_probe(&self) -> bool {
        self.roster.version == 0
    }
}

/// The member list in the form that a relay needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// Counts the changes of the list.
    pub version: u64,
    /// In the order of their numbers.
    pub members: Vec<RosterEntry>,
}

/// A member in a [`Roster`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterEntry {
    /// The member's number, which addresses its frames.
    pub number: u16,
    /// Its name.
    pub name: String,
    /// Its X25519 public key.
    pub key: [u8; 32],
    /// Whether it is a voter.
    pub votes: bool,
}

/// The relay's response to [`Hello`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The node is admitted.
    Welcome {
        /// The numbers of the other connected members.
        connected: Vec<u16>,
    },
    /// The node is refused.
    Refuse(RelayRefusal),
    /// The response to an [inquiry](crate::inquiry), never to a node: the name of a member that has met this one.
    KnownBy(Option<String>),
    /// The response to a [roll call](crate::roll_call): the connected voters if they are a quorum, and otherwise none.
    Quorum(Vec<String>),
}

/// Why a handshake failed.
#[derive(Debug, Error)]
pub enum AdmissionError {
    /// A frame could not be read or written.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The peer has another secret, or a message was modified in transit.
    #[error("the peer has a different secret (relay.secret) or is not a raftbank program")]
    Stranger,
    /// The peer uses another protocol version.
    #[error(
        "the peer uses protocol version {theirs}, but this program uses version {PROTOCOL_VERSION}; run the same \
         release on both"
    )]
    Version {
        /// The peer's version.
        theirs: u16,
    },
    /// A message cannot be decoded.
    #[error("malformed handshake: {0}")]
    Malformed(#[from] raftbank_codec::CodecError),
}

/// Describes a `peer` of another protocol version, such as "the relay", as a [`RelayProblem`].
pub fn other_version(peer: &str, theirs: u16) -> RelayRefusal {
    RelayProblem::OtherVersion.refusal(&format!("{peer} uses protocol version {theirs} instead of {PROTOCOL_VERSION}"))
}

/// A cluster's id and members, as stored in a relay's data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterInfo {
    /// The cluster id: the hash of block 0, unless the cluster was refounded.
    pub cluster_id: [u8; 32],
    /// The member list.
    pub roster: Roster,
}

impl Greeting for ClusterInfo {
    const MAGIC: [u8; 8] = *b"rbnkbank";
    /// The file's own version. Every release's file must stay readable, so its layout includes that of [`Roster`].
    const VERSION: u16 = 1;
}

/// A connection during the handshake, with the timeout for each step.
struct Exchange<'a, S> {
    stream: &'a mut S,
    limit: Duration,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Exchange<'_, S> {
    async fn write(&mut self, message: Vec<u8>) -> Result<(), AdmissionError> {
        let frame = Frame::plain(message).into_bytes();
        let write = async {
            self.stream.write_all(&frame).await?;
            self.stream.flush().await
        };
        let written = timeout(self.limit, write).await.map_err(|_| FrameError::Slow(self.limit))?;
        Ok(written.map_err(FrameError::Io)?)
    }

    async fn read(&mut self) -> Result<Vec<u8>, AdmissionError> {
        let timeouts = ReadTimeouts { idle: Some(self.limit), frame: self.limit };
        Ok(read_frame(self.stream, ADMISSION_BYTES_MAX, timeouts).await?)
    }

    async fn send(&mut self, handshake: &mut HandshakeState, content: &[u8]) -> Result<(), AdmissionError> {
        let mut message = vec![0; content.len() + 128];
        let length = handshake.write_message(content, &mut message).map_err(|_| AdmissionError::Stranger)?;
        message.truncate(length);
        self.write(message).await
    }

    async fn receive(&mut self, handshake: &mut HandshakeState) -> Result<Vec<u8>, AdmissionError> {
        let message = self.read().await?;
        let mut content = vec![0; message.len()];
        let length = handshake.read_message(&message, &mut content).map_err(|_| AdmissionError::Stranger)?;
        content.truncate(length);
        Ok(content)
    }

    async fn receive_version(&mut self, handshake: &mut HandshakeState) -> Result<(), AdmissionError> {
        match <[u8; 2]>::try_from(self.receive(handshake).await?).map(u16::from_be_bytes) {
            Ok(PROTOCOL_VERSION) => Ok(()),
            Ok(theirs) => Err(AdmissionError::Version { theirs }),
            Err(_) => Err(AdmissionError::Stranger),
        }
    }
}

fn builder(secret: &Secret) -> Builder<'_> {
    let builder = Builder::new(PATTERN.parse().expect("a pattern of the Noise protocol"));
    let builder = builder.prologue(PROLOGUE).and_then(|builder| builder.psk(0, &secret.0));
    builder.expect("each is set once")
}

/// The node's side: requests admission as the member with this key. `limit` applies to each step.
///
/// # Errors
/// See [`AdmissionError`].
pub async fn ask(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    (secret, key): (&Secret, &[u8; 32]),
    hello: &Hello,
    limit: Duration,
) -> Result<(Answer, Seal), AdmissionError> {
    let mut exchange = Exchange { stream, limit };
    let handshake = builder(secret).local_private_key(key).and_then(Builder::build_initiator);
    let mut handshake = handshake.expect("the secret and the key are there");
    exchange.send(&mut handshake, &PROTOCOL_VERSION.to_be_bytes()).await?;
    // A relay hangs up on a first message that it cannot decrypt.
    exchange.receive_version(&mut handshake).await.map_err(|error| match error {
        AdmissionError::Frame(FrameError::Closed) => AdmissionError::Stranger,
        error => error,
    })?;
    exchange.send(&mut handshake, &encode(hello)).await?;
    let seal = Seal::new(handshake.into_stateless_transport_mode().map_err(|_| AdmissionError::Stranger)?);
    let content = seal.open(&exchange.read().await?).ok_or(AdmissionError::Stranger)?;
    Ok((decode(&content, ADMISSION_BYTES_MAX.into())?, seal))
}

/// A node that has completed the handshake and awaits the [`Answer`].
#[derive(Debug)]
pub struct Applicant {
    /// Its claimed identity.
    pub hello: Hello,
    /// The X25519 public key whose possession it has proved.
    pub key: [u8; 32],
    /// Protects all later control frames.
    pub seal: Seal,
}

/// The relay's side: receives a node's request. `limit` applies to each step. A peer without the secret gets no
/// response.
///
/// # Errors
/// See [`AdmissionError`].
pub async fn listen(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    secret: &Secret,
    limit: Duration,
) -> Result<Applicant, AdmissionError> {
    let mut exchange = Exchange { stream, limit };
    let mut handshake = builder(secret).build_responder().expect("the secret is there");
    let version = exchange.receive_version(&mut handshake).await;
    if matches!(version, Ok(()) | Err(AdmissionError::Version { .. })) {
        // A peer that has the secret may learn which version to install.
        exchange.send(&mut handshake, &PROTOCOL_VERSION.to_be_bytes()).await?;
    }
    version?;
    let hello = decode(&exchange.receive(&mut handshake).await?, ADMISSION_BYTES_MAX.into())?;
    let key = handshake.get_remote_static().and_then(|key| key.try_into().ok()).ok_or(AdmissionError::Stranger)?;
    let seal = Seal::new(handshake.into_stateless_transport_mode().map_err(|_| AdmissionError::Stranger)?);
    Ok(Applicant { hello, key, seal })
}

/// Sends the relay's decision.
///
/// # Errors
/// The write failed or timed out.
pub async fn answer(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    seal: &Seal,
    answer: &Answer,
    limit: Duration,
) -> Result<(), AdmissionError> {
    Exchange { stream, limit }.write(seal.seal(&encode(answer))).await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::io::{AsyncReadExt, duplex};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    fn hello() -> Hello {
        let entry = |number: u16| RosterEntry { number, name: format!("n{number}"), key: [7; 32], votes: true };
        Hello {
            fenced: None,
            cluster_id: [1; 32],
            number: 2,
            node: "n2".into(),
            incarnation: 5,
            software: "test/1".into(),
            roster: Roster { version: 1, members: (1..40).map(entry).collect() },
            faults: Faults::default(),
        }
    }

    fn secret(byte: u8) -> Secret {
        Secret::new([byte; 32])
    }

    #[tokio::test]
    async fn handshake_exchanges_hello_and_answer() {
        let welcome = Answer::Welcome { connected: vec![1, 300] };
        let (mut node, mut relay) = duplex(64);
        let sent = welcome.clone();
        let listening = tokio::spawn(async move {
            let applicant = listen(&mut relay, &secret(3), LIMIT).await.unwrap();
            answer(&mut relay, &applicant.seal, &sent, LIMIT).await.unwrap();
            (applicant.hello, applicant.key)
        });
        let (answer, _) = ask(&mut node, (&secret(3), &[9; 32]), &hello(), LIMIT).await.unwrap();
        assert_eq!(answer, welcome);
        let (received, key) = listening.await.unwrap();
        assert_eq!(received, hello());
        assert_ne!(key, [9; 32], "the public key, not the private one");
    }

    #[tokio::test]
    async fn peer_without_the_secret_gets_no_response() {
        for noise in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), Frame::plain(vec![7; 66]).into_bytes(), vec![0; 4]] {
            let (mut node, mut relay) = duplex(1 << 10);
            node.write_all(&noise).await.unwrap();
            listen(&mut relay, &secret(3), LIMIT).await.unwrap_err();
            drop(relay);
            let mut received = Vec::new();
            node.read_to_end(&mut received).await.unwrap();
            assert!(received.is_empty());
        }
        let (mut node, mut relay) = duplex(1 << 10);
        let listening = tokio::spawn(async move { listen(&mut relay, &secret(3), LIMIT).await.unwrap_err() });
        let error = ask(&mut node, (&secret(4), &[9; 32]), &hello(), LIMIT).await.unwrap_err();
        assert!(matches!(error, AdmissionError::Stranger), "{error}");
        assert!(matches!(listening.await.unwrap(), AdmissionError::Stranger));
    }

    #[tokio::test(start_paused = true)]
    async fn silent_peer_times_out() {
        let (_node, mut relay) = duplex(64);
        assert!(matches!(listen(&mut relay, &secret(3), LIMIT).await, Err(AdmissionError::Frame(FrameError::Idle(_)))));
        let (mut node, _relay) = duplex(16);
        ask(&mut node, (&secret(3), &[9; 32]), &hello(), LIMIT).await.unwrap_err();
    }

    #[test]
    fn secret_round_trips_and_is_redacted() {
        let secret = secret(0xa5);
        assert_eq!(secret.to_text().parse::<Secret>(), Ok(secret.clone()));
        assert!(!format!("{secret:?}").contains("a5"));
        for wrong in ["", "a5", &"g5".repeat(32), &"a5".repeat(33), &"+5".repeat(32)] {
            assert_eq!(wrong.parse::<Secret>(), Err(SecretError));
        }
    }
}
