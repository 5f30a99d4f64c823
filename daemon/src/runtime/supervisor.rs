//! Notifies the supervisor of readiness, status and shutdown. Does nothing without a supervisor.
//!
//! Only the event loop feeds the watchdog, so systemd kills a node whose loop hangs. The watchdog cannot see a hung
//! sync, which has its own timeout in `disk/mod.rs`.

use std::time::{Duration, Instant};

use raftbank_api::Finding;
use raftbank_consensus::{NodeId, Role, Term};
use raftbank_node::Node;
use raftbank_service::notify;

use crate::format::grouped;

/// A node without a leader reports ready after this long anyway.
const READY_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum interval between updates that only change the height, term or wording.
const REFRESH_EVERY: Duration = Duration::from_secs(1);

/// The inputs of the status line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusLine {
    /// The node's role.
    pub role: Role,
    /// The known leader.
    pub leader: Option<NodeId>,
    /// Whether that leader serves requests.
    pub serving: bool,
    /// The first finding that `status` would show.
    pub finding: Option<Finding>,
    /// The current term.
    pub term: Term,
    /// The height of the tip.
    pub height: u64,
}

impl StatusLine {
    /// Reads the node's current state.
    pub fn of(node: &Node) -> Self {
        let (role, leader, term) = node.role();
        let serving = node.has_leader();
        let finding = node.findings().into_iter().next();
        let height = node.state().tip().height;
        Self { role, leader, serving, finding, term, height }
    }

    /// Returns true for a change that is reported at once.
    fn is_transition_from(&self, other: &Self) -> bool {
        (self.role, self.leader, self.serving, self.check()) != (other.role, other.leader, other.serving, other.check())
    }

    fn check(&self) -> Option<&str> {
        self.finding.as_ref().map(|finding| finding.check.as_str())
    }

    /// As in `follower of n2, term 7, height 1,204`.
    fn line(&self, leader: &str) -> String {
        let role_text = match (self.role, self.leader) {
            (Role::Leader, _) if self.serving => "leader".to_owned(),
            (Role::Leader, _) => "becoming leader".to_owned(),
            (_, Some(_)) if self.serving => format!("follower of {leader}"),
            (_, Some(_)) => format!("{leader} is becoming leader"),
            (Role::Candidate, None) => "candidate, waiting for a leader".to_owned(),
            (Role::Follower, None) => "waiting for a leader".to_owned(),
        };
        let finding = self.finding.as_ref().map(|finding| format!("; {}", finding.message)).unwrap_or_default();
        format!("{role_text}, term {}, height {}{finding}", grouped(self.term), grouped(self.height))
    }
}

/// The status last reported to the supervisor.
pub struct Supervisor {
    started: Instant,
    /// Readiness has been reported.
    ready: bool,
    stopping: bool,
    shown: Option<(StatusLine, Instant)>,
}

impl Supervisor {
    /// `started` is when the node began to look for a leader.
    pub fn new(started: Instant) -> Self {
        Self { started, ready: false, stopping: false, shown: None }
    }

    /// Reports any change. The node is ready once a leader serves, or after `READY_TIMEOUT` without one.
    pub fn update(&mut self, node: &Node) {
        let status_line = &StatusLine::of(node);
        let now = Instant::now();
        let ready = !self.ready && (status_line.serving || now.duration_since(self.started) >= READY_TIMEOUT);
        if self.stopping || !(ready || self.is_due(status_line, now)) {
            return;
        }
        let line = status_line.line(status_line.leader.map_or("", |leader| node.name(leader)));
        if ready {
            if !status_line.serving {
                tracing::warn!("still waiting for a leader (are the relay and a quorum of nodes running?)");
            }
            notify::ready(&line);
            self.ready = true;
        } else {
            notify::status(&line);
        }
        self.shown = Some((status_line.clone(), now));
    }

    fn is_due(&self, status_line: &StatusLine, now: Instant) -> bool {
        match &self.shown {
            None => true,
            Some((shown, at)) => {
                status_line.is_transition_from(shown)
                    || (status_line != shown && now.duration_since(*at) >= REFRESH_EVERY)
            }
        }
    }

    /// Reports that the node is shutting down.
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

    use super::{StatusLine, Supervisor};

    fn status_line(role: Role, leader: Option<u16>, finding: Option<&str>) -> StatusLine {
        let leader = leader.map(NodeId);
        let finding = finding.map(|message| Finding::note("a.b", message));
        StatusLine { role, leader, serving: leader.is_some(), finding, term: 7, height: 1_204 }
    }

    #[test]
    fn status_line_names_role_leader_term_height_and_finding() {
        for (shown, line) in [
            (status_line(Role::Follower, Some(1), None), "follower of n2, term 7, height 1,204"),
            (status_line(Role::Leader, Some(0), None), "leader, term 7, height 1,204"),
            (
                status_line(Role::Follower, None, Some("no relay")),
                "waiting for a leader, term 7, height 1,204; no relay",
            ),
        ] {
            assert_eq!(shown.line("n2"), line);
        }
    }

    #[test]
    fn transitions_are_reported_at_once_and_heights_once_a_second() {
        let mut status = Supervisor::new(Instant::now());
        let follower = status_line(Role::Follower, Some(1), None);
        let now = Instant::now();
        assert!(status.is_due(&follower, now));
        status.shown = Some((follower.clone(), now));
        assert!(!status.is_due(&follower, now + Duration::from_secs(60)));
        let higher = StatusLine { height: 1_205, ..follower.clone() };
        assert!(!status.is_due(&higher, now + Duration::from_millis(999)));
        assert!(status.is_due(&higher, now + Duration::from_secs(1)));
        let with_finding = |seconds| StatusLine {
            finding: Some(Finding::note("a.b", format!("for {seconds} s"))),
            ..follower.clone()
        };
        assert!(status.is_due(&with_finding(1), now));
        status.shown = Some((with_finding(1), now));
        assert!(!status.is_due(&with_finding(2), now + Duration::from_millis(999)));
    }
}
