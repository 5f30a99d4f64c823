//! No decoder allocates according to a declared length. Each field of each kind of message is replaced by a huge value,
//! and peak memory is measured.
#![allow(clippy::unwrap_used, unsafe_code)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_api::{
    AccountsReply, Consistency, NodeReply, NodeRequest, PartitionCommand, PartitionReply, RelayReply, RelayRequest,
    StateQuery, ValueReply, Write,
};
use raftbank_codec::{decode, encode};
use raftbank_ledger::{
    Account, AccountState, Amount, Asset, Assets, Block, Engine, Entry, Genesis, GenesisAccount, LEVEL_MAX, Operation,
    Original, Outcome, Pending, Request, RequestId,
};
use raftbank_node::message::{Body, CallId, Envelope};
use raftbank_tests::members::founders;
use raftbank_wire::admission::{Answer, Hello, Roster, RosterEntry};
use raftbank_wire::faults::Faults;
use raftbank_wire::frame::{ReadTimeouts, read_frame, read_tagged};

/// serde preallocates up to 1 MiB for a declared list length, and a nested list can do so twice.
const SPARE_BYTES: usize = 9 << 18;
/// Bytes in memory for each byte on the wire.
const FACTOR: usize = 16;
/// The decoders' size limit in these tests, far above what they may allocate.
const LIMIT_BYTES: u64 = 64 << 20;

struct Counting;

#[global_allocator]
static COUNTING: Counting = Counting;

thread_local! {
    static LIVE: Cell<usize> = const { Cell::new(0) };
    static PEAK: Cell<usize> = const { Cell::new(0) };
}

/// `try_with` fails only during thread teardown, when nothing is measured.
fn grown(bytes: usize) {
    let _ = LIVE.try_with(|live| {
        live.set(live.get().wrapping_add(bytes));
        let _ = PEAK.try_with(|peak| peak.set(peak.get().max(live.get())));
    });
}

fn shrunk(bytes: usize) {
    // Memory from another thread may be freed here, so saturate at zero.
    let _ = LIVE.try_with(|live| live.set(live.get().saturating_sub(bytes)));
}

// SAFETY: every call is forwarded to the system allocator; the counters touch no other memory.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        grown(layout.size());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        shrunk(layout.size());
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        grown(size);
        shrunk(layout.size());
        unsafe { System.realloc(pointer, layout, size) }
    }
}

/// The peak heap use of `work`.
fn peak(work: impl FnOnce()) -> usize {
    let before = LIVE.with(Cell::get);
    PEAK.with(|peak| peak.set(before));
    work();
    PEAK.with(Cell::get) - before
}

/// Copies of a valid message, with a huge integer at each offset in turn.
fn with_false_lengths(good: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    let numbers = [1_u64 << 16, 1 << 20, 1 << 26, 1 << 32, u64::MAX >> 1, u64::MAX];
    let little = numbers.map(|number| number.to_le_bytes().to_vec());
    let big = [1_u32 << 16, 1 << 23, 1 << 26, u32::MAX].map(|number| number.to_be_bytes().to_vec());
    let encoded: Vec<Vec<u8>> = little.into_iter().chain(big).chain([vec![0xff; 2]]).collect();
    (0..good.len()).flat_map(move |at| {
        encoded.clone().into_iter().filter(move |length| at + length.len() <= good.len()).map(move |length| {
            let mut bytes = good.to_vec();
            bytes[at..at + length.len()].copy_from_slice(&length);
            bytes
        })
    })
}

fn assert_bounded(what: &str, good: &[u8], decode: impl Fn(&[u8])) {
    for bytes in [good.to_vec()].into_iter().chain(with_false_lengths(good)) {
        let taken = peak(|| decode(&bytes));
        let limit_bytes = SPARE_BYTES + FACTOR * bytes.len();
        assert!(taken <= limit_bytes, "{what}: {taken} bytes of memory for {} bytes: {bytes:02x?}", bytes.len());
    }
}

fn request() -> Request {
    let account = |name| Account::parse(name).unwrap();
    let amount = Amount::new(5).unwrap().into();
    let operation = Operation::Transfer { from: account("alice"), to: account("bob"), amount, memo: "rent".repeat(9) };
    Request::new(RequestId::parse("some-id").unwrap(), operation).unwrap()
}

/// An encoded account state.
fn state() -> Vec<u8> {
    AccountState::new(Asset::NONE, 5).encode()
}

fn block() -> Block {
    let accounts = ["alice", "bob"].map(|name| GenesisAccount::new(Account::parse(name).unwrap(), 5));
    Genesis {
        time_zone: None,
        name: "test".into(),
        salt: "salt".into(),
        members: founders(2),
        difficulty: 0,
        engine: Engine::Raft,
        level: LEVEL_MAX,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: accounts.to_vec(),
        transfers: Vec::new(),
    }
    .block()
    .unwrap()
}

#[test]
fn measurement_detects_a_greedy_decoder() {
    assert!(peak(|| drop(std::hint::black_box(vec![0_u8; 8 << 20]))) >= 8 << 20);
    let greedy = |bytes: &[u8]| drop(std::hint::black_box(vec![0_u8; usize::from(bytes[0]) << 16]));
    assert!(std::panic::catch_unwind(|| assert_bounded("greedy", &[0; 4], greedy)).is_err());
}

