//! Clients of the Unix socket: who waits for which answer, and the questions that the store answers without the node.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftbank_api::{AccountReply, ApiError, FailKind, MANY_REQUESTS_MAX, NodeReply, NodeRequest, OldClient};
use raftbank_ledger::{Account, Block, NodeName, Prefix, State};
use raftbank_proofs::Join;
use raftbank_query::listing::{self, NameOrder};
use raftbank_store::{SledReader, StoreError};
use raftbank_wire::admission::Secret;
use raftbank_wire::old_clients::{OldProcess, OldProcesses};
use raftbank_wire::server::{Incoming, Responder};
use tokio::sync::{Semaphore, mpsc, watch};

use super::Report;
use super::background::{self, Caller};
use super::direct::{self, Answer, failed};
use super::last_backup;
use super::past_state::PastState;
use super::rights::Rights;
use super::scrub::Scrubber;
use raftbank_node::{Event, Node};

/// Reads of blocks at a time; further ones wait.
pub const READS_MAX: usize = 3;
/// Verifications at a time: each holds a second state in memory.
pub const VERIFICATIONS_MAX: usize = 1;
/// Proofs of old balances at a time: each holds a second state in memory.
pub const REPLAYS_MAX: usize = 1;
/// Histories, statements and searches at a time. A slow client keeps its place.
pub const QUERIES_MAX: usize = 16;
/// Streams of all accounts at a time, and as many pages: a slow reader of a stream must not hold up pages.
pub const LISTS_MAX: usize = 2;
/// Reads of a few index rows at a time, which complete a balance or resolve a refund. They never wait for a report.
const POINT_READS_MAX: usize = 8;
/// Explanations of old refusals at a time.
const EXPLANATIONS_MAX: usize = 4;
/// Accounts in all snapshots that are being read or wait for it. Each may keep a copy of its rows alive.
const SNAPSHOT_ROWS_MAX: u32 = 16 << 20;

/// Makes the reply to a request for a balance proof.
type Proof = fn(&str, &State) -> Result<NodeReply, raftbank_query::Error>;

/// Everybody who waits for an answer.
pub struct Clients {
    waiting: BTreeMap<u64, Responder<NodeReply>>,
    next_token: u64,
    reader: SledReader,
    reads: Arc<Semaphore>,
    verifications: Arc<Semaphore>,
    replays: Arc<Semaphore>,
    queries: Arc<Semaphore>,
    point_reads: Arc<Semaphore>,
    explanations: Arc<Semaphore>,
    name_order: Arc<NameOrder>,
    past_state: Arc<PastState<State>>,
    scrubber: Scrubber,
    lists: Arc<Semaphore>,
    pages: Arc<Semaphore>,
    snapshot_rows: Arc<Semaphore>,
    reports: mpsc::Sender<Report>,
    ways: Ways,
    rights: Rights,
    old: watch::Receiver<OldProcesses>,
}

/// What a new member has to know beside the members themselves.
#[derive(Clone)]
pub struct Ways {
    /// Addresses of the relays.
    pub relays: Vec<String>,
    /// What relays and nodes share.
    pub secret: Secret,
    /// Block 0.
    pub genesis: Block,
}

