//! Relay selection: a node's links to its relays.
//!
//! Any relay can die, hang or drop frames. Small frames therefore go through all of them, and the receiver drops the
//! duplicates (`raftbank-channel`). A large frame takes the relay that delivered the last fresh frame from its
//! recipient. A faulty or malicious relay may forward only small frames, so a retransmission goes through all relays,
//! and the one that lost the frame is avoided for a while.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::RelayConnection;
use raftbank_api::fencing::FenceCause;
use raftbank_api::relay_list::LinkState;
use tokio::sync::mpsc;

use crate::admission::{Hello, Roster};
use crate::control::Control;
use crate::copies::{Copies, HeldCopy};
use crate::faults::{Elsewhere, Faults};
use crate::link::{Introduction, LinkConfig, LinkEvent, LinkSender, spawn_link};

/// The most undelivered events of all links. Then reading stops.
const EVENTS_MAX: usize = 512;
/// Votes, heartbeats, acknowledgements and single requests fit this size.
const SMALL_BYTES: usize = 512;
/// How long large frames avoid a relay that has lost one.
const AVOIDED_FOR: Duration = Duration::from_secs(30);

/// An event on any of a node's relays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathEvent {
    /// [`Paths::relays`] has changed.
    Relays,
    /// A member has connected to a relay, possibly after a restart.
    Up(u16),
    /// A member has left its last relay.
    Down(u16),
    /// A frame, which may be a duplicate.
    Frame {
        /// The sender, according to the relay.
        from: u16,
        /// The index of the relay that delivered it.
        relay: usize,
        /// The frame's body.
        payload: Vec<u8>,
    },
}

/// A relay as this node sees it.
#[derive(Debug)]
struct Relay {
    link: LinkSender,
    connection: RelayConnection,
    /// The members that are connected to it.
    members: BTreeSet<u16>,
    /// The version of the faults that it has reported.
    faults: u64,
    /// Whether its faults are passed on to the other relays.
    is_trusted: bool,
}

/// A node's links to all its relays.
#[derive(Debug)]
pub struct Paths {
    /// By index. None is reused, so that a late event cannot be taken for another link's.
    relays: BTreeMap<usize, Relay>,
    next_index: usize,
    events: mpsc::Sender<(usize, LinkEvent)>,
    introduction: Arc<Mutex<Introduction>>,
    /// By member: the relay that delivered its last fresh frame.
    fastest: BTreeMap<u16, usize>,
    /// By member: the relay that took the last large frame.
    last_large: BTreeMap<u16, usize>,
    /// By member: the relay that has lost a large frame, and until when it is avoided.
    lossy: BTreeMap<u16, (usize, Instant)>,
    copies: Copies,
}

