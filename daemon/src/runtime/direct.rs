//! The questions that the store answers without the node, each on a thread of its own.
//!
//! What these threads read is this node's own and was checked when it was stored. If it contradicts itself, that is damage,
//! and the node ends; whatever a client asks for, it cannot make a sound node believe that.

mod reports;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftbank_consensus::Entry;
use raftbank_ledger::{
    Account, AccountState, Block, Books, Hash, Header, MemberChange, NameError, Operation, Outcome, PlaceInTree, Smt,
    State, StateProof, merkle,
};
use raftbank_proofs::{Checkpoint, LogProof, VotersProof};
use raftbank_store::{Reader, StoreError};
use raftbank_wire::api::{ApiError, BalanceAtReply, FailKind, NodeReply, NodeRequest, VerifiedReply, When};
use raftbank_wire::server::Responder;

use super::{Report, listing};
use crate::verify::{self, Against};

/// How long a block that is committed may be on its way to the store; longer than any sync that is not hopeless.
const STORED_WITHIN: Duration = Duration::from_secs(5);
/// Between two looks for it.
const LOOK_EVERY: Duration = Duration::from_millis(2);
/// Bytes of records that are read at a time.
const PORTION_BYTES: usize = 4 << 20;
/// Blocks between two reports of progress.
const PROGRESS_EVERY: u64 = 256;
/// The client, as the one who answers sees it.
pub trait Client {
    /// Sends one of several replies; it may be left out if the client does not keep up.
    fn send(&self, reply: &NodeReply);
    /// Sends one of several replies, waiting for the client if need be. False: it is gone.
    fn send_blocking(&self, reply: &NodeReply) -> bool;
    /// It is gone, or wants no more.
    fn is_closed(&self) -> bool;
}

impl Client for Responder<NodeReply> {
    fn send(&self, reply: &NodeReply) {
        // A client that does not keep up misses some progress, no more.
        let _ = Responder::send(self, reply);
    }

    fn send_blocking(&self, reply: &NodeReply) -> bool {
        Responder::send_blocking(self, reply)
    }

    fn is_closed(&self) -> bool {
        Responder::is_closed(self)
    }
}

/// The end of an answer.
#[derive(Debug)]
pub struct Answer {
    /// The last reply; `None`: the client is gone.
    pub last: Option<NodeReply>,
    /// What the node must hear.
    pub report: Option<Report>,
}

impl Answer {
    fn reply(reply: NodeReply) -> Self {
        Self { last: Some(reply), report: None }
    }

    fn failed(kind: FailKind, code: &str, message: String) -> Self {
        Self::reply(failed(kind, code, message))
    }

    fn damaged(problem: String) -> Self {
        let last = Some(failed(FailKind::Corruption, "corruption", problem.clone()));
        Self { last, report: Some(Report::Damaged(problem)) }
    }

    fn gone() -> Self {
        Self { last: None, report: None }
    }

    fn disk_slow(height: u64) -> Self {
        let message = format!("the disk is slow: block {height} is not there yet; ask again");
        Self::failed(FailKind::NotExecuted, "disk_slow", message)
    }
}

