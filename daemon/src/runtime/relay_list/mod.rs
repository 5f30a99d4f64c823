//! The cluster's relay list on this node: learns it from the members, stores it, and keeps the links in step with it.
//!
//! # Invariants
//!
//! - The configured addresses are always dialled, unless their relay is connected by another route.
//! - A list is reported to peers, which acknowledges it, only once it is on disk.
//! - No change needs a leader or a quorum.

mod file;
#[cfg(test)]
mod tests;
mod view;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raftbank_api::relay_list::{
    LISTED_MAX, ListedRelay, PORTABLE_MAX, RELAYS_CHANGED, RelayList, RelayReport, RelaysReply,
};
use raftbank_api::route::RelayListRequest;
use raftbank_api::{ApiError, FailKind, Finding, NodeReply, RelayConnection};
use raftbank_consensus::NodeId;
use raftbank_ledger::MemberRole;
use raftbank_node::{LinkChange, Node};
use raftbank_os::time::now_ms;
use raftbank_wire::inquiry::{Inquiry, Verdict};
use raftbank_wire::link::LinkConfig;
use raftbank_wire::paths::{LinkState, Paths};
use raftbank_wire::server::Responder;
use tokio::sync::Semaphore;

use self::file::Known;
use self::view::{ALREADY_CONNECTED, Member, View};
use super::relays::{connections, roster, shortened};
use crate::data_dir::RELAYS_NAME;

/// The interval for noticing what causes no event, such as a silent peer, and for retrying a failed write.
const REVIEW_EVERY: Duration = Duration::from_secs(1);
/// Members reconnect to a restarted relay within this time, so a shorter shortage is not reported.
const GRACE: Duration = Duration::from_secs(3);
/// Concurrent `ProbeRelays` requests.
const PROBES_MAX: usize = 4;

/// The relays of a running node.
pub struct Relays {
    own: NodeId,
    configured: Vec<String>,
    /// The settings of every link, apart from its address and keys.
    template: LinkConfig,
    path: PathBuf,
    known: Known,
    /// The content of the file.
    stored: Known,
    writing: Option<JoinHandle<io::Result<Known>>>,
    /// Why and when the last write failed.
    write_failure: Option<(String, Instant)>,
    /// See [`View::aliases`].
    aliases: Vec<LinkState>,
    /// The last report and connections that the node was given.
    report: RelayReport,
    shown: Vec<RelayConnection>,
    reply: RelaysReply,
    /// The finding `relay.redundancy`, and when it began.
    shortage: Option<(Finding, Instant)>,
    /// The time of the last review, and the versions of the reports and members that it saw. `None` if one is due.
    reviewed: Option<(Instant, (u64, u64))>,
    probes: Arc<Semaphore>,
}

impl Relays {
    /// Reads the stored list. The first [`Relays::review`] starts the links.
    pub fn open(own: NodeId, configured: Vec<String>, template: LinkConfig, data_dir: &Path) -> Self {
        let path = data_dir.join(RELAYS_NAME);
        let known = file::read(&path);
        Self {
            own,
            configured,
            template,
            path,
            stored: known.clone(),
            known,
            writing: None,
            write_failure: None,
            aliases: Vec::new(),
            report: RelayReport::default(),
            shown: Vec::new(),
            reply: RelaysReply::default(),
            shortage: None,
            reviewed: None,
            probes: Arc::new(Semaphore::new(PROBES_MAX)),
        }
    }

    /// Notes a change on a link. After a lost connection, the other routes to its relay are dialled again.
    pub fn link_changed(&mut self, is_lost: bool) {
        self.reviewed = None;
        if is_lost {
            self.aliases.clear();
        }
    }

