//! Runs the transcripts of `docs/guide/experiments.md`, each named terminal on a pseudo-terminal.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::terminal::Terminal;
use raftbank_tests::wait::poll_blocking;

/// Interrupts its programs even if the test fails, so that `dev up` stops its own children.
#[derive(Default)]
struct Terminals(BTreeMap<String, Terminal>);

impl Drop for Terminals {
    fn drop(&mut self) {
        for mut terminal in std::mem::take(&mut self.0).into_values() {
            let _ = terminal.press("\x03").and_then(|()| terminal.finish());
        }
    }
}

/// Splits a typed line into its prompt and the rest.
fn typed(line: &str) -> Option<(&str, &str)> {
    let (prompt, rest) = line.split_once(' ').unwrap_or((line, ""));
    prompt.ends_with(['$', '>']).then_some((prompt, rest))
}

/// Leaders, terms and indexes vary from run to run, so numbers must match only in a balance.
fn shows(output: &str, expected: &str) -> bool {
    let normal = |text: &str| text.replace(|c: char| c.is_ascii_digit() && !expected.starts_with("bob "), "");
    output.lines().any(|line| normal(expected).split('…').all(|part| normal(line).contains(part.trim())))
}

fn wait_for(expected: &[&str], mut output: impl FnMut() -> String) {
    let mut last = String::new();
    let found = poll_blocking("the guide's output", || {
        last = output();
        Ok(expected.iter().all(|line| shows(&last, line)).then_some(()))
    });
    assert!(found.is_ok(), "expected {expected:?} in:\n{last}");
}

fn follow_guide(engine: &str, until_heading: Option<&str>) {
    let guide = std::fs::read_to_string(workspace().join("docs/guide/experiments.md")).unwrap();
    let guide = until_heading.map_or(&*guide, |heading| guide.split_once(heading).unwrap().0);
    let guide = guide.replace("dev init --", &format!("dev init --engine {engine} --"));
    let blocks = guide.split("```console\n").skip(1).map(|block| block.split_once("```").unwrap().0);
    let lines: Vec<_> = blocks.flat_map(str::lines).collect();
    assert!(lines.len() > 50);
    let dir = tempfile::tempdir().unwrap();
    let command = |line: &str| {
        let mut words = line.split(' ');
        let mut command = Command::new("env");
        command.args(["-u", "BANKCTL_RELAY_SOCKET", "NO_COLOR=1"]);
        command.arg(format!("BANKCTL_SOCKET={}/raftbank-dev", dir.path().display()));
        command.arg(program(words.next().unwrap()).unwrap()).args(words).current_dir(dir.path());
        command
    };
    let mut terminals = Terminals::default();
    for step in lines.chunk_by(|_, next| typed(next).is_none()) {
        let (prompt, line) = typed(step[0]).unwrap();
        let expected = &step[1..];
        let name = if prompt.ends_with('>') { "atm$" } else { prompt };
        match (prompt, line) {
            ("$", _) => {
                // A reader is slower than this test, which retries until the cluster has caught up.
                let id = if line.contains(" transfer ") {
                    format!(" --id {}", line.replace(' ', "-"))
                } else {
                    String::new()
                };
                let exit_code = if expected.concat().starts_with("error") { 4 } else { 0 };
                wait_for(&[expected, &["expected exit: true"]].concat(), || {
                    let output = command(&format!("{line}{id}")).output().unwrap();
                    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
                    format!("{text}\nexpected exit: {}", output.status.code() == Some(exit_code))
                });
                continue;
            }
            (_, "^C" | "exit") => {
                let mut terminal = terminals.0.remove(name).unwrap();
                terminal.press(if line == "exit" { "exit\r" } else { "\x03" }).unwrap();
                let (exit_code, shown) = terminal.finish().unwrap();
                assert_eq!(exit_code, Some(0), "{shown}");
                continue;
            }
            (_, "") => {}
            _ if prompt.ends_with('>') => {
                let shell = terminals.0.get_mut(name).unwrap();
                shell.expect(prompt).unwrap();
                shell.press(&format!("{line}\r")).unwrap();
                shell.expect("\n").unwrap();
            }
            _ => _ = terminals.0.insert(name.to_owned(), Terminal::start(&command(line)).unwrap()),
        }
        wait_for(expected, || terminals.0[name].shown());
    }
    for line in ["bankctl dev init", "bankctl dev up"] {
        let (exit_code, shown) = Terminal::start(&command(line)).unwrap().finish().unwrap();
        assert_eq!(exit_code, Some(2), "{shown}");
        assert!(shown.contains("started by hand"), "{shown}");
    }
    let mut elsewhere = Command::new(program("bankctl").unwrap());
    elsewhere.args(["balance", "bob"]).env_remove("BANKCTL_SOCKET").current_dir(dir.path().join("paxos"));
    let output = elsewhere.output().unwrap();
    let is_installed = Path::new("/run/raftbank").exists();
    assert!(is_installed || String::from_utf8_lossy(&output.stderr).contains("./raftbank-dev"), "{output:?}");
}

#[test]
fn guide_works_with_the_default_timers() {
    follow_guide("raft", Some("### Switch to slow timers"));
}

#[test]
#[ignore = "slow"]
fn whole_guide_works_under_raft() {
    follow_guide("raft", None);
}

#[test]
#[ignore = "slow"]
fn whole_guide_works_under_paxos() {
    follow_guide("paxos", None);
}
