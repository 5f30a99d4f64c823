//! A newcomer's first commands, without flags: the README's session, the life cycle of a hold, and errors under
//! injected faults.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_tests::binaries::program;
use raftbank_tests::ctl::DevUp;
use serde_json::Value;
use tempfile::TempDir;

/// `bankctl dev up`, and a shell in the same directory.
struct Session {
    dir: TempDir,
    _up: DevUp,
}

impl Session {
    /// `None` on a machine with an installed cluster, because `bankctl` would default to that.
    fn start() -> Option<Self> {
        if Path::new("/run/raftbank").exists() {
            raftbank_os::skipped("this machine has a /run/raftbank");
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        // The default directory.
        let up = DevUp::start(&dir.path().join("raftbank-dev"), &[]).unwrap();
        Some(Self { dir, _up: up })
    }

    /// Runs a shell line beside the cluster. Returns its exit code and merged output.
    fn run(&self, line: &str) -> (i32, String) {
        let bin = program("bankctl").unwrap();
        let path = format!("{}:{}", bin.parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec 2>&1; {line}")]).current_dir(self.dir.path()).env("PATH", path);
        let output = command.env_remove("BANKCTL_SOCKET").env_remove("BANKCTL_RELAY_SOCKET").output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    fn succeeds(&self, line: &str) -> String {
        let (code, text) = self.run(line);
        assert_eq!(code, 0, "{line}: {text}");
        text
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.succeeds(&format!("bankctl -o json {line}"))).unwrap()
    }
}

#[test]
fn readme_session_prints_what_it_shows() {
    let Some(shell) = Session::start() else { return };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();

    let readme = std::fs::read_to_string(root.join("README.md")).unwrap();
    let (_, session) = readme.split_once("Open another terminal").unwrap();
    let (session, _) = session.split_once("\n## ").unwrap();
    let typed: Vec<&str> = session.split("\n    $ ").skip(1).collect();
    assert!(typed.len() > 10, "{typed:?}");
    for typed in typed.into_iter().filter(|typed| !typed.starts_with("alias")) {
        let mut lines = typed.lines();
        let command = lines.next().unwrap();
        let (code, printed) = shell.run(command);
        let shown: Vec<&str> = lines.filter_map(|line| line.strip_prefix("    ")).collect();
        let refused = shown.iter().any(|line| line.starts_with("error:"));
        assert_eq!(code, if refused { 3 } else { 0 }, "{command}: {printed}");
        for line in shown {
            assert!(printed.lines().any(|printed| printed == line), "{command} does not print {line:?}: {printed}");
        }
    }
}

#[test]
fn show_follows_a_hold_through_its_life_cycle() {
    let Some(shell) = Session::start() else { return };
    let prints = |line: &str, wanted: &str| {
        let text = shell.succeeds(&format!("bankctl {line}"));
        assert!(text.contains(wanted), "{line}: no {wanted:?} in\n{text}");
    };
    shell.succeeds("bankctl open a && bankctl open b && bankctl credit a 100 --memo salary");
    shell.succeeds("bankctl transfer a b 40 --pending 1h --id hold-1 --memo room");
    prints("show hold-1", "status   held until 20");
    let captured = shell.json("post hold-1 --amount 25 --id capture-1")["height"].clone();
    prints("show hold-1", "status   captured 25 of 40 by capture-1, block 5, 20");
    prints("show capture-1", "hold     hold-1  a -> b  40  \"room\"");
    let hold = shell.json("show hold-1")["hold"].clone();
    let status = &hold["status"];
    let posted = &hold["posted"];
    let by = &hold["ended_by"];
    assert_eq!((status, posted, by), (&"posted".into(), &"25".into(), &"capture-1".into()), "{hold}");
    assert_eq!(hold["ended_height"], captured);

    shell.succeeds("bankctl transfer a b 40 --pending 1h --id hold-2 && bankctl void hold-2 --id back-1");
    prints("show hold-2", "status   voided by back-1");
    shell.succeeds("bankctl transfer a b 40 --pending 1ms --id hold-3 && sleep 0.1 && bankctl credit a 1");
    prints("show hold-3", "status   expired 20");

    // The hold predates these blocks, but its memo is still shown.
    let history = shell.json(&format!("history b --from {captured} --limit 50"));
    let first = &history["postings"][0];
    assert_eq!((&first["id"], &first["memo"], &first["change"]), (&"capture-1".into(), &"room".into(), &"25".into()));
    shell.succeeds("printf 'world,a,10,wages\\na,b,1,fee\\n' | bankctl linked -");
    let statement = shell.succeeds("bankctl statement a");
    for line in ["+100", "\"salary\"", "-25", "\"room\"", "+10", "\"wages\"", "-1 ", "\"fee\"", "closing  85"] {
        assert!(statement.contains(line), "{line}: {statement}");
    }
}

#[test]
fn words_of_the_manual_are_commands() {
    let Some(shell) = Session::start() else { return };
    let funds = |account: &str| {
        let object = shell.json(&format!("balance {account}"));
        ["balance", "held"].map(|key| object[key].as_str().unwrap().to_owned())
    };
    shell.succeeds("bankctl open a && bankctl open b && bankctl deposit a 100 && bankctl withdraw a 10");
    shell.succeeds("bankctl hold a b 5 --id hold-1 --memo room");
    assert_eq!([funds("a"), funds("b")], [["90", "5"], ["0", "0"]], "a hold pays nothing");
    // Only the same bytes are a duplicate.
    assert_eq!(shell.json("transfer a b 5 --pending 7d --id hold-1 --memo room")["duplicate"], true);
    assert_eq!(shell.json("holds a")["pending"][0]["id"], "hold-1");
    shell.succeeds("bankctl capture hold-1 --memo minibar");
    assert_eq!(shell.json("search minibar")["payments"][0]["amount"], "5");

    let script = "use b\\ndeposit 20\\nhold b a 25 --id hold-2\\ncapture hold-2 --amount 7\\nwithdraw 3 --memo cash\\n";
    let printed = shell.succeeds(&format!("printf '{script}' | bankctl shell"));
    assert_eq!([funds("a"), funds("b")], [["92", "0"], ["15", "0"]], "{printed}");
}

#[test]
#[ignore = "slow"]
fn errors_name_an_injected_fault_and_how_to_clear_it() {
    let Some(shell) = Session::start() else { return };
    shell.succeeds("bankctl open a && bankctl credit a 100");
    let fails = |line: &str, wanted: [&str; 2]| {
        let began = Instant::now();
        let (code, text) = shell.run(&format!("bankctl --timeout 1s {line}"));
        assert!([4, 5].contains(&code), "{line}: {code}, {text}");
        assert!(began.elapsed() < Duration::from_secs(5), "{line} took the default timeout: {:?}", began.elapsed());
        assert!(wanted.iter().all(|wanted| text.contains(wanted)), "{line}: no {wanted:?} in {text}");
    };
    shell.succeeds("bankctl partition set n1/n2/n3");
    let partition = ["an injected partition is active: n1 / n2 / n3", "next: bankctl partition heal"];
    fails("credit a 1", partition);
    fails("balance a", partition);
    shell.succeeds("printf 'world,a,1,x\\n' > rows.csv");
    fails("transfer --batch rows.csv", partition);
    shell.succeeds("bankctl partition heal && bankctl link loss 100");
    fails(
        "balance a",
        ["injected link faults are active: the relay drops 100 % of messages", "next: bankctl link clear"],
    );
    shell.succeeds("bankctl link clear");
    shell.succeeds("bankctl --timeout 30s balance a");
}
