//! Keeps a repeated command from beginning a second recovery.
//!
//! To a member that is cut off, a repeat looks exactly like a second disaster, and the command line may be the same too.
//! So the machine remembers the cluster that its last recovery has made, and replaces that cluster only if `--again`
//! names it. The earlier command cannot have contained that id.

use raftbank_member::history;
use raftbank_member::job::Recovery;

use super::local_node::NodeState;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::failure::Failure;
use crate::files;

/// As many digits of a cluster id as the names of the keys files have.
const SHORT_ID_DIGITS: usize = 8;

/// The last recovery on this machine that has made a cluster.
pub fn last_recovery(node: &LocalNode) -> Result<Option<Recovery>, Failure> {
    history::last_recovery(&node.config).map_err(|error| {
        files::unreadable(&history::recovery_file(&node.config), &error)
            .hint("this machine has recovered before. If the cluster that it made is lost too, delete that file")
    })
}

/// The cluster that an earlier recovery on this machine has made, unless the machine has joined another one since. Data
/// that is missing or unreadable proves nothing, because its disk may not be mounted after a reboot.
pub fn earlier_cluster(last: Option<Recovery>, state: &NodeState) -> Option<String> {
    let Recovery { cluster, previous_cluster, .. } = last?;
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

    fn last(previous: u8, cluster: u8) -> Option<Recovery> {
        Some(Recovery { cluster: id(cluster), previous_cluster: id(previous), ..Recovery::default() })
    }

    #[test]
    fn recovery_that_has_made_a_cluster_is_remembered_whatever_its_data_shows() {
        let unreadable = NodeState::Unreadable("it is starting".to_owned());
        for state in [cut_off(2), cut_off(1), NodeState::NoData, unreadable] {
            assert_eq!(earlier_cluster(last(1, 2), &state), Some(id(2)), "{state:?}");
        }
    }

    #[test]
    fn first_recovery_of_a_cluster_on_this_machine_is_no_repeat() {
        assert_eq!(earlier_cluster(None, &cut_off(1)), None);
        assert_eq!(earlier_cluster(last(1, 2), &cut_off(3)), None, "it has joined another cluster since");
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
