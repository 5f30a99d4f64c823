//! A witness's state file: its private key, and the latest checkpoint that it has cosigned. Its own signature covers
//! that checkpoint, so a substituted one is detected.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use raftbank_os::write::{self, Owner};
use raftbank_proofs::{Checkpoint, KeyKind, SignerKey};
use rand::TryRng;
use rand::rngs::SysRng;
use rustix::fs::{FlockOperation, flock};

use crate::failure::Failure;
use crate::files;
use crate::output::note;

const FIRST_LINE: &str = "raftbank witness v1\n";
/// The largest state file.
const BYTES_MAX: usize = 64 << 10;
const MODE: u32 = 0o600;

/// The contents of the state file.
#[derive(Debug)]
pub(super) struct WitnessState {
    path: PathBuf,
    pub key: SignerKey,
    /// The latest cosigned checkpoint, with all its signatures as evidence against a later fork.
    pub newest: Option<Checkpoint>,
}

impl WitnessState {
    /// Reads the state file, or creates one with a new key. The returned file holds a lock, because two witnesses with
    /// one state could sign conflicting checkpoints.
    pub fn open(path: &Path, name: Option<&str>) -> Result<(File, Self), Failure> {
        let lock = lock(path)?;
        let metadata = match fs::metadata(path) {
            Ok(metadata) => metadata,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok((lock, Self::create(path, name)?)),
            Err(error) => return Err(files::unreadable(path, &error)),
        };
        let state = Self::parse(path, &files::text(path, BYTES_MAX)?).ok_or_else(|| altered(path))?;
        let mode = metadata.permissions().mode() & 0o777;
        if mode & !MODE != 0 {
            fs::set_permissions(path, fs::Permissions::from_mode(MODE)).map_err(|error| unwritable(path, &error))?;
            note(&format!("{} contains a private key; changed its mode from {mode:03o} to 600", path.display()));
        }
        let verifier = state.key.verifier();
        let named = verifier.name();
        let other = name.filter(|name| *name != verifier.name());
        if let Some(other) = other {
            let message = format!("the witness in {} is named {named}, not {other}", path.display());
            return Err(Failure::usage("bad_name", message).hint("omit --name, or use another state file"));
        }
        Ok((lock, state))
    }

    fn parse(path: &Path, text: &str) -> Option<Self> {
        let rest = text.strip_prefix(FIRST_LINE)?;
        let (secret, rest) = rest.split_at(rest.find('\n')? + 1);
        let key = SignerKey::parse(secret).ok().filter(|key| key.verifier().kind() == KeyKind::Witness)?;
        let newest = match rest.strip_prefix('\n') {
            Some(note) => Some(Checkpoint::parse(note).ok()?),
            None if rest.is_empty() => None,
            None => return None,
        };
        let state = Self { path: path.to_owned(), key, newest };
        state.newest.as_ref().is_none_or(|newest| state.has_signed(newest)).then_some(state)
    }

    fn has_signed(&self, checkpoint: &Checkpoint) -> bool {
        let key = self.key.verifier();
        let mut own = checkpoint.signatures.iter().filter(|line| line.name == key.name() && line.id == key.id());
        own.next().is_some_and(|line| key.verify(&checkpoint.head.text(), &line.signature))
    }

    fn create(path: &Path, name: Option<&str>) -> Result<Self, Failure> {
        let mut seed = [0; 32];
        SysRng
            .try_fill_bytes(&mut seed)
            .map_err(|error| Failure::internal(format!("cannot read the system's random number generator: {error}")))?;
        // Witnesses in one keys file need distinct names.
        let name = name.map_or_else(|| format!("witness-{:08x}", rand::random::<u32>()), str::to_owned);
        let key = SignerKey::new(&name, KeyKind::Witness, &seed)
            .map_err(|error| Failure::usage("bad_name", error.to_string()))?;
        let state = Self { path: path.to_owned(), key, newest: None };
        state.save()?;
        note(&format!("created {} with a new key for the witness {name}", path.display()));
        Ok(state)
    }

    /// Stores a checkpoint durably.
    pub fn remember(&mut self, cosigned: Checkpoint) -> Result<(), Failure> {
        self.newest = Some(cosigned);
        self.save()
    }

