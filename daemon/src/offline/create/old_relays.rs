//! Tells a recovered cluster where the cluster that it replaces had its relays, so that it notices if that one returns.

use std::path::Path;

use raftbank_api::relay_list::OldRelay;
use raftbank_ledger::State;
use raftbank_node::relay_list::{Configured, Known, Origin};
use raftbank_service::Failure;

use crate::config::{Config, relays};
use crate::data_dir::{self, RELAYS_NAME, relay_file};

/// Writes the relays that this node has used into the new data directory. `old` is the ledger before it gets its new
/// identity.
pub fn record(config: &Config, old: &State, new: &Path) -> Result<(), Failure> {
    let join = data_dir::joined(config)?;
    // A node that is not set up for relays can still be recovered.
    let addresses = relays::resolve(config, join.as_ref()).map(|(addresses, _)| addresses).unwrap_or_default();
    let configured: Vec<_> =
        addresses.into_iter().map(|address| Configured { address, origin: Origin::Seed }).collect();
    let stored = relay_file::read(&config.node.data_dir.join(RELAYS_NAME));

    let cluster_id = old.members().identity(old.cluster_id()).0;
    let mut known = Known::default();
    for address in stored.dialled(&configured) {
        known.remember(&OldRelay { address: address.to_owned(), cluster_id });
    }
    // Those of earlier recoveries come last, and so give way at the bound.
    for relay in &stored.old_relays {
        known.remember(relay);
    }
    let path = new.join(RELAYS_NAME);
    relay_file::write(&path, &known).map_err(Failure::io(format!("writing {}", path.display())))
}
