//! Golden bytes for every variant. They may change, but the first change after a release must raise the protocol
//! version.
#![allow(clippy::unwrap_used)]

use std::fmt::Debug;

use raftbank_codec::{decode, encode};
use serde::de::DeserializeOwned;

use super::*;

/// Golden bytes, part by part: little-endian integers, `u64` lengths.
#[derive(Default)]
struct Golden(Vec<u8>);

impl Golden {
    fn variant(number: u8) -> Self {
        Self(vec![number, 0, 0, 0])
    }

    fn byte(mut self, byte: u8) -> Self {
        self.0.push(byte);
        self
    }

    /// A `u32` below 256.
    fn short(mut self, number: u8) -> Self {
        self.0.extend([number, 0, 0, 0]);
        self
    }

    /// A `u64` below 256, or a length.
    fn long(mut self, number: u8) -> Self {
        self.0.extend([number, 0, 0, 0, 0, 0, 0, 0]);
        self
    }

    /// An `i128` between -128 and 127.
    fn huge(mut self, number: i8) -> Self {
        let rest = if number < 0 { 0xff } else { 0 };
        self.0.push(number as u8);
        self.0.extend([rest; 15]);
        self
    }

    fn text(self, text: &str) -> Self {
        let mut golden = self.long(text.len() as u8);
        golden.0.extend(text.as_bytes());
        golden
    }

    fn hash(mut self, byte: u8) -> Self {
        self.0.extend([byte; 32]);
        self
    }

    fn raw(mut self, bytes: &[u8]) -> Self {
        self.0.extend(bytes);
        self
    }
}

fn check<T: Serialize + DeserializeOwned + Debug + PartialEq>(value: T, golden: Golden) {
    assert_eq!(encode(&value), golden.0, "{value:?}");
    assert_eq!(decode::<T>(&golden.0, 1 << 20).unwrap(), value);
}

#[test]
fn requests() {
    let variant = Golden::variant;
    check(
        NodeRequest::Write { request: b"ab".to_vec(), by: "u".into(), timeout_ms: 7 },
        variant(0).text("ab").text("u").short(7),
    );
    check(
        NodeRequest::Balance { account: "a".into(), local: true, timeout_ms: 7 },
        variant(2).text("a").byte(1).short(7),
    );
    check(NodeRequest::Accounts { local: false, timeout_ms: 7 }, variant(3).byte(0).short(7));
    check(NodeRequest::Get { key: b"k".to_vec(), local: false, timeout_ms: 7 }, variant(4).text("k").byte(0).short(7));
    check(NodeRequest::Status, variant(8));
    for (number, interest) in (0..).zip([Interest::Node, Interest::Blocks, Interest::Balances, Interest::Messages]) {
        check(NodeRequest::Watch(interest), variant(10).short(number));
    }
    check(
        NodeRequest::WriteWithBalances { request: b"ab".to_vec(), by: "u".into(), timeout_ms: 7 },
        variant(21).text("ab").text("u").short(7),
    );
    check(NodeRequest::Block { height: 9 }, variant(12).long(9));
    check(NodeRequest::Blocks { from: When::Height(1), to: None }, variant(13).short(0).long(1).byte(0));
    check(
        NodeRequest::Blocks { from: When::Time(1), to: Some(When::Day(2)) },
        variant(13).short(1).long(1).byte(1).short(2).short(2),
    );
    check(NodeRequest::Verify { against: None }, variant(14).byte(0));
    check(NodeRequest::Verify { against: Some((1, [0xaa; 32])) }, variant(14).byte(1).long(1).hash(0xaa));
}

#[test]
fn relay_requests() {
    check(RelayRequest::Status, Golden::variant(0));
    check(RelayRequest::Diagnose, Golden::variant(1));
    check(NodeRequest::ToRelay(RelayRequest::Diagnose), Golden::variant(62).short(1));
    let healed = RelayReply::Partition(PartitionReply { groups: Vec::new(), heals_in_ms: None, not_at: Vec::new() });
    check(NodeReply::FromRelay(Box::new(healed)), Golden::variant(52).short(3).long(0).byte(0).long(0));
    let partition = |number| Golden::variant(2).short(number);
    check(RelayRequest::Partition(PartitionCommand::Show), partition(0));
    let set = PartitionCommand::Set { groups: "n1/n2".into(), for_ms: Some(5) };
    check(RelayRequest::Partition(set), partition(1).text("n1/n2").byte(1).long(5));
    check(RelayRequest::Partition(PartitionCommand::Heal), partition(2));

    let link = |number| Golden::variant(3).short(number);
    check(RelayRequest::Link(LinkCommand::Show), link(0));
    let cut = LinkCommand::Cut { a: "n1".into(), b: "n2".into(), one_way: true, for_ms: None };
    check(RelayRequest::Link(cut), link(1).text("n1").text("n2").byte(1).byte(0));
    let restore = LinkCommand::Restore { a: "n1".into(), b: "n2".into() };
    check(RelayRequest::Link(restore), link(2).text("n1").text("n2"));
    let delay = LinkCommand::Delay { min_ms: 1, max_ms: 2, for_ms: Some(3) };
    check(RelayRequest::Link(delay), link(3).short(1).short(2).byte(1).long(3));
    let loss = LinkCommand::Loss { percent: 12.5, for_ms: None };
    check(RelayRequest::Link(loss), link(4).raw(&[0, 0, 0, 0, 0, 0, 0x29, 0x40]).byte(0));
    check(RelayRequest::Link(LinkCommand::Clear), link(5));
}

