//! Daemons that run in terminals of their own: what they show, and what a closed or blocked terminal does to them.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use raftbank_client::NodeClient;
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::TIMEOUT;
use raftbank_tests::ctl::Ctl;
use raftbank_tests::process::{Process, signal_to};
use raftbank_tests::terminal::Terminal;
use raftbank_tests::wait::eventually;
use tempfile::TempDir;

const DAEMONS: [(&str, &str); 3] = [("raftbank-relayd", "relay"), ("raftbankd", "n1"), ("raftbank-httpd", "http")];

/// A cluster of one node from `dev init`.
struct Manual {
    dir: TempDir,
    ctl: Ctl,
}

impl Manual {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ctl = Ctl::new(dir.path(), &dir.path().join("relay.sock"), dir.path());
        let words = ["dev", "init", "-n", "1", "--relays", "1", "--accounts", "alice:100000,bob:0", "--dir", "."];
        ctl.text(&words).unwrap();
        Self { dir, ctl }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn daemon(&self, name: &str, config: &str) -> Command {
        let mut command = Command::new(program(name).unwrap());
        command.arg("--config").arg(self.file(&format!("{config}.toml")));
        command
    }

    /// Starts a shell, types the line into it, and returns the process id of that job.
    fn job(&self, line: &str) -> (Terminal, u32) {
        let mut shell = Command::new("bash");
        let mut terminal = Terminal::start(shell.arg("--norc").current_dir(self.dir.path())).unwrap();
        let _ = fs::remove_file(self.file("pid"));
        terminal.press(&format!("unset HISTFILE; sh -c 'echo $$ >pid; exec {line}'\r")).unwrap();
        let pid = || fs::read_to_string(self.file("pid")).ok()?.trim().parse().ok();
        eventually("the job starts", || pid().is_some());
        (terminal, pid().unwrap())
    }

    /// The line that starts a daemon, with its log in the directory `name.log`.
    fn line(&self, name: &str, config: &str) -> String {
        let prefix = name.to_uppercase().replace('-', "_");
        format!("env {prefix}_LOG__DIR={config}.log {} --config {config}.toml", program(name).unwrap().display())
    }

    fn wait_for_log(&self, config: &str, texts: &[&str]) {
        eventually(&format!("{config} logs one of {texts:?}"), || self.has_logged(config, texts));
    }

    fn has_logged(&self, config: &str, texts: &[&str]) -> bool {
        let mut files = fs::read_dir(self.file(&format!("{config}.log"))).into_iter().flatten().flatten();
        files.any(|file| texts.iter().any(|text| fs::read_to_string(file.path()).unwrap().contains(text)))
    }

    fn pay(&self) {
        let words = ["transfer", "alice", "bob", "1", "--id", "first"];
        eventually("a payment commits", || self.ctl.run(&words).unwrap().status.success());
    }
}

fn has_ended(pid: u32) -> bool {
    !fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z"))
}

const STARTED: [&str; 3] = ["forwards no messages", "role changed", "serves http"];

#[test]
fn kill_reloads_a_daemon_and_closing_its_terminal_stops_it() {
    let cluster = Manual::new();
    for (name, config) in DAEMONS {
        let (terminal, pid) = cluster.job(&cluster.line(name, config));
        cluster.wait_for_log(config, &STARTED);
        signal_to(pid, libc::SIGHUP).unwrap();
        cluster.wait_for_log(config, &["reloaded"]);
        terminal.close();
        cluster.wait_for_log(config, &["stopped on request"]);
        eventually("the daemon ends", || has_ended(pid));
    }
}

/// Does what sudo does in a pipeline: runs a command on a second terminal, which stays open, and passes a hangup on.
const SECOND_TERMINAL: &str = "
import os, pty, signal, sys
child, terminal = pty.fork()
if child == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
signal.signal(signal.SIGHUP, lambda *_: os.kill(child, signal.SIGHUP))
signal.signal(signal.SIGTERM, lambda *_: os.kill(child, signal.SIGKILL))
os.waitpid(child, 0)
";

#[test]
fn closing_the_outer_of_two_terminals_stops_a_daemon() {
    let cluster = Manual::new();
    fs::write(cluster.file("second.py"), SECOND_TERMINAL).unwrap();
    let (terminal, pid) = cluster.job(&format!("python3 second.py {}", cluster.line("raftbankd", "n1")));
    cluster.wait_for_log("n1", &STARTED);
    terminal.close();
    cluster.wait_for_log("n1", &["reloaded", "stopped on request"]);
    let has_reloaded = cluster.has_logged("n1", &["reloaded"]);
    let _ = signal_to(pid, libc::SIGTERM);
    assert!(!has_reloaded);
}

#[test]
fn daemon_under_nohup_outlives_its_terminal() {
    let cluster = Manual::new();
    let (terminal, pid) = cluster.job(&format!("nohup {}", cluster.line("raftbankd", "n1")));
    cluster.wait_for_log("n1", &STARTED);
    terminal.close();
    cluster.wait_for_log("n1", &["reloaded", "stopped on request"]);
    let paid = cluster.ctl.run(&["transfer", "alice", "bob", "1"]).unwrap();
    signal_to(pid, libc::SIGKILL).unwrap();
    assert!(paid.status.success(), "{paid:?}");
}

