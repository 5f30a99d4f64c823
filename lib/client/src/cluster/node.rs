//! Requests that map to one call of a node: keys, status, blocks, checkpoints and membership.

use std::time::Duration;

use raftbank_api::member_health::LAG_MS_MAX;
use raftbank_api::{
    ApiError, BackupEvent, DaemonRequest, Diagnosis, FailKind, IndexQuery, Interest, KeysReply, LeaderRequest,
    NodeQuery, NodeReply, NodeRequest, QueueReply, StateQuery, StatusReply, StorageReply, ValueReply, VerifiedReply,
    WatchEvent, When,
};
use raftbank_ledger::{Block, Hash, RequestId};
use raftbank_query::unknown_request;

use crate::input::names::usage_error;
use crate::transport::{answer, damaged, newer, unexpected};
use crate::{NodeClient, Stream};

/// A check of the members must outlast the wait for a hung disk.
const CHECK_TIMEOUT_MIN: Duration = Duration::from_millis(2 * LAG_MS_MAX);

/// Unless stated otherwise, these fail as [`Client::ask`](crate::Client::ask) does. With `local`, the node responds at
/// once from its own, possibly stale state; otherwise a read sees every write acknowledged before it.
#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The value under a key.
    pub async fn get(&self, key: impl Into<Vec<u8>>, local: bool) -> Result<ValueReply, ApiError> {
        answer!(self.local_if(local).read(StateQuery::Get(key.into())).await?, NodeReply::Value(value) => value)
    }

    /// Lists the keys that start with `prefix`, with the sizes of their values. `after` is the cursor of the previous
    /// page.
    pub async fn keys(
        &self,
        prefix: impl Into<Vec<u8>>,
        after: Option<Vec<u8>>,
        local: bool,
    ) -> Result<KeysReply, ApiError> {
        let reply = self.local_if(local).read(StateQuery::Keys { prefix: prefix.into(), after }).await?;
        answer!(reply, NodeReply::Keys(keys) => keys)
    }

    /// The node's status and its view of the cluster.
    pub async fn status(&self) -> Result<StatusReply, ApiError> {
        answer!(self.ask(NodeRequest::STATUS).await?, NodeReply::Status(status) => *status)
    }

    /// [`NodeClient::status`] with the newest records of the node's log.
    pub async fn status_with_log(&self) -> Result<StatusReply, ApiError> {
        answer!(self.ask(NodeQuery::Status { with_log: true }).await?, NodeReply::Status(status) => *status)
    }

    /// [`NodeClient::leader_status`], after the leader has probed every member's disk. Only an administrator may ask.
    pub async fn check_members(&self) -> Result<StatusReply, ApiError> {
        let node = self.within(self.timeout().max(CHECK_TIMEOUT_MIN));
        answer!(node.ask(LeaderRequest::Status { probes_disks: true }).await?, NodeReply::Status(status) => *status)
    }

    /// Transfers leadership to a member, and returns its term once it is the leader.
    pub async fn lead(&self, node: impl Into<String>) -> Result<u64, ApiError> {
        let reply = self.ask(LeaderRequest::Lead(node.into())).await?;
        answer!(reply, NodeReply::Leads { term, .. } => term)
    }

    /// The node's request queue.
    pub async fn queue(&self) -> Result<QueueReply, ApiError> {
        answer!(self.ask(NodeQuery::Queue).await?, NodeReply::Queue(queue) => queue)
    }

    /// The node's health.
    pub async fn diagnose(&self) -> Result<Diagnosis, ApiError> {
        answer!(self.ask(NodeQuery::Diagnose).await?, NodeReply::Diagnosis(diagnosis) => *diagnosis)
    }

    /// The contents of the node's data directory, its last scrub and its last backup.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn storage(&self) -> Result<StorageReply, ApiError> {
        answer!(self.ask(DaemonRequest::Storage).await?, NodeReply::Storage(storage) => *storage)
    }

    /// Tells the node about a backup or its verification, for `doctor` and the metrics.
    pub async fn record_backup(&self, event: BackupEvent) -> Result<(), ApiError> {
        answer!(self.ask(DaemonRequest::RecordBackup(event)).await?, NodeReply::Storage(_) => ())
    }

    /// Subscribes to the node's events.
    pub async fn watch(&self, interest: Interest) -> Result<Events, ApiError> {
        Ok(Events(self.stream(NodeQuery::Watch(interest)).await?))
    }

    /// A request's height and index in the chain. It reports `unknown_request` only after catching up with a quorum.
    pub async fn find(&self, id: impl Into<String>) -> Result<(u64, u32), ApiError> {
        let id = &RequestId::parse(&id.into()).map_err(|error| usage_error("bad_id", error))?;
        self.read_immutable(|node| async move {
            let mut reply = node.ids(vec![id.to_string()]).await?;
            reply.rows.pop().and_then(|row| row.position).ok_or_else(|| unknown_request(id, reply.height))
        })
        .await
    }

    /// The block at this height.
    ///
    /// # Errors
    /// Corruption, if the node sends something else.
    pub async fn block(&self, height: u64) -> Result<Block, ApiError> {
        let reply = self.read_chain(IndexQuery::Block { height, with_entries: true }).await?;
        let block = decode(&answer!(reply, NodeReply::Block { bytes } => bytes)?)?;
        if block.header.height == height {
            return Ok(block);
        }
        Err(bad_block(format!("requested block {height}, but the node sent block {}", block.header.height)))
    }

    /// The leader's status, once a quorum has confirmed its leadership.
    pub async fn leader_status(&self) -> Result<StatusReply, ApiError> {
        answer!(self.ask(LeaderRequest::Status { probes_disks: false }).await?, NodeReply::Status(status) => *status)
    }

    /// A block without its entries.
    pub async fn block_prefix(&self, height: u64) -> Result<Block, ApiError> {
        let reply = self.read_chain(IndexQuery::Block { height, with_entries: false }).await?;
        Block::decode_prefix(&answer!(reply, NodeReply::Block { bytes } => bytes)?).map_err(damaged)
    }

    /// Streams the blocks between two heights or times. Without `to`, up to the newest.
    pub async fn blocks(&self, from: impl Into<When>, to: Option<When>) -> Result<Blocks, ApiError> {
        let from = from.into();
        let next = if let When::Height(height) = from { Some(height) } else { None };
        let stream = self.read_stream(IndexQuery::Blocks { from, to }).await?;
        Ok(Blocks { stream, count: 0, next, previous: None })
    }

    /// Has the node re-execute every block and compare the results. `against` is the size and root of a log tree that
    /// the chain must extend. `progress` receives the done and total block counts.
    pub async fn verify(
        &self,
        against: Option<(u64, Hash)>,
        progress: impl FnMut(u64, u64),
    ) -> Result<VerifiedReply, ApiError> {
        let against = against.map(|(size, root)| (size, root.0));
        let reply = self.stream(DaemonRequest::Verify { against }).await?.after_progress(progress).await?;
        answer!(reply, NodeReply::Verified(verified) => verified)
    }

    /// The latest checkpoint, once it covers `size_min` blocks. Its signatures are not verified.
    pub async fn checkpoint(&self, size_min: u64) -> Result<String, ApiError> {
        let reply = self.ask(NodeQuery::Checkpoint { size_min }).await?;
        answer!(reply, NodeReply::Checkpoint { note } => note)
    }

    /// The join file of a member that was added.
    pub async fn invite(&self, node: impl Into<String>) -> Result<String, ApiError> {
        let reply = self.ask(DaemonRequest::Invite(node.into())).await?;
        answer!(reply, NodeReply::Invitation { text } => text)
    }

    /// Every voter change with its proof, unverified. `progress` receives the done and total counts.
    pub async fn voters(&self, mut progress: impl FnMut(u64, u64)) -> Result<Vec<String>, ApiError> {
        let mut stream = self.read_stream(IndexQuery::Voters).await?;
        let mut proofs = Vec::new();
        loop {
            match stream.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                NodeReply::Voters { proof } => proofs.push(proof),
                reply => return answer!(reply, NodeReply::End { .. } => proofs),
            }
        }
    }

    /// Proves that a block is in the log tree of this size (RFC 6962).
    pub async fn inclusion(&self, height: u64, size: u64) -> Result<Vec<Hash>, ApiError> {
        self.hashes(IndexQuery::Inclusion { height, size }).await
    }

    /// Proves that the newer log tree extends the older one (RFC 6962).
    pub async fn consistency(&self, old: u64, new: u64) -> Result<Vec<Hash>, ApiError> {
        self.hashes(IndexQuery::Consistency { old, new }).await
    }

    async fn hashes(&self, query: IndexQuery) -> Result<Vec<Hash>, ApiError> {
        let reply = self.read_chain(query).await?;
        answer!(reply, NodeReply::Hashes { hashes } => hashes.into_iter().map(Hash).collect())
    }

    /// Reads a block, or hashes of blocks.
    #[crate::boxed(Sync)]
    async fn read_chain(&self, query: IndexQuery) -> Result<NodeReply, ApiError> {
        let query = &query;
        self.read_immutable(|node| async move { node.read(query.clone()).await }).await
    }
}