#[test]
fn requests_and_replies() {
    let set = PartitionCommand::Set { groups: "n1,n2/n3".into(), for_ms: Some(7) };
    for message in [
        NodeRequest::from(Write { by: "ann".into(), ..Write::one(request().encode()) }).within(5),
        NodeRequest::read(
            StateQuery::Account { account: "alice".into(), with_metadata: false },
            Consistency::Linearizable,
        )
        .within(5),
    ] {
        assert_bounded("request", &encode(&message), |bytes| drop(decode::<NodeRequest>(bytes, LIMIT_BYTES)));
    }
    let message = encode(&RelayRequest::Partition(set));
    assert_bounded("request of an operator", &message, |bytes| drop(decode::<RelayRequest>(bytes, LIMIT_BYTES)));
    let names = || vec!["n1".to_owned(), String::new(), "n3".to_owned()];
    for reply in [
        NodeReply::Accounts(AccountsReply {
            height: 1,
            accounts: names().into_iter().map(|name| (name, state())).collect(),
        }),
        NodeReply::Value(ValueReply { key: vec![1; 9], value: vec![2; 99], height: 1 }),
        NodeReply::Block { bytes: block().encode() },
    ] {
        assert_bounded("reply", &encode(&reply), |bytes| drop(decode::<NodeReply>(bytes, LIMIT_BYTES)));
    }
    let groups = encode(&RelayReply::Partition(PartitionReply {
        groups: vec![names(), names()],
        heals_in_ms: None,
        not_at: names(),
    }));
    assert_bounded("reply of the relay", &groups, |bytes| drop(decode::<RelayReply>(bytes, LIMIT_BYTES)));
}

#[test]
fn frames_between_nodes() {
    let envelope = |body| encode(&Envelope { incarnation: 2, wall_ms: 3, body });
    let call = CallId { process: 1, ticket: 2 };
    let accounts = NodeReply::Accounts(AccountsReply { height: 1, accounts: vec![("alice".into(), state()); 3] });
    // An append with two records, encoded by hand because only consensus can construct one.
    let list = (vec![1_u16, 2], vec![3_u16]);
    let records = vec![(1_u64, 5_u64, None, None), (2, 5, Some(vec![7_u8; 40]), Some(list))];
    let append = [encode(&(0_u32, 1_u32, 5_u64, 4_u32)), encode(&([0_u64; 4], 0_u32, records))].concat();
    for bytes in [
        envelope(Body::Forward {
            call,
            request: NodeRequest::from(Write { by: "ann".into(), ..Write::one(request().encode()) }).within(5),
        }),
        envelope(Body::Answer { call, reply: Some(accounts) }),
        [vec![1; 16], append].concat(),
    ] {
        assert!(decode::<Envelope>(&bytes, LIMIT_BYTES).is_ok());
        assert_bounded("envelope", &bytes, |bytes| drop(decode::<Envelope>(bytes, LIMIT_BYTES)));
    }
}

#[test]
fn requests_and_blocks_of_the_ledger() {
    let Request { id, operation, .. } = request();
    let Operation::Transfer { from, to, amount, .. } = operation.clone() else { panic!("{operation:?}") };
    let original = Box::new(Original { metadata: Default::default(), id: id.clone(), date: None, operation });
    let reverse = Operation::Reverse { original, amount: Some(amount), memo: "again".repeat(9) };
    for request in [request(), Request::new(id, reverse).unwrap()] {
        assert_bounded("ledger request", &request.encode(), |bytes| drop(Request::decode(bytes)));
    }
    let pending = Pending::new(from, to, amount, 5);
    assert_bounded("pending transfer", &pending.encode(), |bytes| drop(Pending::decode(bytes)));
    assert_bounded("assets", b"\x03EUR\x02\x04GOLD\x00", |bytes| drop(Assets::decode(bytes)));
    let entry = Entry { request: request(), outcome: Outcome::Committed };
    assert_bounded("entry", &entry.encode(), |bytes| drop(Entry::decode(bytes)));
    assert_bounded("block", &block().encode(), |bytes| drop(Block::decode(bytes)));
}

#[test]
fn frames_on_a_socket_and_handshakes() {
    let run = |work: &dyn Fn(&tokio::runtime::Runtime)| {
        work(&tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap());
    };
    let limit = Duration::from_secs(3_600);
    let timeouts = ReadTimeouts { idle: Some(limit), frame: limit };
    let plain = [&24_u32.to_be_bytes()[..], &[7; 24]].concat();
    run(&|runtime| {
        assert_bounded("frame", &plain, |mut bytes| drop(runtime.block_on(read_frame(&mut bytes, 8 << 20, timeouts))));
        assert_bounded("tagged", &plain, |mut bytes| {
            drop(runtime.block_on(read_tagged(&mut bytes, 8 << 20, timeouts)))
        });
    });
    // The handshake between a node and a relay.
    let entry = |number: u16| RosterEntry { number, name: format!("n{number}"), key: [7; 32], votes: true };
    let hello = encode(&Hello {
        fenced: None,
        cluster_id: [1; 32],
        number: 1,
        node: "n1".into(),
        incarnation: 5,
        software: "test".into(),
        roster: Roster { version: 1, members: (1..3).map(entry).collect() },
        faults: Faults::default(),
    });
    assert!(decode::<Hello>(&hello, LIMIT_BYTES).is_ok());
    assert_bounded("hello", &hello, |bytes| drop(decode::<Hello>(bytes, LIMIT_BYTES)));
    for response in
        [Answer::Welcome { connected: vec![1, 2] }, Answer::Refuse(RelayRefusal::new(Reason::Other, "message"))]
    {
        assert_bounded("answer", &encode(&response), |bytes| drop(decode::<Answer>(bytes, LIMIT_BYTES)));
    }
}
