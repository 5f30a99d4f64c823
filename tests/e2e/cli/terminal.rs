//! `bankctl` on a terminal and in a script: ambiguous amounts, and text that would control the terminal.

use std::process::{Command, Stdio};

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;

/// The exit code and everything that appears on the terminal, which util-linux's `script` provides.
fn on_terminal(ctl: &Ctl, words: &[&str]) -> (Option<i32>, String) {
    let command = ctl.command(words).unwrap();
    let words = [command.get_program()].into_iter().chain(command.get_args());
    let line = Vec::from_iter(words.map(|word| format!("'{}'", word.display()))).join(" ");
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "--command", &line, "/dev/null"]).env("NO_COLOR", "1").env("TERM", "dumb");
    let output = script.stdin(Stdio::null()).output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

async fn ready(plan: Plan) -> Cluster {
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    cluster
}

#[tokio::test]
async fn a_point_that_may_separate_thousands_is_refused_on_a_terminal_and_a_warning_in_a_script() {
    let cluster = ready(Plan { assets: &["EUR"], level: 2, ..Plan::new(1) }).await;
    let ctl = cluster.ctl(0);
    ctl.json(&["transfer", "a0", "a1", "50", "--id", "paid"]).unwrap();
    ctl.json(&["transfer", "a0", "a1", "50", "--id", "held", "--pending", "1h"]).unwrap();
    for line in [
        "transfer a0 a1 3.000",
        "transfer a0 a1 3.000 --pending 1h",
        "credit a0 3.000",
        "debit a0 3.000",
        "post held --amount 3.000",
        "refund paid 3.000",
        "refund paid 3.000 --step 0",
        "open kim --overdraft 3.000",
        "overdraft a0 3.000",
    ] {
        let id = format!("--id={}", line.replace(' ', "_"));
        let words = Vec::from_iter(line.split(' ').chain([&*id]));
        let (code, shown) = on_terminal(&ctl, &words);
        assert!(code == Some(2) && shown.contains("write 3.00 or 3000"), "{line}: {shown}");
        let output = ctl.run(&words).unwrap();
        let (result, warning) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success() && !result.contains("there before"), "{line}: {output:?}");
        assert!(warning.contains("warning: the amount 3.000 is ambiguous"), "{line}: {warning}");
    }
    assert_eq!(on_terminal(&ctl, &["transfer", "a0", "a1", "1.9900"]).0, Some(0));
    let json = br#"{"steps":[{"op":"transfer","from":"a2","to":"a3","amount":"3.000","memo":null}],"date":null}"#;
    let output = ctl.run_with(&["transaction", "-", "--id", "json"], json).unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");

    ctl.json(&["open", "house", "--overdraft", "unlimited"]).unwrap();
    for words in [&["balance", "house"][..], &["transfer", "house", "a0", "1", "--pending", "1h"]] {
        let table = ctl.text(words).unwrap();
        assert!(table.contains("available unlimited"), "{table}");
    }
    assert_eq!(ctl.json(&["balance", "house"]).unwrap()["available"], "92233720368547757.07");
}

#[tokio::test]
async fn no_error_and_no_value_controls_the_terminal() {
    const TEXT: &str = "\u{1b}]0;x\u{7}\u{9b}2J\u{202e}";
    let cluster = ready(Plan { level: 2, ..Plan::new(1) }).await;
    let (ctl, flag) = (cluster.ctl(0), format!("--{TEXT}"));
    let steps = ctl.file("steps.json").display().to_string();
    std::fs::write(&steps, serde_json::json!({ "steps": [{ "op": TEXT }] }).to_string()).unwrap();
    ctl.json(&["put", "key", &format!("one\n\t{TEXT}")]).unwrap();
    for words in [
        &["transaction", &steps][..],
        &["transaction", TEXT],
        &["linked", TEXT],
        &["status", &flag],
        &["credit", "a0", TEXT],
        &["credit", "a0", "1", "--date", TEXT],
        &["lead", TEXT],
        &["verify", "--data-dir", TEXT],
        &["get", "key"],
    ] {
        let (_, shown) = on_terminal(&ctl, words);
        assert!(!shown.is_empty() && !shown.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']), "{shown:?}");
    }
    assert!(on_terminal(&ctl, &["get", "key"]).1.starts_with("one\r\n\t\\u{1b}]0;x"));
    assert_eq!(ctl.text(&["get", "key"]).unwrap(), format!("one\n\t{TEXT}"));
    let echoed = ctl.run_with(&["shell"], format!("credit a0 1\ncredit a0 1 --memo {TEXT}\n").as_bytes()).unwrap();
    assert!(!echoed.stderr.contains(&0x1b) && !echoed.stdout.contains(&0x1b), "{echoed:?}");
}
