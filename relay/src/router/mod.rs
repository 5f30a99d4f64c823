//! Message routing and queueing. No I/O: the connections pass in messages, and the caller supplies the time.
//!
//! Each connected member has one bounded queue, which its connection drains. Delayed messages are stored separately,
//! ordered by due time and also bounded per destination. Whatever does not fit is dropped and counted: the nodes treat
//! the relay as a lossy network.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayCounters, RelayMember};
use raftbank_wire::admission::{Roster, RosterEntry};
use raftbank_wire::control::{self, Control};
use raftbank_wire::faults::Faults;
use raftbank_wire::frame::Frame;
use raftbank_wire::queue::{Queue, Rejected};
use rand::SeedableRng;
use rand::rngs::{SysError, SysRng};
use rand_chacha::ChaCha8Rng;

use crate::faults::{ActiveFaults, Fate, FaultError, Reason};

/// Maximum number of messages queued for one destination. The same limit applies to its delayed messages.
pub const QUEUE_MESSAGES_MAX: usize = 16_384;
/// Maximum number of bytes queued for one destination. The same limit applies to its delayed messages.
pub const QUEUE_BYTES_MAX: usize = 32 << 20;
/// The size of a frame's length and tag.
const TAGGED_HEAD_BYTES: usize = 6;
/// Control frames allowed on top of a full queue. A member that falls further behind is disconnected.
const CONTROL_FRAMES_MAX: usize = 256;

#[derive(Debug)]
struct Member {
    name: String,
    key: [u8; 32],
    link: Option<Link>,
    /// The delayed messages addressed to this member.
    delayed: Backlog,
}

/// A member's connection.
#[derive(Debug)]
struct Link {
    session: u64,
    software: String,
    queue: Arc<Queue>,
}

/// The number and total size of the delayed messages for one destination.
#[derive(Clone, Copy, Debug, Default)]
struct Backlog {
    messages: usize,
    bytes: usize,
}

impl Backlog {
    fn has_room(self, bytes: usize) -> bool {
        self.messages < QUEUE_MESSAGES_MAX && self.bytes + bytes <= QUEUE_BYTES_MAX
    }

    fn add(&mut self, bytes: usize) {
        self.messages += 1;
        self.bytes += bytes;
    }

    fn remove(&mut self, bytes: usize) {
        self.messages -= 1;
        self.bytes -= bytes;
    }
}

#[derive(Debug)]
struct DelayedMessage {
    from: u16,
    to: u16,
    payload: Vec<u8>,
}

/// Routes messages between members, applying the faults.
#[derive(Debug)]
pub struct Router {
    /// The members by number.
    members: BTreeMap<u16, Member>,
    /// Nothing is forwarded until the members and the faults are known.
    is_open: bool,
    faults: ActiveFaults,
    pub(crate) rng: ChaCha8Rng,
    /// Delayed messages by due time and a sequence number that breaks ties.
    delayed: BTreeMap<(Instant, u64), DelayedMessage>,
    delayed_count: u64,
    sessions: u64,
    counters: RelayCounters,
    /// Log every message.
    pub log_messages: bool,
}

impl Router {
    /// Creates a router without members or faults.
    ///
    /// # Errors
    /// The system's random number generator is unavailable.
    pub fn new(log_messages: bool) -> Result<Self, SysError> {
        Ok(Self {
            faults: ActiveFaults::default(),
            members: BTreeMap::new(),
            is_open: false,
            rng: ChaCha8Rng::try_from_rng(&mut SysRng)?,
            delayed: BTreeMap::new(),
            delayed_count: 0,
            sessions: 0,
            counters: RelayCounters::default(),
            log_messages,
        })
    }

    /// Replaces the member list. A member that was removed or has a new key is disconnected.
    pub fn set_members(&mut self, roster: &Roster) {
        let stays = |number: &u16, member: &Member| {
            roster.members.iter().any(|entry| entry.number == *number && entry.key == member.key)
        };
        let gone = self.members.iter().filter(|(number, member)| !stays(number, member)).map(|(number, _)| *number);
        for number in gone.collect::<Vec<_>>() {
            if let Some(session) = self.session(number) {
                self.disconnect(number, session);
            }
            self.purge_delayed(|delayed| [delayed.from, delayed.to].contains(&number).then_some(Reason::Absent));
            self.members.remove(&number);
        }
        for entry in &roster.members {
            self.add_member(entry);
        }
    }

    /// Sends the member list to all connected nodes, which report a relay that is behind.
    pub fn broadcast_members(&self, roster: &Roster) {
        self.broadcast(control::TAG, &Control::Members(roster.clone()));
    }

