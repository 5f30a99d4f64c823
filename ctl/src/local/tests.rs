//! Diagnoses of an installation at each step of its setup.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_member::job::{Job, Source, Stage, Task, TaskKind};

use super::diagnosis::{Absence, OTHER_NODES, diagnose};
use super::files;
use super::paths::NodePaths;

const LIMIT: Duration = Duration::from_secs(60);

/// A machine's file tree under a temporary directory.
struct System(tempfile::TempDir);

impl System {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("etc/raftbank")).unwrap();
        Self(dir)
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        fs::write(self.path(path), text).unwrap();
    }

    fn config(&self, id: &str) {
        let data = self.path("data");
        let genesis = self.path("etc/raftbank/genesis.toml");
        self.write("etc/raftbank/raftbankd.toml", &format!(
            "[node]\nid = \"{id}\"\ndata_dir = {data:?}\ngenesis = {genesis:?}\n\n[relay]\naddresses = [\"127.0.0.1:7400\"]\n"
        ));
    }

    fn genesis(&self, salt: &str) {
        let text = format!("name = \"x\"\nsalt = \"{salt}\"\ndifficulty = 8\n[members]\nn1 = \"1\"\nn2 = \"2\"\n");
        self.write("etc/raftbank/genesis.toml", &text);
    }

    async fn why(&self) -> Absence {
        let why = diagnose(&self.path("run/raftbank/raftbankd.sock"), self.0.path(), LIMIT).await;
        assert!(!why.message.is_empty());
        assert!(!why.next.is_empty());
        assert!(why.next.iter().all(|next| !next.is_empty()));
        why
    }

    async fn code(&self) -> &'static str {
        self.why().await.code
    }
}

#[tokio::test]
async fn each_installation_step_has_its_own_diagnosis() {
    let system = System::new();
    assert_eq!(system.code().await, "not_configured");
    system.write("etc/raftbank/raftbankd.toml", "[node\n");
    assert_eq!(system.code().await, "bad_config");
    system.config("n9");
    assert_eq!(system.code().await, "no_genesis");
    system.genesis("replace me with something random");
    assert_eq!(system.code().await, "not_configured");
    system.genesis("Zm9v");
    assert_eq!(system.code().await, "not_a_member");
    system.config("n2");
    assert_eq!(system.code().await, "not_initialised");
    fs::create_dir(system.path("data")).unwrap();
    assert_eq!(system.code().await, "not_initialised");
    system.write("data/meta", "");
    assert_eq!(system.code().await, "not_started");
    fs::create_dir_all(system.path("run/raftbank")).unwrap();
    let listener = std::os::unix::net::UnixListener::bind(system.path("run/raftbank/raftbankd.sock")).unwrap();
    assert_eq!(system.code().await, "silent", "a listener means that it is running");
    drop(listener);
    system.write("data/corrupt", "block 7.\n");
    assert_eq!(system.code().await, "corrupt");
}

#[tokio::test]
async fn unknown_socket_is_not_taken_for_the_installed_node() {
    let system = System::new();
    system.config("n1");
    let why = diagnose(&system.path("elsewhere/n1.sock"), system.0.path(), LIMIT).await;
    assert_eq!(why.code, "no_socket");
    let socket = system.path("n1.sock");
    let listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
    let why = || diagnose(&socket, system.0.path(), LIMIT);
    assert_eq!(why().await.code, "silent", "a process that takes no connections has not ended");
    drop(listener);
    let why = why().await;
    assert_eq!(why.code, "not_started", "{why:?}");
    assert!(why.message.contains("has exited"), "{why:?}");
}

#[test]
fn development_node_is_started_with_dev_start() {
    let system = System::new();
    for name in ["n2.sock", "n2.toml"] {
        system.write(name, "");
    }
    let start = || NodePaths::of_socket(&system.path("n2.sock"), system.0.path()).start_command();
    assert_eq!(start(), format!("raftbankd --config {}", system.path("n2.toml").display()));
    system.write("dev.sock", "");
    assert_eq!(start(), format!("bankctl dev start n2 --dir {}", system.0.path().display()));
}

