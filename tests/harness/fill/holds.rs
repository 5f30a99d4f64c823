//! Fills a running node with finished holds, which `bankctl bench` has no mode for.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use raftbank_api::{Many, WriteOutcome, Written};
use raftbank_client::NodeClient;
use raftbank_ledger::{Amount, Operation};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::{account, pair, request};

/// Holds per batch. The next batch posts them all.
pub(super) const BATCH: u64 = 4_000;
const EXPIRY_MS: u64 = 3_600_000;
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// Places `count` holds and posts each in a later block.
pub async fn run(socket: PathBuf, count: u64, accounts: u64, batch: Option<NonZeroU64>) -> Result<()> {
    ensure!(accounts >= 2, "a hold needs two accounts");
    let batch = batch.map_or(BATCH, NonZeroU64::get);
    let client = NodeClient::new(socket, TIMEOUT);
    // New ids in every run, so that a second run adds to the first.
    let run = rand::random::<u64>();
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for first in (0..count).step_by(batch as usize) {
        let mut holds = Many::default();
        let mut posts = Many::default();
        for number in first..count.min(first + batch) {
            let (from, to) = pair(&mut rng, accounts);
            let from = account(from)?;
            let to = account(to)?;
            let amount = Amount::new(1)?.into();
            let hold =
                Operation::Pending { from, to, amount, timeout_ms: EXPIRY_MS, memo: String::new(), four_eyes: false };
            let hold = request(&format!("hold-{run:016x}-{number:012}"), hold)?;
            let post = Operation::Post { pending: hold.id.clone(), amount: None, memo: String::new() };
            let post = request(&format!("post-{run:016x}-{number:012}"), post)?;
            ensure!(holds.push(&hold.encode()) && posts.push(&post.encode()), "a batch is too large");
        }
        commit(&client, holds).await?;
        commit(&client, posts).await?;
    }
    Ok(())
}

pub(super) async fn commit(client: &NodeClient, batch: Many) -> Result<()> {
    for result in client.write_many(batch).await? {
        match result {
            Ok(Written { outcome: WriteOutcome::Committed, .. }) => {}
            other => bail!("a request did not commit: {other:?}"),
        }
    }
    Ok(())
}
