//! Random chains of transactions, refunds and controls. They are checked against an independent model, against every
//! other way to reach a state, and against the rules of money as a reader of the chain sees them.

use std::collections::BTreeSet;

use raftbank_codec::hostile::cases;
use raftbank_ledger::HoldList;

use super::archive::{fetch, restored};
use super::generator::Generator;
use super::model::{Model, Move, units};
use super::transactions::{NOW_MS, finalized, id};
use super::wallet::reserved;
use super::*;

/// A verb or a kind of step, and its outcome.
type Case = (&'static str, &'static str);

/// The time and the requests of each block after [`finalized`]. One seed in five stays at level 2; the others reach
/// level 3 after a few blocks, with open holds and refund totals from before. Half of those then reach level 6.
fn batches(seed: u64) -> Vec<(u64, Vec<Request>)> {
    let mut generator = Generator::new(seed, &finalized().0);
    let batch = |round| {
        let time_ms = NOW_MS + 10 * round;
        generator.model.begin(time_ms);
        if !seed.is_multiple_of(5) && round == seed % 7 {
            generator.level = WALLET_LEVEL;
            return (time_ms, vec![Request::raise_level(id("wallets"), WALLET_LEVEL)]);
        }
        if seed % 5 > 2 && round == 7 {
            generator.level = SOURCES_LEVEL;
            return (time_ms, vec![Request::raise_level(id("sources"), SOURCES_LEVEL)]);
        }
        (time_ms, (0..=generator.below(5)).map(|_| generator.request()).collect())
    };
    (0..if seed % 5 > 2 { 45 } else { 30 }).map(batch).collect()
}

/// The lines of an entry that changed balances. `state` is any after the entry.
fn moved<'a>(entry: &'a Entry, state: &'a State) -> Vec<EntryLine<'a>> {
    let mut lines = Vec::new();
    entry.for_each_line(|id| state.pendings().get(id).map(HoldRef::from), |line| lines.push(line));
    lines.retain(|line| line.moved);
    lines
}

fn as_move(line: EntryLine<'_>) -> Move {
    (line.from.into_owned(), line.to.into_owned(), units(line.amount))
}

#[test]
fn ledger_agrees_with_the_model_however_its_state_is_reached() {
    // An eighth of the seeds would miss some of the outcomes below.
    let seen: BTreeSet<_> = (0..cases(120).max(30)).flat_map(|seed| compare(seed.into())).collect();
    let expected = [
        (
            "transaction",
            "committed insufficient_funds exceeds_original unknown_request unknown_pending already_posted \
             already_voided pending_expired exceeds_pending account_frozen period_closed hold_id_taken",
        ),
        ("reverse", "committed exceeds_original"),
        ("post", "account_frozen exceeds_limit"),
        ("annotate", "committed unknown_account"),
        ("Draw", "committed insufficient_funds account_frozen account_closed unknown_account exceeds_limit"),
        ("Partial capture", "committed exceeds_pending account_frozen same_author already_posted pending_expired"),
        ("Hold adjustment", "committed insufficient_funds account_frozen four_eyes_hold pending_expired"),
        ("Capture", "exceeds_limit"),
        ("Refund", "exceeds_limit"),
        ("Account opened", "committed account_exists"),
        ("forced", "committed exceeds_original account_closed"),
        ("refund total of an open hold", "evicted"),
        ("hold on several", "committed insufficient_funds account_frozen account_closed unknown_account"),
        ("several payers in", "hold post void adjust reverse expiry"),
    ];
    let cases = expected.iter().flat_map(|(what, outcomes)| outcomes.split(' ').map(|outcome| (*what, outcome)));
    assert_eq!(cases.filter(|case| !seen.contains(case)).collect::<Vec<_>>(), [], "never seen");
}

