//! The file `relays` in the data directory: a line of JSON, and a line with its CRC-32. It exists only once the node
//! knows more than its configuration says. Releases up to 0.4.0 ignore it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;

use raftbank_api::relay_list::{LISTED_MAX, RelayList};
use raftbank_os::file::read_text;
use raftbank_os::write::{Owner, replace};
use serde::{Deserialize, Serialize};

const BYTES_MAX: u64 = 1 << 20;

/// What a node keeps across restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    pub list: RelayList,
    /// Until a list is set: by member, the working addresses that its configuration has and this node's lacks.
    pub offered: BTreeMap<String, BTreeSet<String>>,
    /// Dropped addresses, newest first. A member that lacks the list may know no others.
    pub former: Vec<String>,
    /// By address: the member that has found it on its own machine.
    pub hosts: BTreeMap<String, String>,
}

impl Known {
    /// Replaces the list.
    pub fn adopt(&mut self, list: RelayList) {
        let listed = std::mem::replace(&mut self.list, list).relays.into_iter().map(|relay| relay.address);
        let offered = std::mem::take(&mut self.offered).into_values().flatten();
        let mut seen: BTreeSet<String> = self.list.relays.iter().map(|relay| relay.address.clone()).collect();
        let before = listed.chain(offered).chain(std::mem::take(&mut self.former));
        self.former = before.filter(|address| seen.insert(address.clone())).take(LISTED_MAX).collect();
    }
}

/// An unreadable file does not stop the node, because its peers have the content too.
pub fn read(path: &Path) -> Known {
    let why = match read_text(path, BYTES_MAX).map(|text| parse(&text?)) {
        Ok(Some(known)) => return known,
        Err(error) if error.kind() == ErrorKind::NotFound => return Known::default(),
        Ok(None) => "it is damaged".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::warn!("cannot read {}: {why}; relearning the relay list through relay.addresses", path.display());
    Known::default()
}

pub fn write(path: &Path, known: &Known) -> io::Result<()> {
    let json = serde_json::to_string(known)?;
    replace(path, format!("{json}\n{}\n", checksum(&json)).as_bytes(), None, Owner::Directory)
}

fn parse(text: &str) -> Option<Known> {
    let (json, _) = text.trim_end().split_once('\n').filter(|(json, sum)| *sum == checksum(json))?;
    serde_json::from_str(json).ok()
}

fn checksum(json: &str) -> String {
    format!("{:08x}", crc32fast::hash(json.as_bytes()))
}
