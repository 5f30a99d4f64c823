//! The corruption flag. A node that has stopped with exit code 6 leaves it in its data directory, and does not start
//! again until an operator has intervened.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use raftbank_api::stored_flags::{CorruptionCause, is_failed_index_write};
use raftbank_os::file::{read_prefix_from, sync_dir};
use raftbank_service::Failure;

const FILE_NAME: &str = "corrupt";
/// A longer reason is truncated.
const REASON_BYTES_MAX: u64 = 4096;

/// Fails with the recorded reason if the flag is set.
pub fn check(data_dir: &Path) -> Result<(), Failure> {
    match read(data_dir)? {
        None => Ok(()),
        Some(reason) => Err(Failure::Corrupt(explain(&reason, data_dir))),
    }
}

/// Says what the flag means, and how to resolve it.
fn explain(reason: &str, data_dir: &Path) -> String {
    let dir = data_dir.display();
    if is_failed_index_write(reason) {
        return format!(
            "release 0.3.0 flagged this node as corrupt because it could not write the index, probably on a full \
             disk. The log should be intact: free space, run `raftbankd --verify {dir}`, and if that passes, delete {} \
             and start the node (migration.md, Flagged as corrupt after a full disk)",
            file(data_dir).display(),
        );
    }
    match CorruptionCause::of(reason) {
        CorruptionCause::DamagedRange => {
            // The rest of the reason is the old release's advice, which would discard the data directory.
            let damage = reason.split("; ").next().unwrap_or_default();
            format!(
                "a previous run of this node stopped on damage to its old history. Run `raftbankd --repair` with this \
                 node's configuration, which rewrites that history from the index, and start the node again. The \
                 damage: {damage}"
            )
        }
        CorruptionCause::BeyondRepair => {
            format!("a previous run of this node stopped, and the cause is unresolved: {reason}")
        }
        _ => format!(
            "a previous run of this node stopped on corruption, which is still unresolved: {reason} Compare with \
             the other nodes first (`bankctl verify` on each, `raftbankd --verify {dir}` here). If this node is the \
             corrupt one, add it again with `bankctl cluster add` on another member; `bankctl cluster install --rebuild` \
             then sets {dir} aside. If it is the only member, run `bankctl cluster recover --from-backup`."
        ),
    }
}

/// Removes the flag durably.
pub fn clear(data_dir: &Path) -> std::io::Result<()> {
    std::fs::remove_file(file(data_dir))?;
    sync_dir(data_dir)
}

/// Returns the recorded reason if the flag is set.
pub fn read(data_dir: &Path) -> Result<Option<String>, Failure> {
    let path = file(data_dir);
    let opened = match File::open(&path) {
        Ok(opened) => opened,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => {
            let failure = Failure::io(format!("cannot read {}", path.display()))(error);
            return Err(failure.at("node.data_dir", data_dir));
        }
    };
    let bytes = read_prefix_from(&mut &opened, REASON_BYTES_MAX)
        .map_err(Failure::io(format!("cannot read {}", path.display())))?;
    let reason = String::from_utf8_lossy(&bytes).trim().to_owned();
    // The disk may have been full when the flag was written.
    Ok(Some(if reason.is_empty() { "(the reason could not be recorded)".to_owned() } else { reason }))
}

/// Sets the flag durably. The first reason is kept, because later ones may be its consequences.
pub fn write(data_dir: &Path, reason: &str) -> std::io::Result<()> {
    let mut text = reason.trim().to_owned();
    if !text.ends_with('.') {
        text.push('.');
    }
    text.push('\n');
    match File::create_new(file(data_dir)) {
        Ok(mut created) => {
            created.write_all(text.as_bytes())?;
            created.sync_all()?;
            sync_dir(data_dir)
        }
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}

fn file(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE_NAME)
}

#[cfg(test)]
mod tests {
    use super::{check, read, write};

    #[test]
    fn flag_keeps_the_first_reason_and_names_the_remedy() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        check(dir.path()).expect("no flag yet");
        write(dir.path(), "block 7 is not what this node computed").expect("written");
        write(dir.path(), "something later").expect("kept");
        let failure = check(dir.path()).expect_err("flagged");
        assert_eq!(failure.exit_code(), 6);
        let text = failure.to_string();
        assert!(text.contains("block 7 is not what this node computed."), "{text}");
        assert!(text.contains("bankctl cluster add"), "{text}");
        assert!(text.contains("--from-backup"), "{text}");
        assert!(!text.contains("something later"), "{text}");
        assert!(read(dir.path()).expect("readable").is_some());
    }

    #[test]
    fn flag_caused_by_a_full_disk_does_not_advise_discarding_data() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let reason = "corruption: the committed records up to record 9 do not form a valid chain: /d/index/0-1 is \
                      corrupt: LsmTreeError: Io(Custom { kind: StorageFull, … }); move the directory aside";
        write(dir.path(), reason).expect("written");
        let text = check(dir.path()).expect_err("flagged").to_string();
        assert!(text.contains("--verify"), "{text}");
        assert!(text.contains("/corrupt and start"), "{text}");
        assert!(!text.contains("aside"), "{text}");
    }

    #[test]
    fn missing_directory_has_no_flag() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        check(&dir.path().join("missing")).expect("no flag");
    }
}
