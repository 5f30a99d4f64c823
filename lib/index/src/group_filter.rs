//! One Bloom filter over several large segments, so that a new id costs a cache miss for each group and not for each
//! segment. It takes half of their 20 bits per key. Their own filters keep the other half, and are probed only for the
//! one hash in eighty that passes it. The two halves together also let fewer hashes through than one filter would.
//!
//! A group's filter has its full size from the start, and gains the hashes of each segment that a merge adds. Its file
//! `group-filter-ID` is replaced before that segment is sealed: the shards, then its id, the index's salt and the number
//! of hashes, then a CRC-32.
//!
//! If that file is missing, corrupt or older than a member's seal requires, a start rebuilds the index from that member
//! on.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use raftbank_os::file::sync_dir;
use sbbf_rs_safe::Filter;

use crate::segment::Segment;
use crate::{Error, keys, seal};

/// Both in the group's filter and in that of each member.
pub const BITS_PER_KEY: usize = 10;
/// The segments that a group has room for. The newest group's unused room is wasted memory, so early ones are small.
const MEMBERS_MIN: usize = 4;
const MEMBERS_MAX: usize = 8;
/// A shard is updated in a copy, so that a merge neither holds up lookups nor doubles the memory.
const SHARDS: usize = 64;
const TRAILER_BYTES: usize = 3 * size_of::<u64>();
const CRC_BYTES: usize = size_of::<u32>();

pub struct GroupFilter {
    pub id: u64,
    pub path: PathBuf,
    salt: u64,
    /// The number of hashes. It only grows, so it also tells whether the file is recent enough for a member.
    keys: AtomicU64,
    /// All of one size. Bits are only ever set, so older views can share them.
    shards: RwLock<Vec<Filter>>,
}

/// A segment's hashes come in order of their buckets, and so nearly in order of their shards.
fn shard_of(hash: u64) -> usize {
    keys::bucket_of(hash) / (keys::BUCKETS / SHARDS)
}

/// With the same bits as in a member's filter, both would tend to err on the same hashes.
fn swapped(hash: u64) -> u64 {
    hash.rotate_left(32)
}

pub fn path_of(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("group-filter-{id:012}"))
}

impl GroupFilter {
    /// The group for a new segment with this many hashes: the newest of `segments` if it has room, or else a new one
    /// with this id.
    pub fn with_room(dir: &Path, segments: &[Arc<Segment>], keys: usize, id: u64, salt: u64) -> Arc<Self> {
        let members: Vec<_> = segments.iter().filter_map(|segment| segment.group.as_ref()).collect();
        // Segments differ a little in size, so the last may overfill it by a quarter of itself.
        let has_room =
            |group: &&&Arc<Self>| group.keys() as usize + keys - keys / 4 <= group.bytes() * 8 / BITS_PER_KEY;
        let newest = members.iter().max_by_key(|group| group.id);
        if let Some(group) = newest.filter(|group| has_room(group) || group.id >= id) {
            return Arc::clone(group);
        }
        let capacity = keys * members.len().clamp(MEMBERS_MIN, MEMBERS_MAX);
        let shards = (0..SHARDS).map(|_| Filter::new(BITS_PER_KEY, capacity.div_ceil(SHARDS))).collect();
        Arc::new(Self { id, path: path_of(dir, id), salt, keys: AtomicU64::new(0), shards: RwLock::new(shards) })
    }

