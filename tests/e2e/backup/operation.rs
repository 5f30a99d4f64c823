//! Backup operations: rotation, off-site copies, drills, mistyped commands, verification, root, and closed pipes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::process::Command;

use raftbank_member::job::{Job, Source, Stage};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::gateway::Gateway;
use serde_json::{Value, json};

use super::{fails, files, lose_everything, restore, run, words};

const GUIDE: &str = include_str!("../../../docs/guide/backup.md");
const UNIT: &str = include_str!("../../../packaging/systemd/raftbank-backup.service");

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

/// The guide's command with this text, for local directories.
fn documented(text: &str) -> String {
    let block = GUIDE.split("\n\n").find(|block| block.starts_with("    ") && block.contains(text)).unwrap();
    let line = block.lines().find(|line| line.contains(text)).unwrap();
    let script = line.replace("/var/backups/", "./").replace("vault:", "./vault/");
    assert!(!script.contains(':'), "{script} leaves the test's directory");
    assert!(!script.contains(" /"), "{script} leaves the test's directory");
    format!("mkdir -p vault; {script}")
}

/// The command of raftbank-backup.service, with its settings, for local directories.
fn timer() -> String {
    let unit = UNIT.replace("\\\n  ", "");
    let mut line = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/bankctl ")).unwrap().to_owned();
    for (name, value) in unit.lines().filter_map(|line| line.strip_prefix("Environment=")?.split_once('=')) {
        line = line.replace(&format!("${{{name}}}"), value);
    }
    line.replace("/var/backups/", "").replace("/var/cache/raftbank-backup/", "").replace(" --timeout 60s", "")
}

