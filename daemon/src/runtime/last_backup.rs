//! The file `backup` in the data directory: when the last backup through this node finished (Unix milliseconds), and at
//! which height. It is not on the chain, because then every backup would create something new to back up.

use std::io::{self, Write};
use std::path::Path;
use std::time::Instant;

use atomic_write_file::AtomicWriteFile;
use raftbank_api::LastBackup;

const NAME: &str = "backup";

/// An unreadable record counts as none, which errs on the side of raising the alert.
pub fn read(data_dir: &Path) -> Option<LastBackup> {
    let text = std::fs::read_to_string(data_dir.join(NAME)).ok()?;
    let (finished_ms, height) = text.strip_suffix('\n')?.split_once(' ')?;
    Some(LastBackup { finished_ms: finished_ms.parse().ok()?, height: height.parse().ok()? })
}

/// Records a backup that has just finished.
pub fn write(data_dir: &Path, height: u64) -> io::Result<()> {
    let mut file = AtomicWriteFile::open(data_dir.join(NAME))?;
    writeln!(file, "{} {height}", super::now(Instant::now()).wall_ms)?;
    file.commit()
}
