//! The cluster's relay list on one node: which list holds, and which relays the node dials and trusts.
//!
//! Consensus needs a relay, so members exchange the list beside the chain, and no change needs a leader or a quorum.
//! The daemon and the simulator each run a [`RelayPolicy`] next to the [`Node`], and perform its [`RelayAction`]s.
//!
//! Until a list is set, members share those of their configured addresses that have worked.
//!
//! # Rules
//!
//! 1. The greatest list wins. A node reports a list, which acknowledges it, only once it is on disk.
//! 2. A list that a quorum has stored is confirmed, which lifts it above those that were set without one meanwhile.
//! 3. A relay is *current* if it is listed and not on a former member's machine. Any other is given up once every member
//!    has stored the list and one current relay serves them all, unless an operator has configured its address.
//! 4. Only current relays may inject faults.

mod address;
mod known;
mod moves;
#[cfg(test)]
mod tests;
mod view;

use raftbank_api::relay_list::{LinkState, ListedRelay, OldRelay, RELAYS_CHANGED, RelayList, RelayReport, RelaysReply};
use raftbank_api::{ApiError, FailKind, Finding, Level, RelayConnection};

pub use self::known::{Configured, Known, Origin};
use self::view::{Member, View};
use crate::node::Node;

/// The interval for noticing what causes no event, such as a silent peer, and for retrying a failed write.
const REVIEW_EVERY_MS: u64 = 1_000;
/// Members reach a new or restarted relay within this time, so nothing shorter is warned about.
const GRACE_MS: u64 = 3_000;

/// What the runtime has to do, in order.
#[derive(Debug)]
pub enum RelayAction {
    /// Start a link, which keeps reconnecting.
    Dial(String),
    /// End a link.
    Close(String),
    /// Set how a link is treated.
    Mark {
        /// The link.
        address: String,
        /// Whether `status`, the metrics and the log mention it.
        is_shown: bool,
        /// Whether its relay's faults are passed on to the other relays.
        is_trusted: bool,
    },
    /// Sync this to disk, and then call [`RelayPolicy::written`].
    Store(Known),
    /// Give this to the node, as [`LinkChange::Report`](crate::LinkChange::Report).
    Report(RelayReport),
    /// Log a line.
    Log(String),
}

/// One node's decisions about relays. All times are monotonic.
#[derive(Debug, Default)]
pub struct RelayPolicy {
    configured: Vec<Configured>,
    known: Known,
    /// What is on disk.
    stored: Known,
    writing: Option<Known>,
    /// Why and when the last write failed.
    write_failure: Option<(String, u64)>,
    /// See [`View::aliases`].
    aliases: Vec<LinkState>,
    /// The last report that the node was given.
    report: RelayReport,
    reply: RelaysReply,
    /// The findings `relay.moving` and `relay.redundancy`, and when each began.
    moving: Option<(Finding, u64)>,
    shortage: Option<(Finding, u64)>,
    /// The time of the last review, and the versions of the reports and members that it saw. `None` if one is due.
    reviewed: Option<(u64, (u64, u64))>,
    actions: Vec<RelayAction>,
}

impl RelayPolicy {
    /// The first [`RelayPolicy::review`] starts the links.
    pub fn new(configured: Vec<Configured>, stored: Known) -> Self {
        Self { configured, known: stored.clone(), stored, ..Self::default() }
    }

    /// Notes a change on a link. After a lost connection, the other routes to its relay are dialled again.
    pub fn link_changed(&mut self, is_lost: bool) {
        self.reviewed = None;
        if is_lost {
            self.aliases.clear();
        }
    }

    /// Whether [`RelayPolicy::review`] has to be called.
    pub fn is_due(&self, node: &Node, now_ms: u64) -> bool {
        self.reviewed.is_none_or(|(at_ms, seen)| seen != versions(node) || now_ms >= at_ms + REVIEW_EVERY_MS)
    }

    /// Brings the list, its file and the links up to date.
    pub fn review(&mut self, node: &Node, mut links: Vec<LinkState>, now_ms: u64) -> Vec<RelayAction> {
        self.reviewed = Some((now_ms, versions(node)));
        let before = self.report.clone();
        let members = members(node, &before);
        if let Some(list) = self.view(&members, &links).greater_list() {
            self.adopt(list.clone());
        }
        self.known = self.view(&members, &links).learn();
        self.known = self.view(&members, &links).give_up();
        self.store(now_ms);
        self.update_links(&members, &mut links);
        self.publish(node, &members, &links, now_ms);
        std::mem::take(&mut self.actions)
    }

    /// Reports the end of a [`RelayAction::Store`]. A failed one is repeated.
    pub fn written(&mut self, result: Result<(), String>, now_ms: u64) {
        let written = self.writing.take();
        if let Some(known) = written
            && result.is_ok()
        {
            self.stored = known;
            self.reviewed = None;
        }
        self.write_failure = result.err().map(|why| (why, now_ms));
    }

    /// Whether the last write has failed.
    pub fn is_unwritable(&self) -> bool {
        self.write_failure.is_some()
    }

    /// The list, as clients see it.
    pub fn reply(&self) -> &RelaysReply {
        &self.reply
    }

    /// The relays from before a recovery. The list only grows.
    pub fn old_relays(&self) -> &[OldRelay] {
        &self.known.old_relays
    }

    /// Replaces the list of this version.
    ///
    /// # Errors
    /// The new list is invalid, or the node has another version by now.
    pub fn set(&mut self, version: u64, relays: Vec<ListedRelay>, node: &Node) -> Result<RelaysReply, ApiError> {
        view::check(&relays).map_err(|why| ApiError::new(FailKind::Usage, "bad_relay", why))?;
        if version != self.known.list.version {
            return Err(ApiError::new(FailKind::Refused, RELAYS_CHANGED, "the relay list was changed meanwhile"));
        }
        let list = RelayList { version: crate::rules::edited_list_version(version), relays };
        self.adopt(list.clone());
        self.reply.list = list;
        self.reply.behind = node.members().iter().map(|(_, member)| member.name.to_string()).collect();
        Ok(self.reply.clone())
    }

