//! The file that keeps a fork reported across restarts: one line with the height of the last common block, followed by
//! the names of the members on the other side.

use std::io::ErrorKind;
use std::path::Path;

use raftbank_ledger::NodeName;
use raftbank_node::Fork;
use raftbank_os::file::read_prefix;
use raftbank_service::Failure;

const FILE_NAME: &str = "forked";
/// The rest of a longer file is ignored.
const BYTES_MAX: u64 = 4_096;

/// Returns the stored fork. Even a damaged file means that there is a fork, whose details are then unknown.
pub fn read(data_dir: &Path) -> Result<Option<Fork>, Failure> {
    let path = data_dir.join(FILE_NAME);
    let bytes = match read_prefix(&path, BYTES_MAX) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::io(format!("cannot read {}", path.display()))(error)),
    };
    Ok(Some(parse(&String::from_utf8_lossy(&bytes)).unwrap_or_default()))
}

fn parse(text: &str) -> Option<Fork> {
    let (height, names) = text.trim_start_matches('\u{feff}').trim().split_once(' ')?;
    let name = |word: &str| Some(NodeName::parse(word).ok()?.to_string());
    let others = names.split_whitespace().map(name).collect::<Option<_>>()?;
    Some(Fork { last_common: Some(height.parse().ok()?), others })
}

/// Stores a fork durably.
pub fn write(data_dir: &Path, fork: &Fork) -> Result<(), Failure> {
    let height = fork.last_common.map(|height| height.to_string());
    let words: Vec<_> = height.iter().chain(&fork.others).map(String::as_str).collect();
    super::write_new(data_dir, FILE_NAME, format!("{}\n", words.join(" ")).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::{FILE_NAME, Fork, read, write};

    #[test]
    fn fork_is_read_back_and_survives_damage() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        assert_eq!(read(dir.path()).expect("readable"), None);
        let fork = Fork { last_common: Some(120), others: ["n1".to_owned(), "n4".to_owned()].into() };
        write(dir.path(), &fork).expect("written");
        assert_eq!(std::fs::read_to_string(dir.path().join(FILE_NAME)).expect("readable"), "120 n1 n4\n");
        assert_eq!(read(dir.path()).expect("readable"), Some(fork));
        for damaged in [&b""[..], b"\xff \0", b"120 \x1b[2J"] {
            std::fs::write(dir.path().join(FILE_NAME), damaged).expect("written");
            assert_eq!(read(dir.path()).expect("readable"), Some(Fork::default()));
        }
    }
}
