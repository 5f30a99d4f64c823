//! `bankctl` on a terminal and in a script: the shell, prompts, progress bars, colours, ambiguous amounts, and text that
//! would control the terminal.

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::terminal::Terminal;

const RED_ERROR: &str = "\x1b[31merror:\x1b[0m ";

fn terminal(ctl: &Ctl, words: &[&str]) -> Terminal {
    Terminal::start(&ctl.command(words).unwrap()).unwrap()
}

/// The exit code and everything that appears on the terminal, without the colour of `error:`.
fn on_terminal(ctl: &Ctl, words: &[&str]) -> (Option<i32>, String) {
    let (code, shown) = terminal(ctl, words).finish().unwrap();
    // On a busy machine, a status line is drawn and erased.
    (code, shown.replace(RED_ERROR, "error: ").replace("\x1b[2K", ""))
}

async fn ready(plan: Plan) -> Cluster {
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    cluster
}

#[tokio::test]
async fn a_point_that_may_separate_thousands_is_refused_on_a_terminal() {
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
        let words: Vec<_> = line.split(' ').chain([&*id]).collect();
        let (code, shown) = on_terminal(&ctl, &words);
        assert_eq!(code, Some(2), "{line}: {shown}");
        assert!(shown.contains("write 3.00 or 3000"), "{line}: {shown}");
    }
    assert_eq!(on_terminal(&ctl, &["transfer", "a0", "a1", "1.9900"]).0, Some(0));
    let json = br#"{"steps":[{"op":"transfer","from":"a2","to":"a3","amount":"3.000","memo":null}],"date":null}"#;
    let output = ctl.run_with(&["transaction", "-", "--id", "json"], json).unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(output.stderr.is_empty(), "{output:?}");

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
    let ctl = cluster.ctl(0);
    let flag = format!("--{TEXT}");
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
        assert!(!shown.is_empty(), "{shown:?}");
        assert!(!shown.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']), "{shown:?}");
    }
    assert!(on_terminal(&ctl, &["get", "key"]).1.starts_with("one\r\n\t\\u{1b}]0;x"));
    assert_eq!(ctl.text(&["get", "key"]).unwrap(), format!("one\n\t{TEXT}"));
    let echoed = ctl.run_with(&["shell"], format!("credit a0 1\ncredit a0 1 --memo {TEXT}\n").as_bytes()).unwrap();
    assert!(!echoed.stderr.contains(&0x1b), "{echoed:?}");
    assert!(!echoed.stdout.contains(&0x1b), "{echoed:?}");
}

