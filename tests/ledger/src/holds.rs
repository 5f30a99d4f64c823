//! Linked transfers and holds: each rule, and long random runs against a simple model.
#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;

/// Commits a batch and returns its outcome codes. Initially `alice` has 60 and `bob` 40.
fn codes(state: &mut State, time_ms: u64, batch: Vec<(&str, Operation)>) -> Vec<&'static str> {
    let batch = batch.into_iter().map(|(id, operation)| request(id, operation)).collect();
    outcomes(&push_at(state, time_ms, batch).1)
}

fn money(state: &State) -> [(Balance, Balance); 3] {
    ["alice", "bob", "world"].map(account).map(|name| (state.balance(&name).unwrap(), state.pendings().held(&name)))
}

fn status(state: &State, id: &str) -> &'static str {
    state.pendings().get(&RequestId::parse(id).unwrap()).map_or("none", |pending| pending.status.code())
}

fn expired(state: &State, after: (u64, Option<&str>), until_ms: u64) -> Vec<String> {
    let after = (after.0, after.1.map(|id| RequestId::parse(id).unwrap()));
    state.pendings().expired(after, until_ms).map(|(id, _)| id.to_string()).collect()
}

#[test]
fn linked_transfer_is_atomic() {
    let mut state = fresh();
    let linked = |legs: &[(&str, &str, u64)]| Operation::Linked {
        legs: legs.iter().map(|(from, to, value)| leg(from, to, *value)).collect(),
    };
    let before = state.tip().state_root;
    let refused = [
        // Each leg sees the earlier ones: alice has 59 after the first.
        ("1", linked(&[("alice", "bob", 1), ("alice", "bob", 60)])),
        ("2", linked(&[("alice", "bob", 1), ("bob", "nobody", 1)])),
        ("3", linked(&[("alice", "bob", 1), ("bob", "bob", 1)])),
        ("4", linked(&[("world", "bob", 1), ("world", "alice", Amount::MAX)])),
    ];
    let wanted = ["insufficient_funds", "unknown_account", "same_account", "balance_overflow"];
    assert_eq!(codes(&mut state, 2_000, refused.to_vec()), wanted);
    assert_eq!(state.tip().state_root, before, "a refusal changes nothing");
    assert_eq!(money(&state), [(60, 0), (40, 0), (-100, 0)]);
    // A leg can spend what an earlier leg brought in.
    let chain = linked(&[("world", "alice", 5), ("alice", "bob", 65), ("bob", "world", 105)]);
    assert_eq!(codes(&mut state, 2_000, vec![("5", chain)]), ["committed"]);
    assert_eq!(money(&state), [(0, 0), (0, 0), (0, 0)]);
}

#[test]
fn refused_linked_transfer_keeps_earlier_changes_of_its_block() {
    let mut state = fresh();
    let legs = vec![leg("alice", "bob", 10), leg("alice", "bob", 500)];
    let batch = vec![
        ("1", transfer("alice", "bob", 7)),
        ("2", Operation::Linked { legs }),
        ("3", transfer("alice", "bob", 53)),
    ];
    assert_eq!(codes(&mut state, 2_000, batch), ["committed", "insufficient_funds", "committed"]);
    assert_eq!(money(&state), [(0, 0), (100, 0), (-100, 0)]);
}

#[test]
fn held_funds_are_reserved_but_not_moved() {
    let mut state = fresh();
    let batch = vec![
        ("p1", pending("alice", "bob", 50, 100)),
        ("1", transfer("alice", "bob", 11)),
        ("2", debit("alice", 11)),
        ("p2", pending("alice", "bob", 11, 100)),
        ("3", Operation::Linked { legs: vec![leg("alice", "bob", 5), leg("alice", "bob", 6)] }),
        ("4", transfer("alice", "bob", 10)),
        ("5", transfer("alice", "bob", 1)),
    ];
    let short = "insufficient_funds";
    assert_eq!(codes(&mut state, 2_000, batch), ["committed", short, short, short, short, "committed", short]);
    assert_eq!(money(&state), [(50, 50), (50, 0), (-100, 0)]);
    assert_eq!((status(&state, "p1"), status(&state, "p2")), ("pending", "none"));
    // `world` can place holds without limit, and a payee cannot spend a hold before its capture.
    let batch = vec![
        ("p3", pending("world", "bob", 1_000, 100)),
        ("p4", pending("world", "bob", 1_000, 100)),
        ("6", transfer("bob", "alice", 51)),
    ];
    assert_eq!(codes(&mut state, 2_000, batch), ["committed", "committed", short]);
    assert_eq!(money(&state), [(50, 50), (50, 0), (-100, 2_000)]);
}

