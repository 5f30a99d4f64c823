//! Edits the package's configuration files, keeping their comments and the operator's other settings.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use raftbank_api::relay_list::SEEDS_EXTENSION;
use raftbank_os::write::{Owner, replace_private};
use toml_edit::{Array, DocumentMut, TableLike, Value};

use super::address::Address;
use super::bundle::unwritable;
use crate::failure::Failure;
use crate::files;
use crate::local::files::{FileError, NodeFile, parse_node, text};

const SEEDS_HEADER: &str = "# Written by bankctl: the relay.addresses that the cluster's relay list supersedes.\n";

/// A configuration file, or the package's sample if it is missing.
pub struct ConfigFile {
    pub path: PathBuf,
    document: DocumentMut,
    /// The new content of the seeds file beside it.
    seeds: Option<String>,
}

impl ConfigFile {
    pub fn node(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("raftbankd.toml"), include_str!("../../../../../etc/raftbankd.toml"))
    }

    pub fn relay(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("relayd.toml"), include_str!("../../../../../etc/relayd.toml"))
    }

    pub fn gateway(etc: &Path) -> Result<Self, Failure> {
        Self::read(etc.join("httpd.toml"), include_str!("../../../../../etc/httpd.toml"))
    }

    fn read(path: PathBuf, sample: &str) -> Result<Self, Failure> {
        let text = match text(&path) {
            Err(FileError::Missing(_)) => sample.to_owned(),
            read => read.map_err(|error| invalid(error.to_string()))?,
        };
        let parsed = text.parse::<DocumentMut>();
        let document = parsed.map_err(|error| invalid(format!("{}: {}", path.display(), error.message())))?;
        Ok(Self { path, document, seeds: None })
    }

    /// What a node makes of this file, with these overrides of its unit.
    pub fn settings(&self, environment: &[(String, String)]) -> Result<NodeFile, Failure> {
        parse_node(&self.path, &self.document.to_string(), environment).map_err(|error| invalid(error.to_string()))
    }

    pub fn get(&self, section: &str, key: &str) -> Option<&str> {
        self.document.get(section)?.get(key)?.as_str()
    }

    pub fn set(&mut self, section: &str, key: &str, value: impl Into<Value>) -> Result<(), Failure> {
        // Through the entry, because `insert` would drop the comment above the key.
        *self.section(section)?.entry(key).or_insert(toml_edit::Item::None) = toml_edit::value(value);
        Ok(())
    }

    /// Sets a node's `relay.addresses` to seeds, which it dials only until the cluster has left their relays.
    pub fn set_relays(&mut self, relays: &[Address]) -> Result<(), Failure> {
        self.set_relays_pinning(relays, &[])
    }

    /// The `relay.addresses` that an operator wrote, or `None` if there is no record of the others.
    pub fn pinned_relays(&self) -> Result<Option<Vec<Address>>, Failure> {
        let seeds = match text(&self.path.with_extension(SEEDS_EXTENSION)) {
            Err(FileError::Missing(_)) => return Ok(None),
            read => read.map_err(|error| invalid(error.to_string()))?,
        };
        let configured = self.settings(&[])?.relay.addresses.into_iter();
        let pinned = configured.filter(|address| seeds.lines().all(|seed| seed.trim() != address));
        Ok(Some(pinned.filter_map(|address| address.parse().ok()).collect()))
    }

    /// Like [`ConfigFile::set_relays`], but the node always dials those of them that are `pinned`.
    pub fn set_relays_pinning(&mut self, relays: &[Address], pinned: &[Address]) -> Result<(), Failure> {
        let seeds = relays.iter().filter(|relay| !pinned.contains(relay));
        self.seeds = Some(seeds.fold(SEEDS_HEADER.to_owned(), |text, seed| format!("{text}{seed}\n")));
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
        if let Some(seeds) = &self.seeds {
            write_if_changed(&self.path.with_extension(SEEDS_EXTENSION), seeds)?;
        }
        write_if_changed(&self.path, &self.document.to_string())
    }
}

/// Writes a file that is root's until `systemd-tmpfiles` has set its owner.
pub fn write_secret(path: &Path, content: &str) -> Result<(), Failure> {
    // Running instances share some of these files, and could not read a new one until it has its owner.
    if text(path).is_ok_and(|found| found == content) {
        return Ok(());
    }
    replace_private(path, content.as_bytes(), Owner::Writer).map_err(|error| unwritable(path, &error))
}

fn write_if_changed(path: &Path, edited: &str) -> Result<(), Failure> {
    match text(path) {
        Ok(found) if found == edited => Ok(()),
        Ok(_) => files::write(path, edited),
        // Whatever the umask, the service's user must be able to read it.
        Err(_) => files::write(path, edited).and_then(|()| {
            let mode = std::fs::Permissions::from_mode(0o644);
            std::fs::set_permissions(path, mode).map_err(|error| unwritable(path, &error))
        }),
    }
}

fn invalid(message: String) -> Failure {
    Failure::usage("bad_config", message).hint("correct the file, or delete it to get the default")
}
