//! A segment: the immutable index of a span of blocks, in the directory `FIRST-LAST`.
//!
//! `lsm-tree` checksums the blocks of its tables, but trusts its version file, and opens a directory without one as an
//! empty tree. Either could forget an id. So all files but the tables are checked against the seal before it opens them.
//! A table is too large for that, so only its end is checked, which identifies the table and locates its blocks.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use lsm_tree::config::{FilterPolicy, PinningPolicy};
use lsm_tree::{AbstractTree, AnyTree, Cache, Config, DescriptorTable, Guard, SeqNo, SequenceNumberCounter, Slice};
use raftbank_os::file::sync_dir;
use sbbf_rs_safe::Filter;

use crate::group_filter::{self, GroupFilter};
use crate::recent_finds::RecentFinds;
use crate::seal::{self, Seal};
use crate::{Error, keys, os_error};

/// Raised when the rows change. Segments of another version are discarded and rebuilt.
pub const VERSION: u64 = 4;
/// 2.5 bytes of memory for each id, and about one false positive in 2,500 probes.
const FILTER_BITS_PER_KEY: usize = 20;
const CACHE_LINE_BYTES: usize = 64;
const FILTER: &str = "filter";
const TREE: &str = "tree";
/// Covers a table's trailer, section list and metadata, which has its time of creation.
const TABLE_END_BYTES: u64 = 2_048;
/// `lsm-tree` checks a block when it reads the file, but not when it finds it in its cache. So only the kernel caches.
const CACHE_BYTES: u64 = 0;
const OPEN_FILES_MAX: usize = 128;

pub type Row = (Slice, Slice);

/// A segment's blocks and properties, as its seal records them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentInfo {
    pub first: u64,
    pub last: u64,
    /// The number of merges that its rows went through.
    pub level: u64,
    pub requests: u64,
    pub salt: u64,
}

impl SegmentInfo {
    /// Reads a seal of this version and owner. Also returns the checksum of its tables' ends, and its group's id and keys.
    pub fn of_seal(seal: &Seal, expected_owner: u64) -> Option<(Self, u64, Option<[u64; 2]>)> {
        let [VERSION, owner, first, last, level, requests, salt, ends, ref group @ ..] = seal.fields[..] else {
            return None;
        };
        (owner == expected_owner).then(|| (Self { first, last, level, requests, salt }, ends, group.try_into().ok()))
    }
}

/// The resources that all segments of an index share.
pub struct Tables {
    pub dir: PathBuf,
    /// Distinguishes this index from that of another data directory.
    pub owner: u64,
    pub recent_finds: RecentFinds,
    cache: Arc<Cache>,
    files: Arc<DescriptorTable>,
}

pub struct Segment {
    pub span: SegmentInfo,
    pub seal: Seal,
    pub filter: Filter,
    /// The filter that it shares with other large segments. Its own is then too small to be used alone.
    pub group: Option<Arc<GroupFilter>>,
    tree: AnyTree,
    files: Arc<DescriptorTable>,
    is_merged: AtomicBool,
}

impl Tables {
    pub fn new(dir: PathBuf, owner: u64) -> Self {
        Self {
            dir,
            owner,
            recent_finds: RecentFinds::new(),
            cache: Arc::new(Cache::with_capacity_bytes(CACHE_BYTES)),
            files: Arc::new(DescriptorTable::new(OPEN_FILES_MAX)),
        }
    }

    fn tree(&self, dir: &Path, level: u64) -> lsm_tree::Result<AnyTree> {
        Config::new(dir.join(TREE), SequenceNumberCounter::default(), SequenceNumberCounter::default())
            .use_cache(Arc::clone(&self.cache))
            .use_descriptor_table(Some(Arc::clone(&self.files)))
            // The segment's own filter stands in front.
            .filter_policy(FilterPolicy::disabled())
            // The segments that were never merged are few, and have the newest rows. They keep their whole block index
            // in memory, which halves the reads of a lookup. The others keep only its top.
            .index_block_partitioning_policy(PinningPolicy::all(level > 0))
            .index_block_pinning_policy(PinningPolicy::all(true))
            .open()
    }

    /// Writes sorted rows as a new segment, durably. A crash leaves it without a seal. `meter` receives the bytes written.
    /// If it is given the `others` of its index, it joins their newest group or starts one.
    pub fn write(
        &self,
        span: SegmentInfo,
        others: Option<&[Arc<Segment>]>,
        rows: impl Iterator<Item = Result<Row, Error>>,
        meter: &mut dyn FnMut(u64),
    ) -> Result<Segment, Error> {
        let dir = self.dir.join(format!("{:012}-{:012}", span.first, span.last));
        fs::create_dir(&dir).map_err(Error::io("creating", &dir))?;
        // An unfinished merge may be what has filled the disk, and a start needs room before it gets to the index.
        self.fill(&dir, span, others, rows, meter).inspect_err(|_| _ = fs::remove_dir_all(&dir))
    }

