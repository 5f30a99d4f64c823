//! Finds out whether the cluster of a stopped member still has a leader, and how far the other members have come.
//!
//! The probe connects to the relays in the member's place, and answers its peers' handshakes. The peers then send it
//! their beacons, which name their role and term. It sends them no message, so it neither votes nor acknowledges, and
//! they go on counting the member as down.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbank_api::consensus::Standing;
use raftbank_api::relay_problem::{Reason, RelayRefusal, is_delisted};
use raftbank_api::survivor::{self, LogEnd};
use raftbank_api::{NodeRole, RelayConnection};
use raftbank_channel::{Channels, Identity};
use raftbank_ledger::{Hash, MemberNumber};
use raftbank_node::driver::unpack;
use raftbank_node::message::{Body, Envelope};
use raftbank_node::relay_list::{Configured, Origin};
use raftbank_os::time::millis;
use raftbank_proofs::SignerKey;
use raftbank_service::{Failure, output};
use raftbank_store::Meta;
use raftbank_wire::admission::{Hello, Roster, RosterEntry};
use raftbank_wire::faults::Faults;
use raftbank_wire::link::{Introduction, LinkConfig, LinkEvent, LinkSender, spawn_link};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::config::{Config, Timers, relays};
use crate::data_dir::{self, RELAYS_NAME, relay_file};
use crate::{SOFTWARE, executor, random};

/// The time that members need to reconnect to a relay that was just restarted.
const RECONNECT_MS: u64 = 2_000;
/// Bounds the wait if the configured timers are very long.
const WAIT_MS_MAX: u64 = 15_000;
/// The most undelivered events of all links.
const EVENTS_MAX: usize = 64;
/// A relay's words are untrusted, and are truncated to this many bytes.
const NAME_BYTES_MAX: usize = 64;

/// The evidence that a cluster has a leader, or may have one.
#[derive(Debug, PartialEq, Eq)]
pub enum Sighting {
    /// This member leads, without needing the stopped one.
    Leader { name: String, term: u64 },
    /// This voter follows a leader that the probe does not hear.
    Follower { name: String, term: u64 },
    /// A relay no longer lists the stopped member, and so hides whether the cluster that removed it has a leader.
    Removed,
    /// The stopped member is a copy: the original works under a leader, at this address.
    Original { address: String },
}

impl Sighting {
    /// The clause that names the evidence, unless there only may be a leader. `node` is the stopped member.
    pub fn evidence(&self, node: &str) -> Option<String> {
        match self {
            Self::Leader { name, term } => Some(format!("{name} leads it in term {term}")),
            Self::Follower { name, term } => Some(format!("{name} follows that leader in term {term}")),
            Self::Original { address } => Some(format!("another {node} serves in it, at {address}")),
            Self::Removed => None,
        }
    }
}

/// What the probe has heard.
#[derive(Default)]
pub struct Heard {
    pub sighting: Option<Sighting>,
    pub beacons: BTreeMap<MemberNumber, Beacon>,
    /// Whether any relay has admitted the probe.
    pub has_relay: bool,
    /// The relays that have refused the probe.
    pub refusals: Vec<RelayConnection>,
}

/// A peer's latest beacon.
pub struct Beacon {
    pub name: String,
    pub standing: Standing,
    /// The end of its log, if it has no leader.
    pub log_end: Option<LogEnd>,
    /// Whether it arrived after the cluster had had time to notice that the member has stopped.
    is_settled: bool,
}

