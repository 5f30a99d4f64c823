//! Finds evidence that a member has run before. It must not get a second data directory under the same number.
//!
//! Peers reject such a directory only if they have met the first one. Any other peer would count its vote, although it
//! has lost the records that the member acknowledged.
//!
//! The machine's own [record](history) decides first. The relays are asked too, because a machine that was
//! installed anew has lost that record.

use raftbank_api::relay_problem::RelayProblem;
use raftbank_ledger::{Hash, MemberNumber};
use raftbank_member::history;
use raftbank_proofs::{Join, SignerKey, encryption_key};
use raftbank_service::Failure;
use raftbank_wire::admission::RosterEntry;
use raftbank_wire::inquiry::{Inquiry, Verdict};

use crate::config::{Config, node_key, relays};
use crate::{SOFTWARE, executor};

/// A relay's words are untrusted, and are truncated to this many bytes.
const NAME_BYTES_MAX: usize = 64;

/// Says so if this machine has been this member before, or if a relay reports a member that has met it. `genesis` is the
/// hash of block 0. Relays that cannot be asked are no obstacle, because a new cluster has none yet.
pub fn find(
    config: &Config,
    join: Option<&Join>,
    genesis: Hash,
    number: MemberNumber,
    key: &SignerKey,
) -> Result<Option<String>, Failure> {
    let node = &config.node.id;
    if let Some(marker) = history::find(&config.node, genesis, join) {
        let what = if join.is_some() { "used this join file" } else { "been a member of this ledger" };
        return Ok(Some(format!(
            "{node} has already {what}, according to {}. First check that the disk of {} is mounted. To discard the \
             ledger, see installation.md, Start over",
            marker.display(),
            config.node.data_dir.display()
        )));
    }
    // The relays need not be configured yet. If they are wrong, the first start says so.
    let Ok((addresses, secret)) = relays::resolve(config, join) else { return Ok(None) };
    let Some(public) = encryption_key(&node_key::public(key).0) else { return Ok(None) };
    let inquiry = Inquiry {
        cluster_id: join.map_or(genesis, |join| join.members.identity(genesis)).0,
        member: RosterEntry { number, name: node.to_string(), key: public, votes: false },
        key: key.decryption_key(),
        secret,
        software: SOFTWARE.to_owned(),
    };
    let peer = executor::block_on(known_by(inquiry, addresses))??;
    Ok(peer.map(|peer| format!("{} has already met {node}", raftbank_api::printable(&peer, NAME_BYTES_MAX))))
}

/// Explains why a member cannot be created a second time, and what to do instead.
pub(super) fn refusal(config: &Config, evidence: &str) -> Failure {
    let node = &config.node.id;
    Failure::Usage(format!(
        "{evidence}. A new data directory would lack the votes and acknowledgements of {node}, which can lose payments, \
         so nothing was created. Add {node} again with `bankctl cluster add` on another member. If the cluster has no \
         quorum for that, see runbook.md, Quorum loss"
    ))
}

/// Returns the name of a member that has met the inquirer. Fails if programs of another version are running, because
/// they cannot be asked. Each step of an inquiry has a timeout.
async fn known_by(inquiry: Inquiry, addresses: Vec<String>) -> Result<Option<String>, Failure> {
    for verdict in inquiry.ask_all(addresses).await {
        match verdict {
            (Verdict::KnownBy(name), _) => return Ok(Some(name)),
            (Verdict::Refused(why), address) if why.problem() == Some(RelayProblem::OtherVersion) => {
                return Err(Failure::Usage(format!(
                    "nothing was created, because the relay at {address} cannot say whether this member has run \
                     before ({why}). First install the same release on every machine"
                )));
            }
            _ => {}
        }
    }
    Ok(None)
}
