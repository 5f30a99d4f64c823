//! The file in which this machine's relay remembers its cluster. While the file exists, the relay refuses the nodes of
//! any other cluster, and so those of a recovered one.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_os::file::read_prefix;
use raftbank_wire::admission::ClusterInfo;
use raftbank_wire::frame::ADMISSION_BYTES_MAX;
use raftbank_wire::hello;

use crate::commands::cluster::deployment::bundle::unwritable;
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::systemd::{self, RELAY};
use crate::failure::Failure;
use crate::local::host;
use crate::output::note;

/// Whether the relay remembers another cluster than this one, or its configuration admits only another.
pub fn is_foreign(cluster_id: &[u8; 32]) -> Result<bool, Failure> {
    let config = ConfigFile::relay(&host::etc())?;
    if pinned_cluster(&config).is_some_and(|pinned| !pinned.eq_ignore_ascii_case(&hex::encode(cluster_id))) {
        return Ok(true);
    }
    let Some(path) = path(&config) else { return Ok(false) };
    let bytes = match read_prefix(&path, ADMISSION_BYTES_MAX.into()) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(crate::files::unreadable(&path, &error)),
    };
    // The relay ignores a damaged file too.
    Ok(hello::parse::<ClusterInfo>(&bytes).is_ok_and(|stored| stored.cluster_id != *cluster_id))
}

/// Frees the stopped relay for this cluster, or for one whose id is not known yet.
pub fn reassign(cluster_id: Option<&[u8; 32]>) -> Result<(), Failure> {
    let mut config = ConfigFile::relay(&host::etc())?;
    if pinned_cluster(&config).is_some() {
        config.set("relay", "cluster", cluster_id.map(hex::encode).unwrap_or_default())?;
        config.write()?;
    }
    delete().map(drop)
}

/// Deletes the list of a relay that is stopped and disabled. It has missed every change of members or identity since,
/// and would refuse the nodes. Any other relay may be serving another cluster, and keeps its list.
pub async fn reset_if_retired() -> Result<(), Failure> {
    if !systemd::is_in_use(RELAY).await && delete()? {
        note(&format!("{RELAY} was disabled, so it will learn the member list again"));
    }
    Ok(())
}

fn pinned_cluster(config: &ConfigFile) -> Option<&str> {
    config.get("relay", "cluster").filter(|id| !id.is_empty())
}

/// A relative path is of no use, because it depends on the relay's working directory.
fn path(config: &ConfigFile) -> Option<PathBuf> {
    let dir = Path::new(config.get("relay", "data_dir").unwrap_or("/var/lib/raftbank-relay"));
    dir.is_absolute().then(|| dir.join("members"))
}

/// Deletes the stopped relay's file, and returns whether there was one.
fn delete() -> Result<bool, Failure> {
    let Some(path) = path(&ConfigFile::relay(&host::etc())?) else { return Ok(false) };
    match std::fs::remove_file(&path) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(unwritable(&path, &error)),
    }
}
