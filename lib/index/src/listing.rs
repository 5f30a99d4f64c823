//! Lists a directory of the index.

use std::fs;
use std::path::{Path, PathBuf};

use crate::Error;

pub(crate) fn list(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let paths = fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    paths.map_err(Error::io("listing", dir))
}
