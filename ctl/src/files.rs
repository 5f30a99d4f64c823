//! Reads and writes keys files, checkpoints and proofs, and maps their errors to exit codes.
//!
//! An unreadable file is a usage error. A readable file that is malformed or fails verification exits with 6, so that
//! tampering is never mistaken for a mistyped path. The exception is a file that a later version may have written,
//! which exits with 2.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use atomic_write_file::AtomicWriteFile;
use raftbank_api::{FailKind, NEWER_VERSION};
use raftbank_os::file::read_prefix_from;
use raftbank_proofs::{CHECKPOINT_BYTES_MAX, Checkpoint, KEYS_BYTES_MAX, Keys, ProofError, normalize, read_limit};

use crate::failure::Failure;

/// Whether the path is `-`, which stands for standard input.
pub fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Fails if more than one path is standard input.
pub fn one_stdin<'a>(paths: impl IntoIterator<Item = &'a Path>) -> Result<(), Failure> {
    if paths.into_iter().filter(|path| is_stdin(path)).count() > 1 {
        return Err(Failure::usage("bad_argument", "only one file can be read from standard input (-)"));
    }
    Ok(())
}

/// Set in the shell, which reads its commands from standard input.
static STDIN_HAS_COMMANDS: AtomicBool = AtomicBool::new(false);

/// Forbids commands to read standard input from now on.
pub fn reserve_stdin() {
    STDIN_HAS_COMMANDS.store(true, Ordering::Relaxed);
}

/// Opens a file, or standard input for `-`.
pub fn open(path: &Path) -> Result<Box<dyn Read>, Failure> {
    if is_stdin(path) {
        if STDIN_HAS_COMMANDS.load(Ordering::Relaxed) {
            return Err(Failure::usage(
                "usage",
                "the shell reads its commands from standard input; use a file instead",
            ));
        }
        return Ok(Box::new(raftbank_os::stream::Blocking(io::stdin())));
    }
    let file = File::open(path).map_err(|error| unreadable(path, &error))?;
    Ok(Box::new(file))
}

/// Returns the failure for an unreadable file.
pub fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::usage("unreadable", format!("cannot read {}: {error}", path.display()))
}

/// Reads a text file, up to one byte more than `bytes_max` so that the caller can detect an oversized one.
pub fn text(path: &Path, bytes_max: usize) -> Result<String, Failure> {
    let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX).saturating_add(1);
    let bytes = read_prefix_from(&mut open(path)?, limit).map_err(|error| unreadable(path, &error))?;
    String::from_utf8(bytes).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        if bytes_max < error.as_bytes().len() {
            return not_valid("malformed", format!("{} is too large", path.display()));
        }
        not_valid("malformed", format!("{} is not a text file: invalid UTF-8 at byte {valid}", path.display()))
    })
}

/// Reads a receipt, proof, checkpoint, request or keys file, however an editor or a mail client has saved it.
pub fn canonical(path: &Path, bytes_max: usize) -> Result<String, Failure> {
    normalize(&raw(path, bytes_max)?, bytes_max).map_err(|error| unproven(path, &error))
}

