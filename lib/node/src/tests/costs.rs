//! Costly requests do not occupy a node for long at a time.

use raftbank_ledger::{Leg, Step};

use super::cluster::{Cluster, account, credit, money, request};
use super::dry_runs::{at_level_2, dry_run, transaction, write};
use crate::driver::CLIENT_SLICE_MS;
use crate::testing::Effect;
use crate::{Event, Now};

#[test]
fn block_is_bounded_by_the_steps_of_its_requests() {
    let (mut cluster, _) = at_level_2();
    let leader = cluster.leader();
    cluster.written[leader].clear();
    cluster.stall_syncs(0..3);
    let step =
        Step::Transfer(Leg { from: account("alice"), to: account("bob"), amount: money(1), memo: String::new() });
    for number in 0..20 {
        cluster.send(leader, write(&transaction(&format!("t{number}"), vec![step.clone(); 128])));
    }
    cluster.resume_syncs(0..3);
    cluster.run_ms(100);
    assert_eq!(cluster.written[leader].iter().map(|block| block.entries.len()).collect::<Vec<_>>(), [1, 16, 3]);
}

#[test]
fn heartbeats_overtake_a_backlog_of_requests_which_keeps_its_order() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let mut now = cluster.now(leader);
    let host = &mut cluster.hosts[leader];
    let run = |token| Event::Request { token, request: dry_run(&request("try", credit("alice", 1))) };
    for token in 0..8 {
        host.driver.push(run(token));
    }
    for step in 0..4 {
        host.driver.push(run(8 + step));
        for _ in 0..host.node.cx.config().timers.heartbeat_ticks {
            host.driver.tick(now);
        }
        // Each event takes a whole slice.
        host.driver.step(&mut host.node, || {
            now = Now { mono_ms: now.mono_ms + CLIENT_SLICE_MS, ..now };
            now
        });
        host.driver.perform(&mut host.outbox);
        let effects = std::mem::take(&mut host.outbox.effects);
        let token = |effect: &Effect| if let Effect::Reply { token, .. } = effect { Some(*token) } else { None };
        assert_eq!(effects.iter().filter_map(token).collect::<Vec<_>>(), [2 * step, 2 * step + 1]);
        assert!(effects.iter().any(|effect| matches!(effect, Effect::Message(..))));
        assert!(!host.driver.is_idle());
    }
}
