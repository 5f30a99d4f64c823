//! The clients of the Unix socket: authorizes each request, dispatches it by its [`Command`], and returns the responses.
//!
//! # Invariants
//!
//! - No request is served before [`rights`] has allowed it.
//! - Nothing here blocks the event loop. A request goes to the state machine as an event, or to the [`workers`].
//! - A read that is not local goes to a worker only after the state machine has reached a read index for it.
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

use std::collections::BTreeMap;

use raftbank_api::{
    ApiError, Command, Consistency, DaemonRequest, FailKind, HistoryQuery, IndexQuery, Interest, Listing, NodeQuery,
    NodeReply, NodeRequest, Query, Requests, StateQuery,
};
use raftbank_ledger::{Block, NodeName};
use raftbank_node::{Event, Node};
use raftbank_proofs::Join;
use raftbank_wire::admission::Secret;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::{Incoming, Responder};

use self::response::failed;
use self::rights::Rights;
use self::workers::Workers;
use super::faults::RelayRequests;
use super::relay_list::Relays;

/// The clients that wait for a response.
pub struct Clients {
    /// Those whose request is in the state machine, by token.
    waiting: BTreeMap<u64, Waiting>,
    next_token: u64,
    workers: Workers,
    join: JoinSettings,
    rights: Rights,
    to_relay: RelayRequests,
}

struct Waiting {
    responder: Responder<NodeReply>,
    /// Boxed, because a payment has none.
    sequel: Option<Box<Sequel>>,
}

/// What the daemon does for a client once the state machine has responded.
enum Sequel {
    /// Serve a read for which the node has now caught up.
    Read(Query),
    /// Add the account's metadata.
    Metadata,
    /// Read a page of the account's history.
    History(HistoryQuery),
    /// Add the expired holds that the ledger has evicted.
    Expired { after: (u64, String), until_ms: u64 },
    /// Add the causes of a batch's refusals.
    Causes,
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
    /// Starts without clients.
    pub fn new(workers: Workers, join: JoinSettings, rights: Rights) -> Self {
        Self { waiting: BTreeMap::new(), next_token: 1, workers, join, rights, to_relay: RelayRequests::default() }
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
        if is_lookup(&request.command)
            && let Some(error) = node.refusal()
        {
            responder.finish(&error.into());
            return None;
        }
        let state_read = |query, consistency| Command::Read(Query::State(query), consistency);
        let (command, sequel) = match request.command {
            Command::Daemon(request) => {
                self.serve(request, responder, node, paths, relays);
                return None;
            }
            Command::Read(Query::History(query), consistency) => {
                let read = StateQuery::Account { account: query.account.clone(), with_metadata: false };
                (state_read(read, consistency), Some(Sequel::History(query)))
            }
            command @ (Command::Read(Query::State(_), _)
            | Command::Write(_)
            | Command::Leader(_)
            | Command::Node(_)) => {
                let sequel = sequel_of(&command);
                (command, sequel)
            }
            Command::Read(query, consistency) if consistency.needs_quorum(node.state().tip().height) => {
                (state_read(StateQuery::Height, consistency), Some(Sequel::Read(query)))
            }
            Command::Read(query, consistency) => {
                let height_min = if let Consistency::AtLeast(height) = consistency { height } else { 0 };
                self.read(query, height_min, responder, node);
                return None;
            }
        };
        let token = self.next_token;
        self.next_token += 1;
        self.waiting.insert(token, Waiting { responder, sequel: sequel.map(Box::new) });
        Some(Event::Request { token, request: NodeRequest { command, timeout_ms: request.timeout_ms } })
    }

    fn serve(
        &mut self,
        request: DaemonRequest,
        responder: Responder<NodeReply>,
        node: &Node,
        paths: &Paths,
        relays: &mut Relays,
    ) {
        match request {
            DaemonRequest::Invite(name) => _ = responder.finish(&self.join_file(&name, node, relays.for_joining())),
            DaemonRequest::Verify { against } => self.workers.verify(against, responder, node.state().tip().height),
            DaemonRequest::Storage => self.workers.storage(None, responder),
            DaemonRequest::RecordBackup(event) => self.workers.storage(Some(event), responder),
            DaemonRequest::ToRelay(request) => self.to_relay.forward(request, paths, responder),
            DaemonRequest::RelayList(request) => relays.serve(request, responder, node),
        }
    }