#[test]
fn replies() {
    let variant = Golden::variant;
    let written = |outcome| NodeReply::Written(Written { outcome, height: 3, index: 4, duplicate: true });
    check(written(WriteOutcome::Committed), variant(1).short(0).long(3).short(4).byte(1));
    let refused = WriteOutcome::Refused { code: "c".into(), message: "m".into() };
    check(written(refused), variant(1).short(1).text("c").text("m").long(3).short(4).byte(1));
    let written = Written { outcome: WriteOutcome::Committed, height: 3, index: 4, duplicate: false };
    let balances = vec![BalanceAfter { account: "a".into(), state: b"st".to_vec(), held: 3 }];
    check(
        NodeReply::WrittenWithBalances { written, balances },
        variant(20).short(0).long(3).short(4).byte(0).long(1).text("a").text("st").huge(3),
    );
    let kinds = [
        FailKind::Usage,
        FailKind::Refused,
        FailKind::NotExecuted,
        FailKind::Unknown,
        FailKind::Corruption,
        FailKind::Internal,
    ];
    for (number, kind) in (0..).zip(kinds) {
        let failed = NodeReply::Failed(ApiError { kind, code: "c".into(), message: "m".into() });
        check(failed, variant(0).short(number).text("c").text("m"));
    }
    check(
        NodeReply::Balance(BalanceReply {
            account: "a".into(),
            state: b"st".to_vec(),
            held: 3,
            pending: -2,
            height: 9,
            local: false,
        }),
        variant(3).text("a").text("st").huge(3).huge(-2).long(9).byte(0),
    );
    check(
        NodeReply::Accounts(AccountsReply {
            height: 9,
            accounts: vec![("a".into(), vec![1]), ("b".into(), vec![2, 3])],
        }),
        variant(4).long(9).long(2).text("a").long(1).byte(1).text("b").long(2).raw(&[2, 3]),
    );
    check(
        NodeReply::Value(ValueReply { key: b"k".to_vec(), value: b"v".to_vec(), height: 9 }),
        variant(5).text("k").text("v").long(9),
    );
    check(NodeReply::Block { bytes: b"b".to_vec() }, variant(12).text("b"));
    check(NodeReply::End { count: 2 }, variant(13).long(2));
    check(NodeReply::Progress { done: 1, total: 2 }, variant(14).long(1).long(2));
    check(
        NodeReply::Verified(VerifiedReply {
            ok: false,
            height: 1,
            head: [0xaa; 32],
            blocks: 2,
            transactions: 3,
            uncommitted: 4,
            problem: Some("p".into()),
        }),
        variant(15).byte(0).long(1).hash(0xaa).long(2).long(3).long(4).byte(1).text("p"),
    );
}

fn finding() -> Finding {
    Finding::problem("a.b", "m", "r")
}

#[test]
fn status_and_events() {
    let status = StatusReply {
        node: "n1".into(),
        role: NodeRole::Candidate,
        leader: Some("n2".into()),
        term: 3,
        height: 4,
        head: [0xaa; 32],
        members: vec![MemberStatus {
            id: "n2".into(),
            number: 2,
            part: MemberPart::Learner,
            key: [0xcc; 32],
            reachable: true,
            height: 5,
        }],
        members_version: 12,
        change_under_way: true,
        relays: vec![RelayConnection { address: "a".into(), connected: true, refused: None }],
        last_index: 6,
        commit_index: 7,
        applied_index: 8,
        findings: vec![finding()],
        cluster_id: [0xbb; 32],
        incarnation: 9,
        pending: 10,
        uptime_ms: 11,
        software: "s".into(),
    };
    check(
        NodeReply::Status(status),
        Golden::variant(8)
            .text("n1")
            .short(2)
            .byte(1)
            .text("n2")
            .long(3)
            .long(4)
            .hash(0xaa)
            .long(1)
            .text("n2")
            .raw(&[2, 0])
            .short(2)
            .hash(0xcc)
            .byte(1)
            .long(5)
            .long(12)
            .byte(1)
            .long(1)
            .text("a")
            .raw(&[1, 0])
            .long(6)
            .long(7)
            .long(8)
            .long(1)
            .text("a.b")
            .short(3)
            .text("m")
            .byte(1)
            .text("r")
            .hash(0xbb)
            .long(9)
            .long(10)
            .long(11)
            .text("s"),
    );
    let event = |number| Golden::variant(10).short(number);
    for (number, role) in (0..).zip([NodeRole::Leader, NodeRole::Follower, NodeRole::Candidate, NodeRole::Learner]) {
        let role = WatchEvent::Role { role, leader: None, term: 2 };
        check(NodeReply::Event(role), event(0).short(number).byte(0).long(2));
    }
    let block = WatchEvent::Block { height: 1, hash: [0xaa; 32], requests: 2 };
    check(NodeReply::Event(block), event(1).long(1).hash(0xaa).short(2));
    let balance = WatchEvent::Balance { account: "a".into(), state: b"st".to_vec(), height: 2 };
    check(NodeReply::Event(balance), event(2).text("a").text("st").long(2));
    let from = "a".into();
    let to = "b".into();
    let kind = "k".into();
    let says = "s".into();
    let message = WatchEvent::Message { from, to, time_ms: 3, kind, says };
    check(NodeReply::Event(message), event(4).text("a").text("b").long(3).text("k").text("s"));
}

#[test]
fn relay_replies() {
    check(
        RelayReply::Partition(PartitionReply {
            groups: vec![vec!["n1".into()], vec!["n2".into()]],
            heals_in_ms: Some(9),
            not_at: vec!["a".into()],
        }),
        Golden::variant(3).long(2).long(1).text("n1").long(1).text("n2").byte(1).long(9).long(1).text("a"),
    );
    let link = LinkReply {
        cuts: vec![LinkCut { from: "n1".into(), to: "n2".into(), heals_in_ms: None }],
        delay_ms: (1, 2),
        delay_ends_in_ms: None,
        loss_percent: 12.5,
        loss_ends_in_ms: Some(3),
        not_at: Vec::new(),
    };
    check(
        RelayReply::Link(link),
        Golden::variant(4)
            .long(1)
            .text("n1")
            .text("n2")
            .byte(0)
            .short(1)
            .short(2)
            .byte(0)
            .raw(&[0, 0, 0, 0, 0, 0, 0x29, 0x40])
            .byte(1)
            .long(3)
            .long(0),
    );
    let status = RelayStatusReply {
        software: "s".into(),
        uptime_ms: 1,
        cluster_id: Some([0xaa; 32]),
        members: vec![RelayMember { id: "n1".into(), connected: true, software: "t".into(), queued: 2 }],
        faults: true,
        counters: RelayCounters {
            forwarded: 3,
            forwarded_bytes: 4,
            delayed_now: 5,
            dropped_partition: 6,
            dropped_cut: 7,
            dropped_loss: 8,
            dropped_overflow: 9,
            dropped_absent: 10,
        },
    };
    check(
        RelayReply::Status(status),
        Golden::variant(1)
            .text("s")
            .long(1)
            .byte(1)
            .hash(0xaa)
            .long(1)
            .text("n1")
            .byte(1)
            .text("t")
            .long(2)
            .byte(1)
            .long(3)
            .long(4)
            .long(5)
            .long(6)
            .long(7)
            .long(8)
            .long(9)
            .long(10),
    );
}

