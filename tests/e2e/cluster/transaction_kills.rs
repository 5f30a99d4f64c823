//! Transactions on real nodes that are killed while they flush and evict.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use raftbank_ledger::{Block, LineKind, Outcome, Step};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::history;
use raftbank_tests::load::{Load, LoadPlan};

const PATIENCE: Duration = Duration::from_secs(120);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, guards a guarantee"]
async fn holds_and_refund_totals_of_transactions_survive_evictions_and_kills() -> Result<()> {
    let mut cluster = Cluster::start(Plan { difficulty: 0, ..Plan::stable(3).aging() }).await?;
    cluster.leader().await?;
    let load = Load::start(&LoadPlan { transactions: true, reads: 0.1, ..LoadPlan::new(&cluster, "shop") });
    let kills = if raftbank_tests::long() { 4 } else { 1 };
    for _ in 0..kills {
        ensure!(load.progress(300, PATIENCE).await, "no progress\n{}", cluster.logs());
        let leader = cluster.leader().await?;
        cluster.kill_node(leader)?;
        cluster.start_node(leader)?;
    }
    ensure!(load.progress(300, PATIENCE).await, "no progress\n{}", cluster.logs());
    history::check(&mut cluster, &load.finish().await?).await?;

    let mut refunds = 0;
    let mut excessive = 0;
    let mut kinds = BTreeSet::new();
    for bytes in history::blocks(&cluster.node(0)).await? {
        for entry in Block::decode(&bytes)?.entries {
            let Some(transaction) = entry.request.transaction() else { continue };
            refunds += transaction
                .effects
                .iter()
                .filter(|effect| matches!(transaction.steps[usize::from(effect.step)], Step::Refund { .. }))
                .count();
            excessive += usize::from(entry.outcome.code() == "exceeds_original");
            if entry.outcome == Outcome::Committed {
                kinds.extend(transaction.steps.iter().map(|step| (step.summary().kind.label(), step.is_forced())));
            }
        }
    }
    println!("{refunds} refunds, {excessive} refused as excessive");
    ensure!(refunds > 50 && excessive > 5, "{refunds} refunds, {excessive} refused as excessive");
    let plain = [LineKind::Open, LineKind::Draw, LineKind::Adjust, LineKind::PartialCapture].map(|kind| (kind, false));
    for (kind, is_forced) in plain.into_iter().chain([(LineKind::Transfer, true), (LineKind::Refund, true)]) {
        ensure!(kinds.contains(&(kind.label(), is_forced)), "{kind:?} is not among {kinds:?}");
    }
    Ok(())
}
