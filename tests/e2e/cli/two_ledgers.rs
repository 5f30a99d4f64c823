//! A machine with both an installed node and a development cluster.

use std::path::Path;
use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::ctl::DevUp;
use raftbank_tests::terminal::Terminal;

/// Runs `bankctl` where `installed/n1.sock` appears as the socket of `raftbankd.service`.
fn bankctl(dir: &Path, line: &str) -> Command {
    let script = format!(
        "mount -t tmpfs none /run && mkdir /run/raftbank && ln -s $PWD/installed/n1.sock /run/raftbank/raftbankd.sock \
         && unset BANKCTL_SOCKET && exec {} {line}",
        program("bankctl").unwrap().display()
    );
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", &script]).current_dir(dir);
    command
}

#[test]
fn write_says_which_ledger_it_would_use() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    if !bankctl(dir, "version").output().is_ok_and(|output| output.status.success()) {
        return raftbank_os::skipped("cannot create a mount namespace");
    }
    let options = ["-n", "1", "--relays", "1", "--no-http"];
    let installed = DevUp::start(&dir.join("installed"), &options).unwrap();
    let warning = |line: &str| {
        let output = bankctl(dir, line).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stderr).contains("export BANKCTL_SOCKET=$PWD/raftbank-dev")
    };
    assert!(!warning("open alone"));

    let dev = DevUp::start(&dir.join("raftbank-dev"), &options).unwrap();
    assert!(warning("open script"));
    installed.ctl("n1").json(&["balance", "script"]).unwrap();
    assert!(!warning("balance script"));
    assert!(!warning("--socket raftbank-dev open chosen"));
    dev.ctl("n1").json(&["balance", "chosen"]).unwrap();

    for (answer, exit_code) in [("\r", 4), ("y\r", 0)] {
        installed.ctl("n1").fails(3, &["balance", "asked"]).unwrap();
        let mut terminal = Terminal::start(&bankctl(dir, "--node n1 open asked")).unwrap();
        terminal.expect("Go on with the installed ledger? [y/N] ").unwrap();
        terminal.press(answer).unwrap();
        assert_eq!(terminal.finish().unwrap().0, Some(exit_code));
    }
    installed.ctl("n1").json(&["balance", "asked"]).unwrap();

    let mut piped = Terminal::start(&bankctl(dir, "put motd - </dev/null")).unwrap();
    piped.expect("Go on with the installed ledger? [y/N] ").unwrap();
    piped.press("\r").unwrap();
    assert_eq!(piped.finish().unwrap().0, Some(4));
}