/// The bytes of such a file, for [`normalize`].
pub fn raw(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Failure> {
    read_prefix_from(&mut open(path)?, read_limit(bytes_max)).map_err(|error| unreadable(path, &error))
}

/// Reads a keys file.
pub fn keys(path: &Path) -> Result<Keys, Failure> {
    keys_in(path, &raw(path, KEYS_BYTES_MAX)?)
}

/// Parses a keys file that was read from `path`.
pub fn keys_in(path: &Path, bytes: &[u8]) -> Result<Keys, Failure> {
    normalize(bytes, KEYS_BYTES_MAX).and_then(|text| Keys::parse(&text)).map_err(|error| {
        let failure = unproven(path, &error);
        if error.is_newer() {
            failure
        } else {
            failure.hint("get the keys file from a source you trust; bankctl keys prints it")
        }
    })
}

/// Reads a checkpoint without verifying its signatures.
pub fn checkpoint(path: &Path) -> Result<Checkpoint, Failure> {
    let text = canonical(path, CHECKPOINT_BYTES_MAX)?;
    Checkpoint::parse(&text).map_err(|error| unproven(path, &error).hint("create one with bankctl checkpoint"))
}

/// Refuses an output file that is also an input of another kind, which it would destroy. Neither has to exist yet.
pub fn check_distinct(out: Option<&Path>, flag: &str, input: Option<&Path>) -> Result<(), Failure> {
    let resolved = |path: &Path| {
        let absolute = std::path::absolute(path).ok()?;
        path.canonicalize().ok().or_else(|| Some(absolute.parent()?.canonicalize().ok()?.join(absolute.file_name()?)))
    };
    match out.and_then(resolved).filter(|out| Some(out) == input.and_then(resolved).as_ref()) {
        Some(out) => {
            let message = format!("the output would overwrite {}, the file of {flag}", out.display());
            Err(Failure::usage("bad_argument", message).hint("write to another file"))
        }
        None => Ok(()),
    }
}

/// Creates or overwrites a file, atomically where possible, so that a full disk leaves the old one intact.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let in_place = || File::create(path)?.write_all(text.as_bytes());
    let atomically = || {
        // Fails if the file is read-only, which a rename would not respect.
        File::options().append(true).open(path)?;
        let mut file = AtomicWriteFile::open(path)?;
        file.write_all(text.as_bytes())?;
        file.commit()
    };
    // Links, devices such as /dev/stdout, mounted files and files in read-only directories can only be written in
    // place.
    let is_plain_file = path.symlink_metadata().is_ok_and(|found| found.is_file());
    let written = match is_plain_file.then(atomically) {
        Some(Err(error)) if error.kind() == io::ErrorKind::StorageFull => Err(error),
        Some(Ok(())) => Ok(()),
        _ => in_place(),
    };
    written.map_err(|error| Failure::usage("unwritable", format!("cannot write {}: {error}", path.display())))
}

/// Returns the failure for a file that is malformed or fails verification.
pub fn unproven(path: &Path, error: &ProofError) -> Failure {
    let name = if is_stdin(path) { "standard input".into() } else { path.display().to_string() };
    let message = format!("{name}: {error}");
    if error.is_newer() {
        return newer(message);
    }
    let failure = not_valid(error.code(), message);
    if !error.needs_other_keys() {
        return failure;
    }
    failure.hint(
        "get the keys with their history: bankctl keys --history, or /keys.txt of a gateway. A proof from before a \
         restore or --refound needs the keys file of that time",
    )
}

/// Exit code 2: this build cannot judge the file.
pub fn newer(message: String) -> Failure {
    Failure::usage(NEWER_VERSION, message).hint("nothing was verified; retry with the latest bankctl")
}

/// Exit code 6.
pub fn not_valid(code: &str, message: impl Into<String>) -> Failure {
    Failure::new(FailKind::Corruption, code, message)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{keys, one_stdin, text};

    #[test]
    fn missing_file_exits_with_2_and_malformed_file_with_6() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("keys.txt");
        assert_eq!(keys(&path).expect_err("missing").exit_code(), 2);
        assert_eq!(keys(dir.path()).expect_err("a directory").exit_code(), 2);
        for bytes in [&b"what"[..], b"", b"\xff\n", &[b'#'; 100_000]] {
            std::fs::write(&path, bytes).expect("written");
            assert_eq!(keys(&path).expect_err("no keys").exit_code(), 6);
        }
    }

    #[test]
    fn error_does_not_repeat_a_long_line() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("keys.txt");
        for start in ["", "change ", "a+b+"] {
            std::fs::write(&path, start.to_owned() + &"ä".repeat(1_500_000)).expect("written");
            let message = keys(&path).expect_err("no keys").message;
            assert!(message.len() < 1_000, "{} bytes", message.len());
            assert!(message.contains("base64"), "{} bytes", message.len());
        }
    }

    #[test]
    fn text_reads_one_byte_past_the_limit() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("long");
        std::fs::write(&path, [b'a'; 100]).expect("written");
        assert_eq!(text(&path, 10).expect("a text").len(), 11);
        // The limit falls in the middle of a character.
        std::fs::write(&path, "é".repeat(50)).expect("written");
        assert_eq!(text(&path, 10).expect_err("too long").exit_code(), 6);
    }

    #[test]
    fn only_one_file_may_be_standard_input() {
        assert!(one_stdin([Path::new("-"), Path::new("a")]).is_ok());
        assert_eq!(one_stdin([Path::new("-"), Path::new("-")]).expect_err("twice").exit_code(), 2);
    }
}
