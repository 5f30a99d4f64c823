//! With `-o json`, every error of every command is one object on standard output.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// Runs `bankctl` in an empty directory, with no node or relay.
fn bankctl(arguments: &[&str], input: &str) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
    command
        .current_dir(dir.path())
        .args(arguments)
        .env("BANKCTL_SOCKET", "n.sock")
        .env("BANKCTL_RELAY_SOCKET", "r.sock");
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().unwrap();
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes()); // some commands do not read it
    child.wait_with_output().unwrap()
}

/// Returns each error's code, and checks that standard output has nothing else.
fn codes(output: &Output) -> Vec<String> {
    let text = String::from_utf8_lossy(&output.stdout);
    let code = |line: &str| {
        let object: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {output:?}"));
        assert_eq!(object["schema"], 1, "{line}");
        assert!(object["error"]["message"].as_str().is_some_and(|text| text.len() > 9), "{line}");
        object["error"]["code"].as_str().unwrap().to_owned()
    };
    text.lines().map(code).collect()
}

#[test]
#[ignore = "slow"]
fn usage_errors_are_json() {
    for verb in bankctl::command().get_subcommands().map(|verb| verb.get_name().to_owned()) {
        let words = [verb.as_str(), "--timeout", "soon"];
        for json in [&["-o", "json"][..], &["--output=jsonl"], &["-ojson"]] {
            let output = bankctl(&[json, &words].concat(), "");
            assert_eq!((output.status.code(), codes(&output)), (Some(2), vec!["usage".to_owned()]), "{verb}");
        }
        assert!(bankctl(&words, "").stdout.is_empty(), "{verb}");
    }
    for words in [&[][..], &["dev"], &["debug"], &["transfer", "a"], &["block", "x"], &["transfer", "a", "b", "0"]] {
        let output = bankctl(&[&["-o", "json"], words].concat(), "");
        assert_eq!((output.status.code(), codes(&output).len()), (Some(2), 1), "{words:?}");
    }
}

#[test]
fn unreachable_node_and_missing_file_errors_are_json() {
    let lines = "open a;balance a;balance a --at 1;balance a --proof;accounts;transfer a b 1;transfer --batch -;post p;void p;\
        hold a b 1;pending;linked -;credit a 1;debit a 1;put k v;get k;status;watch;partition;partition heal;link;block 1;blocks;verify;\
        verify --data-dir d;verify --export e;export;import f --config c;diff x y;witness --state s --keys k;keys;checkpoint;\
        receipt r;verify-receipt f --keys k;verify-consistency a b --keys k;consistency f;show r;history a;statement a;\
        dev start n1;bench --yes;member;member remove n1;lead n1;queue;get --list;\
        reverse r;refund r 1;overdraft a 1;close a;find x;totals a;attest a;asset;upgrade;upgrade finalize;\
        draw a,b c 1;sweep a b;adjust p 1;annotate a --meta k=v;transfer a b 1 --force;reverse r --force;\
        transaction -;freeze a;unfreeze a;period;period close 2024-01-31;backup b;restore b --config c;\
        deposit a 1;withdraw a 1;holds;capture p 1;block latest;dev down;status --node n1;\
        time-zone;turnover a;cluster new d n1=a n1=b;cluster install f;cluster add n4=a";
    for line in lines.split(';').map(str::trim) {
        let words: Vec<&str> = ["-o", "json"].into_iter().chain(line.split(' ')).collect();
        let output = bankctl(&words, "a,b,1,x\nb,a,1,y\n");
        // Exit code 1: the command needs another binary of the package, which may not be built yet.
        assert!(matches!(output.status.code(), Some(1 | 2 | 4)), "{line}: {output:?}");
        assert_eq!(codes(&output).len(), 1, "{line}");
    }
    let verbs = bankctl::command();
    let exempt = ["shell", "doctor", "debug", "demo", "version"]; // these keep running, report findings or cannot fail
    let tried = |verb: &str| lines.split(';').any(|line| line.trim().split(' ').next() == Some(verb));
    let missing: Vec<&str> = verbs.get_subcommands().map(clap::Command::get_name).collect();
    let missing: Vec<&str> = missing.into_iter().filter(|verb| !tried(verb) && !exempt.contains(verb)).collect();
    assert_eq!(missing, [""; 0]);
}

#[test]
fn bench_warns_of_an_unoptimised_build_on_standard_error_only() {
    let output = bankctl(&["-o", "json", "bench", "--yes"], "");
    assert_eq!(codes(&output).len(), 1, "{output:?}");
    let warns = String::from_utf8_lossy(&output.stderr).starts_with("warning: this is an unoptimised build");
    assert_eq!(warns, cfg!(debug_assertions), "{output:?}");
}

#[test]
fn shell_errors_are_json() {
    let output =
        bankctl(&["-o", "jsonl", "shell"], "no-such-verb\nquery\ntransfer a\nput k 'open\ndemo\nuse a b\nopen a b c\n");
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(codes(&output), ["usage"; 7], "{output:?}");
}

#[test]
fn existing_directory_named_prune_is_still_a_backup_destination() {
    let dir = tempfile::tempdir().unwrap();
    let exit_code = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bankctl"));
        command.args(["--socket", "absent", "backup", "prune"]).current_dir(&dir).output().unwrap().status.code()
    };
    assert_eq!(exit_code(), Some(2), "the subcommand lacks its arguments");
    std::fs::create_dir(dir.path().join("prune")).unwrap();
    assert_eq!(exit_code(), Some(4), "the backup looks for a node");
}
