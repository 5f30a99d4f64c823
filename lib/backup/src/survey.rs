//! Reads a whole backup and finds how far it is intact: checksums, the hash chain, and the quorum's signatures. Blocks
//! are not executed, because the signatures cover their outcomes.
//!
//! Only the blocks are indispensable. Chunks are named after their heights and chained by hashes, so they can be read
//! without a manifest, and a checkpoint vouches for all blocks before it, so any later one replaces a damaged one.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, Hash, LogTree};
use raftbank_proofs::{Checkpoint, Keys};

use crate::chain::{ChainTracker, Tip};
use crate::chunk;
use crate::error::Error;
use crate::listing::{increment_name, increment_numbers, list};
use crate::manifest::{self, CHECKPOINT, FileEntry, KEYS, MANIFEST, Manifest, parse};

/// A block's height and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Its height.
    pub height: u64,
    /// Its time, in Unix milliseconds.
    pub time_ms: u64,
}

/// What a backup holds, and what is wrong with it.
#[derive(Debug, Default)]
pub struct Survey {
    /// The last block that is intact, as are all before it.
    pub intact: Option<Mark>,
    /// The damage that ends the intact blocks early.
    pub obstacle: Option<Error>,
    /// The damage before that, which costs no block.
    pub damage: Vec<Error>,
    /// The highest block that any file's name or manifest mentions.
    pub end: u64,
    /// The requests in the blocks that were read.
    pub requests: u64,
    /// The last block that a quorum has signed, according to the backup's own keys.
    pub signed: Option<Mark>,
    /// The names of the keys that signed it.
    pub signers: Vec<String>,
    /// The cluster's identity.
    pub cluster: Hash,
    /// Whether the last increment that is intact was taken with `--local`.
    pub local: bool,
    /// The newest keys file before the obstacle that is intact.
    pub keys: Option<(PathBuf, Keys)>,
    /// The checkpoints that match the blocks, oldest first.
    checkpoints: Vec<(PathBuf, Checkpoint, Mark)>,
    /// The chunks, each with its directory. Those after the obstacle have not been read.
    chunks: Vec<(PathBuf, FileEntry)>,
}

struct Reader<F> {
    survey: Survey,
    chain: ChainTracker,
    log: LogTree,
    each: F,
}

impl Survey {
    /// Reads the backup whose increments are in `dir`. `each` is called with every block that continues the chain and
    /// passes [`Block::check_static`]; a later check may still fail.
    ///
    /// # Errors
    /// `Newer`, or `Io` that is no sign of damage.
    pub fn of(dir: &Path, each: impl FnMut(&Block)) -> Result<Self, Error> {
        let mut reader =
            Reader { survey: Self::default(), chain: ChainTracker::default(), log: LogTree::default(), each };
        let numbers = increment_numbers(dir)?;
        let mut previous = 0;
        for &number in &numbers {
            let missing = (number > previous + 1).then(|| dir.join(increment_name(previous + 1)));
            let increment = dir.join(increment_name(number));
            let manifest = Manifest::read(&increment.join(MANIFEST)).map(|(manifest, _)| manifest);
            let names = list(&increment).unwrap_or_default();
            let named = names.iter().filter_map(|name| chunk::span(name)).map(|span| *span.end());
            let heights = named.chain(manifest.iter().map(|manifest| manifest.height));
            reader.survey.end = heights.fold(reader.survey.end, u64::max);
            let listed = manifest.as_ref().map(|manifest| manifest.chunks().cloned().collect::<Vec<_>>());
            let listed = listed.unwrap_or_default();
            let before = reader.survey.chunks.len();
            if reader.survey.obstacle.is_none() {
                match reader.read(&increment, manifest, missing, Some(&number) == numbers.last()) {
                    Err(error) if !error.is_damage() => return Err(error),
                    result => reader.survey.obstacle = result.err(),
                }
            }
            let unread = listed.into_iter().skip(reader.survey.chunks.len() - before);
            reader.survey.chunks.extend(unread.map(|file| (increment.clone(), file)));
            previous = number;
        }
        if reader.survey.intact.is_none() && reader.survey.obstacle.is_none() {
            reader.survey.obstacle = Some(Error::corrupt(dir, "it holds no block"));
        }
        Ok(reader.survey)
    }