#[test]
fn hold_finishes_only_once() {
    let mut state = fresh();
    let batch = vec![
        ("p1", pending("alice", "bob", 20, 100)),
        ("p2", pending("alice", "bob", 20, 100)),
        ("p3", pending("alice", "bob", 20, 100)),
        ("1", post("p1", 21)),
        ("2", post("p1", 5)),
        ("3", post("p1", 5)),
        ("4", void("p1")),
    ];
    let done = "committed";
    let wanted = [done, done, done, "exceeds_pending", done, "already_posted", "already_posted"];
    assert_eq!(codes(&mut state, 2_000, batch), wanted);
    assert_eq!(money(&state), [(55, 40), (45, 0), (-100, 0)]);
    let batch = vec![
        ("5", void("p2")),
        ("6", void("p2")),
        ("7", post("p2", 0)),
        ("8", post("p3", 0)),
        ("9", post("8", 0)),
        ("10", void("nothing")),
    ];
    let wanted = [done, "already_voided", "already_voided", done, "unknown_pending", "unknown_pending"];
    assert_eq!(codes(&mut state, 2_000, batch), wanted);
    assert_eq!(money(&state), [(35, 0), (65, 0), (-100, 0)]);
    let [p1, p2, p3] = ["p1", "p2", "p3"].map(|id| state.pendings().get(&RequestId::parse(id).unwrap()).unwrap());
    assert_eq!([p1.posted, p2.posted, p3.posted], [5, 0, 20]);
    assert_eq!((p1.expires_ms, p1.amount.amount.get()), (2_100, 20));
}

#[test]
fn capture_that_would_overflow_leaves_the_hold_open() {
    let mut state = fresh();
    let batch = vec![
        ("p", pending("alice", "bob", 20, 100)),
        ("1", credit("bob", Amount::MAX - 40)),
        ("2", post("p", 0)),
        ("3", debit("bob", 20)),
        ("4", post("p", 0)),
    ];
    let done = "committed";
    assert_eq!(codes(&mut state, 2_000, batch), [done, done, "balance_overflow", done, done]);
    assert_eq!(money(&state)[1], (BALANCE_MAX, 0));
}

#[test]
fn holds_expire_by_block_time() {
    let mut state = fresh();
    codes(&mut state, 2_000, vec![("p1", pending("alice", "bob", 20, 100)), ("p2", pending("alice", "bob", 20, 101))]);
    // One millisecond before its deadline it can still be posted.
    assert_eq!(codes(&mut state.clone(), 2_099, vec![("1", post("p1", 0))]), ["committed"]);
    // A clock that goes back has no effect.
    assert_eq!(codes(&mut state, 0, vec![("x", put("k", "v"))]), ["committed"]);
    assert_eq!((state.tip().time_ms, status(&state, "p1")), (2_000, "pending"));
    let batch = vec![("2", post("p1", 0)), ("3", void("p1")), ("4", transfer("alice", "bob", 40))];
    assert_eq!(codes(&mut state, 2_100, batch), ["pending_expired", "pending_expired", "committed"]);
    assert_eq!((status(&state, "p1"), status(&state, "p2")), ("expired", "pending"));
    assert_eq!(money(&state), [(20, 20), (80, 0), (-100, 0)]);
    // Any block expires due holds.
    codes(&mut state, 1 << 50, vec![("5", put("k", "v"))]);
    assert_eq!(money(&state)[0], (20, 0));
}

