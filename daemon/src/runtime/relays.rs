//! Translates between the relay links and the node: link events come in, the member roster goes out.

use raftbank_api::{RelayConnection, printable};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberRole, Members};
use raftbank_node::driver::Driver;
use raftbank_node::{LinkChange, Now};
use raftbank_proofs::encryption_key;
use raftbank_wire::admission::{Place, Roster};
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::{PathEvent, Paths};

/// Longest refusal of the relay that is kept, in bytes: whoever listens at its address has written it.
const REFUSAL_BYTES_MAX: usize = 1_000;

/// The members as relays have to know them. Who has left stays until that is signed: its own signature may be needed for it.
pub fn roster(members: &Members) -> Roster {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let leaving = before.into_iter().filter(|(number, _)| members.get(*number).is_none());
    let place = |(number, member): (u16, &Member)| {
        let key = encryption_key(&member.key.0)?;
        let votes = member.role == MemberRole::Voter && members.get(number).is_some();
        Some(Place { number, name: member.name.to_string(), key, votes })
    };
    Roster { version: members.version(), members: leaving.chain(members.iter()).filter_map(place).collect() }
}

/// Logs an event of the link to `relay`, and passes it on to the node.
pub fn on_event(paths: &mut Paths, driver: &mut Driver, relay: usize, event: LinkEvent, now: Now) {
    let address = || paths.relays().swap_remove(relay).address;
    match &event {
        LinkEvent::Connected => tracing::info!("connected to the relay at {}", address()),
        LinkEvent::Disconnected => {
            tracing::warn!("lost the connection to the relay at {}; reconnecting", address())
        }
        // It is tried again and again, and told once.
        LinkEvent::Refused(why) if paths.relays()[relay].refused.as_ref() != Some(why) => {
            tracing::warn!("the relay at {} rejected this node: {}", address(), printable(why, REFUSAL_BYTES_MAX));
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
        Some(PathEvent::Relays) => {
            let shown = |relay: RelayConnection| RelayConnection {
                refused: relay.refused.map(|why| printable(&why, REFUSAL_BYTES_MAX)),
                ..relay
            };
            LinkChange::Relays(paths.relays().into_iter().map(shown).collect())
        }
        Some(PathEvent::Up(peer)) => LinkChange::Up(NodeId(peer)),
        Some(PathEvent::Down(peer)) => LinkChange::Down(NodeId(peer)),
        None => return,
    };
    driver.link(change, now);
}
