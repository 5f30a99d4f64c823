//! Generates client requests.

use raftbank_api::{Interest, Many, NodeRequest};
use raftbank_ledger::{
    Account, Amount, Asset, Hash, MemberChange, MemberKey, Money, OVERDRAFT_UNLIMITED, Operation, Original, Request,
};

use super::program::Program;
use super::transactions;
use super::values::{self, OVERDRAWN, account, author, id, leg, money};
use crate::testing::{name, signer};

/// Returns a well-formed write.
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
            pending: values::id(program),
            amount: Amount::new(program.byte().into()).ok().map(Money::from),
            memo: String::new(),
        },
        8 => Operation::Void { pending: values::id(program) },
        9 => Operation::Overdraft {
            account: Account::parse(OVERDRAWN).expect("a name"),
            asset: Asset::NONE,
            overdraft: [0, 50, OVERDRAFT_UNLIMITED][usize::from(program.byte() % 3)],
        },
        10 => Operation::Close { account: account(program) },
        11 => {
            let id = values::id(program);
            let operation = if program.byte().is_multiple_of(2) { credit(program) } else { transfer(program) };
            let original = Box::new(Original { metadata: Default::default(), id, date: None, operation });
            Operation::Reverse { original, amount: Some(money(program)), memo: String::new() }
        }
        13.. => transactions::operation(program),
        _ => Operation::Put { key: vec![program.byte() % 4], value: program.chunk().to_vec() },
    };
    let request = Request::new(id.clone(), operation).or_else(|_| Request::new(id, credit(program)));
    transactions::with_options(program, request.expect("a credit is within the bounds"))
}

/// Returns a membership change.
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

/// Returns a batch of up to seven requests, which is sometimes empty or truncated.
pub(super) fn batch(program: &mut Program<'_>) -> Vec<u8> {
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

/// Returns any request that a client may send.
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
        11 => NodeRequest::WriteMany { requests: batch(program), by: author(program), timeout_ms },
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
