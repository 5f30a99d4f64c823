//! The clients of the Unix socket: authorizes each request, dispatches it by its [`Route`], and returns the responses.
//!
//! # Invariants
//!
//! - No request is served before [`rights`] has allowed it.
//! - Nothing here blocks the event loop. A request goes to the state machine as an event, or to the [`workers`].
//! - A worker's answer includes every block that the node had applied when the request arrived. Only those of
//!   `writes` wait for less.

mod background;
mod fair_queue;
mod past_state;
mod response;
pub mod rights;
mod verification;
pub mod workers;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::route::{DaemonRequest, LocalRequest, Route, Routed};
use raftbank_api::{ApiError, FailKind, HistoryQuery, NodeReply, NodeRequest, OldClient};
use raftbank_ledger::{Block, NodeName};
use raftbank_node::{Event, Node};
use raftbank_proofs::Join;
use raftbank_wire::admission::Secret;
use raftbank_wire::old_clients::{OldProcess, OldProcesses};
use raftbank_wire::paths::Paths;
use raftbank_wire::server::{Incoming, Responder};
use tokio::sync::watch;

use self::response::failed;
use self::rights::Rights;
use self::workers::Workers;
use super::faults::RelayRequests;
use super::relay_list::Relays;

/// The clients that wait for a response.
pub struct Clients {
    /// Those whose request is in the state machine, by token.
    waiting: BTreeMap<u64, Responder<NodeReply>>,
    /// The pages that some of them get once the state machine has read their account.
    histories: BTreeMap<u64, HistoryQuery>,
    next_token: u64,
    /// The waiting batches whose response is `ExecutedMany`.
    explained: BTreeSet<u64>,
    workers: Workers,
    join: JoinSettings,
    rights: Rights,
    to_relay: RelayRequests,
    old: watch::Receiver<OldProcesses>,
}

/// The part of a join file that is not in the ledger's state.
#[derive(Clone)]
pub struct JoinSettings {
    /// The secret that relays and nodes share.
    pub secret: Secret,
    /// Block 0.
    pub genesis: Block,
}

impl Clients {
    /// `old` tracks the connected clients of a lower feature level.
    pub fn new(workers: Workers, join: JoinSettings, rights: Rights, old: watch::Receiver<OldProcesses>) -> Self {
        let (histories, explained, to_relay) = Default::default();
        Self { waiting: BTreeMap::new(), histories, next_token: 1, explained, workers, join, rights, to_relay, old }
    }

    /// Dispatches a request. Returns an event if the state machine is to serve it.
    pub fn admit(
        &mut self,
        incoming: Incoming<NodeRequest>,
        node: &Node,
        paths: &Paths,
        relays: &mut Relays,
    ) -> Option<Event> {
        let Incoming { mut request, by_owner, by_root, user, responder } = incoming;
        let allowed = self.rights.check(&mut request, user.as_deref(), by_owner);
        if let Err(message) = allowed.and_then(|()| rights::check_relay(&request, by_root)) {
            responder.finish(&failed(FailKind::Refused, "not_permitted", message));
            return None;
        }
        if matches!(request, NodeRequest::ExecuteMany { .. } | NodeRequest::ExecuteManyUnless { .. }) {
            self.explained.insert(self.next_token);
        }
        let request = Routed::from(request);
        let state = node.state();
        let workers = &self.workers;
        let head = state.tip().height;
        let refusal = if request.route.is_lookup() { node.refusal() } else { None };
        if let Some(error) = refusal.or_else(|| ApiError::unless_reached(head, request.height_min).err()) {
            responder.finish(&error.into());
            return None;
        }
        match request.route {
            Route::Local(LocalRequest::ExpiredHolds { after, until_ms }) if state.archived().is_some() => {
                workers.expired_holds(node.expired_holds(after.clone(), until_ms), after, until_ms, responder);
            }
            Route::Leader(_) | Route::Local(_) => return Some(Event::Request { token: self.wait(responder), request }),
            Route::Daemon(DaemonRequest::HistoryPage { query, timeout_ms }) => {
                let read = NodeRequest::Account { account: query.account.clone(), local: false, timeout_ms };
                let token = self.wait(responder);
                self.histories.insert(token, query);
                return Some(Event::Request { token, request: read.into() });
            }
            Route::Index(query) => workers.query(query, responder, state),
            Route::Listing(listing) => workers.list(listing, responder, state),
            Route::Daemon(DaemonRequest::Invite(name)) => {
                _ = responder.finish(&self.join_file(&name, node, relays.for_joining()))
            }
            Route::Daemon(DaemonRequest::Verify(against)) => workers.verify(against, responder, head),
            Route::Daemon(DaemonRequest::Explain(positions)) => workers.explain(&positions, responder, node),
            Route::Daemon(DaemonRequest::Facts(query)) => workers.facts(*query, request.height_min, responder, state),
            Route::Daemon(DaemonRequest::ToRelay(request)) => self.to_relay.forward(request, paths, responder),
            Route::Daemon(DaemonRequest::RelayList(request)) => relays.serve(request, responder, node),
            Route::Daemon(DaemonRequest::Storage(backup_height)) => workers.storage(backup_height, responder),
            Route::Daemon(DaemonRequest::Maintenance) => workers.maintenance(responder),
            Route::Daemon(DaemonRequest::BackupVerification(passed)) => workers.backup_verification(passed, responder),
        }
        None
    }

