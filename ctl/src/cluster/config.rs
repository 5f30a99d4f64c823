//! Edits the package's configuration files, keeping their comments and the operator's other settings.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use toml_edit::{Array, DocumentMut, TableLike, Value};

use super::address::Address;
use super::bundle::unwritable;
use crate::failure::Failure;
use crate::files;
use crate::local::files::{FileError, text};

pub const ETC: &str = "/etc/raftbank";

/// A configuration file, or the package's sample if it is missing.
pub struct ConfigFile {
    pub path: PathBuf,
    document: DocumentMut,
}

impl ConfigFile {
    pub fn node(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("raftbankd.toml"), include_str!("../../../etc/raftbankd.toml"))
    }

    pub fn relay(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("relayd.toml"), include_str!("../../../etc/relayd.toml"))
    }

    pub fn gateway(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("httpd.toml"), include_str!("../../../etc/httpd.toml"))
    }

    fn read(path: PathBuf, sample: &str) -> Result<Self, Failure> {
        let text = match text(&path) {
            Err(FileError::Missing(_)) => sample.to_owned(),
            read => read.map_err(|error| invalid(error.to_string()))?,
        };
        let parsed = text.parse::<DocumentMut>();
        let document = parsed.map_err(|error| invalid(format!("{}: {}", path.display(), error.message())))?;
        Ok(Self { path, document })
    }

    pub fn get(&self, section: &str, key: &str) -> Option<&str> {
        self.document.get(section)?.get(key)?.as_str()
    }

    pub fn set(&mut self, section: &str, key: &str, value: impl Into<Value>) -> Result<(), Failure> {
        // Through the entry, because `insert` would drop the comment above the key.
        *self.section(section)?.entry(key).or_insert(toml_edit::Item::None) = toml_edit::value(value);
        Ok(())
    }

    /// Sets a node's `relay.addresses`.
    pub fn set_relays(&mut self, relays: &[Address]) -> Result<(), Failure> {
        // Its former name.
        self.section("relay")?.remove("address");
        self.set("relay", "addresses", relays.iter().map(Address::to_string).collect::<Array>())
    }

    fn section(&mut self, name: &str) -> Result<&mut dyn TableLike, Failure> {
        let section = self.document.entry(name).or_insert_with(toml_edit::table).as_table_like_mut();
        section.ok_or_else(|| invalid(format!("{}: {name} is not a table", self.path.display())))
    }

    /// Writes the file if it has changed. It keeps its owner and mode.
    pub fn write(&self) -> Result<(), Failure> {
        let edited = self.document.to_string();
        match text(&self.path) {
            Ok(found) if found == edited => Ok(()),
            Ok(_) => files::write(&self.path, &edited),
            // Whatever the umask, the service's user must be able to read it.
            Err(_) => files::write(&self.path, &edited).and_then(|()| {
                let mode = std::fs::Permissions::from_mode(0o644);
                std::fs::set_permissions(&self.path, mode).map_err(|error| unwritable(&self.path, &error))
            }),
        }
    }
}

fn invalid(message: String) -> Failure {
    Failure::usage("bad_config", message).hint("correct the file, or delete it to get the default")
}
