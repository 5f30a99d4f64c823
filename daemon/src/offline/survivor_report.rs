//! `--survivor-report`: tells `bankctl cluster recover` about a stopped member what a running node would tell it.

use raftbank_api::survivor::{LogEnd, PeerLog, SurvivorReport};
use raftbank_ledger::{Header, MemberRole};
use raftbank_proofs::SignerKey;
use raftbank_service::Failure;
use raftbank_store::Reader;

use super::leader_probe::{self, Beacon, Heard};
use super::stopped::StoppedMember;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir::corruption_flag;
use crate::failure::of_store;

/// Reads the data directory and listens for the other members. It changes nothing.
pub fn run(config: &Config, genesis: &GenesisBlock, keys: &[SignerKey]) -> Result<SurvivorReport, Failure> {
    corruption_flag::check(&config.node.data_dir)?;
    let member = StoppedMember::read(config, genesis.cluster_id).map_err(of_store)?;
    let own = member.meta.number;
    let others: Vec<_> = member.members.iter().filter(|(number, _)| *number != own).collect();
    let heard = if others.is_empty() {
        Heard::default()
    } else {
        leader_probe::listen_as(config, keys, &member.meta, member.identity)?
    };
    let mut peers = Vec::new();
    for (number, other) in &others {
        if !heard.beacons.contains_key(number) {
            peers.push(PeerLog { name: other.name.to_string(), ..PeerLog::default() });
        }
    }
    // They may include members that have joined since this one stopped.
    for beacon in heard.beacons.values() {
        peers.push(PeerLog {
            name: beacon.name.clone(),
            is_reachable: true,
            is_forked: is_forked(&member, beacon),
            end: Some(beacon.log_end.unwrap_or(LogEnd::at(beacon.standing.height))),
        });
    }
    peers.sort_by(|one, other| one.name.cmp(&other.name));
    let voters = member.members.iter().filter(|(_, member)| member.role == MemberRole::Voter);
    let voters: Vec<_> = voters.map(|(number, _)| number).collect();
    let available = voters.iter().filter(|voter| **voter == own || heard.beacons.contains_key(voter)).count();
    let tip = &member.tip;
    Ok(SurvivorReport {
        cluster_id: member.identity.0,
        end: LogEnd { height: tip.height, term: tip.term, time_ms: Some(tip.time_ms), committed: member.committed },
        is_sole_voter: voters == [own],
        has_quorum: 2 * available > voters.len(),
        leader: heard.sighting.as_ref().and_then(|sighting| sighting.evidence(config.node.id.as_str())),
        is_member: member.is_member,
        has_relay: heard.has_relay,
        refusals: heard.refusals,
        peers,
    })
}

/// A beacon names only the peer's newest block, so a fork shows only if this member has committed that height too. A
/// damaged block proves nothing either.
fn is_forked(member: &StoppedMember, beacon: &Beacon) -> bool {
    if beacon.standing.height > member.committed {
        return false;
    }
    let Ok(Some(block)) = member.reader.block(beacon.standing.height) else { return false };
    Header::of_block(&block).is_ok_and(|header| header.hash().0 != beacon.standing.head)
}