#[test]
fn empty_block_is_valid_only_if_a_hold_expires() {
    let mut state = fresh();
    let (first, _) = push_at(&mut state, 2_000, vec![request("p", pending("alice", "bob", 20, 100))]);
    let before = state.clone();
    let (block, _) = push_at(&mut state, 2_100, vec![]);
    assert_eq!((money(&state)[0], status(&state, "p")), ((60, 0), "expired"));
    let root = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    assert_eq!((block.header.transaction_root.to_string().as_str(), block.header.request_count), (root, 0));
    assert_eq!(before.execute(None::<Request>, 2_100).block_bytes(&block.header), block.encode());
    let mut other = before.clone();
    let executed = other.check(&other.read_block(&block.encode()).unwrap()).unwrap();
    other.commit(executed, &block.header).unwrap();
    assert_same(&state, &other);
    assert_same(&state, &replayed(&[first, block]).unwrap());
    // A moment earlier there was nothing to do.
    let (early, _) = push_at(&mut before.clone(), 2_099, vec![]);
    assert_eq!(before.check(&before.read_block(&early.encode()).unwrap()).map(drop), Err(Violation::Empty));
}

#[test]
fn expiry_is_limited_per_block_and_overdue_holds_are_unusable() {
    let mut state = fresh();
    let late = EXPIRED_PER_BLOCK + 2;
    // Name order is the reverse of expiry order, except for the last holds, which expire together.
    let timeout = |n: usize| 10 + (late - n.max(2)) as u64;
    let batch = (0..late).map(|n| request(&format!("p{n:05}"), pending("world", "bob", 1, timeout(n)))).collect();
    push(&mut state, batch);
    assert_eq!(money(&state)[2].1, late as Balance);
    let batch = vec![("1", post("p00001", 0)), ("2", void("p00002")), ("3", post("p04097", 0))];
    assert_eq!(codes(&mut state, 90_000, batch), ["pending_expired"; 3]);
    assert_eq!(
        ["p00000", "p00001", "p00002", "p00003"].map(|id| status(&state, id)),
        ["expired", "pending", "pending", "expired"]
    );
    assert_eq!(money(&state)[2].1, 2);
    // All are listed as expired at once, including the overdue ones, and none again later.
    let wanted: Vec<String> = (3..late).rev().chain(0..3).map(|n| format!("p{n:05}")).collect();
    assert_eq!(expired(&state, (0, None), 90_000), wanted);
    codes(&mut state, 90_000, vec![("4", put("k", "v"))]);
    assert_eq!((status(&state, "p00001"), money(&state)[2].1), ("expired", 0));
    assert_eq!(expired(&state, (0, None), 90_000), wanted);
    assert_eq!(expired(&state, (90_000, None), u64::MAX), [""; 0]);
}

#[test]
fn expired_holds_are_listed_by_deadline() {
    let mut state = fresh();
    let hold = |timeout_ms| pending("alice", "bob", 1, timeout_ms);
    let batch =
        vec![("b", hold(10)), ("a", hold(10)), ("c", hold(20)), ("d", hold(20)), ("e", hold(20)), ("f", hold(30))];
    codes(&mut state, 2_000, batch);
    codes(&mut state, 2_001, vec![("1", post("c", 0)), ("2", void("d"))]);
    assert_eq!(expired(&state, (0, None), state.tip().time_ms), [""; 0]);
    codes(&mut state, 2_025, vec![("3", put("k", "v"))]);
    for (after, until_ms, wanted) in [
        ((0, None), 2_025, &["a", "b", "e"][..]),
        ((2_009, None), 2_025, &["a", "b", "e"]),
        ((2_010, None), 2_025, &["e"]),
        ((2_010, Some("a")), 2_025, &["b", "e"]),
        ((2_010, Some("a")), 2_019, &["b"]),
        ((2_010, Some("b")), 2_019, &[]),
        ((2_020, None), 2_025, &[]),
        ((2_020, Some("e")), 0, &[]),
        ((u64::MAX, None), 2_025, &[]),
    ] {
        assert_eq!(expired(&state, after, until_ms), wanted, "after {after:?} until {until_ms}");
    }
}

