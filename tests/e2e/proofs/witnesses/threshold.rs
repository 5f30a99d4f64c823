//! The web UI's verifier on the vectors of `witnesses N`. The other two verifiers run the whole manifest elsewhere.

use std::process::Command;

use raftbank_tests::binaries::workspace;
use raftbank_tests::vectors::cases;

#[test]
fn javascript_requires_the_same_witnesses() {
    let cases: Vec<_> =
        cases().unwrap().into_iter().filter(|case| case.args[1].contains("witnesses-receipt")).collect();
    assert!(cases.len() >= 12);
    for case in cases {
        let mut command = Command::new("node");
        command.arg(workspace().join("tests/browser/check-receipt.mjs")).args([&case.args[1], &case.args[3]]);
        let Ok(output) = command.current_dir(workspace().join("tests/vectors")).output() else {
            return raftbank_os::skipped("node is not installed");
        };
        assert_eq!(output.status.code(), Some(case.exit.into()), "{}: {output:?}", case.why);
    }
}