#[test]
fn diagnoses() {
    check(NodeRequest::Diagnose, Golden::variant(9));
    let refused = || Refused { code: "c".into(), message: "m".into(), ago_ms: 1 };
    let member = MemberDiagnosis {
        id: "n1".into(),
        own: true,
        reachable: false,
        height: 2,
        clock_offset_ms: Some(3),
        software: Some("s".into()),
        heard_ms: None,
        incarnation: Some(4),
        refused: Some(refused()),
        dropped: vec![Dropped { times: 5, refused: refused() }],
    };
    let diagnosis = Diagnosis {
        node: "n1".into(),
        software: "s".into(),
        cluster_id: [0xaa; 32],
        findings: vec![finding()],
        leader: Some("n2".into()),
        uptime_ms: 5,
        relays: vec![RelayConnection { address: "a".into(), connected: true, refused: Some("no".into()) }],
        syncs: SyncFigures { count: 7, window: 8, p50_us: 9, p99_us: 10, max_us: 11 },
        folder: Some(FolderFigures { used_bytes: 12, free_bytes: 13, total_bytes: 14 }),
        members: vec![member],
        accounts: 15,
        memory_bytes: 16,
        round_trips_us: vec![None, Some(17)],
    };
    let head = Golden::variant(9).text("n1").text("s").hash(0xaa);
    let head = head.long(1).text("a.b").short(3).text("m").byte(1).text("r").byte(1).text("n2").long(5);
    let disk = head.long(1).text("a").byte(1).byte(1).text("no").long(7).short(8).long(9).long(10).long(11);
    let disk = disk.byte(1).long(12).long(13).long(14);
    let members = disk.long(1).text("n1").byte(1).byte(0).long(2).byte(1).long(3).byte(1).text("s").byte(0);
    let golden = members.byte(1).long(4).byte(1).text("c").text("m").long(1);
    let golden = golden.long(1).long(5).text("c").text("m").long(1);
    let golden = golden.long(15).long(16).long(2).byte(0).byte(1).long(17);
    check(NodeReply::Diagnosis(Box::new(diagnosis)), golden);

    let status = RelayStatusReply {
        software: "s".into(),
        uptime_ms: 1,
        cluster_id: None,
        members: Vec::new(),
        faults: false,
        counters: RelayCounters::default(),
    };
    let nodes = vec![RefusedNode { node: "n1".into(), times: 2, refused: refused() }];
    let golden = Golden::variant(2).text("s").long(1).byte(0).long(0).byte(0).raw(&[0; 64]);
    let golden = golden.long(1).text("n1").long(2).text("c").text("m").long(1);
    check(RelayReply::Diagnosis(RelayDiagnosis { status, refused: nodes }), golden);
}

#[test]
fn batches() {
    let requests = NodeRequest::WriteMany { requests: vec![7, 8], by: "u".into(), timeout_ms: 9 };
    check(requests, Golden::variant(1).long(2).raw(&[7, 8]).text("u").short(9));
    let change = NodeRequest::ChangeMembers { request: vec![7, 8], by: "u".into(), force: true, timeout_ms: 9 };
    check(change, Golden::variant(18).long(2).raw(&[7, 8]).text("u").byte(1).short(9));
    let written = Ok(Written { outcome: WriteOutcome::Committed, height: 1, index: 2, duplicate: true });
    let failed = Err(ApiError { kind: FailKind::Refused, code: "c".into(), message: "m".into() });
    let golden = Golden::variant(2).long(2).short(0).short(0).long(1).short(2).byte(1);
    check(NodeReply::WrittenMany { results: vec![written, failed] }, golden.short(1).short(1).text("c").text("m"));
}

#[test]
fn holds() {
    let held = NodeRequest::Held { account: Some("a".into()), after: Some((7, "p".into())) };
    check(held, Golden::variant(6).byte(1).text("a").byte(1).long(7).text("p"));
    check(NodeRequest::HeldById { ids: vec!["p".into()] }, Golden::variant(7).long(1).text("p"));
    check(NodeRequest::Expired { after: (7, "p".into()), until_ms: 8 }, Golden::variant(29).long(7).text("p").long(8));
    let row = HeldRow { id: "p".into(), pending: vec![4, 5] };
    let golden = Golden::variant(7).long(1).long(2).long(1).text("p").long(2).raw(&[4, 5]);
    let reply = NodeReply::Held(HeldReply { height: 1, time_ms: 2, rows: vec![row], next: Some((6, "p".into())) });
    check(reply, golden.byte(1).long(6).text("p"));
}

#[test]
fn leaders_queues_and_keys() {
    let variant = Golden::variant;
    check(NodeRequest::Lead { node: "n2".into(), timeout_ms: 7 }, variant(22).text("n2").short(7));
    check(NodeRequest::LeaderStatus { timeout_ms: 7 }, variant(66).short(7));
    check(NodeReply::Leads { node: "n2".into(), term: 7 }, variant(21).text("n2").long(7));

    check(NodeRequest::Queue, variant(23));
    let row = |place| QueueRow { request: NodeRequest::Status, asked_at: "n3".into(), place, waited_ms: 5 };
    let places = [
        (QueuePlace::Waiting, Golden::default().short(0)),
        (QueuePlace::Forwarded { to: "n2".into() }, Golden::default().short(1).text("n2")),
        (QueuePlace::Queued, Golden::default().short(2)),
        (QueuePlace::InBlock, Golden::default().short(3)),
    ];
    for (place, golden) in places {
        let reply = QueueReply { node: "n1".into(), leader: Some("n2".into()), total: 9, rows: vec![row(place)] };
        let head = variant(22).text("n1").byte(1).text("n2").long(9).long(1).short(8).text("n3");
        check(NodeReply::Queue(reply), head.raw(&golden.0).long(5));
    }

    let keys = |after| NodeRequest::Keys { prefix: b"k".to_vec(), after, local: true, timeout_ms: 7 };
    check(NodeRequest::Upgrade, variant(30));
    let finalize = NodeRequest::Finalize { id: "f".into(), level: 2, force: true, timeout_ms: 7 };
    check(finalize, variant(31).text("f").short(2).byte(1).short(7));
    check(NodeRequest::AllAccounts { at: None, height_min: 9 }, variant(32).byte(0).long(9));
    let query = AccountQuery { after: "a".into(), contains: "b".into(), patterns: vec!["c*".into()], limit: 5 };
    let golden = variant(33).text("a").text("b").long(1).text("c*").short(5).long(9);
    check(NodeRequest::AccountPage { query, height_min: 9 }, golden);
    let accounts = vec![("a".into(), b"s".to_vec())];
    let page = AccountPageReply { height: 9, accounts, more: 3, sums: vec![b"t".to_vec()] };
    check(NodeReply::AccountPage(page), variant(29).long(9).long(1).text("a").text("s").long(3).long(1).text("t"));
    check(keys(None), variant(24).text("k").byte(0).byte(1).short(7));
    check(keys(Some(b"k1".to_vec())), variant(24).text("k").byte(1).text("k1").byte(1).short(7));
    let reply = KeysReply { height: 9, keys: vec![(b"k1".to_vec(), 3)], next: Some(b"k1".to_vec()) };
    check(NodeReply::Keys(reply), variant(23).long(9).long(1).text("k1").long(3).byte(1).text("k1"));
}

