//! Executes a batch: decides each request, and collects the block's entries and roots.
//!
//! The leader runs this to build a block, and each follower to check it. All must get the same bytes, so the result
//! depends only on the arguments: there is no clock but the block's time, and no I/O.
//!
//! Requests are decided in order, each seeing the effects of those before it:
//!
//! - A request whose id is taken adds nothing to the block. It is a duplicate if its content is the same, and an error
//!   otherwise.
//! - Any other becomes an entry, whether it commits or is refused. A refusal uses up its id too, so that a delayed
//!   retry cannot succeed after its client was told no.
//!
//! The ledger itself stays unchanged. Effects collect in an [`Overlay`], and are applied only if the block commits.

use std::borrow::{Borrow, Cow};

use super::{
    Blame, BlockContext, Decision, Executed, Ledger, Mode, Overlay, Parties, REQUESTS_PER_PASS, TransactionResult,
    rules,
};
use crate::chain::archive::Fetched;
use crate::chain::block::{BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, put_entry, root_of_body};
use crate::collections::index::ShortHash;
use crate::day::Day;
use crate::hash::Hash;
use crate::money::ids::IdRecord;
use crate::money::local_date::LocalDate;
use crate::money::outcome::Outcome;
use crate::money::remainder::Remainder;
use crate::money::request::{Operation, Request, Transaction};
use crate::money::totals::{Attestation, Prefix};
use crate::trees::movement_tree::{LEVEL_MOVEMENTS, MovementTree, has_leaves};

/// Enough for the entry of most transfers.
const ENTRY_BYTES_USUAL: usize = 128;

/// What the leader fills in as it executes a batch. The block records the requests as they are afterwards.
#[derive(Clone, Copy, Debug, Default)]
pub struct Adjustments<'a> {
    /// The ascending positions of the refunds to reduce to what is left of their payments: see [`Executed::reductions`].
    pub remainders: &'a [usize],
    /// The value date for payments that state none: see [`crate::LocalDate`].
    pub default_date: Option<Day>,
}

/// A batch that is being executed. Most fields become those of [`Executed`].
struct Execution<'a> {
    overlay: Overlay<'a>,
    /// See [`Adjustments::default_date`].
    local_day: Option<Day>,
    parent_ms: u64,
    /// What is left of [`Adjustments::remainders`].
    remainders: &'a [usize],
    decisions: Vec<Decision>,
    /// `None` if another node proposed the block.
    body: Option<Vec<u8>>,
    blames: Vec<(u32, Blame)>,
    reductions: Vec<(usize, Remainder)>,
    results: Vec<(u32, TransactionResult)>,
    attestation: Option<(u32, Box<Attestation>)>,
    /// `None` below feature level 4.
    movements: Option<MovementTree>,
}

/// What [`Execution::decide`] needs for each request of a pass. Computing it for the whole pass lets the processor fetch
/// ids and accounts ahead, and hash several requests side by side.
#[derive(Default)]
struct Prefetched {
    id_hashes: Vec<ShortHash>,
    digests: Vec<Hash>,
    parties: Vec<Option<Parties>>,
}

/// A request that the leader has changed, with its new digest.
struct Adjusted {
    request: Request,
    digest: Hash,
}

impl Adjusted {
    /// Boxed, because few requests are changed.
    fn new(request: Request) -> Box<Self> {
        Box::new(Self { digest: request.digest(), request })
    }
}

impl Ledger {
    /// Executes a batch as the next block, on top of the uncommitted `parents` (oldest first). `root` is the
    /// transaction root of a block that another node proposed; without it, the entries are encoded and hashed here.
    pub fn execute<R: Borrow<Request>>(
        &self,
        context: BlockContext,
        fetched: &Fetched,
        parents: &[&Executed],
        batch: impl IntoIterator<Item = R>,
        adjustments: Adjustments<'_>,
        root: Option<Hash>,
    ) -> Executed {
        let batch: Vec<R> = batch.into_iter().collect();
        // The rest is not generic, so that it is compiled once, and in this crate.
        let batch: Vec<_> = batch.iter().map(Borrow::borrow).collect();
        self.execute_all(context, fetched, parents, &batch, adjustments, root)
    }

    fn execute_all(
        &self,
        context: BlockContext,
        fetched: &Fetched,
        parents: &[&Executed],
        batch: &[&Request],
        adjustments: Adjustments<'_>,
        root: Option<Hash>,
    ) -> Executed {
        let capacity = batch.len().min(BLOCK_REQUESTS_MAX);
        let overlay = Overlay::new(self, fetched, parents, context, capacity, Mode::Execute);
        let mut execution = Execution::new(overlay, context, adjustments, capacity, root.is_none());
        let mut asked = fetched.asked.iter();
        let mut prefetched = Prefetched::default();
        // A pass is short enough that what is prefetched for it stays in the processor's cache.
        for submitted in batch.chunks(REQUESTS_PER_PASS) {
            with_default_dates(submitted, execution.local_day, |dated| {
                execution.prefetch(dated, &mut prefetched);
                assert!(
                    self.is_covered_by(fetched, &mut asked, dated.iter().copied()),
                    "the batch was looked up first"
                );
                execution.decide_each(submitted, dated, &prefetched);
            });
            execution.reserve_body(batch.len());
        }
        assert_eq!(execution.decisions.len(), batch.len(), "every request gets one decision");
        execution.finish(context, root)
    }
}

