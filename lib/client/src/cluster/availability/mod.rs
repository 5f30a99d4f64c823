//! Whether the cluster takes payments, and how many more failures it survives, judged from the nodes that were asked.
//!
//! `bankctl status`, `bankctl doctor`, the Cluster page and the metrics all show this verdict. It counts the members
//! that the leader reports as working. A member's own word can only lower that count, because the member knows of its
//! trouble a moment before the leader does.

mod estimate;

use std::io::ErrorKind;
use std::path::PathBuf;

use raftbank_api::member_health::{Condition, LAG_MS_MAX, LeaderReport, MemberHealth, largest_connected_group};
use raftbank_api::{Finding, Level, MemberPart, STALLED_OR_CUT_OFF, StatusReply};
use tokio::net::UnixStream;

use self::estimate::estimate;
use crate::members::{self, FORKED, Member, UNREACHABLE};
use crate::words::{counted, listed};

/// A verdict names at most this many voters that miss another.
const BROKEN_LINKS_SHOWN: usize = 4;

/// Follows a reassuring estimate.
const ESTIMATE_CAVEAT: &str = " This is only an estimate, because the leader's report is missing. Run bankctl doctor \
                               on every voter before you stop one.";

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
    /// How many more failures of voters or relays the cluster would survive; `None` unless it is available.
    pub fault_tolerance: Option<usize>,
    /// How many more voters can fail. It is higher than `fault_tolerance` if a few relays that run apart from the
    /// voters are the weaker part.
    pub spare_voters: Option<usize>,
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
    OutOfSpace,
    Stalled,
    Behind,
    Joining,
}

impl Verdict {
    /// Judges the responses of one cluster's nodes. `stopped` comes from [`stopped_nodes`].
    pub fn of(nodes: &[StatusReply], stopped: &[String]) -> Self {
        let evidence = Evidence { nodes, stopped, rows: members::merge(nodes) };
        match (evidence.led_node(), members::newest(nodes)) {
            (Some(node), _) => evidence.with_leader(node),
            (None, Some(newest)) => evidence.without_leader(newest),
            (None, None) => Self::unknown("no node responds."),
        }
    }

    /// A verdict of [`Availability::Unknown`].
    pub fn unknown(explanation: impl Into<String>) -> Self {
        Self { explanation: explanation.into(), ..Self::default() }
    }

    fn unavailable(voters: usize, explanation: String) -> Self {
        Self { availability: Availability::Unavailable, voters, explanation, ..Self::default() }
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
    nodes: &'a [StatusReply],
    stopped: &'a [String],
    rows: Vec<Member>,
}

impl Evidence<'_> {
    fn status_of(&self, name: &str) -> Option<&StatusReply> {
        self.nodes.iter().find(|status| status.node == name)
    }

    fn report_of(&self, node: &StatusReply) -> LeaderReport {
        node.consensus.report.clone().unwrap_or_else(|| estimate(node, self.nodes, &self.rows))
    }

    /// Returns the newest leader that has a quorum, or else a node that follows it.
    fn led_node(&self) -> Option<&StatusReply> {
        let credible = self.nodes.iter().filter(|node| self.has_credible_leader(node));
        credible.max_by_key(|node| {
            let reported_ms = node.consensus.report.as_ref().map(|report| report.time_ms);
            (node.term, reported_ms, !waits_for_leader(node), self.connected_voters(&self.report_of(node)))
        })
    }

    fn has_credible_leader(&self, node: &StatusReply) -> bool {
        let status = &node;
        let Some(leader) = status.leader.as_deref() else { return false };
        if is_fenced(status) {
            return false;
        }
        if self.status_of(leader).is_none_or(is_fenced) {
            return reaches(status, leader);
        }
        let report = self.report_of(node);
        status.node == leader && self.connected_voters(&report) >= report.quorum()
    }

    /// Counts the voters that follow the leader, whether or not they keep up.
    fn connected_voters(&self, report: &LeaderReport) -> usize {
        let impairments = report.voters().map(|voter| self.impairment(voter));
        impairments
            .filter(|it| matches!(it, None | Some(Impairment::OutOfSpace | Impairment::Stalled | Impairment::Behind)))
            .count()
    }

