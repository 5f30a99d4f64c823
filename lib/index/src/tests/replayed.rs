//! On random chains, every indexed answer equals a replay, and a state that evicts executes like one that does not.

use std::collections::BTreeSet;

use raftbank_api::{
    AccountQuery, AccountsReply, HeldReply, HeldRow, IndexQuery, Listing, MovementRow, NodeReply, PaymentQuery, Query,
    SearchQuery, When,
};
use raftbank_ledger::{Block, Day, Decision, Fetched, Operation, Outcome, Pending, RequestId, State, merkle};
use raftbank_query::{Error as QueryError, Position, Source};

use super::chain::{IndexedChain, TestSink};
use super::model::{Model, Span};
use super::random::Random;
use super::{DAY, NOON, account, cases, credit, id, money, request};
use crate::{Limits, View};

/// Compares a view with the model. A wrong answer panics; an error of the index is returned.
pub struct Comparison<'a> {
    chain: &'a IndexedChain,
    view: &'a View,
    model: Model<'a>,
}

fn positions(rows: &[MovementRow]) -> Vec<Position> {
    rows.iter().map(|row| Position::new(row.height, row.index)).collect()
}

impl<'a> Comparison<'a> {
    pub fn new(chain: &'a IndexedChain, view: &'a View) -> Self {
        Self { chain, view, model: Model::of(chain, view, view.height()) }
    }

    fn ask(&self, request: &Query) -> Result<(Vec<MovementRow>, NodeReply), QueryError> {
        let sink = TestSink::new(usize::MAX);
        let last = self.chain.serve(self.view, request, &sink)?;
        let rows = sink.replies.into_inner().into_iter().flat_map(|reply| match reply {
            NodeReply::Movements { rows } => rows,
            _ => Vec::new(),
        });
        Ok((rows.collect(), last))
    }

    /// Every id, with its hold and refunds.
    pub fn ids(&self, as_of: u64) -> Result<(), QueryError> {
        let mut ids = self.model.ids();
        ids.push(id("never"));
        let found = self.model.archived(as_of);
        assert!(found.keys().all(|id| self.view.may_contain(std::slice::from_ref(id))), "a filter forgot an id");
        let fetched = self.view.fetch(ids.clone(), as_of)?;
        assert_eq!(fetched.found.len(), found.len(), "ids were forgotten");
        assert_eq!(fetched, Fetched { as_of, asked: ids, found });
        Ok(())
    }

    pub fn blocks(&self) -> Result<(), QueryError> {
        let blocks = &self.chain.blocks[..self.model.states.len()];
        let mut signed = Vec::new();
        for (height, block) in (0..).zip(blocks) {
            assert_eq!(self.view.block(height)?, block.encode());
            let is_signed = block.entries.iter().any(|entry| {
                matches!(entry.request.operation, Operation::Member(raftbank_ledger::MemberChange::Signed { .. }))
                    && entry.outcome == Outcome::Committed
            });
            signed.extend(is_signed.then_some(height));
        }
        assert_eq!(self.view.signed_blocks()?, signed);
        let leaves: Vec<_> = blocks.iter().map(|block| merkle::leaf_hash(&block.hash().0)).collect();
        for level in 0..8 {
            for (index, leaves) in (0..).zip(leaves.chunks_exact(1 << level)) {
                assert_eq!(self.view.log_node(level, index)?, merkle::root(leaves));
            }
        }
        Ok(())
    }

    fn span(&self, random: &mut Random, kinds: u64) -> Span {
        let head = self.model.head();
        let kind = random.below(kinds);
        let days = (random.time_ms - NOON) / DAY + 12;
        let mut ends = [0, 0].map(|_| match kind {
            0 => random.below(head + 1),
            1 => self.model.states[random.below(head + 1) as usize].tip().time_ms + random.below(3) - 1,
            _ => Day::of(NOON - 6 * DAY + random.below(days) * DAY).number().into(),
        });
        ends.sort_unstable();
        let [from, to] = ends.map(|end| {
            let when = [When::Height(end), When::Time(end), When::Day(end as u32)][kind as usize];
            Some(when).filter(|_| !random.one_in(4))
        });
        (from, to)
    }

