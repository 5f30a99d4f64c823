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
fn write_needs_an_answer_or_a_named_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    if !bankctl(dir, "version").output().is_ok_and(|output| output.status.success()) {
        return raftbank_os::skipped("cannot create a mount namespace");
    }
    let options = ["-n", "1", "--relays", "1", "--no-http"];
    let installed = DevUp::start(&dir.join("installed"), &options).unwrap();
    let succeeds = |line: &str| {
        let output = bankctl(dir, line).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    succeeds("open alone");

    let dev = DevUp::start(&dir.join("raftbank-dev"), &options).unwrap();
    let refused = bankctl(dir, "open script").output().unwrap();
    assert_eq!(refused.status.code(), Some(4), "{refused:?}");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("BANKCTL_SOCKET=raftbank-dev or"), "{refused:?}");
    installed.ctl("n1").fails(3, &["balance", "script"]).unwrap();
    succeeds("balance alone");
    succeeds("--socket /run/raftbank/raftbankd.sock open script");
    succeeds("--socket raftbank-dev open chosen");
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