    /// Reads a group's file.
    pub fn open(dir: &Path, id: u64, salt: u64) -> Result<Self, Error> {
        let path = path_of(dir, id);
        let read = || {
            let mut file = File::open(&path)?;
            let mut crc = crc32fast::Hasher::new();
            let length = usize::try_from(file.metadata()?.len()).unwrap_or(0);
            let shard_bytes = length.saturating_sub(TRAILER_BYTES + CRC_BYTES) / SHARDS;
            let mut shards: Vec<_> = (0..SHARDS).map(|_| Filter::new(8, shard_bytes)).collect();
            if SHARDS * shards[0].as_bytes().len() + TRAILER_BYTES + CRC_BYTES != length {
                return Ok(None);
            }
            let mut trailer = [[0; 8]; 3];
            let mut stored = [0; CRC_BYTES];
            for bytes in shards.iter_mut().map(Filter::as_bytes_mut).chain([trailer.as_flattened_mut()]) {
                file.read_exact(bytes)?;
                crc.update(bytes);
            }
            file.read_exact(&mut stored)?;
            Ok((stored == crc.finalize().to_be_bytes()).then(|| (shards, trailer.map(u64::from_be_bytes))))
        };
        match read().map_err(|error| seal::unreadable(&path, error))? {
            Some((shards, [own_id, own_salt, keys])) if (own_id, own_salt) == (id, salt) => {
                Ok(Self { id, path, salt, keys: AtomicU64::new(keys), shards: RwLock::new(shards) })
            }
            _ => Err(Error::Corrupt(format!("{} is corrupt or from another index", path.display()))),
        }
    }

    fn shards(&self) -> RwLockReadGuard<'_, Vec<Filter>> {
        self.shards.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn keys(&self) -> u64 {
        self.keys.load(Ordering::Relaxed)
    }

    pub fn bytes(&self) -> usize {
        SHARDS * self.shards()[0].as_bytes().len()
    }

    pub fn contains(&self, hash: u64) -> bool {
        self.shards()[shard_of(hash)].contains_hash(swapped(hash))
    }

    /// [`GroupFilter::contains`] for each hash, without a branch, so that the processor overlaps the cache misses.
    pub fn contains_each(&self, hashes: &[u64]) -> Vec<bool> {
        let shards = self.shards();
        hashes.iter().map(|hash| shards[shard_of(*hash)].contains_hash(swapped(*hash))).collect()
    }

    /// Adds the hashes of a new member, durably. Only one thread merges. `meter` receives the bytes written.
    pub fn add(&self, hashes: &mut [u64], meter: &mut dyn FnMut(u64)) -> Result<(), Error> {
        hashes.sort_unstable_by_key(|hash| shard_of(*hash));
        for hashes in hashes.chunk_by(|one, next| shard_of(*one) == shard_of(*next)) {
            let number = shard_of(hashes[0]);
            let mut shard = self.shards()[number].clone();
            for hash in hashes {
                _ = shard.insert_hash(swapped(*hash));
            }
            std::mem::swap(&mut self.shards.write().unwrap_or_else(PoisonError::into_inner)[number], &mut shard);
        }
        self.keys.fetch_add(hashes.len() as u64, Ordering::Relaxed);
        let staged = self.path.with_extension("new");
        let written = self.write(&staged, meter).and_then(|()| fs::rename(&staged, &self.path));
        written.inspect_err(|_| _ = fs::remove_file(&staged)).map_err(Error::io("writing", &self.path))?;
        let dir = self.path.parent().expect("the file is in the index's directory");
        sync_dir(dir).map_err(Error::io("syncing", dir))
    }

    fn write(&self, path: &Path, meter: &mut dyn FnMut(u64)) -> io::Result<()> {
        let mut file = File::create(path)?;
        let mut crc = crc32fast::Hasher::new();
        let trailer = [self.id, self.salt, self.keys()].map(u64::to_be_bytes);
        for bytes in self.shards().iter().map(Filter::as_bytes).chain([trailer.as_flattened()]) {
            file.write_all(bytes)?;
            crc.update(bytes);
            meter(bytes.len() as u64);
        }
        file.write_all(&crc.finalize().to_be_bytes())?;
        file.sync_all()
    }

    /// Compares the file with its checksum. `pace` receives the bytes read, and returns false to abort.
    pub fn scrub(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<bool, Error> {
        match seal::ends_with_checksum(&self.path, pace).map_err(|error| seal::unreadable(&self.path, error))? {
            Some(false) => Err(Error::Corrupt(format!("{} fails its checksum", self.path.display()))),
            is_intact => Ok(is_intact.is_some()),
        }
    }
}