    fn impairment(&self, member: &MemberHealth) -> Option<Impairment> {
        let role = self.rows.iter().find(|row| row.id == member.name).map_or(UNREACHABLE, |row| row.role);
        let own = self.status_of(&member.name);
        let is_leaderless = own.is_some_and(|own| own.leader.is_none());
        let is_on_fork = is_leaderless && own.is_some_and(|own| has_finding(own, "cluster.forked"));
        let is_joining = member.part == MemberPart::Joining;
        // The leader's heartbeats queue behind the records of a member that is far behind, so it may doubt its leader.
        let is_far_behind =
            matches!(member.condition, Condition::Behind | Condition::OutOfSpace) && member.lag_ms >= LAG_MS_MAX;
        Some(match member.condition {
            _ if own.is_some_and(is_fenced) => Impairment::Fenced,
            _ if is_on_fork || role == FORKED => Impairment::Forked,
            _ if role == UNREACHABLE && self.stopped.contains(&member.name) => Impairment::Down,
            _ if is_leaderless && !is_far_behind => Impairment::Leaderless,
            Condition::Forked => Impairment::Forked,
            Condition::CutOff => Impairment::Leaderless,
            Condition::Unreachable if own.is_some() => Impairment::Leaderless,
            Condition::Unreachable => Impairment::Unreachable,
            Condition::OutOfSpace => Impairment::OutOfSpace,
            _ if own.is_some_and(is_out_of_space) => Impairment::OutOfSpace,
            _ if is_joining => Impairment::Joining,
            _ if own.is_some_and(is_stalled) => Impairment::Stalled,
            Condition::Working => return None,
            _ => Impairment::Behind,
        })
    }

    fn with_leader(&self, node: &StatusReply) -> Verdict {
        let report = self.report_of(node);
        let leader = &report.leader;
        let voters = report.voters().count();
        let mut impaired = self.describe_impaired(&report, "cut off");
        if report.is_stalled {
            let explanation = format!("{leader} leads, but no quorum has accepted its latest block.{impaired}");
            return Verdict::unavailable(voters, explanation);
        }
        // Only the leader knows whether it commits.
        if node.consensus.report.is_none() && node.node != *leader && waits_for_leader(node) {
            let node = &node.node;
            let explanation =
                format!("{leader} leads, but requests through {node} are stalled.{impaired} Ask {leader}.");
            return Verdict { voters, ..Verdict::unknown(explanation) };
        }
        // The next failure may be the leader's, so a voter counts only if it also reaches the other voters.
        let working: Vec<_> = report.voters().filter(|voter| self.impairment(voter).is_none()).collect();
        let mut tolerance = largest_connected_group(&working).saturating_sub(report.quorum());
        impaired += &describe_broken_links(&working);
        if voters > 1
            && let Some((spare, why)) = spare_relays(&report)
        {
            if spare < tolerance || report.relays_working < report.relays_listed {
                impaired += &why;
            }
            tolerance = tolerance.min(spare);
        }
        let is_full = |voter| self.impairment(voter) == Some(Impairment::OutOfSpace);
        let needs_full_voter = working.len() < report.quorum() && report.voters().any(is_full);
        let mut outlook = match tolerance {
            _ if needs_full_voter => "Payments can stop at any moment.".to_owned(),
            0 if voters == 1 => "It is the only voter, so its failure would stop payments.".to_owned(),
            // Missing links leave it to chance whether an election succeeds.
            0 if working.len() > report.quorum() && spare_relays(&report).is_none_or(|(spare, _)| spare > 0) => {
                "One more failure could stop payments.".to_owned()
            }
            0 => "One more failure would stop payments.".to_owned(),
            _ if impaired.is_empty() => format!("{tolerance} of the {voters} voters can fail."),
            _ => format!("{} can fail.", counted(tolerance, "more voter")),
        };
        let spare_voters = tolerance;
        // A single voter needs no relay, and an estimate may know of none.
        if voters > 1 && (1..=spare_voters).contains(&(report.relays_working as usize)) {
            tolerance = report.relays_working as usize - 1;
            outlook += &describe_weak_relays(report.relays_working);
        }
        if spare_voters > 0 && node.consensus.report.is_none() {
            outlook += ESTIMATE_CAVEAT;
        }
        Verdict {
            availability: Availability::Available,
            fault_tolerance: Some(tolerance),
            spare_voters: Some(spare_voters),
            voters,
            explanation: format!("{leader} leads.{impaired} {outlook}"),
        }
    }

