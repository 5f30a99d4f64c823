//! The names of increments, and listing the directories that hold them.

use std::fs;
use std::path::Path;

use crate::error::Error;

pub(crate) fn increment_name(number: usize) -> String {
    format!("{number:06}")
}

/// The names in a directory, sorted.
pub(crate) fn list(dir: &Path) -> Result<Vec<String>, Error> {
    let names = fs::read_dir(dir)
        .and_then(|entries| entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect());
    let mut names: Vec<String> = names.map_err(Error::io("read", dir))?;
    names.sort();
    Ok(names)
}

/// The numbers of the increments in a directory, in order.
pub(crate) fn increment_numbers(dir: &Path) -> Result<Vec<usize>, Error> {
    let number = |name: &String| name.parse().ok().filter(|number| *number > 0 && increment_name(*number) == *name);
    let mut numbers: Vec<usize> = list(dir)?.iter().filter_map(number).collect();
    numbers.sort_unstable();
    Ok(numbers)
}