#[test]
fn assets_and_movements() {
    let variant = Golden::variant;
    check(NodeRequest::Assets { accounts: vec!["a".into()] }, variant(25).long(1).text("a"));
    let assets = NodeReply::Assets { assets: vec![7, 8], of: vec![Some("EUR".into()), None] };
    check(assets, variant(27).long(2).raw(&[7, 8]).long(2).byte(1).text("EUR").byte(0));

    let from = Some(When::Day(9));
    let to = Some(When::Height(8));
    let movements = NodeRequest::Movements { account: Some("a".into()), from, to, after: Some((7, 6)) };
    check(
        movements,
        variant(26).byte(1).text("a").byte(1).short(2).short(9).byte(1).short(0).long(8).byte(1).long(7).short(6),
    );
    let row = |hold| MovementRow { height: 1, index: 2, time_ms: 3, entry: vec![7, 8], hold };
    let rows = vec![row(None), row(Some((vec![9], "m".into())))];
    let golden = |golden: Golden| golden.long(1).short(2).long(3).long(2).raw(&[7, 8]);
    let golden = golden(golden(variant(24).long(2)).byte(0)).byte(1).long(1).byte(9).text("m");
    check(NodeReply::Movements { rows }, golden);
    let moved = |state| NodeReply::Moved(MovedReply { from: 1, to: 2, before: -3, after: 4, state });
    let golden = || variant(25).long(1).long(2).huge(-3).huge(4);
    check(moved(None), golden().byte(0));
    check(moved(Some(vec![7, 8])), golden().byte(1).long(2).raw(&[7, 8]));

    check(NodeRequest::AccountsAt { account: None, at: When::Time(7) }, variant(27).byte(0).short(1).long(7));
    check(NodeRequest::Returned { ids: vec!["p".into()] }, variant(28).long(1).text("p"));
    let returned = NodeReply::Returned { rows: vec![None, Some((5, "q".into()))] };
    check(returned, variant(26).long(2).byte(0).byte(1).long(5).text("q"));
}

#[test]
fn author_is_set_in_every_write() {
    let request = vec![1];
    let by = String::new();
    let writes = [
        NodeRequest::Write { request: request.clone(), by: by.clone(), timeout_ms: 1 },
        NodeRequest::WriteWithBalances { request: request.clone(), by: by.clone(), timeout_ms: 1 },
        NodeRequest::WriteMany { requests: request.clone(), by: by.clone(), timeout_ms: 1 },
        NodeRequest::ChangeMembers { request, by, force: false, timeout_ms: 1 },
    ];
    for mut write in writes {
        write.set_author("alice");
        assert!(write.writes());
        assert_eq!(write.author_mut().map(|by| by.as_str()), Some("alice"));
    }
}

#[test]
fn without_own_copies_keeps_only_certain_duplicates() {
    let written = |height, index, duplicate| Written { outcome: WriteOutcome::Committed, height, index, duplicate };
    let single = |duplicate| NodeReply::Written(written(7, 0, duplicate));
    assert_eq!(single(true).without_own_copies(7), single(true), "it is at or below the height");
    assert_eq!(single(true).without_own_copies(6), single(false));
    assert_eq!(single(false).without_own_copies(9), single(false));
    // A row that repeats an earlier one is still a duplicate.
    let reused = Err(ApiError::new(FailKind::Refused, "id_reused", ""));
    let rows = |first| {
        let rows = [written(7, 0, first), written(7, 0, true), written(5, 0, true), written(8, 0, false)];
        NodeReply::WrittenMany { results: rows.map(Ok).into_iter().chain([reused.clone()]).collect() }
    };
    assert_eq!(rows(true).without_own_copies(5), rows(false));
}

#[test]
fn random_bytes_decode_to_an_error_or_to_themselves() {
    let mut bytes = [0_u8; 64];
    for _ in 0..20_000 {
        rand::fill(&mut bytes);
        // Small variant numbers and lengths, or nearly everything would end at the first field.
        bytes[0] %= 31;
        bytes[1..4].fill(0);
        bytes[5..12].fill(0);
        for end in [12, 20, 64] {
            if let Ok(request) = decode::<NodeRequest>(&bytes[..end], 64) {
                assert_eq!(encode(&request), bytes[..end]);
            }
            if let Ok(request) = decode::<RelayRequest>(&bytes[..end], 64) {
                assert_eq!(encode(&request), bytes[..end]);
            }
            let _ = (decode::<NodeReply>(&bytes[..end], 64), decode::<RelayReply>(&bytes[..end], 64));
        }
    }
}

#[test]
fn history_windows_and_refunds() {
    let variant = Golden::variant;
    let history = |window| NodeRequest::History { account: "a".into(), from: None, to: Some(When::Time(7)), window };
    let golden = || variant(34).text("a").byte(0).byte(1).short(1).long(7);
    check(history(HistoryWindow::Oldest { after: None, lines: 5 }), golden().short(0).byte(0).long(5));
    let after = Some((2, 3));
    check(history(HistoryWindow::Oldest { after, lines: 5 }), golden().short(0).byte(1).long(2).short(3).long(5));
    check(history(HistoryWindow::Newest { lines: 5 }), golden().short(1).long(5));
    let moved = MovedReply { from: 1, to: 2, before: -3, after: 4, state: None };
    let golden = variant(30).long(1).long(2).huge(-3).huge(4).byte(0).long(6).byte(1);
    check(NodeReply::History(HistoryReply { moved, left_out: 6, has_more: true }), golden);
    check(NodeRequest::Refunds { payment: "p".into() }, variant(35).text("p"));
}

