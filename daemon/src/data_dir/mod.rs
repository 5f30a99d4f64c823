//! Creates a node's data directory, and owns the files that the daemon keeps in it beside the store's: `join` and
//! `block0`, which stand in for a genesis file, the [corruption flag](corruption_flag) and the [fence](fence_flag).
//!
//! A data directory is only ever created on request (`--init`, `--rejoin` or an offline tool), and never overwritten.

pub mod corruption_flag;
pub mod fence_flag;
pub(crate) mod first_use;
pub mod fork_flag;
pub(crate) mod memberships;
pub(crate) mod owner;
pub mod relay_file;
pub mod unverified;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_backup::Staged;
use raftbank_ledger::{Block, Hash, MemberKey, MemberNumber};
use raftbank_node::has_voted;
use raftbank_os::file::read_prefix;
use raftbank_os::write::{Owner, replace_private};
use raftbank_proofs::{JOIN_BYTES_MAX, Join, SignerKey, normalize, read_limit};
use raftbank_service::{Failure, output};
use raftbank_store::{Adopted, Meta, SledStore, StoreError};
use raftbank_wire::inquiry::NO_INCARNATION;

use self::owner::DataOwner;
use crate::args::Args;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::config::node_key;
use crate::failure::of_store;
use crate::offline::{adoption, staging};
use crate::random;

/// The copy of the join file, on a member that was added later.
const JOIN_NAME: &str = "join";
/// The cluster's relay list.
pub const RELAYS_NAME: &str = "relays";
/// In the data directory of a node that has no genesis file: block 0.
const GENESIS_NAME: &str = "block0";
/// The only entry in the root of a fresh file system. It belongs to the volume, and not to the node.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";

/// Creates the data directory of an initial member.
pub fn init(config: &Config, genesis: &GenesisBlock, keys: &[SignerKey]) -> Result<(), Failure> {
    let (number, key) = genesis.founder(&config.node.id)?;
    let key = check_key(keys, key, "the genesis file")?;
    first_use::check(config, None, genesis.cluster_id, number, key)?;
    memberships::check_writable(config)?;
    create_in_place(config, genesis, number)?;
    record_membership(config, genesis, None);
    Ok(())
}

/// A failure does not undo the new data directory, and the node tries again when it starts.
fn record_membership(config: &Config, genesis: &GenesisBlock, join: Option<&Join>) {
    if let Err(warning) = memberships::record(config, genesis.cluster_id, join) {
        output::note(format_args!("warning: {warning}"));
    }
}

/// The join file that `--join` names or `--rejoin` implies.
///
/// A member that lost its disk has forgotten its votes, so the others must admit it again under a new number. In format
/// 3, `--rejoin` needed no such step.
pub fn join_file(args: &Args, config: &Config, key: &SignerKey) -> Result<Option<PathBuf>, Failure> {
    // A start with `--rejoin` that was interrupted is repeated with the same flag.
    let resumes = !args.init && exists(&config.node.data_dir.join(JOIN_NAME));
    if args.join.is_some() || !args.rejoin || resumes {
        return Ok(args.join.clone());
    }
    let node = &config.node.id;
    let key = node_key::public(key);
    let path = args.config.with_file_name(format!("{node}.join"));
    if exists(&path) {
        return Ok(Some(path));
    }
    Err(Failure::Usage(format!(
        "--rejoin needs a join file. On a running member, run `(umask 077; bankctl member add {node} {key} > \
         {node}.join)`, copy that file to {}, and repeat this command",
        path.display()
    )))
}

/// Creates the data directory of a joining member, from a `copy` of another member's files if there is one.
pub fn join(config: &Config, path: &Path, keys: &[SignerKey], copy: Option<&Path>) -> Result<GenesisBlock, Failure> {
    let join = read(path)?.ok_or_else(|| Failure::Usage(format!("{}: no such file", path.display())))?;
    if join.node != config.node.id {
        let path = path.display();
        let node = &join.node;
        let id = &config.node.id;
        return Err(Failure::Usage(format!(
            "{path} was issued for {node}, but this node is {id}: correct node.id or use this node's join file"
        )));
    }
    let member = join.members.get(join.number).expect("parsing has found the member in its list");
    let key = check_key(keys, &member.key, "the join file")?;
    if has_voted(&join.members, &[], join.number) {
        let advice = first_use::advice(config);
        return Err(Failure::Usage(format!(
            "{} was issued when {} was already a voter. {advice}",
            path.display(),
            join.node
        )));
    }
    let genesis = GenesisBlock::of_block(join.genesis.clone())?;
    first_use::check(config, Some(&join), genesis.cluster_id, join.number, key)?;
    memberships::check_writable(config)?;
    create_joined(config, &genesis, &join, copy)?;
    record_membership(config, &genesis, Some(&join));
    Ok(genesis)
}

