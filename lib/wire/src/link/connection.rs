//! One connection of a link: the handshake, and then the relay's frames as events.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use raftbank_api::relay_problem::{Reason, RelayProblem, RelayRefusal};
use raftbank_api::{SOFTWARE_BYTES_MAX, printable};
use tokio::io::BufReader;

use super::{EventSender, Introduction, LinkConfig, LinkEvent, LinkSender};
use crate::admission::{AdmissionError, Answer, ask};
use crate::control::{self, Control, Seal};
use crate::dial::Dialer;
use crate::frame::{FrameError, PEER_BYTES_MAX, ReadTimeouts, next_tagged};
use crate::queue::Queue;

/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;
/// Consecutive pings at which the relay's member list must be behind: during a member change it lags for a moment.
const STALE_PINGS: u32 = 3;

/// Only a fenced node sends inquiries through a link.
const IS_FENCED: &str = "this node is fenced";

/// How an attempt ended.
pub(super) enum AttemptEnd {
    /// The receiver of the events is gone.
    ReceiverDropped,
    /// The connection could not be made, or broke.
    Failed(String),
    /// The relay refused this node.
    Refused(RelayRefusal),
    /// The handshake ended as it does with a wrong secret.
    Stranger,
    /// The relay uses this other protocol version.
    OtherVersion(u16),
}

/// Runs one connection until it ends.
pub(super) async fn attempt(
    config: &LinkConfig,
    dialer: &mut Dialer,
    key: &[u8; 32],
    introduction: &Mutex<Introduction>,
    sender: &LinkSender,
    events: &EventSender,
) -> AttemptEnd {
    let mut stream = match dialer.connect(config.connect).await {
        Ok(stream) => stream,
        Err(error) => return AttemptEnd::Failed(format!("cannot connect: {error}")),
    };
    if let (Ok(near), Ok(far)) = (stream.local_addr(), stream.peer_addr()) {
        sender.is_local.store(near.ip() == far.ip() || far.ip().is_loopback(), Ordering::Relaxed);
    }
    let hello = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello();
    let answer = ask(&mut stream, (&config.secret, key), &hello, config.handshake).await;
    let (connected, seal) = match answer.inspect_err(|_| dialer.demote()) {
        Ok((Answer::Welcome { connected }, seal)) => (connected, seal),
        Ok((Answer::Refuse(refusal), _)) => return AttemptEnd::Refused(refusal.sanitized()),
        Ok((Answer::KnownBy(_), _)) => return AttemptEnd::Refused(RelayRefusal::new(Reason::Other, IS_FENCED)),
        Ok((Answer::Quorum(_), _)) => return AttemptEnd::Failed("handshake: unexpected response".to_owned()),
        Err(AdmissionError::Stranger) => return AttemptEnd::Stranger,
        Err(AdmissionError::Version { theirs }) => return AttemptEnd::OtherVersion(theirs),
        Err(error) => return AttemptEnd::Failed(format!("handshake: {error}")),
    };
    let queue = Queue::new(config.queue_frames_max, config.queue_bytes_max);
    let seal = queue.seal_control(seal);
    *sender.queue() = Some(Arc::clone(&queue));
    {
        // Changes during the handshake had no connection to go to. Holding the lock orders newer ones after these.
        let now = introduction.lock().unwrap_or_else(PoisonError::into_inner);
        if now.hello.incarnation != hello.incarnation {
            return AttemptEnd::Refused(RelayRefusal::new(Reason::Other, IS_FENCED));
        }
        if now.hello.roster != hello.roster {
            sender.send_control(&Control::Members(now.hello.roster.clone()));
        }
        if now.hello.faults.version != hello.faults.version {
            sender.send_control(&Control::Faults(now.hello().faults));
        }
    }
    let initial_events = [LinkEvent::Connected].into_iter().chain(connected.into_iter().map(LinkEvent::PeerUp));
    let (reader, mut writer) = stream.split();
    let reading = async {
        for event in initial_events {
            if events.send(event).await.is_err() {
                return AttemptEnd::ReceiverDropped;
            }
        }
        read(&mut BufReader::with_capacity(READ_BYTES, reader), config, (&queue, seal), introduction, sender, events)
            .await
    };
    tokio::select! {
        end = reading => end,
        written = queue.write_to(&mut writer, config.stall) => match written {
            Ok(()) => AttemptEnd::Failed("the connection was closed".to_owned()),
            Err(error) => AttemptEnd::Failed(error.to_string()),
        },
    }
}