    /// Adds a member, unless its number is already known.
    pub fn add_member(&mut self, entry: &RosterEntry) {
        let name = entry.name.clone();
        let key = entry.key;
        self.members.entry(entry.number).or_insert(Member { name, key, link: None, delayed: Backlog::default() });
        self.faults.set_members(self.members.values().map(|member| member.name.clone()).collect());
    }

    /// Starts forwarding, and announces the connected members to each other.
    pub fn open(&mut self) {
        if !std::mem::replace(&mut self.is_open, true) {
            for member in self.connected() {
                self.broadcast(member, &Control::LinkUp(member));
            }
        }
    }

    /// Returns a member's name.
    pub fn name(&self, number: u16) -> &str {
        self.members.get(&number).map_or("?", |member| &member.name)
    }

    /// Returns the connected members.
    pub fn connected(&self) -> Vec<u16> {
        self.members.iter().filter(|(_, member)| member.link.is_some()).map(|(number, _)| *number).collect()
    }

    /// Returns the members that a new connection can reach.
    pub fn reachable(&self) -> Vec<u16> {
        if self.is_open { self.connected() } else { Vec::new() }
    }

    /// Returns the session of a member's connection, if any.
    pub fn session(&self, member: u16) -> Option<u64> {
        self.link(member).map(|link| link.session)
    }

    /// Connects a member, closing its previous connection. Returns the session and its outgoing queue, which is closed
    /// when the session ends.
    pub fn connect(&mut self, member: u16, software: String) -> (u64, Arc<Queue>) {
        if let Some(old) = self.session(member) {
            self.disconnect(member, old);
        }
        self.sessions += 1;
        let session = self.sessions;
        let queue = Queue::new(QUEUE_MESSAGES_MAX, QUEUE_BYTES_MAX);
        if let Some(member) = self.members.get_mut(&member) {
            member.link = Some(Link { session, software, queue: Arc::clone(&queue) });
        }
        if self.is_open {
            self.broadcast(member, &Control::LinkUp(member));
        }
        (session, queue)
    }

    /// Ends a session and drops its queued and delayed messages. Returns false if it had already ended.
    pub fn disconnect(&mut self, member: u16, session: u64) -> bool {
        if self.session(member) != Some(session) {
            return false;
        }
        if let Some(link) = self.members.get_mut(&member).and_then(|member| member.link.take()) {
            link.queue.close();
            self.purge_queue(member, &link.queue, |_| Some(Reason::Absent));
            link.queue.discard();
        }
        self.purge_delayed(|delayed| (delayed.to == member).then_some(Reason::Absent));
        self.broadcast(member, &Control::LinkDown(member));
        true
    }

    /// Pings a member's connection.
    pub fn ping(&self, member: u16) {
        if let Some(link) = self.link(member)
            && link.queue.len() < QUEUE_MESSAGES_MAX + CONTROL_FRAMES_MAX
        {
            // If the queue is closed, the session is about to end, which also ends the probe.
            let _ = link.queue.push_over(Control::Ping.frame());
        }
    }

    /// Routes an incoming message.
    pub fn route(&mut self, now: Instant, from: u16, to: u16, payload: Vec<u8>) {
        // Expired faults must not apply, even if the timer has not fired yet.
        self.advance(now);
        let bytes = payload.len();
        if from == to || !self.is_open || self.link(to).is_none() {
            return self.record_drop(from, to, bytes, Reason::Absent);
        }
        let name = |number| self.members.get(&number).map_or("?", |member| member.name.as_str());
        match self.faults.judge(name(from), name(to), &mut self.rng) {
            Fate::Drop(reason) => self.record_drop(from, to, bytes, reason),
            Fate::Forward => self.enqueue(from, to, payload),
            Fate::Delay(delay) => {
                match self
                    .members
                    .get_mut(&to)
                    .map(|member| &mut member.delayed)
                    .filter(|backlog| backlog.has_room(bytes))
                {
                    Some(backlog) => backlog.add(bytes),
                    None => return self.record_drop(from, to, bytes, Reason::Overflow),
                }
                self.log(from, to, bytes, || format!("delayed by {delay:?}"));
                self.delayed_count += 1;
                self.delayed.insert((now + delay, self.delayed_count), DelayedMessage { from, to, payload });
            }
        }
    }

    /// Expires faults and forwards the delayed messages that are due.
    pub fn advance(&mut self, now: Instant) {
        for ended in self.faults.expire(now) {
            tracing::info!("{ended} has expired");
        }
        while let Some(entry) = self.delayed.first_entry() {
            if entry.key().0 > now {
                break;
            }
            let DelayedMessage { from, to, payload } = entry.remove();
            self.release(to, payload.len());
            self.enqueue(from, to, payload);
        }
    }

