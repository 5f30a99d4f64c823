//! `bankctl` in scripts and pipelines: who is asked, the shell's exit code, and non-blocking streams.

use std::fs;
use std::io::{Read, Write};
use std::process::{Command, Stdio};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;
use raftbank_tests::process::Process;
use raftbank_tests::terminal::Terminal;
use rustix::fs::{OFlags, fcntl_setfl};

async fn one_node() -> Cluster {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.converged().await.unwrap();
    cluster
}

#[tokio::test]
async fn person_is_asked_in_any_pipeline_and_a_script_is_refused() {
    let cluster = one_node().await;
    let ctl = cluster.ctl(0);
    let (exit_code, refusal) = ctl.object(&["bench", "--seconds", "1"]).unwrap();
    assert_eq!((exit_code, refusal["error"]["code"].as_str()), (4, Some("not_confirmed")), "{refusal}");
    assert!(refusal["error"]["message"].as_str().unwrap().ends_with("add --yes"), "{refusal}");

    let bench = format!("{} --socket {} bench", program("bankctl").unwrap().display(), cluster.socket(0).display());
    let mut shell = Terminal::start(Command::new("bash").arg("--norc")).unwrap();
    shell.press("unset HISTFILE\r").unwrap();
    // sudo starts a piped command in the background, as the last line does.
    for line in ["BENCH | cat", "BENCH 2>&1 | cat", "echo y | BENCH", "BENCH & wait; fg"] {
        shell.press(&format!("{}; echo ended-$((6 * 7))\r", line.replace("BENCH", &bench))).unwrap();
        shell.expect("Start the benchmark? [y/N] ").unwrap();
        shell.press("n\r").unwrap();
        shell.expect("cancelled; nothing was executed").unwrap();
        shell.expect("ended-42").unwrap();
    }
    ctl.fails(3, &["balance", "bench:0000000"]).unwrap();
}

#[tokio::test]
async fn piped_shell_exits_with_its_worst_code_and_skips_comments() {
    let cluster = one_node().await;
    let ctl = cluster.ctl(0);
    for (script, exit_code) in [
        ("# Kim's account\nopen kim # not an argument\n  #\ndeposit kim 5 --id tip --memo #17\nbalance --help\n", 0),
        ("nonsense\nbalance kim\n", 2),
        ("transfer kim a0 6\nnonsense\nbalance kim\nexit\n", 3),
        ("close nobody\nbalance kim\n", 3),
        ("transfer kim a0 6\nbalance kim --socket absent.sock\ntransfer kim a0 6\n", 4),
    ] {
        let output = ctl.run_with(&["shell"], script.as_bytes()).unwrap();
        assert_eq!(output.status.code(), Some(exit_code), "{script}: {output:?}");
    }
    assert_eq!(ctl.json(&["show", "tip"]).unwrap()["memo"], "#17");

    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    fs::write(ctl.file("script"), "open first\nopen second\n").unwrap();
    let mut shell = ctl.command(&["shell"]).unwrap();
    let unread = shell.stdin(fs::File::open(ctl.file("script")).unwrap()).stdout(writer).output().unwrap();
    assert_eq!(unread.status.code(), Some(4), "a command was skipped: {unread:?}");
}

/// Whether a thread of the process waits in `poll`, or the process has ended.
fn waits_or_has_ended(process: &mut Process) -> bool {
    let threads = fs::read_dir(format!("/proc/{}/task", process.id())).into_iter().flatten().flatten();
    let mut places = threads.filter_map(|thread| fs::read_to_string(thread.path().join("wchan")).ok());
    places.any(|place| place.contains("poll") && !place.contains("ep")) || process.try_wait().unwrap().is_some()
}

#[tokio::test]
async fn full_non_blocking_pipe_is_waited_for() {
    let mut cluster = one_node().await;
    let assert_complete = |mut command: Command, ending: &str| {
        let (mut reader, mut writer) = std::io::pipe().unwrap();
        fcntl_setfl(&writer, OFlags::NONBLOCK).unwrap();
        while writer.write(&[b'\n'; 4_096]).is_ok() {}
        let mut process = Process::spawn(command.stdin(Stdio::null()).stdout(writer)).unwrap();
        drop(command);
        eventually("it meets the full pipe", || waits_or_has_ended(&mut process));
        let mut printed = String::new();
        reader.read_to_string(&mut printed).unwrap();
        assert!(process.wait().unwrap().success() && printed.contains(ending), "{ending}: {}", printed.trim());
    };
    assert_complete(cluster.ctl(0).command(&["accounts"]).unwrap(), "world");
    assert_complete(cluster.ctl(0).command(&["--help"]).unwrap(), "Exit codes");
    cluster.stop_node(0).await.unwrap();
    for (flag, ending) in [("--dump", "damage"), ("--verify", "uncommitted")] {
        let mut command = Command::new(program("raftbankd").unwrap());
        command.arg(flag).arg(cluster.data(0));
        assert_complete(command, ending);
    }
}