fn create_joined(config: &Config, genesis: &GenesisBlock, join: &Join, copy: Option<&Path>) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    // Without a copy, this clears away what an interrupted run with one has left.
    if copy.is_some() || Staged::find(dir).is_some() {
        if let Some(copy) = &copy {
            staging::check_outside(dir, "joining", copy)?;
        }
        return staging::create(dir, "joining", |staged| {
            match copy {
                Some(copy) => adopt(staged, config, join, copy)?,
                None => create(staged, config, genesis, join.number)?,
            }
            write_new(staged, JOIN_NAME, join.to_string().as_bytes())
        });
    }
    // An interrupted run may have created the store, but not yet copied the join file.
    let is_this_member =
        |meta: Meta| (meta.cluster_id, &meta.node, meta.number) == (genesis.cluster_id, &join.node, join.number);
    let has_origin = [JOIN_NAME, GENESIS_NAME, RELAYS_NAME].iter().any(|name| exists(&dir.join(name)));
    if has_origin || !SledStore::meta(dir).is_ok_and(is_this_member) {
        create_in_place(config, genesis, join.number)?;
    }
    write_new(dir, JOIN_NAME, join.to_string().as_bytes())
}

fn adopt(staged: &Path, config: &Config, join: &Join, copy: &Path) -> Result<(), Failure> {
    let meta = new_meta(config, join.genesis.hash(), join.number)?;
    let adopted = adoption::run(staged, config, &meta, adoption::donor(config, copy))?;
    let Adopted { identity, height, members, later_voters, .. } = adopted.expect("no height limits a join");
    // A restore or --refound renumbers the log's records, so the member could not follow its leader.
    let expected = join.members.identity(meta.cluster_id);
    if identity != expected {
        let why = format!(
            "it belongs to cluster {identity}, but this node joins cluster {expected}. After a restore or --refound, copy a \
             member of the new cluster"
        );
        return Err(adoption::refusal(copy, &why));
    }
    if has_voted(&members, &later_voters, join.number) {
        let advice = first_use::advice(config);
        let why = format!("it shows that {} has already been a voter with this join file. {advice}", join.node);
        return Err(adoption::refusal(copy, &why));
    }
    output::note(format_args!("took the blocks up to {height} from {}", copy.display()));
    Ok(())
}

pub(crate) fn write_new(dir: &Path, name: &str, content: &[u8]) -> Result<(), Failure> {
    replace_private(&dir.join(name), content, Owner::Directory)
        .map_err(|source| of_store(StoreError::Io { what: format!("writing to {}", dir.display()), source }))
}

/// Keeps block 0 in a new data directory. The node then starts without a genesis file, and ignores `node.genesis`.
pub fn keep_genesis(dir: &Path, block: &Block) -> Result<(), Failure> {
    write_new(dir, GENESIS_NAME, &block.encode())
}

/// Returns block 0 of a data directory that [keeps it](keep_genesis).
pub fn kept_genesis(config: &Config) -> Result<Option<GenesisBlock>, Failure> {
    let dir = &config.node.data_dir;
    let path = config.node.data_dir.join(GENESIS_NAME);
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

/// Copies the files that stand in for a genesis file, and the relay list, to a new data directory.
pub fn copy_origin(from: &Path, to: &Path) -> Result<(), Failure> {
    for name in [JOIN_NAME, GENESIS_NAME] {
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
    read(&dir.join(JOIN_NAME)).map_err(|failure| failure.at("node.data_dir", dir))
}

fn read(path: &Path) -> Result<Option<Join>, Failure> {
    let bytes = match read_prefix(path, read_limit(JOIN_BYTES_MAX)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::io(format!("cannot read {}", path.display()))(error)),
    };
    let join = normalize(&bytes, JOIN_BYTES_MAX).and_then(|text| Join::parse(&text));
    join.map(Some).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

/// Checks that this machine has the key by which the cluster knows the node, and returns it.
fn check_key<'a>(keys: &'a [SignerKey], wanted: &MemberKey, what: &str) -> Result<&'a SignerKey, Failure> {
    if let Some(key) = keys.iter().find(|key| node_key::public(key) == *wanted) {
        return Ok(key);
    }
    Err(Failure::Usage(format!(
        "{what} lists a key for this node that does not match node.key: run `raftbankd --key` on this machine to \
         print the correct one"
    )))
}

/// Creates the store in the node's data directory, with a new incarnation and for the service's user.
fn create_in_place(config: &Config, genesis: &GenesisBlock, number: MemberNumber) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    corruption_flag::check(dir)?;
    let owner = DataOwner::of(dir);
    let meta = new_meta(config, genesis.cluster_id, number)?;
    SledStore::create_owned(dir, &meta, &genesis.block, &|dir| owner.chown_new(dir)).map_err(of_store)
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

#[cfg(test)]
mod tests;
