//! Any diagnosis.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::text;
use raftbank_api::{
    Diagnosis, Dropped, Finding, FolderFigures, Level, MemberDiagnosis, Refused, RefusedNode, RelayConnection,
    SyncFigures,
};

fn refused() -> impl Strategy<Value = Refused> {
    (text(), text(), any::<u64>()).prop_map(|(code, message, ago_ms)| Refused { code, message, ago_ms })
}

pub fn findings() -> impl Strategy<Value = Vec<Finding>> {
    let level = prop::sample::select(vec![Level::Ok, Level::Note, Level::Warning, Level::Problem]);
    let finding = (text(), level, text(), option::of(text()));
    vec(finding.prop_map(|(check, level, message, remedy)| Finding { check, level, message, remedy }), 0..4)
}

pub fn refused_nodes() -> impl Strategy<Value = Vec<RefusedNode>> {
    let node = (text(), any::<u64>(), refused());
    vec(node.prop_map(|(node, times, refused)| RefusedNode { node, times, refused }), 0..4)
}

fn dropped() -> impl Strategy<Value = Vec<Dropped>> {
    vec((any::<u64>(), refused()).prop_map(|(times, refused)| Dropped { times, refused }), 0..3)
}

fn member() -> impl Strategy<Value = MemberDiagnosis> {
    let numbers = (any::<u64>(), any::<Option<i64>>(), any::<Option<u64>>(), any::<Option<u64>>());
    (text(), any::<(bool, bool)>(), numbers, option::of(text()), (option::of(refused()), dropped())).prop_map(
        |(id, (own, reachable), (height, clock_offset_ms, heard_ms, incarnation), software, (refused, dropped))| {
            MemberDiagnosis {
                id,
                own,
                reachable,
                height,
                clock_offset_ms,
                software,
                heard_ms,
                incarnation,
                refused,
                dropped,
            }
        },
    )
}

pub fn relay() -> impl Strategy<Value = RelayConnection> {
    (text(), any::<bool>(), option::of(text())).prop_map(|(address, connected, refused)| RelayConnection {
        address,
        connected,
        refused,
    })
}

pub fn diagnosis() -> impl Strategy<Value = Diagnosis> {
    let relays = vec(relay(), 0..3);
    let syncs = any::<(u64, u32, u64, u64, u64)>().prop_map(|(count, window, p50_us, p99_us, max_us)| SyncFigures {
        count,
        window,
        p50_us,
        p99_us,
        max_us,
    });
    let folder = any::<(u64, u64, u64)>().prop_map(|(used_bytes, free_bytes, total_bytes)| FolderFigures {
        used_bytes,
        free_bytes,
        total_bytes,
    });
    let who = (text(), text(), any::<[u8; 32]>(), findings(), option::of(text()), any::<u64>());
    let more = (vec(member(), 0..4), any::<(u64, u64)>(), vec(any::<Option<u64>>(), 0..3));
    (who, relays, syncs, option::of(folder), more).prop_map(
        |(
            (node, software, cluster_id, findings, leader, uptime_ms),
            relays,
            syncs,
            folder,
            (members, (accounts, memory_bytes), round_trips_us),
        )| Diagnosis {
            node,
            software,
            cluster_id,
            findings,
            leader,
            uptime_ms,
            relays,
            syncs,
            folder,
            members,
            accounts,
            memory_bytes,
            round_trips_us,
        },
    )
}