    /// Hands a read to a worker. The node has applied block `height_min`, which the answer must include.
    fn read(&self, query: Query, height_min: u64, responder: Responder<NodeReply>, node: &Node) {
        let state = node.state();
        // A later page of a turnover names the height of the first.
        if let Query::Listing(Listing::Turnover(query)) = &query
            && let Err(lagging) = ApiError::unless_reached(state.tip().height, query.height.unwrap_or(0))
        {
            responder.finish(&lagging.into());
            return;
        }
        match query {
            Query::Index(query) => self.workers.query(query, responder, state),
            Query::Listing(listing) => self.workers.list(listing, responder, state),
            Query::Facts(query) => self.workers.facts(*query, height_min, responder, state),
            Query::State(_) | Query::History(_) => unreachable!("these begin in the state machine"),
        }
    }

    /// Completes and sends a response of the state machine. Returns false if the client has left, or was dropped as too
    /// slow.
    pub fn reply(&mut self, token: u64, reply: NodeReply, last: bool, node: &Node) -> bool {
        if !last {
            return self.send_event(token, &reply);
        }
        let Some(Waiting { responder, sequel }) = self.waiting.remove(&token) else { return false };
        let workers = &self.workers;
        match (reply, sequel.map(|sequel| *sequel)) {
            (NodeReply::Executed(reply), _) => workers.complete_write(reply, responder, node),
            (NodeReply::WrittenMany { results, .. }, Some(Sequel::Causes)) => {
                workers.complete_batch(results, responder, node);
            }
            (NodeReply::Status(status), _) => workers.complete_log(status, responder),
            (NodeReply::Height(height), Some(Sequel::Read(query))) => self.read(query, height, responder, node),
            (NodeReply::Account(account), Some(Sequel::Metadata)) => workers.complete_account(account, responder),
            (NodeReply::Account(account), Some(Sequel::History(query))) => {
                workers.history(query, account, responder, node.state());
            }
            (NodeReply::Held(recent), Some(Sequel::Expired { after, until_ms }))
                if node.state().archived().is_some() =>
            {
                workers.expired_holds(recent, after, until_ms, responder);
            }
            (reply, _) => return responder.finish(&reply),
        }
        true
    }

    fn send_event(&mut self, token: u64, event: &NodeReply) -> bool {
        let Some(Waiting { responder, .. }) = self.waiting.get(&token) else { return false };
        if responder.send(event) {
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
        self.waiting.remove(&token).map(|waiting| waiting.responder)
    }

    /// Forgets the clients that have disconnected, and returns an event for each.
    pub fn sweep(&mut self) -> Vec<Event> {
        let gone: Vec<u64> =
            self.waiting.iter().filter(|(_, waiting)| waiting.responder.is_closed()).map(|(token, _)| *token).collect();
        for token in &gone {
            self.take(*token);
        }
        gone.into_iter().map(|token| Event::ClientGone { token }).collect()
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

fn sequel_of(command: &Command) -> Option<Sequel> {
    match command {
        Command::Write(write) if write.with_details && matches!(write.requests, Requests::Many(_)) => {
            Some(Sequel::Causes)
        }
        Command::Read(Query::State(StateQuery::Account { with_metadata: true, .. }), _) => Some(Sequel::Metadata),
        Command::Read(Query::State(StateQuery::ExpiredHolds { after, until_ms }), _) => {
            Some(Sequel::Expired { after: after.clone(), until_ms: *until_ms })
        }
        _ => None,
    }
}

/// Whether a command reports on payments or balances from this node's own chain, which a forked or fenced node must
/// not do even for a local read. Whole blocks do not count: an operator needs them to compare two chains.
fn is_lookup(command: &Command) -> bool {
    match command {
        Command::Read(Query::Index(query), _) => !matches!(
            query,
            IndexQuery::Block { .. } | IndexQuery::Blocks { .. } | IndexQuery::Consistency { .. } | IndexQuery::Voters
        ),
        Command::Read(Query::State(query), _) => {
            matches!(query, StateQuery::Ids(_) | StateQuery::OpenHolds { .. } | StateQuery::ExpiredHolds { .. })
        }
        Command::Read(Query::Listing(_) | Query::Facts(_) | Query::History(_), _) => true,
        Command::Write(write) => write.dry_run.is_some(),
        Command::Node(query) => matches!(query, NodeQuery::Watch(Interest::Blocks | Interest::Balances)),
        Command::Leader(_) | Command::Daemon(_) => false,
    }
}
