//! Power cuts under load lose no acknowledged write, unless fsync is disabled.

use raftbank_ledger::Engine;
use raftbank_tests::long;
use raftbank_tests::powercut::{Options, PowerCutReport, obstacle, run};

/// The report, or `None` if this machine cannot simulate power cuts.
async fn cut(engine: Engine, cuts: u32, seed: u64, without_sync: bool) -> Option<PowerCutReport> {
    if let Some(obstacle) = obstacle() {
        raftbank_os::skipped(format!("power cannot be cut here: {obstacle}"));
        return None;
    }
    let seed = raftbank_tests::seed(seed);
    let report = run(Options { engine, cuts, seed, without_sync }).await.unwrap();
    println!("{engine} {report:?}");
    Some(report)
}

#[tokio::test]
async fn nothing_acknowledged_is_lost_in_power_cuts() {
    let (cuts, engines) = if long() { (10, &[Engine::Raft, Engine::Paxos][..]) } else { (2, &[Engine::Raft][..]) };
    for &engine in engines {
        let Some(report) = cut(engine, cuts, 20, false).await else { return };
        assert_eq!(report.lost, None, "{engine}");
        let (each, enough) = (cuts / 2, 50 * u64::from(cuts));
        assert!(report.acknowledged >= enough && (report.total, report.single) == (each, each), "{engine}: {report:?}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn power_cuts_lose_writes_without_fsync() {
    let Some(report) = cut(Engine::Raft, if long() { 20 } else { 4 }, 1, true).await else { return };
    assert!(report.lost.is_some(), "nodes that do not sync lost nothing: the power cuts prove nothing");
}