#[test]
fn configuration_and_unit_are_inferred_from_the_socket() {
    let root = Path::new("/");
    let paths = |socket: &str| NodePaths::of_socket(Path::new(socket), root);
    let node = paths("/run/raftbank/raftbankd.sock");
    assert_eq!(node.config.as_deref(), Some(Path::new("/etc/raftbank/raftbankd.toml")));
    assert_eq!(node.unit.as_deref(), Some("raftbankd.service"));
    let named = paths("/run/raftbank/blue/raftbankd.sock");
    assert_eq!(named.config.as_deref(), Some(Path::new("/etc/raftbank/raftbankd.toml")));
    assert!(named.rejoin_advice().contains("bankctl cluster install"));
    assert_eq!(named.unit.as_deref(), Some("raftbankd@blue.service"));
    assert_eq!(paths("/run/raftbank/blue/other.sock").unit, None);
    assert_eq!(NodePaths::of_config(Path::new("/etc/raftbank/raftbankd.toml"), root), node);
    assert_eq!(NodePaths::of_config(Path::new("/tmp/n1.toml"), root).unit, None);
}

#[test]
fn unit_environment_overrides_the_file() {
    let system = System::new();
    system.config("n1");
    system.write("etc/raftbank/n2.env", "# more\nRAFTBANKD_RELAY__ADDRESSES=\"relay:1,relay:2\"\n");
    let paths = NodePaths::of_socket(&system.path("run/raftbank/n2/raftbankd.sock"), system.0.path());
    let file = paths.file().unwrap();
    assert_eq!(file.node.id.as_str(), "n2");
    assert_eq!(file.relay.addresses, ["relay:1", "relay:2"]);
    assert_eq!(file.node.data_dir, system.path("var/lib/raftbank-n2/n2"));
}

#[test]
fn shipped_samples_are_readable() {
    let etc = Path::new(env!("CARGO_MANIFEST_DIR")).join("../etc");
    let node = files::node(&etc.join("raftbankd.toml"), &[]).unwrap();
    assert_eq!(node.node.id.as_str(), "n1");
    assert!(node.relay.addresses.is_empty(), "initial members set them, and later ones get them from the join file");
    let genesis = files::genesis(&etc.join("genesis.toml")).unwrap();
    assert!(genesis.sample_salt);
    assert_eq!(genesis.members.len(), 3);
    let socket = files::socket_of_relay(&etc.join("relayd.toml")).unwrap().unwrap();
    assert_eq!(socket.to_str(), Some("/run/raftbank-relay/relayd.sock"));
}

#[test]
fn oversized_file_is_rejected_and_errors_do_not_quote_the_salt() {
    let system = System::new();
    system.write("long", &"#".repeat((1 << 20) + 1));
    assert!(files::table(&system.path("long")).is_err());
    system.write("bad", "salt = \"c2VjcmV0\" twice\n");
    assert!(!files::table(&system.path("bad")).unwrap_err().to_string().contains("c2VjcmV0"));
}

#[tokio::test]
async fn old_genesis_file_is_not_blamed_before_or_after_a_migration() {
    let system = System::new();
    system.config("n1");
    system.write("etc/raftbank/genesis.toml", "salt = \"s\"\nmembers = [\"n1\"]\n");
    fs::create_dir(system.path("data")).unwrap();
    // With its CRC-32.
    fs::write(system.path("data/meta"), b"RAFTBANK\0\0\0\x03\x0a\xf5\x4b\xed").unwrap();
    assert_eq!(system.code().await, "migration_required");
    system.write("data/meta", "");
    system.write("data/block0", "");
    assert_ne!(system.code().await, "not_a_member");
}

