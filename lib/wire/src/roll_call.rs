//! Asks a relay whether a quorum of a cluster's voters is connected to it, and can therefore elect a leader.
//!
//! A recovered cluster asks this about the cluster that it has replaced. Its members have no key in that cluster, so the
//! relay requires only the secret. A roll call is never admitted, and changes nothing at the relay.

use std::time::Duration;

use raftbank_api::printable;

use crate::admission::{self, Answer, Hello, Roster, Secret};
use crate::dial::Dialer;
use crate::faults::Faults;
use crate::inquiry::NO_INCARNATION;

/// The member number in the hello of a roll call. No member has it.
pub const NO_MEMBER: u16 = 0;
/// The handshake needs a key, but the relay does not look at it.
const ANY_KEY: [u8; 32] = [1; 32];
/// The timeout for connecting to an address, and for each step afterwards.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);
/// A relay's words are untrusted, and are truncated to these limits.
const NAMES_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 64;

/// Returns the names of the connected voters if they are a quorum of this cluster. Returns `None` otherwise, and also if
/// the relay serves another cluster or cannot be asked.
pub async fn quorum(dialer: &mut Dialer, secret: &Secret, cluster_id: [u8; 32]) -> Option<Vec<String>> {
    let mut stream = dialer.connect(STEP_TIMEOUT).await.ok()?;
    let hello = Hello {
        fenced: None,
        cluster_id,
        number: NO_MEMBER,
        node: String::new(),
        incarnation: NO_INCARNATION,
        software: String::new(),
        roster: Roster::default(),
        faults: Faults::default(),
    };
    match admission::ask(&mut stream, (secret, &ANY_KEY), &hello, STEP_TIMEOUT).await {
        Ok((Answer::Quorum(voters), _)) if !voters.is_empty() => {
            Some(voters.iter().take(NAMES_MAX).map(|name| printable(name, NAME_BYTES_MAX)).collect())
        }
        _ => None,
    }
}