impl<'a> Execution<'a> {
    /// Decides the requests of a pass in order. `dated` are the `submitted` requests with their default value dates.
    fn decide_each(&mut self, submitted: &[&Request], dated: &[&Request], prefetched: &Prefetched) {
        let Prefetched { id_hashes, digests, parties } = prefetched;
        for (at, request) in dated.iter().enumerate() {
            // An ordinary transfer needs no adjustment.
            let adjusted = self.adjust(submitted[at], request, id_hashes[at]);
            let request = adjusted.as_ref().map_or(*request, |adjusted| &adjusted.request);
            let digest = adjusted.as_ref().map_or(&digests[at], |adjusted| &adjusted.digest);
            let decision = self.decide(request, id_hashes[at], digest, parties[at]);
            self.decisions.push(decision);
        }
    }

    /// Executes a request and adds it to the block, unless its id is taken. `hash` is that of the id.
    #[inline]
    fn decide(&mut self, request: &Request, hash: ShortHash, digest: &Hash, resolved: Option<Parties>) -> Decision {
        // This also sees the blocks in flight and the earlier requests of this batch.
        if let Some(record) = self.overlay.record_hashed(hash, &request.id) {
            return self.overlay.ledger.decide_repeat(record, request, *digest);
        }
        let index = u32::try_from(self.overlay.ids.rows().len()).expect("batches are bounded");
        let outcome = match self.overlay.apply(request, resolved) {
            Ok(()) => Outcome::Committed,
            Err(refusal) => {
                self.blames.extend(self.overlay.blame(&request.operation, refusal).map(|blame| (index, blame)));
                Outcome::Refused(refusal)
            }
        };
        let completed = match &request.operation {
            Operation::Transaction(transaction) => self.complete_transaction(index, request, transaction),
            Operation::Attest(requested) => self.complete_attestation(index, request, &requested.prefix),
            _ => None,
        };
        let recorded = completed.as_deref().unwrap_or(request);
        self.overlay.book(index, recorded, outcome, resolved);
        if has_leaves(recorded, outcome)
            && let Some(movements) = &mut self.movements
        {
            let hold = recorded.operation.ended_hold_of_single_verb().and_then(|id| self.overlay.holds.get(id));
            movements.push(index, recorded, hold);
        }
        if let Some(body) = &mut self.body {
            put_entry(body, recorded, outcome);
        }
        let local_date = LocalDate::after(request.date, self.overlay.time_ms, self.parent_ms);
        let record = IdRecord { height: self.overlay.height, index, digest: *digest, outcome, local_date };
        self.overlay.ids.push(hash, request.id.clone(), record);
        Decision::Included { index, outcome }
    }

    fn new(
        overlay: Overlay<'a>,
        context: BlockContext,
        adjustments: Adjustments<'a>,
        capacity: usize,
        is_proposer: bool,
    ) -> Self {
        Self {
            local_day: adjustments.default_date,
            parent_ms: context.parent_ms,
            remainders: adjustments.remainders,
            decisions: Vec::with_capacity(capacity),
            body: is_proposer.then(|| Vec::with_capacity(capacity.min(REQUESTS_PER_PASS) * ENTRY_BYTES_USUAL)),
            blames: Vec::new(),
            reductions: Vec::new(),
            results: Vec::new(),
            attestation: None,
            movements: (overlay.ledger.level(overlay.parents) >= LEVEL_MOVEMENTS).then(MovementTree::default),
            overlay,
        }
    }

    fn prefetch(&mut self, pass: &[&Request], prefetched: &mut Prefetched) {
        let ids = &self.overlay.ledger.ids;
        prefetched.id_hashes.clear();
        prefetched.id_hashes.extend(pass.iter().map(|request| ids.hash(&request.id)));
        ids.prefetch(&prefetched.id_hashes);
        prefetched.digests = Request::digests(pass.iter().copied());
        self.overlay.resolve(pass.iter().copied(), &mut prefetched.parties);
    }

    /// After the first pass, reserves room for the whole block. The requests of a batch tend to be alike.
    fn reserve_body(&mut self, batch_len: usize) {
        if let Some(body) = self.body.as_mut().filter(|_| self.decisions.len() == REQUESTS_PER_PASS) {
            body.reserve_exact((body.len() * (batch_len / REQUESTS_PER_PASS) * 9 / 8).min(BLOCK_BYTES_MAX));
        }
    }

