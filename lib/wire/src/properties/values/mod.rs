//! Strategies for requests and responses, with all variants equally likely.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use raftbank_api::{
    AccountsReply, ApiError, BalanceAfter, BalanceReply, FailKind, HeldReply, HeldRow, HistoryReply, HistoryWindow,
    Interest, KeysReply, LastBackup, LinkCommand, LinkCut, LinkReply, MemberPart, MemberStatus, MovedReply,
    MovementRow, NodeReply, NodeRequest, NodeRole, PartitionCommand, PartitionReply, QueuePlace, QueueReply, QueueRow,
    RelayCounters, RelayDiagnosis, RelayMember, RelayReply, RelayRequest, RelayStatusReply, Scrub, SearchEnd,
    SearchQuery, StatusReply, StorageReply, ValueReply, VerifiedReply, WatchEvent, When, WriteOutcome, Written,
};

mod health;

pub(super) fn text() -> impl Strategy<Value = String> {
    "\\PC{0,12}"
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), 0..20)
}

/// A finite number, because NaN never compares equal.
fn percent() -> impl Strategy<Value = f64> {
    prop_oneof![0.0..=100.0, -1e9..1e9, Just(-0.0), Just(f64::MAX), Just(f64::INFINITY)]
}

fn role() -> impl Strategy<Value = NodeRole> {
    prop_oneof![Just(NodeRole::Leader), Just(NodeRole::Follower), Just(NodeRole::Candidate)]
}

fn when() -> impl Strategy<Value = When> {
    prop_oneof![
        any::<u64>().prop_map(When::Height),
        any::<u64>().prop_map(When::Time),
        any::<u32>().prop_map(When::Day),
    ]
}

fn window() -> impl Strategy<Value = HistoryWindow> {
    prop_oneof![
        any::<(Option<(u64, u32)>, u64)>().prop_map(|(after, lines)| HistoryWindow::Oldest { after, lines }),
        any::<u64>().prop_map(|lines| HistoryWindow::Newest { lines }),
    ]
}

fn moved() -> impl Strategy<Value = MovedReply> {
    (any::<[u64; 2]>(), any::<[i128; 2]>(), option::of(bytes()))
        .prop_map(|([from, to], [before, after], state)| MovedReply { from, to, before, after, state })
}

fn storage() -> impl Strategy<Value = StorageReply> {
    let scrub = any::<[u64; 3]>().prop_map(|[finished_ms, bytes, corrupt_snapshots]| Scrub {
        finished_ms,
        bytes,
        corrupt_snapshots,
    });
    (any::<[u64; 5]>(), any::<[Option<u64>; 2]>(), option::of(scrub), any::<Option<[u64; 2]>>()).prop_map(
        |(
            [ranges, log_bytes, segments, index_bytes, scrub_interval_ms],
            [snapshot_height, scrubbing_bytes],
            last_scrub,
            backup,
        )| {
            StorageReply {
                ranges,
                log_bytes,
                segments,
                index_bytes,
                snapshot_height,
                last_scrub,
                scrub_interval_ms,
                scrubbing_bytes,
                last_backup: backup.map(|[finished_ms, height]| LastBackup { finished_ms, height }),
            }
        },
    )
}

