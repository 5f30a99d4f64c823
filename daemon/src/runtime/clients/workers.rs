//! Serves the requests that bypass the state machine, on worker threads.
//!
//! Each class of work has its own threads, so that a slow class cannot starve a quick one.

use std::cell::Cell;
use std::sync::{Arc, LazyLock};

use raftbank_api::consensus::{ConsensusReply, LOG_RECORDS_MAX};
use raftbank_api::route::{IndexQuery, Listing};
use raftbank_api::{AccountReply, FailKind, HistoryQuery, MANY_REQUESTS_MAX, NodeReply};
use raftbank_index::{View, Zone};
use raftbank_ledger::{Account, AccountState, Hash, State, TIME_ZONE_KEY};
use raftbank_node::{Node, log_record};
use raftbank_query::listing::{self, NameOrder};
use raftbank_query::{Error, Source};
use raftbank_store::{SledReader, StoreError};
use raftbank_wire::server::Responder;
use tokio::sync::{Semaphore, mpsc};

use super::background::{self, ClientSink};
use super::fair_queue::FairQueue;
use super::past_state::PastState;
use super::response::{Response, failed};
use crate::runtime::pace::CpuBudget;
use crate::runtime::scrub::Scrubber;
use crate::runtime::{WorkerEvent, last_backup};
use crate::verify::ExpectedCheckpoint;

/// Concurrent reads of blocks and of proofs in the log tree.
const BLOCK_READS_MAX: usize = 3;
/// Concurrent reads of a few index rows, which look up a request, complete a balance or resolve a refund.
const POINT_READS_MAX: usize = 8;
/// Concurrent pages of history, lists of entries and past balances.
const SHORT_LISTS_MAX: usize = 4;
/// Concurrent streams of a payment's refunds or a hold's steps.
const SHORT_STREAMS_MAX: usize = 8;
/// The short reads that share a thread if they arrive together.
const READS_PER_WAKEUP: usize = 16;
/// Concurrent report pages and searches.
const QUERIES_MAX: usize = 16;
/// Concurrent explanations of old refusals.
const EXPLANATIONS_MAX: usize = 4;
/// Concurrent verifications, and concurrent replays to a past state. Each holds a second state in memory.
const REPLAYS_MAX: usize = 1;
/// Concurrent streams of all accounts, and as many pages: a slow reader of a stream must not delay pages.
const LISTINGS_MAX: usize = 2;
/// Accounts in all snapshots that are being read or are queued. Each may keep a copy of its rows alive.
const SNAPSHOT_ROWS_MAX: u32 = 16 << 20;

/// The threads that quick work takes from tokio's blocking pool. Slow work has threads of its own.
pub const BLOCKING_THREADS_MAX: usize =
    BLOCK_READS_MAX + POINT_READS_MAX + SHORT_LISTS_MAX + SHORT_STREAMS_MAX + LISTINGS_MAX;

/// A class of work.
enum Pool {
    Quick(FairQueue),
    /// Slow work shares the [`CpuBudget`] and sends `Progress`, which the protocol allows only for those requests.
    Slow(Arc<Semaphore>),
}

impl Pool {
    /// For work that never waits for its client.
    fn batched(threads: usize) -> Self {
        Self::Quick(FairQueue::new(threads, READS_PER_WAKEUP))
    }

    fn quick(threads: usize) -> Self {
        Self::Quick(FairQueue::new(threads, 1))
    }

    fn slow(permits: usize) -> Self {
        Self::Slow(Arc::new(Semaphore::new(permits)))
    }
}

/// The pools, and the data that their work reads.
pub struct Workers {
    reader: SledReader,
    scrubber: Scrubber,
    cpu_budget: CpuBudget,
    name_order: Arc<NameOrder>,
    past_state: Arc<PastState<State>>,
    to_loop: mpsc::Sender<WorkerEvent>,
    block_reads: Pool,
    point_reads: Pool,
    short_lists: Pool,
    short_streams: Pool,
    pages: Pool,
    queries: Pool,
    explanations: Pool,
    verifications: Pool,
    replays: Pool,
    streams: Pool,
    snapshot_rows: Arc<Semaphore>,
    /// Work was queued since the last [`Workers::start_queued`].
    has_queued: Cell<bool>,
}

/// The index, once it has reached block `height`.
fn view(reader: &SledReader, height: u64) -> Result<View, Error> {
    Ok(reader.index().view_through(height)?)
}

