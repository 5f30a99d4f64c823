//! Performs the decisions of the node's [`RelayPolicy`]: stores the relay list, and starts and ends the links.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use raftbank_api::relay_list::LISTED_MAX;
use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_api::{ApiError, FailKind, Finding, NodeReply, RelayConnection, RelayListRequest};
use raftbank_consensus::NodeId;
use raftbank_node::relay_list::{Configured, Known, RelayAction, RelayPolicy};
use raftbank_node::{LinkChange, Node};
use raftbank_os::time::millis;
use raftbank_wire::inquiry::{Inquiry, Verdict};
use raftbank_wire::link::LinkConfig;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::Responder;
use tokio::sync::Semaphore;

use super::old_cluster::OldClusterWatch;
use super::relays::roster;
use crate::data_dir::{RELAYS_NAME, relay_file};

/// Concurrent `ProbeRelays` requests.
const PROBES_MAX: usize = 4;

/// The relays of a running node.
pub struct Relays {
    own: NodeId,
    policy: RelayPolicy,
    /// The origin of the policy's clock.
    opened: Instant,
    /// The settings of every link, apart from its address and keys.
    template: LinkConfig,
    path: PathBuf,
    writing: Option<JoinHandle<io::Result<()>>>,
    /// The last connections that the node was given.
    shown: Vec<RelayConnection>,
    probes: Arc<Semaphore>,
    old_cluster: OldClusterWatch,
}

impl Relays {
    /// Reads the stored list. The first [`Relays::review`] starts the links.
    pub fn open(own: NodeId, configured: Vec<Configured>, template: LinkConfig, data_dir: &Path) -> Self {
        let path = data_dir.join(RELAYS_NAME);
        Self {
            own,
            policy: RelayPolicy::new(configured, relay_file::read(&path)),
            opened: Instant::now(),
            template,
            path,
            writing: None,
            shown: Vec::new(),
            probes: Arc::new(Semaphore::new(PROBES_MAX)),
            old_cluster: OldClusterWatch::default(),
        }
    }

    /// Notes a change on a link.
    pub fn link_changed(&mut self, is_lost: bool) {
        self.policy.link_changed(is_lost);
    }

    /// Brings the list, its file and the links up to date. Returns what the node must be told.
    pub fn review(&mut self, node: &Node, paths: &mut Paths, now: Instant) -> Vec<LinkChange> {
        let now_ms = millis(now.saturating_duration_since(self.opened));
        if let Some(writing) = self.writing.take_if(|writing| writing.is_finished()) {
            self.written(writing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), now_ms);
        }
        let mut changes = Vec::new();
        if !self.policy.is_due(node, now_ms) {
            return changes;
        }
        for action in self.policy.review(node, paths.states(), now_ms) {
            match action {
                RelayAction::Dial(address) => {
                    paths.add(LinkConfig { address, keys: node.decryption_keys(), ..self.template.clone() });
                }
                RelayAction::Close(address) => paths.remove(&address),
                RelayAction::Mark { address, is_shown, is_trusted } => {
                    paths.set_shown(&address, is_shown);
                    paths.set_trusted(&address, is_trusted);
                }
                RelayAction::Store(known) => self.start_write(known, now_ms),
                RelayAction::Report(report) => changes.push(LinkChange::Report(report)),
                RelayAction::Log(text) => tracing::info!("{text}"),
            }
        }
        self.old_cluster.extend(self.policy.old_relays(), &self.template.secret);
        let shown_before = std::mem::replace(&mut self.shown, paths.relays());
        if self.shown != shown_before {
            // A link retries forever, so each reason is logged once.
            for relay in self.shown.iter().filter(|relay| !relay.connected && !shown_before.contains(relay)) {
                if let Some(why) = &relay.refused {
                    tracing::warn!("the relay at {} rejected this node: {why}", relay.address);
                }
            }
            changes.push(LinkChange::Relays(self.shown.clone()));
        }
        changes
    }

    /// Serves a client.
    pub fn serve(&mut self, request: RelayListRequest, responder: Responder<NodeReply>, node: &Node) {
        let reply = match request {
            RelayListRequest::Get => Ok(self.policy.reply().clone()),
            RelayListRequest::Set { version, relays } => self.policy.set(version, relays, node),
            RelayListRequest::Probe(addresses) => return self.probe(addresses, responder, node),
        };
        responder.finish(&reply.map_or_else(NodeReply::from, NodeReply::Relays));
    }

    /// The addresses for a join file, working ones first. The new member learns the rest.
    pub fn for_joining(&self) -> Vec<String> {
        let reply = self.policy.reply();
        let mut addresses: Vec<String> = reply.list.relays.iter().map(|relay| relay.address.clone()).collect();
        addresses.sort_by_key(|address| !reply.up.contains(address));
        addresses.truncate(raftbank_proofs::Join::RELAYS_MAX);
        addresses
    }

    /// Those of [`RelayPolicy::findings`], after the finding that the old cluster has returned.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        self.old_cluster.finding().into_iter().chain(self.policy.findings(millis(self.opened.elapsed())))
    }

    fn start_write(&mut self, known: Known, now_ms: u64) {
        let path = self.path.clone();
        match thread::Builder::new().name("relays".into()).spawn(move || relay_file::write(&path, &known)) {
            Ok(writing) => self.writing = Some(writing),
            Err(error) => self.written(Err(error), now_ms),
        }
    }

    fn written(&mut self, result: io::Result<()>, now_ms: u64) {
        let result = result.map_err(|error| format!("cannot store the relay list in {}: {error}", self.path.display()));
        if let Err(why) = &result
            && !self.policy.is_unwritable()
        {
            tracing::warn!("{why}; retrying");
        }
        self.policy.written(result, now_ms);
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
        let asked: Vec<_> = addresses.into_iter().map(|address| tokio::spawn(ask(inquiry.clone(), address))).collect();
        tokio::spawn(async move {
            let mut problems = Vec::new();
            for answer in asked {
                problems.push(
                    answer.await.unwrap_or_else(|error| Some(RelayRefusal::new(Reason::Other, error.to_string()))),
                );
            }
            drop(permit);
            responder.finish(&NodeReply::RelaysProbed { problems });
        });
    }
}

async fn ask(inquiry: Inquiry, address: String) -> Option<RelayRefusal> {
    match inquiry.ask(&address).await {
        Verdict::Unknown | Verdict::KnownBy(_) => None,
        Verdict::Refused(RelayRefusal { reason: Reason::SecondConnection(_), .. }) => None,
        Verdict::Refused(refusal) => Some(refusal),
        Verdict::Unreachable(why) => Some(RelayRefusal::new(Reason::Other, why)),
    }
}