    /// Sends a response of the state machine. Returns false if the client has left, or was dropped as too slow.
    pub fn reply(&mut self, token: u64, reply: NodeReply, last: bool, node: &Node) -> bool {
        let reply = match reply {
            NodeReply::Executed(reply) => {
                return self.take(token).map(|responder| self.workers.complete_write(reply, responder, node)).is_some();
            }
            NodeReply::Consensus(reply) => {
                return self.take(token).map(|responder| self.workers.complete_log(reply, responder)).is_some();
            }
            NodeReply::WrittenMany { results } if self.explained.contains(&token) => {
                writes::explain_batch(results, node)
            }
            reply => reply,
        };
        if let NodeReply::Account(account) = reply {
            match (self.histories.remove(&token), self.take(token)) {
                (Some(query), Some(responder)) => self.workers.history(query, account, responder, node.state()),
                (None, Some(responder)) => self.workers.complete_account(account, responder),
                (_, None) => return false,
            }
            return true;
        }
        if last {
            return self.take(token).is_some_and(|responder| responder.finish(&reply));
        }
        let Some(responder) = self.waiting.get(&token) else { return false };
        if responder.send(&reply) {
            return true;
        }
        if let Some(responder) = self.take(token) {
            let message = "this client is too slow to keep up with the event stream; restart the watch".to_owned();
            responder.finish(&failed(FailKind::NotExecuted, "lagging", message));
        }
        false
    }

    /// Starts the queued reads, and returns whether there were any. They may wait for the last block's rows.
    pub fn take_awaits_index(&self) -> bool {
        self.workers.start_queued()
    }

    /// Removes a waiting client, for the caller to respond to.
    pub fn take(&mut self, token: u64) -> Option<Responder<NodeReply>> {
        self.explained.remove(&token);
        self.histories.remove(&token);
        self.waiting.remove(&token)
    }

    /// Forgets the clients that have disconnected, and returns an event for each.
    pub fn sweep(&mut self) -> Vec<Event> {
        let gone: Vec<u64> =
            self.waiting.iter().filter(|(_, responder)| responder.is_closed()).map(|(token, _)| *token).collect();
        for token in &gone {
            self.take(*token);
        }
        gone.into_iter().map(|token| Event::ClientGone { token }).collect()
    }

    /// The connected clients of a lower feature level, if they have changed since the last call.
    pub fn old_clients(&mut self) -> Option<Event> {
        if !self.old.has_changed().unwrap_or(false) {
            return None;
        }
        let client = |OldProcess { level, program, pid, user }: &OldProcess| {
            let pid = pid.map(|pid| format!("pid {pid}, ")).unwrap_or_default();
            OldClient { level: *level, name: format!("{program} ({pid}user {user})") }
        };
        Some(Event::OldClients(self.old.borrow_and_update().values().map(client).collect()))
    }

    /// Registers a client of the state machine, and returns its token.
    fn wait(&mut self, responder: Responder<NodeReply>) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.waiting.insert(token, responder);
        token
    }

    fn join_file(&self, name: &str, node: &Node, relays: Vec<String>) -> NodeReply {
        let found = NodeName::parse(name).ok().and_then(|name| node.members().named(&name));
        let Some((number, member)) = found else {
            return failed(FailKind::Refused, "unknown_member", format!("unknown member {name:?}"));
        };
        let JoinSettings { secret, genesis } = self.join.clone();
        let secret = secret.to_text().trim_end().to_owned();
        let members = node.members().clone();
        let level = node.state().level();
        let join = Join { node: member.name.clone(), number, level, relays, secret, members, genesis };
        NodeReply::Invitation { text: join.to_string() }
    }
}
