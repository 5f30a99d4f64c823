//! What people type first, without a flag, and what they are told: the session of the README, what became of held money, and
//! faults that somebody has ordered.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_tests::binaries::program;
use raftbank_tests::ctl::DevUp;
use serde_json::Value;
use tempfile::TempDir;

/// `bankctl dev up`, and somebody who types in the same folder.
struct Trial {
    dir: TempDir,
    _up: DevUp,
}

impl Trial {
    /// None on a machine with a bank of its own: that one would be meant.
    fn start() -> Option<Self> {
        if Path::new("/run/raftbank").exists() {
            raftbank_codec::skipped("this machine has a /run/raftbank");
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        // Where it is made if no folder is named.
        let up = DevUp::start(&dir.path().join("raftbank-dev"), &[]).unwrap();
        Some(Self { dir, _up: up })
    }

    /// Runs a line as it is typed beside the cluster: its exit code, and what a terminal shows.
    fn types(&self, line: &str) -> (i32, String) {
        let bin = program("bankctl").unwrap();
        let path = format!("{}:{}", bin.parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec 2>&1; {line}")]).current_dir(self.dir.path()).env("PATH", path);
        let output = shell.env_remove("BANKCTL_SOCKET").env_remove("BANKCTL_RELAY_SOCKET").output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    fn must(&self, line: &str) -> String {
        let (code, text) = self.types(line);
        assert_eq!(code, 0, "{line}: {text}");
        text
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.must(&format!("bankctl -o json {line}"))).unwrap()
    }
}

#[test]
fn the_session_of_the_readme_is_as_it_says() {
    let Some(trial) = Trial::start() else { return };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    std::os::unix::fs::symlink(root.join("verifier"), trial.dir.path().join("verifier")).unwrap();
    let readme = std::fs::read_to_string(root.join("README.md")).unwrap();
    let (_, session) = readme.split_once("Open another terminal").unwrap();
    let (session, _) = session.split_once("\n## ").unwrap();
    let typed: Vec<&str> = session.split("\n    $ ").skip(1).collect();
    assert!(typed.len() > 10, "{typed:?}");
    for typed in typed.into_iter().filter(|typed| !typed.starts_with("alias")) {
        let mut lines = typed.lines();
        let command = lines.next().unwrap();
        if command.starts_with("python3 ") && !raftbank_tests::has_python(command) {
            continue;
        }
        let (code, told) = trial.types(command);
        let shown: Vec<&str> = lines.filter_map(|line| line.strip_prefix("    ")).collect();
        let refused = shown.iter().any(|line| line.starts_with("error:"));
        assert_eq!(code, if refused { 3 } else { 0 }, "{command}: {told}");
        for line in shown {
            assert!(told.lines().any(|told| told == line), "{command} does not print {line:?}: {told}");
        }
    }
}

#[test]
fn held_money_can_be_followed() {
    let Some(trial) = Trial::start() else { return };
    let told = |line: &str, wanted: &str| {
        let text = trial.must(&format!("bankctl {line}"));
        assert!(text.contains(wanted), "{line}: no {wanted:?} in\n{text}");
    };
    trial.must("bankctl open a && bankctl open b && bankctl credit a 100 --memo salary");
    trial.must("bankctl transfer a b 40 --pending 1h --id hold-1 --memo room");
    told("show hold-1", "status   held until 20");
    let captured = trial.json("post hold-1 --amount 25 --id capture-1")["height"].clone();
    told("show hold-1", "status   posted 25 of 40 by capture-1, block 5, 20");
    told("show capture-1", "hold     hold-1  a -> b  40  \"room\"");
    let hold = trial.json("show hold-1")["hold"].clone();
    let (status, posted, by) = (&hold["status"], &hold["posted"], &hold["ended_by"]);
    assert_eq!((status, posted, by), (&"posted".into(), &"25".into(), &"capture-1".into()), "{hold}");
    assert_eq!(hold["ended_height"], captured);

    trial.must("bankctl transfer a b 40 --pending 1h --id hold-2 && bankctl void hold-2 --id back-1");
    told("show hold-2", "status   voided by back-1");
    trial.must("bankctl transfer a b 40 --pending 1ms --id hold-3 && sleep 0.1 && bankctl credit a 1");
    told("show hold-3", "status   expired 20");

    // The hold began before these blocks, and its memo is told all the same.
    let history = trial.json(&format!("history b --from {captured} --limit 50"));
    let first = &history["postings"][0];
    assert_eq!((&first["id"], &first["memo"], &first["change"]), (&"capture-1".into(), &"room".into(), &"25".into()));
    trial.must("printf 'world,a,10,wages\\na,b,1,fee\\n' | bankctl linked -");
    let statement = trial.must("bankctl statement a");
    for line in ["+100", "\"salary\"", "-25", "\"room\"", "+10", "\"wages\"", "-1 ", "\"fee\"", "closing  85"] {
        assert!(statement.contains(line), "{line}: {statement}");
    }
}

#[test]
fn a_fault_that_was_ordered_is_named_with_what_ends_it() {
    let Some(trial) = Trial::start() else { return };
    trial.must("bankctl open a && bankctl credit a 100");
    let fails = |line: &str, wanted: [&str; 2]| {
        let began = Instant::now();
        let (code, text) = trial.types(&format!("bankctl --timeout 1s {line}"));
        assert!([4, 5].contains(&code), "{line}: {code}, {text}");
        assert!(began.elapsed() < Duration::from_secs(3), "{line}: {:?}", began.elapsed());
        assert!(wanted.iter().all(|wanted| text.contains(wanted)), "{line}: no {wanted:?} in {text}");
    };
    trial.must("bankctl partition set n1/n2/n3");
    let partition = ["an injected partition is active: n1 / n2 / n3", "next: bankctl partition heal"];
    fails("credit a 1", partition);
    fails("balance a", partition);
    trial.must("printf 'world,a,1,x\\n' > rows.csv");
    fails("transfer --batch rows.csv", partition);
    trial.must("bankctl partition heal && bankctl link loss 100");
    fails(
        "balance a",
        ["injected link faults are active: the relay drops 100 % of messages", "next: bankctl link clear"],
    );
    trial.must("bankctl link clear");
    trial.must("bankctl --timeout 30s balance a");
}
