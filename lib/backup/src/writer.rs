//! Adds an increment to a backup. Each chunk is synced under its final name in `partial/`, so an interrupted run loses
//! at most one chunk of work, and never touches an earlier increment.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use raftbank_ledger::{Block, Hash};
use raftbank_os::file::{parent_dir, sync_dir};
use raftbank_proofs::{Checkpoint, Keys, origin};

use crate::chain::{ChainTracker, Tip};
use crate::chunk::{self, Encoder};
use crate::directory::{Backup, Increment};
use crate::error::Error;
use crate::listing::{increment_name, list};
use crate::manifest::{CHECKPOINT, FileEntry, KEYS, MANIFEST, Manifest};
use crate::partial::{DIRECTORY_MODE, PARTIAL, Partial};
use crate::set::{self, Member};

/// A chunk ends at this many bytes of blocks, before compression.
pub const CHUNK_BYTES: usize = 16 << 20;

/// An increment that is being written.
pub struct Writer {
    /// The backup's subdirectory, if it has one.
    member: Option<String>,
    partial: Partial,
    cluster: Hash,
    earlier: Option<Backup>,
    chain: ChainTracker,
    files: Vec<FileEntry>,
    chunk: Option<Encoder>,
    chunk_bytes: usize,
    reserve_bytes: u64,
}

impl Writer {
    /// Continues the newest backup in `dir`. If there is none, begins one directly in `dir`.
    ///
    /// # Errors
    /// `Refused` if the directory is in use, has other files but no backup, or its newest backup is another cluster's;
    /// those of [`Backup::open`].
    pub fn open(dir: &Path, cluster: Hash, chunk_bytes: usize) -> Result<Self, Error> {
        let (partial, mut members) = prepare(dir)?;
        let Some(newest) = members.pop() else { return Ok(Self::new(partial, None, None, cluster, chunk_bytes)) };
        let earlier = Backup::find(&newest.dir)?;
        if let Some(other) = earlier.as_ref().map(|it| it.last().manifest.cluster).filter(|other| *other != cluster) {
            let dir = newest.dir.display();
            let other = origin(&other);
            let this = origin(&cluster);
            let message = format!("{dir} holds a backup of {other}, but this cluster is {this}");
            return Err(Error::Refused { code: "other_cluster", message });
        }
        Ok(Self::new(partial, newest.name, earlier, cluster, chunk_bytes))
    }

    /// Begins a backup in a new subdirectory of `dir`, named after the time and a random number. The subdirectory
    /// appears when the first increment is complete.
    ///
    /// # Errors
    /// `Refused` if the directory is in use, or has other files but no backup; `Io`.
    pub fn fresh(dir: &Path, cluster: Hash, chunk_bytes: usize, now_ms: u64, random: u64) -> Result<Self, Error> {
        let (partial, members) = prepare(dir)?;
        Ok(Self::new(partial, Some(set::new_name(&members, now_ms, random)), None, cluster, chunk_bytes))
    }

    fn new(
        partial: Partial,
        member: Option<String>,
        earlier: Option<Backup>,
        cluster: Hash,
        chunk_bytes: usize,
    ) -> Self {
        let chain = ChainTracker::after(earlier.as_ref().map(|earlier| earlier.last().tip()));
        Self { member, partial, cluster, earlier, chain, files: Vec::new(), chunk: None, chunk_bytes, reserve_bytes: 0 }
    }

    /// From now on, fails as on a full disk instead of leaving less than this many bytes free.
    pub fn keep_free(&mut self, bytes: u64) {
        self.reserve_bytes = bytes;
    }

    /// The backup that is being continued.
    pub fn backup(&self) -> Option<&Backup> {
        self.earlier.as_ref()
    }

    /// The newest complete increment.
    pub fn previous(&self) -> Option<&Increment> {
        self.earlier.as_ref().map(Backup::last)
    }

    /// The last block so far.
    pub fn tip(&self) -> Option<Tip> {
        self.chain.tip
    }

    /// Restarts from the previous increment, and reuses the intact chunks of an interrupted run that end at or below
    /// `height_max`. `None` reuses none. `progress` receives the height reached.
    ///
    /// # Errors
    /// `Io`.
    pub fn resume(&mut self, height_max: Option<u64>, mut progress: impl FnMut(u64)) -> Result<(), Error> {
        self.chain = ChainTracker::after(self.previous().map(Increment::tip));
        self.files = Vec::new();
        self.chunk = None;
        for name in self.partial.leftovers()? {
            let path = self.partial.path().join(&name);
            let next = self.chain.next_height();
            let span = chunk::span(&name).filter(|span| *span.start() == next && Some(*span.end()) <= height_max);
            if let Some(span) = span
                && let Some(content) = self.partial.read(&name)
            {
                let mut chain = self.chain.clone();
                let push = |block, _| chain.push(&block).map_err(|violation| Error::corrupt(&path, violation));
                if chunk::decode(&path, &content, push).is_ok() && chain.next_height() == span.end() + 1 {
                    self.chain = chain;
                    self.files.push(FileEntry::of(name, &content));
                    progress(*span.end());
                    continue;
                }
            }
            self.partial.remove(&name)?;
        }
        Ok(())
    }