    /// Brings the list, its file and the links up to date. Returns what the node must be told.
    pub fn review(&mut self, node: &Node, paths: &mut Paths, now: Instant) -> Vec<LinkChange> {
        self.finish_write(now);
        let versions = (node.relay_reports_version(), node.others_version());
        if self.reviewed.is_some_and(|(at, seen)| seen == versions && now < at + REVIEW_EVERY) {
            return Vec::new();
        }
        self.reviewed = Some((now, versions));
        let lists = node.others().filter_map(|(id, _)| node.relay_report(id)).map(|report| &report.list);
        let newest = lists.filter(|list| list.version > 0 && view::check(&list.relays).is_ok()).max();
        if let Some(list) = newest.filter(|list| **list > self.known.list) {
            self.adopt(list.clone());
        }
        let before = self.report.clone();
        let members = members(node, self.own, &before);
        self.known = self.view(&members, &[]).learn();
        self.start_write(now);
        self.update_links(node, &members, paths);

        let links = paths.states();
        let view = self.view(&members, &links);
        links.iter().for_each(|link| paths.set_shown(link.address(), view.shows(link)));
        let (list, routes, shortage) = (view.list(), view.routes(), view.redundancy());
        let up = list.relays.iter().map(|relay| relay.address.clone()).filter(|address| view.is_up(address)).collect();
        let behind = members.iter().filter(|member| member.report.is_none_or(|report| report.list != self.known.list));
        self.reply = RelaysReply { list, up, behind: behind.map(|member| member.name.to_owned()).collect() };
        self.report = RelayReport { list: self.stored.list.clone(), routes };
        self.shortage = shortage.map(|finding| (finding, self.shortage.as_ref().map_or(now, |(_, since)| *since)));

        let mut changes = Vec::new();
        let shown_before = std::mem::replace(&mut self.shown, connections(paths));
        if self.shown != shown_before {
            // A link retries forever, so each reason is logged once.
            for relay in self.shown.iter().filter(|relay| !relay.connected && !shown_before.contains(relay)) {
                if let Some(why) = &relay.refused {
                    tracing::warn!("the relay at {} rejected this node: {why}", relay.address);
                }
            }
            changes.push(LinkChange::Relays(self.shown.clone()));
        }
        if self.report != before {
            // This node's own report is an input of the review too.
            self.reviewed = None;
            changes.push(LinkChange::Report(self.report.clone()));
        }
        changes
    }

    /// Serves a client.
    pub fn serve(&mut self, request: RelayListRequest, responder: Responder<NodeReply>, node: &Node) {
        let reply = match request {
            RelayListRequest::Get => Ok(self.reply.clone()),
            RelayListRequest::Set { version, relays } => self.set(version, relays, node),
            RelayListRequest::Probe(addresses) => return self.probe(addresses, responder, node),
        };
        responder.finish(&reply.map_or_else(NodeReply::from, NodeReply::Relays));
    }

    /// The addresses for a join file, working ones first. The new member learns the rest.
    pub fn for_joining(&self) -> Vec<String> {
        let mut addresses: Vec<String> = self.reply.list.relays.iter().map(|relay| relay.address.clone()).collect();
        addresses.sort_by_key(|address| !self.reply.up.contains(address));
        addresses.truncate(PORTABLE_MAX);
        addresses
    }

