//! Where messages wait and where they go. No I/O: connections hand messages in; time is handed in.
//!
//! Each connected member has one bounded queue, which its connection writes out. Delayed messages wait apart, ordered
//! by the moment at which they go on, bounded per destination as well. What does not fit is dropped and counted: to the
//! nodes the relay is a network, and networks lose messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayCounters, RelayMember};
use raftbank_wire::admission::{Place, Roster};
use raftbank_wire::control::{self, Control};
use raftbank_wire::faults::Faults as Told;
use raftbank_wire::frame::Frame;
use raftbank_wire::queue::{Queue, Rejected};
use rand::SeedableRng;
use rand::rngs::{SysError, SysRng};
use rand_chacha::ChaCha8Rng;

use crate::faults::{Fate, FaultError, Faults, Reason};

/// Most messages that wait for one destination, and as many again that are delayed on their way to it.
pub const QUEUE_MESSAGES_MAX: usize = 16_384;
/// Most bytes that wait for one destination, and as many again that are delayed on their way to it.
pub const QUEUE_BYTES_MAX: usize = 32 << 20;
/// Length and tag of a frame.
const TAGGED_HEAD_BYTES: usize = 6;
/// Most words about peers on top of a full queue; a member that reads nothing for so long is disconnected.
const CHANGES_MAX: usize = 256;

/// A member.
#[derive(Debug)]
struct Member {
    name: String,
    key: [u8; 32],
    link: Option<Link>,
    /// What is delayed on its way to it.
    held: Load,
}

/// A member's connection.
#[derive(Debug)]
struct Link {
    session: u64,
    software: String,
    queue: Arc<Queue>,
}

/// Messages and bytes that wait for one destination.
#[derive(Clone, Copy, Debug, Default)]
struct Load {
    messages: usize,
    bytes: usize,
}

impl Load {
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

/// A delayed message.
#[derive(Debug)]
struct Held {
    from: u16,
    to: u16,
    payload: Vec<u8>,
}

/// The relay's heart.
#[derive(Debug)]
pub struct Router {
    /// By number.
    members: BTreeMap<u16, Member>,
    /// Nothing is carried before the members and the faults are known.
    is_open: bool,
    faults: Faults,
    pub(crate) chance: ChaCha8Rng,
    /// By the moment at which it goes on; the number keeps equal moments apart.
    held: BTreeMap<(Instant, u64), Held>,
    held_count: u64,
    sessions: u64,
    counters: RelayCounters,
    /// Log every message.
    pub log_messages: bool,
}

impl Router {
    /// For nobody yet, and without faults.
    ///
    /// # Errors
    /// The operating system has no random numbers.
    pub fn new(log_messages: bool) -> Result<Self, SysError> {
        Ok(Self {
            faults: Faults::default(),
            members: BTreeMap::new(),
            is_open: false,
            chance: ChaCha8Rng::try_from_rng(&mut SysRng)?,
            held: BTreeMap::new(),
            held_count: 0,
            sessions: 0,
            counters: RelayCounters::default(),
            log_messages,
        })
    }

    /// These are the members now. Whoever is none any more, or has another key, loses its connection.
    pub fn set_members(&mut self, roster: &Roster) {
        let stays = |number: &u16, member: &Member| {
            roster.members.iter().any(|place| place.number == *number && place.key == member.key)
        };
        let gone = self.members.iter().filter(|(number, member)| !stays(number, member)).map(|(number, _)| *number);
        for number in gone.collect::<Vec<_>>() {
            if let Some(session) = self.session(number) {
                self.disconnect(number, session);
            }
            self.purge_held(|held| [held.from, held.to].contains(&number).then_some(Reason::Absent));
            self.members.remove(&number);
        }
        roster.members.iter().for_each(|place| self.add_member(place));
    }

    /// Sends the member list to all connected nodes, which report a relay that is behind.
    pub fn tell_members(&self, roster: &Roster) {
        self.tell(control::TAG, &Control::Members(roster.clone()));
    }

    /// This is a member, too.
    pub fn add_member(&mut self, place: &Place) {
        let (name, key) = (place.name.clone(), place.key);
        self.members.entry(place.number).or_insert(Member { name, key, link: None, held: Load::default() });
        self.faults.set_members(self.members.values().map(|member| member.name.clone()).collect());
    }

    /// From now on frames are carried. Everybody hears who is there.
    pub fn open(&mut self) {
        if !std::mem::replace(&mut self.is_open, true) {
            self.connected().into_iter().for_each(|member| self.tell(member, &Control::LinkUp(member)));
        }
    }