impl Paths {
    /// Connects to each relay with the same hello. Events carry the relay's index, and all links end when the receiver
    /// is dropped.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn spawn(configs: Vec<LinkConfig>, hello: Hello) -> (Self, mpsc::Receiver<(usize, LinkEvent)>) {
        let (events, receiver) = mpsc::channel(EVENTS_MAX);
        let mut paths = Self {
            relays: BTreeMap::new(),
            next_index: 0,
            events,
            introduction: Introduction::new(hello),
            fastest: BTreeMap::new(),
            last_large: BTreeMap::new(),
            lossy: BTreeMap::new(),
            copies: Copies::default(),
        };
        for config in configs {
            paths.add(config);
        }
        (paths, receiver)
    }

    /// Connects to another relay.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn add(&mut self, config: LinkConfig) {
        let connection = RelayConnection { address: config.address.clone(), ..RelayConnection::default() };
        let link = spawn_link(config, Arc::clone(&self.introduction), self.next_index, self.events.clone());
        self.relays
            .insert(self.next_index, Relay { link, connection, members: BTreeSet::new(), faults: 0, is_trusted: true });
        self.next_index += 1;
        self.report_other_relays();
    }

    /// Ends the link to an address. Its queued events are ignored.
    pub fn remove(&mut self, address: &str) {
        if let Some(link) = self.link_to(address) {
            link.stop();
        }
        self.relays.retain(|_, relay| relay.connection.address != address);
        self.report_other_relays();
    }

    /// Sets whether a link is listed anywhere but in [`Paths::states`]. It keeps connecting either way.
    pub fn set_shown(&self, address: &str, is_shown: bool) {
        if let Some(link) = self.link_to(address).filter(|link| link.is_quiet() == is_shown) {
            link.set_quiet(!is_shown);
            self.report_other_relays();
        }
    }

    /// Sets whether a relay's faults are passed on to the others. It gets theirs either way.
    pub fn set_trusted(&mut self, address: &str, is_trusted: bool) {
        let mut relays = self.relays.iter_mut();
        let Some((&index, relay)) = relays.find(|(_, relay)| relay.connection.address == address) else { return };
        let was_trusted = std::mem::replace(&mut relay.is_trusted, is_trusted);
        if is_trusted
            && !was_trusted
            && let Some(faults) = relay.link.faults()
        {
            self.propagate_faults(index, &faults);
        }
    }

    /// The state of every link, shown or not.
    pub fn states(&self) -> Vec<LinkState> {
        let state = |relay: &Relay| LinkState {
            connection: relay.connection.clone(),
            members: relay.members.clone(),
            is_local: relay.link.is_local(),
        };
        self.relays.values().map(state).collect()
    }

    /// The connection whose events carry this index, unless it was removed.
    pub fn connection(&self, index: usize) -> Option<&RelayConnection> {
        self.relays.get(&index).map(|relay| &relay.connection)
    }

    /// The current state of each connection.
    pub fn relays(&self) -> Vec<RelayConnection> {
        self.shown().map(|relay| relay.connection.clone()).collect()
    }

    /// The address and the link of each relay whose faults matter: the trusted ones, and then those that are the only
    /// path to a member.
    pub fn links(&self) -> impl Iterator<Item = (&str, &LinkSender)> {
        let trusted = move || self.shown().filter(|relay| relay.is_trusted);
        let is_covered = move |member: &u16| trusted().any(|relay| relay.members.contains(member));
        let has_trusted = trusted().any(|relay| relay.connection.connected);
        let others = self.shown().filter(|relay| !relay.is_trusted);
        let needed = others.filter(move |relay| !has_trusted || !relay.members.iter().all(is_covered));
        trusted().chain(needed).map(|relay| (relay.connection.address.as_str(), &relay.link))
    }

    /// The round trip to each relay in microseconds, if known.
    pub fn round_trips_us(&self) -> Vec<Option<u64>> {
        let us = |took: Duration| u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.shown().map(|relay| relay.link.round_trip().map(us)).collect()
    }

    /// The name and version of each relay, if known.
    pub fn relay_versions(&self) -> impl Iterator<Item = Option<String>> {
        self.shown().map(|relay| relay.link.software())
    }

    /// Processes a link's event.
    pub fn arrived(&mut self, index: usize, event: LinkEvent) -> Option<PathEvent> {
        let relay = self.relays.get_mut(&index)?;
        Some(match event {
            LinkEvent::Frame { from, payload } => PathEvent::Frame { from, relay: index, payload },
            LinkEvent::Connected => {
                relay.connection.connected = true;
                relay.connection.refused = None;
                relay.faults = 0;
                self.report_other_relays();
                PathEvent::Relays
            }
            LinkEvent::Disconnected => {
                relay.connection.connected = false;
                relay.connection.refused = None;
                relay.members.clear();
                self.report_other_relays();
                PathEvent::Relays
            }
            LinkEvent::Refused(reason) => {
                relay.connection.refused = Some(reason);
                PathEvent::Relays
            }
            LinkEvent::Problem(problem) => {
                relay.connection.refused = problem;
                PathEvent::Relays
            }
            LinkEvent::Fenced(_) | LinkEvent::OtherVersion(_) => return None,
            LinkEvent::PeerUp(member) => {
                relay.members.insert(member);
                PathEvent::Up(member)
            }
            LinkEvent::PeerDown(member) => {
                relay.members.remove(&member);
                let is_lost = self.relays.values().all(|relay| !relay.members.contains(&member));
                return is_lost.then_some(PathEvent::Down(member));
            }
            LinkEvent::Faults(faults) => {
                relay.faults = faults.version;
                self.propagate_faults(index, &faults);
                return None;
            }
        })
    }

    /// Returns whether any relay is connected.
    pub fn is_linked(&self) -> bool {
        self.relays.values().any(|relay| relay.connection.connected)
    }

    /// Records that this relay was the first to deliver a frame from `member`.
    pub fn was_quickest(&mut self, relay: usize, member: u16) {
        self.fastest.insert(member, relay);
    }

    /// Sends a frame to a member. It may be lost.
    pub fn send(&mut self, to: u16, payload: Vec<u8>) {
        if payload.len() <= SMALL_BYTES {
            return self.send_small(to, payload, Instant::now());
        }
        let lossy = self.lossy.get(&to).filter(|(_, until)| Instant::now() < *until).map(|(relay, _)| *relay);
        let fastest = self.fastest.get(&to);
        // Prefer the fastest relay, and use a lossy one only as a last resort.
        let paths = self.relays.iter().filter(|(_, relay)| relay.members.contains(&to)).map(|(index, _)| *index);
        if let Some(path) = paths.min_by_key(|relay| (Some(*relay) == lossy, Some(relay) != fastest)) {
            self.last_large.insert(to, path);
            self.relays[&path].link.send(to, payload);
        }
    }

    fn send_small(&mut self, to: u16, payload: Vec<u8>, now: Instant) {
        let paths = || self.relays.iter().filter(|(_, relay)| relay.members.contains(&to)).map(|(index, _)| *index);
        let first = paths().min_by_key(|relay| Some(relay) != self.fastest.get(&to));
        let Some(first) = first.filter(|_| self.copies.may_hold(to, now)) else {
            return self.send_everywhere(to, payload);
        };
        for relay in paths().filter(|relay| *relay != first) {
            self.copies.hold(HeldCopy { relay, to, payload: payload.clone() }, now);
        }
        self.relays[&first].link.send(to, payload);
    }

    /// When [`Paths::send_copies`] has to be called.
    pub fn copies_due(&self) -> Option<Instant> {
        self.copies.due()
    }

    /// Sends the redundant copies of small frames that were held back, if they are due.
    pub fn send_copies(&mut self, now: Instant) {
        for HeldCopy { relay, to, payload } in self.copies.take_due(now) {
            if let Some(relay) = self.relays.get(&relay) {
                relay.link.send(to, payload);
            }
        }
    }

    /// Retransmits a frame that seems lost, through all relays.
    pub fn send_again(&mut self, to: u16, payload: Vec<u8>) {
        if let Some(path) = self.last_large.remove(&to).filter(|_| payload.len() > SMALL_BYTES) {
            self.lossy.insert(to, (path, Instant::now() + AVOIDED_FOR));
        }
        self.send_everywhere(to, payload);
    }

    fn send_everywhere(&self, to: u16, payload: Vec<u8>) {
        let mut paths = self.relays.values().filter(|relay| relay.members.contains(&to)).peekable();
        while let Some(relay) = paths.next() {
            if paths.peek().is_none() {
                relay.link.send(to, payload);
                return;
            }
            relay.link.send(to, payload.clone());
        }
    }

    /// Sends a new member list to the relays. Those that are unreachable get it in the next hello.
    pub fn set_members(&self, roster: Roster) {
        self.introduction().set_members(roster.clone());
        let members = Control::Members(roster);
        for relay in self.relays.values() {
            relay.link.send_control(&members);
        }
    }

    /// Tells the relays which members this node has met. The others are told once they have announced their software.
    pub fn set_known(&self, members: Vec<u16>) {
        self.introduction().set_known(members.clone());
        self.send_to_announced(&Control::Known(members));
    }

    /// Tells the relays whether this process is in service: see [`Control::Incumbent`].
    pub fn set_incumbent(&self, process: Option<u64>) {
        self.introduction().incumbent = process;
        self.send_to_announced(&Control::Incumbent(process));
    }

    /// Leaves all relays to the genuine member. From now on the links only report the cause.
    pub fn fence(&self, cause: FenceCause) {
        self.introduction().fence(cause);
        for relay in self.relays.values() {
            relay.link.reconnect();
        }
    }

    /// A relay that has announced its software skips a frame that it does not know.
    fn send_to_announced(&self, control: &Control) {
        let links = self.relays.values().map(|relay| &relay.link);
        for link in links.filter(|link| link.software().is_some()) {
            link.send_control(control);
        }
    }

    /// Passes one relay's faults on to the others, because they apply to every path.
    fn propagate_faults(&self, from: usize, faults: &Faults) {
        if self.relays[&from].is_trusted && self.introduction().adopt_faults(faults) {
            let faults = Control::Faults(faults.clone());
            let others = self.relays.iter().filter(|(index, _)| **index != from);
            for (_, relay) in others {
                relay.link.send_control(&faults);
            }
        }
        self.report_other_relays();
    }

    /// Reports to each relay the fault versions of the others.
    fn report_other_relays(&self) {
        for (index, relay) in self.relays.iter().filter(|_| self.next_index > 1) {
            let others = self.relays.iter().filter(|(at, other)| *at != index && !other.link.is_quiet());
            let elsewhere = |(_, other): (&usize, &Relay)| Elsewhere {
                address: other.connection.address.clone(),
                version: other.connection.connected.then_some(other.faults),
            };
            relay.link.send_control(&Control::Elsewhere(others.map(elsewhere).collect()));
        }
    }

    fn shown(&self) -> impl Iterator<Item = &Relay> {
        self.relays.values().filter(|relay| !relay.link.is_quiet())
    }

    fn link_to(&self, address: &str) -> Option<&LinkSender> {
        self.relays.values().find(|relay| relay.connection.address == address).map(|relay| &relay.link)
    }

    fn introduction(&self) -> MutexGuard<'_, Introduction> {
        self.introduction.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::frame::Frame;
    use crate::queue::Queue;

    /// Two connected relays, with their write queues.
    fn two() -> (Paths, [Arc<Queue>; 2]) {
        let queues = [(); 2].map(|()| Queue::new(100, 1 << 20));
        let relay = |queue: &Arc<Queue>| Relay {
            link: LinkSender::connected_to(Arc::clone(queue)),
            connection: RelayConnection::default(),
            members: BTreeSet::new(),
            faults: 0,
            is_trusted: true,
        };
        let hello = Hello {
            fenced: None,
            cluster_id: [0; 32],
            number: 1,
            node: String::new(),
            incarnation: 0,
            software: String::new(),
            roster: Roster::default(),
            faults: Faults::default(),
        };
        let (mut paths, _) = Paths::spawn(Vec::new(), hello);
        paths.relays = queues.iter().map(relay).enumerate().collect();
        paths.next_index = 2;
        (paths, queues)
    }

    fn sent(queues: &[Arc<Queue>; 2]) -> [usize; 2] {
        queues.each_ref().map(|queue| {
            let count = queue.len();
            queue.retain(|_: &Frame| false);
            count
        })
    }

    #[test]
    fn small_frames_take_all_relays_and_large_ones_the_fastest() {
        let (mut paths, queues) = two();
        paths.send(2, vec![0; 9]);
        assert_eq!(sent(&queues), [0, 0], "the member is on no relay");
        assert_eq!(paths.arrived(1, LinkEvent::PeerUp(2)), Some(PathEvent::Up(2)));
        assert_eq!(sent(&queues), [0, 0]);
        paths.send(2, vec![0; 9]);
        paths.send(2, vec![0; 999]);
        assert_eq!(sent(&queues), [0, 2]);
        paths.arrived(0, LinkEvent::PeerUp(2));
        paths.send(2, vec![0; 9]);
        paths.send_copies(Instant::now() + Duration::from_secs(1));
        assert_eq!(sent(&queues), [1, 1]);
        for fastest in [1, 0, 1] {
            paths.was_quickest(fastest, 2);
            paths.send(2, vec![0; 999]);
            let mut wanted = [0, 0];
            wanted[fastest] = 1;
            assert_eq!(sent(&queues), wanted);
        }
        // The member leaves the fastest relay.
        assert_eq!(paths.arrived(1, LinkEvent::PeerDown(2)), None);
        paths.send(2, vec![0; 999]);
        assert_eq!(sent(&queues), [1, 0]);
        assert_eq!(paths.arrived(0, LinkEvent::PeerDown(2)), Some(PathEvent::Down(2)));
    }

    #[test]
    fn copies_for_a_busy_member_leave_together_within_five_milliseconds() {
        let (mut paths, queues) = two();
        for relay in [0, 1] {
            paths.arrived(relay, LinkEvent::PeerUp(2));
        }
        paths.was_quickest(1, 2);
        let begun = Instant::now();
        let at = |ms| begun + Duration::from_millis(ms);
        paths.send_small(2, vec![0; 9], at(0));
        assert_eq!((sent(&queues), paths.copies_due()), ([1, 1], None), "the first frame races");
        for ms in 1..4 {
            paths.send_small(2, vec![0; 9], at(ms));
        }
        paths.send_copies(at(5));
        assert_eq!((sent(&queues), paths.copies_due()), ([0, 3], Some(at(6))));
        paths.send_copies(at(6));
        assert_eq!((sent(&queues), paths.copies_due()), ([3, 0], None));
        paths.send_small(2, vec![0; 9], at(8));
        assert_eq!(sent(&queues), [1, 1], "and so does one after a pause");
    }

    #[test]
    fn relay_that_drops_large_frames_is_avoided() {
        let (mut paths, queues) = two();
        for relay in [0, 1] {
            paths.arrived(relay, LinkEvent::PeerUp(2));
        }
        // Relay 0 is fastest for small frames, but drops large ones.
        paths.was_quickest(0, 2);
        paths.send(2, vec![0; 999]);
        assert_eq!(sent(&queues), [1, 0]);
        paths.send_again(2, vec![0; 999]);
        assert_eq!(sent(&queues), [1, 1]);
        paths.was_quickest(0, 2);
        paths.send(2, vec![0; 999]);
        assert_eq!(sent(&queues), [0, 1]);
        // It is still used as a last resort.
        paths.arrived(1, LinkEvent::PeerDown(2));
        paths.send(2, vec![0; 999]);
        assert_eq!(sent(&queues), [1, 0]);
    }

    #[test]
    fn faults_are_propagated_once() {
        let (mut paths, queues) = two();
        let faults = |version| LinkEvent::Faults(Faults { version, set: Vec::new() });
        for relay in [0, 1] {
            paths.arrived(relay, LinkEvent::Connected);
        }
        sent(&queues);
        paths.arrived(0, faults(5));
        // Each relay also gets the other's fault version.
        assert_eq!(sent(&queues), [1, 2]);
        paths.arrived(1, faults(5));
        assert_eq!(sent(&queues), [1, 1]);
        assert_eq!(paths.introduction().hello().faults.version, 5);
        paths.arrived(1, faults(4));
        assert_eq!(paths.introduction().hello().faults.version, 5, "an older version is ignored");
    }

    #[test]
    fn faults_of_an_untrusted_relay_go_nowhere() {
        let (mut paths, queues) = two();
        paths.relays.get_mut(&0).unwrap().connection.address = "old:1".to_owned();
        paths.set_trusted("old:1", false);
        paths.arrived(0, LinkEvent::Faults(Faults { version: 5, set: Vec::new() }));
        assert_eq!((sent(&queues), paths.introduction().hello().faults.version), ([1, 1], 0));
        paths.arrived(1, LinkEvent::Connected);
        paths.arrived(0, LinkEvent::PeerUp(2));
        assert_eq!(paths.links().count(), 2, "its faults matter while it is the only path");
        paths.arrived(1, LinkEvent::PeerUp(2));
        assert_eq!(paths.links().count(), 1);
    }

    #[test]
    fn disconnected_relay_is_not_used() {
        let (mut paths, queues) = two();
        for relay in [0, 1] {
            paths.arrived(relay, LinkEvent::Connected);
            paths.arrived(relay, LinkEvent::PeerUp(2));
        }
        paths.arrived(0, LinkEvent::Disconnected);
        sent(&queues);
        assert_eq!(paths.relays().iter().map(|relay| relay.connected).collect::<Vec<_>>(), [false, true]);
        paths.send(2, vec![0; 9]);
        assert_eq!(sent(&queues), [0, 1]);
        let refusal = raftbank_api::relay_problem::RelayProblem::OtherCluster.refusal("no");
        paths.arrived(0, LinkEvent::Refused(refusal.clone()));
        assert_eq!(paths.relays()[0].refused, Some(refusal));
        paths.arrived(0, LinkEvent::Connected);
        assert_eq!(paths.relays()[0].refused, None);
    }
}