    /// The last intact block that the `trusted` voters have signed, or successors that they have endorsed.
    ///
    /// # Errors
    /// `Untrusted` if there is none.
    pub fn vouched(&self, trusted: &Keys) -> Result<Mark, Error> {
        // Witnesses do not cosign a backup's checkpoint.
        let given = trusted.clone().without_witnesses();
        let mut followed = given.clone();
        for change in self.keys.iter().flat_map(|(_, keys)| keys.voter_changes()) {
            // Changes that precede the trusted keys are rejected, and not needed.
            let _ = followed.follow(change.clone());
        }
        let mut why = None;
        for (path, checkpoint, mark) in self.checkpoints.iter().rev() {
            let check =
                |keys| checkpoint.check(keys).and_then(|_| keys.check_in_office(checkpoint.head.size, mark.time_ms));
            match check(&given).or_else(|_| check(&followed)) {
                Ok(()) => return Ok(*mark),
                Err(error) => why.get_or_insert_with(|| format!("{}: {error}", path.display())),
            };
        }
        let none = "no keys file can vouch for this backup: it was taken with --local, or no checkpoint is intact";
        Err(Error::Untrusted(why.unwrap_or_else(|| none.to_owned())))
    }

    /// Reads the blocks from height `from` on again, each with its encoding. Up to the last intact one, they are those
    /// that were surveyed. After it follow the blocks of every chunk that matches its manifest, so there may be gaps.
    ///
    /// # Errors
    /// `Corrupt` or `Io` if an intact file has changed since; that of `each`.
    pub fn read<E: From<Error>>(
        &self,
        from: u64,
        mut each: impl FnMut(Block, Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut next = from;
        let is_before = |file: &FileEntry| chunk::span(&file.name).is_some_and(|span| *span.end() < from);
        for (dir, file) in self.chunks.iter().skip_while(|(_, file)| is_before(file)) {
            let is_intact = self.intact.is_some_and(|intact| next <= intact.height);
            // `Some`: the error is that of `each`.
            let mut failed = None;
            let path = dir.join(&file.name);
            let read = file.read(dir).and_then(|content| {
                chunk::decode(&path, &content, |block, bytes| {
                    if block.header.height >= next {
                        next = block.header.height.saturating_add(1);
                        failed = each(block, bytes).err();
                    }
                    if failed.is_some() { Err(Error::io("read", &path)(ErrorKind::Interrupted.into())) } else { Ok(()) }
                })
            });
            match (failed, read) {
                (Some(error), _) => return Err(error),
                (None, Err(error)) if is_intact => return Err(error.into()),
                (None, _) => {}
            }
        }
        Ok(())
    }
}

impl<F: FnMut(&Block)> Reader<F> {
    /// Reads one increment. `missing` is an increment before it that is absent. An error ends the intact blocks.
    fn read(
        &mut self,
        dir: &Path,
        manifest: Result<Manifest, Error>,
        missing: Option<PathBuf>,
        is_last: bool,
    ) -> Result<(), Error> {
        let (manifest, unreadable) = match manifest {
            Err(error) if !error.is_damage() => return Err(error),
            Err(error) => (None, Some(error)),
            Ok(manifest) => (Some(manifest), None),
        };
        let manifest = manifest.as_ref();
        let content = |name: &str| match manifest {
            Some(manifest) => manifest.file(name).map(|file| file.read(dir)),
            None => Some(manifest::read(&dir.join(name))),
        };
        let keys = content(KEYS).map(|content| parse(&dir.join(KEYS), &content?, Keys::parse));
        let checkpoint = content(CHECKPOINT).map(|content| parse(&dir.join(CHECKPOINT), &content?, Checkpoint::parse));
        let chunks: Vec<String> = match manifest {
            Some(manifest) => manifest.chunks().map(|file| file.name.clone()).collect(),
            None => list(dir).unwrap_or_default().into_iter().filter(|name| chunk::span(name).is_some()).collect(),
        };

        let size = checkpoint.iter().flatten().map(|checkpoint| checkpoint.head.size).next();
        let mut reached = self.survey.intact.filter(|_| size == Some(self.log.size())).map(|at| (self.log.root(), at));
        let next = self.chain.next_height();
        let first = chunks.first().and_then(|name| chunk::span(name)).map(|span| *span.start());
        if first.or(manifest.map(|manifest| manifest.height.saturating_add(1))).is_some_and(|first| first > next) {
            let why = format!("the blocks from {next} on are missing, in or before this increment");
            return Err(missing.map_or_else(|| Error::corrupt(dir, why), |path| Error::corrupt(&path, "it is missing")));
        }
        self.survey.damage.extend(missing.map(|path| Error::corrupt(&path, "it is missing")));
        for name in chunks {
            let bytes = content(&name).expect("it is listed")?;
            self.read_chunk(&dir.join(&name), &bytes, size, &mut reached)?;
            let listed = manifest.and_then(|manifest| manifest.file(&name)).cloned();
            self.survey.chunks.push((dir.to_owned(), listed.unwrap_or_else(|| FileEntry::of(name, &bytes))));
        }

        let is_signed_to_the_end = reached.is_some() && size == Some(self.log.size());
        let keys = self.tolerate(keys)?;
        let checkpoint = self.tolerate(checkpoint)?;
        let checked = self.check(dir, manifest, keys, checkpoint.map(|checkpoint| (checkpoint, reached)));
        if checked.is_err() {
            // Files that match their checksums contradict each other, so only signed blocks can be relied on.
            self.survey.intact = self.survey.signed;
        }
        checked?;
        match unreadable {
            // Nothing else tells whether the last chunks are there.
            Some(error) if is_last && !is_signed_to_the_end => return Err(error),
            unreadable => self.survey.damage.extend(unreadable),
        }
        Ok(())
    }

