//! The first pass over the old chain: verifies its hashes, and finds its head and the names that it uses.

use std::path::PathBuf;

use raftbank_ledger::{Block, Hash, Header, LogTree, pow};
use raftbank_proofs::{Head, format3};
use raftbank_service::Failure;

use super::directory::{LogEnd, OldMeta};
use super::names::Names;
use super::parameters::Parameters;
use super::source::Source;
use crate::offline::progress::ProgressLine;

/// A summary of an old chain.
pub struct ChainSummary {
    pub path: PathBuf,
    /// Set if the source is a data directory.
    pub node: Option<(OldMeta, LogEnd)>,
    pub genesis: Block,
    pub parameters: Parameters,
    pub head: Header,
    pub log_root: Hash,
    pub requests: u64,
    pub names: Names,
    /// The number of blocks that `--checkpoint` covers.
    pub checkpoint_size: Option<u64>,
}

impl ChainSummary {
    /// Fails unless the blocks form a chain that contains `checkpoint`.
    pub fn of(source: &Source, checkpoint: Option<&Head>) -> Result<Self, Failure> {
        let mut chain = ChainChecker::default();
        let mut names = Names::default();
        let mut requests = 0;
        let mut genesis = None;
        let mut checkpoint_root = None;
        let mut progress = ProgressLine::new("verified", None);
        let end = source.each_block(|block| {
            chain.push(&block).map_err(|why| source.invalid(why))?;
            if checkpoint.is_some_and(|head| head.size == chain.log.size()) {
                checkpoint_root = Some(chain.log.root());
            }
            names.record(&block);
            requests += block.entries.len() as u64;
            genesis.get_or_insert(block);
            progress.set(chain.log.size());
            Ok(())
        })?;
        let (Some(genesis), Some(head)) = (genesis, chain.head) else {
            return Err(Failure::Usage(format!("{} is empty", source.path().display())));
        };
        let parameters = Parameters::of(&genesis).ok_or_else(|| source.invalid("block 0 has no valid parameters"))?;
        let node = match (source, end) {
            (Source::Directory(directory), Some(end)) => Some((directory.meta.clone(), end)),
            _ => None,
        };
        if node.as_ref().is_some_and(|(meta, _)| meta.cluster_id != chain.cluster_id) {
            return Err(source.invalid("its log belongs to another cluster than its file `meta`"));
        }
        let path = source.path().to_owned();
        let log_root = chain.log.root();
        let checkpoint_size = checkpoint.map(|head| head.size);
        let survey = Self { path, node, genesis, parameters, head, log_root, requests, names, checkpoint_size };
        checkpoint.map_or(Ok(()), |checkpoint| survey.check_contains(checkpoint, checkpoint_root))?;
        Ok(survey)
    }

    /// `root` is that of the log tree at the checkpoint's size, if the chain is that long.
    fn check_contains(&self, checkpoint: &Head, root: Option<Hash>) -> Result<(), Failure> {
        let path = self.path.display();
        let cluster_id = self.genesis.hash();
        if checkpoint.cluster_id != cluster_id {
            let other = checkpoint.cluster_id;
            return Err(Failure::Usage(format!(
                "the checkpoint belongs to cluster {other}, but {path} belongs to {cluster_id}"
            )));
        }
        let covered = checkpoint.size - 1;
        match root {
            Some(root) if root == checkpoint.root => Ok(()),
            Some(_) => {
                Err(Failure::Corrupt(format!("{path} differs from the checkpoint at or before block {covered}")))
            }
            None => Err(Failure::Corrupt(format!(
                "{path} is incomplete: it ends at block {}, but the checkpoint covers block {covered}. Migrate a \
                 member that has the whole chain",
                self.head.height
            ))),
        }
    }
}

/// Runs the checks that need no execution.
#[derive(Default)]
pub struct ChainChecker {
    pub head: Option<Header>,
    cluster_id: Hash,
    log: LogTree,
}

impl ChainChecker {
    /// Appends the next block, or returns why it is invalid.
    pub fn push(&mut self, block: &Block) -> Result<(), String> {
        let header = &block.header;
        let hash = block.hash();
        let height = self.log.size();
        if header.height != height {
            return Err(format!("block {height} is missing; block {} is in its place", header.height));
        }
        let require =
            |holds: bool, otherwise: &str| if holds { Ok(()) } else { Err(format!("block {height} {otherwise}")) };
        require(header.cluster_id == self.cluster_id, "belongs to another cluster")?;
        let previous = self.head.as_ref().map_or(Hash::ZERO, Header::hash);
        require(header.previous == previous, "does not have the hash of the previous block")?;
        let is_counted = !block.entries.is_empty() && header.request_count as usize == block.entries.len();
        let is_hashed = is_counted && format3::transaction_root(&block.entries) == header.transaction_root;
        require(is_hashed, "has requests that do not match its header")?;
        match &self.head {
            Some(head) => {
                require(header.time_ms >= head.time_ms && header.term >= head.term, "goes back in time or term")?;
                let is_mined = header.difficulty == head.difficulty && pow::meets(&hash, header.difficulty);
                require(is_mined, "lacks its proof of work")?;
            }
            None => self.cluster_id = hash,
        }
        self.log.push(hash);
        self.head = Some(header.clone());
        Ok(())
    }
}
