//! The shipped programs contain no mutants, and the mutation suite has them all.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use raftbank_mutants::{Mutant, VARIABLE};
use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::mutants::{self, copy, patches};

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

#[test]
fn patches_apply_together() {
    if let Err(error) = patches::apply(&workspace()) {
        panic!("{error:?}");
    }
}

/// The names in the `mutant!` calls of a text.
fn guarded(text: &str) -> BTreeSet<String> {
    let arguments = text.split("mutant!(").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    arguments.flat_map(|names| names.split(['|', ','])).map(|name| name.trim().to_owned()).collect()
}

#[test]
fn every_mutant_has_a_site_or_a_patch() {
    let mut found = BTreeSet::new();
    for path in copy::sources(&workspace()).unwrap().iter().filter(|path| path.ends_with("rules/mutants.rs")) {
        found.extend(guarded(&fs::read_to_string(workspace().join(path)).unwrap()));
    }
    for (name, patch) in patches::read(&workspace()).unwrap() {
        let mutant = Mutant::find(&name).unwrap_or_else(|| panic!("{name}.patch is not named after a mutant"));
        let own = BTreeSet::from([format!("{mutant:?}")]);
        assert_eq!(guarded(&patch), own, "{name}.patch must guard its bug with its own mutant");
        found.extend(own);
    }
    let lost: Vec<_> = Mutant::ALL.into_iter().filter(|mutant| !found.contains(&format!("{mutant:?}"))).collect();
    assert!(lost.is_empty(), "neither in a rules/mutants.rs nor in {}: {lost:?}", patches::DIR);
}
