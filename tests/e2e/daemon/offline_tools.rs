//! An offline tool that refuses has changed nothing. One that succeeds leaves the data on its volume and with its
//! owner, even if it was killed and repeated.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use raftbank_tests::hung_disk;

use super::fixture::{Fixture, assert_exit};
use super::mount::{Disk, FileSystem, skipped};

const SERVICE: u32 = 4_242;
const OTHER_USER: u32 = 4_343;
const REFOUND: [&str; 2] = ["--refound", "--force"];
const PAYMENTS: i128 = 12;

/// A stopped node with sealed ranges.
async fn stopped_node() -> Fixture {
    let mut cluster = Fixture::new(1).await;
    cluster.start_with(0, &[("RAFTBANKD_STORAGE__RANGE_BYTES", "4096"), ("RAFTBANKD_STORAGE__FLUSH_REQUESTS", "32")]);
    assert!(cluster.serves_or_exits(0).await);
    for number in 0..PAYMENTS {
        cluster.pay(0, &format!("p{number}")).await;
    }
    cluster.stop(0).await;
    assert!(cluster.data(0).join("ranges").exists());
    cluster
}

async fn assert_serves_all_payments(cluster: &mut Fixture) {
    cluster.start(0);
    assert_eq!(cluster.balance(0, "bob").await, PAYMENTS);
    cluster.stop(0).await;
}

#[derive(Debug, PartialEq, Eq)]
struct Entry {
    uid: u32,
    mode: u32,
    content: Vec<u8>,
}

/// Everything under `dir`, by its relative path.
fn tree(dir: &Path) -> BTreeMap<PathBuf, Entry> {
    let mut entries = BTreeMap::new();
    let mut remaining = vec![dir.to_owned()];
    while let Some(path) = remaining.pop() {
        let file = path.metadata().unwrap();
        let mut content = Vec::new();
        if file.is_dir() {
            remaining.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            content = fs::read(&path).unwrap();
        }
        let entry = Entry { uid: file.uid(), mode: file.mode(), content };
        entries.insert(path.strip_prefix(dir).unwrap().to_owned(), entry);
    }
    entries
}

#[track_caller]
fn assert_owned_by(dir: &Path, uid: u32) {
    for (path, entry) in tree(dir) {
        assert_eq!(entry.uid, uid, "{}", dir.join(path).display());
    }
}

fn run(command: &mut Command) {
    assert!(command.status().unwrap().success(), "{command:?}");
}

/// Gives the data directory to [`SERVICE`], and its parent to another user. Reports a skip if only root could.
fn set_owners(cluster: &Fixture) -> bool {
    if chown(cluster.dir(), Some(OTHER_USER), None).is_err() {
        raftbank_os::skipped("only root can write for another user");
        return false;
    }
    run(Command::new("chown").args(["-R", &SERVICE.to_string()]).arg(cluster.data(0)));
    true
}

/// Writes the stopped node's chain to a file, for `--import`.
fn export(cluster: &Fixture) -> PathBuf {
    let dump = cluster.output(0, &["--dump", cluster.data(0).to_str().unwrap()]).stdout;
    let dump = String::from_utf8(dump).unwrap();
    let (blocks, _summary) = dump.trim_end().rsplit_once('\n').unwrap();
    let export = cluster.file("export");
    fs::write(&export, format!("{blocks}\n")).unwrap();
    export
}

/// Runs the node's command, and kills it when its main thread makes one of these system calls for the `nth` time.
fn kill_at(cluster: &Fixture, arguments: &[&str], calls: &str, nth: u32) -> Output {
    let script = format!("exec strace -qq -o /dev/null -e 'inject={calls}:signal=KILL:when={nth}' \"$@\"");
    // A killed run leaves its temporary files.
    cluster.command_within(0, &script).args(arguments).env("TMPDIR", cluster.dir()).output().unwrap()
}

#[tokio::test]
async fn refound_that_refuses_has_changed_no_byte() {
    let cluster = Fixture::new(1).await;
    let before = tree(&cluster.data(0));
    assert_exit(&cluster.output(0, &REFOUND), 2, &["nothing to recover"]);
    assert!(tree(&cluster.data(0)) == before);
}

#[tokio::test]
async fn root_keeps_the_owner_whether_a_tool_refuses_or_succeeds() {
    let mut cluster = stopped_node().await;
    let data = cluster.data(0);
    if !set_owners(&cluster) {
        return;
    }
    fs::write(data.join("notes"), "a file of root").unwrap();
    let before = tree(&data);
    let lock = fs::File::open(&data).unwrap();
    lock.lock().unwrap();
    for arguments in [&["--repair"][..], &REFOUND] {
        assert_exit(&cluster.output(0, arguments), 1, &["is in use"]);
        assert!(tree(&data) == before, "{arguments:?}");
    }
    drop(lock);
    for arguments in [&["--repair"][..], &REFOUND] {
        assert_exit(&cluster.output(0, arguments), 0, &[]);
        assert_owned_by(&data, SERVICE);
    }
    assert_owned_by(&data.with_extension("data.before-refounding"), SERVICE);
    assert_serves_all_payments(&mut cluster).await;
}