#[test]
fn storage() {
    check(NodeRequest::Storage, Golden::variant(36));
    let sizes = || Golden::variant(31).long(1).long(2).long(3).long(4);
    let fresh = StorageReply {
        ranges: 1,
        log_bytes: 2,
        segments: 3,
        index_bytes: 4,
        scrub_interval_ms: 8,
        ..Default::default()
    };
    check(NodeReply::Storage(fresh.clone()), sizes().byte(0).byte(0).long(8).byte(0).byte(0));
    let last_scrub = Some(Scrub { finished_ms: 6, bytes: 7, corrupt_snapshots: 10 });
    let last_backup = Some(LastBackup { finished_ms: 11, height: 12 });
    let full = StorageReply { snapshot_height: Some(5), last_scrub, last_backup, scrubbing_bytes: Some(9), ..fresh };
    check(
        NodeReply::Storage(full),
        sizes().byte(1).long(5).byte(1).long(6).long(7).long(10).long(8).byte(1).long(9).byte(1).long(11).long(12),
    );
    check(NodeRequest::RecordBackup { height: 3 }, Golden::variant(37).long(3));
    check(NodeRequest::Maintenance, Golden::variant(76));
    let maintenance = MaintenanceReply { repairs: 1, backup_interval_ms: Some(2), device: 3, reserve_bytes: 4 };
    check(NodeReply::Maintenance(maintenance), Golden::variant(61).long(1).byte(1).long(2).long(3).long(4));
    check(NodeRequest::BackupVerification, Golden::variant(41));
    check(NodeRequest::RecordVerification { passed: true }, Golden::variant(42).byte(1));
    let failed = BackupVerification { time_ms: 5, passed: Some(false) };
    check(NodeReply::BackupVerification(Some(failed)), Golden::variant(35).byte(1).long(5).byte(1).byte(0));
}

#[test]
fn dry_runs_searches_and_refund_totals() {
    let variant = Golden::variant;
    let dry_run = NodeRequest::DryRun { request: b"r".to_vec(), by: "a".into(), height_min: 2 };
    check(dry_run, variant(38).text("r").text("a").long(2));
    let written = Written { outcome: WriteOutcome::Committed, height: 3, index: 0, duplicate: false };
    let reply = NodeReply::DryRun { written, entry: b"e".to_vec(), balances: Vec::new() };
    check(reply, variant(32).short(0).long(3).short(0).byte(0).text("e").long(0));

    let metadata = vec![("k".to_owned(), "v".to_owned())];
    let query = SearchQuery { text: "t".into(), amount: Some("1".into()), metadata, limit: 9, ..Default::default() };
    let start = variant(39).text("t").byte(0).byte(1).text("1").byte(0).long(1).text("k").text("v");
    check(NodeRequest::Search(Box::new(query.clone())), start.byte(0).byte(0).byte(0).short(9));
    let start = variant(51).text("t").byte(0).byte(1).text("1").byte(0).long(1).text("k").text("v");
    let filter = LineFilter { kinds: vec![3], amount_max: Some("2".into()), only_forced: true, ..Default::default() };
    let bytes = start.byte(0).byte(0).byte(0).short(9).long(1).byte(3).byte(0).byte(0).byte(1).text("2");
    let clauses = vec![Tags::main(3).without(Tags::REFUSED)];
    let tagged = TaggedSearch { search: LineSearch::default(), clauses, patterns: vec!["a*".into()] };
    let blank = (0..39).fold(variant(57), |bytes, _| bytes.byte(0));
    check(
        NodeRequest::SearchTagged(Box::new(tagged)),
        blank.long(1).byte(0).byte(0).byte(8).byte(0).short(0).short(0).short(1).long(1).text("a*"),
    );
    check(NodeRequest::SearchLines(Box::new(LineSearch { query, filter })), bytes.byte(0).byte(1));
    let id = "h".to_owned();
    let memo = "m".to_owned();
    let metadata = vec![("k".to_owned(), "v".to_owned())];
    let hold = RelatedHoldRow {
        height: 4,
        index: 5,
        id,
        pending: b"p".to_vec(),
        memo,
        metadata,
        capture_metadata: Vec::new(),
    };
    let start = variant(44).long(1).long(4).short(5).text("h").text("p").text("m");
    check(NodeReply::RelatedHolds { rows: vec![hold] }, start.long(1).text("k").text("v").long(0));
    let end = SearchEnd { next: Some((4, 5)), time_ms: 6, examined: 7 };
    check(NodeReply::Searched(end), variant(33).byte(1).long(4).short(5).long(6).long(7));

    check(NodeRequest::SaltedBalanceAt { account: "a".into(), height: 7 }, variant(43).text("a").long(7));
    check(NodeRequest::Totals { prefix: "c:".into(), at: None, height_min: 7 }, variant(44).text("c:").byte(0).long(7));
    check(NodeReply::Totals { height: 7, totals: b"x".to_vec() }, variant(37).long(7).text("x"));
    let steps = NodeRequest::HoldSteps { hold: "h".into(), before: Some((4, 5)), limit: 6 };
    check(steps, variant(52).text("h").byte(1).long(4).short(5).short(6));
    check(NodeRequest::RefundTotals { ids: vec!["p".into()] }, variant(40).long(1).text("p"));
    check(
        NodeReply::RefundTotals { rows: vec![None, Some(b"x".to_vec())] },
        variant(34).long(2).byte(0).byte(1).text("x"),
    );
}