    /// One random query of each kind.
    pub fn queries(&self, random: &mut Random) -> Result<(), QueryError> {
        let account = random.pick(&random.accounts());
        let only = random.one_in(2).then(|| account.to_string());
        let (from, to) = self.span(random, 3);
        let metadata = Vec::from_iter(random.one_in(2).then(|| random.pair()));
        let limit = random.pick(&[3, 50]);
        let mut query = SearchQuery { account: only, metadata, from, to, limit, ..SearchQuery::default() };
        let expected = self.model.search(&query);
        let mut found = Vec::new();
        loop {
            let (rows, NodeReply::Searched(end)) =
                self.ask(&IndexQuery::Search(Box::new(raftbank_api::LineSearch::from(query.clone()).into())).into())?
            else {
                panic!()
            };
            assert!(rows.len() <= limit as usize);
            found.extend(rows);
            query.before = end.next;
            if end.next.is_none() || found.len() > 20 {
                break;
            }
        }
        // The tests of the search cover the rows that only inherit the pair.
        found.retain(|row| {
            let metadata = raftbank_ledger::Entry::decode(&row.entry).unwrap().request.metadata;
            query.metadata.iter().all(|(key, value)| metadata.get(key) == Some(value))
        });
        assert!(expected.starts_with(&found), "{query:?}");
        assert!(query.before.is_some() || found.len() == expected.len(), "{query:?}");

        let height = self.model.head() - self.model.head().min(random.pick(&[0, 1, 2, 5, 20]));
        assert_eq!(self.view.account_metadata(&account, height)?, self.model.account_metadata(&account, height));

        let at = self.span(random, 3).1.unwrap_or(When::Height(self.model.head()));
        let (height, all) = self.model.accounts_at(at);
        let one = all.iter().filter(|(name, _)| name == account.as_str()).cloned().collect();
        self.pages_of_accounts(random, at, &all)?;
        let whole = Listing::Accounts { prefix: String::new(), at: Some(at) };
        for (listing, accounts) in [(Listing::Account(account.to_string(), at), one), (whole, all)] {
            let request = Query::from(listing);
            let sink = TestSink::new(usize::MAX);
            self.chain.serve(self.view, &request, &sink)?;
            let replies = sink.replies.into_inner();
            assert_eq!(replies.last(), Some(&NodeReply::Accounts(AccountsReply { height, accounts })), "{request:?}");
        }
        Ok(())
    }

    /// Pages also have the `world` accounts that were unused at that point.
    fn pages_of_accounts(&self, random: &mut Random, at: When, all: &[(String, Vec<u8>)]) -> Result<(), QueryError> {
        let mut query = AccountQuery { limit: random.pick(&[1, 2, 100]), ..AccountQuery::default() };
        let mut found = Vec::new();
        loop {
            let request = Query::from(Listing::PageAt(Box::new(query.clone()), at));
            let reply = self.chain.serve(self.view, &request, &TestSink::new(usize::MAX))?;
            let NodeReply::AccountPage(page) = reply else { panic!("{reply:?}") };
            found.extend(page.accounts);
            if page.more == 0 {
                break;
            }
            query.after = found.last().unwrap().0.clone();
        }
        found.retain(|row| all.iter().any(|(name, _)| *name == row.0) || !row.0.starts_with("world"));
        assert_eq!(found, all, "{at:?}");
        Ok(())
    }

    pub fn proof(&self, random: &mut Random) -> Result<(), QueryError> {
        let account = random.pick(&random.accounts()).to_string();
        let height = random.below(self.model.head() + 1);
        let expected = raftbank_query::balance_proof(&account, &self.model.states[height as usize])?;
        assert_eq!(self.ask(&Query::from(IndexQuery::BalanceProof { account, height: Some(height) }))?.1, expected);
        Ok(())
    }

