//! Serves the requests that bypass the state machine, on worker threads.
//!
//! Each class of work has its own threads, so that a slow class cannot starve a quick one.

use std::cell::Cell;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use raftbank_api::consensus::LOG_RECORDS_MAX;
use raftbank_api::{
    AccountReply, BackupEvent, FailKind, HeldReply, HistoryQuery, IndexQuery, Listing, NodeReply, PaymentScope,
    RefusalCause, StatusReply,
};
use raftbank_index::{View, Zone};
use raftbank_ledger::{Account, AccountState, Hash, State, TIME_ZONE_KEY};
use raftbank_node::log_record;
use raftbank_query::{Error, Source};
use raftbank_query::{NameOrder, listing};
use raftbank_store::{SledReader, StoreError};
use raftbank_wire::server::Responder;
use tokio::sync::{Semaphore, mpsc};

use super::background::{self, ClientSink, Impatient};
use super::fair_queue::FairQueue;
use super::past_state::PastState;
use super::response::{Response, failed};
use crate::runtime::pace::CpuBudget;
use crate::runtime::scrub::Scrubber;
use crate::runtime::{WorkerEvent, last_backup};
use crate::verify::ExpectedCheckpoint;

/// Concurrent reads of blocks and of proofs in the log tree.
const BLOCK_READS_MAX: usize = 3;
/// Concurrent reads of a few index rows, which look up a request or complete a balance.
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
/// How long a refusal waits for its explanation.
const EXPLANATION_TIMEOUT: Duration = Duration::from_secs(2);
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
        tokio::task::spawn_blocking(move || _ = order.of(&snapshot));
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
            Q::BalanceProof { account, height } => {
                return self.prove(account, height.unwrap_or(head), responder, state);
            }
            Q::Block { .. } | Q::Blocks { .. } | Q::Inclusion { .. } | Q::Consistency { .. } => &self.block_reads,
            Q::Payment(ref query) if query.scope == PaymentScope::Details => &self.point_reads,
            Q::Payment(_) => &self.short_streams,
            Q::Entries(ref ids) if ids.len() == 1 => &self.point_reads,
            Q::Entries(_) => &self.short_lists,
            Q::Voters => &self.replays,
            Q::Report(_) | Q::Search(_) => &self.queries,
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
    fn prove(&self, account: String, height: u64, responder: Responder<NodeReply>, now: &State) {
        let head = now.tip().height;
        let parsed = Account::parse(&account);
        let prove = move |state: &State| raftbank_query::balance_proof(&account, state);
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
        let zone = zone_of(state);
        let head = state.tip().height;
        // One account needs no snapshot.
        if let Listing::Account(account, at) = request {
            return self.spawn(&self.short_lists, responder, move |reader, caller| {
                let view = view(reader, head)?.in_zone(zone);
                raftbank_query::account_at(&view, &account, at, caller)
            });
        }
        let rows = u32::try_from(state.account_count()).unwrap_or(u32::MAX).clamp(1_024, SNAPSHOT_ROWS_MAX / 4);
        let Ok(pinned) = Arc::clone(&self.snapshot_rows).try_acquire_many_owned(rows) else {
            let message = "too many account listings are in progress on this node; retry shortly".to_owned();
            responder.finish(&failed(FailKind::NotExecuted, "overloaded", message));
            return;
        };
        let pool = match request {
            Listing::Page(_) | Listing::Totals { at: None, .. } => &self.pages,
            Listing::PageAt(..) | Listing::Turnover(_) => &self.queries,
            Listing::Accounts { .. } | Listing::Account(..) | Listing::Totals { .. } => &self.streams,
        };
        let snapshot = state.account_snapshot();
        let order = Arc::clone(&self.name_order);
        self.spawn(pool, responder, move |reader, caller| {
            let _pinned = pinned;
            let view = || view(reader, snapshot.height).map(|view| view.in_zone(zone));
            let accounts = &order.of(&snapshot);
            match request {
                Listing::Page(query) => Ok(listing::page(accounts, &query)),
                Listing::PageAt(query, at) => raftbank_query::page_at(&view()?, accounts, &query, at, caller),
                Listing::Turnover(query) => raftbank_query::turnover(&view()?, accounts, &query, caller),
                Listing::Accounts { prefix, at: None } => listing::all(accounts, &prefix, caller),
                Listing::Accounts { prefix, at: Some(at) } => {
                    raftbank_query::accounts_at(&view()?, accounts, &prefix, at, caller)
                }
                Listing::Account(account, at) => raftbank_query::account_at(&view()?, &account, at, caller),
                Listing::Totals { prefix, at: None } => listing::totals_under(accounts, &prefix),
                Listing::Totals { prefix, at: Some(at) } => {
                    raftbank_query::totals_at(&view()?, accounts, &prefix, at, caller)
                }
            }
        });
    }

    /// Merges the expired holds in the index into the `recent` ones that the node still has in memory.
    pub(super) fn expired_holds(
        &self,
        recent: HeldReply,
        after: (u64, String),
        until_ms: u64,
        responder: Responder<NodeReply>,
    ) {
        self.spawn(&self.block_reads, responder, move |reader, _| {
            raftbank_query::expired(&reader.index().view(), recent, &after, until_ms)
        });
    }

    /// Adds the newest records that the node does not have in memory, as after a restart, and responds.
    pub(super) fn complete_log(&self, mut reply: Box<StatusReply>, responder: Responder<NodeReply>) {
        let end = reply.last_index + 1;
        let first = end.saturating_sub(LOG_RECORDS_MAX).max(1);
        let missing =
            reply.consensus.log.as_ref().map_or(0..0, |log| first..log.first().map_or(end, |record| record.index));
        if missing.is_empty() {
            responder.finish(&NodeReply::Status(reply));
            return;
        }
        self.spawn(&self.block_reads, responder, move |reader, _| -> Result<_, Error> {
            // One at a time, because a record can have megabytes.
            for index in missing.rev() {
                let records = reader.ready_records(index, 1).map_err(|error| Error::Storage(Box::new(error)))?;
                let Some(record) = records.first() else { break };
                reply.consensus.log.get_or_insert_default().insert(0, log_record(record, reply.commit_index));
            }
            Ok(NodeReply::Status(reply))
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

    /// Derives the causes of refusals that the node no longer remembers, and passes them to `respond` together with
    /// the index. Their outcomes are known already, so a search that takes too long leaves the causes empty.
    pub(super) fn explain(
        &self,
        positions: Vec<(u64, u32)>,
        responder: Responder<NodeReply>,
        head: u64,
        respond: impl FnOnce(Result<(View, Vec<RefusalCause>), Error>) -> Response + Send + 'static,
    ) {
        let Pool::Slow(replays) = &self.replays else { unreachable!("replays are slow") };
        let replays = Arc::clone(replays);
        let deadline = Instant::now() + EXPLANATION_TIMEOUT;
        self.spawn(&self.explanations, responder, move |reader, caller| {
            let explained = view(reader, head).and_then(|view| {
                let sink = Impatient { caller, deadline };
                let causes = match raftbank_query::explain(&view, &positions, || replays.try_acquire().ok(), &sink) {
                    Err(Error::Disconnected) => vec![RefusalCause::default(); positions.len()],
                    causes => causes?,
                };
                Ok((view, causes))
            });
            respond(explained)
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

    /// Reports on the data directory, after recording what has happened to a backup.
    pub(super) fn storage(&self, event: Option<BackupEvent>, responder: Responder<NodeReply>) {
        let scrubber = self.scrubber.clone();
        self.spawn(&self.pages, responder, move |_, _| {
            let dir = scrubber.data_dir();
            let (what, recorded) = match event {
                Some(BackupEvent::Taken { height }) => ("backup", last_backup::write(dir, height)),
                Some(BackupEvent::Verified { passed }) => {
                    ("verification", last_backup::write_verification(dir, Some(passed)))
                }
                None => ("", Ok(())),
            };
            if let Err(error) = recorded {
                return Ok(failed(FailKind::Internal, "disk", format!("cannot record the {what}: {error}")));
            }
            let unreadable = |error: StoreError| failed(FailKind::Internal, "disk", error.to_string());
            Ok(scrubber.status().map(Box::new).map_or_else(unreadable, NodeReply::Storage))
        });
    }
}