#[test]
fn accounts_refunds_and_refusal_causes() {
    let variant = Golden::variant;
    let request = b"ab".to_vec();
    let by = "u".to_owned();
    check(
        NodeRequest::Account { account: "a".into(), local: true, timeout_ms: 7 },
        variant(45).text("a").byte(1).short(7),
    );
    check(
        NodeRequest::WriteRemainder { request: request.clone(), by: by.clone(), timeout_ms: 7 },
        variant(46).text("ab").text("u").short(7),
    );
    let query = RefundQuery { payment: "p".into(), step: Some(2), as_step: false, id: Some("r".into()) };
    check(
        NodeRequest::ResolveRefund { query, height_min: 7 },
        variant(47).text("p").byte(1).byte(2).byte(0).byte(1).text("r").long(7),
    );
    check(NodeRequest::Explain { positions: vec![(3, 4)] }, variant(48).long(1).long(3).short(4));
    let dry_run = NodeRequest::ExplainedDryRun { request: request.clone(), by, height_min: 7, is_remainder: true };
    assert!(dry_run.has_author());
    assert!(!dry_run.writes());
    check(dry_run, variant(49).text("ab").text("u").long(7).byte(1));

    let balance =
        BalanceReply { account: "a".into(), state: b"st".to_vec(), held: 1, pending: 2, height: 3, local: false };
    check(
        NodeReply::Account(AccountReply { balance, is_frozen: true, metadata: vec![("k".into(), "v".into())] }),
        variant(38).text("a").text("st").huge(1).huge(2).long(3).byte(0).byte(1).long(1).text("k").text("v"),
    );
    let written = Written { outcome: WriteOutcome::Committed, height: 3, index: 4, duplicate: false };
    check(
        NodeReply::RemainderWritten { written: written.clone(), amount: Some(5) },
        variant(39).short(0).long(3).short(4).byte(0).byte(1).long(5),
    );
    let holds = vec![HeldRow { id: "h".into(), pending: b"p".to_vec() }];
    check(
        NodeReply::Refund(RefundReply { request, holds, is_recorded: true }),
        variant(40).text("ab").long(1).text("h").text("p").byte(1),
    );
    let funds = Some(BalanceAfter { account: "a".into(), state: b"st".to_vec(), held: 3 });
    check(
        NodeReply::Explained { causes: vec![RefusalCause { leg: Some(2), step: None, account: None, funds }] },
        variant(41).long(1).byte(1).byte(2).byte(0).byte(0).byte(1).text("a").text("st").huge(3),
    );
    let cause = RefusalCause { step: Some(2), account: Some("a".into()), ..RefusalCause::default() };
    check(
        NodeReply::ExplainedDryRun { written, entry: b"e".to_vec(), balances: Vec::new(), cause },
        variant(42)
            .short(0)
            .long(3)
            .short(4)
            .byte(0)
            .text("e")
            .long(0)
            .byte(0)
            .byte(1)
            .byte(2)
            .byte(1)
            .text("a")
            .byte(0),
    );
}

#[test]
fn report_requests() {
    let variant = Golden::variant;
    let report = |part| NodeRequest::Report(Box::new(ReportQuery { from: None, to: None, height: Some(7), part }));
    let part = |number| variant(50).byte(0).byte(0).byte(1).long(7).short(number);
    let cursor = RowCursor { day: 1, position: 2, skip: 3 };
    let at_cursor = |golden: Golden| golden.short(1).long(2).short(3);
    let statement = |number| part(0).text("a").short(1).short(number);
    for (start, golden) in [
        (StatementStart::At(cursor), at_cursor(statement(0))),
        (StatementStart::Window { until: Some(4), rows: 5 }, statement(1).byte(1).long(4).long(5)),
        (StatementStart::Newest { rows: 5 }, statement(2).long(5)),
        (StatementStart::After(Some((4, 5))), statement(3).byte(1).long(4).short(5)),
    ] {
        let account = "a".to_owned();
        let filter = PostingFilter::Movements;
        check(report(ReportPart::Statement { account, filter, start, with_chart: true }), golden.byte(1));
    }
    let account = "a".to_owned();
    let filter = PostingFilter::All;
    let page = PostingsPage { account, filter, with_metadata: true, cursor, balance: -4, limit: 5 };
    check(report(ReportPart::Postings(page)), at_cursor(part(1).text("a").short(0).byte(1)).huge(-4).short(5));
    let [account, author, amount] = ["a", "u", "9"].map(|text| Some(text.to_owned()));
    let text = "t".to_owned();
    let metadata = vec![("k".to_owned(), "v".to_owned())];
    let page = PaymentsPage {
        text,
        account,
        author,
        amount,
        metadata,
        with_metadata: true,
        with_all_legs: false,
        cursor,
        limit: 5,
    };
    for (number, request) in [(2, ReportPart::Payments(page.clone())), (3, ReportPart::OtherRequests(page))] {
        let criteria = part(number).text("t").byte(1).text("a").byte(1).text("u").byte(1).text("9");
        check(report(request), at_cursor(criteria.long(1).text("k").text("v").byte(1).byte(0)).short(5));
    }
    check(report(ReportPart::Accounts { after: Some("a".into()) }), part(4).byte(1).text("a"));
}

#[test]
fn short_reads() {
    let variant = Golden::variant;
    check(NodeRequest::EntryAt { height: 1, index: 2 }, variant(58).long(1).short(2));
    check(NodeRequest::BlockPrefix { height: 1 }, variant(70).long(1));
    check(NodeRequest::Entries { ids: vec!["a".into()] }, variant(59).long(1).text("a"));
    check(NodeRequest::Details { id: "a".into() }, variant(60).text("a"));
    let query = HistoryQuery { account: "a".into(), is_reverse: true, after: Some((2, 3)), limit: 4 };
    let golden = variant(61).text("a").byte(1).byte(1).long(2).short(3).short(4).short(5);
    check(NodeRequest::HistoryPage { query, timeout_ms: 5 }, golden);

    let entry = EntryRow { header: b"h".to_vec(), index: 2, entry: b"e".to_vec() };
    let row = |golden: Golden| golden.text("h").short(2).text("e");
    check(NodeReply::Entry(entry.clone()), row(variant(48)));
    let entries = EntriesReply { height: 7, done: 3, rows: vec![entry.clone()] };
    check(NodeReply::Entries(entries), row(variant(49).long(7).short(3).long(1)));
    let hold = Some(HoldDetails { memo: "m".into(), ended: Some((4, 5)), has_steps: true });
    let details = DetailsReply { height: 7, entry, holds: Vec::new(), totals: vec![("p".into(), b"t".to_vec())], hold };
    let golden = row(variant(50).long(7)).long(0).long(1).text("p").text("t");
    check(NodeReply::Details(Box::new(details)), golden.byte(1).text("m").byte(1).long(4).long(5).byte(1));
    let page = HistoryPageReply { asset: ("EUR".into(), 2), rows: Vec::new(), next: Some((3, 4)) };
    check(NodeReply::HistoryPage(page), variant(51).text("EUR").byte(2).long(0).byte(1).long(3).short(4));
}

