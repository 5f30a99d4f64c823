//! Many small questions to a node, with a bound on those in flight.

use raftbank_api::{ApiError, FailKind};
use raftbank_client::NodeClient;
use raftbank_ledger::{Entry, RequestId};
use tokio::task::JoinSet;

use crate::failure::Failure;

const IN_FLIGHT_MAX: usize = 128;

/// The answers in the order of the items, or the first error.
pub async fn concurrently<I, T, F>(items: Vec<I>, call: impl Fn(I) -> F) -> Result<Vec<T>, Failure>
where
    T: Send + 'static,
    F: Future<Output = Result<T, ApiError>> + Send + 'static,
{
    let (mut answers, mut calls) = (Vec::with_capacity(items.len()), JoinSet::new());
    let mut items = items.into_iter().enumerate();
    loop {
        while calls.len() < IN_FLIGHT_MAX
            && let Some((at, item)) = items.next()
        {
            let answer = call(item);
            calls.spawn(async move { answer.await.map(|answer| (at, answer)) });
        }
        let Some(done) = calls.join_next().await else { break };
        answers.push(done.map_err(|error| Failure::internal(error.to_string()))??);
    }
    answers.sort_unstable_by_key(|(at, _)| *at);
    Ok(answers.into_iter().map(|(_, answer)| answer).collect())
}

/// Where the request with the id of a key is recorded.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Place<K> {
    height: u64,
    index: u32,
    pub key: K,
}

/// The places of those keys whose ids the node has.
pub async fn places<K: Copy + Send + 'static>(
    node: &NodeClient,
    keys: Vec<K>,
    id: impl Fn(K) -> String,
) -> Result<Vec<Place<K>>, Failure> {
    let find = |key| {
        let (node, id) = (node.clone(), id(key));
        async move {
            // What is too long for an id was never recorded.
            if RequestId::parse(&id).is_err() {
                return Ok(None);
            }
            match node.find(id).await {
                Ok((height, index)) => Ok(Some(Place { height, index, key })),
                Err(error) if error.code == "unknown_request" => Ok(None),
                Err(error) => Err(error),
            }
        }
    };
    Ok(concurrently(keys, find).await?.into_iter().flatten().collect())
}

/// Visits the entries at these places, reading each block once.
pub async fn entries<K: Copy + Ord>(
    node: &NodeClient,
    mut places: Vec<Place<K>>,
    mut visit: impl FnMut(K, &Entry),
) -> Result<(), Failure> {
    places.sort_unstable();
    let mut places = places.into_iter().peekable();
    while let Some(height) = places.peek().map(|place| place.height) {
        let block = node.block(height).await?;
        while let Some(Place { index, key, .. }) = places.next_if(|place| place.height == height) {
            let entry = block.entries.get(index as usize).ok_or_else(|| {
                Failure::new(FailKind::Corruption, "bad_block", format!("block {height} has no request {index}"))
            })?;
            visit(key, entry);
        }
    }
    Ok(())
}