#[tokio::test]
async fn lost_disk_advice_is_to_rejoin_and_never_to_initialize() {
    let system = System::new();
    system.config("n2");
    system.genesis("Zm9v");
    // First missing, then empty.
    for _ in 0..2 {
        let why = system.why().await;
        assert_eq!(why.code, "not_initialised", "{why:?}");
        assert!(why.next[0].contains("mounted"), "{why:?}");
        assert!(why.next[1].contains("bankctl cluster add"), "{why:?}");
        assert!(why.next[1].contains("cluster install"), "{why:?}");
        assert!(!why.next.concat().contains("--init"), "{why:?}");
        fs::create_dir_all(system.path("data")).unwrap();
    }
    system.write("data/corrupt", "");
    assert!(system.why().await.next[1].contains("bankctl cluster add"));
}

#[tokio::test]
async fn joined_member_needs_no_genesis_file() {
    let system = System::new();
    system.config("n9");
    assert_eq!(system.code().await, "no_genesis");
    fs::create_dir(system.path("data")).unwrap();
    for name in ["join", "meta"] {
        system.write(&format!("data/{name}"), "");
    }
    assert_eq!(system.code().await, "not_started");
}

#[tokio::test]
async fn machine_with_instances_is_not_advised_to_init() {
    for path in [
        "run/raftbank/n2/raftbankd.sock",
        "var/lib/raftbank-n2/n2",
        "etc/systemd/system/multi-user.target.wants/raftbankd@n2.service",
    ] {
        let system = System::new();
        system.config("n1");
        system.genesis("Zm9v");
        fs::create_dir_all(system.path("var/lib/raftbank-old/sled")).unwrap();
        fs::create_dir_all(system.path("var/lib/raftbank-httpd/httpd")).unwrap();
        assert_eq!(system.code().await, "not_initialised");
        fs::create_dir_all(system.path(path)).unwrap();
        let why = system.why().await;
        assert_eq!(why.code, OTHER_NODES, "{why:?}");
        let expected = if path.ends_with(".sock") {
            format!("--socket {}", system.path(path).display())
        } else {
            "systemctl start raftbankd@n2".to_owned()
        };
        assert_eq!(why.next, [expected]);
        // An initialized plain node takes precedence.
        fs::create_dir(system.path("data")).unwrap();
        system.write("data/meta", "");
        assert_eq!(system.code().await, "not_started");
    }
}

#[tokio::test]
async fn pipe_in_place_of_a_file_does_not_block() {
    let system = System::new();
    let pipe = system.path("etc/raftbank/raftbankd.toml");
    let made = std::process::Command::new("mkfifo").arg(&pipe).status();
    assert!(made.is_ok_and(|status| status.success()));
    let read = std::thread::spawn(move || files::text(&pipe).is_err());
    let deadline = std::time::Instant::now() + LIMIT;
    while !read.is_finished() && std::time::Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(read.is_finished(), "it waits for a writer");
    assert!(read.join().unwrap(), "it waits for a writer");
    assert_eq!(system.code().await, "bad_config");
}

#[tokio::test]
async fn unfinished_restore_is_never_answered_with_a_new_ledger() {
    let command = "bankctl cluster install /root/n1.bundle --restore /root/backup";
    let task = Task { command: command.to_owned(), replaces: false, kind: TaskKind::Install([1; 32]) };
    for (task, remedy) in [(None, "repeat it"), (Some(task), command)] {
        let system = System::new();
        system.config("n1");
        system.genesis("Zm9v");
        Job { source: Source::Backup, stage: Stage::Building, task }.write(&system.path("data")).unwrap();
        let why = system.why().await;
        assert_eq!(why.code, "restore_unfinished", "{why:?}");
        assert!(matches!(&why.next[..], [only] if only.contains(remedy) && !only.contains("--init")), "{why:?}");
        system.write("data/meta", "");
        assert_eq!(system.code().await, "not_started");
    }
}