    /// The findings `relay.list` and `relay.redundancy`.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        let unstored = self.write_failure.iter().map(|(why, _)| {
            Finding::problem("relay.list", why.clone(), "check the free space and the owner of the data directory")
        });
        let shortage = self.shortage.iter().filter(|(_, since)| since.elapsed() >= GRACE);
        unstored.chain(shortage.map(|(finding, _)| finding.clone()))
    }

    fn view<'a>(&'a self, members: &'a [Member<'a>], links: &'a [LinkState]) -> View<'a> {
        View { configured: &self.configured, known: &self.known, members, links, aliases: &self.aliases }
    }

    fn update_links(&mut self, node: &Node, members: &[Member<'_>], paths: &mut Paths) {
        let links = paths.states();
        for link in &links {
            let view = self.view(members, &links);
            if !view.keeps(link) {
                paths.remove(link.address());
                self.link_changed(true);
            } else if view.is_alias(link) {
                tracing::info!("the relay at {} is already connected by another route", link.address());
                paths.remove(link.address());
                self.aliases.push(link.clone());
            }
        }
        let links = paths.states();
        for address in self.view(members, &links).dialled() {
            if !links.iter().chain(&self.aliases).any(|link| link.address() == address) {
                let (address, keys) = (address.to_owned(), node.decryption_keys());
                paths.add(LinkConfig { address, keys, ..self.template.clone() });
            }
        }
    }

    fn set(&mut self, version: u64, relays: Vec<ListedRelay>, node: &Node) -> Result<RelaysReply, ApiError> {
        view::check(&relays).map_err(|why| ApiError::new(FailKind::Usage, "bad_relay", why))?;
        if version != self.known.list.version {
            return Err(ApiError::new(FailKind::Refused, RELAYS_CHANGED, "the relay list was changed meanwhile"));
        }
        // The clock lets a node that has missed changes overrule them.
        self.adopt(RelayList { version: version.saturating_add(1).max(now_ms()), relays });
        self.reply.list = self.known.list.clone();
        self.reply.behind = node.members().iter().map(|(_, member)| member.name.to_string()).collect();
        Ok(self.reply.clone())
    }

    fn adopt(&mut self, list: RelayList) {
        let addresses: Vec<&str> = list.relays.iter().map(|relay| relay.address.as_str()).collect();
        tracing::info!(version = list.version, "the cluster's relays are {}", addresses.join(", "));
        self.known.adopt(list);
        self.link_changed(true);
    }

    fn start_write(&mut self, now: Instant) {
        let has_just_failed = self.write_failure.as_ref().is_some_and(|(_, at)| now < *at + REVIEW_EVERY);
        let is_current = self.known == self.stored && self.write_failure.is_none();
        if is_current || has_just_failed || self.writing.is_some() {
            return;
        }
        let (path, known) = (self.path.clone(), self.known.clone());
        match thread::Builder::new().name("relays".into()).spawn(move || file::write(&path, &known).map(|()| known)) {
            Ok(writing) => self.writing = Some(writing),
            Err(error) => self.write_failed(&error, now),
        }
    }

    fn finish_write(&mut self, now: Instant) {
        let Some(writing) = self.writing.take_if(|writing| writing.is_finished()) else { return };
        match writing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
            Ok(stored) => (self.stored, self.write_failure, self.reviewed) = (stored, None, None),
            Err(error) => self.write_failed(&error, now),
        }
    }

    fn write_failed(&mut self, error: &io::Error, now: Instant) {
        let why = format!("cannot store the relay list in {}: {error}", self.path.display());
        if self.write_failure.is_none() {
            tracing::warn!("{why}; retrying");
        }
        self.write_failure = Some((why, now));
    }

    /// Asks each address whether it would admit this node. An inquiry changes nothing at the relay.
    fn probe(&self, addresses: Vec<String>, responder: Responder<NodeReply>, node: &Node) {
        let member = roster(node.members()).members.into_iter().find(|member| member.number == self.own.0);
        let admitted = match (member, Arc::clone(&self.probes).try_acquire_owned()) {
            _ if addresses.len() > LISTED_MAX => Err((FailKind::Usage, "bad_relay", "too many relays")),
            (None, _) => Err((FailKind::Refused, "unknown_member", "this node was removed; run this on a member")),
            (_, Err(_)) => Err((FailKind::NotExecuted, "overloaded", "other relays are being probed; try again")),
            (Some(member), Ok(permit)) => Ok((member, permit)),
        };
        let (member, permit) = match admitted {
            Ok(admitted) => admitted,
            Err((kind, code, message)) => {
                responder.finish(&ApiError::new(kind, code, message).into());
                return;
            }
        };
        let inquiry = Inquiry {
            cluster_id: node.cluster().0,
            member,
            key: node.decryption_keys().first().copied().unwrap_or_default(),
            secret: self.template.secret.clone(),
            software: concat!("raftbankd/", env!("CARGO_PKG_VERSION")).to_owned(),
        };
        let asked = Vec::from_iter(addresses.into_iter().map(|address| tokio::spawn(ask(inquiry.clone(), address))));
        tokio::spawn(async move {
            let mut problems = Vec::new();
            for answer in asked {
                problems.push(answer.await.unwrap_or_else(|error| Some(error.to_string())));
            }
            drop(permit);
            responder.finish(&NodeReply::RelaysProbed { problems });
        });
    }
}

async fn ask(inquiry: Inquiry, address: String) -> Option<String> {
    match inquiry.ask(&address).await {
        Verdict::Unknown | Verdict::KnownBy(_) => None,
        Verdict::Refused(why) if why.contains(ALREADY_CONNECTED) => None,
        Verdict::Refused(why) | Verdict::Unreachable(why) => Some(shortened(&why)),
    }
}

fn members<'a>(node: &'a Node, own: NodeId, own_report: &'a RelayReport) -> Vec<Member<'a>> {
    let members = node.members().iter().map(|(number, member)| Member {
        name: member.name.as_str(),
        number,
        is_own: number == own.0,
        votes: member.role == MemberRole::Voter,
        is_reachable: node.is_reachable(NodeId(number)),
        report: if number == own.0 { Some(own_report) } else { node.relay_report(NodeId(number)) },
    });
    members.collect()
}
