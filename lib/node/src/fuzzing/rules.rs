//! What clients ask, and which answers belong to it.

use raftbank_api::{
    ApiError, BalanceAfter, BalanceReply, FailKind, HELD_ROWS_MAX, HeldReply, HeldRow, Interest, KeysReply, Many,
    NodeReply, NodeRequest, QueueReply, SOFTWARE_BYTES_MAX, ValueReply, WatchEvent, unpack,
};
use raftbank_ledger::{
    Account, AccountState, Amount, Asset, Author, Balance, Entry, Hash, Leg, MemberChange, MemberKey, Money, NodeName,
    OVERDRAFT_UNLIMITED, Operation, Original, Pending, Request, RequestId,
};
use raftbank_proofs::Checkpoint;

use super::machine::{name, signer};
use super::{Program, transactions};

/// The only account that may owe something. How much changes, so it may owe more than it still could.
const OWES: &str = "carol";

/// One of few accounts, so that they meet.
pub(super) fn account(program: &mut Program<'_>) -> Account {
    let name = ["alice", "bob", OWES, "world"][usize::from(program.byte() % 4)];
    Account::parse(name).expect("a name")
}

/// One of few ids, so that they are repeated.
pub(super) fn id(program: &mut Program<'_>) -> RequestId {
    RequestId::parse(&format!("id-{}", program.byte() % 32)).expect("an id")
}

/// Nobody, one of two, or what is no name.
fn author(program: &mut Program<'_>) -> String {
    ["", "ann", "ben", "no name"][usize::from(program.byte() % 4)].to_owned()
}

/// An amount; most often one of few, so that payments are alike.
pub(super) fn money(program: &mut Program<'_>) -> Money {
    let units = match program.byte() {
        0 => Amount::MAX,
        units @ 1..100 => units.into(),
        _ => 100,
    };
    Amount::new(units).expect("an amount").into()
}

pub(super) fn leg(program: &mut Program<'_>) -> Leg {
    Leg { from: account(program), to: account(program), amount: money(program), memo: String::new() }
}

/// A request that a ledger takes.
pub(super) fn write(program: &mut Program<'_>) -> Request {
    let id = id(program);
    let transfer = |program: &mut Program<'_>| Operation::Transfer {
        from: account(program),
        to: account(program),
        amount: money(program),
        memo: String::new(),
    };
    let credit = |program: &mut Program<'_>| Operation::Credit {
        account: account(program),
        amount: money(program),
        memo: String::new(),
    };
    let operation = match program.byte() % 18 {
        0 => Operation::Open { account: account(program), asset: Asset::NONE, overdraft: 0 },
        1 => transfer(program),
        2 => credit(program),
        3 => Operation::Debit { account: account(program), amount: money(program), memo: String::new() },
        5 => Operation::Linked { legs: (0..2 + program.byte() % 3).map(|_| leg(program)).collect() },
        6 => Operation::Pending {
            from: account(program),
            to: account(program),
            amount: money(program),
            timeout_ms: 1 + 100 * u64::from(program.byte()),
            memo: String::new(),
            four_eyes: program.byte() % 2 == 1,
        },
        7 => Operation::Post {
            pending: self::id(program),
            amount: Amount::new(program.byte().into()).ok().map(Money::from),
            memo: String::new(),
        },
        8 => Operation::Void { pending: self::id(program) },
        9 => Operation::Overdraft {
            account: Account::parse(OWES).expect("a name"),
            asset: Asset::NONE,
            overdraft: [0, 50, OVERDRAFT_UNLIMITED][usize::from(program.byte() % 3)],
        },
        10 => Operation::Close { account: account(program) },
        11 => {
            let id = self::id(program);
            let operation = if program.byte().is_multiple_of(2) { credit(program) } else { transfer(program) };
            let original = Box::new(Original { metadata: Default::default(), id, date: None, operation });
            Operation::Reverse { original, amount: Some(money(program)), memo: String::new() }
        }
        13.. => transactions::operation(program),
        _ => Operation::Put { key: vec![program.byte() % 4], value: program.chunk().to_vec() },
    };
    let request = Request::new(id.clone(), operation).or_else(|_| Request::new(id, credit(program)));
    transactions::annotate(program, request.expect("a credit is within the bounds"))
}

