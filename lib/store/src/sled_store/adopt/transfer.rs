//! Links or copies a donor's files, compares their checksums, and seals them for their new owner.
//!
//! Sharing a file with the donor is safe, because a node replaces or removes sealed files but never writes to them.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use raftbank_index::Error;
use raftbank_index::donor::OWNER_FIELD;
use raftbank_index::parallel::{self, Meter};
use raftbank_index::seal::{self, Seal};
use raftbank_log::StoreError;

use super::source::Source;
use super::{AdoptionError, AdoptionStep, OnAdoption};
use crate::crashsafe;
use crate::sled_store::layout::Layout;
use crate::sled_store::ranges::{self, Range};

const COPY_BYTES_PER_REPORT: u64 = 8 << 20;

struct Task<'a> {
    from: PathBuf,
    to: PathBuf,
    /// The new seal that lists the file, and the file's name in it.
    listed: Option<(&'a Seal, &'a str)>,
}

/// Returns the ranges in their new places, once all files are durable.
pub(super) fn all(
    source: &Source,
    layout: &Layout,
    incarnation: u64,
    uid: u32,
    on_progress: OnAdoption<'_>,
) -> Result<Vec<Range>, AdoptionError> {
    let in_index = |path: &Path| layout.index().join(path.file_name().unwrap_or_default());
    let mut ranges = source.ranges.clone();
    for range in &mut ranges {
        range.seal.dir = ranges::path(layout, range.first);
        range.seal.fields[0] = incarnation;
    }
    let mut segments = source.index.segments.clone();
    for seal in &mut segments {
        seal.dir = in_index(&seal.dir);
        seal.fields[OWNER_FIELD] = incarnation;
    }
    let old_seals = source.ranges.iter().map(|range| &range.seal).chain(&source.index.segments);
    let seals: Vec<_> = ranges.iter().map(|range| &range.seal).chain(&segments).collect();
    let unlisted = |path: &PathBuf| Task { from: path.clone(), to: in_index(path), listed: None };
    let mut tasks: Vec<_> = source.index.files.iter().map(unlisted).collect();
    for (old, new) in old_seals.zip(&seals) {
        let task = |(name, _)| Task { from: old.dir.join(name), to: new.dir.join(name), listed: Some((*new, name)) };
        tasks.extend(new.files().map(task));
    }
    let total = seals.iter().map(|seal| seal.bytes()).sum();
    let mut report = |done| on_progress(AdoptionStep::Files, done, total);
    if !parallel::run(&tasks, parallel::cores(), |task, meter| task.run(uid, meter), &mut report)? {
        return Err(AdoptionError::Stopped);
    }
    for seal in seals {
        // Never into an existing file, which could be a link to one of the donor's.
        let path = seal.dir.join(seal::NAME);
        let written = File::create_new(&path).and_then(|mut file| io::copy(&mut seal.text().as_bytes(), &mut file));
        written.map_err(|error| StoreError::io("writing", &path, error))?;
    }
    crashsafe::sync_tree(layout.root())?;
    Ok(ranges)
}

impl Task<'_> {
    fn run(&self, uid: u32, meter: &Meter) -> Result<(), Error> {
        let Self { from, to, listed } = self;
        let failed = |source| Error::Io { what: format!("copying {} to {}", from.display(), to.display()), source };
        let file = fs::metadata(from).map_err(|error| seal::unreadable(from, error))?;
        if !file.is_file() {
            return Err(Error::Corrupt(format!("{} is not a regular file", from.display())));
        }
        to.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed)?;
        // A link fails across file systems. Giving another user's file to the node would change the donor's copy too.
        let is_linked = file.uid() == uid && from.canonicalize().and_then(|real| fs::hard_link(real, to)).is_ok();
        if !is_linked {
            copy(from, to, meter).map_err(failed)?;
        }
        if let Some((seal, name)) = listed {
            seal.check(name, &mut |bytes| meter.add(bytes))?;
        }
        // Here, so that the wait for the disk counts towards the progress.
        File::open(to).and_then(|file| file.sync_all()).map_err(failed)
    }
}

fn copy(from: &Path, to: &Path, meter: &Meter) -> io::Result<()> {
    let input = File::open(from)?;
    let mut output = File::create_new(to)?;
    while io::copy(&mut (&input).take(COPY_BYTES_PER_REPORT), &mut output)? > 0 && meter.add(0) {}
    Ok(())
}