/// Answers a question that is not the node's; `head` is this node's height.
pub fn answer(request: &NodeRequest, reader: &impl Reader, head: u64, client: &impl Client) -> Answer {
    let answered = match request {
        NodeRequest::Block { height } => block(reader, *height, head),
        NodeRequest::Blocks { from, to } => or_early(blocks(reader, *from, *to, head, client)),
        NodeRequest::Verify { against } => {
            let against = against.map(|(size, root)| Against { size, root: Hash(root) });
            verify(reader, against.as_ref(), head, client)
        }
        NodeRequest::Inclusion { height, size } => inclusion(reader, *height, *size, head),
        NodeRequest::Consistency { old, new } => consistency(reader, *old, *new, head),
        NodeRequest::BalanceAt { account, height } => match Account::parse(account) {
            Ok(account) => or_early(balance_at(reader, &account, height.unwrap_or(head), head, client)),
            Err(error) => Ok(Answer::reply(bad_name(&error))),
        },
        NodeRequest::Voters => or_early(voters(reader, head, client)),
        NodeRequest::Movements { account, from, to, after } => {
            let span = reports::Span { from: *from, to: *to };
            or_early(reports::movements(reader, account.as_deref(), span, *after, head, client))
        }
        NodeRequest::AccountsAt { account, at } => {
            or_early(reports::accounts_at(reader, account.as_deref(), *at, head, client))
        }
        NodeRequest::AllAccounts { at: Some(at), .. } => {
            or_early(reports::accounts_at(reader, None, *at, head, client)).map(|answer| match answer.last {
                Some(NodeReply::Accounts(all)) => {
                    Answer { last: listing::stream(all.height, all.accounts.into_iter(), client), report: None }
                }
                _ => answer,
            })
        }
        _ => Ok(Answer::failed(FailKind::Internal, "internal", "the store cannot answer this".to_owned())),
    };
    answered.unwrap_or_else(|error| {
        let (kind, code) = match error {
            StoreError::Corrupt { .. } => (FailKind::Corruption, "corruption"),
            _ => (FailKind::Internal, "disk"),
        };
        let last = Some(failed(kind, code, error.to_string()));
        Answer { last, report: Some(Report::ReadFailed(error)) }
    })
}