#[test]
fn relay_list_messages() {
    use crate::relay_list::{ListedRelay, RelayList, RelaysReply};

    let relays = vec![ListedRelay { address: "a".into(), member: Some("m".into()) }];
    let listed = |variant| Golden::variant(variant).long(7).long(1).text("a").byte(1).text("m");
    check(NodeRequest::Relays, Golden::variant(63));
    check(NodeRequest::SetRelays { version: 7, relays: relays.clone() }, listed(64));
    check(NodeRequest::ProbeRelays { addresses: vec!["a".into()] }, Golden::variant(65).long(1).text("a"));
    let reply = RelaysReply { list: RelayList { version: 7, relays }, up: vec!["a".into()], behind: Vec::new() };
    check(NodeReply::Relays(reply), listed(53).long(1).text("a").long(0));
    check(NodeReply::RelaysProbed { problems: vec![None] }, Golden::variant(54).long(1).byte(0));
}

#[test]
fn settings_and_conditional_writes() {
    use crate::Question;
    use crate::settings::{Setting, SettingsReply};

    check(NodeRequest::Settings { after: Some(b"k".to_vec()) }, Golden::variant(67).byte(1).text("k"));
    let rows = vec![Setting::new("k", "v")];
    let reply = SettingsReply { level: 5, version: 7, is_current: true, rows, has_more: false };
    check(NodeReply::Settings(reply), Golden::variant(55).short(5).long(7).byte(1).long(1).text("k").text("v").byte(0));

    let one = NodeRequest::Execute { request: b"r".to_vec(), by: "b".into(), timeout_ms: 7, is_remainder: true };
    let many = NodeRequest::ExecuteMany { requests: b"r".to_vec(), by: "b".into(), timeout_ms: 7 };
    let fields = |number| Golden::variant(number).text("k").text("r").text("b").short(7);
    for (plain, bytes) in [(one, fields(68).byte(1)), (many, fields(69))] {
        let conditional = plain.clone().unless(b"k", 5);
        assert_eq!(conditional.clone().unless(b"k", 4), plain);
        check(conditional, bytes);
    }
}

#[test]
fn calendar_turnover_and_payment() {
    use crate::settings::CalendarReply;
    use crate::{PaymentQuery, TurnoverGroup, TurnoverQuery, TurnoverReply, TurnoverSums};

    check(NodeRequest::Calendar, Golden::variant(71));
    let calendar = CalendarReply { time_zone: Some("z".into()), today: 7 };
    check(NodeReply::Calendar(calendar), Golden::variant(56).byte(1).text("z").short(7));

    let query = TurnoverQuery {
        prefix: "p".into(),
        patterns: vec!["q".into()],
        from: Some(1),
        to: 2,
        group: TurnoverGroup::Counterpart,
        height: Some(4),
        after: Some(("k".into(), "EUR".into())),
        limit: 5,
    };
    let golden = Golden::variant(72).text("p").long(1).text("q").byte(1).short(1).short(2).short(3).byte(1).long(4);
    check(NodeRequest::Turnover(Box::new(query)), golden.byte(1).text("k").text("EUR").short(5));
    let row = TurnoverSums { key: "k".into(), asset: ("EUR".into(), 2), opening: Some(3), money_in: 4, money_out: 5 };
    let golden = Golden::variant(57).long(1).long(1).text("k").text("EUR").byte(2).byte(1).huge(3).huge(4).huge(5);
    check(NodeReply::Turnover(TurnoverReply { height: 1, rows: vec![row], has_more: true }), golden.byte(1));

    let query = PaymentQuery { id: "r".into(), with_related: true, patterns: Vec::new() };
    check(NodeRequest::Payment(Box::new(query)), Golden::variant(73).text("r").byte(1).long(0));
    let rows = vec![("r".into(), "all".into())];
    check(NodeReply::RefundList { rows }, Golden::variant(58).long(1).text("r").text("all"));
    let entry = EntryRow { header: b"h".to_vec(), index: 2, entry: b"e".to_vec() };
    let details = DetailsReply { height: 1, entry, holds: Vec::new(), totals: Vec::new(), hold: None };
    let reply =
        PaymentReply { details, followed_holds: vec![("h".into(), true)], left_out: 3, has_movement_tree: false };
    let golden = Golden::variant(59).long(1).text("h").short(2).text("e").long(0).long(0).byte(0);
    check(NodeReply::Payment(Box::new(reply)), golden.long(1).text("h").byte(1).long(3).byte(0));

    let totals = NodeRequest::AccountTotals { query: AccountQuery::default(), height_min: 7 };
    check(totals, Golden::variant(74).text("").text("").long(0).short(0).long(7));

    check(NodeRequest::Consensus { with_log: true }, Golden::variant(75).byte(1));
    let record = consensus::LogRecord { index: 1, term: 2, block: Some((3, [4; 32])), is_committed: true };
    check(record, Golden::variant(1).short(0).long(2).byte(1).long(3).hash(4).byte(1));
}

#[test]
fn member_health() {
    use crate::member_health::{Condition, LeaderReport, MemberHealth};

    check(NodeRequest::LeaderReport, Golden::variant(77));
    check(NodeRequest::CheckMembers { timeout_ms: 7 }, Golden::variant(78).short(7));
    let member = MemberHealth::new("n2".to_owned(), 2, MemberPart::Learner, Condition::Behind);
    let members = vec![MemberHealth { lag_ms: 6, unheard: vec![3], ..member }];
    let leader = "n1".to_owned();
    let report = LeaderReport {
        leader,
        term: 2,
        time_ms: 3,
        is_stalled: true,
        relays_listed: 5,
        relays_working: 4,
        are_relays_on_voters: false,
        members,
    };
    let head = Golden::variant(62).byte(1).text("n1").long(2).long(3).byte(1).short(5).short(4).byte(0);
    let golden = head.long(1).text("n2").byte(2).byte(0).short(2).short(4).long(6).long(1).byte(3).byte(0).byte(0);
    check(NodeReply::LeaderReport(Some(Box::new(report))), golden);
}

