//! A real leader that is killed with several blocks in flight.

use anyhow::{Result, ensure};
use raftbank_tests::cluster::{Cluster, Plan, network};
use raftbank_tests::history::{self, History};
use raftbank_tests::load::{Load, LoadPlan};
use raftbank_tests::wait::{POLL_TIMEOUT, poll};

#[tokio::test(flavor = "multi_thread")]
async fn payments_in_the_pipeline_of_a_killed_leader_are_executed_exactly_once() -> Result<()> {
    let mut cluster = Cluster::start(Plan { difficulty: 0, ..Plan::stable(3) }).await?;
    let leader = cluster.leader().await?;
    network::delay(&cluster, 10).await?;
    let plan = |prefix: &str, clients| {
        let mut plan = LoadPlan { clients, mixed: false, reads: 0.0, ..LoadPlan::new(&cluster, prefix) };
        plan.sockets.rotate_left(leader);
        plan
    };
    let mut loads = vec![Load::start(&plan("shop", 12))];
    ensure!(loads[0].progress(60, POLL_TIMEOUT).await, "no progress\n{}", cluster.logs());

    // The followers still receive blocks, but no acknowledgement arrives. Each new client adds a block.
    for follower in (0..3).filter(|node| *node != leader) {
        network::cut(&cluster, follower, leader, true).await?;
    }
    poll("four blocks in flight", async || {
        let status = cluster.node(leader).status().await?;
        if loads.len() < 100 {
            loads.push(Load::start(&plan(&format!("late{}", loads.len()), 1)));
        }
        Ok((status.last_index >= status.commit_index + 4).then_some(()))
    })
    .await?;
    cluster.kill_node(leader)?;
    ensure!(loads[0].progress(60, POLL_TIMEOUT).await, "no progress after the kill\n{}", cluster.logs());
    network::clear(&cluster).await?;
    cluster.start_node(leader)?;

    let mut recorded = History::default();
    for load in loads {
        recorded.extend(load.finish().await?);
    }
    let summary = history::check(&mut cluster, &recorded).await?;
    ensure!(summary.unknown == 0, "every retry learns its outcome: {summary:?}");
    ensure!(summary.asked_again > 0, "the next leader commits blocks that were in flight: {summary:?}");
    Ok(())
}