#[test]
fn canonical_bytes_of_linked_transfers_and_holds() {
    let legs = vec![leg("a", "b", 1), leg("b", "c", 2)];
    // Computed by a second implementation, as those in `format`.
    for (operation, bytes) in [
        (
            Operation::Linked { legs },
            "06017800000000000002016101620000000000000000000100036c6567016201630000000000000000000200036c6567",
        ),
        (pending("a", "b", 1, 300), "070178000000000001610162000000000000000000010004686f6c64000000000000012c00"),
        (post("p", 0), "08017800000000000170000000000000000000000000"),
        (post("p", 7), "08017800000000000170000000000000000000070000"),
        (void("p"), "09017800000000000170"),
    ] {
        assert_eq!(hex(&request("x", operation).encode()), bytes);
    }
    let bytes: Vec<u8> = Refusal::all().map(|refusal| Outcome::Refused(refusal).byte()).collect();
    assert_eq!(bytes, (1..=36).collect::<Vec<u8>>());
    for refusal in Refusal::all().map(Outcome::Refused) {
        assert_eq!(Outcome::from_byte(refusal.byte()), Ok(refusal));
    }
    assert!(Outcome::from_byte(37).is_err());
    let key = pending_key(&RequestId::parse("p").unwrap());
    assert_eq!(key, Hash::of(&[b"raftbank/pending/1\n", b"p"]));
}

#[test]
fn out_of_range_requests_are_rejected() {
    let id = || RequestId::parse("x").unwrap();
    let linked = |count: usize| Operation::Linked { legs: vec![leg("a", "b", 1); count] };
    for (count, is_valid) in [(0, false), (1, false), (2, true), (128, true), (129, false)] {
        assert_eq!(Request::new(id(), linked(count)).is_ok(), is_valid, "{count} legs");
        let raw = Request {
            metadata: Default::default(),
            id: id(),
            by: None,
            date: None,
            operation: linked(count),
            limit: None,
        }
        .encode();
        assert_eq!(Request::decode(&raw).is_ok(), is_valid, "{count} legs as bytes");
    }
    for (timeout_ms, is_valid) in [(0, false), (1, true), (TIMEOUT_MS_MAX, true), (TIMEOUT_MS_MAX + 1, false)] {
        let raw = Request {
            metadata: Default::default(),
            id: id(),
            by: None,
            date: None,
            operation: pending("a", "b", 1, timeout_ms),
            limit: None,
        }
        .encode();
        assert_eq!(Request::decode(&raw).is_ok(), is_valid, "{timeout_ms} ms");
    }
    let mut long = leg("a", "b", 1);
    long.memo = "m".repeat(257);
    assert!(Request::new(id(), Operation::Linked { legs: vec![leg("a", "b", 1), long] }).is_err());
    let too_much = [&[8, 1, b'x', 0, 0, 0, 0, 0, 1, b'p', 0, 0][..], &(Amount::MAX + 1).to_be_bytes()].concat();
    assert!(Request::decode(&too_much).unwrap_err().to_string().contains("too large"));
    // The largest linked transfer fits in an entry.
    let name = "n".repeat(64);
    let big = Leg { memo: "m".repeat(256), ..leg(&name, &"o".repeat(64), Amount::MAX) };
    let request = Request::new(RequestId::parse(&name).unwrap(), Operation::Linked { legs: vec![big; LEGS_MAX] });
    let entry = Entry { request: request.unwrap(), outcome: Outcome::Committed };
    assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
}

#[test]
fn hold_encoding_matches_the_format() {
    let row = Pending {
        status: PendingStatus::Posted,
        expires_ms: 258,
        from: Payers::One(account("a")),
        to: account("b"),
        amount: amount(9),
        posted: 7,
        partial: 0,
        ended_by: Some(RequestId::parse("q").unwrap()),
        not_by: Some(Author::parse("al").unwrap()),
    };
    assert_eq!(
        hex(&row.encode()),
        "01".to_owned()
            + "0000000000000102"
            + "01610162"
            + "0000"
            + "0000000000000009"
            + "0000000000000007"
            + "0171"
            + "02616c"
    );
}

/// A naive implementation of the rules, which recomputes every sum.
#[derive(Default)]
struct Model {
    balances: Vec<(String, i128)>,
    pendings: Vec<ModelHold>,
}

struct ModelHold {
    id: String,
    from: String,
    to: String,
    amount: i128,
    expires: u64,
    status: &'static str,
    posted: i128,
}

type ModelResult = Result<(), &'static str>;

