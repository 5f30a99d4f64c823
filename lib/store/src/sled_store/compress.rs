//! Compresses sealed ranges: sled's file `db` becomes the LZ4 frame `db.lz4`.
//!
//! The new file is written beside the old one, synced, and read back from the disk. Replacing the seal commits the
//! change, and only then is `db` removed. A file that the seal does not list is the remains of a crash.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::path::Path;
use std::sync::PoisonError;

use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use raftbank_index::os_error;
use raftbank_index::seal::{self, Seal, checksum};
use raftbank_log::{FORMAT_COMPRESSED, StoreError};
use rustix::fs::{Advice, fadvise, statvfs};
use rustix::io::Errno;

use super::layout::{file_type, identify};
use super::ranges::{Range, of_seal};
use super::reader::SledReader;
use crate::crashsafe;

const PLAIN: &str = "db";
const COMPRESSED: &str = "db.lz4";
/// Ledgers of payments shrink to about a quarter.
const USUAL_RATIO: u64 = 4;
const BUFFER_BYTES: usize = 1 << 20;

impl SledReader {
    /// Compresses the oldest sealed range that is not compressed yet. Returns false if there is none, if an older
    /// release may still open the directory, or if `pace` stopped it. That receives the size of each read.
    ///
    /// It must not run beside another call, or beside [`SledReader::scrub_from`] or [`SledReader::repair_next`].
    ///
    /// # Errors
    /// `Corrupt` if the range is, which then waits for a repair. After `Io` the range is intact, in either form.
    pub fn compress_next(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<bool, StoreError> {
        let is_due = |(_, range): &(usize, Range)| !range.is_compressed() && range.damage.is_none();
        let next = self.contents().ranges.iter().cloned().enumerate().find(is_due);
        let Some((at, range)) = next else { return Ok(false) };
        if self.layout.is_copy() || identify(&self.layout, None)?.1 < FORMAT_COMPRESSED {
            return Ok(false);
        }
        self.compress(at, &range, pace).map_err(|error| self.note_damage(&range, error))
    }

    fn compress(&self, at: usize, range: &Range, pace: &mut dyn FnMut(u64) -> bool) -> Result<bool, StoreError> {
        // An earlier call may have failed after it had replaced the seal.
        let mut range = range.reread()?;
        if !range.is_compressed() {
            let Some(seal) = write_compressed(&range.seal, pace)? else { return Ok(false) };
            crashsafe::replace_file(&seal.dir.join(seal::NAME), seal.text().as_bytes())?;
            range.seal = seal;
        }
        range.remove_uncompressed()?;
        self.contents.write().unwrap_or_else(PoisonError::into_inner).ranges[at].seal = range.seal;
        Ok(true)
    }

    /// The number of sealed ranges that are not compressed.
    pub fn uncompressed_ranges(&self) -> usize {
        self.contents().ranges.iter().filter(|range| !range.is_compressed()).count()
    }
}

impl Range {
    pub fn is_compressed(&self) -> bool {
        self.seal.files().any(|(name, _)| name == COMPRESSED)
    }

    /// An estimate of the bytes that sled reads, for the time that a start asks for.
    pub fn bytes_to_open(&self) -> u64 {
        self.seal.bytes() * if self.is_compressed() { USUAL_RATIO } else { 1 }
    }

    /// Removes `db` if the seal no longer lists it.
    pub fn remove_uncompressed(&self) -> Result<(), StoreError> {
        let path = self.seal.dir.join(PLAIN);
        if !self.is_compressed() || file_type(&path)?.is_none() {
            return Ok(());
        }
        // A process may have been killed between replacing the seal and its sync.
        crashsafe::sync_dir(&self.seal.dir)?;
        fs::remove_file(&path).map_err(|error| StoreError::io("removing", &path, error))
    }

    /// Writes sled's file `db` to the path `db`, and its other files into the new directory `to`. A corrupt `db.lz4`
    /// yields what precedes the damage.
    pub fn unpack(&self, to: &Path, db: &Path) -> Result<(), StoreError> {
        fs::create_dir(to).map_err(|error| StoreError::io("creating", to, error))?;
        for (name, _) in self.seal.files() {
            let from = self.seal.dir.join(name);
            let target = if matches!(name, PLAIN | COMPRESSED) { db.to_owned() } else { to.join(name) };
            let copied = target.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| match name {
                COMPRESSED => decompress(&from, &target),
                _ => fs::copy(&from, &target).map(drop),
            });
            copied.map_err(|error| StoreError::io(&format!("copying {} to", from.display()), &target, error))?;
        }
        Ok(())
    }
}

