//! Backups of a small chain: increments, interruptions, corruption and forgery.
#![allow(clippy::unwrap_used)]

mod damage;
mod sets;

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use raftbank_ledger::{Account, Amount, Block, Genesis, Hash, NodeName, Operation, Request, RequestId, State};
use raftbank_proofs::{Checkpoint, Head, KeyKind, Keys, SignerKey, node_key_name};
use tempfile::TempDir;

use crate::manifest::{FileEntry, MANIFEST};
use crate::{Backup, End, Error, Manifest, Mark, Survey, Writer};

/// About four blocks.
const CHUNK_BYTES: usize = 1_000;

struct Ledger {
    state: State,
    blocks: Vec<Block>,
    key: SignerKey,
}

impl Ledger {
    fn new(salt: &str) -> Self {
        let public = Hash(SignerKey::new("n", KeyKind::Node, &[1; 32]).unwrap().verifier().public());
        let text = format!(
            "name = 't'\nsalt = '{salt}'\ndifficulty = 0\ntime_ms = 1\nmembers.n1 = '{public}'\naccounts = [{{name = 'a'}}]"
        );
        let block = toml::from_str::<Genesis>(&text).unwrap().block().unwrap();
        let name = node_key_name(&block.hash(), &NodeName::parse("n1").unwrap());
        let key = SignerKey::new(&name, KeyKind::Node, &[1; 32]).unwrap();
        Self { state: State::new(&block).unwrap().0, blocks: vec![block], key }
    }

    fn grow(&mut self, blocks: usize, memo: &str) -> &mut Self {
        for _ in 0..blocks {
            let account = Account::parse("a").unwrap();
            let amount = Amount::new(1).unwrap().into();
            let id = RequestId::parse(&format!("r{}", self.blocks.len())).unwrap();
            let request = Request::new(id, Operation::Credit { account, amount, memo: memo.to_owned() }).unwrap();
            let executed = self.state.execute([request], self.blocks.len() as u64);
            let header = executed.seal(&self.state, 1, NodeName::parse("n1").unwrap());
            self.blocks.push(executed.block(header.clone()));
            self.state.commit(executed, &header).unwrap();
        }
        self
    }

    fn keys(&self) -> Keys {
        Keys::new(vec![self.key.verifier().clone()]).unwrap()
    }

    fn checkpoint(&self) -> Checkpoint {
        let cluster_id = self.state.cluster_id();
        let log = self.state.log();
        let mut checkpoint = Checkpoint::new(Head { cluster_id, size: log.size(), root: log.root() });
        checkpoint.sign(&self.key, 0);
        checkpoint
    }

    /// Writes the missing blocks, and returns how many there were.
    fn write(&self, dir: &Path) -> Result<(Writer, usize), Error> {
        self.fill(Writer::open(dir, self.state.cluster_id(), CHUNK_BYTES)?)
    }

    fn fill(&self, mut writer: Writer) -> Result<(Writer, usize), Error> {
        writer.resume(Some(self.state.tip().height), |_| ())?;
        let missing = &self.blocks[writer.tip().map_or(0, |tip| tip.height as usize + 1)..];
        for block in missing {
            writer.push(block)?;
        }
        Ok((writer, missing.len()))
    }

    /// Begins a new backup at this time, and returns its directory.
    fn start(&self, dir: &Path, now_ms: u64) -> PathBuf {
        let writer = Writer::fresh(dir, self.state.cluster_id(), CHUNK_BYTES, now_ms, now_ms << 16).unwrap();
        let increment = self.fill(writer).unwrap().0.finish(&self.keys(), Some(&self.checkpoint()), false, now_ms);
        increment.unwrap().dir.parent().unwrap().to_owned()
    }

    fn back_up(&self, dir: &Path) -> Result<usize, Error> {
        let (writer, written) = self.write(dir)?;
        let keys = writer.first_keys()?;
        writer.finish(&keys, Some(&self.checkpoint()), false, 7).map(|_| written)
    }
}

