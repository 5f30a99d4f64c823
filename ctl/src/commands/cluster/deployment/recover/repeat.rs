//! Keeps a repeated command from beginning a second recovery.
//!
//! To a member that is cut off, a repeat looks exactly like a second disaster, and the command line may be the same too.
//! So the machine remembers the cluster that its last recovery has made, and replaces that cluster only if `--again`
//! names it. The earlier command cannot have contained that id.

use std::path::{Path, PathBuf};

use raftbank_os::write::{Owner, replace_private};
use serde::{Deserialize, Serialize};

use super::journal::Journal;
use super::local_node::NodeState;
use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::config::ETC;
use crate::failure::Failure;
use crate::local::files::{self, FileError};

/// As many digits of a cluster id as the names of the keys files have.
const SHORT_ID_DIGITS: usize = 8;

/// The last recovery on this machine that has made a cluster. Unlike the journal, it is never removed.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastRecovery {
    pub cluster: String,
    pub previous_cluster: String,
}

impl LastRecovery {
    fn path() -> PathBuf {
        Path::new(ETC).join("last-recovery")
    }

    pub fn read() -> Result<Option<Self>, Failure> {
        let path = Self::path();
        let why = match files::text(&path).map(|text| serde_json::from_str(&text)) {
            Ok(Ok(last)) => return Ok(Some(last)),
            Err(FileError::Missing(_)) => return Ok(None),
            Ok(Err(_)) => format!("{} is damaged", path.display()),
            Err(error) => error.to_string(),
        };
        Err(Failure::usage("bad_config", why)
            .hint("this machine has recovered before. If the cluster that it made is lost too, delete that file"))
    }

    /// Returns once the record is durable.
    pub fn write(&self) -> Result<(), Failure> {
        let path = Self::path();
        let text = serde_json::to_vec(self).map_err(|error| unwritable(&path, &error.into()))?;
        replace_private(&path, &text, Owner::Writer).map_err(|error| unwritable(&path, &error))
    }
}

/// The cluster that an earlier recovery on this machine has made, unless the machine has joined another one since. Data
/// that is missing or unreadable proves nothing, because its disk may not be mounted after a reboot.
pub fn earlier_cluster(unfinished: Option<&Journal>, last: Option<LastRecovery>, state: &NodeState) -> Option<String> {
    let of_journal = unfinished.and_then(|journal| {
        Some(LastRecovery { cluster: journal.new_cluster(state)?, previous_cluster: journal.previous_cluster.clone() })
    });
    let LastRecovery { cluster, previous_cluster } = of_journal.or(last)?;
    let has_moved_on = state.cluster().is_some_and(|own| own != cluster && own != previous_cluster);
    (!has_moved_on).then_some(cluster)
}

/// Returns the earlier cluster if this command may be a repeat, because `again` does not name that cluster.
pub fn unconfirmed<'a>(earlier_cluster: Option<&'a str>, again: Option<&str>) -> Result<Option<&'a str>, Failure> {
    match (earlier_cluster, again) {
        (None, Some(id)) => {
            let message =
                format!("nothing was changed: --again names {id}, but this machine's cluster was not recovered here");
            Err(Failure::usage("bad_argument", message)
                .hint("check the cluster with bankctl status, and leave --again out"))
        }
        (Some(cluster), Some(id)) if cluster.starts_with(id) => Ok(None),
        (cluster, _) => Ok(cluster),
    }
}

/// Parses the value of `--again`.
pub fn parse_id(text: &str) -> Result<String, String> {
    if !(SHORT_ID_DIGITS..=64).contains(&text.len()) || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(format!("expected a cluster id, or at least its first {SHORT_ID_DIGITS} hexadecimal digits"));
    }
    Ok(text.to_ascii_lowercase())
}

pub fn short_id(cluster: &str) -> &str {
    cluster.get(..SHORT_ID_DIGITS).unwrap_or(cluster)
}

#[cfg(test)]
mod tests {
    use raftbank_api::survivor::SurvivorReport;

    use super::*;

    fn id(cluster: u8) -> String {
        hex::encode([cluster; 32])
    }

    /// One of several voters, which hears no leader.
    fn cut_off(cluster: u8) -> NodeState {
        NodeState::Known(SurvivorReport { cluster_id: [cluster; 32], ..SurvivorReport::default() })
    }

    /// A recovery of cluster 1.
    fn journal(new_cluster: Option<u8>) -> Journal {
        let mut journal = Journal::default();
        journal.previous_cluster = id(1);
        journal.cluster = new_cluster.map(id);
        journal
    }

    fn last(previous: u8, cluster: u8) -> Option<LastRecovery> {
        Some(LastRecovery { cluster: id(cluster), previous_cluster: id(previous) })
    }

    #[test]
    fn recovery_that_has_made_a_cluster_is_remembered_wherever_it_was_interrupted() {
        let unreadable = NodeState::Unreadable("it is starting".to_owned());
        for state in [cut_off(2), cut_off(1), NodeState::NoData, unreadable] {
            assert_eq!(earlier_cluster(Some(&journal(Some(2))), None, &state), Some(id(2)), "{state:?}");
            assert_eq!(earlier_cluster(None, last(1, 2), &state), Some(id(2)), "it has finished: {state:?}");
        }
        let unrecorded = journal(None);
        assert_eq!(earlier_cluster(Some(&unrecorded), None, &cut_off(2)), Some(id(2)), "members were added by hand");
        assert_eq!(earlier_cluster(Some(&unrecorded), last(0, 1), &cut_off(1)), Some(id(1)), "it is a second one");
    }

    #[test]
    fn first_recovery_of_a_cluster_on_this_machine_is_no_repeat() {
        assert_eq!(earlier_cluster(None, None, &cut_off(1)), None);
        assert_eq!(earlier_cluster(Some(&journal(None)), None, &cut_off(1)), None, "nothing has changed yet");
        assert_eq!(earlier_cluster(Some(&journal(None)), None, &NodeState::NoData), None);
        assert_eq!(earlier_cluster(None, last(1, 2), &cut_off(3)), None, "it has joined another cluster since");
    }

    #[test]
    fn second_recovery_must_name_the_cluster_that_it_replaces() {
        let second = id(2);
        let third = id(3);
        let again = Some(short_id(&second));
        assert_eq!(unconfirmed(None, None), Ok(None));
        assert_eq!(unconfirmed(Some(&second), None), Ok(Some(second.as_str())));
        assert_eq!(unconfirmed(Some(&second), again), Ok(None));
        assert_eq!(unconfirmed(Some(&third), again), Ok(Some(third.as_str())), "the second recovery is repeated");
        assert!(unconfirmed(None, again).is_err());
    }

    #[test]
    fn id_that_could_match_by_accident_is_refused() {
        assert_eq!(parse_id("0A0b0c0d").as_deref(), Ok("0a0b0c0d"));
        for text in ["", "0a0b0c0", "previous", &"0".repeat(65)] {
            assert!(parse_id(text).is_err(), "{text}");
        }
    }
}