    /// Computes the block's roots. `root` is the transaction root of a block that another node proposed.
    fn finish(self, context: BlockContext, root: Option<Hash>) -> Executed {
        let Execution { overlay, body, blames, reductions, results, attestation, movements, decisions, .. } = self;
        let BlockContext { height, time_ms, blinding_seed, .. } = context;
        let Overlay { ledger, parents, .. } = overlay;
        let body = body.unwrap_or_default();
        let (mut effects, ids) = overlay.finish();
        let own_root = || root_of_body(blinding_seed, &body).expect("execution encoded these entries");
        let backfills =
            blinding_seed.is_some() && ledger.backfill(parents).is_none_or(|before| before.cursor.is_some());
        let tree = ledger.plan_tree(&mut effects, parents, height, blinding_seed);
        Executed {
            movement_root: movements.and_then(|movements| movements.root(&effects.blinding()?)),
            transaction_root: root.unwrap_or_else(own_root),
            state_root: tree.root(),
            body,
            decisions,
            blames,
            reductions,
            height,
            time_ms,
            effects,
            ids,
            hasher: ledger.ids.hasher(),
            tree,
            results,
            attestation,
            backfills,
        }
    }

    /// Returns what to execute in place of the next request, if its default date or its amount must change.
    #[inline]
    fn adjust(&mut self, submitted: &Request, dated: &Request, hash: ShortHash) -> Option<Box<Adjusted>> {
        let default_date = self.local_day.filter(|_| submitted.date != dated.date);
        let undated = default_date.and_then(|day| self.without_default_date(submitted, hash, day));
        let position = self.decisions.len();
        if self.remainders.first() != Some(&position) {
            return undated;
        }
        self.remainders = &self.remainders[1..];
        self.reduce(position, undated.as_ref().map_or(dated, |undated| &undated.request)).or(undated)
    }

    /// Returns a request as it was submitted, with its digest, if it must not get the local day. A retry keeps the date
    /// of its first attempt. And a move to a zone further west can make a closed day the local one.
    fn without_default_date(&self, submitted: &Request, hash: ShortHash, day: Day) -> Option<Box<Adjusted>> {
        let is_retry = self.overlay.record_hashed(hash, &submitted.id).is_some();
        let is_closed = rules::is_in_closed_period(day, self.overlay.closed_through());
        (is_retry || is_closed).then(|| Adjusted::new(submitted.clone()))
    }

    /// Returns a refund reduced to what is left of its payment now, with its digest, unless it stays as it is.
    #[cold]
    fn reduce(&mut self, position: usize, refund: &Request) -> Option<Box<Adjusted>> {
        let remainder = self.overlay.remainder(refund)?;
        let reduced = refund.reduced_to(remainder)?;
        self.reductions.push((position, remainder));
        Some(Adjusted::new(reduced))
    }

    /// Keeps the result of the transaction that was just executed, and returns the request with it, as the block
    /// records it. A block from another node has its results already.
    #[cold]
    fn complete_transaction(&mut self, index: u32, request: &Request, steps: &Transaction) -> Option<Box<Request>> {
        let result = std::mem::take(&mut self.overlay.result);
        let completed = self.body.is_some().then(|| {
            let (effects, failure) = result.clone();
            with_operation(request, Operation::Transaction(Box::new(Transaction { effects, failure, ..steps.clone() })))
        });
        self.results.push((index, result));
        completed
    }

    /// Likewise for an attestation. It describes the state before the block, so its position within the block does not
    /// matter.
    #[cold]
    fn complete_attestation(&mut self, index: u32, request: &Request, prefix: &Prefix) -> Option<Box<Request>> {
        let Overlay { ledger, parents, height, .. } = self.overlay;
        let totals = rules::attested_totals(&ledger.registry.accounts, parents, prefix);
        let attestation = Box::new(Attestation { prefix: prefix.clone(), as_of: height.saturating_sub(1), totals });
        let completed = self.body.is_some().then(|| with_operation(request, Operation::Attest(attestation.clone())));
        self.attestation = Some((index, attestation));
        completed
    }
}

/// Calls `then` with the requests, after giving `day` to the payments that state no value date.
fn with_default_dates<'a>(requests: &[&'a Request], day: Option<Day>, then: impl FnOnce(&[&Request])) {
    let Some(day) = day else { return then(requests) };
    let with_date = |request: &&'a Request| request.dated_by_default(day).map_or(Cow::Borrowed(*request), Cow::Owned);
    let dated: Vec<_> = requests.iter().map(with_date).collect();
    then(&dated.iter().map(Cow::as_ref).collect::<Vec<_>>());
}

fn with_operation(request: &Request, operation: Operation) -> Box<Request> {
    Box::new(Request { operation, ..request.clone() })
}
