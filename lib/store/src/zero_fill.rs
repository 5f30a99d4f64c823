//! Writes zeros ahead of sled's log, so that small commits overwrite instead of append.
//!
//! Syncing an append also has to write the file's size and its new extents, which is a third of the time of a sync.
//! `fallocate` does not help, because the first write to such an extent changes metadata too. sled reads zeros as the
//! end of its log, as it does after a power cut.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;

/// Enough for some hundred single transfers, so that fewer than 1 in 100 commits pays for it.
static ZEROS: [u8; 512 << 10] = [0; 512 << 10];

pub(crate) struct ZeroFill {
    /// In append mode, so it cannot overwrite anything, even if one of sled's threads extends the file at the same time.
    file: File,
    segment_bytes: u64,
    /// The file's length after the last fill.
    end: u64,
}

impl ZeroFill {
    pub fn open(path: &Path, segment_bytes: usize) -> io::Result<Self> {
        Ok(Self { file: OpenOptions::new().append(true).open(path)?, segment_bytes: segment_bytes as u64, end: 0 })
    }

    /// Adds zeros if sled has used up the last ones, but never begins a segment. The next sync writes them out.
    pub fn extend(&mut self) -> io::Result<()> {
        let length = self.file.metadata()?.len();
        if length == self.end {
            return Ok(());
        }
        let room = length.next_multiple_of(self.segment_bytes) - length;
        let zeros = &ZEROS[..usize::try_from(room).map_or(ZEROS.len(), |room| room.min(ZEROS.len()))];
        self.end = length + self.file.write(zeros)? as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn it_adds_zeros_only_after_all_data_and_within_the_segment() {
        let (file, segment) = (tempfile::NamedTempFile::new().unwrap(), ZEROS.len() + 100);
        let mut fill = ZeroFill::open(file.path(), segment).unwrap();
        let mut length_after_write_at = |offset: usize| {
            file.as_file().write_all_at(b"data", offset as u64).unwrap();
            fill.extend().unwrap();
            file.as_file().metadata().unwrap().len() as usize
        };
        assert_eq!([0, 4].map(&mut length_after_write_at), [4 + ZEROS.len(); 2]);
        assert_eq!([ZEROS.len() + 2, segment - 4].map(&mut length_after_write_at), [segment; 2]);
        let mut bytes = std::fs::read(file.path()).unwrap();
        bytes.retain(|byte| *byte != 0);
        assert_eq!(bytes, b"data".repeat(4));
    }
}
