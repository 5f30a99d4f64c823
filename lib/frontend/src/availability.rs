//! Whether the cluster takes payments, and how many more voters can fail, judged from the nodes that could be asked.
//!
//! `bankctl status`, `bankctl doctor`, the Cluster page and the metrics all show this verdict.

use std::io::ErrorKind;
use std::path::PathBuf;

use raftbank_client::api::consensus::is_unlinked;
use raftbank_client::api::{Finding, Level, MemberPart, NodeRole, StatusReply};
use tokio::net::UnixStream;

use crate::members::{self, FORKED, Member, NodeView, UNREACHABLE};
use crate::words::{counted, listed};

/// How a node begins its finding about a lost quorum. One node alone cannot tell which of the two is true.
const STALLED_OR_CUT_OFF: &str = "the cluster is stalled or is running without this node";

/// Whether the cluster takes payments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Availability {
    /// A leader has a quorum.
    Available,
    /// No leader can have a quorum.
    Unavailable,
    /// The nodes that were asked cannot tell.
    #[default]
    Unknown,
}

impl Availability {
    /// The first word of a verdict.
    pub fn word(self) -> &'static str {
        match self {
            Self::Available => "Available",
            Self::Unavailable => "Unavailable",
            Self::Unknown => "Unknown",
        }
    }
}

/// The state of a cluster in a few sentences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The verdict itself.
    pub availability: Availability,
    /// How many more voters can fail; `None` unless the cluster is available.
    pub fault_tolerance: Option<usize>,
    /// The number of voters, working or not.
    pub voters: usize,
    /// The sentences that follow [`Availability::word`].
    pub explanation: String,
}

/// Why a member does not count towards the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Impairment {
    Down,
    Forked,
    Fenced,
    Leaderless,
    Unreachable,
    Joining,
}

impl Verdict {
    /// Judges the responses of one cluster's nodes. `stopped` comes from [`stopped_nodes`].
    pub fn of(nodes: &[NodeView], stopped: &[String]) -> Self {
        let evidence = Evidence { nodes, stopped, rows: members::merge(nodes) };
        match (evidence.led_node(), members::newest(nodes)) {
            (Some((leader, status)), _) => evidence.with_leader(leader, status),
            (None, Some(newest)) => evidence.without_leader(&newest.status),
            (None, None) => Self::unknown("no node responds."),
        }
    }

    /// A verdict of [`Availability::Unknown`].
    pub fn unknown(explanation: impl Into<String>) -> Self {
        Self { explanation: explanation.into(), ..Self::default() }
    }

    /// Rewords a node's finding about its lost quorum, if the other nodes show what has really happened.
    pub fn clarify(&self, node: &str, findings: &mut [Finding]) {
        let fact = match self.availability {
            Availability::Available => format!("{node} is cut off, and the cluster is running without this node"),
            Availability::Unavailable => "the cluster is stalled".to_owned(),
            Availability::Unknown => return,
        };
        for finding in findings {
            finding.message = finding.message.replace(STALLED_OR_CUT_OFF, &fact);
        }
    }
}

/// Returns the names of the nodes on whose sockets nothing listens. A node that merely hangs, or that this user may
/// not reach, could still be voting.
///
/// A development cluster names a socket `NAME.sock`, and the systemd instances use `NAME/raftbankd.sock`.
pub async fn stopped_nodes(silent_sockets: Vec<PathBuf>) -> Vec<String> {
    let mut names = Vec::new();
    for socket in silent_sockets {
        let error = UnixStream::connect(&socket).await.err().map(|error| error.kind());
        if matches!(error, Some(ErrorKind::NotFound | ErrorKind::ConnectionRefused)) {
            let stem = socket.file_stem().filter(|stem| *stem != "raftbankd");
            let name = stem.or_else(|| socket.parent()?.file_name());
            names.extend(name.map(|name| name.to_string_lossy().into_owned()));
        }
    }
    names
}

struct Evidence<'a> {
    nodes: &'a [NodeView],
    stopped: &'a [String],
    rows: Vec<Member>,
}