fn compare(seed: u64) -> Vec<Case> {
    let (mut leader, first) = finalized();
    let mut model = Model::of(&leader);
    let mut evictions = Generator::new(!seed, &leader);
    let mut follower = leader.clone();
    let mut archive = leader.clone();
    let (mut indexer, _) = Replay::new(&genesis().block().unwrap(), 7).unwrap();
    indexer.push(&first).unwrap();
    let mut blocks = vec![first];
    let mut seen = Vec::new();
    let mut uncommitted = None::<(Header, Executed)>;
    for (time_ms, batch) in batches(seed) {
        model.begin(time_ms);
        let expected: Vec<_> = batch.iter().map(|request| model.execute(request)).collect();
        let (block, decisions) = push_at(&mut leader, time_ms, batch.clone());
        assert_eq!(outcomes(&decisions), expected, "seed {seed}: {batch:#?}");
        let moves: Vec<_> = block.entries.iter().flat_map(|entry| moved(entry, &leader)).map(as_move).collect();
        assert_eq!(moves, model.moves, "seed {seed}: {batch:#?}");
        assert_state_matches(&leader, &model, seed);
        seen.extend(block.entries.iter().flat_map(cases_of));
        let has_expired = |hold: &Pending| hold.status == PendingStatus::Expired && hold.parties().count() > 2;
        seen.extend(leader.pendings().rows().into_values().any(has_expired).then_some(("several payers in", "expiry")));

        // The follower checks each block before it commits the previous one, and evicts now and then. Its indexer takes
        // the changes without executing anything.
        let block = follower.read_block(&block.encode()).unwrap();
        let fetched = fetch(&archive, follower.lookup(batch.iter()));
        let under: Vec<_> = uncommitted.iter().map(|(header, executed)| (header, executed)).collect();
        let executed = follower.check_with(&fetched, &under, &block).unwrap();
        if let Some((header, executed)) = uncommitted.replace((block.header.clone(), executed)) {
            let delta = follower.commit(executed, &header).unwrap();
            let bytes = blocks.last().unwrap().encode();
            let changes = indexer.accept(&Outline::read(&bytes).unwrap(), delta).unwrap();
            indexer.adopt(&header, changes);
        }
        blocks.push(block);
        if evictions.below(3) == 0 {
            archive = replayed(&blocks[..blocks.len() - 1]).unwrap();
            follower.evict(archive.tip().height);
            let refunded = follower.pendings().open().filter(|(id, _)| archive.returned(id).is_some());
            seen.extend(refunded.map(|_| ("refund total of an open hold", "evicted")));
        }
    }
    assert_same(&replayed(&blocks).unwrap(), &leader);
    assert_eq!(indexer.finish().unwrap().tip(), follower.tip(), "seed {seed}");
    let restored = restored(&blocks, blocks.len() / 2);
    assert_eq!((restored.tip(), restored.closed_through()), (leader.tip(), leader.closed_through()), "seed {seed}");
    seen
}

fn assert_state_matches(state: &State, model: &Model, seed: u64) {
    assert_lists_of_holds(state, seed);
    for (account, (balance, _)) in &model.accounts {
        let found = (state.balance(account), state.pendings().held(account), state.is_frozen(account));
        assert_eq!(found, (Some(*balance), model.held(account), model.frozen.contains(account)), "seed {seed}");
    }
    let found = state.pendings().rows().into_iter();
    let found = found.map(|(id, hold)| (id, hold.is_open(), units(hold.amount), hold.posted, hold.expires_ms));
    let expected = model.holds.iter();
    let expected = expected.map(|(id, hold)| (id, hold.ended.is_none(), hold.amount(), hold.captured, hold.expires_ms));
    assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<_>>(), "seed {seed}");
}

/// A list has its open holds, and no deadline that none of them has.
fn assert_lists_of_holds(state: &State, seed: u64) {
    let holds = state.pendings();
    // A deadline that was left behind would show in no listing, and only take memory.
    assert_eq!(*holds, Pendings::of(holds.rows()), "seed {seed}");
    let named = holds.rows().into_values().flat_map(|hold| hold.accounts().cloned().map(HoldList::Of));
    let all = Vec::from_iter(named.chain([HoldList::AwaitingApproval]).collect::<BTreeSet<_>>());
    for lists in all.chunks(1).chain(all.chunks(3)) {
        let members = holds.open().filter(|(_, hold)| {
            lists.iter().any(|list| match list {
                HoldList::Of(account) => hold.accounts().any(|own| own == account),
                HoldList::AwaitingApproval => hold.not_by.is_some(),
            })
        });
        let deadlines: BTreeSet<_> = members.map(|(_, hold)| hold.expires_ms).collect();
        let expected = holds.open().filter(|(_, hold)| deadlines.contains(&hold.expires_ms));
        assert!(holds.candidates(lists, None).eq(expected), "seed {seed}: {lists:?}");
    }
}

/// An entry's verb, and the steps that committed or the one that was refused.
fn cases_of(entry: &Entry) -> Vec<Case> {
    let mut names = vec![entry.request.verb()];
    let mut shared = Vec::new();
    if let Some(Transaction { steps, failure, .. }) = entry.request.transaction() {
        let decided = (0..).zip(steps).filter(|(number, _)| failure.as_ref().is_none_or(|it| it.step == *number));
        names.extend(decided.map(|(_, step)| match step {
            Step::Hold { from, .. } if from.len() > 1 => "hold on several",
            _ if step.is_forced() => "forced",
            _ => step.summary().kind.label(),
        }));
        let is_shared = |pair: &&[EntryLine<'_>]| {
            pair[0].hold.is_some() && (pair[0].step, pair[0].refunded_step) == (pair[1].step, pair[1].refunded_step)
        };
        let lines = entry.lines(&[]);
        shared.extend(lines.windows(2).filter(is_shared).map(|pair| ("several payers in", steps[pair[0].step].op())));
    }
    names.into_iter().map(|name| (name, entry.outcome.code())).chain(shared).collect()
}

