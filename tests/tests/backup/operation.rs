//! Backup operations: off-site copies, mistyped commands, verification, root, and closed pipes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::gateway::Gateway;
use serde_json::Value;

use super::{fails, files, lose_everything, restore, run, words};

const GUIDE: &str = include_str!("../../../docs/guide/backup.md");

async fn single_node() -> (Cluster, Ctl) {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    (cluster, ctl)
}

/// A shell in the cluster's directory, with `bankctl` on its path.
fn shell(ctl: &Ctl, script: &str) {
    let programs = program("bankctl").unwrap().with_file_name("");
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let output = Command::new("sh").args(["-ec", script]).env("PATH", path).current_dir(ctl.file("")).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

/// The guide's code block with this text, for local directories.
fn documented(text: &str) -> String {
    let block = GUIDE.split("\n\n").find(|block| block.starts_with("    ") && block.contains(text)).unwrap();
    let lines: Vec<&str> = block.lines().filter(|line| !line.contains("systemctl")).collect();
    let script = lines.join("\n").replace("/var/backups/", "./").replace("vault:", "./vault/");
    assert!(!script.contains(':') && !script.contains(" /"), "{script} leaves the test's directory");
    script
}

#[tokio::test]
async fn the_guides_commands_keep_every_off_site_backup() {
    if Command::new("rsync").arg("--version").output().is_err() {
        return raftbank_codec::skipped("rsync is not installed");
    }
    let (mut cluster, ctl) = single_node().await;
    let (mut heads, mut copied) = (BTreeMap::<PathBuf, Value>::new(), Vec::new());
    for (round, event) in ["", "restore", "refound", "lost directory"].into_iter().enumerate() {
        match event {
            "restore" => {
                lose_everything(&mut cluster).await;
                assert!(fails(&ctl, 2, &restore(&cluster, "vault/raftbank")).1.contains("in subdirectories"));
                run(&ctl, &restore(&cluster, &format!("{} --to 1", heads.keys().next().unwrap().display())));
            }
            "refound" => {
                cluster.kill_node(0).unwrap();
                cluster.kill_relay().unwrap();
                fs::remove_file(cluster.file("relay").join("members")).unwrap();
                cluster.start_relay().await.unwrap();
                let mut daemon = Command::new(program("raftbankd").unwrap());
                let output = daemon.arg("--config").arg(cluster.config(0)).arg("--refound").output().unwrap();
                assert!(output.status.success(), "{output:?}");
            }
            "lost directory" => fs::remove_dir_all(ctl.file("raftbank")).unwrap(),
            _ => {}
        }
        if matches!(event, "restore" | "refound") {
            cluster.start_node(0).unwrap();
            cluster.leader().await.unwrap();
            shell(&ctl, &documented("mktemp"));
        }
        for increment in 0..2 {
            run(&ctl, &format!("transfer a0 a1 1 --id p{round}-{increment}"));
            let head = run(&ctl, "backup raftbank")["head"].take();
            shell(&ctl, &documented("rsync"));
            let copy = ctl.file("vault/raftbank").join(run(&ctl, "backup name raftbank")["name"].as_str().unwrap());
            copied.extend(files(&copy).into_iter().map(|file| (fs::read(&file).unwrap(), file)));
            heads.insert(copy, head);
        }
    }
    assert_eq!(heads.len(), 4);
    assert!(copied.iter().all(|(content, file)| fs::read(file).unwrap() == *content));
    cluster.kill_node(0).unwrap();
    for (copy, head) in heads {
        let copy = copy.display().to_string();
        assert_eq!(run(&ctl, &format!("backup verify {copy}"))["head"], head);
        fs::remove_dir_all(cluster.data(0)).unwrap();
        assert_eq!(run(&ctl, &restore(&cluster, &copy))["head"], head);
    }
}

#[tokio::test]
async fn mistyped_commands_are_refused_and_failed_verification_is_reported() {
    let (cluster, ctl) = single_node().await;
    for word in ["verfiy", "list", "status"] {
        assert!(fails(&ctl, 2, &format!("backup {word}")).1.contains(&format!("./{word}")));
        assert!(!ctl.file(word).exists());
    }
    let data = cluster.data(0).display().to_string();
    symlink(&data, ctl.file("link")).unwrap();
    for dir in [&format!("{data}/bk"), &data, "link/a/b", "absent/../link/bk"] {
        assert!(fails(&ctl, 2, &format!("backup {dir}")).1.contains("inside the data directory"), "{dir}");
    }
    assert_eq!(run(&ctl, "status")["storage"]["last_backup"], Value::Null);

    let level = || {
        let (_, doctor) = ctl.object(&["doctor", "--config", cluster.config(0).to_str().unwrap()]).unwrap();
        let finding = doctor["findings"].as_array().unwrap().iter().find(|it| it["check"] == "data.backup_verified");
        finding.map_or("none".to_owned(), |finding| finding["level"].as_str().unwrap().to_owned())
    };
    assert_eq!((fails(&ctl, 2, "backup verify list --record").0, level()), ("no_backup".into(), "none".into()));
    run(&ctl, "backup ./list");
    run(&ctl, "backup list");
    run(&ctl, "backup verify list");
    assert_eq!(level(), "note", "only --record counts");

    let chunk = files(&ctl.file("list")).into_iter().find(|file| file.extension().unwrap() == "gz").unwrap();
    let content = fs::read(&chunk).unwrap();
    fs::write(&chunk, vec![0; content.len()]).unwrap();
    fails(&ctl, 6, "backup verify list --record");
    run(&ctl, "backup list");
    assert_eq!(level(), "problem", "a backup does not clear it");
    let gateway = Gateway::start(&cluster).await.unwrap();
    let series = "raftbank_node_backup_verification_failed{node=\"n1\"} 1";
    eventually("the metric appears", || gateway.ask("", "GET /metrics", &[], None).unwrap().text.contains(series));
    fs::write(&chunk, content).unwrap();
    run(&ctl, "backup verify list --record");
    assert_eq!(level(), "ok");

    // 0.3.0 may have begun a backup there.
    fs::rename(ctl.file("list"), ctl.file("link/bk")).unwrap();
    let output = ctl.run(&["backup", "link/bk"]).unwrap();
    let warns = String::from_utf8_lossy(&output.stderr).contains("inside the data directory");
    assert!(output.status.success() && warns, "{output:?}");
    fails(&ctl, 2, "backup verify list --record");
    assert_eq!(level(), "problem", "the backup is gone");
}

#[tokio::test]
async fn root_does_not_block_the_owner_of_the_directory() {
    const USER: u32 = 4_242;
    if !rustix::process::geteuid().is_root() {
        return raftbank_codec::skipped("only root can act as another user");
    }
    let (cluster, ctl) = single_node().await;
    let (dir, bankctl) = (ctl.file("bk"), ctl.file("bankctl"));
    // The user may be unable to reach the build directory.
    shell(&ctl, "ln \"$(command -v bankctl)\" . 2>/dev/null || cp \"$(command -v bankctl)\" .; mkdir bk");
    chown(&dir, Some(USER), Some(USER)).unwrap();
    for (path, mode) in [(ctl.file(""), 0o755), (cluster.socket(0), 0o666)] {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }
    let as_user = |id: &str| {
        run(&ctl, &format!("transfer a0 a1 1 --id {id}"));
        let mut command = Command::new(&bankctl);
        command.arg("--socket").arg(cluster.socket(0)).args(words("--timeout 60s backup")).arg(&dir);
        let output = command.uid(USER).gid(USER).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    shell(&ctl, &format!("umask 077; bankctl --socket {} --timeout 60s backup bk", cluster.socket(0).display()));
    assert!(files(&dir).iter().all(|file| fs::metadata(file).unwrap().uid() == USER));
    assert_eq!(as_user("first"), (0, String::new()));

    // What 0.3.0 left: a finished run under umask 077, and an interrupted one.
    for (id, leave) in
        [("a", "chown -R 0 bk/000001; chmod 700 bk/000001"), ("b", "mkdir bk/partial; >bk/partial/writing")]
    {
        shell(&ctl, leave);
        let (code, printed) = as_user(id);
        assert_eq!(code, 2, "{printed}");
        let repair = printed.split('`').nth(1).unwrap();
        assert_eq!(repair, format!("chown -R {USER} {}/", dir.display()));
        shell(&ctl, repair);
        assert_eq!(as_user(&format!("{id}-again")).0, 0);
    }
    run(&ctl, "backup verify bk");
}

#[tokio::test]
async fn a_closed_pipe_changes_no_exit_code() {
    let (mut cluster, ctl) = single_node().await;
    run(&ctl, "transfer a0 a1 1 --id paid");
    run(&ctl, "backup backup");
    lose_everything(&mut cluster).await;
    fs::write(ctl.file("httpd.toml"), "[http]\ntokens = 'pipe-tokens.toml'\n").unwrap();
    let (config, data) = (cluster.config(0).display().to_string(), cluster.data(0).display().to_string());
    for (code, line) in [
        (0, format!("bankctl restore backup --config {config}")),
        (2, format!("bankctl restore backup --config {config}")),
        (0, "bankctl backup verify backup".to_owned()),
        (0, format!("raftbankd --config {config} --key")),
        (0, format!("raftbankd --config {config} --check-config")),
        (0, format!("raftbankd --verify {data}")),
        (0, format!("raftbankd --dump {data}")),
        (0, "raftbank-relayd --new-secret".to_owned()),
        (2, "raftbank-relayd --config absent.toml".to_owned()),
        (0, "raftbank-httpd --config httpd.toml token add shop --role read".to_owned()),
        (0, "raftbank-httpd --config httpd.toml token list".to_owned()),
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let words = words(&line);
        let mut command = Command::new(program(words[0]).unwrap());
        command.args(&words[1..]).current_dir(ctl.file("")).stdout(writer.try_clone().unwrap()).stderr(writer);
        assert_eq!(command.status().unwrap().code(), Some(code), "{line}");
    }
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let lost = Command::new(program("raftbank-relayd").unwrap()).arg("--new-secret").stdout(full).output().unwrap();
    assert_eq!(lost.status.code(), Some(1), "lost output is no success: {lost:?}");
}