/// A node's event stream.
#[derive(Debug)]
pub struct Events(Stream<NodeRequest>);

impl Events {
    /// The next event; `None` once the node has ended the watch.
    ///
    /// # Errors
    /// The connection was lost, or this client does not keep up.
    pub async fn next(&mut self) -> Result<Option<WatchEvent>, ApiError> {
        let Some(reply) = self.0.wait().await? else { return Ok(None) };
        answer!(reply, NodeReply::Event(event) => Some(event))
    }
}

/// A stream of blocks. Each is checked to have the next height and to name the hash of its predecessor.
#[derive(Debug)]
pub struct Blocks {
    stream: Stream<NodeRequest>,
    count: u64,
    /// `None` before the first block of a range that starts at a time.
    next: Option<u64>,
    previous: Option<Hash>,
}

impl Blocks {
    /// The next block; `None` after the last one.
    ///
    /// # Errors
    /// As [`Stream::next`]; corruption if it is not the next block.
    pub async fn next(&mut self) -> Result<Option<Block>, ApiError> {
        let bytes = match self.stream.next().await? {
            NodeReply::Block { bytes } => bytes,
            NodeReply::End { count } if count == self.count => return Ok(None),
            other => return Err(unexpected(&other)),
        };
        let block = decode(&bytes)?;
        let header = &block.header;
        let expected = self.next.unwrap_or(header.height);
        if header.height != expected || self.previous.is_some_and(|hash| hash != header.previous) {
            return Err(bad_block(format!(
                "expected block {expected}, but the node sent block {}, which does not extend the previous block",
                header.height
            )));
        }
        self.next = Some(expected + 1);
        self.count += 1;
        self.previous = Some(block.hash());
        Ok(Some(block))
    }
}

fn decode(bytes: &[u8]) -> Result<Block, ApiError> {
    Block::decode(bytes).map_err(|error| {
        newer(&error).unwrap_or_else(|| bad_block(format!("the node sent a malformed block: {error}")))
    })
}

fn bad_block(message: String) -> ApiError {
    ApiError::new(FailKind::Corruption, "bad_block", message)
}
