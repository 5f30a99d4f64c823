//! Finds the usable part of an index's directory. The rest is removed in a second step, so that the caller can first
//! check that the log has its blocks.

use std::cmp::Reverse;
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftbank_os::file::sync_dir;

use crate::chunk::ChunkCache;
use crate::listing::list;
use crate::progress::{OnProgress, Progress};
use crate::segment::{Segment, Tables};
use crate::snapshot::Snapshot;
use crate::{Error, Index, View};

/// What an index's directory holds.
pub struct Inventory {
    /// The segments that will be kept.
    pub view: View,
    /// Whether a segment that will be removed has blocks after those.
    pub drops_blocks: bool,
}

/// The directories that are named like segments, in chain order. A merged segment comes before its inputs, which are
/// used only if it is unusable.
pub(crate) fn segment_dirs(dir: &Path) -> Result<Vec<(RangeInclusive<u64>, PathBuf)>, Error> {
    let blocks_of = |path: &Path| {
        let (first, last) = path.file_name()?.to_str()?.split_once('-')?;
        Some(first.parse::<u64>().ok()?..=last.parse().ok()?)
    };
    let mut found: Vec<_> = list(dir)?.into_iter().filter_map(|path| Some((blocks_of(&path)?, path))).collect();
    found.sort_by_key(|(blocks, _)| (*blocks.start(), Reverse(*blocks.end())));
    Ok(found)
}

impl Inventory {
    /// Opens an index in which every segment must be usable.
    ///
    /// # Errors
    /// `Corrupt` with the first segment that is not; `Io`.
    pub fn of_complete(dir: &Path, owner: u64) -> Result<Self, Error> {
        let inventory = Self::of(dir, owner, &mut |_| Ok(true), &mut drop, &mut Vec::new())?;
        let view = &inventory.view;
        let Some((_, path)) = segment_dirs(dir)?.into_iter().nth(view.segments.len()) else { return Ok(inventory) };
        view.tables.open(&path, &view.segments)?;
        Err(Error::Corrupt(format!("{} is misnamed or from another index", path.display())))
    }

    /// Opens the segments that cover the blocks from 0 on without a gap, as far as `is_committed` accepts their last
    /// height. `owner` identifies the data directory. `notes` names the unusable segments.
    ///
    /// # Errors
    /// `Io`. After any other error the directory is to be deleted and rebuilt.
    pub fn of(
        dir: &Path,
        owner: u64,
        is_committed: &mut dyn FnMut(&View) -> Result<bool, Error>,
        on_progress: OnProgress<'_>,
        notes: &mut Vec<String>,
    ) -> Result<Self, Error> {
        fs::create_dir_all(dir).map_err(Error::io("creating", dir))?;
        let tables = Arc::new(Tables::new(dir.to_owned(), owner));
        let found = segment_dirs(dir)?;
        let last_on_disk = found.iter().map(|(blocks, _)| *blocks.end()).max();
        let mut segments: Vec<Arc<Segment>> = Vec::new();
        for (blocks, path) in found {
            let (first, last) = blocks.into_inner();
            if first != segments.last().map_or(0, |before| before.span.last + 1) {
                continue;
            }
            let is_same = |segment: &Segment| {
                (segment.span.first, segment.span.last) == (first, last)
                    && segments.first().is_none_or(|other| other.span.salt == segment.span.salt)
            };
            let done = segments.len() as u64 + 1;
            on_progress(Progress::Reading { what: "index segments", done, total: None });
            match tables.open(&path, &segments) {
                Ok(segment) if is_same(&segment) => segments.push(Arc::new(segment)),
                Ok(_) => notes.push(format!("discarding {}: it is misnamed or from another index", path.display())),
                Err(error @ Error::Corrupt(_)) => notes.push(format!(
                    "rebuilt an index segment that was outdated, unfinished, or found corrupt before: {error}"
                )),
                Err(error) => return Err(error),
            }
        }
        let view = loop {
            let salt =
                segments.first().map_or_else(|| RandomState::new().hash_one(owner).max(1), |first| first.span.salt);
            let blocks = segments.last().map_or(0, |last| last.span.last + 1);
            let view = View {
                tables: Arc::clone(&tables),
                salt,
                segments: segments[..].into(),
                flushing: None,
                memtable: Arc::default(),
                chunks: ChunkCache::default(),
                zone: None,
                blocks,
            };
            if segments.is_empty() || is_committed(&view)? {
                break view;
            }
            segments.pop();
        };
        Ok(Self { drops_blocks: last_on_disk > view.archived(), view })
    }

    /// Removes every file that the kept segments do not use.
    pub(crate) fn into_index(self) -> Result<Index, Error> {
        let view = self.view;
        let dir = &view.tables.dir;
        for path in list(dir)? {
            let is_used = view.segments.iter().any(|segment| segment.seal.dir == path)
                || view.group_filters().iter().any(|group| group.path == path)
                || Snapshot::named(path.clone()).is_some_and(|snapshot| snapshot.height < view.blocks);
            if !is_used {
                let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
                removed.map_err(Error::io("removing", &path))?;
            }
        }
        sync_dir(dir).map_err(Error::io("syncing", dir))?;
        Ok(Index::new(view))
    }
}