    /// Accounts for a delayed message to `to` that was forwarded or dropped.
    fn release(&mut self, to: u16, bytes: usize) {
        if let Some(member) = self.members.get_mut(&to) {
            member.delayed.remove(bytes);
        }
    }

    /// Returns the time when [`Router::advance`] next has work to do.
    pub fn next_deadline(&self) -> Option<Instant> {
        let delayed = self.delayed.first_key_value().map(|((due, _), _)| *due);
        delayed.into_iter().chain(self.faults.next_expiry()).min()
    }

    /// Applies a partition command and drops the waiting messages that it blocks.
    ///
    /// # Errors
    /// The command is invalid. Nothing is changed.
    pub fn partition(&mut self, command: &PartitionCommand, now: Instant) -> Result<PartitionReply, FaultError> {
        self.advance(now);
        self.faults.partition(command, now)?;
        self.purge();
        let (groups, heals_in_ms) = self.faults.show_partition(now);
        if *command != PartitionCommand::Show {
            let shown: Vec<_> = groups.iter().map(|group| group.join(",")).collect();
            tracing::info!(heals_in_ms, "partition: {}", shown.join("/"));
        }
        Ok(PartitionReply { groups, heals_in_ms, not_at: Vec::new() })
    }

    /// Applies a link command and drops the waiting messages that it blocks. Delayed messages keep their due time.
    ///
    /// # Errors
    /// The command is invalid. Nothing is changed.
    pub fn link_faults(&mut self, command: &LinkCommand, now: Instant) -> Result<LinkReply, FaultError> {
        self.advance(now);
        self.faults.link(command, now)?;
        self.purge();
        let reply = self.faults.show_link(now);
        if *command != LinkCommand::Show {
            let cuts: Vec<_> = reply.cuts.iter().map(|cut| format!("{}->{}", cut.from, cut.to)).collect();
            let (min, max) = reply.delay_ms;
            tracing::info!("links: cut [{}], delay {min}..{max} ms, loss {} %", cuts.join(" "), reply.loss_percent);
        }
        Ok(reply)
    }

    /// Gives the faults a new version from this Unix time and sends them to all nodes, which pass them on to the other
    /// relays. Returns the version.
    pub fn publish_faults(&mut self, now: Instant, unix_ms: u64) -> u64 {
        let version = self.faults.bump_version(unix_ms);
        self.broadcast_faults(now);
        version
    }

    /// Returns the version of the fault set.
    pub fn faults_version(&self) -> u64 {
        self.faults.version()
    }

    /// Returns the control frame with the fault set.
    pub fn faults(&self, now: Instant) -> Control {
        Control::Faults(self.faults.export(now))
    }

    /// Sends the faults to all nodes. They pass them on only if the version is new.
    pub fn broadcast_faults(&mut self, now: Instant) {
        // No member has the number 0, so this goes to all.
        let faults = self.faults(now);
        self.broadcast(control::TAG, &faults);
    }

    /// Replaces the faults with a set from another relay.
    pub fn import_faults(&mut self, faults: Faults, now: Instant) {
        self.faults.import(faults, now);
        self.purge();
        self.broadcast_faults(now);
        tracing::info!("applying the faults that were set on another relay");
    }

    /// Whether a partition, a cut, a delay or a loss rate is set.
    pub fn has_faults(&self) -> bool {
        self.faults.any()
    }

    /// Returns a status line, such as `n1, n3 of 3 members connected; faults are set`.
    pub fn summary(&self) -> String {
        let names: Vec<&str> = self.connected().into_iter().map(|number| self.name(number)).collect();
        let members = self.members.len();
        let connected = match names.len() {
            0 if !self.is_open => "no member has connected yet".to_owned(),
            _ if !self.is_open => format!("{} connected, waiting for a quorum", names.join(", ")),
            0 => format!("no member of {members} connected"),
            1 if members == 1 => "the only member is connected".to_owned(),
            count if count == members => format!("all {members} members connected"),
            _ => format!("{} of {members} members connected", names.join(", ")),
        };
        let faults = if self.has_faults() { "; faults are set (bankctl partition show, link show)" } else { "" };
        connected + faults
    }

    /// Returns the traffic counters.
    pub fn counters(&self) -> RelayCounters {
        RelayCounters { delayed_now: self.delayed.len() as u64, ..self.counters }
    }