    fn fill(
        &self,
        dir: &Path,
        span: SegmentInfo,
        others: Option<&[Arc<Segment>]>,
        rows: impl Iterator<Item = Result<Row, Error>>,
        meter: &mut dyn FnMut(u64),
    ) -> Result<Segment, Error> {
        let SegmentInfo { first, last, level, requests, salt } = span;
        // Whatever the library reports here, nothing that was stored before is corrupt.
        let failed = |error| {
            Error::io("writing", dir)(match error {
                lsm_tree::Error::Io(source) => os_error(source),
                other => io::Error::other(other),
            })
        };
        let mut hashes = Vec::with_capacity(usize::try_from(requests + requests / 8).unwrap_or(0));
        let tree = self.tree(dir, level).map_err(failed)?;
        let mut ingestion = tree.ingestion().map_err(failed)?;
        for row in rows {
            let (key, value) = row?;
            if key[0] == keys::IDS {
                hashes.extend(keys::ids_in(&value).map(|(hash, _)| hash));
            } else if let Some(hash) = keys::subject(&key).map(|subject| keys::hash(salt, subject))
                && hashes.last() != Some(&hash)
            {
                hashes.push(hash);
            }
            meter((key.len() + value.len()) as u64);
            ingestion.write(key, value).map_err(failed)?;
        }
        ingestion.finish().map_err(failed)?;
        // Opening removes old version files, so the tree is sealed as it is after that.
        drop(tree);
        let tree = self.tree(dir, level).map_err(failed)?;
        let group = others.map(|others| GroupFilter::with_room(&self.dir, others, hashes.len(), first, salt));
        let bits_per_key = if group.is_some() { group_filter::BITS_PER_KEY } else { FILTER_BITS_PER_KEY };
        let mut filter = Filter::new(bits_per_key, hashes.len());
        for hash in &hashes {
            _ = filter.insert_hash(*hash);
        }
        fs::write(dir.join(FILTER), filter.as_bytes()).map_err(Error::io("writing the filter of", dir))?;
        let mut fields = vec![VERSION, self.owner, first, last, level, requests, salt, table_ends(dir)?];
        if let Some(group) = &group {
            group.add(&mut hashes, meter)?;
            fields.extend([group.id, group.keys()]);
        }
        let seal = Seal::write(dir, fields, meter)?;
        sync_dir(&self.dir).map_err(Error::io("syncing", &self.dir))?;
        Ok(self.segment(span, seal, filter, group, tree))
    }

    fn segment(
        &self,
        span: SegmentInfo,
        seal: Seal,
        filter: Filter,
        group: Option<Arc<GroupFilter>>,
        tree: AnyTree,
    ) -> Segment {
        Segment { span, seal, filter, group, tree, files: Arc::clone(&self.files), is_merged: AtomicBool::new(false) }
    }

    /// Opens a sealed segment. It shares its group's filter with the `others` that have it.
    pub fn open(&self, dir: &Path, others: &[Arc<Segment>]) -> Result<Segment, Error> {
        let seal = Seal::read(dir)?;
        let foreign = || Error::Corrupt(format!("{} belongs to another version or node", dir.display()));
        let (span, ends, group) = SegmentInfo::of_seal(&seal, self.owner).ok_or_else(foreign)?;
        let group = group.map(|[id, keys]| self.group(id, keys, span.salt, others)).transpose()?;
        let mut filter = Filter::new(1, 0);
        for (name, length) in seal.files() {
            if name == FILTER {
                let path = dir.join(FILTER);
                filter = Filter::new(8, usize::try_from(length).unwrap_or(0));
                File::open(&path)
                    .and_then(|mut file| file.read_exact(filter.as_bytes_mut()))
                    .map_err(Error::io("reading", &path))?;
                seal.expect(FILTER, crc32fast::hash(filter.as_bytes()))?;
            } else if !name.contains("/tables/") {
                seal.check(name, &mut |_| true)?;
            }
        }
        if table_ends(dir)? != ends {
            return Err(Error::Corrupt(format!("{} has a corrupt table or one of another segment", dir.display())));
        }
        // A panic of the library must lead to a rebuild, not to a node that never starts.
        let opened = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| self.tree(dir, span.level)));
        let opened = opened.map(|tree| tree.map_err(|error| classify(dir, error)));
        let tree = opened.unwrap_or_else(|_| Err(Error::Corrupt(format!("{} cannot be opened", dir.display()))))?;
        Ok(self.segment(span, seal, filter, group, tree))
    }

    /// The filter of a group, which must have at least this many keys.
    fn group(&self, id: u64, keys: u64, salt: u64, others: &[Arc<Segment>]) -> Result<Arc<GroupFilter>, Error> {
        let group = match others.iter().filter_map(|other| other.group.as_ref()).find(|group| group.id == id) {
            Some(group) => Arc::clone(group),
            None => Arc::new(GroupFilter::open(&self.dir, id, salt)?),
        };
        if group.keys() < keys {
            return Err(Error::Corrupt(format!("{} is older than a segment that it covers", group.path.display())));
        }
        Ok(group)
    }
}

