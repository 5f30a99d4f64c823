//! The relay's data directory. Its only file, `members`, lets a restarted relay admit nodes immediately. If the file is
//! lost, the relay relearns the member list from the nodes that connect.

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt;
use raftbank_os::file::read_prefix;
use raftbank_wire::admission::ClusterInfo;
use raftbank_wire::frame::ADMISSION_BYTES_MAX;
use raftbank_wire::hello;

const FILE_NAME: &str = "members";

/// Reads the stored cluster id and member list; `None` if there is no file.
///
/// # Errors
/// The file is unreadable or corrupt.
pub fn read(dir: &Path) -> io::Result<Option<ClusterInfo>> {
    let bytes = match read_prefix(&dir.join(FILE_NAME), ADMISSION_BYTES_MAX.into()) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    hello::parse(&bytes).map(Some).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Replaces the file atomically, and syncs both it and the directory.
///
/// # Errors
/// Any I/O error. The file then holds either the old or the new list.
pub fn write(dir: &Path, cluster: &ClusterInfo) -> io::Result<()> {
    // The systemd unit's system call filter forbids chown.
    let mut file = AtomicWriteFile::options().preserve_owner(false).open(dir.join(FILE_NAME))?;
    file.write_all(&hello::spell(cluster))?;
    file.commit()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::fs;

    use raftbank_wire::admission::{Roster, RosterEntry};

    use super::*;

    #[test]
    fn the_member_list_round_trips_and_corruption_is_detected() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()).unwrap(), None);
        let member = |number: u16| RosterEntry { number, name: "n".repeat(64), key: [7; 32], votes: true };
        let cluster =
            ClusterInfo { cluster_id: [1; 32], roster: Roster { version: 3, members: (1..40).map(member).collect() } };
        fs::write(dir.path().join(FILE_NAME), "an earlier list").unwrap();
        write(dir.path(), &cluster).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
        assert_eq!(read(dir.path()).unwrap(), Some(cluster));
        let path = dir.path().join(FILE_NAME);
        let mut bytes = fs::read(&path).unwrap();
        bytes[100] ^= 1;
        fs::write(path, bytes).unwrap();
        read(dir.path()).unwrap_err();
    }
}
