//! Keeps the generated parts of the manual current. Only tests use this module.

use std::path::Path;
use std::{env, fs, io};

/// The end of the line that separates a page's hand-written part from its generated part.
const MARKER: &str = "Do not edit below this line. -->\n";

/// Checks that `file` holds `expected`. With `RAFTBANK_REGENERATE=1`, rewrites the file instead.
pub fn check_file(file: &Path, expected: &str) -> io::Result<()> {
    if env::var_os("RAFTBANK_REGENERATE").is_some_and(|value| value == "1") {
        return fs::write(file, expected);
    }
    if fs::read_to_string(file)? != expected {
        let remedy = "RAFTBANK_REGENERATE=1 cargo test --workspace reference";
        return Err(io::Error::other(format!("{} is out of date; run: {remedy}", file.display())));
    }
    Ok(())
}

/// Like [`check_file`], but only for the part of `page` below its marker line.
pub fn check_page(page: &Path, expected: &str) -> io::Result<()> {
    let text = fs::read_to_string(page)?;
    let Some((by_hand, _)) = text.split_once(MARKER) else {
        return Err(io::Error::other(format!("{} has lost its marker line", page.display())));
    };
    check_file(page, &format!("{by_hand}{MARKER}{expected}"))
}