/// A change of the members.
pub(super) fn change(program: &mut Program<'_>) -> Request {
    let id = id(program);
    let (name, key) =
        (name(program.byte() % 5), MemberKey(signer(program.byte() % 5, &Hash::ZERO).verifier().public()));
    let change = match program.byte() % 8 {
        0 => MemberChange::Promote { number: program.byte().into() },
        1 => MemberChange::Remove { name },
        2 => MemberChange::Rekey { name, key },
        3 => MemberChange::Signed { note: String::from_utf8_lossy(program.chunk()).into_owned() },
        4 => MemberChange::Add { name, key: MemberKey([program.byte(); 32]), votes: true },
        kind => MemberChange::Add { name, key, votes: kind > 5 },
    };
    Request::new(id, Operation::Member(change)).expect("within the bounds")
}

/// A batch of up to seven requests; now and then its end is missing, or it has none.
pub(super) fn many(program: &mut Program<'_>) -> Vec<u8> {
    let byte = program.byte();
    let mut many = Many::default();
    for _ in 0..byte % 8 {
        assert!(many.push(&write(program).encode()), "far below the bounds");
    }
    let mut bytes = many.into_bytes();
    if byte >= 240 {
        bytes.pop();
    }
    bytes
}

/// A request that a client may send.
pub(super) fn request(program: &mut Program<'_>) -> NodeRequest {
    let kind = program.byte();
    let timeout_ms = match program.byte() {
        255 => u32::MAX,
        byte => u32::from(byte) * 20,
    };
    let local = kind & 64 != 0;
    match kind % 16 {
        0 if local => {
            NodeRequest::WriteWithBalances { request: write(program).encode(), by: author(program), timeout_ms }
        }
        1 if local => {
            NodeRequest::DryRun { request: write(program).encode(), by: author(program), height_min: program.near(0) }
        }
        0..4 => NodeRequest::Write { request: write(program).encode(), by: author(program), timeout_ms },
        4 => NodeRequest::Balance { account: account(program).to_string(), local, timeout_ms },
        5 => NodeRequest::Accounts { local, timeout_ms },
        6 => NodeRequest::Get { key: vec![program.byte() % 4], local, timeout_ms },
        7 if local => NodeRequest::Status,
        7 => NodeRequest::Watch(match (kind & 32, kind & 128) {
            (0, 0) => Interest::Balances,
            (0, _) => Interest::Blocks,
            (_, 0) => Interest::Node,
            _ => Interest::Messages,
        }),
        8 => NodeRequest::Find { id: id(program).to_string() },
        9 => NodeRequest::Checkpoint { size_min: program.near(2), timeout_ms },
        10 if local => match program.byte() % 4 {
            0 => NodeRequest::Upgrade,
            level => NodeRequest::Finalize {
                id: id(program).to_string(),
                level: level.into(),
                force: kind & 128 != 0,
                timeout_ms,
            },
        },
        10 => NodeRequest::Diagnose,
        11 => NodeRequest::WriteMany { requests: many(program), by: author(program), timeout_ms },
        12 => NodeRequest::Held {
            account: local.then(|| account(program).to_string()),
            after: (program.byte() % 2 == 1).then(|| (program.near(2_000), id(program).to_string())),
        },
        13 if local => {
            let id = if program.byte() % 2 == 1 { id(program).to_string() } else { String::new() };
            NodeRequest::Expired { after: (program.near(2_000), id), until_ms: program.near(3_000) }
        }
        13 => NodeRequest::HeldById { ids: (0..program.byte() % 4).map(|_| id(program).to_string()).collect() },
        14 => match program.byte() % 6 {
            0 => NodeRequest::Lead { node: name(program.byte() % 4).to_string(), timeout_ms },
            1 => NodeRequest::Queue,
            2 => NodeRequest::Returned { ids: (0..program.byte() % 4).map(|_| id(program).to_string()).collect() },
            5 => NodeRequest::RefundTotals { ids: (0..program.byte() % 4).map(|_| id(program).to_string()).collect() },
            3 => NodeRequest::Assets {
                accounts: (0..program.byte() % 4).map(|_| account(program).to_string()).collect(),
            },
            _ => {
                let after = (program.byte() % 2 == 1).then(|| vec![program.byte() % 4]);
                NodeRequest::Keys { prefix: vec![0; usize::from(program.byte() % 2)], after, local, timeout_ms }
            }
        },
        _ => {
            let (request, by) = (change(program).encode(), author(program));
            NodeRequest::ChangeMembers { request, by, force: local, timeout_ms }
        }
    }
}