impl Segment {
    /// False if it certainly has no id or subject with this hash.
    pub fn may_contain(&self, hash: u64) -> bool {
        self.group.as_ref().is_none_or(|group| group.contains(hash)) && self.filter.contains_hash(hash)
    }

    /// Tests hashes against its own filter, without a branch, so that the processor overlaps the cache misses.
    pub fn filter_each(&self, hashes: impl ExactSizeIterator<Item = u64>) -> Vec<bool> {
        // A cache line loads about five times faster in sequence than at random.
        let lines = self.filter.as_bytes().iter().step_by(CACHE_LINE_BYTES);
        if lines.len() <= 3 * hashes.len() {
            std::hint::black_box(lines.fold(0, |all, byte| all ^ byte));
        }
        hashes.map(|hash| self.filter.contains_hash(hash)).collect()
    }

    pub fn range(&self, keys: RangeInclusive<&[u8]>) -> impl DoubleEndedIterator<Item = Result<Row, Error>> + use<'_> {
        let rows = self.tree.range::<&[u8], _>(keys, SeqNo::MAX, None);
        rows.map(|row| row.into_inner().map_err(|error| self.condemn(classify(&self.seal.dir, error))))
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Slice>, Error> {
        self.tree.get(key, SeqNo::MAX).map_err(|error| self.condemn(classify(&self.seal.dir, error)))
    }

    /// If the error means that the segment is corrupt or on a bad sector, marks it for a rebuild at the next start.
    pub fn condemn(&self, error: Error) -> Error {
        let is_permanent = match &error {
            Error::Io { source, .. } => source.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error()),
            _ => true,
        };
        if is_permanent {
            // If this fails too, the same error is found again.
            let _ = fs::rename(self.seal.dir.join(seal::NAME), self.seal.dir.join("condemned"));
        }
        error
    }

    /// Marks its files for removal once the last reader has dropped it.
    pub fn retire(&self) {
        self.is_merged.store(true, Ordering::Relaxed);
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        // lsm-tree closes only the tables that it deletes itself, and an open file keeps its disk space.
        for table in self.tree.current_version().iter_tables() {
            self.files.remove_for_table(&(self.tree.id(), table.id()).into());
        }
        if *self.is_merged.get_mut() {
            // The next start removes what is left.
            let _ = fs::remove_dir_all(&self.seal.dir);
        }
    }
}

/// A checksum over the ends of a segment's tables.
fn table_ends(dir: &Path) -> Result<u64, Error> {
    let mut paths = crate::listing::list(&dir.join(TREE).join("tables"))?;
    paths.sort();
    let mut crc = crc32fast::Hasher::new();
    for path in paths {
        let read = File::open(&path).and_then(|file| {
            let length = file.metadata()?.len();
            let mut end = vec![0; length.min(TABLE_END_BYTES) as usize];
            file.read_exact_at(&mut end, length.saturating_sub(TABLE_END_BYTES)).map(|()| end)
        });
        crc.update(&read.map_err(Error::io("reading", &path))?);
    }
    Ok(crc.finalize().into())
}

/// An error in reading a segment. An I/O error that does not come from the system is how the library reports bad contents.
fn classify(dir: &Path, error: lsm_tree::Error) -> Error {
    let corrupt = |why: &dyn std::fmt::Display| Error::Corrupt(format!("{} is corrupt: {why}", dir.display()));
    let lsm_tree::Error::Io(source) = error else { return corrupt(&error) };
    let source = os_error(source);
    if source.raw_os_error().is_none() || matches!(source.kind(), ErrorKind::NotFound | ErrorKind::InvalidInput) {
        return corrupt(&source);
    }
    Error::io("accessing", dir)(source)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_a_segment_that_was_never_merged_keeps_its_whole_block_index_in_memory() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::new(dir.path().to_owned(), 1);
        let [fresh, merged] = [0, 1].map(|level| {
            let span = SegmentInfo { first: level, last: level, level, requests: 0, salt: 1 };
            let rows = (0..500).map(|height| Ok((keys::with(&[keys::NOTE], height).into(), vec![7; 4_096].into())));
            let written = tables.write(span, None, rows, &mut drop).unwrap();
            let opened = tables.open(&written.seal.dir, &[]).unwrap();
            assert_eq!(opened.get(&keys::with(&[keys::NOTE], 499)).unwrap().unwrap().len(), 4_096);
            opened.tree.pinned_block_index_size()
        });
        assert!(fresh > 500 * 9 && merged < 500, "{fresh} {merged}");
    }
}
