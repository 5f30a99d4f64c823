//! Owns the files that the daemon keeps in a data directory beside the store's: `join` and `block0`, which stand in for
//! a genesis file, the [corruption flag](corruption_flag) and the [fence](fence_flag).

pub mod corruption_flag;
pub mod fence_flag;
pub mod fork_flag;
pub(crate) mod owner;
pub mod relay_file;
pub mod unverified;

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use raftbank_ledger::{Block, Hash, MemberNumber};
use raftbank_member::data_dir::{BLOCK_0, JOIN};
use raftbank_os::file::read_prefix;
use raftbank_os::write::{Owner, replace_private};
use raftbank_proofs::{JOIN_BYTES_MAX, Join, normalize, read_limit};
use raftbank_service::Failure;
use raftbank_store::{Meta, SledStore, StoreError};
use raftbank_wire::inquiry::NO_INCARNATION;

use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::failure::of_store;
use crate::random;

/// The cluster's relay list.
pub const RELAYS_NAME: &str = "relays";

pub(crate) fn write_new(dir: &Path, name: &str, content: &[u8]) -> Result<(), Failure> {
    replace_private(&dir.join(name), content, Owner::Directory)
        .map_err(|source| of_store(StoreError::Io { what: format!("writing to {}", dir.display()), source }))
}

/// Keeps block 0 in a new data directory. The node then starts without a genesis file, and ignores `node.genesis`.
pub fn keep_genesis(dir: &Path, block: &Block) -> Result<(), Failure> {
    write_new(dir, BLOCK_0, &block.encode())
}

/// Returns block 0 of a data directory that [keeps it](keep_genesis).
pub fn kept_genesis(config: &Config) -> Result<Option<GenesisBlock>, Failure> {
    let dir = &config.node.data_dir;
    let path = config.node.data_dir.join(BLOCK_0);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => {
            return Err(Failure::io(format!("cannot read {}", path.display()))(error).at("node.data_dir", dir));
        }
    };
    let cluster_id = SledStore::meta(dir).map_err(of_store)?.cluster_id;
    let block = Block::decode(&bytes).ok().filter(|block| block.hash() == cluster_id);
    let genesis = block.and_then(|block| GenesisBlock::of_block(block).ok());
    genesis.map(Some).ok_or_else(|| Failure::Corrupt(format!("{} is corrupt", path.display())))
}

/// Copies the files that stand in for a genesis file to a new data directory.
pub fn copy_origin(from: &Path, to: &Path) -> Result<(), Failure> {
    for name in [JOIN, BLOCK_0] {
        let path = from.join(name);
        if exists(&path) {
            write_new(to, name, &fs::read(&path).map_err(Failure::io(format!("reading {}", path.display())))?)?;
        }
    }
    Ok(())
}

/// Returns the stored join file, or `None` for an initial member.
pub fn joined(config: &Config) -> Result<Option<Join>, Failure> {
    let dir = &config.node.data_dir;
    read_join(&dir.join(JOIN)).map_err(|failure| failure.at("node.data_dir", dir))
}

/// Reads a join file, if it exists.
pub(crate) fn read_join(path: &Path) -> Result<Option<Join>, Failure> {
    let bytes = match read_prefix(path, read_limit(JOIN_BYTES_MAX)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::io(format!("cannot read {}", path.display()))(error)),
    };
    let join = normalize(&bytes, JOIN_BYTES_MAX).and_then(|text| Join::parse(&text));
    join.map(Some).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

/// Creates the store in the staging area `dir`, with a new incarnation.
pub(crate) fn create(dir: &Path, config: &Config, genesis: &GenesisBlock, number: MemberNumber) -> Result<(), Failure> {
    SledStore::create(dir, &new_meta(config, genesis.cluster_id, number)?, &genesis.block).map_err(of_store)
}

/// The identity of a new data directory.
pub(crate) fn new_meta(config: &Config, cluster_id: Hash, number: MemberNumber) -> Result<Meta, Failure> {
    let incarnation = random::number()?.max(NO_INCARNATION + 1);
    Ok(Meta { cluster_id, node: config.node.id.clone(), number, incarnation })
}

/// Returns true if anything exists at `path`, including a dangling link.
pub(crate) fn exists(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}
