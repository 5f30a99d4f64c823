//! The package's `preinst` refuses to install programs that cannot read or convert the data on the machine, and
//! `postinst` copies the samples, names the migration of format 3 and limits the backups of a new installation.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::Command;

/// What `preinst upgrade` of a package that reads formats 7 to 9 says of the file system below `root`.
fn preinst(root: &Path) -> (bool, String) {
    run(root, include_str!("../../debian/preinst"), "upgrade")
}

fn postinst(root: &Path) -> (bool, String) {
    run(root, include_str!("../../debian/postinst"), "configure")
}

/// Runs a maintainer script, completed as by `build-deb`.
fn run(root: &Path, script: &str, action: &str) -> (bool, String) {
    run_with(root, script, [action, "9.9"])
}

fn run_with(root: &Path, script: &str, arguments: [&str; 2]) -> (bool, String) {
    let path = root.join("script");
    let script = script.replace("@FORMAT@", "9").replace("#DATA_DIRS#", include_str!("../../debian/data-dirs.sh"));
    fs::write(&path, script).unwrap();
    let output = Command::new("sh").arg(path).args(arguments).env("DPKG_ROOT", root).output().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

/// A data directory of this format.
fn folder(root: &Path, path: &str, format: u32) {
    let dir = root.join(path);
    fs::create_dir_all(&dir).unwrap();
    let meta = [b"RAFTBANK".as_slice(), &format.to_be_bytes(), &[0; 40]].concat();
    fs::write(dir.join("meta"), meta).unwrap();
}

/// A data directory whose log is a sparse file of this size.
fn folder_with_log(root: &Path, path: &str, format: u32, bytes: u64) {
    folder(root, path, format);
    fs::create_dir_all(root.join(path).join("sled")).unwrap();
    fs::File::create(root.join(path).join("sled/db")).unwrap().set_len(bytes).unwrap();
}

fn free_bytes(dir: &Path) -> u64 {
    let output = Command::new("stat").args(["-f", "-c", "%a %S"]).arg(dir).output().unwrap();
    String::from_utf8(output.stdout).unwrap().split_whitespace().map(|word| word.parse::<u64>().unwrap()).product()
}

fn configured(root: &Path, file: &str, text: &str) {
    fs::create_dir_all(root.join("etc/raftbank")).unwrap();
    fs::write(root.join("etc/raftbank").join(file), text).unwrap();
}

#[test]
fn data_that_the_programs_can_read_is_no_obstacle() {
    let root = tempfile::tempdir().unwrap();
    assert_eq!(preinst(root.path()), (true, String::new()), "an empty machine");
    folder(root.path(), "var/lib/raftbank/n1", 7);
    folder(root.path(), "var/lib/raftbank/n2", 8);
    folder(root.path(), "var/lib/raftbank/n3", 9);
    assert_eq!(preinst(root.path()), (true, String::new()));
}

#[test]
fn data_of_another_format_is_refused_wherever_it_is() {
    for (path, format) in [("var/lib/raftbank/n1", 10), ("var/lib/raftbank-n2/n2", 10), ("var/lib/raftbank/n1", 6)] {
        let root = tempfile::tempdir().unwrap();
        folder(root.path(), path, format);
        let (installs, said) = preinst(root.path());
        let words = [path, &format!("has format {format}"), "9.9"];
        assert!(!installs, "{said}");
        assert!(words.iter().all(|word| said.contains(word)), "{said}");
    }
    for (file, text) in [
        ("raftbankd.toml", "[node]\n\tdata_dir\t=  \"/srv/books/n1\" # ours\n"),
        ("raftbankd.toml", "node.data_dir = '/srv/books/n1'\n"),
        ("n1.env", "RAFTBANKD_NODE__DATA_DIR=/srv/books/n1\n"),
        ("n1.env", "RAFTBANKD_NODE__DATA_DIR=\"/srv/books/n1\"\n"),
    ] {
        let root = tempfile::tempdir().unwrap();
        folder(root.path(), "srv/books/n1", 2);
        assert!(preinst(root.path()).0, "a folder that nobody names");
        configured(root.path(), file, text);
        assert!(!preinst(root.path()).0, "{text}");
    }
}

#[test]
fn a_stopped_node_of_format_3_is_accepted_and_the_migration_is_named() {
    let root = tempfile::tempdir().unwrap();
    assert_eq!(postinst(root.path()), (true, String::new()), "an empty machine");
    // No room is needed, because nothing is converted by itself.
    folder_with_log(root.path(), "var/lib/raftbank/n1", 3, free_bytes(root.path()));
    // That release ran its instances with DynamicUser=.
    folder(root.path(), "var/lib/private/raftbank-n2/n2", 3);
    std::os::unix::fs::symlink("private/raftbank-n2", root.path().join("var/lib/raftbank-n2")).unwrap();
    assert_eq!(preinst(root.path()), (true, String::new()));
    let (succeeded, said) = postinst(root.path());
    let words = ["raftbank/n1 has format 3", "raftbank-n2/n2 has format 3", "raftbankd --migrate", "migration.md"];
    assert!(succeeded, "{said}");
    assert!(words.iter().all(|word| said.contains(word)), "{said}");

    folder(root.path(), "var/lib/raftbank/migrated", 9);
    assert_eq!([preinst(root.path()), postinst(root.path())], [(true, String::new()), (true, String::new())]);
}

#[test]
fn a_running_node_of_format_3_is_refused() {
    let root = tempfile::tempdir().unwrap();
    for (format, installs) in [(3, false), (9, true)] {
        let dir = format!("var/lib/raftbank/format-{format}");
        folder_with_log(root.path(), &dir, format, 1);
        let log = fs::File::open(root.path().join(&dir).join("sled/db")).unwrap();
        log.lock().unwrap();
        let (installed, said) = preinst(root.path());
        // Not left to the drop: a child of another test may hold a copy of the descriptor.
        log.unlock().unwrap();
        let words = [&dir, "Nothing was changed", "systemctl stop raftbank.target", "--migrate"];
        assert!(installed == installs, "{said}");
        assert!(installs || words.iter().all(|word| said.contains(word)), "{said}");
    }
}

#[test]
fn what_is_no_data_folder_says_nothing() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("var/lib/raftbank/n1");
    fs::create_dir_all(&dir).unwrap();
    for bytes in [b"".as_slice(), b"RAFTBANK", b"RAFTBANK\0\0\0", b"SOMETHING ELSE, LONG"] {
        fs::write(dir.join("meta"), bytes).unwrap();
        assert_eq!(preinst(root.path()), (true, String::new()), "{bytes:?}");
    }
}

