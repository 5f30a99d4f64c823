//! Disks of a test's own, to be filled, made read-only and broken. They need root.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftbank_tests::wait::until;

/// What a disk is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// In memory; a write to a full one fails at once.
    Tmpfs,
    /// A file system in a file; a full one still has some places for small writes.
    Ext4,
}

/// A small file system, mounted until this is dropped.
pub struct Disk {
    kind: Kind,
    pub mount: PathBuf,
    image: PathBuf,
    bytes: u64,
}

/// True if this machine lets no disk be made; says why.
pub fn skipped() -> bool {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let made = Disk::try_make(Kind::Ext4, dir.path(), &dir.path().join("m"), 8 << 20);
    made.map_err(|obstacle| raftbank_codec::skipped(format!("no disk can be made here: {obstacle}"))).is_err()
}

impl Disk {
    /// Makes and mounts one. `beside` is where its file is.
    pub fn make(kind: Kind, beside: &Path, mount: &Path, bytes: u64) -> Self {
        Self::try_make(kind, beside, mount, bytes).expect("a disk")
    }

    fn try_make(kind: Kind, beside: &Path, mount: &Path, bytes: u64) -> Result<Self, String> {
        fs::create_dir(mount).expect("made");
        let image = beside.join("disk.img");
        if kind == Kind::Ext4 {
            File::create_new(&image).and_then(|file| file.set_len(bytes)).expect("made");
            run(Command::new("mkfs.ext4").args(["-q", "-F", "-m", "0"]).arg(&image))?;
        }
        let disk = Self { kind, mount: mount.to_owned(), image, bytes };
        disk.mount().map(|()| disk)
    }

    fn mount(&self) -> Result<(), String> {
        let size = format!("size={}", self.bytes);
        let (options, device) = match self.kind {
            Kind::Tmpfs => (["-t", "tmpfs", "-o", &size], Path::new("tmpfs")),
            Kind::Ext4 => (["-t", "ext4", "-o", "loop"], self.image.as_path()),
        };
        run(Command::new("mount").args(options).arg(device).arg(&self.mount))
    }

    /// Mounts it anew with another option.
    pub fn remount(&self, option: &str) {
        run(Command::new("mount").arg("-o").arg(format!("remount,{option}")).arg(&self.mount)).expect("mounted anew");
    }

    /// Takes it away, mends it, and mounts it again: what a machine does when it boots.
    pub async fn repair(&self) {
        // The last process that had it open must be gone, and the kernel must have let go of the file.
        until("a disk that nobody uses", async || run(Command::new("umount").arg(&self.mount)).ok()).await;
        until("an image that nobody uses", async || {
            let users = Command::new("losetup").arg("-j").arg(&self.image).output().expect("losetup runs");
            users.stdout.is_empty().then_some(())
        })
        .await;
        // 1: errors were found and corrected.
        let output = Command::new("e2fsck").args(["-f", "-y"]).arg(&self.image).output().expect("e2fsck runs");
        assert!(output.status.code().is_some_and(|code| code <= 1), "{output:?}");
        self.mount().expect("mounted");
    }

    /// Writes a file until no more fits, in ever smaller pieces.
    pub fn fill(&self, name: &str) {
        let mut file = File::create(self.mount.join(name)).expect("made");
        for bytes in [1 << 20, 4_096] {
            while file.write_all(&vec![b'x'; bytes]).and_then(|()| file.sync_data()).is_ok() {}
        }
    }

    /// Writes a file of so many bytes.
    pub fn ballast(&self, name: &str, bytes: usize) {
        fs::write(self.mount.join(name), vec![b'x'; bytes]).expect("written");
    }

    pub fn remove(&self, name: &str) {
        fs::remove_file(self.mount.join(name)).expect("removed");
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