/// The ledger's time zone. Like the leader, a node that does not know its name goes by UTC.
pub(super) fn zone_of(state: &State) -> Option<Zone> {
    let name = std::str::from_utf8(state.value(TIME_ZONE_KEY)?).ok()?.to_owned();
    // Looked up by the worker that first needs it, because that may read a file.
    let offset_s = LazyLock::new(move || raftbank_os::zone::offsets(&name));
    Some(Arc::new(move |time_ms| offset_s.as_ref().map_or(0, |offset_s| offset_s(time_ms))))
}

impl Workers {
    /// Corruption that a worker finds is sent to the event loop.
    pub fn new(
        reader: SledReader,
        scrubber: Scrubber,
        cpu_budget: CpuBudget,
        state: &State,
        to_loop: mpsc::Sender<WorkerEvent>,
    ) -> Self {
        let name_order = Arc::<NameOrder>::default();
        let snapshot = state.account_snapshot();
        let order = Arc::clone(&name_order);
        tokio::task::spawn_blocking(move || order.prepare(&snapshot));
        Self {
            reader,
            scrubber,
            cpu_budget,
            name_order,
            past_state: PastState::start(),
            to_loop,
            block_reads: Pool::quick(BLOCK_READS_MAX),
            point_reads: Pool::batched(POINT_READS_MAX),
            short_lists: Pool::batched(SHORT_LISTS_MAX),
            short_streams: Pool::quick(SHORT_STREAMS_MAX),
            pages: Pool::quick(LISTINGS_MAX),
            queries: Pool::slow(QUERIES_MAX),
            explanations: Pool::slow(EXPLANATIONS_MAX),
            verifications: Pool::slow(REPLAYS_MAX),
            replays: Pool::slow(REPLAYS_MAX),
            streams: Pool::slow(LISTINGS_MAX),
            snapshot_rows: Arc::new(Semaphore::new(SNAPSHOT_ROWS_MAX as usize)),
            has_queued: Cell::new(false),
        }
    }

    /// Starts the work that was queued since the last call, and returns whether there was any.
    pub(super) fn start_queued(&self) -> bool {
        if !self.has_queued.take() {
            return false;
        }
        for pool in [&self.point_reads, &self.short_lists, &self.short_streams, &self.block_reads, &self.pages] {
            if let Pool::Quick(queue) = pool {
                queue.start();
            }
        }
        true
    }

