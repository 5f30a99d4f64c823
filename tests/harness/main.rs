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
fn libraries_without_a_test_target_have_no_unit_test() {
    for (library, tests) in
        [("tests/src", "tests/harness"), ("ctl/src", "ctl/tests/unit"), ("gateway/src", "gateway/tests/unit")]
    {
        let root = raftbank_tests::binaries::workspace().join(library);
        let files = raftbank_tests::mutants::copy::sources(&root).unwrap();
        assert!(!files.is_empty());
        for file in files {
            let text = std::fs::read(root.join(&file)).unwrap();
            let text = String::from_utf8_lossy(&text);
            let has_tests = ["#[test]", "#[tokio::test", "#[cfg(test)]"].iter().any(|word| text.contains(word));
            assert!(!has_tests, "the tests of {library}/{} would not run: move them to {tests}", file.display());
        }
    }
}