#[tokio::test]
async fn shell_shows_errors_in_red_and_users_escapes_as_text() {
    let cluster = ready(Plan::new(1)).await;
    let mut shell = terminal(&cluster.ctl(0), &["shell"]);
    for (keys, shown) in [
        ("query\r", format!("{RED_ERROR}no account selected")),
        ("withdraw a0 999999999\r", format!("{RED_ERROR}insufficient")),
        ("transfer a0 a1 1 --memo --dry-run\r", format!("{RED_ERROR}--memo needs a value")),
        ("delete a0\r", "a ledger deletes nothing".to_owned()),
        ("[\"deposit\",\"a0\",\"1\",\"--date\",\"\\u001b[5m\"]\r", r#""\u{1b}[5m" is not a valid date"#.to_owned()),
        ("transf\ta0 a1 1 --node n1\r", "committed at height".to_owned()),
    ] {
        shell.expect("bank> ").unwrap();
        shell.press(keys).unwrap();
        shell.expect(&shown).unwrap();
    }
    shell.expect("bank> ").unwrap();
    shell.press("\x04").unwrap();
    let (code, shown) = shell.finish().unwrap();
    assert_eq!(code, Some(0), "{shown:?}");
    assert!(!shown.contains("\x1b[5m"), "{shown:?}");
    assert!(!shown.contains(r"\u{1b}[31m"), "{shown:?}");
}

#[tokio::test]
async fn shell_prints_a_late_result_above_the_line_being_typed() {
    let mut cluster = ready(Plan::new(1)).await;
    let mut shell = terminal(&cluster.ctl(0).within("120s"), &["shell"]);
    shell.expect("bank> ").unwrap();
    cluster.pause(0).unwrap();
    // All at once, as a paste arrives. The last key moves the cursor left.
    shell.press("transfer a0 a1 1\rbalance 1\x02").unwrap();
    shell.expect("You can keep typing").unwrap();
    shell.expect("balance 1\x1b[D").unwrap();
    cluster.resume(0).unwrap();
    shell.expect("\r\x1b[Jid: ").unwrap();
    shell.expect("\r\x1b[Jcommitted at height").unwrap();
    shell.expect("bank> balance 1\r\x1b[14C").unwrap();
    shell.press("a\r").unwrap();
    shell.expect("1000001").unwrap();
}

#[tokio::test]
async fn prompts_do_nothing_without_a_yes_and_results_are_coloured() {
    let cluster = ready(Plan { assets: &["EUR"], ..Plan::new(1) }).await;
    let ctl = cluster.ctl(0);
    ctl.json(&["transfer", "a0", "a1", "50", "--id", "paid"]).unwrap();
    ctl.json(&["hold", "a0", "a1", "50", "--id", "held", "--expires-in", "1h"]).unwrap();
    for slip in ["--dryrun", "-dry-run", "—dry-run"] {
        ctl.fails(2, &["refund", "paid", "--memo", slip]).unwrap();
    }
    let mut shell = terminal(&ctl, &["shell"]);
    for (shown, typed) in [("bank> ", "refund paid --memo $3\n"), ("is a variable empty?", "")] {
        shell.expect(shown).unwrap();
        shell.press(typed).unwrap();
    }
    for line in ["refund paid --memo=3", "refund paid 1 --memo 3", "post held --amount 1 --id 3"] {
        let output = ctl.run(&line.split(' ').chain(["--dry-run"]).collect::<Vec<_>>()).unwrap();
        assert!(output.status.success(), "{output:?}");
        assert!(!String::from_utf8_lossy(&output.stderr).contains("warning"), "{output:?}");
    }
    let mut bench = terminal(&ctl, &["bench"]);
    bench.expect("[y/N] ").unwrap();
    bench.press("n\r").unwrap();
    assert_ne!(bench.finish().unwrap().0, Some(0));
    ctl.fails(3, &["balance", "bench-0"]).unwrap();
    terminal(&ctl, &["verify"]).expect("\x1b[32mok\x1b[0m: ").unwrap();
}

#[tokio::test]
async fn interrupted_batch_says_what_it_paid_and_resumes() {
    // Far more than the rows that are in flight at once, or that are paid before the node is paused.
    const ROWS: u64 = 50_000;
    let mut cluster = ready(Plan::new(1)).await;
    let ctl = cluster.ctl(0).within("60s");
    ctl.json(&["open", "payer", "--overdraft", "unlimited"]).unwrap();
    ctl.json(&["open", "payee"]).unwrap();
    let rows: String = (0..ROWS).map(|row| format!("payer,payee,2,row-{row}\n")).collect();
    std::fs::write(ctl.file("rows.csv"), rows).unwrap();
    let mut batch = terminal(&ctl, &["transfer", "--batch", "rows.csv"]);
    batch.expect(&format!("/{ROWS} transfers")).unwrap();
    // Nothing more is confirmed, and so nothing more is sent, before the signal has arrived.
    cluster.pause(0).unwrap();
    batch.press("\x03").unwrap();
    batch.expect("^C").unwrap();
    cluster.resume(0).unwrap();
    let (code, shown) = batch.finish().unwrap();
    // The cut may fall inside a character of the progress bar.
    let summary = String::from_utf8_lossy(&shown.as_bytes()[shown.len() - 400..]);
    let paid = ctl.json(&["balance", "payee"]).unwrap()["balance"].as_str().unwrap().parse::<u64>().unwrap();
    assert_eq!(code, Some(130), "{summary}");
    assert!(summary.contains(&format!("confirmed as paid so far: {paid}, of {}", 2 * ROWS)), "{summary}");
    assert!(summary.contains("to resume, rerun the same file"), "{summary}");
    assert!(summary.contains(&format!("interrupted with {} rows not sent", ROWS - paid / 2)), "{summary}");
    ctl.text(&["transfer", "--batch", "rows.csv"]).unwrap();
    assert_eq!(ctl.json(&["balance", "payee"]).unwrap()["balance"], (2 * ROWS).to_string());
}
