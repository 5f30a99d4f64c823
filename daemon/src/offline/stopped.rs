//! What a stopped member has stored, read without changing its data directory.

use raftbank_ledger::{Block, Hash, Members, State, Tip, Violation};
use raftbank_store::{DataDirView, Expected, Meta, SledReader, SledStore, StoreError, ViewFiles};

use super::{chain_writer, progress};
use crate::config::Config;

/// A stopped member. Its node cannot start while this exists.
pub(crate) struct StoppedMember {
    pub meta: Meta,
    /// The identity of its cluster.
    pub identity: Hash,
    /// The height of the last block that it knows to be committed.
    pub committed: u64,
    /// The valid blocks that it has stored after that one. A quorum may have acknowledged them.
    pub uncommitted: Vec<Block>,
    /// The last of all these blocks.
    pub tip: Tip,
    /// The members after that block.
    pub members: Members,
    /// Whether it is one of them.
    pub is_member: bool,
    /// The warnings that a start would log.
    pub notes: Vec<String>,
    /// Reads the committed blocks.
    pub reader: SledReader,
    /// Last, so that the files outlive the reader.
    pub files: ViewFiles,
}

impl StoppedMember {
    /// Takes as long as a start. `cluster_id` is the hash of block 0.
    ///
    /// # Errors
    /// As [`SledStore::open_view`]: `InUse` while the node runs.
    pub fn read(config: &Config, cluster_id: Hash) -> Result<Self, StoreError> {
        let dir = &config.node.data_dir;
        let expected = Expected { cluster_id, node: config.node.id.clone() };
        let DataDirView { files, reader, opened } =
            SledStore::open_view(dir, &expected, config.storage.limits(), progress::of_opening())?;
        let mut state = opened.state;
        let identity = state.members().identity(cluster_id);
        let committed = state.tip().height;
        let mut uncommitted = Vec::new();
        for record in opened.durable.tail {
            let Some(entry) = record.entry else { continue };
            match execute(&mut state, &reader, &entry)? {
                Ok(block) => uncommitted.push(block),
                Err(violation) if violation.is_newer() => {
                    return Err(StoreError::Newer {
                        dir: dir.clone(),
                        index: record.index,
                        why: violation.to_string(),
                    });
                }
                // Stored but never validated, so this node has not acknowledged it.
                Err(_) => break,
            }
        }
        let is_member = state.members().get(opened.meta.number).is_some();
        let tip = state.tip().clone();
        let members = state.members().clone();
        Ok(Self {
            meta: opened.meta,
            identity,
            committed,
            uncommitted,
            tip,
            members,
            is_member,
            notes: opened.notes,
            reader,
            files,
        })
    }

    /// The height of its last block, committed or not.
    pub fn height(&self) -> u64 {
        self.tip.height
    }
}

/// Applies the next block to `state`, unless it is invalid.
fn execute(state: &mut State, reader: &SledReader, entry: &[u8]) -> Result<Result<Block, Violation>, StoreError> {
    let block = match Block::decode(entry) {
        Ok(block) => block,
        Err(error) => return Ok(Err(error.into())),
    };
    if let Err(violation) = block.check_static(state.difficulty(), state.cluster_id()) {
        return Ok(Err(violation));
    }
    let fetched = chain_writer::fetch(state, reader, block.entries.iter().map(|entry| &entry.request))?;
    let executed = state.check_with(&fetched, &[], &block);
    let committed = executed.and_then(|executed| state.commit(executed, &block.header));
    Ok(committed.map(|_| block))
}
