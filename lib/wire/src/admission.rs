//! How a node gets into a relay: the handshake XNpsk0 of the Noise protocol.
//!
//! Relays and nodes share a secret, without which nobody reads or says a word of this. Then the node proves that it has the
//! private key of the place that it wants. A stranger hears nothing at all, not even who listens.
//!
//! | who | says |
//! | --- | --- |
//! | node | its version |
//! | relay | its version |
//! | node | [`Hello`], encrypted with its key |
//! | relay | [`Answer`] |
//!
//! Each is a frame of its own. What the relay carries after that is sealed by the nodes: see `raftbank-channel`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use raftbank_codec::{decode, encode};
use serde::{Deserialize, Serialize};
use snow::{Builder, HandshakeState};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::control::Seal;
use crate::faults::Faults;
use crate::frame::{ADMISSION_BYTES_MAX, Frame, FrameError, Patience, read_frame};

/// Never changes, because released programs refuse any other. New abilities are new control frames ([`crate::control`]).
const VERSION: u16 = 1;
const PROLOGUE: &[u8] = b"raftbank relay";
const PATTERN: &str = "Noise_XNpsk0_25519_AESGCM_SHA256";

/// What relays and nodes share. Its debug output does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret([u8; 32]);

/// A text that is no secret. It says nothing of the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("a relay secret must be 64 hexadecimal digits; generate one with `raftbank-relayd --new-secret`")]
pub struct SecretError;

/// What to do where the file with the secret is not there.
pub const NO_SECRET: &str = "no such file. Copy it from another machine in the cluster or, for the first relay, create it with \
 `(umask 077; raftbank-relayd --new-secret > FILE)`";

impl Secret {
    /// From 32 random bytes.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// For a file that only its owner can read.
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

/// Who a node is, and whom it takes for a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hello {
    /// The bank's identity: the hash of its block 0, unless it was founded anew.
    pub cluster_id: [u8; 32],
    /// The node's number.
    pub number: u16,
    /// Its name.
    pub node: String,
    /// The random number that its data folder was born with.
    pub incarnation: u64,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
    /// The members, as far as it knows.
    pub roster: Roster,
    /// The faults that it has heard of.
    pub faults: Faults,
}

/// The members as a relay has to know them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// Counts the changes of the list.
    pub version: u64,
    /// In the order of their numbers.
    pub members: Vec<Place>,
}

/// A member's place at a relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The member's number: frames name it by this.
    pub number: u16,
    /// Its name.
    pub name: String,
    /// Its X25519 public key.
    pub key: [u8; 32],
    /// It votes.
    pub votes: bool,
}

/// The relay's answer to [`Hello`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Come in.
    Welcome {
        /// Numbers of the members that are connected, the new one not included.
        connected: Vec<u16>,
    },
    /// Stay out.
    Refuse {
        /// For programs: `other_cluster`, `not_a_member`, `already_connected`, …
        code: String,
        /// For people.
        message: String,
    },
}

/// Why a handshake failed.
#[derive(Debug, Error)]
pub enum AdmissionError {
    /// No whole frame arrived, or none could be written.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The other side does not know the secret, or something has changed on the way.
    #[error("the peer has a different secret (relay.secret) or is not a raftbank program")]
    Stranger,
    /// The other side speaks another version.
    #[error(
        "the peer uses protocol version {theirs}, but this program uses version {VERSION}; run the same release \
         on both"
    )]
    Version {
        /// The other side's.
        theirs: u16,
    },
    /// What it says cannot be read.
    #[error("malformed handshake: {0}")]
    Malformed(#[from] raftbank_codec::CodecError),
}