    /// A member's name.
    pub fn name(&self, number: u16) -> &str {
        self.members.get(&number).map_or("?", |member| &member.name)
    }

    /// Who is connected.
    pub fn connected(&self) -> Vec<u16> {
        self.members.iter().filter(|(_, member)| member.link.is_some()).map(|(number, _)| *number).collect()
    }

    /// Whom a new connection may reach.
    pub fn reachable(&self) -> Vec<u16> {
        if self.is_open { self.connected() } else { Vec::new() }
    }

    /// The session of a member's connection, if it has one.
    pub fn session(&self, member: u16) -> Option<u64> {
        self.link(member).map(|link| link.session)
    }

    /// Connects a member; a connection that it had is closed. Returns the session and the queue to be written out: it
    /// is closed when the session has ended.
    pub fn connect(&mut self, member: u16, software: String) -> (u64, Arc<Queue>) {
        if let Some(old) = self.session(member) {
            self.disconnect(member, old);
        }
        self.sessions += 1;
        let (session, queue) = (self.sessions, Queue::new(QUEUE_MESSAGES_MAX, QUEUE_BYTES_MAX));
        if let Some(member) = self.members.get_mut(&member) {
            member.link = Some(Link { session, software, queue: Arc::clone(&queue) });
        }
        if self.is_open {
            self.tell(member, &Control::LinkUp(member));
        }
        (session, queue)
    }

    /// Ends a session. What waits for it, or is delayed on its way to it, is dropped. False: it had ended before.
    pub fn disconnect(&mut self, member: u16, session: u64) -> bool {
        if self.session(member) != Some(session) {
            return false;
        }
        if let Some(link) = self.members.get_mut(&member).and_then(|member| member.link.take()) {
            link.queue.close();
            self.purge_queue(member, &link.queue, |_| Some(Reason::Absent));
            link.queue.discard();
        }
        self.purge_held(|held| (held.to == member).then_some(Reason::Absent));
        self.tell(member, &Control::LinkDown(member));
        true
    }

    /// Asks a member's connection for a sign of life.
    pub fn ping(&self, member: u16) {
        if let Some(link) = self.link(member)
            && link.queue.len() < QUEUE_MESSAGES_MAX + CHANGES_MAX
        {
            // Closed: the session is about to end, which answers the question.
            let _ = link.queue.push_over(Control::Ping.frame());
        }
    }

    /// A member's connection has read a message.
    pub fn route(&mut self, now: Instant, from: u16, to: u16, payload: Vec<u8>) {
        // Faults that have ended must not touch it, whether or not their timer has fired yet.
        self.advance(now);
        let bytes = payload.len();
        if from == to || !self.is_open || self.link(to).is_none() {
            return self.dropped(from, to, bytes, Reason::Absent);
        }
        let name = |number| self.members.get(&number).map_or("?", |member| member.name.as_str());
        match self.faults.judge(name(from), name(to), &mut self.chance) {
            Fate::Drop(reason) => self.dropped(from, to, bytes, reason),
            Fate::Forward => self.enqueue(from, to, payload),
            Fate::Delay(delay) => {
                match self.members.get_mut(&to).map(|member| &mut member.held).filter(|load| load.has_room(bytes)) {
                    Some(load) => load.add(bytes),
                    None => return self.dropped(from, to, bytes, Reason::Overflow),
                }
                self.log(from, to, bytes, || format!("delayed by {delay:?}"));
                self.held_count += 1;
                self.held.insert((now + delay, self.held_count), Held { from, to, payload });
            }
        }
    }

    /// Does what time brings: faults end, delayed messages go on.
    pub fn advance(&mut self, now: Instant) {
        for ended in self.faults.expire(now) {
            tracing::info!("{ended} has expired");
        }
        while let Some(entry) = self.held.first_entry() {
            if entry.key().0 > now {
                break;
            }
            let Held { from, to, payload } = entry.remove();
            self.release(to, payload.len());
            self.enqueue(from, to, payload);
        }
    }

    /// A delayed message for this member has gone.
    fn release(&mut self, to: u16, bytes: usize) {
        if let Some(member) = self.members.get_mut(&to) {
            member.held.remove(bytes);
        }
    }

    /// When [`Router::advance`] has something to do next.
    pub fn next_moment(&self) -> Option<Instant> {
        let held = self.held.first_key_value().map(|((moment, _), _)| *moment);
        held.into_iter().chain(self.faults.next_end()).min()
    }

