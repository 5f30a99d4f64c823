//! Runs both simulators, and tests the harness in `tests/src`. As unit tests, these would compile the harness twice.
#![allow(clippy::unwrap_used)]

mod cluster_sim;
mod consensus_scenes;
mod consensus_sim;
mod counts;
mod damage;
mod history;
mod kernel;
mod mutants;
mod seeds;

#[test]
fn harness_has_no_unit_test_because_none_would_run() {
    let root = raftbank_tests::binaries::workspace().join("tests/src");
    let files = raftbank_tests::mutants::copy::sources(&root).unwrap();
    assert!(!files.is_empty());
    for file in files {
        let text = std::fs::read_to_string(root.join(&file)).unwrap();
        let has_tests = ["#[test]", "#[tokio::test", "#[cfg(test)]"].iter().any(|attribute| text.contains(attribute));
        assert!(!has_tests, "move the tests of tests/src/{} to tests/harness", file.display());
    }
}
