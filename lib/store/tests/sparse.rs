//! Sparse files. sled pads its file with up to 16 MiB of zeros whenever it is opened, and writing, copying and reading
//! those would take most of the tests' time.

use rustix::{
    fs::{FallocateFlags, SeekFrom, fallocate, seek},
    io::Errno,
};
use std::{
    fs::File,
    os::{fd::BorrowedFd, unix::fs::FileExt},
    path::Path,
};

const ZEROS: &[u8] = &[0; 4096];
/// Shorter writes are not examined.
const HOLE_BYTES_MIN: usize = 1 << 20;

/// Like `pwrite`, but a long run of zeros becomes a hole if the file system supports that.
pub fn write_at(file: BorrowedFd<'_>, bytes: &[u8], offset: u64) -> Result<usize, Errno> {
    let is_padding = bytes.len() >= HOLE_BYTES_MIN && bytes.chunks(ZEROS.len()).all(|page| ZEROS.starts_with(page));
    let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    let length = bytes.len() as u64;
    if is_padding && fallocate(file, hole, offset, length).is_ok() {
        // Writing the last byte extends the file, or fails at the file size limit.
        return rustix::io::pwrite(file, &[0], offset + length - 1).map(|_| bytes.len());
    }
    rustix::io::pwrite(file, bytes, offset)
}

/// Returns the offset and contents of each part of the file that is not a hole.
pub fn extents(file: &File) -> Vec<(u64, Vec<u8>)> {
    let mut extents = Vec::new();
    let mut end = 0;
    loop {
        let start = match seek(file, SeekFrom::Data(end)) {
            Err(Errno::NXIO) => return extents,
            start => start.unwrap(),
        };
        end = seek(file, SeekFrom::Hole(start)).unwrap();
        let mut bytes = vec![0; (end - start) as usize];
        file.read_exact_at(&mut bytes, start).unwrap();
        extents.push((start, bytes));
    }
}

/// Like `fs::copy`, but keeps holes.
pub fn copy(from: &Path, to: &Path) {
    let source = File::open(from).unwrap();
    let target = File::create(to).unwrap();
    let metadata = source.metadata().unwrap();
    target.set_len(metadata.len()).unwrap();
    for (offset, bytes) in &extents(&source) {
        target.write_all_at(bytes, *offset).unwrap();
    }
    target.set_permissions(metadata.permissions()).unwrap();
}