    /// The findings `relay.list`, `relay.moving` and `relay.redundancy`.
    pub fn findings(&self, now_ms: u64) -> Vec<Finding> {
        let unstored = self.write_failure.iter().map(|(why, _)| {
            Finding::problem("relay.list", why.clone(), "check the free space and the owner of the data directory")
        });
        let has_lasted = |since_ms: u64| now_ms >= since_ms + GRACE_MS;
        // Never withheld, because `bankctl` takes its absence for the end of a move.
        let moving = self.moving.iter().map(|(finding, since_ms)| Finding {
            level: if has_lasted(*since_ms) { finding.level } else { Level::Note },
            ..finding.clone()
        });
        let shortage = self.shortage.iter().filter(|(_, since_ms)| has_lasted(*since_ms));
        unstored.chain(moving).chain(shortage.map(|(finding, _)| finding.clone())).collect()
    }

    fn view<'a>(&'a self, members: &'a [Member<'a>], links: &'a [LinkState]) -> View<'a> {
        View { configured: &self.configured, known: &self.known, members, links, aliases: &self.aliases }
    }

    fn adopt(&mut self, list: RelayList) {
        let is_changed = list.relays != self.known.list.relays;
        if is_changed {
            let addresses: Vec<&str> = list.relays.iter().map(|relay| relay.address.as_str()).collect();
            self.actions.push(RelayAction::Log(format!("the cluster's relays are {}", addresses.join(", "))));
        }
        let is_up = |address: &str| self.report.routes.iter().any(|route| route.address == address && route.is_up);
        self.known.adopt(list, &self.configured, is_up);
        self.link_changed(is_changed);
    }

    fn store(&mut self, now_ms: u64) {
        let is_due = match &self.write_failure {
            Some((_, at_ms)) => now_ms >= at_ms + REVIEW_EVERY_MS,
            None => self.known != self.stored,
        };
        if is_due && self.writing.is_none() {
            self.writing = Some(self.known.clone());
            self.actions.push(RelayAction::Store(self.known.clone()));
        }
    }

    fn update_links(&mut self, members: &[Member<'_>], links: &mut Vec<LinkState>) {
        let before = std::mem::take(links);
        for link in &before {
            let view = self.view(members, &before);
            let address = link.address();
            let why = if !view.keeps(link) {
                self.link_changed(true);
                "is no longer needed"
            } else if view.is_alias(link) {
                self.aliases.push(link.clone());
                "is already connected by another route"
            } else {
                links.push(link.clone());
                continue;
            };
            self.actions.push(RelayAction::Log(format!("the relay at {address} {why}")));
            self.actions.push(RelayAction::Close(address.to_owned()));
        }
        for address in self.known.dialled(&self.configured) {
            if !links.iter().chain(&self.aliases).any(|link| link.address() == address) {
                let connection = RelayConnection { address: address.to_owned(), ..RelayConnection::default() };
                links.push(LinkState { connection, ..LinkState::default() });
                self.actions.push(RelayAction::Dial(address.to_owned()));
            }
        }
    }

    /// Updates what the links, the clients and the peers are told.
    fn publish(&mut self, node: &Node, members: &[Member<'_>], links: &[LinkState], now_ms: u64) {
        let view = View { configured: &self.configured, known: &self.known, members, links, aliases: &self.aliases };
        self.actions.extend(links.iter().map(|link| RelayAction::Mark {
            address: link.address().to_owned(),
            is_shown: view.shows(link),
            is_trusted: view.trusts(link.address()),
        }));
        let list = view.list();
        let up = list.relays.iter().map(|relay| relay.address.clone()).filter(|address| view.is_up(address)).collect();
        let is_member = |number: u16| node.members().get(number).is_some();
        let behind = members.iter().filter(|member| is_member(member.number) && !view.has_list(member));
        self.reply = RelaysReply { list, up, behind: behind.map(|member| member.name.to_owned()).collect() };

        for (lasting, found) in [(&mut self.moving, view.moving()), (&mut self.shortage, view.redundancy())] {
            let since_ms = lasting.as_ref().map_or(now_ms, |(_, since_ms)| *since_ms);
            // The cluster's relays are not for a removed node to mend.
            *lasting = found.filter(|_| is_member(node.cx.id().0)).map(|finding| (finding, since_ms));
        }
        let list = crate::rules::reported_list(&self.stored.list, &self.known.list).clone();
        let report = RelayReport { list, routes: view.routes(), old_relays: self.known.old_relays.clone() };
        if report != self.report {
            // This node's own report is an input of the review too.
            self.reviewed = None;
            self.report = report.clone();
            self.actions.push(RelayAction::Report(report));
        }
    }
}

fn versions(node: &Node) -> (u64, u64) {
    (node.relay_reports_version(), node.others_version())
}

/// Everyone who needs a relay: also a member that is being added, and a removed voter that has yet to sign.
fn members<'a>(node: &'a Node, own_report: &'a RelayReport) -> Vec<Member<'a>> {
    let members = node.cx.contacts().iter().map(|(&id, member)| Member {
        name: member.name.as_str(),
        number: id.0,
        is_own: id == node.cx.id(),
        votes: node.cx.is_voter(id),
        is_reachable: node.is_reachable(id),
        report: if id == node.cx.id() { Some(own_report) } else { node.relay_report(id) },
    });
    members.collect()
}