    fn without_leader(&self, newest: &StatusReply) -> Verdict {
        let report = estimate(newest, self.nodes, &self.rows);
        let may_be_working = |voter: &&MemberHealth| match self.impairment(voter) {
            Some(Impairment::Down | Impairment::Leaderless) => false,
            // The genuine member may be running elsewhere.
            Some(Impairment::Fenced) => true,
            _ => self.status_of(&voter.name).is_none(),
        };
        let voters = report.voters().count();
        let needed = report.quorum();
        let has_relay = |node: &StatusReply| node.relays.iter().any(|relay| relay.connected);
        let lacks_relays = voters > 1 && self.nodes.iter().all(|node| !node.relays.is_empty() && !has_relay(node));
        let leaderless = if lacks_relays { "not connected to any relay" } else { "without a leader" };
        let impaired = self.describe_impaired(&report, leaderless);
        if report.voters().filter(may_be_working).count() >= needed {
            let explanation =
                format!("no node that was asked knows a working leader.{impaired} Ask a member on another machine.");
            return Verdict { voters, ..Verdict::unknown(explanation) };
        }
        let explanation = if lacks_relays {
            format!("payments have stopped, because the nodes talk only through relays.{impaired}")
        } else if self.nodes.iter().any(|node| self.electors(node) >= needed) {
            format!("payments are waiting for the election of a leader.{impaired} If this lasts, run bankctl doctor.")
        } else {
            format!("payments have stopped, because a leader needs {needed} of {}.{impaired}", counted(voters, "voter"))
        };
        Verdict::unavailable(voters, explanation)
    }

    /// Counts the voters that a node reaches, and that could take part in an election.
    fn electors(&self, status: &StatusReply) -> usize {
        let can_vote = |voter: &&MemberHealth| {
            reaches(status, &voter.name)
                && !self.stopped.contains(&voter.name)
                && matches!(
                    self.impairment(voter),
                    None | Some(Impairment::Leaderless | Impairment::OutOfSpace | Impairment::Stalled)
                )
        };
        estimate(status, self.nodes, &self.rows).voters().filter(can_vote).count()
    }

    /// Returns a sentence for each kind of impairment, each after a space.
    fn describe_impaired(&self, report: &LeaderReport, leaderless: &str) -> String {
        let impaired =
            report.members.iter().filter_map(|member| Some((self.impairment(member)?, member.name.as_str())));
        let mut impaired: Vec<_> = impaired.collect();
        impaired.sort_by_key(|(impairment, _)| *impairment);
        let mut text = String::new();
        for group in impaired.chunk_by(|one, other| one.0 == other.0) {
            let names: Vec<_> = group.iter().map(|(_, name)| *name).collect();
            let state = match group[0].0 {
                Impairment::Down => "down",
                Impairment::Forked => "on a forked ledger",
                Impairment::Fenced => "fenced",
                Impairment::Leaderless => leaderless,
                Impairment::Unreachable => "unreachable",
                Impairment::OutOfSpace => "out of disk space",
                Impairment::Stalled => "stalled",
                Impairment::Behind => "behind",
                Impairment::Joining => "catching up and cannot vote yet",
            };
            text += &sentence(&names, state);
        }
        text
    }
}

/// If relays are down or would fail together with voters, they limit how many voters can fail. It then
/// returns that number and a sentence about it, after a space.
fn spare_relays(report: &LeaderReport) -> Option<(usize, String)> {
    let LeaderReport { relays_listed: listed, relays_working: working, .. } = *report;
    let why = match working {
        0 => return None,
        1 if listed > 1 => format!(" Only 1 of the {listed} relays works."),
        _ if listed > working => format!(" Only {working} of the {listed} relays work."),
        _ if !report.are_relays_on_voters => return None,
        1 => " The only relay runs on a voter's machine.".to_owned(),
        _ => format!(" There are only {working} relays, each on a voter's machine."),
    };
    Some((working as usize - 1, why))
}

/// Says that fewer relays than voters can fail, after a space.
fn describe_weak_relays(relays: u32) -> String {
    let all = match relays {
        1 => "the only relay".to_owned(),
        2 => "both relays".to_owned(),
        _ => format!("all {relays} relays"),
    };
    format!(" Losing {all} would stop payments.")
}

/// Names the first few links that are missing among these voters, each after a space.
fn describe_broken_links(voters: &[&MemberHealth]) -> String {
    let mut sentences = Vec::new();
    for receiver in voters {
        let senders = voters.iter().filter(|sender| !receiver.hears(sender));
        let names: Vec<_> = senders.map(|sender| sender.name.as_str()).collect();
        if !names.is_empty() {
            sentences.push(format!(" {} does not hear {}.", receiver.name, listed(&names)));
        }
    }
    sentences.truncate(BROKEN_LINKS_SHOWN);
    sentences.concat()
}

fn sentence(names: &[&str], state: &str) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    format!(" {} {verb} {state}.", listed(names))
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

fn is_out_of_space(status: &StatusReply) -> bool {
    status.findings.iter().any(|finding| finding.check == "disk.space" && finding.level == Level::Problem)
}

fn is_fenced(status: &StatusReply) -> bool {
    has_finding(status, "node.copy")
}

#[cfg(test)]
mod tests;
