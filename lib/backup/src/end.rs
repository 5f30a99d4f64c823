//! Where a backup ends. It takes one manifest and one chunk to find out, however large the backup is.

use std::path::Path;

use raftbank_ledger::{Hash, Header};

use crate::chunk;
use crate::directory::Increment;
use crate::error::Error;
use crate::listing::{increment_name, increment_numbers};
use crate::manifest::{MANIFEST, Manifest};

/// The end of a backup according to its newest intact manifest. The blocks before it are not checked.
#[derive(Clone, Debug)]
pub struct End {
    /// The cluster's identity.
    pub cluster: Hash,
    /// The height of the last block.
    pub height: u64,
    /// The header of the last block, unless its file is damaged.
    pub header: Option<Header>,
}

impl End {
    /// Reads the end of the backup whose increments are in `dir`.
    ///
    /// # Errors
    /// `Corrupt` if no manifest is intact; `Newer`, `Io`.
    pub fn of(dir: &Path) -> Result<Self, Error> {
        let mut end: Option<Self> = None;
        for number in increment_numbers(dir)?.into_iter().rev() {
            let increment = dir.join(increment_name(number));
            let manifest = match Manifest::read(&increment.join(MANIFEST)) {
                Ok((manifest, _)) => manifest,
                Err(error) if error.is_damage() => continue,
                Err(error) => return Err(error),
            };
            let Manifest { cluster, height, .. } = manifest;
            let end = end.get_or_insert(Self { cluster, height, header: None });
            // An increment that only adds signatures has no chunk.
            if manifest.chunks().next().is_some() {
                end.header = last_header(&increment, &manifest)?.filter(|header| header.height == end.height);
                break;
            }
        }
        end.ok_or_else(|| Error::corrupt(dir, "it has no intact manifest"))
    }

    /// The names of the voters at the end of that backup, according to its newest intact keys file. There are none if
    /// every keys file is damaged.
    ///
    /// # Errors
    /// `Newer`, `Io`.
    pub fn voters(dir: &Path) -> Result<Vec<String>, Error> {
        for number in increment_numbers(dir)?.into_iter().rev() {
            let dir = dir.join(increment_name(number));
            let manifest = Manifest::read(&dir.join(MANIFEST));
            match manifest.and_then(|(manifest, checksum)| Increment { dir, manifest, checksum }.keys()) {
                Ok(keys) => {
                    let prefix = format!("{}/", keys.origin());
                    return Ok(keys
                        .nodes()
                        .iter()
                        .map(|key| key.name().trim_start_matches(&prefix).to_owned())
                        .collect());
                }
                Err(error) if error.is_damage() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Vec::new())
    }
}

/// Returns `None` if the increment's last chunk is damaged.
fn last_header(increment: &Path, manifest: &Manifest) -> Result<Option<Header>, Error> {
    let Some(file) = manifest.chunks().last() else { return Ok(None) };
    let mut last = None;
    let decoded = file.read(increment).and_then(|content| {
        chunk::decode(&increment.join(&file.name), &content, |block, _| {
            last = Some(block.header);
            Ok::<(), Error>(())
        })
    });
    match decoded {
        Ok(()) => Ok(last),
        Err(error) if error.is_damage() => Ok(None),
        Err(error) => Err(error),
    }
}
