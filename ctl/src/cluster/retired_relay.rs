//! Prepares a relay that was switched off for good to serve again.

use std::io::ErrorKind;
use std::path::Path;

use super::bundle::unwritable;
use super::config::{ConfigFile, ETC};
use super::systemd::{self, RELAY};
use crate::failure::Failure;
use crate::local::unit::{self, UnitStatus};
use crate::output::note;

/// Deletes the member list of this machine's relay, if that is stopped and disabled. It has missed every change of
/// members or identity since, and would refuse the nodes. Any other relay may be serving another cluster, and keeps its
/// list.
pub async fn reset() -> Result<(), Failure> {
    let UnitStatus::Unit(unit) = unit::show(RELAY, systemd::TIMEOUT).await else { return Ok(()) };
    if unit.enabled != "disabled" || !matches!(unit.active.as_str(), "inactive" | "failed") {
        return Ok(());
    }
    let config = ConfigFile::relay(Path::new(ETC))?;
    let members = Path::new(config.get("relay", "data_dir").unwrap_or("/var/lib/raftbank-relay")).join("members");
    // It would be relative to the working directory of the relay, not of this process.
    if members.is_relative() {
        return Ok(());
    }
    match std::fs::remove_file(&members) {
        Ok(()) => note(&format!("{RELAY} was disabled, so it will learn the member list again")),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(unwritable(&members, &error)),
    }
    Ok(())
}