impl Clients {
    /// Nobody waits yet. Damage found while reading goes to `reports`.
    pub fn new(
        reader: SledReader,
        scrubber: Scrubber,
        state: &State,
        reports: mpsc::Sender<Report>,
        ways: Ways,
        rights: Rights,
        old: watch::Receiver<OldProcesses>,
    ) -> Self {
        let (name_order, snapshot) = (Arc::<NameOrder>::default(), state.account_snapshot());
        let order = Arc::clone(&name_order);
        tokio::task::spawn_blocking(move || order.prepare(&snapshot));
        Self {
            waiting: BTreeMap::new(),
            next_token: 1,
            reader,
            reads: Arc::new(Semaphore::new(READS_MAX)),
            verifications: Arc::new(Semaphore::new(VERIFICATIONS_MAX)),
            replays: Arc::new(Semaphore::new(REPLAYS_MAX)),
            queries: Arc::new(Semaphore::new(QUERIES_MAX)),
            point_reads: Arc::new(Semaphore::new(POINT_READS_MAX)),
            explanations: Arc::new(Semaphore::new(EXPLANATIONS_MAX)),
            name_order,
            past_state: PastState::start(),
            scrubber,
            lists: Arc::new(Semaphore::new(LISTS_MAX)),
            pages: Arc::new(Semaphore::new(LISTS_MAX)),
            snapshot_rows: Arc::new(Semaphore::new(SNAPSHOT_ROWS_MAX as usize)),
            reports,
            ways,
            rights,
            old,
        }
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

    /// The join file of a member.
    fn invitation(&self, name: &str, node: &Node) -> NodeReply {
        let found = NodeName::parse(name).ok().and_then(|name| node.members().named(&name));
        let Some((number, member)) = found else {
            return failed(FailKind::Refused, "unknown_member", format!("unknown member {name:?}"));
        };
        let Ways { relays, secret, genesis } = self.ways.clone();
        let (secret, members) = (secret.to_text().trim_end().to_owned(), node.members().clone());
        let text =
            Join { node: member.name.clone(), number, level: node.state().level(), relays, secret, members, genesis }
                .to_string();
        NodeReply::Invitation { text }
    }

    /// Takes a request: `Some` event for the node, or none if it is answered beside it.
    pub fn admit(&mut self, incoming: Incoming<NodeRequest>, node: &Node) -> Option<Event> {
        let Incoming { mut request, by_owner, user, responder } = incoming;
        if let Err(message) = self.rights.check(&mut request, user.as_deref(), by_owner) {
            responder.finish(&failed(FailKind::Refused, "not_permitted", message));
            return None;
        }
        if let NodeRequest::Invite { node: name } = &request {
            responder.finish(&self.invitation(name, node));
            return None;
        }
        let head = node.state().tip().height;
        if let NodeRequest::AllAccounts { height_min, .. }
        | NodeRequest::AccountPage { height_min, .. }
        | NodeRequest::ResolveRefund { height_min, .. }
        | NodeRequest::Totals { height_min, .. } = &request
            && let Err(error) = ApiError::unless_reached(head, *height_min)
        {
            responder.finish(&error.into());
            return None;
        }
        let turn = match &request {
            NodeRequest::AllAccounts { .. }
            | NodeRequest::AccountPage { .. }
            | NodeRequest::Totals { .. }
            | NodeRequest::AccountsAt { account: None, .. } => {
                self.list(request, responder, node.state());
                return None;
            }
            NodeRequest::Expired { after, until_ms } if node.state().archived().is_some() => {
                let (after, until_ms, reader) = (after.clone(), *until_ms, self.reader.clone());
                let recent = node.expired(after.clone(), until_ms);
                self.spawn(&self.reads, responder, false, move |_| match recent {
                    NodeReply::Held(recent) => {
                        raftbank_query::expired(&reader.index().view(), recent, &after, until_ms).into()
                    }
                    refusal => Ok(refusal).into(),
                });
                return None;
            }
            NodeRequest::Storage | NodeRequest::RecordBackup { .. } => {
                let scrubber = self.scrubber.clone();
                self.spawn(&self.pages, responder, false, move |_| {
                    if let NodeRequest::RecordBackup { height } = request
                        && let Err(error) = last_backup::write(scrubber.data_dir(), height)
                    {
                        return Ok(failed(FailKind::Internal, "disk", format!("cannot record the backup: {error}")))
                            .into();
                    }
                    let unreadable = |error: StoreError| failed(FailKind::Internal, "disk", error.to_string());
                    Ok(scrubber.status().map_or_else(unreadable, NodeReply::Storage)).into()
                });
                return None;
            }
            NodeRequest::BackupVerification | NodeRequest::RecordVerification { .. } => {
                let dir = self.scrubber.data_dir().to_owned();
                self.spawn(&self.pages, responder, false, move |_| {
                    if let NodeRequest::RecordVerification { passed } = request
                        && let Err(error) = last_backup::write_verification(&dir, Some(passed))
                    {
                        let message = format!("cannot record the verification: {error}");
                        return Ok(failed(FailKind::Internal, "disk", message)).into();
                    }
                    Ok(NodeReply::BackupVerification(last_backup::read_verification(&dir))).into()
                });
                return None;
            }
            NodeRequest::Block { .. }
            | NodeRequest::Blocks { .. }
            | NodeRequest::Inclusion { .. }
            | NodeRequest::Consistency { .. } => &self.reads,
            NodeRequest::Verify { .. } => &self.verifications,
            NodeRequest::BalanceAt { account, height } => {
                self.prove(account, height.unwrap_or(head), raftbank_query::balance_now, responder, node.state());
                return None;
            }
            NodeRequest::SaltedBalanceAt { account, height } => {
                self.prove(account, *height, raftbank_query::salted_balance_now, responder, node.state());
                return None;
            }
            NodeRequest::ResolveRefund { query, .. } => {
                let (query, reader) = (query.clone(), self.reader.clone());
                self.spawn(&self.point_reads, responder, false, move |_| {
                    direct::view(&reader, head).and_then(|view| raftbank_query::resolve_refund(&view, &query)).into()
                });
                return None;
            }
            NodeRequest::Explain { positions } => {
                self.explain(positions, responder, node);
                return None;
            }
            NodeRequest::Voters => &self.replays,
            NodeRequest::Report(_)
            | NodeRequest::Movements { .. }
            | NodeRequest::History { .. }
            | NodeRequest::Refunds { .. }
            | NodeRequest::Search(_)
            | NodeRequest::AccountsAt { .. } => &self.queries,
            _ => {
                let token = self.next_token;
                self.next_token += 1;
                self.waiting.insert(token, responder);
                return Some(Event::Api { token, request });
            }
        };
        let sends_progress = !Arc::ptr_eq(turn, &self.reads);
        let reader = self.reader.clone();
        self.spawn(turn, responder, sends_progress, move |caller| direct::answer(&request, &reader, head, caller));
        None
    }

    fn spawn(
        &self,
        turn: &Arc<Semaphore>,
        responder: Responder<NodeReply>,
        sends_progress: bool,
        work: impl FnOnce(&Caller) -> Answer + Send + 'static,
    ) {
        tokio::spawn(background::run(Arc::clone(turn), responder, sends_progress, self.reports.clone(), work));
    }

    /// Names the causes of refusals: at once if the node remembers all of them, and otherwise from the index.
    fn explain(&self, positions: &[(u64, u32)], responder: Responder<NodeReply>, node: &Node) {
        if positions.len() > MANY_REQUESTS_MAX {
            let message = format!("{} positions; at most {MANY_REQUESTS_MAX} at a time", positions.len());
            responder.finish(&failed(FailKind::Usage, "too_many", message));
            return;
        }
        let known: Vec<_> = positions.iter().map(|position| node.refusal_cause(*position)).collect();
        let missing: Vec<_> =
            positions.iter().zip(&known).filter(|(_, cause)| cause.is_none()).map(|(at, _)| *at).collect();
        if missing.is_empty() {
            responder.finish(&NodeReply::Explained { causes: known.into_iter().flatten().collect() });
            return;
        }
        let (reader, replays, head) = (self.reader.clone(), Arc::clone(&self.replays), node.state().tip().height);
        self.spawn(&self.explanations, responder, true, move |caller| {
            let derived = direct::view(&reader, head)
                .and_then(|view| raftbank_query::explain(&view, &missing, || replays.try_acquire().ok(), caller));
            let merge = |derived: Vec<_>| {
                let mut derived = derived.into_iter();
                let causes = known.into_iter().filter_map(|cause| cause.or_else(|| derived.next())).collect();
                NodeReply::Explained { causes }
            };
            derived.map(merge).into()
        });
    }

    /// Adds an account's metadata as of the height of its balance, and responds.
    fn complete_account(&self, mut reply: AccountReply, responder: Responder<NodeReply>) {
        let reader = self.reader.clone();
        self.spawn(&self.point_reads, responder, false, move |_| {
            let complete = || -> Result<NodeReply, raftbank_query::Error> {
                let (account, height) = (Account::parse(&reply.balance.account)?, reply.balance.height);
                let metadata = raftbank_query::account_metadata(&direct::view(&reader, height)?, &account, height)?;
                reply.metadata = metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
                Ok(NodeReply::Account(reply))
            };
            complete().into()
        });
    }

    /// Answers a request for a balance proof: at once if that state is at hand, or else once it is rebuilt.
    fn prove(&self, account: &str, height: u64, proof: Proof, responder: Responder<NodeReply>, now: &State) {
        let head = now.tip().height;
        let at_hand = match Account::parse(account) {
            Err(error) => Some(Err(error.into())),
            Ok(_) if height == head => Some(proof(account, now)),
            Ok(_) => self.past_state.read(height, |state| proof(account, state)),
        };
        if let Some(result) = at_hand {
            if let Some(reply) = Answer::from(result).last {
                responder.finish(&reply);
            }
            return;
        }
        let (account, reader, past_state) = (account.to_owned(), self.reader.clone(), Arc::clone(&self.past_state));
        self.spawn(&self.replays, responder, true, move |caller| {
            let build = || raftbank_query::state_at(&direct::view(&reader, head)?, height, head, caller);
            let prove = |state: &State| proof(&account, state);
            // A height that does not exist is refused, and must not cost the kept state.
            if height > head {
                return build().and_then(|state| prove(&state)).into();
            }
            past_state.read_or_build(height, build, prove).into()
        });
    }

    /// Answers a request for a page of the accounts, for all of them, or for their totals.
    fn list(&self, request: NodeRequest, responder: Responder<NodeReply>, state: &State) {
        let rows = u32::try_from(state.account_count()).unwrap_or(u32::MAX).clamp(1_024, SNAPSHOT_ROWS_MAX / 4);
        let Ok(pinned) = Arc::clone(&self.snapshot_rows).try_acquire_many_owned(rows) else {
            let message = "too many account listings are in progress on this node; retry shortly".to_owned();
            responder.finish(&failed(FailKind::NotExecuted, "overloaded", message));
            return;
        };
        let is_page = matches!(request, NodeRequest::AccountPage { .. } | NodeRequest::Totals { at: None, .. });
        let snapshot = state.account_snapshot();
        let (reader, order) = (self.reader.clone(), Arc::clone(&self.name_order));
        self.spawn(if is_page { &self.pages } else { &self.lists }, responder, !is_page, move |caller| {
            let past = |at, is_stream| {
                raftbank_query::accounts_at(&direct::view(&reader, snapshot.height)?, &snapshot, at, is_stream, caller)
            };
            let totals = |prefix: &str, at| {
                let (prefix, height) = (Prefix::parse(prefix)?, snapshot.height);
                match at {
                    Some(at) => {
                        raftbank_query::totals_at(&direct::view(&reader, height)?, &snapshot, &prefix, at, caller)
                    }
                    None => Ok(NodeReply::Totals { height, totals: snapshot.totals(&prefix).encode() }),
                }
            };
            let last = match request {
                NodeRequest::Totals { prefix, at, .. } => totals(&prefix, at),
                NodeRequest::AccountPage { query, .. } => Ok(listing::page(&snapshot, &order, &query)),
                NodeRequest::AllAccounts { at: Some(at), .. } => past(at, true),
                NodeRequest::AccountsAt { at, .. } => past(at, false),
                _ => listing::all(&snapshot, caller),
            };
            drop(pinned);
            last.into()
        });
    }

    /// Hands an answer on. False: the client is gone, or was dropped because it does not keep up.
    pub fn reply(&mut self, token: u64, reply: NodeReply, last: bool) -> bool {
        if let NodeReply::Account(account) = reply {
            return self.waiting.remove(&token).map(|responder| self.complete_account(account, responder)).is_some();
        }
        if last {
            return self.waiting.remove(&token).is_some_and(|responder| responder.finish(&reply));
        }
        let Some(responder) = self.waiting.get(&token) else { return false };
        if responder.send(&reply) {
            return true;
        }
        if let Some(responder) = self.waiting.remove(&token) {
            let message = "this client is too slow to keep up with the event stream; restart the watch".to_owned();
            responder.finish(&failed(FailKind::NotExecuted, "lagging", message));
        }
        false
    }

    /// Hands over who waits for an answer that is given elsewhere.
    pub fn take(&mut self, token: u64) -> Option<Responder<NodeReply>> {
        self.waiting.remove(&token)
    }

    /// Looks for clients that have gone away.
    pub fn sweep(&mut self) -> Vec<Event> {
        let gone: Vec<u64> =
            self.waiting.iter().filter(|(_, responder)| responder.is_closed()).map(|(token, _)| *token).collect();
        for token in &gone {
            self.waiting.remove(token);
        }
        gone.into_iter().map(|token| Event::ApiGone { token }).collect()
    }
}
