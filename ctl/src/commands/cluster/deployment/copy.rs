//! A join from a copy of a member's files: the commands that make the copy, and a first check of it.

use std::path::Path;

use raftbank_client::NodeClient;

use super::bundle::Bundle;
use super::relays::machine;
use crate::commands::cluster::restore::shell_path;
use crate::failure::Failure;
use crate::local::host;
use crate::local::paths::NodePaths;

/// With fewer sealed ranges, a new member executes the whole chain in about a minute.
const LARGE_LEDGER_RANGES: u64 = 3;

/// On a large ledger, returns the step that installs the bundle from a copy of this node's files. `install` is the
/// command that does without a copy.
pub async fn advice(node: &NodeClient, bundle: &Bundle, install: &str) -> Option<String> {
    // Without an answer, the plain installation still works.
    let paths = NodePaths::of_socket(&node.socket().await, host::root());
    let storage = node.storage().await.ok().filter(|storage| storage.ranges >= LARGE_LEDGER_RANGES)?;
    let data_dir = shell_path(&paths.file().ok()?.node.data_dir);
    let host = match machine::address_towards(&bundle.address).map(|own| own.host) {
        _ if bundle.shares_machine() => String::new(),
        Some(host) if host.contains(':') => format!("'[{host}]':"),
        Some(host) => format!("{host}:"),
        None => "THIS-MACHINE:".to_owned(),
    };
    let copy = "/var/lib/raftbank/copy";
    let gigabytes = (storage.log_bytes + storage.index_bytes).div_ceil(100_000_000) as f64 / 10.0;
    Some(format!(
        "the ledger takes {gigabytes} GB, and {} joins several times faster from a copy of its files. For that, run these \
         commands there instead:\nrsync -aL --delete {host}{data_dir}/{{ranges,index}} {copy}/\n\
         {install} --from {copy} && rm -r {copy}",
        bundle.node
    ))
}

/// Catches a wrong path before anything is changed. `raftbankd` checks the files.
pub fn check_layout(copy: &Path) -> Result<(), Failure> {
    let why = match ["ranges", "index"].into_iter().find(|name| !copy.join(name).is_dir()) {
        _ if !copy.is_dir() => "there is no such directory".to_owned(),
        _ if copy.join("meta").exists() => "it is a node's data directory".to_owned(),
        Some(name) => format!("it has no directory {name}"),
        None => return Ok(()),
    };
    let next = vec![
        "make a copy with: rsync -aL --delete MEMBER:DATA_DIR/{ranges,index} DIR/".to_owned(),
        "if the member has no ranges/ yet, the ledger is small enough to go without --from".to_owned(),
    ];
    Err(Failure { next, ..Failure::usage("bad_copy", format!("cannot use the copy in {}: {why}", copy.display())) })
}
