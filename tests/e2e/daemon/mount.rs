//! Small file systems to fill, remount read-only and break. They need root.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftbank_tests::wait::until;

/// The type of file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// In memory; a write to a full one fails at once.
    Tmpfs,
    /// On a loop device; a full one still accepts a few small writes.
    Ext4,
}

/// A small file system, mounted until this is dropped.
pub struct Disk {
    kind: FileSystem,
    pub mount: PathBuf,
    image: PathBuf,
    bytes: u64,
}

/// Reports a skip and returns true if this machine cannot mount a disk.
pub fn skipped() -> bool {
    let dir = tempfile::tempdir().unwrap();
    let made = Disk::try_create(FileSystem::Ext4, dir.path(), &dir.path().join("m"), 8 << 20);
    made.map_err(|error| raftbank_os::skipped(format!("cannot mount a disk: {error}"))).is_err()
}

impl Disk {
    /// Creates and mounts a disk, with its image in `image_dir`.
    pub fn create(kind: FileSystem, image_dir: &Path, mount: &Path, bytes: u64) -> Self {
        Self::try_create(kind, image_dir, mount, bytes).expect("a disk")
    }

    fn try_create(kind: FileSystem, image_dir: &Path, mount: &Path, bytes: u64) -> Result<Self, String> {
        fs::create_dir(mount).unwrap();
        let image = image_dir.join("disk.img");
        if kind == FileSystem::Ext4 {
            File::create_new(&image).and_then(|file| file.set_len(bytes)).unwrap();
            run(Command::new("mkfs.ext4").args(["-q", "-F", "-m", "0"]).arg(&image))?;
        }
        let disk = Self { kind, mount: mount.to_owned(), image, bytes };
        disk.mount().map(|()| disk)
    }

    fn mount(&self) -> Result<(), String> {
        let size = format!("size={}", self.bytes);
        let (options, device) = match self.kind {
            FileSystem::Tmpfs => (["-t", "tmpfs", "-o", &size], Path::new("tmpfs")),
            FileSystem::Ext4 => (["-t", "ext4", "-o", "loop"], self.image.as_path()),
        };
        run(Command::new("mount").args(options).arg(device).arg(&self.mount))
    }

    /// Remounts with another option.
    pub fn remount(&self, option: &str) {
        run(Command::new("mount").arg("-o").arg(format!("remount,{option}")).arg(&self.mount)).unwrap();
    }

    /// Unmounts, runs fsck and mounts again, as a reboot would.
    pub async fn repair(&self) {
        // The last process that had it open must have exited, and the kernel must have released the image.
        until("the unmount", async || run(Command::new("umount").arg(&self.mount)).ok()).await;
        until("the loop device to be released", async || {
            let users = Command::new("losetup").arg("-j").arg(&self.image).output().expect("losetup runs");
            users.stdout.is_empty().then_some(())
        })
        .await;
        // 1: errors were found and corrected.
        let output = Command::new("e2fsck").args(["-f", "-y"]).arg(&self.image).output().expect("e2fsck runs");
        assert!(output.status.code().is_some_and(|code| code <= 1), "{output:?}");
        self.mount().unwrap();
    }

    /// Fills the disk with a file, down to the last block.
    pub fn fill(&self, name: &str) {
        let mut file = File::create(self.mount.join(name)).unwrap();
        for bytes in [1 << 20, 4_096] {
            while file.write_all(&vec![b'x'; bytes]).and_then(|()| file.sync_data()).is_ok() {}
        }
    }

    /// Writes a file of the given size.
    pub fn ballast(&self, name: &str, bytes: usize) {
        fs::write(self.mount.join(name), vec![b'x'; bytes]).unwrap();
    }

    pub fn remove(&self, name: &str) {
        fs::remove_file(self.mount.join(name)).unwrap();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Err(error) = run(Command::new("umount").arg("-l").arg(&self.mount)) {
            eprintln!("{} may stay mounted: {error}", self.mount.display());
        }
    }
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr)))
    }
}