pub fn request() -> impl Strategy<Value = NodeRequest> {
    prop_oneof![
        (bytes(), text(), any::<u32>()).prop_map(|(request, by, timeout_ms)| NodeRequest::Write {
            request,
            by,
            timeout_ms
        }),
        (text(), any::<bool>(), any::<u32>()).prop_map(|(account, local, timeout_ms)| NodeRequest::Balance {
            account,
            local,
            timeout_ms
        }),
        (any::<bool>(), any::<u32>()).prop_map(|(local, timeout_ms)| NodeRequest::Accounts { local, timeout_ms }),
        (bytes(), any::<bool>(), any::<u32>()).prop_map(|(key, local, timeout_ms)| NodeRequest::Get {
            key,
            local,
            timeout_ms
        }),
        Just(NodeRequest::Status),
        proptest::sample::select(&[Interest::Node, Interest::Blocks, Interest::Balances, Interest::Messages][..])
            .prop_map(NodeRequest::Watch),
        (bytes(), text(), any::<u32>()).prop_map(|(request, by, timeout_ms)| NodeRequest::WriteWithBalances {
            request,
            by,
            timeout_ms
        }),
        any::<u64>().prop_map(|height| NodeRequest::Block { height }),
        (when(), option::of(when())).prop_map(|(from, to)| NodeRequest::Blocks { from, to }),
        any::<Option<(u64, [u8; 32])>>().prop_map(|against| NodeRequest::Verify { against }),
        Just(NodeRequest::Diagnose),
        (bytes(), text(), any::<u32>()).prop_map(|(requests, by, timeout_ms)| NodeRequest::WriteMany {
            requests,
            by,
            timeout_ms
        }),
        (bytes(), text(), any::<bool>(), any::<u32>())
            .prop_map(|(request, by, force, timeout_ms)| NodeRequest::ChangeMembers { request, by, force, timeout_ms }),
        (option::of(text()), option::of((any::<u64>(), text())))
            .prop_map(|(account, after)| NodeRequest::Held { account, after }),
        vec(text(), 0..4).prop_map(|ids| NodeRequest::HeldById { ids }),
        (text(), any::<u32>()).prop_map(|(node, timeout_ms)| NodeRequest::Lead { node, timeout_ms }),
        Just(NodeRequest::Queue),
        (bytes(), option::of(bytes()), any::<bool>(), any::<u32>())
            .prop_map(|(prefix, after, local, timeout_ms)| { NodeRequest::Keys { prefix, after, local, timeout_ms } }),
        vec(text(), 0..4).prop_map(|accounts| NodeRequest::Assets { accounts }),
        (option::of(text()), option::of(when()), option::of(when()), any::<Option<(u64, u32)>>())
            .prop_map(|(account, from, to, after)| NodeRequest::Movements { account, from, to, after }),
        (option::of(text()), when()).prop_map(|(account, at)| NodeRequest::AccountsAt { account, at }),
        vec(text(), 0..4).prop_map(|ids| NodeRequest::Returned { ids }),
        ((any::<u64>(), text()), any::<u64>()).prop_map(|(after, until_ms)| NodeRequest::Expired { after, until_ms }),
        (text(), option::of(when()), option::of(when()), window())
            .prop_map(|(account, from, to, window)| NodeRequest::History { account, from, to, window }),
        text().prop_map(|payment| NodeRequest::Refunds { payment }),
        Just(NodeRequest::Storage),
        (vec(any::<u8>(), 0..64), text(), any::<u64>()).prop_map(|(request, by, height_min)| NodeRequest::DryRun {
            request,
            by,
            height_min
        }),
        (text(), option::of(text()), vec((text(), text()), 0..3), option::of(when()), any::<Option<(u64, u32)>>())
            .prop_map(|(text, account, metadata, from, before)| {
                NodeRequest::Search(Box::new(SearchQuery {
                    text,
                    account,
                    metadata,
                    from,
                    before,
                    ..SearchQuery::default()
                }))
            }),
        vec(text(), 0..4).prop_map(|ids| NodeRequest::RefundTotals { ids }),
        any::<u64>().prop_map(|height| NodeRequest::RecordBackup { height }),
        Just(NodeRequest::BackupVerification),
        (text(), any::<u64>()).prop_map(|(account, height)| NodeRequest::SaltedBalanceAt { account, height }),
        (text(), any::<(Option<u64>, u64)>()).prop_map(|(prefix, (at, height_min))| NodeRequest::Totals {
            prefix,
            at: at.map(When::Height),
            height_min
        }),
        any::<bool>().prop_map(|passed| NodeRequest::RecordVerification { passed }),
    ]
}

pub fn relay_request() -> impl Strategy<Value = RelayRequest> {
    prop_oneof![
        Just(RelayRequest::Status),
        Just(RelayRequest::Diagnose),
        partition_command().prop_map(RelayRequest::Partition),
        link_command().prop_map(RelayRequest::Link),
    ]
}