/// Reads a block. One up to `head`, this node's height, is committed, but may still be on its way to the store.
fn stored(reader: &impl Reader, height: u64, head: u64) -> Result<Option<Entry>, StoreError> {
    let started = Instant::now();
    loop {
        let found = reader.block(height)?;
        if found.is_some() || height > head || started.elapsed() >= STORED_WITHIN {
            return Ok(found);
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

fn block(reader: &impl Reader, height: u64, head: u64) -> Result<Answer, StoreError> {
    Ok(match stored(reader, height, head)? {
        Some(bytes) => Answer::reply(NodeReply::Block { bytes: bytes.to_vec() }),
        None => Answer::reply(unknown_block(height)),
    })
}

fn blocks(
    reader: &impl Reader,
    from: When,
    to: Option<When>,
    head: u64,
    client: &impl Client,
) -> Result<Answer, Early> {
    let (from, to) = reports::heights(reader, Some(from), to, head)?;
    let mut count = 0;
    for height in from..=to {
        let Some(bytes) = stored(reader, height, head)? else { return Ok(Answer::disk_slow(height)) };
        if !client.send_blocking(&NodeReply::Block { bytes: bytes.to_vec() }) {
            return Ok(Answer::gone());
        }
        count += 1;
    }
    Ok(Answer::reply(NodeReply::End { count }))
}

fn verify(
    reader: &impl Reader,
    against: Option<&Against>,
    head: u64,
    client: &impl Client,
) -> Result<Answer, StoreError> {
    // What is committed now is verified, too.
    stored(reader, head, head)?;
    let report = verify::books(reader, against, &mut |done, total| {
        client.send(&NodeReply::Progress { done, total });
        !client.is_closed()
    })?;
    let Some(report) = report else { return Ok(Answer::gone()) };
    // Whether the checkpoint is genuine the client knows; it is no reason to end this node.
    let damage = report.problem.clone().filter(|_| !report.contradicted);
    let reply = NodeReply::Verified(VerifiedReply {
        ok: report.problem.is_none(),
        height: report.height,
        head: report.head.0,
        blocks: report.blocks,
        transactions: report.transactions,
        uncommitted: report.uncommitted,
        problem: report.problem,
    });
    Ok(Answer { last: Some(reply), report: damage.map(Report::Damaged) })
}

fn inclusion(reader: &impl Reader, height: u64, size: u64, head: u64) -> Result<Answer, StoreError> {
    if height >= size {
        let message = format!("a tree of {size} blocks has no block {height}: its last one is the one before {size}");
        return Ok(Answer::failed(FailKind::Usage, "bad_range", message));
    }
    hashes(reader, size, head, |read| merkle::inclusion(height, size, read))
}

fn consistency(reader: &impl Reader, old: u64, new: u64, head: u64) -> Result<Answer, StoreError> {
    if old == 0 || old > new {
        let message = format!("the older size must be at least 1 and at most the newer one, not {old} of {new}");
        return Ok(Answer::failed(FailKind::Usage, "bad_range", message));
    }
    hashes(reader, new, head, |read| merkle::consistency(old, new, read))
}

/// Why a node of the log tree cannot be had.
enum NoNode {
    Store(StoreError),
    Missing(u8, u64),
}

/// Makes a proof in the tree of a size from the stored nodes.
fn hashes<R: Reader>(
    reader: &R,
    size: u64,
    head: u64,
    prove: impl FnOnce(&mut dyn FnMut(u8, u64) -> Result<Hash, NoNode>) -> Result<Vec<Hash>, NoNode>,
) -> Result<Answer, StoreError> {
    // Sizes are at least 1 here.
    let last = size - 1;
    if last > head {
        let message = format!("this node's chain has no block {last} yet: its head is block {head}; ask again later");
        return Ok(Answer::failed(FailKind::NotExecuted, "unknown_block", message));
    }
    if stored(reader, last, head)?.is_none() {
        return Ok(Answer::disk_slow(last));
    }
    Ok(match log_hashes(reader, prove)? {
        Ok(hashes) => Answer::reply(NodeReply::Hashes { hashes: hashes.into_iter().map(|hash| hash.0).collect() }),
        Err(problem) => Answer::damaged(problem),
    })
}

/// The same, of blocks that are stored. A sentence instead: a node is missing.
fn log_hashes<R: Reader>(
    reader: &R,
    prove: impl FnOnce(&mut dyn FnMut(u8, u64) -> Result<Hash, NoNode>) -> Result<Vec<Hash>, NoNode>,
) -> Result<Result<Vec<Hash>, String>, StoreError> {
    let mut read = |level, index| match reader.log_node(level, index) {
        Ok(Some(hash)) => Ok(hash),
        Ok(None) => Err(NoNode::Missing(level, index)),
        Err(error) => Err(NoNode::Store(error)),
    };
    match prove(&mut read) {
        Ok(hashes) => Ok(Ok(hashes)),
        Err(NoNode::Store(error)) => Err(error),
        Err(NoNode::Missing(level, index)) => {
            Ok(Err(format!("node {index} at level {level} of the log tree is missing")))
        }
    }
}

/// What ended a walk early: an error of the store, or the answer.
enum Early {
    Store(StoreError),
    Answer(Box<Answer>),
}

impl From<StoreError> for Early {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl From<Answer> for Early {
    fn from(answer: Answer) -> Self {
        Self::Answer(Box::new(answer))
    }
}

impl Early {
    fn damaged(problem: String) -> Self {
        Answer::damaged(problem).into()
    }
}

fn or_early(answered: Result<Answer, Early>) -> Result<Answer, StoreError> {
    match answered {
        Ok(answer) => Ok(answer),
        Err(Early::Answer(answer)) => Ok(*answer),
        Err(Early::Store(error)) => Err(error),
    }
}

/// Hands out the blocks up to a height, in their order.
fn walk(
    reader: &impl Reader,
    height: u64,
    head: u64,
    client: &impl Client,
    mut each: impl FnMut(Block) -> Result<(), Early>,
) -> Result<(), Early> {
    if stored(reader, height, head)?.is_none() {
        return Err(Answer::disk_slow(height).into());
    }
    let (mut next, total) = (0, height + 1);
    for record in reader.walk(0, PORTION_BYTES) {
        let Some(entry) = record?.entry else { continue };
        if next % PROGRESS_EVERY == 0 {
            client.send(&NodeReply::Progress { done: next, total });
        }
        if client.is_closed() {
            return Err(Answer::gone().into());
        }
        match Block::decode(&entry) {
            Ok(block) if block.header.height == next => each(block)?,
            Ok(block) => {
                let found = block.header.height;
                return Err(Early::damaged(format!("block {found} stands where block {next} must be")));
            }
            Err(error) => return Err(Early::damaged(format!("block {next}: {error}"))),
        }
        if next == height {
            return Ok(());
        }
        next += 1;
    }
    Err(Early::damaged(format!("the log ends before block {height}")))
}

/// The state tree after the block with this header, which is the last one in the books.
fn proven_tree(books: &Books, header: &Header) -> Result<Smt, Early> {
    let (tree, expected) = (books.tree(), header.state_root);
    let found = tree.root();
    if found == expected {
        return Ok(tree);
    }
    let height = header.height;
    let problem = format!("the blocks up to {height} give the state root {found}, but its header says {expected}");
    Err(Early::damaged(problem))
}

fn balance_at(
    reader: &impl Reader,
    account: &Account,
    height: u64,
    head: u64,
    client: &impl Client,
) -> Result<Answer, Early> {
    if height > head {
        return Ok(Answer::reply(unknown_block(height)));
    }
    let (mut books, mut last) = (Books::default(), None);
    walk(reader, height, head, client, |block| {
        books.apply(&block);
        last = Some(block.header);
        Ok(())
    })?;
    let Some(header) = last else { return Ok(Answer::disk_slow(height)) };
    let proof = Books::prove(&proven_tree(&books, &header)?, account);
    Ok(Answer::reply(balance_reply(account, books.account(account), height, proof)))
}

/// Each change of the voters, proven by the head that those before have signed.
fn voters(reader: &impl Reader, head: u64, client: &impl Client) -> Result<Answer, Early> {
    // The heads stand in later blocks than those that they prove.
    let mut signed = BTreeMap::new();
    walk(reader, head, head, client, |block| {
        let height = block.header.height;
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            if let Operation::Member(MemberChange::Signed { note }) = &entry.request.operation {
                let checkpoint = Checkpoint::parse(note);
                let checkpoint = checkpoint.map_err(|error| Early::damaged(format!("block {height}: {error}")))?;
                signed.insert(checkpoint.head.size - 1, checkpoint);
            }
        }
        Ok(())
    })?;
    let (mut books, mut count) = (Books::default(), 0);
    let Some(last) = signed.last_key_value().map(|(height, _)| *height) else {
        return Ok(Answer::reply(NodeReply::End { count }));
    };
    walk(reader, last, head, client, |block| {
        books.apply(&block);
        let Some(checkpoint) = signed.remove(&block.header.height) else { return Ok(()) };
        let (header, size) = (block.header, checkpoint.head.size);
        let siblings = Books::prove_members(&proven_tree(&books, &header)?).siblings;
        let hashes = log_hashes(reader, |read| merkle::inclusion(size - 1, size, read))?.map_err(Early::damaged)?;
        let log = LogProof { height: header.height, hashes, checkpoint };
        let proof = VotersProof { members: books.members().clone(), header, siblings, log }.to_string();
        count += 1;
        let is_there = client.send_blocking(&NodeReply::Voters { proof });
        is_there.then_some(()).ok_or_else(|| Answer::gone().into())
    })?;
    Ok(Answer::reply(NodeReply::End { count }))
}

/// An account's balance after the last block, from the node's state.
pub fn balance_now(account: &str, state: &State) -> NodeReply {
    let account = match Account::parse(account) {
        Ok(account) => account,
        Err(error) => return bad_name(&error),
    };
    let (found, proof) = state.prove(&account);
    balance_reply(&account, found, state.tip().height, proof)
}

/// An account's balance with its proof.
fn balance_reply(account: &Account, state: Option<AccountState>, height: u64, proof: StateProof) -> NodeReply {
    let other = match proof.end {
        PlaceInTree::Other { key, value } => Some((key.0, value.0)),
        PlaceInTree::Value(_) | PlaceInTree::Empty => None,
    };
    let siblings = proof.siblings.into_iter().map(|hash| hash.0).collect();
    let state = state.map(|state| state.encode());
    NodeReply::BalanceAt(BalanceAtReply { account: account.as_str().to_owned(), state, height, other, siblings })
}

fn bad_name(error: &NameError) -> NodeReply {
    failed(FailKind::Usage, "bad_name", error.to_string())
}

/// There is no such block.
fn unknown_block(height: u64) -> NodeReply {
    failed(FailKind::Refused, "unknown_block", format!("there is no block {height} here yet"))
}

/// A failure as the client sees it.
pub fn failed(kind: FailKind, code: &str, message: String) -> NodeReply {
    ApiError::new(kind, code, message).into()
}

#[cfg(test)]
mod tests;