#[test]
fn closing_the_terminal_of_dev_up_stops_its_cluster() {
    let cluster = Manual::new();
    let (mut terminal, pid) = cluster.job(&format!("{} dev up --dir .", program("bankctl").unwrap().display()));
    terminal.expect("ready").unwrap();
    terminal.close();
    eventually("dev up ends", || has_ended(pid));
    for name in ["n1", "relay", "http"] {
        let log = fs::read_to_string(cluster.file(&format!("logs/{name}.log"))).unwrap();
        assert!(log.contains("stopped on request"), "{log}");
    }
}

#[test]
fn node_shows_its_blocks_and_elections_and_pays_on_after_ctrl_s() {
    let cluster = Manual::new();
    let mut terminal = Terminal::start_sized(&cluster.daemon("raftbankd", "n1"), 80, 24).unwrap();
    terminal.expect("term 1: n1 leads").unwrap();
    cluster.pay();
    let hash = cluster.ctl.json(&["status"]).unwrap()["head"].as_str().unwrap()[..12].to_owned();
    terminal.expect(&format!(" block 1  {hash}  alice -> bob 1\r\n")).unwrap();
    assert!(!terminal.shown().contains("INFO"), "{}", terminal.shown());

    terminal.press("\x13").unwrap();
    for _ in 0..3 {
        cluster.ctl.json(&["transfer", "alice", "bob", "2"]).unwrap();
    }
    terminal.press("\x11").unwrap();
    terminal.expect("block 4").unwrap();
}

#[tokio::test]
async fn unread_standard_error_costs_only_log_lines() {
    let cluster = Manual::new();
    let mut command = cluster.daemon("raftbankd", "n1");
    let mut node = Process::spawn(command.env("RAFTBANKD_LOG__LEVEL", "debug").stderr(Stdio::piped())).unwrap();
    cluster.pay();
    // Each read logs a line, so these fill both the pipe and the queue.
    let client = NodeClient::new(cluster.file("n1.sock"), TIMEOUT);
    for _ in 0..10_000 {
        client.balance("bob", false).await.unwrap();
    }
    cluster.ctl.json(&["transfer", "alice", "bob", "1"]).unwrap();

    node.signal(libc::SIGTERM).unwrap();
    let lines = BufReader::new(node.stderr.take().unwrap()).lines().map(Result::unwrap);
    let log = lines.filter(|line| !line.contains("DEBUG")).collect::<Vec<_>>().join("\n");
    assert!(log.contains("log lines so far because standard error did not take them"), "{log}");
    assert!(log.ends_with("stopped on request"), "{log}");
}

#[test]
fn reason_for_a_failure_reaches_a_slow_reader() {
    let cluster = Manual::new();
    let (mut reader, mut writer) = std::io::pipe().unwrap();
    // As much as a pipe holds.
    writer.write_all(&[b'\n'; 1 << 16]).unwrap();
    let mut command = cluster.daemon("raftbankd", "n1");
    let _node = Process::spawn(command.env("RAFTBANKD_NODE__SOCKET", "/dev/null").stderr(writer)).unwrap();
    drop(command);
    // Longer than the queued lines get.
    std::thread::sleep(Duration::from_secs(5));
    let mut log = String::new();
    reader.read_to_string(&mut log).unwrap();
    assert!(log.trim_end().lines().last().unwrap().contains("/dev/null exists and is not a socket"), "{}", log.trim());
}

#[test]
fn check_config_rejects_what_a_start_would() {
    let cluster = Manual::new();
    let long = format!("/tmp/{}", "x".repeat(110));
    fs::set_permissions(cluster.file("n1"), fs::Permissions::from_mode(0o550)).unwrap();
    let read_only = cluster.daemon("raftbankd", "n1").arg("--check-config").output().unwrap();
    fs::set_permissions(cluster.file("n1"), fs::Permissions::from_mode(0o750)).unwrap();
    assert_eq!(read_only.status.code(), Some(2), "{read_only:?}");
    assert!(String::from_utf8_lossy(&read_only.stderr).contains("n1\" is read-only"), "{read_only:?}");
    for (name, config, key, value, cause) in [
        ("raftbankd", "n1", "NODE__DATA_DIR", "/proc/none", "node.data_dir"),
        ("raftbank-relayd", "relay", "RELAY__DATA_DIR", "/proc/none", "relay.data_dir"),
        ("raftbankd", "n1", "LOG__DIR", "/proc/none", "log.dir"),
        ("raftbankd", "n1", "NODE__SOCKET", "/none/n1.sock", "No such file"),
        ("raftbankd", "n1", "NODE__SOCKET", &long, "is 107"),
        ("raftbankd", "n1", "RELAY__SECRET", "/dev/zero", "longer than"),
        ("raftbank-relayd", "relay", "LOG__DIR", "/dev/null", "log.dir"),
        ("raftbank-relayd", "relay", "RELAY__SOCKET", "/dev/null", "not a socket"),
        ("raftbank-relayd", "relay", "RELAY__SECRET", "/dev/zero", "longer than"),
        ("raftbank-httpd", "http", "LOG__DIR", "/proc/none", "log.dir"),
    ] {
        let variable = format!("{}_{key}", name.to_uppercase().replace('-', "_"));
        let output = cluster.daemon(name, config).arg("--check-config").env(variable, value).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(cause), "{output:?}");
    }
}