    fn spawn<R: Into<Response>>(
        &self,
        pool: &Pool,
        responder: Responder<NodeReply>,
        work: impl FnOnce(&SledReader, &ClientSink<'_>) -> R + Send + 'static,
    ) {
        self.has_queued.set(true);
        let reader = self.reader.clone();
        let to_loop = self.to_loop.clone();
        let work = move |caller: &ClientSink<'_>| work(&reader, caller).into();
        match pool {
            Pool::Quick(queue) => {
                let connection = responder.connection_id();
                queue.push(connection, Box::new(move || background::run_quick(responder, &to_loop, work)));
            }
            Pool::Slow(permits) => {
                let cpu_budget = self.cpu_budget.clone();
                tokio::spawn(background::run_slow(Arc::clone(permits), cpu_budget, responder, to_loop, work));
            }
        }
    }

    /// Serves a query from the index. The answer includes every block of `state`.
    pub(super) fn query(&self, query: IndexQuery, responder: Responder<NodeReply>, state: &State) {
        use IndexQuery as Q;
        let head = state.tip().height;
        let pool = match query {
            Q::BalanceProof { account, height, is_salted } => {
                return self.prove(account, height.unwrap_or(head), is_salted, responder, state);
            }
            Q::Block(_) | Q::BlockPrefix(_) | Q::Blocks { .. } | Q::Inclusion { .. } | Q::Consistency { .. } => {
                &self.block_reads
            }
            Q::ResolveRefund(_) => &self.point_reads,
            Q::EntryAt { .. } | Q::Details(_) => &self.point_reads,
            Q::Entries(ref ids) if ids.len() == 1 => &self.point_reads,
            Q::Entries(_) | Q::AccountAt { .. } => &self.short_lists,
            Q::Payment(_) | Q::Refunds(_) | Q::HoldSteps { .. } => &self.short_streams,
            Q::Voters => &self.replays,
            Q::Report(_) | Q::Search { .. } | Q::Movements { .. } | Q::History { .. } => &self.queries,
        };
        let zone = zone_of(state);
        self.spawn(pool, responder, move |reader, caller| {
            raftbank_query::answer(&query, &view(reader, head)?.in_zone(zone), caller)
        });
    }

    /// Runs a short read for a write, once the index has reached block `height`.
    pub(super) fn for_write(
        &self,
        height: u64,
        responder: Responder<NodeReply>,
        work: impl FnOnce(Result<View, Error>) -> Response + Send + 'static,
    ) {
        self.spawn(&self.point_reads, responder, move |reader, _| work(view(reader, height)));
    }

    /// Proves a balance: at once if the state at that height is in memory, and otherwise after rebuilding it.
    fn prove(&self, account: String, height: u64, is_salted: bool, responder: Responder<NodeReply>, now: &State) {
        let head = now.tip().height;
        let parsed = Account::parse(&account);
        let prove = move |state: &State| raftbank_query::balance_proof(&account, state, is_salted);
        let immediate = match parsed {
            Err(error) => Some(Err(error.into())),
            Ok(_) if height == head => Some(prove(now)),
            Ok(_) => self.past_state.read(height, &prove),
        };
        if let Some(result) = immediate {
            if let Some(reply) = Response::from(result).last {
                responder.finish(&reply);
            }
            return;
        }
        let past_state = Arc::clone(&self.past_state);
        self.spawn(&self.replays, responder, move |reader, caller| {
            let build = || raftbank_query::state_at(&view(reader, head)?, height, head, caller);
            // A height that does not exist is refused, and must not evict the cached state.
            if height > head { prove(&build()?) } else { past_state.read_or_build(height, build, prove) }
        });
    }

    /// Serves a page of the accounts, all of them, their totals or their turnover.
    pub(super) fn list(&self, request: Listing, responder: Responder<NodeReply>, state: &State) {
        let rows = u32::try_from(state.account_count()).unwrap_or(u32::MAX).clamp(1_024, SNAPSHOT_ROWS_MAX / 4);
        let Ok(pinned) = Arc::clone(&self.snapshot_rows).try_acquire_many_owned(rows) else {
            let message = "too many account listings are in progress on this node; retry shortly".to_owned();
            responder.finish(&failed(FailKind::NotExecuted, "overloaded", message));
            return;
        };
        let pool = match request {
            Listing::Page(_) | Listing::PageTotals(_) | Listing::Totals { at: None, .. } => &self.pages,
            Listing::Turnover(_) => &self.queries,
            Listing::Current | Listing::Past { .. } | Listing::Totals { .. } => &self.streams,
        };
        let snapshot = state.account_snapshot();
        let order = Arc::clone(&self.name_order);
        let zone = zone_of(state);
        self.spawn(pool, responder, move |reader, caller| {
            let _pinned = pinned;
            let height = snapshot.height;
            let view = |reader, height| view(reader, height).map(|view| view.in_zone(zone));
            match request {
                Listing::Page(query) => Ok(listing::page(&snapshot, &order, &query)),
                Listing::PageTotals(query) => Ok(listing::totals(&snapshot, &query)),
                Listing::Turnover(query) => raftbank_query::turnover(&view(reader, height)?, &snapshot, &query, caller),
                Listing::Current => listing::all(&snapshot, caller),
                Listing::Past { at, is_stream } => {
                    raftbank_query::accounts_at(&view(reader, height)?, &snapshot, at, is_stream, caller)
                }
                Listing::Totals { prefix, at: None } => listing::totals_under(&snapshot, &prefix),
                Listing::Totals { prefix, at: Some(at) } => {
                    raftbank_query::totals_at(&view(reader, height)?, &snapshot, &prefix, at, caller)
                }
            }
        });
    }

    /// Merges the expired holds in the index into the `recent` ones that the node still has in memory.
    pub(super) fn expired_holds(
        &self,
        recent: NodeReply,
        after: (u64, String),
        until_ms: u64,
        responder: Responder<NodeReply>,
    ) {
        self.spawn(&self.block_reads, responder, move |reader, _| match recent {
            NodeReply::Held(recent) => raftbank_query::expired(&reader.index().view(), recent, &after, until_ms),
            refusal => Ok(refusal),
        });
    }

    /// Adds the newest records that the node does not have in memory, as after a restart, and responds.
    pub(super) fn complete_log(&self, mut reply: Box<ConsensusReply>, responder: Responder<NodeReply>) {
        let end = reply.status.last_index + 1;
        let first = end.saturating_sub(LOG_RECORDS_MAX).max(1);
        let missing = reply.log.as_ref().map_or(0..0, |log| first..log.first().map_or(end, |record| record.index));
        if missing.is_empty() {
            responder.finish(&NodeReply::Consensus(reply));
            return;
        }
        self.spawn(&self.block_reads, responder, move |reader, _| -> Result<_, Error> {
            // One at a time, because a record can have megabytes.
            for index in missing.rev() {
                let records = reader.ready_records(index, 1).map_err(|error| Error::Storage(Box::new(error)))?;
                let Some(record) = records.first() else { break };
                reply.log.get_or_insert_default().insert(0, log_record(record, reply.status.commit_index));
            }
            Ok(NodeReply::Consensus(reply))
        });
    }

    /// Adds an account's metadata as of the height of its balance, and responds.
    pub(super) fn complete_account(&self, mut reply: AccountReply, responder: Responder<NodeReply>) {
        self.spawn(&self.point_reads, responder, move |reader, _| -> Result<_, Error> {
            let account = Account::parse(&reply.balance.account)?;
            let height = reply.balance.height;
            let metadata = Source::account_metadata(&view(reader, height)?, &account, height)?;
            reply.metadata = metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            Ok(NodeReply::Account(reply))
        });
    }

    /// Serves a page of an account's history that is at least as recent as a read of the account.
    pub(super) fn history(
        &self,
        query: HistoryQuery,
        account: AccountReply,
        responder: Responder<NodeReply>,
        state: &State,
    ) {
        let zone = zone_of(state);
        self.spawn(&self.short_lists, responder, move |reader, caller| -> Result<_, Error> {
            let state = AccountState::decode(&account.balance.state).expect("this node has encoded it");
            let view = view(reader, account.balance.height)?.in_zone(zone);
            raftbank_query::history_page(&view, &query, state.asset, caller).map(NodeReply::HistoryPage)
        });
    }

    /// Names the causes of refusals: at once if the node remembers all of them, and otherwise from the index.
    pub(super) fn explain(&self, positions: &[(u64, u32)], responder: Responder<NodeReply>, node: &Node) {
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
        let Pool::Slow(replays) = &self.replays else { unreachable!("replays are slow") };
        let replays = Arc::clone(replays);
        let head = node.state().tip().height;
        self.spawn(&self.explanations, responder, move |reader, caller| -> Result<_, Error> {
            let view = view(reader, head)?;
            let mut derived =
                raftbank_query::explain(&view, &missing, || replays.try_acquire().ok(), caller)?.into_iter();
            let causes = known.into_iter().filter_map(|cause| cause.or_else(|| derived.next())).collect();
            Ok(NodeReply::Explained { causes })
        });
    }

    /// Re-executes the chain, which must contain the checkpoint `against`.
    pub(super) fn verify(&self, against: Option<(u64, [u8; 32])>, responder: Responder<NodeReply>, head: u64) {
        let against = against.map(|(size, root)| ExpectedCheckpoint { size, root: Hash(root) });
        let scrubber = self.scrubber.clone();
        self.spawn(&self.verifications, responder, move |reader, caller| {
            let verified =
                view(reader, head).and_then(|_| super::verification::run(reader, &scrubber, against.as_ref(), caller));
            verified.unwrap_or_else(|error| Err(error).into())
        });
    }

    /// Reports on the data directory, after recording a backup that ends at `backup_height`.
    pub(super) fn storage(&self, backup_height: Option<u64>, responder: Responder<NodeReply>) {
        let scrubber = self.scrubber.clone();
        self.spawn(&self.pages, responder, move |_, _| {
            if let Some(Err(error)) = backup_height.map(|height| last_backup::write(scrubber.data_dir(), height)) {
                return Ok(failed(FailKind::Internal, "disk", format!("cannot record the backup: {error}")));
            }
            let unreadable = |error: StoreError| failed(FailKind::Internal, "disk", error.to_string());
            Ok(scrubber.status().map_or_else(unreadable, NodeReply::Storage))
        });
    }

    pub(super) fn maintenance(&self, responder: Responder<NodeReply>) {
        let scrubber = self.scrubber.clone();
        self.spawn(&self.pages, responder, move |_, _| {
            let unreadable = |error: StoreError| failed(FailKind::Internal, "disk", error.to_string());
            Ok(scrubber.maintenance().map_or_else(unreadable, NodeReply::Maintenance))
        });
    }

    /// Reports the last verification of a backup, after recording a new result.
    pub(super) fn backup_verification(&self, passed: Option<bool>, responder: Responder<NodeReply>) {
        let dir = self.scrubber.data_dir().to_owned();
        self.spawn(&self.pages, responder, move |_, _| {
            if let Some(Err(error)) = passed.map(|passed| last_backup::write_verification(&dir, Some(passed))) {
                return Ok(failed(FailKind::Internal, "disk", format!("cannot record the verification: {error}")));
            }
            Ok(NodeReply::BackupVerification(last_backup::read_verification(&dir)))
        });
    }
}
