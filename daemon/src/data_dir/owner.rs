//! Decides whom the files belong to that root writes into a data directory, so that the service can open them.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, chown, lchown};
use std::path::Path;

use raftbank_member::data_dir::{LOST_AND_FOUND, META, lacks_ledger};
use raftbank_service::Failure;

const ROOT: u32 = 0;

/// The user that a node runs as, going by its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataOwner {
    /// The user of this process, so nothing needs to change hands.
    Caller,
    /// This process runs as root, on behalf of another user.
    Service { uid: u32, gid: u32 },
}

impl DataOwner {
    /// An existing ledger keeps its owner, even if that is root.
    pub fn of(dir: &Path) -> Self {
        // A volume may belong to root, and let the service write through its group.
        if lacks_ledger(dir) { Self::of_new(dir) } else { Self::of_either(dir, &dir.join(META)) }
    }

    /// A new ledger goes to the owner of `dir`, or else to the owner of its parent, because a fresh volume belongs to root.
    pub fn of_new(dir: &Path) -> Self {
        Self::of_either(dir, raftbank_os::file::parent_dir(dir))
    }

    fn of_either(dir: &Path, second_choice: &Path) -> Self {
        if !rustix::process::geteuid().is_root() {
            return Self::Caller;
        }
        for path in [dir, second_choice] {
            // If the path is unusable and not just missing, the tool itself reports why.
            if let Ok(file) = fs::metadata(path)
                && file.uid() != ROOT
            {
                return Self::Service { uid: file.uid(), gid: file.gid() };
            }
        }
        Self::Caller
    }

    /// The user's id.
    pub fn uid(self) -> u32 {
        match self {
            Self::Caller => rustix::process::geteuid().as_raw(),
            Self::Service { uid, .. } => uid,
        }
    }

    /// Gives a new data directory to this user, with its contents. `dir` may be a link.
    pub fn hand_over(self, dir: &Path) -> Result<(), Failure> {
        self.hand_over_directory(dir)?;
        self.hand_over_contents(dir)
    }

    /// [`DataOwner::hand_over`], but the contents stay as they are.
    pub fn hand_over_directory(self, dir: &Path) -> Result<(), Failure> {
        self.chown_directory(dir).map_err(|source| Failure::of_setting("node.data_dir", dir, source))
    }

    /// [`DataOwner::hand_over`], but the directory itself stays as it is.
    pub fn hand_over_contents(self, dir: &Path) -> Result<(), Failure> {
        self.chown_contents(dir).map_err(|source| Failure::of_setting("node.data_dir", dir, source))
    }

    fn chown_directory(self, dir: &Path) -> io::Result<()> {
        if let Self::Service { uid, gid } = self
            && is_roots(&fs::metadata(dir)?)
        {
            chown(dir, Some(uid), Some(gid))?;
        }
        Ok(())
    }

    fn chown_contents(self, dir: &Path) -> io::Result<()> {
        let Self::Service { uid, gid } = self else { return Ok(()) };
        let mut remaining = vec![dir.to_owned()];
        while let Some(parent) = remaining.pop() {
            for entry in fs::read_dir(parent)? {
                let entry = entry?;
                if entry.file_name() == LOST_AND_FOUND {
                    continue;
                }
                let file = entry.metadata()?;
                if is_roots(&file) {
                    lchown(entry.path(), Some(uid), Some(gid))?;
                }
                if file.is_dir() {
                    remaining.push(entry.path());
                }
            }
        }
        Ok(())
    }
}

/// No tool has written any other file. It may be a hard link to the operator's copy, which must keep its group.
fn is_roots(file: &Metadata) -> bool {
    file.uid() == ROOT
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_ledger_goes_to_the_owner_of_the_parent() {
        let parent = tempfile::tempdir().unwrap();
        if chown(parent.path(), Some(11), Some(11)).is_err() {
            return raftbank_os::skipped("only root can write for another user");
        }
        let dir = parent.path().join("n1");
        let owner = || DataOwner::of(&dir).uid();
        assert_eq!(owner(), 11, "a missing directory");
        fs::create_dir(&dir).unwrap();
        assert_eq!(owner(), 11, "a fresh volume");
        fs::write(dir.join("meta"), "").unwrap();
        assert_eq!(owner(), ROOT, "a node that runs as root");
        chown(dir.join("meta"), Some(12), None).unwrap();
        assert_eq!(owner(), 12, "a ledger on a volume of root");
        fs::remove_file(dir.join("meta")).unwrap();
        chown(&dir, Some(13), None).unwrap();
        assert_eq!(owner(), 13, "a directory that was prepared for the service");
    }
}