fn read(dir: &Path, keys: Option<&Keys>) -> Result<(Vec<Block>, Survey), Error> {
    let mut blocks = Vec::new();
    let survey = Backup::open(dir)?.verify(keys, |_| ())?;
    survey.read(0, |block, bytes| {
        assert_eq!(block.encode(), bytes);
        blocks.push(block);
        Ok::<_, Error>(())
    })?;
    Ok((blocks, survey))
}

fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let list = |dir: &Path| fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    let mut paths: Vec<PathBuf> = list(dir).iter().flat_map(|increment| list(increment)).collect();
    paths.sort();
    paths.into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn corrupt_path(error: Error) -> PathBuf {
    let Error::Corrupt { path, .. } = error else { panic!("not corruption: {error}") };
    path
}

fn refusal<T>(result: Result<T, Error>) -> &'static str {
    let Err(Error::Refused { code, .. }) = result else { panic!("not refused") };
    code
}

fn two_increments() -> (TempDir, Ledger) {
    let dir = TempDir::new().unwrap();
    let mut ledger = Ledger::new("s");
    ledger.grow(9, "").back_up(dir.path()).unwrap();
    ledger.grow(6, "").back_up(dir.path()).unwrap();
    (dir, ledger)
}

#[test]
fn increment_adds_only_new_blocks_and_changes_no_file() {
    let (dir, mut ledger) = two_increments();
    let before = files(dir.path());
    assert_eq!(ledger.grow(3, "").back_up(dir.path()).unwrap(), 3);
    assert!(files(dir.path()).starts_with(&before));
    let (blocks, verified) = read(dir.path(), Some(&ledger.keys())).unwrap();
    assert_eq!((blocks, verified.signed), (ledger.blocks, Some(Mark { height: 18, time_ms: 18 })));
}

#[test]
fn errors_name_the_changed_truncated_extended_or_missing_file() {
    let (dir, _) = two_increments();
    for (path, content) in files(dir.path()) {
        let flipped = (0..content.len()).step_by(23).map(|at| {
            let mut content = content.clone();
            content[at] ^= 1;
            content
        });
        let resized = [Vec::new(), content[..content.len() - 1].to_vec(), [&content[..], b"\n"].concat()];
        for corrupt in flipped.chain(resized) {
            fs::write(&path, corrupt).unwrap();
            assert_eq!(corrupt_path(read(dir.path(), None).unwrap_err()), path);
        }
        fs::remove_file(&path).unwrap();
        assert_eq!(corrupt_path(read(dir.path(), None).unwrap_err()), path);
        fs::write(&path, content).unwrap();
    }
    fs::remove_dir_all(dir.path().join("000001")).unwrap();
    assert_eq!(corrupt_path(read(dir.path(), None).unwrap_err()), dir.path().join("000001").join(MANIFEST));
}

#[test]
fn interrupted_run_keeps_intact_chunks_and_earlier_increments() {
    let (dir, mut ledger) = two_increments();
    let partial = dir.path().join("partial");
    drop(ledger.grow(30, "").write(dir.path()).unwrap());
    assert_eq!(read(dir.path(), None).unwrap().0, ledger.blocks[..16]);

    let chunks: Vec<_> = files(dir.path()).into_iter().filter(|(path, _)| path.starts_with(&partial)).collect();
    let (path, content) = &chunks[2];
    fs::write(path, &content[..content.len() - 1]).unwrap();
    fs::write(partial.join("writing"), "half a chunk").unwrap();
    let first_lost = crate::chunk::span(path.file_name().unwrap().to_str().unwrap()).unwrap().into_inner().0;
    assert_eq!(ledger.back_up(dir.path()).unwrap(), 46 - first_lost as usize);
    assert_eq!(read(dir.path(), None).unwrap().0, ledger.blocks);
    assert!(!partial.exists());
    assert!(!dir.path().join("000003/writing").exists());
}