/// Writes `db.lz4` durably, and returns the seal that would list it. `None` if `pace` stopped it.
fn write_compressed(seal: &Seal, pace: &mut dyn FnMut(u64) -> bool) -> Result<Option<Seal>, StoreError> {
    let target = seal.dir.join(COMPRESSED);
    let written = write_and_check(seal, &target, pace);
    if !matches!(written, Ok(Some(_))) {
        // If this fails too, the next attempt overwrites it.
        let _ = fs::remove_file(&target);
    }
    written
}

fn write_and_check(seal: &Seal, target: &Path, pace: &mut dyn FnMut(u64) -> bool) -> Result<Option<Seal>, StoreError> {
    let source = seal.dir.join(PLAIN);
    let failed = |error| StoreError::io("compressing", &source, os_error(error));
    // The log must not run out of space meanwhile, and the new file could be as large as the old one.
    let disk = statvfs(&seal.dir).map_err(|errno| failed(errno.into()))?;
    if disk.f_bavail.saturating_mul(disk.f_frsize) < seal.bytes() {
        return Err(failed(Errno::NOSPC.into()));
    }
    let Some(crc) = compress(&source, target, pace).map_err(failed)? else { return Ok(None) };
    seal.expect(PLAIN, crc).map_err(of_seal)?;
    let (length, packed_crc, unpacked_crc) = read_back(target).map_err(failed)?;
    if unpacked_crc != crc {
        return Err(failed(io::Error::other("the new file reads back differently; check the disk and the memory")));
    }
    crashsafe::sync_dir(&seal.dir)?;
    Ok(Some(seal.replacing(PLAIN, COMPRESSED, length, packed_crc)))
}

/// Returns the checksum of what it has read, or `None` if `pace` stopped it.
fn compress(source: &Path, target: &Path, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<Option<u32>> {
    let mut input = File::open(source)?;
    let frame = FrameInfo::new().block_size(BlockSize::Max1MB);
    let mut output = FrameEncoder::with_frame_info(frame, File::create(target)?);
    let mut crc = crc32fast::Hasher::new();
    let is_whole = for_each_buffer(&mut input, |bytes| {
        crc.update(bytes);
        output.write_all(bytes).map(|()| pace(bytes.len() as u64))
    })?;
    if !is_whole {
        return Ok(None);
    }
    output.finish()?.sync_all()?;
    Ok(Some(crc.finalize()))
}

/// Returns a compressed file's length and checksum, and the checksum of its contents.
fn read_back(path: &Path) -> io::Result<(u64, u32, u32)> {
    let mut file = File::open(path)?;
    // Advice only: without it the check reads the page cache.
    let _ = fadvise(&file, 0, None, Advice::DontNeed);
    let packed_crc = checksum(&file, &mut |_| true)?.unwrap_or_default();
    file.rewind()?;
    let unpacked_crc = checksum(FrameDecoder::new(&file), &mut |_| true)?.unwrap_or_default();
    Ok((file.metadata()?.len(), packed_crc, unpacked_crc))
}

fn decompress(source: &Path, target: &Path) -> io::Result<()> {
    let mut input = FrameDecoder::new(File::open(source)?);
    let mut output = File::create(target)?;
    match for_each_buffer(&mut input, |bytes| output.write_all(bytes).map(|()| true)).map_err(os_error) {
        // Not the system's error, so the frame is malformed. The reader then misses the records that follow.
        Err(error) if error.raw_os_error().is_none() => Ok(()),
        copied => copied.map(drop),
    }
}

/// Passes the input to `each` until that returns false. Returns whether the input has ended.
fn for_each_buffer(input: &mut impl Read, mut each: impl FnMut(&[u8]) -> io::Result<bool>) -> io::Result<bool> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match input.read(&mut buffer) {
            Ok(0) => return Ok(true),
            Ok(count) if each(&buffer[..count])? => {}
            Ok(_) => return Ok(false),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