/// True for what can stand for who asks.
fn is_author(by: &str) -> bool {
    by.is_empty() || Author::parse(by).is_ok()
}

/// True if an account with this state can hold so much.
fn is_bounded(account: &str, state: &[u8], held: Balance) -> bool {
    let state = AccountState::decode(state).expect("a node tells canonical bytes");
    held >= 0 && (held <= state.balance || ["world", OWES].contains(&account))
}

/// # Panics
/// If the reply does not belong to the request.
pub(super) fn check_reply(request: &NodeRequest, reply: &NodeReply, last: bool) {
    assert!(last || matches!(request, NodeRequest::Watch(_)), "{request:?} got more than one reply");
    if let NodeReply::Failed(ApiError { kind, code, message }) = reply {
        assert!(!code.is_empty() && !message.is_empty());
        let malformed = match request {
            NodeRequest::Write { request, by, .. }
            | NodeRequest::WriteWithBalances { request, by, .. }
            | NodeRequest::DryRun { request, by, .. }
            | NodeRequest::ChangeMembers { request, by, .. } => Request::decode(request).is_err() || !is_author(by),
            NodeRequest::WriteMany { requests, by, .. } => unpack(requests).is_err() || !is_author(by),
            NodeRequest::Balance { account, .. } => Account::parse(account).is_err(),
            NodeRequest::Find { id } | NodeRequest::Finalize { id, .. } => RequestId::parse(id).is_err(),
            NodeRequest::Lead { node, .. } => NodeName::parse(node).is_err(),
            NodeRequest::Accounts { .. }
            | NodeRequest::Get { .. }
            | NodeRequest::Keys { .. }
            | NodeRequest::Queue
            | NodeRequest::Status
            | NodeRequest::Watch(_)
            | NodeRequest::Checkpoint { .. }
            | NodeRequest::Diagnose
            | NodeRequest::Held { .. }
            | NodeRequest::HeldById { .. }
            | NodeRequest::Expired { .. }
            | NodeRequest::Returned { .. }
            | NodeRequest::RefundTotals { .. }
            | NodeRequest::Upgrade
            | NodeRequest::Assets { .. } => false,
            _ => true,
        };
        assert!(!malformed || matches!(kind, FailKind::Usage | FailKind::NotExecuted), "{request:?}: {reply:?}");
        return;
    }
    let fits = match (request, reply) {
        (
            NodeRequest::Write { request, by, .. } | NodeRequest::ChangeMembers { request, by, .. },
            NodeReply::Written(_),
        ) => Request::decode(request).is_ok() && is_author(by),
        (NodeRequest::WriteWithBalances { request, by, .. }, NodeReply::WrittenWithBalances { balances, .. }) => {
            let bounded = |after: &BalanceAfter| is_bounded(&after.account, &after.state, after.held);
            Request::decode(request).is_ok() && is_author(by) && balances.iter().all(bounded)
        }
        (NodeRequest::WriteMany { requests, by, .. }, NodeReply::WrittenMany { results }) => {
            is_author(by) && unpack(requests).expect("only a well-formed batch is executed").len() == results.len()
        }
        (
            NodeRequest::Balance { account, local, .. },
            NodeReply::Balance(BalanceReply { account: answered, local: from_state, state, held, .. }),
        ) => account == answered && local == from_state && is_bounded(account, state, *held),
        (NodeRequest::Held { .. } | NodeRequest::HeldById { .. }, NodeReply::Held(HeldReply { rows, .. })) => {
            rows.len() <= HELD_ROWS_MAX
        }
        (NodeRequest::Expired { after, until_ms }, NodeReply::Held(HeldReply { rows, time_ms, .. })) => {
            let ended = |row: &HeldRow| Pending::decode(&row.pending).expect("canonical bytes").expires_ms;
            let until_ms = until_ms.min(time_ms);
            rows.is_sorted_by_key(|row| (ended(row), &row.id))
                && rows.iter().all(|row| (after.0..=*until_ms).contains(&ended(row)))
        }
        (NodeRequest::Returned { ids }, NodeReply::Returned { rows }) => ids.len() == rows.len(),
        (NodeRequest::RefundTotals { ids }, NodeReply::RefundTotals { rows }) => ids.len() == rows.len(),
        (NodeRequest::DryRun { request, by, .. }, NodeReply::DryRun { entry, .. }) => {
            Request::decode(request).is_ok() && is_author(by) && (entry.is_empty() || Entry::decode(entry).is_ok())
        }
        (NodeRequest::Finalize { .. }, NodeReply::Written(_)) | (NodeRequest::Upgrade, NodeReply::Upgrade(_)) => true,
        (NodeRequest::Assets { accounts }, NodeReply::Assets { of, .. }) => accounts.len() == of.len(),
        (NodeRequest::Accounts { .. }, NodeReply::Accounts(_)) => true,
        (NodeRequest::Get { key, .. }, NodeReply::Value(ValueReply { key: answered, .. })) => key == answered,
        (NodeRequest::Keys { prefix, after, .. }, NodeReply::Keys(KeysReply { keys, .. })) => {
            let mut before = after.as_ref();
            keys.iter().all(|(key, _)| key.starts_with(prefix) && before.replace(key).is_none_or(|before| before < key))
        }
        (NodeRequest::Lead { node, .. }, NodeReply::Leads { node: answered, .. }) => node == answered,
        (NodeRequest::Queue, NodeReply::Queue(QueueReply { total, rows, .. })) => rows.len() as u64 <= *total,
        (NodeRequest::Status, NodeReply::Status(_)) => true,
        (NodeRequest::Watch(interest), NodeReply::Event(event)) if !last => match event {
            WatchEvent::Message { .. } => *interest == Interest::Messages,
            WatchEvent::Balance { .. } => *interest == Interest::Balances,
            WatchEvent::Block { .. } => matches!(interest, Interest::Blocks | Interest::Balances),
            _ => true,
        },
        (NodeRequest::Find { .. }, NodeReply::Found { height, .. }) => *height > 0,
        (NodeRequest::Checkpoint { size_min, .. }, NodeReply::Checkpoint { note }) => {
            Checkpoint::parse(note).expect("a checkpoint can be read").head.size >= *size_min
        }
        (NodeRequest::Diagnose, NodeReply::Diagnosis(diagnosis)) => {
            let bounded = |member: &raftbank_api::MemberDiagnosis| {
                member.software.as_ref().is_none_or(|software| software.len() <= SOFTWARE_BYTES_MAX)
            };
            !diagnosis.members.is_empty() && diagnosis.members.iter().all(bounded)
        }
        _ => false,
    };
    assert!(fits, "{request:?} got {reply:?}");
}