impl Evidence<'_> {
    fn statuses(&self) -> impl Iterator<Item = &StatusReply> {
        self.nodes.iter().map(|node| &node.status)
    }

    fn status_of(&self, name: &str) -> Option<&StatusReply> {
        self.statuses().find(|status| status.node == name)
    }

    /// Returns the newest working leader with its own status, or else with that of a node that follows it.
    fn led_node(&self) -> Option<(&str, &StatusReply)> {
        let claims = self.statuses().filter_map(|status| Some((status.leader.as_deref()?, status)));
        let credible = claims.filter(|(leader, status)| match self.status_of(leader).filter(|own| !is_fenced(own)) {
            _ if is_fenced(status) => false,
            Some(_) => status.node == *leader && self.working_voters(status) >= quorum(status),
            None => reaches(status, leader),
        });
        credible.max_by_key(|(_, status)| (status.term, !waits_for_leader(status), self.working_voters(status)))
    }

    /// Counts the voters that a node reaches, and that nothing else speaks against.
    fn working_voters(&self, status: &StatusReply) -> usize {
        voters(status).filter(|name| self.impairment(name, status).is_none()).count()
    }

    /// A member's own word comes first, because its peers take a while to notice that it has gone silent.
    fn impairment(&self, name: &str, seen_by: &StatusReply) -> Option<Impairment> {
        let row = self.rows.iter().find(|row| row.id == name);
        let own = self.status_of(name);
        let is_leaderless = own.is_some_and(|own| own.leader.is_none());
        let is_on_fork = own.is_some_and(|own| own.leader.is_none() && has_finding(own, "cluster.forked"));
        let is_campaigning =
            row.is_some_and(|row| row.role == NodeRole::Candidate.as_str() && row.term == Some(seen_by.term));
        let is_joining = seen_by.members.iter().any(|member| member.id == name && member.part == MemberPart::Joining);
        let is_silent = row.is_none_or(|row| row.role == UNREACHABLE);
        Some(match () {
            () if own.is_some_and(is_fenced) => Impairment::Fenced,
            () if is_on_fork || row.is_some_and(|row| row.role == FORKED) => Impairment::Forked,
            () if is_silent && self.stopped.iter().any(|stopped| stopped == name) => Impairment::Down,
            () if is_leaderless || is_campaigning || is_unlinked(seen_by, name) => Impairment::Leaderless,
            () if own.is_some() && !reaches(seen_by, name) => Impairment::Leaderless,
            () if !reaches(seen_by, name) => Impairment::Unreachable,
            () if is_joining => Impairment::Joining,
            () => return None,
        })
    }

    fn with_leader(&self, leader: &str, status: &StatusReply) -> Verdict {
        let voter_count = voters(status).count();
        let mut impaired = self.describe_impaired(status, "cut off");
        if has_finding(status, "cluster.commit") || has_finding(status, "cluster.disputed") {
            let explanation = format!("{leader} leads, but no quorum has accepted its latest block.{impaired}");
            return Verdict {
                availability: Availability::Unavailable,
                fault_tolerance: None,
                voters: voter_count,
                explanation,
            };
        }
        // Only the leader knows whether it commits.
        if status.node != leader && waits_for_leader(status) {
            let node = &status.node;
            let explanation =
                format!("{leader} leads, but requests through {node} are stalled.{impaired} Ask {leader}.");
            return Verdict { voters: voter_count, ..Verdict::unknown(explanation) };
        }
        // A stall is still reported for a while after its end, so it costs tolerance but proves no outage.
        let connected = voters(status).filter(|name| self.impairment(name, status).is_none());
        let stalled = Vec::from_iter(connected.filter(|name| self.status_of(name).is_some_and(is_stalled)));
        if !stalled.is_empty() {
            impaired += &sentence(&stalled, "stalled");
        }
        // The next failure may be the leader's, and then some follower must be able to gather a quorum.
        let others = voters(status).filter(|name| *name != leader && self.impairment(name, status).is_none());
        let successors = others.map(|name| self.working_voters(self.status_of(name).unwrap_or(status)));
        let working = self.working_voters(status).min(successors.max().unwrap_or(1));
        let tolerance = working.saturating_sub(stalled.len() + quorum(status));
        let outlook = match tolerance {
            0 if voter_count == 1 => "It is the only voter, so its failure would stop payments.".to_owned(),
            0 => "One more failure would stop payments.".to_owned(),
            _ if impaired.is_empty() => format!("{tolerance} of the {voter_count} voters can fail."),
            _ => format!("{} can fail.", counted(tolerance, "more voter")),
        };
        Verdict {
            availability: Availability::Available,
            fault_tolerance: Some(tolerance),
            voters: voter_count,
            explanation: format!("{leader} leads.{impaired} {outlook}"),
        }
    }

    fn without_leader(&self, status: &StatusReply) -> Verdict {
        let may_be_working = |name: &&str| match self.impairment(name, status) {
            Some(Impairment::Down | Impairment::Leaderless) => false,
            // The genuine member may be running elsewhere.
            Some(Impairment::Fenced) => true,
            _ => self.status_of(name).is_none(),
        };
        let voter_count = voters(status).count();
        let needed = quorum(status);
        let impaired = self.describe_impaired(status, "without a leader");
        if voters(status).filter(may_be_working).count() >= needed {
            let explanation =
                format!("no node that was asked knows a working leader.{impaired} Ask a member on another machine.");
            return Verdict { voters: voter_count, ..Verdict::unknown(explanation) };
        }
        let is_connected = |own: &StatusReply| {
            let is_running = |name: &&str| {
                !self.stopped.iter().any(|stopped| stopped == name)
                    && matches!(self.impairment(name, own), None | Some(Impairment::Leaderless))
            };
            voters(own).filter(|name| reaches(own, name)).filter(is_running).count() >= needed
        };
        let explanation = if self.statuses().any(is_connected) {
            format!("payments are waiting for the election of a leader.{impaired} If this lasts, run bankctl doctor.")
        } else {
            let voters = counted(voter_count, "voter");
            format!("payments have stopped, because a leader needs {needed} of {voters}.{impaired}")
        };
        Verdict { availability: Availability::Unavailable, fault_tolerance: None, voters: voter_count, explanation }
    }

    /// Returns a sentence for each kind of impairment, each after a space.
    fn describe_impaired(&self, status: &StatusReply, leaderless: &str) -> String {
        let names = status.members.iter().map(|member| member.id.as_str());
        let mut impaired = Vec::from_iter(names.filter_map(|name| Some((self.impairment(name, status)?, name))));
        impaired.sort_by_key(|(impairment, _)| *impairment);
        let mut text = String::new();
        for group in impaired.chunk_by(|one, other| one.0 == other.0) {
            let names = Vec::from_iter(group.iter().map(|(_, name)| *name));
            let state = match group[0].0 {
                Impairment::Down => "down",
                Impairment::Forked => "on a forked ledger",
                Impairment::Fenced => "fenced",
                Impairment::Leaderless => leaderless,
                Impairment::Unreachable => "unreachable",
                Impairment::Joining => "catching up and cannot vote yet",
            };
            text += &sentence(&names, state);
        }
        text
    }
}