#[test]
fn foreign_and_busy_directories_are_refused() {
    let (dir, ledger) = two_increments();
    assert_eq!(refusal(Ledger::new("other").back_up(dir.path())), "other_cluster");
    assert_eq!(refusal(ledger.back_up(&dir.path().join("000001"))), "not_a_backup");
    assert_eq!(refusal(Backup::open(&dir.path().join("000001"))), "no_backup");
    let running = ledger.write(dir.path()).unwrap();
    assert_eq!(refusal(ledger.back_up(dir.path())), "backup_running");
    drop(running);
    let theirs = dir.path().join("partial/notes.txt");
    fs::create_dir(dir.path().join("partial")).unwrap();
    fs::write(&theirs, "").unwrap();
    assert_eq!((refusal(ledger.back_up(dir.path())), theirs.exists()), ("not_a_backup", true));
}

#[test]
fn rewritten_chain_does_not_continue_a_backup() {
    let (dir, _) = two_increments();
    let result = Ledger::new("s").grow(20, "rewritten").back_up(dir.path());
    assert!(matches!(result, Err(Error::Diverged(_))), "{result:?}");
}

#[test]
fn forged_blocks_with_matching_checksums_fail_at_the_signature() {
    let dir = TempDir::new().unwrap();
    let mut honest = Ledger::new("s");
    let mut forged = Ledger::new("s");
    let (writer, _) = forged.grow(5, "forged").write(dir.path()).unwrap();
    writer.finish(&honest.keys(), Some(&honest.grow(5, "").checkpoint()), false, 7).unwrap();
    assert!(corrupt_path(read(dir.path(), None).unwrap_err()).ends_with("checkpoint.txt"));

    // The forger's own key, in a keys file that names the right cluster.
    let dir = TempDir::new().unwrap();
    forged.key = SignerKey::new(honest.key.verifier().name(), KeyKind::Node, &[2; 32]).unwrap();
    forged.write(dir.path()).unwrap().0.finish(&forged.keys(), Some(&forged.checkpoint()), false, 7).unwrap();
    assert!(corrupt_path(read(dir.path(), None).unwrap_err()).ends_with("keys.txt"));
    let survey = Survey::of(dir.path(), |_| ()).unwrap();
    assert!(survey.intact.is_none());
    assert!(matches!(survey.vouched(&honest.keys()), Err(Error::Untrusted(_))));
}

#[test]
fn trusted_keys_do_not_vouch_for_unsigned_blocks() {
    let (dir, mut ledger) = two_increments();
    ledger.grow(2, "").write(dir.path()).unwrap().0.finish(&ledger.keys(), None, true, 7).unwrap();
    let (blocks, verified) = read(dir.path(), None).unwrap();
    assert_eq!((blocks.len(), verified.signed.unwrap().height), (18, 15));
    assert!(matches!(read(dir.path(), Some(&ledger.keys())), Err(Error::Untrusted(why)) if why.contains("--local")));

    assert_eq!(ledger.back_up(dir.path()).unwrap(), 0);
    assert_eq!(read(dir.path(), Some(&ledger.keys())).unwrap().1.signed.unwrap().height, 17);
}

#[test]
fn manifest_with_foreign_paths_or_a_newer_version_is_rejected() {
    let (dir, _) = two_increments();
    let path = dir.path().join("000002").join(MANIFEST);
    let (mut manifest, _) = Manifest::read(&path).unwrap();
    assert_eq!(manifest.version, 1, "0.4.0 can read a backup without movement roots");
    let keys = fs::read(dir.path().join("000001/keys.txt")).unwrap();
    manifest.files.push(FileEntry::of("../000001/keys.txt".to_owned(), &keys));
    fs::write(&path, manifest.encode()).unwrap();
    assert_eq!(corrupt_path(Backup::open(dir.path()).unwrap_err()), path);

    let body = "# raftbank backup v3\nanything\n";
    fs::write(&path, format!("{body}# sha256 {}\n", Hash::of(&[body.as_bytes()]))).unwrap();
    assert!(matches!(Backup::open(dir.path()), Err(Error::Newer(_))));
}