    /// Adds the next block.
    ///
    /// # Errors
    /// `Diverged`, `Io`.
    pub fn push(&mut self, block: &Block) -> Result<(), Error> {
        let height = block.header.height;
        let pushed = self.chain.push(block);
        pushed.map_err(|violation| {
            Error::Diverged(format!("block {height} does not continue the backup: {violation}"))
        })?;
        let chunk = self.chunk.get_or_insert_with(|| Encoder::new(height));
        chunk.push(&block.encode());
        if chunk.bytes >= self.chunk_bytes { self.finish_chunk() } else { Ok(()) }
    }

    /// Whether a block of this increment changed the membership, so that the previous keys file is out of date.
    pub fn members_changed(&self) -> bool {
        self.chain.members_changed
    }

    /// The keys of the first voters under the cluster's identity.
    ///
    /// # Errors
    /// `Diverged` if the blocks so far do not give that identity; those of [`Increment::keys`].
    pub fn first_keys(&self) -> Result<Keys, Error> {
        let keys = match self.previous() {
            Some(previous) => Keys::new(previous.keys()?.voters_of(0).to_vec()).ok(),
            None => self.chain.first_keys().and_then(Result::ok),
        };
        let keys = keys.filter(|keys| keys.cluster_id() == self.cluster);
        keys.ok_or_else(|| Error::Diverged(format!("the blocks are not those of {}", origin(&self.cluster))))
    }

    /// Completes the increment. Once this returns, it is durable.
    ///
    /// # Errors
    /// `Io`.
    ///
    /// # Panics
    /// If the backup has no block.
    pub fn finish(
        mut self,
        keys: &Keys,
        checkpoint: Option<&Checkpoint>,
        local: bool,
        created_ms: u64,
    ) -> Result<Increment, Error> {
        self.finish_chunk()?;
        self.add(KEYS.to_owned(), keys.to_string().as_bytes())?;
        if let Some(checkpoint) = checkpoint {
            self.add(CHECKPOINT.to_owned(), checkpoint.to_string().as_bytes())?;
        }
        let Tip { height, hash: head } = self.chain.tip.expect("a backup has a block");
        let previous = self.previous().map_or(Hash::ZERO, |previous| previous.checksum);
        let files = std::mem::take(&mut self.files);
        // 0.4.0 would take a movement root for corruption.
        let version = if self.chain.has_movements { 2 } else { 1 };
        let manifest = Manifest { version, cluster: self.cluster, previous, created_ms, local, height, head, files };
        self.partial.write(MANIFEST, manifest.encode().as_bytes())?;
        let (manifest, checksum) = Manifest::read(&self.partial.path().join(MANIFEST))?;
        let name = increment_name(self.earlier.map_or(0, |earlier| earlier.increments().len()) + 1);
        let dir = self.partial.increment_path(self.member.as_deref(), &name);
        self.partial.complete(self.member.as_deref(), &name)?;
        Ok(Increment { dir, manifest, checksum })
    }

    fn finish_chunk(&mut self) -> Result<(), Error> {
        let Some((name, content)) = self.chunk.take().map(Encoder::finish) else { return Ok(()) };
        self.add(name, &content)
    }

    fn add(&mut self, name: String, content: &[u8]) -> Result<(), Error> {
        self.partial.check_room(content.len() as u64, self.reserve_bytes)?;
        self.partial.write(&name, content)?;
        self.files.push(FileEntry::of(name, content));
        Ok(())
    }
}

/// Creates and locks a directory that is empty or has backups, and returns those.
fn prepare(dir: &Path) -> Result<(Partial, Vec<Member>), Error> {
    let refused = |why: String| Error::Refused { code: "not_a_backup", message: format!("{} {why}", dir.display()) };
    if dir.exists() && !dir.is_dir() {
        return Err(refused("is not a directory".to_owned()));
    }
    create_dir(dir)?;
    let partial = Partial::lock(dir)?;
    let members = set::members(dir)?;
    let (ours, others): (Vec<_>, Vec<_>) = list(dir)?.into_iter().partition(|name| set::time_of(name).is_some());
    let is_foreign = |name: &&String| !name.starts_with('.') && ![PARTIAL, "lost+found"].contains(&name.as_str());
    if let Some(name) = others.iter().find(is_foreign).filter(|_| members.is_empty()) {
        return Err(refused(format!("is neither empty nor a backup: it contains {name:?}")));
    }
    // A run may have been killed just before a backup's first increment arrived, or after its last one was deleted.
    for name in &ours {
        partial.remove_if_empty(name);
    }
    Ok((partial, members))
}

/// Creates a directory and its parents durably.
fn create_dir(dir: &Path) -> Result<(), Error> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = parent_dir(dir);
    if parent != dir && !parent.exists() {
        create_dir(parent)?;
    }
    match DirBuilder::new().mode(DIRECTORY_MODE).create(dir) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(Error::io("create", dir)(error)),
        _ => sync_dir(parent).map_err(Error::io("sync", parent)),
    }
}