fn partition_command() -> impl Strategy<Value = PartitionCommand> {
    prop_oneof![
        Just(PartitionCommand::Show),
        (text(), any::<Option<u64>>()).prop_map(|(groups, for_ms)| PartitionCommand::Set { groups, for_ms }),
        Just(PartitionCommand::Heal),
    ]
}

fn link_command() -> impl Strategy<Value = LinkCommand> {
    prop_oneof![
        Just(LinkCommand::Show),
        (text(), text(), any::<bool>(), any::<Option<u64>>()).prop_map(|(a, b, one_way, for_ms)| LinkCommand::Cut {
            a,
            b,
            one_way,
            for_ms
        }),
        (text(), text()).prop_map(|(a, b)| LinkCommand::Restore { a, b }),
        (any::<u32>(), any::<u32>(), any::<Option<u64>>()).prop_map(|(min_ms, max_ms, for_ms)| LinkCommand::Delay {
            min_ms,
            max_ms,
            for_ms
        }),
        (percent(), any::<Option<u64>>()).prop_map(|(percent, for_ms)| LinkCommand::Loss { percent, for_ms }),
        Just(LinkCommand::Clear),
    ]
}

pub fn reply() -> impl Strategy<Value = NodeReply> {
    let of_writes = prop_oneof![
        written().prop_map(NodeReply::Written),
        (written(), vec((text(), bytes(), any::<i128>()), 0..4)).prop_map(|(written, rows)| {
            let row = |(account, state, held)| BalanceAfter { account, state, held };
            NodeReply::WrittenWithBalances { written, balances: rows.into_iter().map(row).collect() }
        }),
        error().prop_map(NodeReply::Failed),
        vec(prop_oneof![written().prop_map(Ok), error().prop_map(Err)], 0..4)
            .prop_map(|results| NodeReply::WrittenMany { results }),
    ];
    let row = (text(), bytes()).prop_map(|(id, pending)| HeldRow { id, pending });
    let of_reads = prop_oneof![
        (any::<u64>(), any::<u64>(), vec(row, 0..4), option::of((any::<u64>(), text())))
            .prop_map(|(height, time_ms, rows, next)| NodeReply::Held(HeldReply { height, time_ms, rows, next })),
        (text(), bytes(), any::<[i128; 2]>(), any::<u64>(), any::<bool>()).prop_map(
            |(account, state, [held, pending], height, local)| {
                NodeReply::Balance(BalanceReply { account, state, held, pending, height, local })
            }
        ),
        (any::<u64>(), vec((text(), bytes()), 0..5))
            .prop_map(|(height, accounts)| NodeReply::Accounts(AccountsReply { height, accounts })),
        (bytes(), bytes(), any::<u64>()).prop_map(|(key, value, height)| NodeReply::Value(ValueReply {
            key,
            value,
            height
        })),
        status().prop_map(NodeReply::Status),
        watch_event().prop_map(NodeReply::Event),
        bytes().prop_map(|bytes| NodeReply::Block { bytes }),
        any::<u64>().prop_map(|count| NodeReply::End { count }),
        (any::<u64>(), any::<u64>()).prop_map(|(done, total)| NodeReply::Progress { done, total }),
        (
            any::<bool>(),
            any::<u64>(),
            any::<[u8; 32]>(),
            (any::<u64>(), any::<u64>(), any::<u64>()),
            option::of(text())
        )
            .prop_map(|(ok, height, head, (blocks, transactions, uncommitted), problem)| {
                NodeReply::Verified(VerifiedReply { ok, height, head, blocks, transactions, uncommitted, problem })
            }),
    ];
    let place = prop_oneof![
        Just(QueuePlace::Waiting),
        text().prop_map(|to| QueuePlace::Forwarded { to }),
        Just(QueuePlace::Queued),
        Just(QueuePlace::InBlock),
    ];
    let waiting = (request(), text(), place, any::<u64>()).prop_map(|(request, asked_at, place, waited_ms)| QueueRow {
        request,
        asked_at,
        place,
        waited_ms,
    });
    let of_nodes =
        prop_oneof![
            storage().prop_map(NodeReply::Storage),
            any::<(u64, Vec<u8>)>().prop_map(|(height, totals)| NodeReply::Totals { height, totals }),
            (text(), any::<(u64, Option<[u8; 16]>)>()).prop_map(|(account, (height, salt))| {
                let balance =
                    raftbank_api::BalanceAtReply { account, state: None, height, other: None, siblings: Vec::new() };
                NodeReply::SaltedBalanceAt { balance, salt }
            }),
            any::<Option<(u64, Option<bool>)>>().prop_map(|last| NodeReply::BackupVerification(
                last.map(|(time_ms, passed)| raftbank_api::BackupVerification { time_ms, passed })
            )),
            any::<(Option<(u64, u32)>, u64, u64)>()
                .prop_map(|(next, time_ms, examined)| NodeReply::Searched(SearchEnd { next, time_ms, examined })),
            vec(option::of(vec(any::<u8>(), 0..32)), 0..4).prop_map(|rows| NodeReply::RefundTotals { rows }),
            (text(), any::<u64>()).prop_map(|(node, term)| NodeReply::Leads { node, term }),
            (text(), option::of(text()), any::<u64>(), vec(waiting, 0..4))
                .prop_map(|(node, leader, total, rows)| NodeReply::Queue(QueueReply { node, leader, total, rows })),
            (any::<u64>(), vec((bytes(), any::<u64>()), 0..4), option::of(bytes()))
                .prop_map(|(height, keys, next)| NodeReply::Keys(KeysReply { height, keys, next })),
        ];
    let movement = (any::<(u64, u32, u64)>(), bytes(), option::of((bytes(), text())))
        .prop_map(|((height, index, time_ms), entry, hold)| MovementRow { height, index, time_ms, entry, hold });
    let of_reports = prop_oneof![
        vec(movement, 0..4).prop_map(|rows| NodeReply::Movements { rows }),
        moved().prop_map(NodeReply::Moved),
        (moved(), any::<u64>(), any::<bool>())
            .prop_map(|(moved, left_out, has_more)| NodeReply::History(HistoryReply { moved, left_out, has_more })),
        vec(option::of((any::<u64>(), text())), 0..4).prop_map(|rows| NodeReply::Returned { rows }),
        (bytes(), vec(option::of(text()), 0..4)).prop_map(|(assets, of)| NodeReply::Assets { assets, of }),
    ];
    let health = health::diagnosis().prop_map(|diagnosis| NodeReply::Diagnosis(Box::new(diagnosis)));
    prop_oneof![3 => of_writes, 9 => of_reads, 4 => of_nodes, 5 => of_reports, 1 => health]
}