#[tokio::test]
#[ignore = "slow"]
async fn the_timer_begins_new_backups_and_every_off_site_copy_survives() {
    if Command::new("rsync").arg("--version").output().is_err() {
        return raftbank_os::skipped("rsync is not installed");
    }
    let (mut cluster, ctl) = single_node().await;
    // As 0.3.0's timer left it.
    run(&ctl, "backup raftbank");
    let mut heads = BTreeMap::<String, Value>::new();
    let mut current = "raftbank".to_owned();
    let events = ["", "restore", "refound", "lost increment", "damage", "due", "lost directory"];
    for (round, event) in events.into_iter().enumerate() {
        match event {
            "restore" => {
                lose_everything(&mut cluster).await;
                assert!(fails(&ctl, 2, &restore(&cluster, "vault")).1.contains("in subdirectories"));
                run(&ctl, &restore(&cluster, "vault/raftbank --to 1"));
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
            "lost increment" => fs::remove_dir_all(ctl.file(&current).join("000002")).unwrap(),
            "damage" => {
                let keys = ctl.file(&current).join("000001/keys.txt");
                let modified = keys.metadata().unwrap().modified().unwrap();
                fs::write(&keys, fs::read_to_string(&keys).unwrap().replace('a', "b")).unwrap();
                // A failing disk does not change the time.
                fs::File::open(&keys).unwrap().set_modified(modified).unwrap();
                fails(&ctl, 6, "backup verify raftbank --record");
            }
            "due" => drop(run(&ctl, &timer().replace("30d", "now"))),
            "lost directory" => {
                // The last backup of each earlier identity stays, and so do the two that were found damaged.
                let pruned = run(&ctl, &timer().replace("=all", "=1"))["pruned"].take();
                assert_eq!(pruned.as_array().unwrap().len(), 1, "{pruned}");
                assert_eq!(run(&ctl, "backup verify raftbank")["backups"], 5);
                assert_eq!(run(&ctl, "backup raftbank")["increment"], format!("{current}/000003"));
                assert_eq!(run(&ctl, "backup verify vault/raftbank")["backup"], format!("vault/{current}"));
                fs::remove_dir_all(ctl.file("raftbank")).unwrap();
            }
            _ => {}
        }
        if matches!(event, "restore" | "refound") {
            cluster.start_node(0).unwrap();
            cluster.leader().await.unwrap();
        }
        for increment in 0..2 {
            run(&ctl, &format!("transfer a0 a1 1 --id p{round}-{increment}"));
            let taken = run(&ctl, &timer());
            let backup = taken["backup"].as_str().unwrap().to_owned();
            assert_eq!(backup != current, round > 0 && increment == 0, "{event}: {taken}");
            assert_eq!(taken["pruned"], Value::Array(Vec::new()));
            shell(&ctl, &documented("rsync"));
            // The line of 0.3.0's guide, which replaces files.
            shell(&ctl, "rsync -a --exclude partial raftbank/ vault-0.3.0/");
            heads.insert(backup.clone(), taken["head"].clone());
            current = backup;
        }
    }
    assert_eq!(heads.len(), events.len());
    shell(&ctl, "diff -r vault/raftbank vault-0.3.0");
    for (backup, head) in heads {
        let copy = if backup == "raftbank" { "vault/raftbank/000001".to_owned() } else { format!("vault/{backup}") };
        assert_eq!(run(&ctl, &format!("backup verify {copy}"))["head"], head);
        assert_eq!(run(&ctl, &format!("restore {copy} --dry-run"))["head"], head);
    }
}

#[tokio::test]
async fn a_drill_changes_nothing_and_damage_stops_only_what_needs_it() {
    let (mut cluster, ctl) = single_node().await;
    ctl.save("keys.txt", &["keys"]).unwrap();
    let kept = run(&ctl, "transfer a0 a1 1 --id kept")["height"].take();
    let totals = ctl.json(&["totals", "*"]).unwrap()["totals"].take();
    for line in
        ["backup b", "transfer a0 a1 2 --id lost", "backup b", "freeze a2 --id f", "period close 2020-01-31 --id c"]
    {
        run(&ctl, line);
    }
    let last = run(&ctl, "backup b")["height"].take();
    lose_everything(&mut cluster).await;
    fs::create_dir(ctl.file("scratch")).unwrap();
    let drill = |rest: &str| {
        let line = format!("restore b --dry-run {rest}");
        let output = ctl.command(&words(&line)).unwrap().env("TMPDIR", ctl.file("scratch")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(fs::read_dir(ctl.file("scratch")).unwrap().count(), 0, "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let json = |rest: &str| serde_json::from_str::<Value>(&drill(&format!("{rest} -o json"))).unwrap();
    let cut = json(&format!("--to {kept}"));
    assert_eq!([&cut["height"], &cut["totals"], &cut["dropped_ids"]], [&kept, &totals, &json!(["lost", "f", "c"])]);
    assert_eq!([&cut["dropped_freezes"][0]["account"], &cut["dropped_periods"][0]["date"]], ["a2", "2020-01-31"]);
    assert!(!cluster.data(0).exists());
    assert!(!cluster.key(0).exists());

    for file in ["b/000001/keys.txt", "b/000002/manifest.toml", "b/000002/checkpoint.txt"] {
        fs::write(ctl.file(file), "").unwrap();
    }
    let whole = json("--keys keys.txt");
    assert!(whole["height"] == last, "{whole}");
    assert_eq!(whole["trusted_keys"], true, "{whole}");
    assert!(whole["damage"][2].is_string(), "{whole}");
    fs::remove_file(ctl.file("b/000003/checkpoint.txt")).unwrap();
    let (_, message) = fails(&ctl, 6, "restore b --dry-run --keys keys.txt");
    assert!(message.contains(&format!("--to block:{kept} --keys keys.txt --dry-run")), "{message}");
    assert!(drill("-o table").contains("not authenticated"));

    fs::remove_dir_all(ctl.file("b/000002")).unwrap();
    for to in ["", " --to 2099-01-01", &format!(" --to {last}")] {
        let (_, message) = fails(&ctl, 6, &restore(&cluster, &format!("b --keys keys.txt{to}")));
        assert!(message.contains("b/000002: it is missing"), "{message}");
        assert!(message.contains(&format!("is block {kept},")), "{message}");
    }
    let time = raftbank_client::when::utc(cut["time_ms"].as_u64().unwrap());
    assert_eq!(json(&format!("--to {time}"))["height"], kept);
    let (_, message) = fails(&ctl, 6, &restore(&cluster, "b --keys keys.txt"));
    // As a killed restore leaves it.
    Job { source: Source::Backup, stage: Stage::Building, task: None }.write(&cluster.data(0)).unwrap();
    let config = cluster.config(0);
    for flags in [&["--init"][..], &[]] {
        let output = Command::new(program("raftbankd").unwrap()).arg("--config").arg(&config).args(flags).output();
        assert!(String::from_utf8(output.unwrap().stderr).unwrap().contains("has not finished"), "{flags:?}");
    }
    let doctor =
        cluster.ctl(0).within("2s").object(&["doctor", "--config", config.to_str().unwrap()]).unwrap().1.to_string();
    assert!(!doctor.contains("--init"), "{doctor}");
    assert!(!doctor.contains("cluster install"), "{doctor}");
    let printed = ctl.text(&words(message.split_once("bankctl ").unwrap().1)).unwrap();
    for expected in
        ["\n  freeze a2  (block", "\n  period close 2020-01-31  (block", "cannot be read: 1.", "by a quorum"]
    {
        assert!(printed.contains(expected), "{expected} in {printed}");
    }
    assert_eq!(run(&ctl, &format!("verify --data-dir {}", cluster.data(0).display()))["ok"], true);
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
    assert!(output.status.success(), "{output:?}");
    assert!(warns, "{output:?}");
    fails(&ctl, 2, "backup verify list --record");
    assert_eq!(level(), "problem", "the backup is gone");
}

#[tokio::test]
async fn root_does_not_block_the_owner_of_the_directory() {
    const USER: u32 = 4_242;
    if !rustix::process::geteuid().is_root() {
        return raftbank_os::skipped("only root can act as another user");
    }
    let (cluster, ctl) = single_node().await;
    let dir = ctl.file("bk");
    let bankctl = ctl.file("bankctl");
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
    let config = cluster.config(0).display().to_string();
    let data = cluster.data(0).display().to_string();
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
        // Its secret exists nowhere else.
        (1, "raftbank-httpd --config httpd.toml token add shop --role read --local".to_owned()),
        (0, "raftbank-httpd --config httpd.toml token list --local".to_owned()),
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

#[tokio::test]
async fn encrypted_off_site_copy_is_unreadable_and_restores() {
    if Command::new("rclone").arg("version").output().is_err() {
        return raftbank_os::skipped("rclone is not installed");
    }
    let (_cluster, ctl) = single_node().await;
    ctl.save("keys.txt", &["keys"]).unwrap();
    let (_, section) = GUIDE.split_once("### Encrypt the copy").unwrap();
    let local =
        |block: &str| block.replace("/var/backups/", "./").replace("/root/", "./").replace("remote:", "./vault/");
    let blocks = section.split("\n\n").filter(|block| block.starts_with("    ")).take(3).map(local);
    let [set_up, upload, download] = blocks.collect::<Vec<_>>().try_into().unwrap();
    assert!(
        ![&set_up, &upload, &download].iter().any(|script| script.contains(" /")),
        "they stay in the test's directory"
    );
    let rclone = |script: &str| shell(&ctl, &format!("export RCLONE_CONFIG=rclone.conf XDG_CACHE_HOME=$PWD\n{script}"));
    rclone(&set_up);
    let mut head = Value::Null;
    for id in ["first", "second"] {
        run(&ctl, &format!("transfer a0 a1 1 --id {id}"));
        head = run(&ctl, &timer())["head"].take();
        rclone(&upload);
    }
    shell(
        &ctl,
        "test -n \"$(find vault -type f)\"; test -z \"$(grep -rl raftbank vault)\"; test -z \"$(find vault -name '*.t*')\"",
    );

    fs::remove_dir_all(ctl.file("raftbank")).unwrap();
    rclone(&download);
    assert_eq!(run(&ctl, "restore backup --dry-run --keys keys.txt")["head"], head);
}