    /// The holds and refund totals from the index must be those of the state.
    fn details(&self, id: &RequestId, entry: &raftbank_ledger::Entry) -> Result<(), QueryError> {
        let NodeReply::Payment(reply) = self
            .ask(&Query::from(IndexQuery::Payment(Box::new(PaymentQuery {
                id: id.to_string(),
                ..PaymentQuery::default()
            }))))?
            .1
        else {
            panic!()
        };
        let details = reply.details;
        let state = &self.model.states[self.model.head() as usize];
        let ids = raftbank_query::DetailIds::of(entry, id);
        let holds: Vec<_> = ids.holds.iter().filter_map(|id| Some((id, state.pendings().get(id)?))).collect();
        let rows = holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() });
        let counted: BTreeSet<_> = holds.iter().map(|(id, _)| *id).chain(ids.payment).collect();
        let totals = counted.into_iter().filter_map(|id| Some((id.to_string(), state.returned(id)?.encode())));
        assert_eq!(details.entry.entry, entry.encode());
        assert_eq!((details.holds, details.totals), (rows.collect(), totals.collect()), "{entry:?}");
        Ok(())
    }

    fn requests(&self) -> Result<(), QueryError> {
        for moved in self.model.requests.iter().map(|booked| &booked.moved) {
            let id = &moved.entry.request.id;
            let expected = (Position::new(moved.height, moved.index), moved.time_ms, moved.entry.clone());
            assert_eq!(self.view.find(id)?, Some(expected));
            let mut refunds = Vec::new();
            self.view.refunds(id, &mut |position| {
                refunds.push(position);
                Ok(())
            })?;
            assert_eq!(refunds, positions(&self.model.refunds(id)));
            for id in moved.entry.ids() {
                self.details(id, &moved.entry)?;
            }
        }
        for (id, hold) in self.model.states[self.model.head() as usize].pendings().rows() {
            let steps = self.model.hold_steps(id);
            let changed = (!hold.is_open() || !steps.is_empty()).then(|| hold.clone());
            assert_eq!(self.view.changed_hold(id, 0..=self.model.head())?, changed);
            assert_eq!(self.view.hold_steps(id, Position::new(self.model.head() + 1, 0), 999)?, positions(&steps));
        }
        for entry in self.chain.blocks[self.model.states.len()..].iter().flat_map(|block| &block.entries) {
            assert_eq!(self.view.find(&entry.request.id)?, None, "it is newer than the view");
        }
        Ok(())
    }
}

/// A node's response from memory alone.
fn expired(state: &State, (after_ms, after_id): &(u64, String), until_ms: u64) -> HeldReply {
    let height = state.tip().height;
    let time_ms = state.tip().time_ms;
    let holds = state.pendings().expired((*after_ms, RequestId::parse(after_id).ok()), until_ms.min(time_ms));
    let rows = holds.map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() }).collect();
    HeldReply { height, time_ms, rows, next: None }
}

fn compare_expired(chain: &IndexedChain, evicting: &State, random: &mut Random) {
    let mut places = vec![(0, String::new())];
    for HeldRow { id, pending } in expired(chain.state(), &places[0], u64::MAX).rows {
        let expires_ms = Pending::decode(&pending).unwrap().expires_ms;
        places.extend([(expires_ms, id), (expires_ms, String::new())]);
    }
    for (after, until_ms) in [(places[0].clone(), u64::MAX), (random.pick(&places), random.pick(&places).0)] {
        let reply = raftbank_query::expired(&chain.view(), expired(evicting, &after, until_ms), &after, until_ms);
        assert_eq!(reply.unwrap(), NodeReply::Held(expired(chain.state(), &after, until_ms)), "{after:?} {until_ms}");
    }
}

pub fn assert_same(restored: &State, expected: &State) {
    assert_eq!((restored.tip(), restored.log()), (expected.tip(), expected.log()));
    assert_eq!((restored.members(), restored.assets()), (expected.members(), expected.assets()));
    assert!(restored.accounts().eq(expected.accounts()));
    assert!(restored.values().eq(expected.values()));
    assert!(restored.pendings().open().eq(expected.pendings().open()));
}

/// Executes the next batch on both states, and records the outcomes of the requests that needed the archive.
fn step(chain: &mut IndexedChain, evicting: &mut State, random: &mut Random, seen: &mut BTreeSet<String>) {
    let batch = random.batch();
    evicting.set_secret(super::chain::SECRET);
    let fetch = |as_of| chain.view().fetch(evicting.lookup(batch.iter()), as_of).unwrap();
    // The index may be ahead of the last eviction.
    let fetched = chain.view().archived().map(fetch).unwrap_or_default();
    let executed = evicting.execute_with(&fetched, &batch, random.time_ms);
    let expected = chain.state().execute(&batch, random.time_ms);
    assert_eq!((&executed.decisions, executed.state_root), (&expected.decisions, expected.state_root));
    for (request, decision) in batch.iter().zip(&executed.decisions) {
        let is_evicted = |id| fetched.found.contains_key(id) && evicting.request(id).is_none();
        let is_late = evicting.references([request].into_iter()).iter().any(|id| fetched.found.contains_key(id));
        match decision {
            Decision::Duplicate { .. } if is_evicted(&request.id) => seen.insert("duplicate".to_owned()),
            Decision::IdReused if is_evicted(&request.id) => seen.insert("id_reused".to_owned()),
            Decision::Included { outcome, .. } if is_late => seen.insert(outcome.code().to_owned()),
            _ => false,
        };
    }
    chain.push(random.time_ms, batch);
    let Block { header, .. } = chain.blocks.last().unwrap();
    evicting.commit(executed, header).unwrap();
}

