//! A closed pipe does not change the exit code, but any other write error on standard output is a failure.

use std::fs::File;
use std::process::{Command, Output, Stdio};

fn bankctl(words: &[&str], stdout: Stdio) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    command.args(words).env("BANKCTL_SOCKET", "/nowhere/n.sock").env("BANKCTL_RELAY_SOCKET", "/nowhere/r.sock");
    command.stdin(Stdio::null()).stdout(stdout).stderr(Stdio::piped()).spawn().unwrap().wait_with_output().unwrap()
}

#[test]
fn full_disk_fails_with_its_cause() {
    for words in [&["-o", "json", "balance", "alice"][..], &["--help"], &["--version"]] {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let output = bankctl(words, full.into());
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{words:?}: {output:?}");
        assert!(stderr.contains("No space left on device"), "{words:?}: {output:?}");
    }
}

#[test]
fn closed_pipe_does_not_change_the_exit_code() {
    for (words, code) in [(&["-o", "json", "transfer", "a", "b", "1"][..], 4), (&["-o", "json", "block", "x"], 2)] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = bankctl(words, writer.into());
        assert_eq!(output.status.code(), Some(code), "{words:?}: {output:?}");
    }
}

#[test]
fn each_line_of_standard_error_is_one_write() {
    // A datagram socket keeps the writes apart.
    let (stderr, writes) = std::os::unix::net::UnixDatagram::pair().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    command.args(["--socket", "nobody.sock", "balance", "no such name"]).stderr(std::os::fd::OwnedFd::from(stderr));
    assert!(!command.status().unwrap().success());
    let mut buffer = [0; 4_096];
    let length = writes.recv(&mut buffer).unwrap();
    let first = String::from_utf8_lossy(&buffer[..length]);
    assert!(first.starts_with("error: "), "{first:?}");
    assert!(first.ends_with('\n'), "{first:?}");
}
