//! Generates client requests.

use raftbank_api::{Interest, Many, NodeRequest};
use raftbank_ledger::{
    Account, Amount, Asset, Hash, LEVEL_MAX, MemberChange, MemberKey, Money, OVERDRAFT_UNLIMITED, Operation, Original,
    Request, SETTINGS_PREFIX, TIME_ZONE_KEY,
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
        12 => Operation::Put { key: setting(program), value: zone(program) },
        13.. => transactions::operation(program),
        _ => Operation::Put { key: vec![program.byte() % 4], value: program.chunk().to_vec() },
    };
    let request = Request::new(id.clone(), operation).or_else(|_| Request::new(id, credit(program)));
    transactions::with_options(program, request.expect("a credit is within the bounds"))
}

/// Returns the key of the time zone or of another setting.
fn setting(program: &mut Program<'_>) -> Vec<u8> {
    match program.byte() % 3 {
        0 => TIME_ZONE_KEY.to_vec(),
        other => [SETTINGS_PREFIX, &[other]].concat(),
    }
}

/// Returns the name of a time zone, which is sometimes unknown.
fn zone(program: &mut Program<'_>) -> Vec<u8> {
    match program.byte() {
        240.. => program.chunk().to_vec(),
        byte => format!("Fixed/{}", (i32::from(byte) - 120) * 900).into_bytes(),
    }
}

/// Returns a membership change.
pub(super) fn change(program: &mut Program<'_>) -> Request {
    let id = id(program);
    let name = name(program.byte() % 5);
    let key = MemberKey(signer(program.byte() % 5, &Hash::ZERO).verifier().public());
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
        2 | 3 if local => detailed(program, timeout_ms),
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
        10 if local => match u32::from(program.byte()) % (LEVEL_MAX + 2) {
            0 => NodeRequest::Upgrade,
            level => NodeRequest::Finalize { id: id(program).to_string(), level, force: kind & 128 != 0, timeout_ms },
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
            let request = change(program).encode();
            let by = author(program);
            NodeRequest::ChangeMembers { request, by, force: local, timeout_ms }
        }
    }
}

/// Returns one of the requests whose responses have effects, causes or settings.
fn detailed(program: &mut Program<'_>, timeout_ms: u32) -> NodeRequest {
    let kind = program.byte();
    let flag = kind & 128 != 0;
    let request = write(program).encode();
    let by = author(program);
    match kind % 12 {
        0 => NodeRequest::Execute { request, by, timeout_ms, is_remainder: flag },
        1 => NodeRequest::ExecuteUnless { setting: setting(program), request, by, timeout_ms, is_remainder: flag },
        2 => NodeRequest::WriteRemainder { request, by, timeout_ms },
        3 => NodeRequest::ExecuteDryRun { request, by, height_min: program.near(0), is_remainder: flag },
        4 => NodeRequest::ExplainedDryRun { request, by, height_min: program.near(0), is_remainder: flag },
        5 => NodeRequest::ExecuteMany { requests: batch(program), by, timeout_ms },
        6 => NodeRequest::ExecuteManyUnless { setting: setting(program), requests: batch(program), by, timeout_ms },
        7 => NodeRequest::Account { account: account(program).to_string(), local: flag, timeout_ms },
        8 => NodeRequest::Settings { after: flag.then(|| program.chunk().to_vec()) },
        9 => NodeRequest::LeaderStatus { timeout_ms },
        10 if flag => NodeRequest::CheckMembers { timeout_ms },
        10 => NodeRequest::LeaderReport,
        _ if kind >= 192 => NodeRequest::Survivor,
        _ if flag => NodeRequest::Consensus { with_log: true },
        _ => NodeRequest::Calendar,
    }
}

#[cfg(test)]
mod tests {
    use std::mem::discriminant;

    use raftbank_api::route::{Route, Routed};

    use super::{Hash, NodeRequest, Program, request};

    #[test]
    fn grammar_yields_every_request_that_the_node_serves() {
        let bytes: Vec<_> = (0..5_000_u32).flat_map(|number| Hash::of(&[&number.to_be_bytes()]).0).collect();
        let mut program = Program(&bytes);
        let mut yielded = Vec::new();
        while !program.0.is_empty() {
            yielded.push(discriminant(&request(&mut program)));
        }
        for sample in raftbank_codec::hostile::each_variant::<NodeRequest>() {
            let is_served = matches!(Routed::from(sample.clone()).route, Route::Leader(_) | Route::Local(_));
            assert_eq!(yielded.contains(&discriminant(&sample)), is_served, "{sample:?}");
        }
    }
}
