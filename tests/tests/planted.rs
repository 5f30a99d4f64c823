//! Planted bugs stay out of what ships.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

use raftbank_planted::{Bug, VARIABLE};
use raftbank_tests::binaries::program;
use raftbank_tests::mutants;

/// The texts among these that a program's file holds. `grep` is far quicker than a test that is not optimised.
fn held<'a>(program: &Path, texts: &[&'a str]) -> Vec<&'a str> {
    let patterns = texts.iter().flat_map(|text| ["-e", text]);
    let output = Command::new("grep").args(["-a", "-o", "-h", "-F"]).args(patterns).arg(program).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    let found = String::from_utf8_lossy(&output.stdout).into_owned();
    texts.iter().copied().filter(|text| found.lines().any(|line| line == *text)).collect()
}

#[test]
fn shipped_programs_have_no_trace_of_them() {
    for name in ["raftbankd", "raftbank-relayd"] {
        let program = program(name).unwrap();
        assert_eq!(held(&program, &[name]), [name], "its own name is in it");
        let mutants = Bug::ALL.into_iter().flat_map(|bug| [bug.name(), bug.describe()]);
        let traces: Vec<&str> = mutants.chain([VARIABLE]).collect();
        assert_eq!(held(&program, &traces), [""; 0], "{name} was built with planted bugs");
    }
}

#[test]
fn somebody_hunts_each_of_them() {
    for bug in Bug::ALL {
        assert!(!mutants::hunters(bug).is_empty(), "{}", bug.name());
    }
}
