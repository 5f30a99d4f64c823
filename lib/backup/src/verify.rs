//! Reads a whole backup and checks it: checksums, the hash chain, and the quorum's signatures. Blocks are not executed,
//! because the signatures cover their outcomes.

use raftbank_ledger::{Block, LogTree};
use raftbank_proofs::{Checkpoint, Keys};

use crate::chain::ChainTracker;
use crate::chunk;
use crate::directory::{Backup, Increment};
use crate::error::Error;
use crate::manifest::{CHECKPOINT, MANIFEST};

/// The result of verifying a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// Requests in all blocks.
    pub requests: u64,
    /// The time of the last block, in Unix milliseconds.
    pub time_ms: u64,
    /// The last block that a quorum has signed. Only a local backup can have blocks after it.
    pub signed_height: Option<u64>,
    /// The names of the keys that signed it.
    pub signers: Vec<String>,
}

impl Backup {
    /// Verifies the backup, and calls `each` with every block and its encoding, after [`Block::check_static`]. A later
    /// check may still fail.
    ///
    /// With `trusted` keys, the last block must be signed by their voters, or by successors that these have endorsed.
    /// Without them, the backup is checked against the members in its own chain, which detects corruption but not
    /// forgery.
    ///
    /// # Errors
    /// `Corrupt` with the first file that is wrong; `Untrusted`, `Newer`, `Io`; that of `each`.
    pub fn verify<E: From<Error>>(
        &self,
        trusted: Option<&Keys>,
        mut each: impl FnMut(Block, Vec<u8>) -> Result<(), E>,
    ) -> Result<Verified, E> {
        if let Some(keys) = trusted {
            self.last().authenticate(keys)?;
        }
        let (mut chain, mut log, mut verified) = (ChainTracker::default(), LogTree::default(), Verified::default());
        for increment in self.increments() {
            let (keys, mut checkpoint) = (increment.keys()?, increment.checkpoint()?);
            let mut compare = |log: &LogTree, verified: &mut Verified| {
                let reached = checkpoint.take_if(|checkpoint| checkpoint.head.size == log.size());
                reached.map_or(Ok(()), |checkpoint| increment.check_checkpoint(&checkpoint, &keys, log, verified))
            };
            compare(&log, &mut verified)?;
            for file in increment.manifest.files.iter().filter(|file| chunk::span(&file.name).is_some()) {
                let path = increment.dir.join(&file.name);
                chunk::decode(&path, &file.read(&increment.dir)?, |block, bytes| {
                    chain.push(&block).map_err(|violation| match violation.is_newer() {
                        true => Error::Newer(path.clone()),
                        false => Error::corrupt(&path, format!("block {}: {violation}", block.header.height)),
                    })?;
                    log.push(block.hash());
                    verified.requests += block.entries.len() as u64;
                    verified.time_ms = block.header.time_ms;
                    compare(&log, &mut verified)?;
                    each(block, bytes)
                })?;
            }
            if chain.tip != Some(increment.tip()) {
                return Err(Error::corrupt(&increment.dir.join(MANIFEST), "its last block is not the chain's").into());
            }
            let is_signed = verified.signed_height == Some(increment.manifest.height);
            if checkpoint.is_some() || !is_signed && !increment.manifest.local {
                return Err(Error::corrupt(&increment.dir.join(CHECKPOINT), "it does not cover these blocks").into());
            }
            // The first voters endorse the later ones, so this authenticates the whole keys file.
            let first = chain.first_keys().and_then(Result::ok);
            if keys.cluster_id() != increment.manifest.cluster
                || first.is_none_or(|first| first.nodes() != keys.voters_of(0))
            {
                return Err(Error::corrupt(&increment.keys_path(), "its members are not the chain's").into());
            }
        }
        Ok(verified)
    }
}

impl Increment {
    fn check_checkpoint(
        &self,
        checkpoint: &Checkpoint,
        keys: &Keys,
        log: &LogTree,
        verified: &mut Verified,
    ) -> Result<(), Error> {
        let path = self.dir.join(CHECKPOINT);
        if checkpoint.head.root != log.root() {
            return Err(Error::corrupt(&path, "it is for another chain than the blocks in the backup"));
        }
        let signers = checkpoint.check(keys).map_err(|error| Error::corrupt(&path, error))?;
        verified.signed_height = Some(log.size() - 1);
        verified.signers = signers.into_iter().map(str::to_owned).collect();
        Ok(())
    }

    fn authenticate(&self, trusted: &Keys) -> Result<(), Error> {
        let path = self.dir.join(CHECKPOINT);
        let Some(checkpoint) = self.checkpoint()?.filter(|checkpoint| checkpoint.head.size > self.manifest.height)
        else {
            let why = "this increment was taken with --local and no quorum has signed its last block, so no keys file \
                       can vouch for it";
            return Err(Error::Untrusted(format!("{}: {why}", self.dir.display())));
        };
        // Witnesses do not cosign a backup's checkpoint.
        let mut keys = trusted.clone().without_witnesses();
        if checkpoint.check(&keys).is_ok() {
            return Ok(());
        }
        for change in self.keys()?.voter_changes() {
            // Changes that precede the trusted keys are rejected, and not needed.
            let _ = keys.follow(change.clone());
        }
        checkpoint.check(&keys).map(drop).map_err(|error| Error::Untrusted(format!("{}: {error}", path.display())))
    }
}