/// Needs no model, so it also holds where the model shares a mistake with the ledger.
#[test]
fn every_request_keeps_the_rules_of_money() {
    let mut refunded = BTreeSet::new();
    for seed in (0..cases(60)).map(|seed| 1_000 + u64::from(seed)) {
        let mut state = finalized().0;
        let mut audit = RefundAudit::default();
        for (time_ms, batch) in batches(seed) {
            // Holds expire in a block of their own, so that the next one has nothing but its request.
            push_at(&mut state, time_ms, Vec::new());
            for request in batch {
                let before = state.clone();
                let (block, _) = push_at(&mut state, time_ms, vec![request]);
                let lines = moved(&block.entries[0], &state);
                assert_keeps_the_rules(&before, &block.entries[0], &lines, &state);
                for line in &lines {
                    refunded.extend(audit.book(&block.entries[0].request.id, line));
                }
            }
        }
    }
    assert_eq!(Vec::from_iter(refunded), ["Capture", "Draw", "Partial capture", "Transfer"]);
}

fn assert_keeps_the_rules(before: &State, entry: &Entry, lines: &[EntryLine<'_>], after: &State) {
    if entry.outcome != Outcome::Committed {
        assert_eq!(
            (after.tip().state_root, after.pendings()),
            (before.tip().state_root, before.pendings()),
            "{entry:?}"
        );
    }
    assert_eq!(after.accounts().map(|(_, state)| state.balance).sum::<Balance>(), 0);
    for (name, now) in after.accounts() {
        let mut received: Balance = 0;
        let mut forced: Balance = 0;
        let mut spent: Balance = 0;
        for line in lines {
            match line.accounts().map(|account| account == name) {
                [true, _] if line.is_forced => forced += Balance::from(line.amount),
                [true, _] => spent += Balance::from(line.amount),
                [_, true] => received += Balance::from(line.amount),
                _ => {}
            }
        }
        let was = before.balance(name).unwrap_or(0);
        assert_eq!(now.balance, was + received - forced - spent, "the lines explain {name}: {entry:?}");

        // Debt beyond the limit grows only by force.
        let was_free = was - before.pendings().held(name);
        let is_free = now.balance - after.pendings().held(name);
        let floor = was_free.min(-Balance::from(now.overdraft())) - forced;
        assert!(name.is_world() || is_free >= floor, "{name} is overdrawn: {entry:?}");
        assert!(!before.is_frozen(name) || spent == 0, "{name} is frozen: {entry:?}");
    }
    for (id, hold) in after.pendings().open() {
        let old = before.pendings().get(id);
        let grew = old.is_some_and(|old| reserved(hold) > reserved(old) || hold.expires_ms > old.expires_ms);
        for (position, (payer, held)) in hold.held_by_payer().enumerate() {
            let was = old.and_then(|old| old.held_by_payer().nth(position)).map_or(0, |(_, held)| held);
            let is_extended = held > 0 && old.is_some_and(|old| hold.expires_ms > old.expires_ms);
            assert!(!(before.is_frozen(payer) && (held > was || is_extended)), "{payer} is frozen: {entry:?}");
        }
        assert!(!(grew && hold.not_by.is_some()), "{id} needs four eyes: {entry:?}");
        assert!(hold.expires_ms > after.tip().time_ms, "{id} is overdue");
    }
}

type Paid = Vec<(Account, u64)>;

/// What has been paid and not yet refunded, according to the lines alone.
#[derive(Default)]
struct RefundAudit {
    /// By request and step: its kind, and its payers in order.
    steps: BTreeMap<(RequestId, usize), (LineKind, Paid)>,
    /// By hold and payer.
    holds: BTreeMap<(RequestId, Account), u64>,
}

impl RefundAudit {
    /// Returns the kind of the step that the line refunds, unless it names a hold instead.
    fn book(&mut self, id: &RequestId, line: &EntryLine<'_>) -> Option<&'static str> {
        let amount = units(line.amount);
        let payer = Account::clone(if line.refunds.is_some() { &line.to } else { &line.from });
        let of_hold = line.hold.map(|hold| self.holds.entry((hold.clone(), payer)).or_default());
        let Some(payment) = line.refunds else {
            if let Some(left) = of_hold {
                *left += amount;
            }
            let (_, payers) = self.steps.entry((id.clone(), line.step)).or_insert((line.kind, Vec::new()));
            payers.push((line.from.clone().into_owned(), amount));
            return None;
        };
        if let Some(left) = of_hold {
            *left = left.checked_sub(amount).expect("at most what the hold captured from this payer");
        }
        let Some((kind, payers)) = self.steps.get_mut(&(payment.clone(), line.refunded_step.unwrap_or(0))) else {
            assert!(line.hold.is_some(), "it refunds nothing that was paid: {line:?}");
            return None;
        };
        if line.hold.is_some() {
            // Refunds by the hold's id have their own order, so a capture bounds only the sum.
            let left = payers.drain(..).map(|(_, left)| left).sum::<u64>().checked_sub(amount);
            payers.push((line.to.clone().into_owned(), left.expect("at most what was captured")));
            return Some(kind.label());
        }
        let (payer, left) = payers.iter_mut().rfind(|(_, left)| *left > 0).expect("something is left");
        assert_eq!(*payer, *line.to, "the last source comes first");
        *left = left.checked_sub(amount).expect("at most what the payer gave");
        Some(kind.label())
    }
}
