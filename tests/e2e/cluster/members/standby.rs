//! A learner takes over from a voter, and mistaken membership commands change nothing.

use std::process::Command;

use raftbank_tests::binaries::workspace;
use raftbank_tests::ctl::{Ctl, DevUp, eventually};
use raftbank_tests::members;

fn roles(ctl: &Ctl) -> String {
    let listed = ctl.json(&["member"]).unwrap();
    let rows = listed["members"].as_array().unwrap().iter();
    rows.map(|row| format!("{} {}", row["id"], row["role"]).replace('"', "")).collect::<Vec<_>>().join(", ")
}

fn learner_replaces_a_dead_voter(engine: &str) {
    let dir = tempfile::tempdir().unwrap();
    let dev = DevUp::start(dir.path(), &["--engine", engine]).unwrap();
    let ctl = dev.ctl("n1");
    let run_dev =
        |words: &[&str]| ctl.text(&[&["dev"], words, &["--dir", dev.dir.to_str().unwrap()]].concat()).unwrap();
    ctl.save("old-keys", &["keys"]).unwrap();
    run_dev(&["add", "n4", "--learner"]);
    run_dev(&["kill", "n3"]);
    eventually("the advice", || ctl.text(&["status"]).unwrap().contains("bankctl member replace n3 n4"));

    let key = members::public(9).to_string();
    for (words, exit_code, code) in [
        (&["remove", "N3"][..], 3, "unknown_member"),
        (&["promote", "n44"], 3, "unknown_member"),
        (&["replace", "n33", "n4"], 3, "unknown_member"),
        (&["replace", "n33", "n9", &key], 3, "unknown_member"),
        (&["replace", "n3", "n44"], 2, "usage"),
        (&["replace", "n3", "n2"], 3, "votes_already"),
    ] {
        assert_eq!(ctl.fails(exit_code, &[&["member"], words].concat()).unwrap(), code, "{words:?}");
    }
    run_dev(&["kill", "n4"]);
    ctl.within("2s").fails(4, &["member", "replace", "n3", "n4"]).unwrap();
    assert_eq!(roles(&ctl), "n1 voter, n2 voter, n3 voter, n4 learner");

    run_dev(&["start", "n4"]);
    eventually("n4 to serve", || dev.ctl("n4").json(&["accounts"]).is_ok());
    for words in [&["replace", "n3", "n4"][..], &["replace", "n3", "n4"], &["remove", "n3"], &["promote", "n4"]] {
        assert_eq!(ctl.json(&[&["member"], words].concat()).unwrap()["ok"], true);
    }
    // A learner's successor is a learner, also when the command is repeated.
    ctl.text(&["member", "add", "r1", &members::public(8).to_string(), "--learner"]).unwrap();
    for _ in 0..2 {
        ctl.text(&["member", "replace", "r1", "r2", &key]).unwrap();
    }
    assert_eq!(ctl.fails(3, &["member", "replace", "n3", "r2"]).unwrap(), "unknown_member", "n3 has its successor");
    assert_eq!(ctl.fails(3, &["member", "replace", "n2", "n4"]).unwrap(), "votes_already", "n4 is no standby now");
    assert_eq!(roles(&ctl), "n1 voter, n2 voter, n4 voter, r2 learner");
    assert_eq!(ctl.fails(2, &["cluster", "add", "r2=127.0.0.1"]).unwrap(), "bad_argument", "r2 would get a vote");
    ctl.text(&["cluster", "add", "r2=127.0.0.1", "--learner"]).unwrap();
    // Scripts for 0.7.0 replace a member that is already gone.
    ctl.text(&["member", "replace", "n3", "n9", &members::public(7).to_string()]).unwrap();
    ctl.text(&["cluster", "replace", "r1", "r1=127.0.0.1"]).unwrap();

    run_dev(&["kill", "n2"]);
    ctl.json(&["open", "late", "--id", "late"]).unwrap();
    ctl.save("keys", &["keys", "--since", "old-keys"]).unwrap();
    ctl.save("receipt", &["receipt", "late"]).unwrap();
    ctl.json(&["verify-receipt", "receipt", "--keys", "keys"]).unwrap();
    for (mut interpreter, script, arguments) in [
        (raftbank_tests::python(), "verifier/verify.py", &["receipt", "receipt", "--keys", "keys"][..]),
        (Command::new("node"), "tests/browser/check-receipt.mjs", &["receipt", "keys"]),
    ] {
        match interpreter.arg(workspace().join(script)).args(arguments).current_dir(ctl.file("")).output() {
            Ok(output) => assert!(output.status.success(), "{script}: {output:?}"),
            Err(error) => raftbank_os::skipped(format!("{script} ({error})")),
        }
    }
}

#[test]
#[ignore = "slow, guards a guarantee"]
fn learner_replaces_a_dead_voter_with_raft() {
    learner_replaces_a_dead_voter("raft");
}

#[test]
#[ignore = "slow"]
fn learner_replaces_a_dead_voter_with_paxos() {
    learner_replaces_a_dead_voter("paxos");
}