/// Looks for a leader of the cluster with this `identity`, for about three seconds with the default timers. `meta`
/// describes the stopped member. The caller must keep that member from starting meanwhile.
pub fn listen_as(config: &Config, keys: &[SignerKey], meta: &Meta, identity: Hash) -> Result<Heard, Failure> {
    let dir = &config.node.data_dir;
    let join = data_dir::joined(config)?;
    let (addresses, secret) = match relays::resolve(config, join.as_ref()) {
        Ok(resolved) => resolved,
        Err(why) => {
            output::note(format_args!("warning: cannot check whether the cluster still has a leader: {why}"));
            return Ok(Heard::default());
        }
    };
    let configured: Vec<_> =
        addresses.into_iter().map(|address| Configured { address, origin: Origin::Seed }).collect();
    let known = relay_file::read(&dir.join(RELAYS_NAME));
    let keys: Vec<_> = keys.iter().map(SignerKey::decryption_key).collect();
    let mut links = Vec::new();
    for address in known.dialled(&configured) {
        links.push(LinkConfig::new(address, secret.clone(), keys.clone()));
    }
    let name = meta.node.to_string();
    let own = RosterEntry { number: meta.number, name, key: raftbank_channel::public(&keys[0]), votes: false };
    let hello = Hello {
        fenced: None,
        cluster_id: identity.0,
        number: meta.number,
        node: own.name.clone(),
        incarnation: meta.incarnation,
        software: SOFTWARE.to_owned(),
        // No relay adopts version 0. One that was reset for the new cluster must not learn the old one from this probe.
        roster: Roster { version: 0, members: vec![own] },
        faults: Faults::default(),
    };
    // The backoff does not matter, because the probe starts no handshake.
    let channels = Channels::new(Identity { cluster: identity.0, id: meta.number, keys }, random::seed()?, 0);
    executor::block_on(listen(links, hello, channels, &config.timers))
}

/// Listens until it has proof of a leader, or until every member has had time to send a settled beacon.
async fn listen(configs: Vec<LinkConfig>, hello: Hello, channels: Channels, timers: &Timers) -> Heard {
    let (sender, mut events) = mpsc::channel(EVENTS_MAX);
    let addresses = configs.iter().map(|config| config.address.clone()).collect();
    let mut links = Vec::new();
    for (index, config) in configs.into_iter().enumerate() {
        links.push(spawn_link(config, Introduction::new(hello.clone()), index, sender.clone()));
    }
    // By then, a leader that needed the stopped member has stepped down, and the others have replaced one that stopped.
    let settled_ms = RECONNECT_MS + 2 * timers.election_max_ms;
    // Members send a beacon every ten heartbeats.
    let wait_ms = WAIT_MS_MAX.min(settled_ms + 12 * timers.heartbeat_ms);
    let started = Instant::now();
    let deadline = started + Duration::from_millis(wait_ms);
    let mut probe =
        Probe { links, addresses, channels, roster: Roster::default(), started, settled_ms, heard: Heard::default() };
    while Instant::now() < deadline {
        let Ok(Some((relay, event))) = timeout_at(deadline, events.recv()).await else { break };
        if let Some(sighting) = probe.on_event(relay, event) {
            return Heard { sighting: Some(sighting), ..probe.heard };
        }
    }
    Heard { sighting: probe.indirect_sighting(), ..probe.heard }
}

/// The state of a probe that is listening.
struct Probe {
    /// One link for each relay.
    links: Vec<LinkSender>,
    /// The addresses of those relays.
    addresses: Vec<String>,
    channels: Channels,
    /// The newest member list that a relay has sent.
    roster: Roster,
    started: Instant,
    /// Beacons that arrive this long after the start are settled.
    settled_ms: u64,
    heard: Heard,
}

impl Probe {
    /// Records an event of the link with this index. Returns a sighting if there is no need to listen any longer.
    fn on_event(&mut self, relay: usize, event: LinkEvent) -> Option<Sighting> {
        match event {
            LinkEvent::Frame { from, payload } => self.on_frame(relay, from, &payload),
            LinkEvent::Refused(reason) => self.on_refusal(relay, reason),
            LinkEvent::Connected => {
                self.heard.has_relay = true;
                None
            }
            _ => None,
        }
    }

    /// Answers a handshake or records a beacon. Returns the leader if that beacon proves it.
    fn on_frame(&mut self, relay: usize, from: MemberNumber, frame: &[u8]) -> Option<Sighting> {
        let link = &self.links[relay];
        let now_ms = millis(self.started.elapsed());
        // The stopped member's own list may lack a leader that has joined since.
        if let Some(listed) = link.members()
            && listed.version > self.roster.version
        {
            self.roster = listed;
            self.channels.set_peers(self.roster.members.iter().map(|member| (member.number, member.key)), now_ms);
        }
        let arrival = self.channels.open(from, frame, now_ms).ok()?;
        if let Some(reply) = arrival.reply {
            link.send(from, reply);
        }
        let (standing, log_end) = announcement_in(arrival.payload?)?;
        let sender = self.roster.members.iter().find(|member| member.number == from)?;
        let name = raftbank_api::printable(&sender.name, NAME_BYTES_MAX);
        self.heard.beacons.insert(from, Beacon { name, standing, log_end, is_settled: now_ms >= self.settled_ms });
        leader(&self.roster, &self.heard.beacons)
    }

