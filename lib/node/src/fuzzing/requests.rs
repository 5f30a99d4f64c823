//! Generates client requests.

use raftbank_api::{
    Command, Consistency, Interest, LeaderRequest, Many, NodeQuery, NodeRequest, Requests, StateQuery, Write,
};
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
    let flag = kind & 64 != 0;
    let command = match kind % 16 {
        0..4 if flag => Command::Write(detailed(program)),
        0..4 => Command::Write(Write { by: author(program), ..Write::one(write(program).encode()) }),
        4 => Command::Write(Write { by: author(program), ..Write::many(batch(program)) }),
        5 => Command::Write(Write { by: author(program), force: flag, ..Write::one(change(program).encode()) }),
        6..11 => Command::Read(state_query(program).into(), consistency(program)),
        11..13 => Command::Leader(leader_request(program)),
        _ => Command::Node(node_query(program)),
    };
    NodeRequest { command, timeout_ms }
}

/// Returns a write with any of its options.
fn detailed(program: &mut Program<'_>) -> Write {
    let options = program.byte();
    let requests = match options & 3 {
        0 => Requests::Many(batch(program)),
        _ => Requests::One(write(program).encode()),
    };
    Write {
        requests,
        by: author(program),
        with_details: options & 12 != 0,
        is_remainder: options & 16 != 0,
        force: false,
        unless: (options & 32 != 0).then(|| setting(program)),
        dry_run: (options >= 192).then(|| consistency(program)),
    }
}

fn consistency(program: &mut Program<'_>) -> Consistency {
    match program.byte() % 4 {
        0 | 1 => Consistency::Linearizable,
        2 => Consistency::AtLeast(program.near(2)),
        _ => Consistency::Local,
    }
}

fn state_query(program: &mut Program<'_>) -> StateQuery {
    let kind = program.byte();
    let flag = kind & 128 != 0;
    match kind % 8 {
        0 => StateQuery::Account { account: account(program).to_string(), with_metadata: flag },
        1 => StateQuery::Height,
        2 => StateQuery::Get(vec![program.byte() % 4]),
        3 => StateQuery::Keys {
            prefix: vec![0; usize::from(program.byte() % 2)],
            after: flag.then(|| vec![program.byte() % 4]),
        },
        4 => StateQuery::OpenHolds {
            needs_approval: program.byte() % 4 == 1,
            accounts: (0..program.byte() % 3).map(|_| account(program).to_string()).collect(),
            after: (program.byte() % 2 == 1).then(|| (program.near(2_000), id(program).to_string())),
        },
        5 => {
            let id = if flag { id(program).to_string() } else { String::new() };
            StateQuery::ExpiredHolds { after: (program.near(2_000), id), until_ms: program.near(3_000) }
        }
        6 => StateQuery::Ids((0..program.byte() % 4).map(|_| id(program).to_string()).collect()),
        _ => StateQuery::Settings { after: flag.then(|| program.chunk().to_vec()) },
    }
}

fn leader_request(program: &mut Program<'_>) -> LeaderRequest {
    let kind = program.byte();
    let flag = kind & 128 != 0;
    match kind % 4 {
        0 => LeaderRequest::ReadIndex { account: flag.then(|| account(program).to_string()) },
        1 => LeaderRequest::Status { probes_disks: flag },
        2 => LeaderRequest::Lead(name(program.byte() % 4).to_string()),
        _ => LeaderRequest::Finalize {
            id: id(program).to_string(),
            level: 1 + u32::from(program.byte()) % (LEVEL_MAX + 1),
        },
    }
}

fn node_query(program: &mut Program<'_>) -> NodeQuery {
    let kind = program.byte();
    match kind % 7 {
        0 => NodeQuery::Status { with_log: kind & 128 != 0 },
        1 => NodeQuery::Diagnose,
        2 => NodeQuery::Queue,
        3 => NodeQuery::Upgrade,
        4 => NodeQuery::Survivor,
        5 => NodeQuery::Checkpoint { size_min: program.near(2) },
        _ => {
            let interests = [Interest::Balances, Interest::Blocks, Interest::Node, Interest::Messages];
            NodeQuery::Watch(interests[usize::from(kind >> 6)])
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::mem::discriminant;

    use serde::de::DeserializeOwned;

    use super::{Hash, Program, leader_request, node_query, state_query};

    fn assert_complete<T: DeserializeOwned + Debug>(generate: fn(&mut Program<'_>) -> T) {
        let bytes: Vec<_> = (0..100_u32).flat_map(|number| Hash::of(&[&number.to_be_bytes()]).0).collect();
        let mut program = Program(&bytes);
        let mut yielded = Vec::new();
        while !program.0.is_empty() {
            yielded.push(discriminant(&generate(&mut program)));
        }
        for sample in raftbank_codec::hostile::each_variant::<T>() {
            assert!(yielded.contains(&discriminant(&sample)), "{sample:?}");
        }
    }

    #[test]
    fn grammar_yields_every_request_that_the_node_serves() {
        assert_complete(state_query);
        assert_complete(leader_request);
        assert_complete(node_query);
    }
}
