//! Overlong input gets a short error and does not affect later commands.

use std::fs::File;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

/// Redirects the output to files, so that a hung process can be killed.
fn bankctl(words: &[&str], input: &str) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    std::fs::write(path("in"), input).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    command.arg("--socket").arg(path("node.sock")).arg("--relay-socket").arg(path("relay.sock")).args(words);
    let [out, err] = ["out", "err"].map(|name| Stdio::from(File::create(path(name)).unwrap()));
    let mut child = command.stdin(File::open(path("in")).unwrap()).stdout(out).stderr(err).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while child.try_wait().unwrap().is_none() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    let _ = child.kill(); // it has normally ended
    let [stdout, stderr] = ["out", "err"].map(|name| std::fs::read(path(name)).unwrap());
    Output { status: child.wait().unwrap(), stdout, stderr }
}

#[test]
fn shell_continues_after_an_overlong_line() {
    let output = bankctl(&["shell"], &format!("\u{feff}use a\n{}\nhelp\n", "x".repeat(1_100_000)));
    assert_eq!(output.status.code(), Some(2));
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(errors.contains("the line exceeds 1048576 bytes"), "{errors}");
    assert_eq!(errors.matches("error:").count(), 1, "{errors}");
    assert!(String::from_utf8(output.stdout).unwrap().contains("use ACCOUNT"));
}

#[test]
#[ignore = "slow"]
fn errors_quote_only_a_part_of_long_input() {
    let long = "x".repeat(100_000);
    let script = format!("{long}\nblock {long}\nstatus --{long}\n");
    for format in ["table", "json"] {
        for (words, input) in [
            (&[long.as_str()][..], ""),
            (&["transfer", "a", "b", "1", "--date", &long], ""),
            (&["linked", &long], ""),
            (&["shell"], &script),
        ] {
            let output = bankctl(&[&["-o", format], words].concat(), input);
            let length = output.stdout.len() + output.stderr.len();
            assert!((20..20_000).contains(&length), "{length} bytes of {:.20}", words[0]);
        }
    }
}