#[test]
fn every_response_equals_a_replay_of_the_chain() {
    let mut seen = BTreeSet::new();
    for seed in 0..cases(3, 40) {
        println!("seed {seed}");
        let mut random = Random::new(seed);
        let limits = Limits { flush_requests: random.pick(&[12, 24, 48]), merge_segments: random.pick(&[2, 3]) };
        let mut chain = IndexedChain::with(&random.genesis(), limits);
        let mut evicting = chain.state().clone();
        for round in 0..3 {
            let mut older = chain.view();
            for _ in 0..16 {
                if random.one_in(12) {
                    drop(older);
                    chain.reopen();
                    evicting = chain.indexer().state().unwrap();
                    assert_same(&evicting, chain.state());
                    older = chain.view();
                } else if random.one_in(20) {
                    chain.indexer().flush().unwrap();
                }
                step(&mut chain, &mut evicting, &mut random, &mut seen);
                if let Some(height) = chain.view().archived().filter(|_| random.one_in(2)) {
                    evicting.evict(height);
                }
                compare_expired(&chain, &evicting, &mut random);
            }
            // A view ignores the blocks, flushes and merges that came after it.
            for view in [older, chain.view()] {
                let comparison = Comparison::new(&chain, &view);
                if let Some(archived) = view.archived() {
                    comparison.ids(random.below(archived + 1)).unwrap();
                }
                for _ in 0..8 {
                    comparison.queries(&mut random).unwrap();
                }
                comparison.proof(&mut random).unwrap();
                if round == 1 {
                    comparison.requests().unwrap();
                    assert!(view.audit(&mut || true).unwrap());
                }
            }
        }
        let view = chain.view();
        let comparison = Comparison::new(&chain, &view);
        comparison.ids(view.archived().unwrap()).and_then(|()| comparison.blocks()).unwrap();
        assert!(view.segments.iter().any(|segment| segment.span.level > 0), "nothing was merged");
    }
    for case in ["duplicate", "id_reused", "committed", "exceeds_original", "already_posted", "pending_expired"] {
        assert!(seen.contains(case), "no request that needed the archive ended as {case}: {seen:?}");
    }
}

#[test]
fn lookup_beyond_the_segments_is_refused() {
    let (chain, _) = Random::chain(0, 5, Limits::default());
    assert!(matches!(chain.view().fetch(vec![id("r0")], 5), Err(crate::Error::Behind(5))));
}

#[test]
fn pages_of_expired_holds_continue_from_the_archive_into_memory() {
    let mut chain = IndexedChain::begun();
    chain.push(2, vec![request("in", credit("alice", 9_000))]);
    for (time_ms, count) in [(10, 1_300), (20, 900)] {
        let hold = |number: u64| {
            let from = account("alice");
            let to = account("world");
            let timeout_ms = 1 + number % 3;
            let memo = String::new();
            let hold = Operation::Pending { from, to, amount: money(1), timeout_ms, memo, four_eyes: false };
            request(&format!("{time_ms}-{number}"), hold)
        };
        chain.push(time_ms, (0..count).map(hold).collect());
    }
    chain.push(30, Vec::new());
    let evicting = chain.indexer().state().unwrap();
    let mut rows = Vec::new();
    let mut pages = 0;
    assert_eq!(evicting.pendings().rows().len(), 900);
    let mut next = Some((0, String::new()));
    while let Some(after) = next {
        let page = raftbank_query::expired(&chain.view(), expired(&evicting, &after, 99), &after, 99).unwrap();
        let NodeReply::Held(page) = page else { panic!("{page:?}") };
        rows.extend(page.rows);
        next = page.next;
        pages += 1;
    }
    assert_eq!((pages, rows.len()), (3, 2_200));
    assert_eq!(rows, expired(chain.state(), &(0, String::new()), 99).rows);
}

#[test]
fn audit_finds_an_id_that_was_paid_again_after_its_eviction() {
    let mut chain = IndexedChain::begun();
    let batch = [request("twice", credit("alice", 1))];
    chain.push(2, batch.to_vec());
    chain.indexer().flush().unwrap();
    let state = chain.indexer().state().unwrap();
    let forgetful = Fetched { as_of: 1, asked: vec![id("twice")], ..Fetched::default() };
    let executed = state.execute_with(&forgetful, &batch, 2);
    let block = executed.block(executed.seal(&state, 1, super::chain::node("n1")));
    chain.indexer().push(&block.encode(), None).unwrap();
    assert!(matches!(chain.view().audit(&mut || true), Err(crate::Error::Chain { height: 2, .. })));
}