    fn save(&self) -> Result<(), Failure> {
        let newest = self.newest.as_ref().map_or(String::new(), |newest| format!("\n{newest}"));
        replace(&self.path, format!("{FIRST_LINE}{}{newest}", self.key.secret()).as_bytes(), MODE)
    }
}

/// A witness that has lost its last checkpoint must not continue under the same key.
fn altered(path: &Path) -> Failure {
    let message = format!("{} is not a witness state file, or has been modified", path.display());
    files::not_valid("bad_state", message).hint(
        "do not restore an older copy; start with a new state file and send its --print-key to everyone who \
         keeps a keys file",
    )
}

fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::usage("unwritable", format!("cannot write {}: {error}", path.display()))
}

fn lock(state: &Path) -> Result<File, Failure> {
    let mut path = state.as_os_str().to_owned();
    path.push(".lock");
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .mode(MODE)
        .open(&path)
        .map_err(|error| unwritable(Path::new(&path), &error))?;
    flock(&file, FlockOperation::NonBlockingLockExclusive)
        .map_err(|_| Failure::usage("in_use", format!("{} is in use by another witness", state.display())))?;
    Ok(file)
}

/// Replaces a file atomically and durably.
pub(super) fn replace(path: &Path, content: &[u8], mode: u32) -> Result<(), Failure> {
    write::replace(path, content, Some(mode), Owner::Writer).map_err(|error| unwritable(path, &error))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::path::Path;

    use raftbank_ledger::Hash;
    use raftbank_proofs::{Checkpoint, Head};

    use super::WitnessState;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).expect("the file").permissions().mode() & 0o777
    }

    fn open(path: &Path) -> Result<WitnessState, crate::failure::Failure> {
        let opened = WitnessState::open(path, None).map(|(_, state)| state);
        // A process that another test has just forked may still hold the lock, so the next call gets a new file.
        fs::remove_file(format!("{}.lock", path.display())).expect("the lock file");
        opened
    }

    #[test]
    fn state_persists_and_tampering_is_detected() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("state");
        let (_, mut created) = WitnessState::open(&path, Some("witness.example/w1")).expect("a new one");
        assert_eq!(mode(&path), 0o600);
        assert_eq!(open(&path).expect("the same").newest, None);
        let mut checkpoint = Checkpoint::new(Head { cluster_id: Hash([1; 32]), size: 3, root: Hash([2; 32]) });
        checkpoint.sign(&created.key, 7);
        created.remember(checkpoint).expect("written");
        let again = open(&path).expect("the same");
        assert_eq!((again.key.secret(), &again.newest), (created.key.secret(), &created.newest));
        let text = fs::read(&path).expect("the file");
        for bit in 0..text.len() * 8 {
            let mut bad = text.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            fs::write(&path, &bad).expect("written");
            assert_eq!(open(&path).expect_err("altered").exit_code(), 6, "bit {bit}");
        }
        // A checkpoint without the witness's own signature is rejected.
        created
            .remember(Checkpoint::new(Head { cluster_id: Hash([1; 32]), size: 3, root: Hash([2; 32]) }))
            .expect("written");
        assert_eq!(open(&path).expect_err("not signed").code, "bad_state");
    }

    #[test]
    fn state_file_is_private() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("state");
        open(&path).expect("a new one");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("widened");
        open(&path).expect("the same");
        assert_eq!(mode(&path), 0o600);
    }

    #[test]
    fn witness_keeps_its_name() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("state");
        WitnessState::open(&path, Some("w1")).expect("a new one");
        WitnessState::open(&path, Some("w1")).expect("the same");
        assert_eq!(WitnessState::open(&path, Some("w2")).expect_err("another name").exit_code(), 2);
        assert_eq!(WitnessState::open(&dir.path().join("new"), Some("w 1")).expect_err("no name").exit_code(), 2);
    }

    #[test]
    fn state_file_is_locked_against_a_second_witness() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("state");
        let first = WitnessState::open(&path, None).expect("free");
        assert_eq!(open(&path).expect_err("taken").code, "in_use");
        drop(first);
        open(&path).expect("free again");
    }
}
