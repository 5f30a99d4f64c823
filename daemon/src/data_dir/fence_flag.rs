//! The file that keeps a copy of a member out of the cluster across restarts: one line, `CAUSE: EVIDENCE`.

use std::io::ErrorKind;
use std::path::Path;

use raftbank_api::fencing::FenceCause;
use raftbank_api::printable;
use raftbank_node::Fence;
use raftbank_os::file::read_prefix;
use raftbank_service::Failure;

const FILE_NAME: &str = "fenced";
/// A longer line is truncated.
const BYTES_MAX: usize = 1_000;

/// Returns the stored fence. The file counts whatever it contains.
pub fn read(data_dir: &Path) -> Result<Option<Fence>, Failure> {
    let path = data_dir.join(FILE_NAME);
    let bytes = match read_prefix(&path, BYTES_MAX as u64) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::io(format!("cannot read {}", path.display()))(error)),
    };
    let text = String::from_utf8_lossy(&bytes);
    let (code, evidence) = text.trim().split_once(": ").unwrap_or(("", "its data directory has the file `fenced`"));
    let cause = FenceCause::from_code(code).unwrap_or(FenceCause::OldCopy);
    Ok(Some(Fence { cause, evidence: printable(evidence, BYTES_MAX) }))
}

/// Stores a fence durably.
pub fn write(data_dir: &Path, fence: &Fence) -> Result<(), Failure> {
    super::write_new(data_dir, FILE_NAME, format!("{}: {}\n", fence.cause.code(), fence.evidence).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::{FILE_NAME, Fence, FenceCause, read, write};

    #[test]
    fn fence_is_read_back_and_survives_damage() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        assert_eq!(read(dir.path()).expect("readable"), None);
        let fence = Fence { cause: FenceCause::Duplicate, evidence: "n3 was already running at ::1".to_owned() };
        write(dir.path(), &fence).expect("written");
        assert_eq!(read(dir.path()).expect("readable"), Some(fence));
        for damaged in [&b""[..], b"\xff: \0"] {
            std::fs::write(dir.path().join(FILE_NAME), damaged).expect("written");
            assert!(read(dir.path()).expect("readable").is_some());
        }
    }
}