/// The handshake's state with its connection.
struct Talk<'a, S> {
    stream: &'a mut S,
    limit: Duration,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Talk<'_, S> {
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
        let patience = Patience { idle: Some(self.limit), frame: self.limit };
        Ok(read_frame(self.stream, ADMISSION_BYTES_MAX, patience).await?)
    }

    async fn say(&mut self, handshake: &mut HandshakeState, content: &[u8]) -> Result<(), AdmissionError> {
        let mut message = vec![0; content.len() + 128];
        let length = handshake.write_message(content, &mut message).map_err(|_| AdmissionError::Stranger)?;
        message.truncate(length);
        self.write(message).await
    }

    async fn hear(&mut self, handshake: &mut HandshakeState) -> Result<Vec<u8>, AdmissionError> {
        let message = self.read().await?;
        let mut content = vec![0; message.len()];
        let length = handshake.read_message(&message, &mut content).map_err(|_| AdmissionError::Stranger)?;
        content.truncate(length);
        Ok(content)
    }

    async fn hear_version(&mut self, handshake: &mut HandshakeState) -> Result<(), AdmissionError> {
        match <[u8; 2]>::try_from(self.hear(handshake).await?).map(u16::from_be_bytes) {
            Ok(VERSION) => Ok(()),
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

/// The node's side: asks for the place of this key, each step within `limit`.
///
/// # Errors
/// See [`AdmissionError`].
pub async fn ask(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    (secret, key): (&Secret, &[u8; 32]),
    hello: &Hello,
    limit: Duration,
) -> Result<(Answer, Seal), AdmissionError> {
    let mut talk = Talk { stream, limit };
    let handshake = builder(secret).local_private_key(key).and_then(Builder::build_initiator);
    let mut handshake = handshake.expect("the secret and the key are there");
    talk.say(&mut handshake, &VERSION.to_be_bytes()).await?;
    // A relay hangs up on a first message that it cannot decrypt.
    talk.hear_version(&mut handshake).await.map_err(|error| match error {
        AdmissionError::Frame(FrameError::Closed) => AdmissionError::Stranger,
        error => error,
    })?;
    talk.say(&mut handshake, &encode(hello)).await?;
    let seal = Seal::new(handshake.into_stateless_transport_mode().map_err(|_| AdmissionError::Stranger)?);
    let content = seal.open(&talk.read().await?).ok_or(AdmissionError::Stranger)?;
    Ok((decode(&content, ADMISSION_BYTES_MAX.into())?, seal))
}

/// A node that waits for its answer.
#[derive(Debug)]
pub struct Asking {
    /// Who it says it is.
    pub hello: Hello,
    /// The X25519 public key that it has proven to have.
    pub key: [u8; 32],
    /// For all that both say to each other from now on.
    pub seal: Seal,
}

/// The relay's side: listens to a node, each step within `limit`. Strangers hear nothing.
///
/// # Errors
/// See [`AdmissionError`].
pub async fn listen(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    secret: &Secret,
    limit: Duration,
) -> Result<Asking, AdmissionError> {
    let mut talk = Talk { stream, limit };
    let mut handshake = builder(secret).build_responder().expect("the secret is there");
    let version = talk.hear_version(&mut handshake).await;
    if matches!(version, Ok(()) | Err(AdmissionError::Version { .. })) {
        // Whoever knows the secret may know which version to install.
        talk.say(&mut handshake, &VERSION.to_be_bytes()).await?;
    }
    version?;
    let hello = decode(&talk.hear(&mut handshake).await?, ADMISSION_BYTES_MAX.into())?;
    let key = handshake.get_remote_static().and_then(|key| key.try_into().ok()).ok_or(AdmissionError::Stranger)?;
    let seal = Seal::new(handshake.into_stateless_transport_mode().map_err(|_| AdmissionError::Stranger)?);
    Ok(Asking { hello, key, seal })
}

/// Answers a node.
///
/// # Errors
/// The socket's.
pub async fn answer(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    seal: &Seal,
    answer: &Answer,
    limit: Duration,
) -> Result<(), AdmissionError> {
    Talk { stream, limit }.write(seal.seal(&encode(answer))).await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::io::{AsyncReadExt, duplex};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    fn hello() -> Hello {
        let place = |number: u16| Place { number, name: format!("n{number}"), key: [7; 32], votes: true };
        Hello {
            cluster_id: [1; 32],
            number: 2,
            node: "n2".into(),
            incarnation: 5,
            software: "test/1".into(),
            roster: Roster { version: 1, members: (1..40).map(place).collect() },
            faults: Faults::default(),
        }
    }

    fn secret(byte: u8) -> Secret {
        Secret::new([byte; 32])
    }

    #[tokio::test]
    async fn both_sides_understand_each_other() {
        let welcome = Answer::Welcome { connected: vec![1, 300] };
        let (mut node, mut relay) = duplex(64);
        let sent = welcome.clone();
        let listening = tokio::spawn(async move {
            let asking = listen(&mut relay, &secret(3), LIMIT).await.unwrap();
            answer(&mut relay, &asking.seal, &sent, LIMIT).await.unwrap();
            (asking.hello, asking.key)
        });
        let (answer, _) = ask(&mut node, (&secret(3), &[9; 32]), &hello(), LIMIT).await.unwrap();
        assert_eq!(answer, welcome);
        let (heard, key) = listening.await.unwrap();
        assert_eq!(heard, hello());
        assert_ne!(key, [9; 32], "the public key, not the private one");
    }

    #[tokio::test]
    async fn a_stranger_hears_nothing() {
        for noise in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), Frame::plain(vec![7; 66]).into_bytes(), vec![0; 4]] {
            let (mut node, mut relay) = duplex(1 << 10);
            node.write_all(&noise).await.unwrap();
            listen(&mut relay, &secret(3), LIMIT).await.unwrap_err();
            drop(relay);
            let mut heard = Vec::new();
            node.read_to_end(&mut heard).await.unwrap();
            assert!(heard.is_empty());
        }
        let (mut node, mut relay) = duplex(1 << 10);
        let listening = tokio::spawn(async move { listen(&mut relay, &secret(3), LIMIT).await.unwrap_err() });
        let error = ask(&mut node, (&secret(4), &[9; 32]), &hello(), LIMIT).await.unwrap_err();
        assert!(matches!(error, AdmissionError::Stranger), "{error}");
        assert!(matches!(listening.await.unwrap(), AdmissionError::Stranger));
    }

    #[tokio::test(start_paused = true)]
    async fn silence_ends_a_handshake() {
        let (_node, mut relay) = duplex(64);
        assert!(matches!(listen(&mut relay, &secret(3), LIMIT).await, Err(AdmissionError::Frame(FrameError::Idle(_)))));
        let (mut node, _relay) = duplex(16);
        ask(&mut node, (&secret(3), &[9; 32]), &hello(), LIMIT).await.unwrap_err();
    }

    #[test]
    fn a_secret_is_read_as_it_was_written_and_never_shown() {
        let secret = secret(0xa5);
        assert_eq!(secret.to_text().parse::<Secret>(), Ok(secret.clone()));
        assert!(!format!("{secret:?}").contains("a5"));
        for wrong in ["", "a5", &"g5".repeat(32), &"a5".repeat(33), &"+5".repeat(32)] {
            assert_eq!(wrong.parse::<Secret>(), Err(SecretError));
        }
    }
}
