//! Asks a running cluster whether it has met a member, before that member's data directory is created.
//!
//! A member that has run must not start again with an empty data directory. Its peers would reject it, but only those
//! that have met it. So nodes tell their relays which members they have met ([`Control::Known`]), and a relay repeats
//! that to whoever holds such a member's key. An inquiry is never admitted, so it changes nothing in the cluster.

use std::time::Duration;

use raftbank_api::relay_problem::{Reason, RelayProblem, RelayRefusal};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::admission::{self, AdmissionError, Answer, Hello, Roster, RosterEntry, Secret, other_version};
use crate::control::{self, Control};
use crate::dial::Dialer;
use crate::faults::Faults;
use crate::frame::{Frame, FrameError, PEER_BYTES_MAX, ReadTimeouts, read_tagged};

/// The incarnation in the hello of an inquiry. No data directory has it.
pub const NO_INCARNATION: u64 = 0;
/// The timeout for connecting to an address, and for each step afterwards.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);
/// The most connections that [`Inquiry::listen`] serves at once.
const CONNECTIONS_MAX: usize = 64;

/// The member that an inquiry is about, and its credentials.
#[derive(Clone)]
#[allow(missing_debug_implementations, reason = "it has a private key")]
pub struct Inquiry {
    /// The cluster id.
    pub cluster_id: [u8; 32],
    /// The member.
    pub member: RosterEntry,
    /// Its X25519 private key.
    pub key: [u8; 32],
    /// The secret shared by relays and nodes.
    pub secret: Secret,
    /// The asking program's name and version.
    pub software: String,
}

/// A relay's response to an inquiry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// No node has reported meeting the member.
    Unknown,
    /// The member with this name has met it.
    KnownBy(String),
    /// The relay would not admit the member, or a program of another version cannot be asked. This is the reason.
    Refused(RelayRefusal),
    /// The relay could not be asked, for this reason.
    Unreachable(String),
}

impl Inquiry {
    /// Asks several relays together, because each machine that is down may cost a timeout.
    pub async fn ask_all<A: ToString + Send + 'static>(
        &self,
        relays: impl IntoIterator<Item = A>,
    ) -> Vec<(Verdict, A)> {
        let mut inquiries = JoinSet::new();
        for relay in relays {
            let inquiry = self.clone();
            let address = relay.to_string();
            inquiries.spawn(async move { (inquiry.ask(&address).await, relay) });
        }
        inquiries.join_all().await
    }

    /// Asks the relay at `address`.
    pub async fn ask(&self, address: &str) -> Verdict {
        let mut stream = match Dialer::new(address).connect(STEP_TIMEOUT).await {
            Ok(stream) => stream,
            Err(error) => return Verdict::Unreachable(error.to_string()),
        };
        let hello = Hello {
            fenced: None,
            cluster_id: self.cluster_id,
            number: self.member.number,
            node: self.member.name.clone(),
            incarnation: NO_INCARNATION,
            software: self.software.clone(),
            // See `Hello::is_probe`.
            roster: Roster { version: 0, members: vec![self.member.clone()] },
            faults: Faults::default(),
        };
        match admission::ask(&mut stream, (&self.secret, &self.key), &hello, STEP_TIMEOUT).await {
            Ok((Answer::KnownBy(Some(name)), _)) => Verdict::KnownBy(name),
            Ok((Answer::KnownBy(None) | Answer::Welcome { .. }, _)) => Verdict::Unknown,
            Ok((Answer::Refuse(refusal), _)) => Verdict::Refused(refusal.sanitized()),
            Ok((Answer::Quorum(_), _)) => {
                Verdict::Refused(RelayRefusal::new(Reason::Other, "it answered another question"))
            }
            Err(AdmissionError::Frame(error)) => Verdict::Unreachable(error.to_string()),
            Err(AdmissionError::Stranger) => Verdict::Refused(RelayProblem::WrongSecret.refusal("it hung up")),
            Err(AdmissionError::Version { theirs }) => Verdict::Refused(other_version("the relay", theirs)),
            Err(error) => Verdict::Refused(RelayRefusal::new(Reason::Other, error.to_string())),
        }
    }

    /// Stands in for a relay that is down, and asks the nodes that connect. It ends at the first node that has met the
    /// member or cannot be asked because of its version, or else after `limit`.
    pub async fn listen(&self, listener: TcpListener, limit: Duration) -> Verdict {
        let mut connections = JoinSet::new();
        let serve = async {
            loop {
                tokio::select! {
                    accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                        Ok((stream, _)) => drop(connections.spawn(self.clone().hear(stream))),
                        Err(_) => sleep(Duration::from_millis(100)).await,
                    },
                    Some(heard) = connections.join_next() => match heard {
                        Ok(Ok(Some(name))) => return Verdict::KnownBy(name),
                        Ok(Err(AdmissionError::Version { theirs })) => {
                            return Verdict::Refused(other_version("a running node", theirs));
                        }
                        _ => {}
                    },
                }
            }
        };
        timeout(limit, serve).await.unwrap_or(Verdict::Unknown)
    }

    /// Returns the name of the connecting node if it has met the member.
    async fn hear(self, mut stream: TcpStream) -> Result<Option<String>, AdmissionError> {
        let node = admission::listen(&mut stream, &self.secret, STEP_TIMEOUT).await?;
        if node.hello.cluster_id != self.cluster_id {
            return Ok(None);
        }
        admission::answer(&mut stream, &node.seal, &Answer::Welcome { connected: Vec::new() }, STEP_TIMEOUT).await?;
        let software = Control::Software(self.software.clone());
        let frame = Frame::tagged(control::TAG, node.seal.seal(&software.payload()));
        stream.write_all(&frame.into_bytes()).await.map_err(FrameError::Io)?;
        let timeouts = ReadTimeouts { idle: Some(STEP_TIMEOUT), frame: STEP_TIMEOUT };
        loop {
            let (_, sealed) = read_tagged(&mut stream, PEER_BYTES_MAX, timeouts).await?;
            if let Some(Control::Known(members)) = node.seal.open(&sealed).and_then(|payload| Control::parse(&payload))
                && members.contains(&self.member.number)
            {
                return Ok(Some(node.hello.node));
            }
        }
    }
}