/// Whether a relay keeps up with member changes. A stale one still admits the members that it knows, but never the new
/// ones.
#[derive(Default)]
pub(super) struct RelayMembers {
    /// The version of its list. Relays of level 1 do not send it.
    pub version: Option<u64>,
    pub pings_behind: u32,
}

impl RelayMembers {
    /// Called at each ping with the node's own version. Returns an event when the verdict changes.
    pub fn compare(&mut self, own: u64) -> Option<LinkEvent> {
        let theirs = self.version?;
        if theirs >= own {
            return (std::mem::take(&mut self.pings_behind) >= STALE_PINGS).then_some(LinkEvent::Problem(None));
        }
        self.pings_behind = self.pings_behind.saturating_add(1);
        (self.pings_behind == STALE_PINGS).then(|| {
            let detail = format!("its member list is at version {theirs}, but this node's is at version {own}");
            LinkEvent::Problem(Some(RelayProblem::StaleMembers.refusal(&detail)))
        })
    }
}

async fn read<R>(
    reader: &mut BufReader<R>,
    config: &LinkConfig,
    (queue, seal): (&Queue, &Seal),
    introduction: &Mutex<Introduction>,
    sender: &LinkSender,
    events: &EventSender,
) -> AttemptEnd
where
    R: tokio::io::AsyncRead + Unpin,
{
    let timeouts = ReadTimeouts { idle: Some(config.idle), frame: config.frame };
    let mut ping_sent: Option<Instant> = None;
    let mut members = RelayMembers::default();
    loop {
        let (tag, payload) = match next_tagged(reader, PEER_BYTES_MAX, timeouts).await {
            Ok(frame) => frame,
            Err(error @ FrameError::TooLong { .. }) => return AttemptEnd::Failed(format!("protocol error: {error}")),
            Err(error) => return AttemptEnd::Failed(error.to_string()),
        };
        let event = if tag != control::TAG {
            LinkEvent::Frame { from: tag, payload }
        } else {
            let Some(payload) = seal.open(&payload) else {
                return AttemptEnd::Failed("a frame failed authentication: it was modified in transit".to_owned());
            };
            match Control::parse(&payload) {
                Some(Control::Ping) => {
                    // One pong and at most one ping per ping received, so these are bounded too.
                    let mut replies = vec![Control::Pong];
                    // The relay drops a pong if its queue is full, so ping again after a while.
                    if ping_sent.is_none_or(|ping_sent| ping_sent.elapsed() >= config.idle) {
                        ping_sent = Some(Instant::now());
                        replies.push(Control::Ping);
                    }
                    if replies.iter().any(|control| queue.push_over(control.frame()).is_err()) {
                        return AttemptEnd::Failed("the connection was closed".to_owned());
                    }
                    let own = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello.roster.version;
                    let Some(event) = members.compare(own) else { continue };
                    event
                }
                Some(Control::Pong) => {
                    sender
                        .set_round_trip(ping_sent.take().map(|ping_sent| ping_sent.elapsed()).or(sender.round_trip()));
                    continue;
                }
                Some(Control::Software(announced)) => {
                    sender.set_software(Some(printable(&announced, SOFTWARE_BYTES_MAX)));
                    let introduction = introduction.lock().unwrap_or_else(PoisonError::into_inner);
                    // Within the queue's limit, because a faulty relay could repeat its announcement.
                    let _ = queue.push(Control::Known(introduction.known.clone()).frame());
                    let _ = queue.push(Control::Incumbent(introduction.incumbent).frame());
                    continue;
                }
                Some(Control::Fenced(node)) => LinkEvent::Fenced(node),
                Some(Control::OtherVersion(version)) => LinkEvent::OtherVersion(version),
                Some(Control::LinkUp(member)) => LinkEvent::PeerUp(member),
                Some(Control::LinkDown(member)) => LinkEvent::PeerDown(member),
                Some(Control::Faults(faults)) => {
                    sender.operator().faults = Some((faults.clone(), Instant::now()));
                    LinkEvent::Faults(faults)
                }
                Some(Control::Reply(id, reply)) => {
                    sender.operator().answer(id, *reply);
                    continue;
                }
                Some(Control::Members(roster)) => {
                    members.version = Some(roster.version);
                    sender.operator().members = Some(roster);
                    continue;
                }
                Some(Control::Elsewhere(_) | Control::Known(_) | Control::Request(..) | Control::Incumbent(_))
                | None => continue,
            }
        };
        if events.send(event).await.is_err() {
            return AttemptEnd::ReceiverDropped;
        }
    }
}
