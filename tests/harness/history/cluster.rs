//! Checks a client history against the chains of a cluster of real processes.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use raftbank_client::NodeClient;

use super::{History, Summary, check_chain};
use crate::cluster::{Cluster, name};

/// The timeout of each request.
const LIMIT: Duration = Duration::from_secs(60);

/// All encoded blocks of a node, starting with block 0.
pub async fn blocks(node: &NodeClient) -> Result<Vec<Vec<u8>>> {
    let mut stream = node.within(LIMIT).blocks(0, None).await?;
    let mut blocks = Vec::new();
    while let Some(block) = stream.next().await? {
        blocks.push(block.encode());
    }
    Ok(blocks)
}

/// Waits for convergence, then checks the nodes' chains against each other, their accounts and the history.
pub async fn check(cluster: &mut Cluster, history: &History) -> Result<Summary> {
    cluster.converged().await?;
    // A leader adds blocks on its own, for instance when a hold expires. So the chains are read after the accounts:
    // each then reaches their height, and may be longer than the one before.
    let mut accounts = Vec::new();
    for node in cluster.members() {
        accounts.push((node, cluster.node(node).accounts(true).await.with_context(|| name(node))?));
    }
    let mut chain = Vec::new();
    for &(node, _) in &accounts {
        let own = blocks(&cluster.node(node)).await.with_context(|| name(node))?;
        let common = own.len().min(chain.len());
        ensure!(own[..common] == chain[..common], "the chain of {} differs", name(node));
        if own.len() > chain.len() {
            chain = own;
        }
        let found = cluster.node(node).within(LIMIT).verify(None, |_, _| {}).await.with_context(|| name(node))?;
        ensure!(found.ok, "verification of {}: {found:?}", name(node));
    }
    let (summary, model) = check_chain(&chain, history)?;
    for (node, all) in accounts {
        let rows: Vec<_> = all.rows.into_iter().map(|(account, state)| (account.as_str().to_owned(), state)).collect();
        ensure!(rows == model.accounts_at(all.height), "the accounts of {} are not those of its chain", name(node));
    }
    Ok(summary)
}