#[test]
fn a_disk_that_is_too_small_for_the_conversion_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let log_mib = (free_bytes(root.path()) >> 21) * 2;
    for format in [7, 8] {
        folder_with_log(root.path(), "var/lib/raftbank/n1", format, log_mib << 20);
        let (installs, said) = preinst(root.path());
        let words = ["var/lib/raftbank/n1", &format!("needs {} MiB", log_mib / 2 * 3 + 32), "Nothing was changed"];
        assert!(!installs, "{said}");
        assert!(words.iter().all(|word| said.contains(word)), "{said}");
    }
    folder(root.path(), "var/lib/raftbank/n1", 9);
    assert_eq!(preinst(root.path()), (true, String::new()), "it is converted already");
}

#[test]
fn nodes_on_one_file_system_are_added_up_and_each_counts_once() {
    let root = tempfile::tempdir().unwrap();
    // Each needs two thirds of the free space, which leaves a margin for what other processes write meanwhile.
    let log = free_bytes(root.path()) / 9 * 4;
    folder_with_log(root.path(), "var/lib/raftbank/n1", 7, log);
    configured(root.path(), "raftbankd.toml", "node.data_dir = '/var/lib/raftbank/n1/'\n");
    assert_eq!(preinst(root.path()), (true, String::new()));
    folder_with_log(root.path(), "srv/the books", 7, log);
    configured(root.path(), "n2.env", "RAFTBANKD_NODE__DATA_DIR=\"/srv/the books\"\n");
    let (installs, said) = preinst(root.path());
    assert!(!installs, "{said}");
    assert!(said.contains("raftbank/n1"), "{said}");
    assert!(said.contains("srv/the books"), "{said}");
}

#[test]
fn only_a_new_installation_limits_its_backups() {
    assert!(include_str!("../../systemd/raftbank-backup.service").contains("\nEnvironment=BACKUP_KEEP=all\n"));
    for (previous, left, is_limited) in
        [("", "", true), ("0.4.0", "", false), ("", "ledger", false), ("", "backup", false)]
    {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        let increment = dir.path().join("var/backups/raftbank/000001");
        fs::create_dir_all(&increment).unwrap();
        match left {
            "ledger" => folder(root, "var/lib/raftbank/n1", 9),
            "backup" => fs::write(increment.join("manifest.toml"), "").unwrap(),
            _ => {}
        }
        assert!(run_with(root, include_str!("../../debian/postinst"), ["configure", previous]).0);
        assert!(postinst(root).0, "a later upgrade");
        let setting = fs::read_to_string(root.join("etc/systemd/system/raftbank-backup.service.d/00-keep.conf"));
        assert_eq!(setting.is_ok_and(|text| text.ends_with("BACKUP_KEEP=3\n")), is_limited, "{previous} {left}");
        let schedule = fs::read_to_string(root.join("etc/systemd/system/raftbank-backup.timer.d/00-schedule.conf"));
        assert_eq!(schedule.is_ok_and(|text| text.contains("OnCalendar=*:0/5\n")), is_limited, "{previous} {left}");
    }
}

#[test]
fn samples_replace_no_file_and_an_upgrade_recreates_none() {
    let sample = Some("sample");
    for (previous, gateway, genesis) in [("", sample, sample), ("0.2.0", sample, None), ("0.5.0", None, None)] {
        let root = tempfile::tempdir().unwrap();
        let samples = root.path().join("usr/share/raftbank/samples");
        let names = ["raftbankd.toml", "httpd.toml", "genesis.toml"];
        fs::create_dir_all(&samples).unwrap();
        for name in names {
            fs::write(samples.join(name), "sample").unwrap();
        }
        configured(root.path(), "raftbankd.toml", "generated");
        assert!(run_with(root.path(), include_str!("../../debian/postinst"), ["configure", previous]).0);
        let found = names.map(|name| fs::read_to_string(root.path().join("etc/raftbank").join(name)).ok());
        assert_eq!(found.each_ref().map(Option::as_deref), [Some("generated"), gateway, genesis]);
    }
}

#[test]
fn units_run_only_programs_that_a_minimal_system_has() {
    let present =
        ["sh", "ln", "chown", "systemd-tmpfiles", "bankctl", "raftbankd", "raftbank-relayd", "raftbank-httpd"];
    for unit in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../systemd")).unwrap() {
        for line in fs::read_to_string(unit.unwrap().path()).unwrap().lines().filter(|line| line.starts_with("Exec")) {
            let program = line.split(' ').next().unwrap().rsplit('/').next().unwrap();
            assert!(present.contains(&program), "{line}");
        }
    }
}
