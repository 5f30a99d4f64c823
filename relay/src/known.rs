//! The members that have run, as far as nodes have reported meeting them: see [`raftbank_wire::inquiry`].

use std::collections::BTreeMap;

use raftbank_api::printable;

/// Far more members than a cluster has between two starts of a relay.
const MEMBERS_MAX: usize = 4_096;
const NAME_BYTES_MAX: usize = 32;

/// By cluster id and member number: the first node that reported it. Reports outlive their connection, so that a member
/// stays known while the only node that has met it is down.
#[derive(Debug, Default)]
pub struct KnownMembers(BTreeMap<([u8; 32], u16), String>);

impl KnownMembers {
    /// Records that the node `reporter` has met these members.
    pub fn report(&mut self, cluster_id: [u8; 32], reporter: &str, members: &[u16]) {
        for member in members.iter().take(MEMBERS_MAX - self.0.len()) {
            self.0.entry((cluster_id, *member)).or_insert_with(|| printable(reporter, NAME_BYTES_MAX));
        }
    }

    /// Returns the name of a node that has met the member.
    pub fn known_by(&self, cluster_id: [u8; 32], member: u16) -> Option<String> {
        self.0.get(&(cluster_id, member)).cloned()
    }
}