impl Model {
    fn balance(&self, name: &str) -> Option<i128> {
        self.balances.iter().find(|(found, _)| found == name).map(|(_, balance)| *balance)
    }

    fn held(&self, name: &str) -> i128 {
        let open = self.pendings.iter().filter(|pending| pending.status == "pending" && pending.from == name);
        open.map(|pending| pending.amount).sum()
    }

    fn add(&mut self, name: &str, change: i128) {
        self.balances.iter_mut().find(|(found, _)| found == name).unwrap().1 += change;
    }

    fn check(&self, from: &str, to: &str, amount: i128) -> ModelResult {
        if from == to {
            return Err("same_account");
        }
        let (Some(payer), Some(payee)) = (self.balance(from), self.balance(to)) else { return Err("unknown_account") };
        if from != "world" && payer - self.held(from) < amount {
            return Err("insufficient_funds");
        }
        if payee + amount > i128::from(i64::MAX) { Err("balance_overflow") } else { Ok(()) }
    }

    fn transfer(&mut self, from: &str, to: &str, amount: i128) -> ModelResult {
        self.check(from, to, amount)?;
        self.add(from, -amount);
        self.add(to, amount);
        Ok(())
    }

    fn expire(&mut self, time: u64) {
        for pending in self.pendings.iter_mut().filter(|pending| pending.status == "pending" && pending.expires <= time)
        {
            pending.status = "expired";
        }
    }