#[tokio::test]
async fn refound_ignores_leftovers_among_the_ranges_and_keeps_the_old_files_as_they_were() {
    let mut cluster = stopped_node().await;
    let data = cluster.data(0);
    for name in ["ranges/7", "ranges/000000000001", "ranges/000000999999"] {
        fs::create_dir(data.join(name)).unwrap();
    }
    let before = tree(&data);
    assert_exit(&cluster.output(0, &REFOUND), 0, &[]);
    assert!(tree(&data.with_extension("data.before-refounding")) == before);
    assert_serves_all_payments(&mut cluster).await;
}

#[tokio::test]
async fn tools_follow_a_linked_data_directory() {
    let mut cluster = stopped_node().await;
    let link = cluster.data(0);
    let target = cluster.file("volume/ledger");
    fs::create_dir(cluster.file("volume")).unwrap();
    fs::rename(&link, &target).unwrap();
    symlink("volume/ledger", &link).unwrap();
    assert_exit(&cluster.output(0, &REFOUND), 0, &["volume/ledger.before-refounding"]);
    assert_exit(&cluster.output(0, &REFOUND), 2, &["left over from an earlier --refound"]);
    assert_exit(&cluster.output(0, &["--repair"]), 0, &["intact"]);

    let export = export(&cluster);
    let import = ["--import", export.to_str().unwrap()];
    fs::remove_dir_all(&target).unwrap();
    assert_exit(&cluster.output(0, &import), 2, &["check that its disk is mounted"]);
    fs::create_dir(&target).unwrap();
    assert_exit(&cluster.output(0, &import), 0, &[]);
    assert!(link.is_symlink());
    assert!(target.join("meta").exists());
    assert_serves_all_payments(&mut cluster).await;
}

#[tokio::test]
async fn refound_works_inside_a_mount_point() {
    if skipped() {
        return;
    }
    let mut cluster = stopped_node().await;
    let data = cluster.data(0);
    let files = cluster.file("files");
    fs::rename(&data, &files).unwrap();
    let _disk = Disk::create(FileSystem::Ext4, cluster.dir(), &data, 256 << 20);
    run(Command::new("cp").arg("-a").arg(files.join(".")).arg(&data));
    let kept = data.join("before-refounding");
    assert_exit(&cluster.output(0, &REFOUND), 0, &[kept.to_str().unwrap()]);
    assert!(kept.join("meta").exists());
    assert!(data.join("lost+found").exists());
    assert_exit(&cluster.output(0, &REFOUND), 2, &["left over from an earlier --refound"]);
    assert_serves_all_payments(&mut cluster).await;
}

#[tokio::test]
async fn creation_that_is_killed_while_it_sets_the_owner_can_be_repeated() {
    let cluster = Fixture::new(1).await;
    if !hung_disk::is_available() || !set_owners(&cluster) {
        return;
    }
    let export = export(&cluster);
    cluster.forget_memberships().unwrap();
    // Otherwise the kill would come one step earlier, because this directory gets an owner too.
    fs::create_dir(cluster.file("memberships")).unwrap();
    for arguments in [&["--import", export.to_str().unwrap()][..], &["--init"]] {
        fs::remove_dir_all(cluster.data(0)).unwrap();
        assert_eq!(kill_at(&cluster, arguments, "/chown", 2).status.code(), None);
        assert_exit(&cluster.output(0, arguments), 0, &[]);
        assert_owned_by(&cluster.data(0), OTHER_USER);
    }
}

#[tokio::test]
async fn init_that_is_killed_at_any_sync_can_be_repeated() {
    let mut cluster = Fixture::new(1).await;
    if !hung_disk::is_available() {
        return;
    }
    for nth in 1.. {
        fs::remove_dir_all(cluster.data(0)).unwrap();
        cluster.forget_memberships().unwrap();
        if kill_at(&cluster, &["--init"], "fsync", nth).status.success() {
            assert!(nth > 3, "{nth}");
            break;
        }
        let repeated = cluster.output(0, &["--init"]);
        if !repeated.status.success() {
            assert_exit(&repeated, 2, &["is not empty"]);
        }
        cluster.start(0);
        cluster.pay(0, "first").await;
        cluster.stop(0).await;
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_that_is_killed_at_any_rename_can_be_repeated() {
    let mut cluster = stopped_node().await;
    if !hung_disk::is_available() || !set_owners(&cluster) {
        return;
    }
    let data = cluster.data(0);
    let kept = data.with_extension("data.before-refounding");
    let before = tree(&data);
    let mut interruptions = 0;
    for nth in 1.. {
        if kill_at(&cluster, &REFOUND, "/^rename", nth).status.success() {
            break;
        }
        if data.join("meta").exists() {
            let mut found = tree(&data);
            found.retain(|path, _| !path.to_str().unwrap().starts_with(".staging"));
            assert!(found == before, "rename {nth} has changed the old directory");
        } else {
            interruptions += 1;
            for arguments in [&[][..], &["--init"], &["--repair"]] {
                assert_exit(&cluster.output(0, arguments), 2, &["raftbankd --refound has not finished"]);
            }
        }
        assert_exit(&cluster.output(0, &REFOUND), 0, &["forced a new cluster"]);
        assert_owned_by(&data, SERVICE);
        assert!(tree(&kept) == before, "rename {nth}");
        assert_exit(&cluster.output(0, &["--verify", data.to_str().unwrap()]), 0, &[]);
        fs::remove_dir_all(&data).unwrap();
        fs::rename(&kept, &data).unwrap();
    }
    assert!(interruptions > 8, "{interruptions}");
    assert_serves_all_payments(&mut cluster).await;
}
