//! Power cuts under load lose no acknowledged write, unless fsync is disabled.

use raftbank_ledger::Engine;
use raftbank_tests::long;
use raftbank_tests::powercut::{Options, PowerCutReport, obstacle, run};

fn options(cuts: u32, seed: u64) -> Options {
    Options { engine: Engine::Raft, cuts, seed: raftbank_tests::seed(seed), without_sync: false, during_zeros: false }
}

/// The report, or `None` if this machine cannot simulate power cuts.
async fn cut(options: Options) -> Option<PowerCutReport> {
    if let Some(obstacle) = obstacle() {
        raftbank_os::skipped(format!("power cannot be cut here: {obstacle}"));
        return None;
    }
    let report = run(options).await.unwrap();
    println!("{} {report:?}", options.engine);
    Some(report)
}

#[tokio::test]
async fn nothing_acknowledged_is_lost_in_power_cuts() {
    let (cuts, engines) = if long() { (10, &[Engine::Raft, Engine::Paxos][..]) } else { (2, &[Engine::Raft][..]) };
    for &engine in engines {
        let Some(report) = cut(Options { engine, ..options(cuts, 20) }).await else { return };
        assert_eq!(report.lost, None, "{engine}");
        let each = cuts / 2;
        let enough = 50 * u64::from(cuts);
        assert!(report.acknowledged >= enough, "{engine}: {report:?}");
        assert!((report.total, report.single) == (each, each), "{engine}: {report:?}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn power_cuts_lose_writes_without_fsync() {
    let Some(report) = cut(Options { without_sync: true, ..options(if long() { 20 } else { 4 }, 1) }).await else {
        return;
    };
    assert!(report.lost.is_some(), "nodes that do not sync lost nothing: the power cuts prove nothing");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn nothing_is_lost_in_power_cuts_while_zeros_are_written() {
    let Some(report) = cut(Options { during_zeros: true, ..options(if long() { 10 } else { 3 }, 2) }).await else {
        return;
    };
    assert_eq!(report.lost, None);
}