    /// Records a relay's latest refusal, unless it names the original of the stopped member.
    fn on_refusal(&mut self, relay: usize, reason: RelayRefusal) -> Option<Sighting> {
        if let Reason::SecondConnection(Some(original)) = reason.reason {
            return Some(Sighting::Original { address: original.address });
        }
        let address = self.addresses[relay].clone();
        self.heard.refusals.retain(|earlier| earlier.address != address);
        self.heard.refusals.push(RelayConnection { address, connected: false, refused: Some(reason) });
        None
    }

    /// Returns the evidence that remains when the time is up and no leader has been heard.
    fn indirect_sighting(&self) -> Option<Sighting> {
        if let Some(follower) = follower(&self.roster, &self.heard.beacons) {
            return Some(follower);
        }
        is_delisted(&self.heard.refusals).then_some(Sighting::Removed)
    }
}

/// Returns what the sender says about itself, if a decrypted frame contains a beacon.
fn announcement_in(frame: Vec<u8>) -> Option<(Standing, Option<LogEnd>)> {
    for message in unpack(frame)? {
        if let Ok(Envelope { body: Body::Beacon(beacon), .. }) = Envelope::decode(&message) {
            return Some((beacon.standing, beacon.log_end));
        }
    }
    None
}

/// Returns a leader that does without the stopped member. Its own claim is not enough at first, because a leader notices
/// the loss of its quorum only after an election timeout.
fn leader(roster: &Roster, beacons: &BTreeMap<MemberNumber, Beacon>) -> Option<Sighting> {
    let voters: Vec<_> = roster.members.iter().filter(|member| member.votes).collect();
    for member in &roster.members {
        let Some(beacon) = beacons.get(&member.number) else { continue };
        if beacon.standing.role != NodeRole::Leader {
            continue;
        }
        let term = beacon.standing.term;
        let heard = voters.iter().filter_map(|voter| beacons.get(&voter.number));
        let in_term = heard.filter(|other| other.standing.term == term).count();
        if beacon.is_settled || 2 * in_term > voters.len() {
            return Some(Sighting::Leader { name: beacon.name.clone(), term });
        }
    }
    None
}

/// Returns a voter that still follows. Without a leader it would have become a candidate by now.
fn follower(roster: &Roster, beacons: &BTreeMap<MemberNumber, Beacon>) -> Option<Sighting> {
    for voter in roster.members.iter().filter(|member| member.votes) {
        if let Some(Beacon { name, standing, log_end, is_settled: true }) = beacons.get(&voter.number)
            && survivor::has_leader(standing, log_end.as_ref())
        {
            return Some(Sighting::Follower { name: name.clone(), term: standing.term });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn beacon(role: NodeRole, term: u64, is_settled: bool) -> Beacon {
        Beacon { name: "n2".to_owned(), standing: Standing::new(role, term, 0, [0; 32]), log_end: None, is_settled }
    }

    #[test]
    fn leader_counts_only_if_it_does_without_the_stopped_member() {
        // n1 has stopped, and n4 is a learner.
        let entry = |number| RosterEntry { number, name: format!("n{number}"), key: [0; 32], votes: number < 4 };
        let roster = Roster { version: 1, members: (1..=4).map(entry).collect() };
        let n2 = Some(Sighting::Leader { name: "n2".to_owned(), term: 7 });

        let mut beacons = BTreeMap::from([(2, beacon(NodeRole::Leader, 7, false))]);
        beacons.insert(4, beacon(NodeRole::Learner, 7, false));
        assert_eq!(leader(&roster, &beacons), None, "n2 may be about to step down");
        beacons.insert(3, beacon(NodeRole::Follower, 6, false));
        assert_eq!(leader(&roster, &beacons), None, "n3 does not follow it");
        beacons.insert(3, beacon(NodeRole::Follower, 7, false));
        assert_eq!(leader(&roster, &beacons), n2);
        beacons.insert(2, beacon(NodeRole::Follower, 7, true));
        assert_eq!(leader(&roster, &beacons), None, "nobody leads");

        let beacons = BTreeMap::from([(2, beacon(NodeRole::Leader, 7, true))]);
        assert_eq!(leader(&roster, &beacons), n2, "it has kept a quorum, which the probe cannot hear");
    }
}
