//! What the supervisor is told: ready, one line of status, stopping. Without a supervisor nothing happens.

use std::time::{Duration, Instant};

use raftbank_api::Finding;
use raftbank_consensus::{NodeId, Role, Term};
use raftbank_node::Node;
use raftbank_service::notify;

use crate::format::grouped;

/// A node that finds no leader for this long is ready all the same: it runs, and waits.
const PATIENCE: Duration = Duration::from_secs(3);
/// What changes with every block is told at most this often.
const REFRESH_EVERY: Duration = Duration::from_secs(1);

/// What of a node its status line is made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Picture {
    /// Its part in the term.
    pub role: Role,
    /// Whom it takes for the leader.
    pub leader: Option<NodeId>,
    /// That leader serves.
    pub serving: bool,
    /// What is wrong, as `status` tells it first.
    pub trouble: Option<Finding>,
    /// The term.
    pub term: Term,
    /// The last block.
    pub height: u64,
}

impl Picture {
    /// As things are now.
    pub fn of(node: &Node) -> Self {
        let (role, leader, term) = node.role();
        let (serving, trouble, height) =
            (node.has_leader(), node.findings().into_iter().next(), node.state().tip().height);
        Self { role, leader, serving, trouble, term, height }
    }

    /// Differs in what an operator waits for.
    fn turned(&self, other: &Self) -> bool {
        (self.role, self.leader, self.serving, self.check()) != (other.role, other.leader, other.serving, other.check())
    }

    fn check(&self) -> Option<&str> {
        self.trouble.as_ref().map(|trouble| trouble.check.as_str())
    }

    /// As in `follower of n2, term 7, height 1,204`.
    fn line(&self, leader: &str) -> String {
        let part = match (self.role, self.leader) {
            (Role::Leader, _) if self.serving => "leader".to_owned(),
            (Role::Leader, _) => "becoming leader".to_owned(),
            (_, Some(_)) if self.serving => format!("follower of {leader}"),
            (_, Some(_)) => format!("{leader} is becoming leader"),
            (Role::Candidate, None) => "candidate, waiting for a leader".to_owned(),
            (Role::Follower, None) => "waiting for a leader".to_owned(),
        };
        let trouble = self.trouble.as_ref().map(|trouble| format!("; {}", trouble.message)).unwrap_or_default();
        format!("{part}, term {}, height {}{trouble}", grouped(self.term), grouped(self.height))
    }
}

/// The supervisor's picture of this node.
pub struct Status {
    started: Instant,
    /// The supervisor was told that the node is ready.
    ready: bool,
    stopping: bool,
    shown: Option<(Picture, Instant)>,
}

impl Status {
    /// Nothing has been told yet. `started` is when the node began to look for a leader.
    pub fn new(started: Instant) -> Self {
        Self { started, ready: false, stopping: false, shown: None }
    }

    /// Tells what has changed. Ready is told with the first leader that serves, or after a while without, together with the
    /// line that says so.
    pub fn node(&mut self, node: &Node) {
        let picture = &Picture::of(node);
        let now = Instant::now();
        let ready = !self.ready && (picture.serving || now.duration_since(self.started) >= PATIENCE);
        if self.stopping || !(ready || self.is_news(picture, now)) {
            return;
        }
        let line = picture.line(picture.leader.map_or("", |leader| node.name(leader)));
        if ready {
            if !picture.serving {
                tracing::warn!("still waiting for a leader (are the relay and a quorum of nodes running?)");
            }
            notify::ready(&line);
            self.ready = true;
        } else {
            notify::status(&line);
        }
        self.shown = Some((picture.clone(), now));
    }

    /// True if this has to be told now.
    fn is_news(&self, picture: &Picture, now: Instant) -> bool {
        match &self.shown {
            None => true,
            Some((shown, at)) => {
                picture.turned(shown) || (picture != shown && now.duration_since(*at) >= REFRESH_EVERY)
            }
        }
    }

    /// The node was asked to stop.
    pub fn stopping(&mut self) {
        if !self.stopping {
            self.stopping = true;
            notify::stopping();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use raftbank_api::Finding;
    use raftbank_consensus::{NodeId, Role};

    use super::{Picture, Status};

    fn picture(role: Role, leader: Option<u16>, trouble: Option<&str>) -> Picture {
        let (leader, trouble) = (leader.map(NodeId), trouble.map(|message| Finding::note("a.b", message)));
        Picture { role, leader, serving: leader.is_some(), trouble, term: 7, height: 1_204 }
    }

    #[test]
    fn a_line_names_role_leader_term_height_and_what_is_wrong() {
        for (shown, line) in [
            (picture(Role::Follower, Some(1), None), "follower of n2, term 7, height 1,204"),
            (picture(Role::Leader, Some(0), None), "leader, term 7, height 1,204"),
            (picture(Role::Follower, None, Some("no relay")), "waiting for a leader, term 7, height 1,204; no relay"),
        ] {
            assert_eq!(shown.line("n2"), line);
        }
    }

    #[test]
    fn turns_are_told_at_once_and_blocks_once_a_second() {
        let mut status = Status::new(Instant::now());
        let (follower, now) = (picture(Role::Follower, Some(1), None), Instant::now());
        assert!(status.is_news(&follower, now));
        status.shown = Some((follower.clone(), now));
        assert!(!status.is_news(&follower, now + Duration::from_secs(60)));
        let higher = Picture { height: 1_205, ..follower.clone() };
        assert!(!status.is_news(&higher, now + Duration::from_millis(999)));
        assert!(status.is_news(&higher, now + Duration::from_secs(1)));
        let wrong =
            |seconds| Picture { trouble: Some(Finding::note("a.b", format!("for {seconds} s"))), ..follower.clone() };
        assert!(status.is_news(&wrong(1), now));
        status.shown = Some((wrong(1), now));
        assert!(!status.is_news(&wrong(2), now + Duration::from_millis(999)));
    }
}