fn sentence(names: &[&str], state: &str) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    format!(" {} {verb} {state}.", listed(names))
}

fn voters(status: &StatusReply) -> impl Iterator<Item = &str> {
    status.members.iter().filter(|member| member.part == MemberPart::Voter).map(|member| member.id.as_str())
}

fn quorum(status: &StatusReply) -> usize {
    voters(status).count() / 2 + 1
}

fn reaches(status: &StatusReply, name: &str) -> bool {
    status.members.iter().any(|member| member.id == name && member.reachable)
}

fn has_finding(status: &StatusReply, check: &str) -> bool {
    status.findings.iter().any(|finding| finding.check == check)
}

fn waits_for_leader(status: &StatusReply) -> bool {
    has_finding(status, "cluster.answers") || has_finding(status, "cluster.denied")
}

/// Whether a node says that it stores no new blocks, although it may be well connected.
fn is_stalled(status: &StatusReply) -> bool {
    let mut problems = status.findings.iter().filter(|finding| finding.level == Level::Problem);
    problems.any(|finding| ["disk.sync", "cluster.behind", "cluster.denied"].contains(&finding.check.as_str()))
}

fn is_fenced(status: &StatusReply) -> bool {
    has_finding(status, "node.copy")
}

#[cfg(test)]
mod tests;
