//! The record of a bundle's use on this machine. It is kept with the configuration, so it outlives the data directory.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_os::file::sync_dir;
use raftbank_os::write::{Owner, replace};
use raftbank_wire::inquiry::Inquiry;

use crate::commands::cluster::deployment::bundle::unwritable;
use crate::failure::Failure;
use crate::files;

const DIR: &str = "used-bundles";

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
        let dir = etc.join(DIR);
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
            sync_dir(&self.dir.join(".."))?;
            replace(&self.path, format!("{stage:?}\n").to_lowercase().as_bytes(), Some(0o644), Owner::Writer)
        };
        write().map_err(|error| unwritable(&self.path, &error))
    }
}

/// The stages of bundles that are installed together. None has finished until all have, so that the same command can
/// complete the rest.
pub fn stages(records: &[Record]) -> Result<Vec<Stage>, Failure> {
    let stages: Vec<Stage> = records.iter().map(Record::stage).collect::<Result<_, _>>()?;
    let is_finished = stages.iter().all(|stage| *stage == Stage::Installed);
    Ok(stages.into_iter().map(|stage| if is_finished { stage } else { stage.min(Stage::Initialized) }).collect())
}

/// Returns the record of the machine's latest installation, if that has not finished.
pub fn unfinished(etc: &Path) -> Option<PathBuf> {
    let dir = etc.join(DIR);
    // Not the temporary file of a killed write.
    let entries =
        fs::read_dir(&dir).ok()?.flatten().filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    let path = entries.max_by_key(|entry| entry.metadata().and_then(|metadata| metadata.modified()).ok())?.path();
    let record = Record { dir, path };
    matches!(record.stage(), Ok(Stage::Started | Stage::Initialized)).then_some(record.path)
}