pub fn relay_reply() -> impl Strategy<Value = RelayReply> {
    prop_oneof![
        error().prop_map(RelayReply::Failed),
        (vec(vec(text(), 0..3), 0..3), any::<Option<u64>>()).prop_map(|(groups, heals_in_ms)| RelayReply::Partition(
            PartitionReply { groups, heals_in_ms, not_at: Vec::new() }
        )),
        link_reply().prop_map(RelayReply::Link),
        relay_status().prop_map(RelayReply::Status),
        (relay_status(), health::refused_nodes())
            .prop_map(|(status, refused)| RelayReply::Diagnosis(RelayDiagnosis { status, refused })),
    ]
}

fn outcome() -> impl Strategy<Value = WriteOutcome> {
    prop_oneof![
        Just(WriteOutcome::Committed),
        (text(), text()).prop_map(|(code, message)| WriteOutcome::Refused { code, message }),
    ]
}

fn written() -> impl Strategy<Value = Written> {
    (outcome(), any::<u64>(), any::<u32>(), any::<bool>()).prop_map(|(outcome, height, index, duplicate)| Written {
        outcome,
        height,
        index,
        duplicate,
    })
}

fn error() -> impl Strategy<Value = ApiError> {
    let kind = prop_oneof![
        Just(FailKind::Usage),
        Just(FailKind::Refused),
        Just(FailKind::NotExecuted),
        Just(FailKind::Unknown),
        Just(FailKind::Corruption),
        Just(FailKind::Internal),
    ];
    (kind, text(), text()).prop_map(|(kind, code, message)| ApiError { kind, code, message })
}

