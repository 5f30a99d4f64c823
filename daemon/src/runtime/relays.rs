//! Translates between the relay links and the node: link events come in, the member roster goes out.

use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberRole, Members};
use raftbank_node::driver::Driver;
use raftbank_node::{LinkChange, Now};
use raftbank_proofs::encryption_key;
use raftbank_wire::admission::{Roster, RosterEntry};
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::{PathEvent, Paths};

/// Returns the members for the relays. A removed member stays until its removal is signed, which may need its
/// signature.
pub fn roster(members: &Members) -> Roster {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let leaving = before.into_iter().filter(|(number, _)| members.get(*number).is_none());
    let place = |(number, member): (u16, &Member)| {
        let key = encryption_key(&member.key.0)?;
        let votes = member.role == MemberRole::Voter && members.get(number).is_some();
        Some(RosterEntry { number, name: member.name.to_string(), key, votes })
    };
    Roster { version: members.version(), members: leaving.chain(members.iter()).filter_map(place).collect() }
}

/// Logs an event of the link to `relay`, and passes it on to the node.
pub fn on_event(paths: &mut Paths, driver: &mut Driver, relay: usize, event: LinkEvent, now: Now) {
    match (&event, paths.connection(relay)) {
        (LinkEvent::Connected, Some(to)) => tracing::info!("connected to the relay at {}", to.address),
        (LinkEvent::Disconnected, Some(to)) => {
            tracing::warn!("lost the connection to the relay at {}; reconnecting", to.address)
        }
        _ => {}
    }
    let change = match paths.arrived(relay, event) {
        Some(PathEvent::Frame { from, relay, payload }) => {
            if driver.frame(NodeId(from), &payload, now) {
                paths.was_quickest(relay, from);
            }
            return;
        }
        Some(PathEvent::Up(peer)) => LinkChange::Up(NodeId(peer)),
        Some(PathEvent::Down(peer)) => LinkChange::Down(NodeId(peer)),
        // The review of the relay list reports the connections.
        Some(PathEvent::Relays) | None => return,
    };
    driver.link(change, now);
}