    /// Carries a command out. What waits and may no longer pass is dropped.
    ///
    /// # Errors
    /// A sentence; nothing has changed then.
    pub fn partition(&mut self, command: &PartitionCommand, now: Instant) -> Result<PartitionReply, FaultError> {
        self.advance(now);
        self.faults.partition(command, now)?;
        if !planted!(PartitionLeaks) {
            self.purge();
        }
        let (groups, heals_in_ms) = self.faults.show_partition(now);
        if *command != PartitionCommand::Show {
            let shown: Vec<_> = groups.iter().map(|group| group.join(",")).collect();
            tracing::info!(heals_in_ms, "partition: {}", shown.join("/"));
        }
        Ok(PartitionReply { groups, heals_in_ms, not_at: Vec::new() })
    }

    /// Carries a command out. What waits and may no longer pass is dropped; what is delayed keeps its delay.
    ///
    /// # Errors
    /// A sentence; nothing has changed then.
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

    /// An operator has ordered something at this Unix time. All nodes hear of it, and tell the other relays. Returns its
    /// version.
    pub fn ordered(&mut self, now: Instant, unix_ms: u64) -> u64 {
        let version = self.faults.ordered(unix_ms);
        self.tell_faults(now);
        version
    }

    /// Which order of an operator holds here.
    pub fn faults_version(&self) -> u64 {
        self.faults.version()
    }

    /// The faults for a member that comes.
    pub fn faults(&self, now: Instant) -> Control {
        Control::Faults(self.faults.told(now))
    }

    fn tell_faults(&mut self, now: Instant) {
        // No member has the number 0, so this goes to all.
        let faults = self.faults(now);
        self.tell(control::TAG, &faults);
    }

    /// Takes over what was ordered at another relay.
    pub fn take_faults(&mut self, told: Told, now: Instant) {
        self.faults.take(told, now);
        self.purge();
        self.tell_faults(now);
        tracing::info!("applying the faults that were set on another relay");
    }

    /// A partition, a cut, a delay or a loss is set.
    pub fn has_faults(&self) -> bool {
        self.faults.any()
    }

    /// Who is connected and whether faults are set, as in `n1, n3 of 3 members connected; faults are set`.
    pub fn summary(&self) -> String {
        let names: Vec<&str> = self.connected().into_iter().map(|number| self.name(number)).collect();
        let members = self.members.len();
        let connected = match names.len() {
            0 if !self.is_open => "no member has connected yet".to_owned(),
            _ if !self.is_open => format!("{} connected, waiting for a quorum", names.join(", ")),
            0 => format!("no member of {members} connected"),
            count if count == members => format!("all {members} members connected"),
            _ => format!("{} of {members} members connected", names.join(", ")),
        };
        let faults = if self.has_faults() { "; faults are set (bankctl partition show, link show)" } else { "" };
        connected + faults
    }

    /// What has been carried and dropped.
    pub fn counters(&self) -> RelayCounters {
        RelayCounters { delayed_now: self.held.len() as u64, ..self.counters }
    }

    /// All members as `status` shows them.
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
            Err(Rejected::Full) => self.dropped(from, to, bytes, Reason::Overflow),
            Err(Rejected::Closed) => self.dropped(from, to, bytes, Reason::Absent),
        }
    }

    /// Tells all others about a member.
    fn tell(&self, about: u16, change: &Control) {
        for (_, member) in self.members.iter().filter(|(number, _)| **number != about) {
            let Some(link) = &member.link else { continue };
            if link.queue.len() >= QUEUE_MESSAGES_MAX + CHANGES_MAX {
                // The connection finds its queue closed and ends the session.
                link.queue.discard();
            }
            // Closed: the session is about to end, and the next one begins with a list of who is connected.
            let _ = link.queue.push_over(change.frame());
        }
    }

    /// Drops what waits in a queue or is delayed and may no longer pass.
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
        self.purge_held(|held| faults.blocks(name(held.from), name(held.to)));
        self.faults = faults;
    }

    /// Drops the messages in a queue for whose sender `drops` gives a reason.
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
            // It was counted as forwarded when it was queued, and has not been after all.
            self.counters.forwarded -= 1;
            self.counters.forwarded_bytes -= bytes as u64;
            self.dropped(from, to, bytes, reason);
        }
    }

    fn purge_held(&mut self, drops: impl Fn(&Held) -> Option<Reason>) {
        let doomed: Vec<_> = self.held.iter().filter_map(|(key, held)| Some((*key, drops(held)?))).collect();
        for (key, reason) in doomed {
            if let Some(held) = self.held.remove(&key) {
                self.release(held.to, held.payload.len());
                self.dropped(held.from, held.to, held.payload.len(), reason);
            }
        }
    }

    fn dropped(&mut self, from: u16, to: u16, bytes: usize, reason: Reason) {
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
