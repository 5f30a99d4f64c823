//! Fills a running node with transfers that carry metadata, which `bankctl bench` has no mode for.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use raftbank_api::Many;
use raftbank_client::NodeClient;
use raftbank_ledger::{Amount, Metadata, Operation, Request};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::holds::{BATCH, TIMEOUT, commit};
use super::{account, pair, request};

/// Writes `count` transfers. Transfer N has the pairs `order=N`, which is unique, and `channel=web`, which all share.
pub async fn run(socket: PathBuf, count: u64, accounts: u64) -> Result<()> {
    ensure!(accounts >= 2, "a transfer needs two accounts");
    let client = NodeClient::new(socket, TIMEOUT);
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for first in (0..count).step_by(BATCH as usize) {
        let mut batch = Many::default();
        for number in first..count.min(first + BATCH) {
            let (from, to) = pair(&mut rng, accounts);
            let from = account(from)?;
            let to = account(to)?;
            let amount = Amount::new(1)?.into();
            let transfer =
                request(&format!("order-{number:012}"), Operation::Transfer { from, to, amount, memo: String::new() })?;
            let metadata = Metadata::new([("channel", "web".to_owned()), ("order", number.to_string())])?;
            ensure!(batch.push(&Request { metadata, ..transfer }.encode()), "a batch is too large");
        }
        commit(&client, batch).await?;
    }
    Ok(())
}
