//! Keeps a member that has run from getting a second data directory under the same number.
//!
//! Peers reject such a directory only if they have met the first one. Any other peer would count its vote, although it
//! has lost the records that the member acknowledged.

use raftbank_api::relay_problem::RelayProblem;
use raftbank_ledger::{Hash, MemberNumber};
use raftbank_proofs::{Join, SignerKey, encryption_key};
use raftbank_service::Failure;
use raftbank_store::SledStore;
use raftbank_wire::admission::RosterEntry;
use raftbank_wire::inquiry::{Inquiry, Verdict};
use tokio::task::JoinSet;

use crate::config::{Config, node_key, relays};
use crate::{SOFTWARE, executor};

/// A relay's words are untrusted, and are truncated to this many bytes.
const NAME_BYTES_MAX: usize = 64;
const REASON_BYTES_MAX: usize = 200;

/// Fails if a relay reports a running member that has met this one. Relays that cannot be asked are no obstacle,
/// because a new cluster has none yet.
pub fn check(
    config: &Config,
    join: Option<&Join>,
    cluster_id: Hash,
    number: MemberNumber,
    key: &SignerKey,
) -> Result<(), Failure> {
    // An existing store is not replaced, and has an error of its own.
    if SledStore::meta(&config.node.data_dir).is_ok() {
        return Ok(());
    }
    // The relays need not be configured yet. If they are wrong, the first start says so.
    let Ok((addresses, secret)) = relays::resolve(config, join) else { return Ok(()) };
    let Some(public) = encryption_key(&node_key::public(key).0) else { return Ok(()) };
    let node = &config.node.id;
    let inquiry = Inquiry {
        cluster_id: cluster_id.0,
        member: RosterEntry { number, name: node.to_string(), key: public, votes: false },
        key: key.decryption_key(),
        secret,
        software: SOFTWARE.to_owned(),
    };
    let Some(peer) = executor::block_on(known_by(inquiry, addresses))?? else { return Ok(()) };
    let peer = raftbank_api::printable(&peer, NAME_BYTES_MAX);
    Err(Failure::Usage(format!("{peer} has already met {node}. {}", advice(config))))
}

/// Explains why a member cannot be created a second time, and what to do instead.
pub fn advice(config: &Config) -> String {
    let node = &config.node.id;
    format!(
        "A new data directory would lack the votes and acknowledgements of {node}, which can lose payments, so nothing \
         was created. Add {node} again with `bankctl cluster add` or `bankctl member add`, and use the new bundle or \
         join file. If the cluster has no quorum for that, see runbook.md, Quorum loss"
    )
}

/// Returns the name of a member that has met the inquirer. Fails if programs of another version are running, because
/// they cannot be asked. Each step of an inquiry has a timeout.
async fn known_by(inquiry: Inquiry, addresses: Vec<String>) -> Result<Option<String>, Failure> {
    let mut verdicts = JoinSet::new();
    for address in addresses {
        let inquiry = inquiry.clone();
        verdicts.spawn(async move { (inquiry.ask(&address).await, address) });
    }
    while let Some(verdict) = verdicts.join_next().await {
        match verdict {
            Ok((Verdict::KnownBy(name), _)) => return Ok(Some(name)),
            Ok((Verdict::Refused(why), address)) if RelayProblem::of(&why) == Some(RelayProblem::OtherVersion) => {
                return Err(Failure::Usage(format!(
                    "nothing was created, because the relay at {address} cannot say whether this member has run \
                     before ({}). First install the same release on every machine",
                    raftbank_api::printable(&why, REASON_BYTES_MAX)
                )));
            }
            _ => {}
        }
    }
    Ok(None)
}
