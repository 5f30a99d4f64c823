//! The record of a bundle's use on this machine. It is kept with the configuration, so it outlives the data directory.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_wire::inquiry::Inquiry;

use crate::cluster::bundle::unwritable;
use crate::failure::Failure;
use crate::files;

/// How far the installation of a bundle has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Unused,
    /// Files may have been written, but the node has not been started.
    Started,
    /// The node may have run, so its data directory must never be created again.
    Initialized,
    Installed,
}

/// One file for each bundle, named after the member and its public key.
#[derive(Debug)]
pub struct Record {
    dir: PathBuf,
    path: PathBuf,
}

impl Record {
    pub fn new(etc: &Path, inquiry: &Inquiry) -> Self {
        let dir = etc.join("used-bundles");
        Self { path: dir.join(format!("{}-{}", inquiry.member.name, hex::encode(inquiry.member.key))), dir }
    }

    pub fn stage(&self) -> Result<Stage, Failure> {
        match fs::read(&self.path).as_deref() {
            Ok(b"started\n") => Ok(Stage::Started),
            Ok(b"initialized\n") => Ok(Stage::Initialized),
            // Also a damaged record.
            Ok(_) => Ok(Stage::Installed),
            // Only root can install, so other users are turned away later.
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
                Ok(Stage::Unused)
            }
            Err(error) => Err(files::unreadable(&self.path, error)),
        }
    }

    /// Returns once the stage is durable.
    pub fn write(&self, stage: Stage) -> Result<(), Failure> {
        let write = || {
            fs::create_dir_all(&self.dir)?;
            File::open(self.dir.join(".."))?.sync_all()?;
            files::replace(&self.path, format!("{stage:?}\n").to_lowercase().as_bytes(), Some(0o644))
        };
        write().map_err(|error| unwritable(&self.path, &error))
    }
}
