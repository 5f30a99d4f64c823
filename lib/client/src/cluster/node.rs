//! Requests that map to one call of a node: keys, status, blocks, checkpoints and membership.

use raftbank_api::{
    ApiError, BackupVerification, Diagnosis, FailKind, Interest, KeysReply, NodeReply, NodeRequest, QueueReply,
    StatusReply, StorageReply, ValueReply, VerifiedReply, WatchEvent, When,
};
use raftbank_ledger::{Block, Hash};

use crate::transport::{answer, damaged, newer, unexpected};
use crate::{NodeClient, Stream};

/// Unless stated otherwise, these fail as [`Client::ask`](crate::Client::ask) does. With `local`, the node responds at
/// once from its own, possibly stale state; otherwise a read sees every write acknowledged before it.
#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The value under a key.
    pub async fn get(&self, key: impl Into<Vec<u8>>, local: bool) -> Result<ValueReply, ApiError> {
        let request = NodeRequest::Get { key: key.into(), local, timeout_ms: 0 };
        answer!(self.ask(request).await?, NodeReply::Value(value) => value)
    }

    /// Lists the keys that start with `prefix`, with the sizes of their values. `after` is the cursor of the previous
    /// page.
    pub async fn keys(
        &self,
        prefix: impl Into<Vec<u8>>,
        after: Option<Vec<u8>>,
        local: bool,
    ) -> Result<KeysReply, ApiError> {
        let height_min = if local { 0 } else { self.caught_up_height().await? };
        let request = NodeRequest::Keys { prefix: prefix.into(), after, local: true, timeout_ms: 0 };
        let keys = answer!(self.ask(request).await?, NodeReply::Keys(keys) => keys)?;
        ApiError::unless_reached(keys.height, height_min).map(|()| keys)
    }

    /// The node's status and its view of the cluster.
    pub async fn status(&self) -> Result<StatusReply, ApiError> {
        answer!(self.ask(NodeRequest::Status).await?, NodeReply::Status(status) => status)
    }

    /// Transfers leadership to a member, and returns its term once it is the leader.
    pub async fn lead(&self, node: impl Into<String>) -> Result<u64, ApiError> {
        let reply = self.ask(NodeRequest::Lead { node: node.into(), timeout_ms: 0 }).await?;
        answer!(reply, NodeReply::Leads { term, .. } => term)
    }

    /// The node's request queue.
    pub async fn queue(&self) -> Result<QueueReply, ApiError> {
        answer!(self.ask(NodeRequest::Queue).await?, NodeReply::Queue(queue) => queue)
    }

    /// The node's health.
    pub async fn diagnose(&self) -> Result<Diagnosis, ApiError> {
        answer!(self.ask(NodeRequest::Diagnose).await?, NodeReply::Diagnosis(diagnosis) => *diagnosis)
    }

    /// The contents of the node's data directory, and its last scrub.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn storage(&self) -> Result<StorageReply, ApiError> {
        answer!(self.ask(NodeRequest::Storage).await?, NodeReply::Storage(storage) => storage)
    }

    /// The figures that [`NodeClient::storage`] lacks.
    #[doc(hidden)]
    pub async fn maintenance(&self) -> Result<raftbank_api::MaintenanceReply, ApiError> {
        answer!(self.ask(NodeRequest::Maintenance).await?, NodeReply::Maintenance(reply) => reply)
    }

    /// Tells the node that a backup up to this height has finished, for `doctor` and the metrics.
    ///
    /// # Errors
    /// As [`NodeClient::storage`].
    pub async fn record_backup(&self, height: u64) -> Result<(), ApiError> {
        answer!(self.ask(NodeRequest::RecordBackup { height }).await?, NodeReply::Storage(_) => ())
    }

    /// The last verification of a backup that was recorded at this node.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn backup_verification(&self) -> Result<Option<BackupVerification>, ApiError> {
        answer!(self.ask(NodeRequest::BackupVerification).await?, NodeReply::BackupVerification(last) => last)
    }

    /// Tells the node how the verification of a backup has ended, for `doctor` and the metrics.
    ///
    /// # Errors
    /// As [`NodeClient::backup_verification`].
    pub async fn record_verification(&self, passed: bool) -> Result<(), ApiError> {
        answer!(self.ask(NodeRequest::RecordVerification { passed }).await?, NodeReply::BackupVerification(_) => ())
    }

    /// Subscribes to the node's events.
    pub async fn watch(&self, interest: Interest) -> Result<Events, ApiError> {
        Ok(Events(self.stream(NodeRequest::Watch(interest)).await?))
    }

    /// A request's height and index in the chain. It reports `unknown_request` only after catching up with a quorum.
    pub async fn find(&self, id: impl Into<String>) -> Result<(u64, u32), ApiError> {
        let id = id.into();
        let reply = self.current(|| self.ask(NodeRequest::Find { id: id.clone() })).await?;
        answer!(reply, NodeReply::Found { height, index } => (height, index))
    }

    /// The block at this height.
    ///
    /// # Errors
    /// Corruption, if the node sends something else.
    pub async fn block(&self, height: u64) -> Result<Block, ApiError> {
        let reply = self.ask(NodeRequest::Block { height }).await?;
        let block = decode(&answer!(reply, NodeReply::Block { bytes } => bytes)?)?;
        if block.header.height == height {
            return Ok(block);
        }
        Err(bad_block(format!("requested block {height}, but the node sent block {}", block.header.height)))
    }

    /// The leader's status, once a quorum has confirmed its leadership.
    pub async fn leader_status(&self) -> Result<StatusReply, ApiError> {
        answer!(self.ask(NodeRequest::LeaderStatus { timeout_ms: 0 }).await?, NodeReply::Status(status) => status)
    }

    /// A block without its entries.
    pub async fn block_prefix(&self, height: u64) -> Result<Block, ApiError> {
        let reply = self.ask(NodeRequest::BlockPrefix { height }).await?;
        Block::decode_prefix(&answer!(reply, NodeReply::Block { bytes } => bytes)?).map_err(damaged)
    }

    /// Streams the blocks between two heights or times. Without `to`, up to the node's current head.
    pub async fn blocks(&self, from: impl Into<When>, to: Option<When>) -> Result<Blocks, ApiError> {
        let from = from.into();
        let next = if let When::Height(height) = from { Some(height) } else { None };
        let stream = self.stream(NodeRequest::Blocks { from, to }).await?;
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
        let reply = self.last(NodeRequest::Verify { against }, progress).await?;
        answer!(reply, NodeReply::Verified(verified) => verified)
    }

    /// The latest checkpoint, once it covers `size_min` blocks. Its signatures are not verified.
    pub async fn checkpoint(&self, size_min: u64) -> Result<String, ApiError> {
        let reply = self.ask(NodeRequest::Checkpoint { size_min, timeout_ms: 0 }).await?;
        answer!(reply, NodeReply::Checkpoint { note } => note)
    }

    /// The join file of a member that was added.
    pub async fn invite(&self, node: impl Into<String>) -> Result<String, ApiError> {
        let reply = self.ask(NodeRequest::Invite { node: node.into() }).await?;
        answer!(reply, NodeReply::Invitation { text } => text)
    }

    /// Every voter change with its proof, unverified. `progress` receives the done and total counts.
    pub async fn voters(&self, mut progress: impl FnMut(u64, u64)) -> Result<Vec<String>, ApiError> {
        let mut stream = self.stream(NodeRequest::Voters).await?;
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
        self.hashes(NodeRequest::Inclusion { height, size }).await
    }

    /// Proves that the newer log tree extends the older one (RFC 6962).
    pub async fn consistency(&self, old: u64, new: u64) -> Result<Vec<Hash>, ApiError> {
        self.hashes(NodeRequest::Consistency { old, new }).await
    }

    async fn hashes(&self, request: NodeRequest) -> Result<Vec<Hash>, ApiError> {
        let reply = self.ask(request).await?;
        answer!(reply, NodeReply::Hashes { hashes } => hashes.into_iter().map(Hash).collect())
    }

    /// Returns the response that follows any number of progress reports.
    pub(crate) async fn last(
        &self,
        request: NodeRequest,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<NodeReply, ApiError> {
        let mut stream = self.stream(request).await?;
        loop {
            match stream.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                reply => return Ok(reply),
            }
        }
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