    /// Sets `reached` to the log's root when the log gets to this `size`.
    fn read_chunk(
        &mut self,
        path: &Path,
        content: &[u8],
        size: Option<u64>,
        reached: &mut Option<(Hash, Mark)>,
    ) -> Result<(), Error> {
        let mut last = self.survey.intact;
        chunk::decode(path, content, |block, _| {
            self.chain.push(&block).map_err(|violation| match violation.is_newer() {
                true => Error::Newer(path.to_owned()),
                false => Error::corrupt(path, format!("block {}: {violation}", block.header.height)),
            })?;
            self.log.push(self.chain.tip.expect("it has this block").hash);
            self.survey.requests += block.entries.len() as u64;
            let mark = Mark { height: block.header.height, time_ms: block.header.time_ms };
            if size == Some(self.log.size()) {
                *reached = Some((self.log.root(), mark));
            }
            last = Some(mark);
            (self.each)(&block);
            Ok::<_, Error>(())
        })?;
        self.survey.intact = last;
        if self.survey.keys.is_none() {
            let keys = self.chain.first_keys().and_then(Result::ok);
            self.survey.cluster = keys.map_or(Hash::ZERO, |keys| keys.cluster_id());
        }
        Ok(())
    }

    /// Notes damage to a file that holds no block.
    fn tolerate<T>(&mut self, file: Option<Result<T, Error>>) -> Result<Option<T>, Error> {
        match file.transpose() {
            Err(error) if error.is_damage() => self.survey.damage.push(error),
            other => return other,
        }
        Ok(None)
    }

    /// Compares an increment's other files with its blocks. The checkpoint comes with the log's root at its size.
    fn check(
        &mut self,
        dir: &Path,
        manifest: Option<&Manifest>,
        keys: Option<Keys>,
        checkpoint: Option<(Checkpoint, Option<(Hash, Mark)>)>,
    ) -> Result<(), Error> {
        if let Some(manifest) = manifest {
            if self.chain.tip != Some(Tip { height: manifest.height, hash: manifest.head }) {
                return Err(Error::corrupt(&dir.join(MANIFEST), "its last block is not the chain's"));
            }
            self.survey.local = manifest.local;
        }
        // A keys file or checkpoint without a manifest may have been damaged and still parse.
        let mut contradiction = |name: &str, why: String| {
            let error = Error::corrupt(&dir.join(name), why);
            if manifest.is_some() {
                return Err(error);
            }
            self.survey.damage.push(error);
            Ok(())
        };
        let first = self.chain.first_keys().and_then(Result::ok);
        let mut has_own_keys = false;
        if let Some(keys) = keys {
            // The first voters endorse the later ones, so this authenticates the whole keys file.
            has_own_keys = manifest.is_none_or(|manifest| manifest.cluster == keys.cluster_id())
                && first.as_ref().is_some_and(|first| first.nodes() == keys.voters_of(0));
            if has_own_keys {
                self.survey.cluster = keys.cluster_id();
                self.survey.keys = Some((dir.join(KEYS), keys));
            } else {
                contradiction(KEYS, "its members are not the chain's".to_owned())?;
            }
        }
        let Some((checkpoint, reached)) = checkpoint else { return Ok(()) };
        let must_reach = manifest.filter(|manifest| !manifest.local).map(|manifest| manifest.height);
        let Some((root, mark)) = reached.filter(|(_, mark)| must_reach.is_none_or(|height| height == mark.height))
        else {
            return contradiction(CHECKPOINT, "it does not cover these blocks".to_owned());
        };
        if checkpoint.head.root != root {
            return contradiction(CHECKPOINT, "it is for another chain than the blocks in the backup".to_owned());
        }
        match self.survey.keys.as_ref().map(|(_, keys)| keys).or(first.as_ref()).map(|keys| checkpoint.check(keys)) {
            Some(Ok(signers)) => {
                self.survey.signers = signers.into_iter().map(str::to_owned).collect();
                self.survey.signed = Some(mark);
            }
            Some(Err(error)) if has_own_keys => contradiction(CHECKPOINT, error.to_string())?,
            // The voters may have changed since the last keys file that is intact.
            _ => {}
        }
        self.survey.checkpoints.push((dir.join(CHECKPOINT), checkpoint, mark));
        Ok(())
    }
}
