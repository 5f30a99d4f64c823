//! The shipped programs contain no mutants.

use std::path::Path;
use std::process::Command;

use raftbank_mutants::{Mutant, VARIABLE};
use raftbank_tests::binaries::program;
use raftbank_tests::mutants;

/// Those of `texts` that occur in the executable. `grep` is far faster than an unoptimised test.
fn contained<'a>(program: &Path, texts: &[&'a str]) -> Vec<&'a str> {
    let patterns = texts.iter().flat_map(|text| ["-e", text]);
    let output = Command::new("grep").args(["-a", "-o", "-h", "-F"]).args(patterns).arg(program).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    let found = String::from_utf8_lossy(&output.stdout).into_owned();
    texts.iter().copied().filter(|text| found.lines().any(|line| line == *text)).collect()
}

#[test]
fn shipped_programs_contain_no_mutants() {
    for name in ["raftbankd", "raftbank-relayd"] {
        let program = program(name).unwrap();
        assert_eq!(contained(&program, &[name]), [name], "its own name is in it");
        let mutants = Mutant::ALL.into_iter().flat_map(|mutant| [mutant.name(), mutant.describe()]);
        let traces: Vec<&str> = mutants.chain([VARIABLE]).collect();
        assert_eq!(contained(&program, &traces), [""; 0], "{name} was built with mutants");
    }
}

#[test]
fn every_mutant_has_a_test_suite() {
    for mutant in Mutant::ALL {
        assert!(!mutants::suites(mutant).is_empty(), "{}", mutant.name());
    }
}
