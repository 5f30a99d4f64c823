//! Tests the harness itself.
#![allow(clippy::unwrap_used)]

mod counts;
mod damage;
mod history;
mod mutants;

#[test]
fn harness_has_no_unit_test_because_none_would_run() {
    for folder in ["tests/harness", "tests/simulators"] {
        let root = raftbank_tests::binaries::workspace().join(folder);
        let files = raftbank_tests::mutants::copy::sources(&root).unwrap();
        assert!(!files.is_empty());
        for file in files.iter().filter(|file| !file.starts_with("tests")) {
            let text = std::fs::read_to_string(root.join(file)).unwrap();
            let has_tests =
                ["#[test]", "#[tokio::test", "#[cfg(test)]"].iter().any(|attribute| text.contains(attribute));
            assert!(!has_tests, "move the tests of {folder}/{} to {folder}/tests", file.display());
        }
    }
}