#[test]
fn files_written_by_root_belong_to_the_directory_owner() {
    let dir = TempDir::new().unwrap();
    let mut ledger = Ledger::new("s");
    if chown(dir.path(), Some(4_242), Some(4_243)).is_err() {
        return raftbank_os::skipped("only root can write for another user");
    }
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o2750)).unwrap();
    let all_are_handed_over = || {
        let about = |path: &Path| fs::metadata(path).map(|it| (it.uid(), it.gid(), it.mode() & 0o7777)).unwrap();
        for (path, _) in files(dir.path()) {
            assert_eq!([about(path.parent().unwrap()), about(&path)], [(4_242, 4_243, 0o2750), (4_242, 4_243, 0o640)]);
        }
    };
    drop(ledger.grow(30, "").write(dir.path()).unwrap());
    all_are_handed_over();
    // As 0.3.0 left it.
    let chunk = files(dir.path()).remove(2).0;
    for path in [chunk.parent().unwrap(), &chunk] {
        chown(path, Some(0), None).unwrap();
    }
    assert!(ledger.back_up(dir.path()).unwrap() < 31, "the chunks before it are kept");
    all_are_handed_over();
    assert_eq!(read(dir.path(), None).unwrap().0, ledger.blocks);
}

#[test]
fn links_in_the_directory_are_not_followed() {
    let (dir, mut ledger) = two_increments();
    let outside = TempDir::new().unwrap();
    let partial = dir.path().join("partial");
    let precious = outside.path().join("keys.txt");
    fs::write(&precious, "precious").unwrap();
    symlink(outside.path(), &partial).unwrap();
    assert_eq!(refusal(ledger.grow(1, "").back_up(dir.path())), "not_a_backup");
    fs::remove_file(&partial).unwrap();

    // The same while a backup runs.
    let plant_directory = || symlink(outside.path(), &partial).unwrap();
    let plant_file = || fs::create_dir(&partial).and_then(|()| symlink(&precious, partial.join("writing"))).unwrap();
    for plant in [&plant_directory as &dyn Fn(), &plant_file] {
        let (writer, _) = ledger.write(dir.path()).unwrap();
        plant();
        writer.finish(&ledger.keys(), None, true, 7).unwrap_err();
        fs::remove_dir_all(&partial).unwrap();
    }
    assert_eq!(fs::read_to_string(&precious).unwrap(), "precious");
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 1);
}

#[test]
fn end_is_found_without_reading_the_blocks_before_it() {
    let dir = TempDir::new().unwrap();
    let mut ledger = Ledger::new("a");
    ledger.grow(9, "").back_up(dir.path()).unwrap();
    ledger.grow(9, "").back_up(dir.path()).unwrap();
    let chunks = files(dir.path()).into_iter().map(|(path, _)| path);
    let mut chunks: Vec<_> = chunks.filter(|path| path.extension().is_some_and(|suffix| suffix == "gz")).collect();
    let last = chunks.pop().unwrap();
    for chunk in chunks {
        fs::remove_file(chunk).unwrap();
    }
    let end = End::of(dir.path()).unwrap();
    assert_eq!((end.cluster, end.height), (ledger.state.cluster_id(), 18));
    assert_eq!(end.header.as_ref(), Some(&ledger.blocks[18].header));

    fs::write(&last, "damaged").unwrap();
    let end = End::of(dir.path()).unwrap();
    assert_eq!((end.height, end.header), (18, None));
    fs::write(last.with_file_name(MANIFEST), "damaged").unwrap();
    assert_eq!(End::of(dir.path()).unwrap().height, 9);
}