#[test]
fn survivor() {
    use crate::survivor::{LogEnd, PeerLog, SurvivorReport};

    check(NodeRequest::Survivor, Golden::variant(79));
    let peer = PeerLog { name: "n2".to_owned(), is_reachable: true, is_forked: false, end: None };
    let report = SurvivorReport {
        cluster_id: [0; 32],
        end: LogEnd { height: 4, term: 2, time_ms: Some(9), committed: 3 },
        is_sole_voter: false,
        has_quorum: true,
        leader: None,
        is_member: true,
        has_relay: false,
        refusals: Vec::new(),
        peers: vec![peer],
    };
    let head = Golden::variant(63).long(0).long(0).long(0).long(0).long(4).long(2).byte(1).long(9).long(3);
    let golden = head.byte(0).byte(1).byte(0).byte(1).byte(0).long(0).long(1).text("n2").byte(1).byte(0).byte(0);
    check(NodeReply::Survivor(Box::new(report)), golden);
}

#[test]
fn report_replies() {
    let reply = |rows| NodeReply::Report(Box::new(ReportReply { height: 7, rows, next: None }));
    let rows = |number| Golden::variant(43).long(7).short(number);
    let asset = || ("EUR".to_owned(), 2);
    let some = |text: &str| Some(text.to_owned());
    let figures = StatementFigures {
        asset: Some(asset()),
        from: 1,
        to: 2,
        opening: 3,
        closing: 4,
        later: 5,
        turnover: Turnover { lines: 6, movements: 7, money_in: 8, money_out: 9 },
        left_out: 10,
        rows: 11,
        chart: vec![ChartRow { day: 1, movements: 2, low: 3, high: 4, balance: 5 }],
    };
    let golden = rows(0).byte(1).text("EUR").byte(2).long(1).long(2).huge(3).huge(4).huge(5);
    let golden = golden.long(6).long(7).huge(8).huge(9).long(10).long(11);
    check(reply(ReportRows::Statement(figures)), golden.long(1).short(1).long(2).huge(3).huge(4).huge(5).byte(0));

    let request = RequestColumns { height: 1, index: 2, day: 3, id: "r".into(), verb: 4, by: "u".into() };
    let first_row = |number| rows(number).long(1).long(1).short(2).short(3).text("r").byte(4).text("u");
    let posting = PostingRow {
        request: request.clone(),
        time_ms: 5,
        outcome: 6,
        leg: Some(7),
        counterpart: some("b"),
        amount: Some((8, asset())),
        kind: Some(3),
        hold: some("h"),
        refunds: some("p"),
        refunded: Some(("1".into(), "q".into())),
        memo: "m".into(),
        metadata: Vec::new(),
        change: -8,
        balance: 9,
        is_forced: true,
    };
    let golden = first_row(1).long(5).byte(6).byte(1).short(7).byte(1).text("b").byte(1).long(8).text("EUR").byte(2);
    let golden =
        golden.byte(1).byte(3).byte(1).text("h").byte(1).text("p").byte(1).text("1").text("q").text("m").long(0);
    check(
        reply(ReportRows::Postings { rows: vec![posting], balance: 10 }),
        golden.huge(-8).huge(9).byte(1).huge(10).byte(0),
    );

    let legs =
        vec![LegRow { from: "a".into(), to: "b".into(), amount: (8, asset()), memo: "m".into(), is_forced: true }];
    let payment =
        PaymentRow { request, hold: some("h"), held_by: "w".into(), refunds: None, metadata: Vec::new(), legs };
    let golden = first_row(2).byte(1).text("h").text("w").byte(0).long(0).long(1).text("a").text("b");
    let golden = golden.long(8).text("EUR").byte(2).text("m").byte(1).long(1).long(2).byte(0);
    check(reply(ReportRows::Payments { rows: vec![payment], blocks: (1, 2) }), golden);

    check(reply(ReportRows::OtherRequests(Vec::new())), rows(3).long(0).byte(0));
    let account = SpanAccountRow { account: "a".into(), asset: asset(), opening: 1, first_payment: Some(2) };
    let golden = rows(4).long(1).text("a").text("EUR").byte(2).huge(1).byte(1).short(2).byte(0);
    check(reply(ReportRows::Accounts(vec![account])), golden);
}

#[test]
fn facts_and_complete_replies() {
    use crate::{ExecutedReply, FactsQuery, FactsReply};
    let variant = Golden::variant;
    let request = || b"ab".to_vec();
    let by = || "u".to_owned();
    let accounts = vec!["a".into()];
    let holds = vec!["h".into()];
    let entries = vec!["e".into()];
    let query = Box::new(FactsQuery { accounts, holds, payments: vec![("p".into(), None)], entries });
    check(
        NodeRequest::Facts { query, height_min: 7 },
        variant(53).long(1).text("a").long(1).text("h").long(1).text("p").byte(0).long(1).text("e").long(7),
    );
    check(
        NodeRequest::Execute { request: request(), by: by(), timeout_ms: 7, is_remainder: true },
        variant(54).text("ab").text("u").short(7).byte(1),
    );
    check(
        NodeRequest::ExecuteDryRun { request: request(), by: by(), height_min: 7, is_remainder: true },
        variant(55).text("ab").text("u").long(7).byte(1),
    );
    check(
        NodeRequest::ExecuteMany { requests: request(), by: by(), timeout_ms: 7 },
        variant(56).text("ab").text("u").short(7),
    );

    let facts =
        FactsReply { height: 1, level: 2, entries: vec![("e".into(), 3, request().into())], ..FactsReply::default() };
    check(
        NodeReply::Facts(Box::new(facts)),
        variant(45).long(1).short(2).text("").long(0).long(0).long(1).text("e").long(3).text("ab").long(0),
    );
    let written = Written { outcome: WriteOutcome::Committed, height: 3, index: 4, duplicate: false };
    let mut executed = ExecutedReply::partial(written, Vec::new());
    executed.entry = request();
    executed.detail = Some("d".into());
    executed.warnings = vec!["w".into()];
    let start = variant(46).short(0).long(3).short(4).byte(0).long(0).text("ab").long(0);
    check(NodeReply::Executed(executed), start.short(0).byte(1).text("d").long(1).text("w").byte(1));
    check(NodeReply::ExecutedMany { results: Vec::new(), causes: vec![None] }, variant(47).long(0).long(1).byte(0));
}