fn status() -> impl Strategy<Value = StatusReply> {
    let part = prop::sample::select(vec![MemberPart::Voter, MemberPart::Joining, MemberPart::Learner]);
    let member = (text(), any::<u16>(), part, any::<[u8; 32]>(), any::<bool>(), any::<u64>()).prop_map(
        |(id, number, part, key, reachable, height)| MemberStatus { id, number, part, key, reachable, height },
    );
    let who = (text(), role(), option::of(text()), health::findings(), text(), vec(member, 0..4));
    let ids = (any::<[u8; 32]>(), any::<[u8; 32]>(), vec(health::relay(), 0..3));
    (who, ids, any::<[u64; 9]>()).prop_map(|((node, role, leader, findings, software, members), ids, numbers)| {
        let [term, height, last_index, commit_index, applied_index, incarnation, pending, uptime_ms, members_version] =
            numbers;
        StatusReply {
            node,
            role,
            leader,
            term,
            height,
            head: ids.0,
            members,
            members_version,
            change_under_way: members_version % 2 == 0,
            relays: ids.2,
            last_index,
            commit_index,
            applied_index,
            findings,
            cluster_id: ids.1,
            incarnation,
            pending,
            uptime_ms,
            software,
        }
    })
}

fn watch_event() -> impl Strategy<Value = WatchEvent> {
    prop_oneof![
        (role(), option::of(text()), any::<u64>()).prop_map(|(role, leader, term)| WatchEvent::Role {
            role,
            leader,
            term
        }),
        (any::<u64>(), any::<[u8; 32]>(), any::<u32>()).prop_map(|(height, hash, requests)| WatchEvent::Block {
            height,
            hash,
            requests
        }),
        (text(), bytes(), any::<u64>()).prop_map(|(account, state, height)| WatchEvent::Balance {
            account,
            state,
            height
        }),
        (text(), any::<bool>()).prop_map(|(address, connected)| WatchEvent::Relay { address, connected }),
        (text(), text(), any::<u64>(), text(), text())
            .prop_map(|(from, to, time_ms, kind, says)| WatchEvent::Message { from, to, time_ms, kind, says }),
    ]
}

fn link_reply() -> impl Strategy<Value = LinkReply> {
    let cut =
        (text(), text(), any::<Option<u64>>()).prop_map(|(from, to, heals_in_ms)| LinkCut { from, to, heals_in_ms });
    (vec(cut, 0..4), any::<(u32, u32)>(), any::<Option<u64>>(), percent(), any::<Option<u64>>()).prop_map(
        |(cuts, delay_ms, delay_ends_in_ms, loss_percent, loss_ends_in_ms)| LinkReply {
            cuts,
            delay_ms,
            delay_ends_in_ms,
            loss_percent,
            loss_ends_in_ms,
            not_at: Vec::new(),
        },
    )
}

fn relay_status() -> impl Strategy<Value = RelayStatusReply> {
    let member = (text(), any::<bool>(), text(), any::<u64>())
        .prop_map(|(id, connected, software, queued)| RelayMember { id, connected, software, queued });
    let counters = any::<[u64; 8]>().prop_map(|numbers| RelayCounters {
        forwarded: numbers[0],
        forwarded_bytes: numbers[1],
        delayed_now: numbers[2],
        dropped_partition: numbers[3],
        dropped_cut: numbers[4],
        dropped_loss: numbers[5],
        dropped_overflow: numbers[6],
        dropped_absent: numbers[7],
    });
    (text(), any::<u64>(), option::of(any::<[u8; 32]>()), vec(member, 0..4), any::<bool>(), counters).prop_map(
        |(software, uptime_ms, cluster_id, members, faults, counters)| RelayStatusReply {
            software,
            uptime_ms,
            cluster_id,
            members,
            faults,
            counters,
        },
    )
}