    fn ended(&self, id: &str) -> Result<usize, &'static str> {
        let position = self.pendings.iter().position(|pending| pending.id == id).ok_or("unknown_pending")?;
        match self.pendings[position].status {
            "pending" => Ok(position),
            "posted" => Err("already_posted"),
            "voided" => Err("already_voided"),
            _ => Err("pending_expired"),
        }
    }

    fn execute(&mut self, time: u64, request: &Request) -> ModelResult {
        match &request.operation {
            Operation::Open { account, .. } if self.balance(account.as_str()).is_some() => Err("account_exists"),
            Operation::Open { account, .. } => {
                self.balances.push((account.to_string(), 0));
                Ok(())
            }
            Operation::Transfer { from, to, amount, .. } => self.transfer(from.as_str(), to.as_str(), (*amount).into()),
            Operation::Credit { account, amount, .. } => self.transfer("world", account.as_str(), (*amount).into()),
            Operation::Debit { account, amount, .. } => self.transfer(account.as_str(), "world", (*amount).into()),
            Operation::Put { .. } => Ok(()),
            Operation::Overdraft { .. } | Operation::Close { .. } | Operation::Asset(_) | Operation::Reverse { .. } => {
                unreachable!("not made here")
            }
            Operation::Member(_)
            | Operation::Transaction(_)
            | Operation::Freeze { .. }
            | Operation::Unfreeze { .. }
            | Operation::ClosePeriod { .. }
            | Operation::Attest(_)
            | Operation::Annotate { .. }
            | Operation::ReopenPeriod { .. } => unreachable!("none is made here"),
            Operation::Linked { legs } => {
                let before = self.balances.clone();
                let result = legs
                    .iter()
                    .try_for_each(|leg| self.transfer(leg.from.as_str(), leg.to.as_str(), leg.amount.into()));
                if result.is_err() {
                    self.balances = before;
                }
                result
            }
            Operation::Pending { from, to, amount, timeout_ms, .. } => {
                self.check(from.as_str(), to.as_str(), (*amount).into())?;
                self.pendings.push(ModelHold {
                    id: request.id.to_string(),
                    from: from.to_string(),
                    to: to.to_string(),
                    amount: (*amount).into(),
                    expires: time + timeout_ms,
                    status: "pending",
                    posted: 0,
                });
                Ok(())
            }
            Operation::Post { pending, amount, .. } => {
                let position = self.ended(pending.as_str())?;
                let ModelHold { from, to, amount: all, .. } = &self.pendings[position];
                let from = from.clone();
                let to = to.clone();
                let moved = amount.map_or(*all, Balance::from);
                if moved > *all {
                    return Err("exceeds_pending");
                }
                self.pendings[position].status = "freed";
                if let Err(refusal) = self.transfer(&from, &to, moved) {
                    self.pendings[position].status = "pending";
                    return Err(refusal);
                }
                self.pendings[position].status = "posted";
                self.pendings[position].posted = moved;
                Ok(())
            }
            Operation::Void { pending } => {
                let position = self.ended(pending.as_str())?;
                self.pendings[position].status = "voided";
                Ok(())
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn long_runs_agree_with_the_model(
        blocks in prop::collection::vec((0_u64..20, prop::collection::vec(any_operation(), 1..12)), 1..12)
    ) {
        let genesis = genesis().block().unwrap();
        let mut state = fresh();
        let mut verifier = Verifier::new(&genesis.encode()).unwrap();
        let mut books = Books::default();
        books.apply(&genesis);
        let mut model = Model::default();
        model.balances.extend([("alice".into(), 60), ("bob".into(), 40), ("world".into(), -100)]);
        let mut time = 2_000;
        let mut number = 0;
        let mut made: Vec<Block> = Vec::new();
        for (passed, operations) in blocks {
            let before = time;
            time += passed;
            let batch: Vec<Request> = operations.into_iter().map(|operation| {
                number += 1;
                request(&format!("id{number}"), operation)
            }).collect();
            model.expire(time);
            let wanted: Vec<&str> =
                batch.iter().map(|request| model.execute(time, request).err().unwrap_or("committed")).collect();
            let (block, decisions) = push_at(&mut state, time, batch);
            prop_assert_eq!(outcomes(&decisions), wanted);
            verifier.push(&block.encode()).unwrap();
            books.apply(&block);
            prop_assert_eq!(books.tree().root(), block.header.state_root);
            for (name, balance) in &model.balances {
                let name = account(name);
                prop_assert_eq!(state.balance(&name), Some(*balance));
                prop_assert_eq!(state.pendings().held(&name), model.held(name.as_str()));
                prop_assert!(name.is_world() || *balance >= model.held(name.as_str()));
            }
            prop_assert_eq!(state.accounts().map(|(_, state)| state.balance).sum::<Balance>(), 0);
            prop_assert_eq!(state.pendings().rows().len(), model.pendings.len());
            for wanted in &model.pendings {
                let found = state.pendings().get(&RequestId::parse(&wanted.id).unwrap()).unwrap();
                prop_assert_eq!((found.status.code(), i128::from(found.posted)), (wanted.status, wanted.posted));
                prop_assert_eq!(found.expires_ms, wanted.expires);
            }
            let over = model.pendings.iter().filter(|pending| pending.status == "expired" && pending.expires > before);
            let mut over: Vec<_> = over.map(|pending| (pending.expires, pending.id.clone())).collect();
            over.sort_unstable();
            let over: Vec<String> = over.into_iter().map(|(_, id)| id).collect();
            prop_assert_eq!(expired(&state, (before, None), time), over);
            made.push(block);
        }
        prop_assert_eq!(books.pendings(), state.pendings());
        assert_same(verifier.state(), &state);
        verifier.check_sums().unwrap();
        let again = replayed(&made).unwrap();
        prop_assert_eq!(again.pendings(), state.pendings());
        // A follower that checks all blocks before committing any reaches the same state.
        let mut follower = fresh();
        let mut checked: Vec<(Header, Executed)> = Vec::new();
        for block in &made {
            let under: Vec<(&Header, &Executed)> = checked.iter().map(|(header, executed)| (header, executed)).collect();
            let executed = follower.check_after(&under, block);
            prop_assert!(executed.is_ok(), "{:?}", executed.err());
            checked.push((block.header.clone(), executed.unwrap()));
        }
        // So does a leader that executes each block before the previous one is committed.
        let mut leader = fresh();
        for pair in made.windows(2) {
            let below = leader.check(&pair[0]).unwrap();
            let requests = pair[1].entries.iter().map(|entry| &entry.request);
            let ahead = leader.execute_behind((&pair[0].header, &below), requests, pair[1].header.time_ms);
            prop_assert_eq!(ahead.state_root, pair[1].header.state_root);
            leader.commit(below, &pair[0].header).unwrap();
        }
        for (header, executed) in checked {
            follower.commit(executed, &header).unwrap();
        }
        prop_assert_eq!(follower.pendings(), state.pendings());
    }
}