    /// Returns the members for `status`.
    pub fn shown_members(&self) -> Vec<RelayMember> {
        let shown = self.members.values().map(|Member { name, link, .. }| RelayMember {
            id: name.clone(),
            connected: link.is_some(),
            software: link.as_ref().map(|link| link.software.clone()).unwrap_or_default(),
            queued: link.as_ref().map_or(0, |link| link.queue.len() as u64),
        });
        shown.collect()
    }

    fn link(&self, member: u16) -> Option<&Link> {
        self.members.get(&member)?.link.as_ref()
    }

    fn enqueue(&mut self, from: u16, to: u16, payload: Vec<u8>) {
        let bytes = payload.len();
        let pushed = match self.link(to) {
            Some(link) => link.queue.push(Frame::tagged(from, payload)),
            None => Err(Rejected::Closed),
        };
        match pushed {
            Ok(()) => {
                self.counters.forwarded += 1;
                self.counters.forwarded_bytes += bytes as u64;
                self.log(from, to, bytes, || "forwarded".to_owned());
            }
            Err(Rejected::Full) => self.record_drop(from, to, bytes, Reason::Overflow),
            Err(Rejected::Closed) => self.record_drop(from, to, bytes, Reason::Absent),
        }
    }

    /// Sends a control frame to all connected members but `except`.
    pub(crate) fn broadcast(&self, except: u16, message: &Control) {
        for (_, member) in self.members.iter().filter(|(number, _)| **number != except) {
            let Some(link) = &member.link else { continue };
            if link.queue.len() >= QUEUE_MESSAGES_MAX + CONTROL_FRAMES_MAX {
                // The connection finds its queue closed and ends the session.
                link.queue.discard();
            }
            // If the queue is closed, the session is about to end. The next one starts with the list of connected
            // members.
            let _ = link.queue.push_over(message.frame());
        }
    }

    /// Drops the queued and delayed messages that the faults now block.
    fn purge(&mut self) {
        let faults = std::mem::take(&mut self.faults);
        let names: BTreeMap<u16, String> =
            self.members.iter().map(|(number, member)| (*number, member.name.clone())).collect();
        let name = |number| names.get(&number).map_or("?", String::as_str);
        for to in self.connected() {
            if let Some(queue) = self.link(to).map(|link| Arc::clone(&link.queue)) {
                self.purge_queue(to, &queue, |from| faults.blocks(name(from), name(to)));
            }
        }
        self.purge_delayed(|delayed| faults.blocks(name(delayed.from), name(delayed.to)));
        self.faults = faults;
    }

    /// Drops the queued messages for whose sender `drops` returns a reason.
    fn purge_queue(&mut self, to: u16, queue: &Queue, drops: impl Fn(u16) -> Option<Reason>) {
        let mut gone = Vec::new();
        queue.retain(|frame| {
            let from = frame.tag();
            let reason = if from == control::TAG { None } else { drops(from) };
            gone.extend(reason.map(|reason| (from, frame.wire_bytes(), reason)));
            reason.is_none()
        });
        for (from, wire_bytes, reason) in gone {
            let bytes = wire_bytes.saturating_sub(TAGGED_HEAD_BYTES);
            // It was counted as forwarded when it was queued.
            self.counters.forwarded -= 1;
            self.counters.forwarded_bytes -= bytes as u64;
            self.record_drop(from, to, bytes, reason);
        }
    }

    fn purge_delayed(&mut self, drops: impl Fn(&DelayedMessage) -> Option<Reason>) {
        let blocked: Vec<_> = self.delayed.iter().filter_map(|(key, delayed)| Some((*key, drops(delayed)?))).collect();
        for (key, reason) in blocked {
            if let Some(delayed) = self.delayed.remove(&key) {
                self.release(delayed.to, delayed.payload.len());
                self.record_drop(delayed.from, delayed.to, delayed.payload.len(), reason);
            }
        }
    }

    fn record_drop(&mut self, from: u16, to: u16, bytes: usize, reason: Reason) {
        let counter = match reason {
            Reason::Partition => &mut self.counters.dropped_partition,
            Reason::Cut => &mut self.counters.dropped_cut,
            Reason::Loss => &mut self.counters.dropped_loss,
            Reason::Overflow => &mut self.counters.dropped_overflow,
            Reason::Absent => &mut self.counters.dropped_absent,
        };
        *counter += 1;
        self.log(from, to, bytes, || format!("dropped: {}", reason.as_str()));
    }

    fn log(&self, from: u16, to: u16, bytes: usize, fate: impl FnOnce() -> String) {
        if self.log_messages {
            tracing::info!(target: "raftbank_relayd::messages", "{} -> {}, {bytes} bytes: {}", self.name(from),
                self.name(to), fate());
        }
    }
}

#[cfg(test)]
mod tests;
