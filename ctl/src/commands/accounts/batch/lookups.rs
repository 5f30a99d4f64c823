//! Concurrent lookups on a node, with a bound on those in flight.

use raftbank_api::{ApiError, FailKind, codes};
use raftbank_client::NodeClient;
use raftbank_ledger::{Day, Entry, LocalDate, RequestId};
use tokio::task::JoinSet;

use crate::failure::Failure;

const IN_FLIGHT_MAX: usize = 128;

/// Calls `call` for each item, and returns the responses in order, or the first error.
pub async fn concurrently<I, T, F>(items: Vec<I>, call: impl Fn(I) -> F) -> Result<Vec<T>, Failure>
where
    T: Send + 'static,
    F: Future<Output = Result<T, ApiError>> + Send + 'static,
{
    let mut responses = Vec::with_capacity(items.len());
    let mut calls = JoinSet::new();
    let mut items = items.into_iter().enumerate();
    loop {
        while calls.len() < IN_FLIGHT_MAX
            && let Some((at, item)) = items.next()
        {
            let response = call(item);
            calls.spawn(async move { response.await.map(|response| (at, response)) });
        }
        let Some(done) = calls.join_next().await else { break };
        responses.push(done.map_err(|error| Failure::internal(error.to_string()))??);
    }
    responses.sort_unstable_by_key(|(at, _)| *at);
    Ok(responses.into_iter().map(|(_, response)| response).collect())
}

/// The position in the chain of the request that belongs to `key`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Located<K> {
    height: u64,
    index: u32,
    pub key: K,
}

/// Looks up the id of each key, and returns the positions of those that the node has.
pub async fn locate<K: Copy + Send + 'static>(
    node: &NodeClient,
    keys: Vec<K>,
    id: impl Fn(K) -> String,
) -> Result<Vec<Located<K>>, Failure> {
    let find = |key| {
        let node = node.clone();
        let id = id(key);
        async move {
            // An id that is too long cannot have been recorded.
            if RequestId::parse(&id).is_err() {
                return Ok(None);
            }
            // The caller has let the node catch up once, or found that there is no quorum.
            match node.local().find(id).await {
                Ok((height, index)) => Ok(Some(Located { height, index, key })),
                Err(error) if error.code == codes::UNKNOWN_REQUEST => Ok(None),
                Err(error) => Err(error),
            }
        }
    };
    Ok(concurrently(keys, find).await?.into_iter().flatten().collect())
}

/// Visits the entries at these positions, reading each block once. The flag says that a row without a date matches the
/// entry's, because the ledger's time zone or the leader's clock may have supplied that.
pub async fn entries<K: Copy + Ord>(
    node: &NodeClient,
    mut located: Vec<Located<K>>,
    mut visit: impl FnMut(K, &Entry, bool),
) -> Result<(), Failure> {
    let has_zone = node.local().calendar().await?.time_zone().is_some();
    located.sort_unstable();
    let mut located = located.into_iter().peekable();
    while let Some(height) = located.peek().map(|next| next.height) {
        let block = node.block(height).await?;
        let time_ms = block.header.time_ms;
        let is_backdated = |entry: &Entry| entry.request.date.is_some_and(|date| date < Day::of(time_ms));
        let mut parent_ms = 0;
        if height > 0 && block.entries.iter().any(is_backdated) {
            parent_ms = node.block(height - 1).await?.header.time_ms;
        }
        while let Some(Located { index, key, .. }) = located.next_if(|next| next.height == height) {
            let entry = block.entries.get(index as usize).ok_or_else(|| {
                Failure::new(FailKind::Corruption, "bad_block", format!("block {height} has no request {index}"))
            })?;
            let date = LocalDate::after(entry.request.date, time_ms, parent_ms);
            visit(key, entry, date.is_by_clock() || (has_zone && date.get().is_some()));
        }
    }
    Ok(())
}
